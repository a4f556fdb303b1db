//! Why a request to a peer has failed, in words for operators.

use std::error::Error as _;
use std::fmt;
use std::time::Duration;

use http::StatusCode;
use plimsoll_storage::error::{ReadError, WriteError};
use plimsoll_wire::peer::v1::{HelloRefusal, ROSTER_MAX};
use plimsoll_wire::peer::{FrameError, OLDEST, OLDEST_RELEASE};
use thiserror::Error;

use crate::members::cluster_id::Declined;
use crate::net::tls::KeyMismatch;

/// A request to a peer failed. In the messages, "it" is the peer.
#[derive(Debug, Error)]
pub enum LinkError {
    #[error("cannot connect: {0}")]
    Connect(#[source] std::io::Error),
    #[error("no connection within {} ms", .0.as_millis())]
    ConnectTimeout(Duration),
    #[error(transparent)]
    Key(KeyMismatch),
    #[error("the connection failed: {}", RootCause(.0))]
    Http(#[from] hyper::Error),
    #[error("{0}")]
    Frame(#[from] FrameError),
    #[error("it refused the connection: {}", RefusedByPeer(.0))]
    Refused(HelloRefusal),
    #[error(transparent)]
    Declined(#[from] Declined),
    #[error("it answered with status {0}")]
    Status(StatusCode),
    #[error("cannot read the store: {0}")]
    Read(#[from] ReadError),
    #[error("cannot write to the store: {0}")]
    Write(#[from] WriteError),
    #[error("no answer within {} ms", .0.as_millis())]
    Timeout(Duration),
    /// TCP has connected, so the address is probably right.
    #[error("no answer within {} ms, although it accepted the connection: it may hang, or one of the nodes is overloaded", .0.as_millis())]
    HandshakeTimeout(Duration),
    /// The connection has failed while it was idle, or during another request.
    #[error("{0}")]
    Failed(String),
    /// One of the addresses of a name has failed.
    #[error("{0}: {1}")]
    AtAddress(String, Box<Self>),
    #[error("{0}. The name has only IPv6 addresses, so that node needs a `peer_listen` such as [::]:7172")]
    OnlyIpv6(Box<Self>),
    #[error("it is running, but another node answers at its address: give each node its own `advertise`")]
    SharedAddress,
    #[error("this node is disconnected for a test, or is stopping")]
    Cut,
    #[error("this node refuses to connect to it: {}", RefusedByUs(.0))]
    Unwelcome(HelloRefusal),
    #[error("another node has its address now: if it will not come back, remove it with `plimsoll cluster forget`")]
    AnotherNode,
    #[error("it has removed members that are running")]
    Disputed,
    #[error("it sent an unexpected answer: {0}")]
    Unexpected(&'static str),
    #[error("it closed the connection")]
    Ended,
    #[error("it can be reached at its address again")]
    Reached,
    #[error("it was restarted")]
    Superseded,
}

impl LinkError {
    /// Whether the call has only lost a race with another handshake, so that there is nothing to warn about.
    pub(crate) fn is_outdated_handshake(&self) -> bool {
        match self {
            Self::Declined(Declined::Outdated) => true,
            Self::AtAddress(_, error) => error.is_outdated_handshake(),
            _ => false,
        }
    }

    pub(crate) fn is_port_closed(&self) -> bool {
        match self {
            Self::Connect(error) => error.kind() == std::io::ErrorKind::ConnectionRefused,
            Self::AtAddress(_, error) => error.is_port_closed(),
            _ => false,
        }
    }
}

/// Displays an error with its innermost source. hyper's own messages say what it was doing, and not what went wrong.
struct RootCause<'a>(&'a hyper::Error);

impl fmt::Display for RootCause<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = std::iter::successors(self.0.source(), |error| (*error).source()).last();
        match cause.map(ToString::to_string) {
            // rustls explains at length that a process has ended without closing its TLS session. h2 keeps only that text.
            Some(cause) if cause.contains("close_notify") => formatter.write_str("the other node has closed it"),
            Some(cause) => write!(formatter, "{}: {cause}", self.0),
            None => self.0.fmt(formatter),
        }
    }
}

pub(crate) struct RefusedByUs<'a>(pub(crate) &'a HelloRefusal);

impl fmt::Display for RefusedByUs<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            HelloRefusal::OtherCluster { .. } => formatter.write_str("it belongs to another cluster"),
            HelloRefusal::NoCommonVersion { oldest, newest } if *oldest > OLDEST => write!(
                formatter,
                "it speaks none of the versions {oldest} to {newest} of the peer protocol. All members were upgraded, so the data is too \
                 new for earlier releases: upgrade it"
            ),
            HelloRefusal::NoCommonVersion { oldest, newest } => write!(
                formatter,
                "it speaks none of the versions {oldest} to {newest} of the peer protocol: if its release is older than this node's, \
                 upgrade it through {OLDEST_RELEASE}"
            ),
            HelloRefusal::Yourself => formatter.write_str(
                "this node has its address now: if it will not come back, remove it with `plimsoll cluster forget`",
            ),
            HelloRefusal::SameNode => {
                formatter.write_str("another node has its id: one data directory is a copy of the other")
            }
            HelloRefusal::Gone => formatter.write_str("it left or was removed"),
            HelloRefusal::Full => {
                write!(formatter, "the cluster has its limit of {ROSTER_MAX} members, and none of them is down")
            }
        }
    }
}

pub(crate) struct RefusedByPeer<'a>(pub(crate) &'a HelloRefusal);

impl fmt::Display for RefusedByPeer<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            HelloRefusal::OtherCluster { cluster } => write!(formatter, "it belongs to another cluster, {cluster:?}"),
            HelloRefusal::NoCommonVersion { newest, .. } if *newest < OLDEST => {
                write!(formatter, "its release is too old for this node: upgrade it through {OLDEST_RELEASE}")
            }
            HelloRefusal::NoCommonVersion { oldest, .. } => write!(
                formatter,
                "this node's release is too old for the cluster, which needs version {oldest} of the peer protocol: upgrade this node"
            ),
            HelloRefusal::Yourself => formatter.write_str(
                "this node has its address now: if it will not come back, remove it with `plimsoll cluster forget`",
            ),
            HelloRefusal::SameNode => {
                formatter.write_str("another node has this node's id: one data directory is a copy of the other")
            }
            HelloRefusal::Full => write!(
                formatter,
                "the cluster has its limit of {ROSTER_MAX} members, and none of them is down: remove those that will \
                 not come back with `plimsoll cluster forget`"
            ),
            HelloRefusal::Gone => formatter.write_str(
                "this node left or was removed: it can rejoin only as a new node, with an empty data directory",
            ),
        }
    }
}
