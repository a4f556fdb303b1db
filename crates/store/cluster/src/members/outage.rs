//! Decides when to call a peer again after a failure, and how long to wait for it.

use std::time::Duration;

use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::v1::HelloRefusal;
use tokio::time::Instant;

use crate::context::Context;
use crate::members::removals;
use crate::members::rivals::Lineage;
use crate::members::roster::Peer;
use crate::net::link::{HANDSHAKE_TIMEOUT, LinkError};

/// The back-off is the length of the outage divided by this, within bounds: short partitions heal fast, and dead nodes cost little.
const BACKOFF_DIVISOR: u32 = 120;
const BACKOFF_MIN: Duration = Duration::from_millis(50);
pub(super) const BACKOFF_MAX: Duration = Duration::from_secs(3);

/// The back-off after a peer has refused the handshake, which only an operator can change.
pub(super) const REFUSED_BACKOFF: Duration = Duration::from_secs(10);

/// The back-off if another node has a member's address, as after a wiped disk.
const REPLACED_BACKOFF: Duration = Duration::from_secs(60);

/// The longest handshake takes 20 s, which is as long as the called node waits.
const HANDSHAKE_DOUBLINGS_MAX: u32 = 2;

/// The least time between two log lines about one outage.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// A period without a connection to a peer.
pub(crate) struct Outage {
    since: Instant,
    reason: Option<String>,
    logged: Option<Instant>,
    /// How many handshakes in a row have timed out.
    slow_handshakes: u32,
}

impl Outage {
    pub(crate) fn new() -> Self {
        Self { since: Instant::now(), reason: None, logged: None, slow_handshakes: 0 }
    }

    /// Records a failure, and logs it if its reason is new. Returns the back-off.
    pub(crate) fn failed(
        &mut self,
        context: &Context,
        node: Option<NodeId>,
        address: &str,
        error: &LinkError,
    ) -> Duration {
        if error.is_outdated_handshake() {
            return BACKOFF_MIN;
        }
        context.counters.links_failed.add(1);
        if let Some(theirs) = Lineage::of_refusal(error) {
            context.rivals.note(context.identity.claim().into(), address, theirs);
        }
        self.slow_handshakes =
            if matches!(error, LinkError::HandshakeTimeout(_)) { self.slow_handshakes + 1 } else { 0 };
        let is_calling = || node.and_then(|node| context.roster.peer(node, Peer::calls)) == Some(true);
        let reason = match error {
            LinkError::AnotherNode | LinkError::Refused(HelloRefusal::Yourself) if is_calling() => {
                LinkError::SharedAddress.to_string()
            }
            LinkError::Refused(HelloRefusal::Yourself) => LinkError::AnotherNode.to_string(),
            // The usual text advises an empty data directory.
            LinkError::Refused(HelloRefusal::Gone) if !context.lifecycle.has_left() => {
                "it has removed this node".to_owned()
            }
            error => error.to_string(),
        };
        let is_due = self.logged.is_none_or(|logged| logged.elapsed() >= LOG_INTERVAL);
        if is_due && self.reason.as_ref() != Some(&reason) {
            tracing::warn!(address, error = %reason, "no connection to a peer");
            self.logged = Some(Instant::now());
        }
        if let Some(node) = node {
            let is_replaced = matches!(
                error,
                LinkError::AnotherNode | LinkError::Refused(HelloRefusal::Yourself | HelloRefusal::OtherCluster { .. })
            );
            context.roster.update(node, |peer| {
                peer.is_replaced |= is_replaced;
                peer.trouble = Some(reason.clone());
            });
        }
        self.reason = Some(reason);
        match error {
            // If the peer has just restarted, its new process will answer in a moment.
            LinkError::Unwelcome(HelloRefusal::SameNode) => self.backoff(),
            LinkError::AnotherNode | LinkError::Unwelcome(_) | LinkError::Refused(HelloRefusal::Yourself) => {
                REPLACED_BACKOFF
            }
            LinkError::Refused(refusal) => {
                match refusal {
                    HelloRefusal::SameNode => context.fence_identity(address),
                    HelloRefusal::Gone => removals::record_removal(context, address),
                    HelloRefusal::NoCommonVersion { oldest, .. } if *oldest > context.options.versions.newest => {
                        context.refusals.newer_nodes.record(address);
                    }
                    _ => {}
                }
                REFUSED_BACKOFF
            }
            LinkError::Key(_) | LinkError::Disputed => BACKOFF_MAX,
            _ => self.backoff(),
        }
    }

    /// It grows after each timeout. Otherwise overloaded nodes would spend their time on handshakes that they never finish.
    pub(super) fn handshake_timeout(&self) -> Duration {
        HANDSHAKE_TIMEOUT * 2_u32.pow(self.slow_handshakes.min(HANDSHAKE_DOUBLINGS_MAX))
    }

    /// Whether the latest failure may be the fault of the address. One that accepts connections is blamed only after the longest timeout.
    pub(super) const fn may_be_unreachable(&self) -> bool {
        self.slow_handshakes == 0 || self.slow_handshakes > HANDSHAKE_DOUBLINGS_MAX
    }

    /// Tells the operator why a tunnel is used.
    pub(super) fn tunnel_reason(&self, address: &str) -> String {
        let why = self.reason.as_deref().unwrap_or("no connection yet");
        format!("it cannot be reached at {address} ({why}): this node shares a connection that it made")
    }

    fn backoff(&self) -> Duration {
        (self.since.elapsed() / BACKOFF_DIVISOR).clamp(BACKOFF_MIN, BACKOFF_MAX)
    }
}
