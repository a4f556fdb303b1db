//! Plain TCP or mutual TLS, and the network that a node is started with.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::sync::Notify;

use crate::error::ClusterError;
use crate::net::tls::Tls;
use crate::net::transport::{Connector, Listener, Stream};

#[derive(Debug, Clone)]
pub enum Security {
    /// Not at all: then the peer port binds loopback only.
    Plain,
    /// Mutual TLS.
    Tls(Tls),
}

impl Security {
    /// Whether a peer port may listen there.
    pub fn allows(&self, address: SocketAddr) -> bool {
        match self {
            Self::Plain => address.ip().to_canonical().is_loopback(),
            Self::Tls(_) => true,
        }
    }

    /// Refuses a peer port that is open to anybody, or whose address other nodes could not know.
    pub fn check_port(&self, address: SocketAddr, advertise: Option<&str>) -> Result<(), ClusterError> {
        if !self.allows(address) {
            return Err(ClusterError::Unprotected { address });
        }
        if advertise.is_none() && address.ip().is_unspecified() {
            return Err(ClusterError::Nowhere);
        }
        Ok(())
    }

    pub(crate) async fn connect(&self, host: &str, stream: Box<dyn Stream>) -> io::Result<Box<dyn Stream>> {
        match self {
            Self::Plain => Ok(stream),
            Self::Tls(tls) if tls.has_several_keys() => {
                // The peer may trust only this node's second key. Its refusal comes in place of its first bytes, and HTTP/2 would hide it.
                let mut stream = BufReader::new(tls.establish(tls.connect(host, stream)).await?);
                stream.fill_buf().await?;
                Ok(Box::new(stream))
            }
            Self::Tls(tls) => tls.establish(tls.connect(host, stream)).await,
        }
    }

    pub(crate) async fn accept(&self, stream: Box<dyn Stream>) -> io::Result<Box<dyn Stream>> {
        match self {
            Self::Plain => Ok(stream),
            Self::Tls(tls) => tls.establish(tls.accept(stream)).await,
        }
    }
}

/// The sockets of a node's peer port.
pub struct Network {
    pub listener: Box<dyn Listener>,
    pub connector: Arc<dyn Connector>,
    pub security: Security,
}

impl fmt::Debug for Network {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Network").field("security", &self.security).finish_non_exhaustive()
    }
}

/// What a node needs to make and secure connections.
pub(crate) struct Dialer {
    pub(crate) connector: Arc<dyn Connector>,
    pub(crate) security: Security,
    /// Wakes `certificate_reload` before its next regular check.
    pub(crate) reload_certificates: Notify,
}
