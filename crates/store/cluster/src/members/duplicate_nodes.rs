//! Detects two processes with one node id, as when a data directory was copied.
//!
//! Each process has a random instance, and a greater generation than its predecessor. After a restart the old process no longer
//! answers, though its connections may hang for a while; an original and its copy both answer. So a node that is connected to one
//! process and gets a hello from another probes the first, and refuses the second if the probe is answered.
//!
//! Nodes cannot tell which is the copy. They only ensure that no process accepts writes that its peers do not replicate.

use std::time::Duration;

use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::v1::{Hello, HelloRefusal, RosterEntry, encode_roster};

use crate::context::Context;
use crate::net::endpoint::Endpoint;
use crate::net::link::Process;

/// The timeout of the probe: more than any round trip, and less than the caller waits for its handshake.
const ANSWER_TIME_MAX: Duration = Duration::from_millis(1_500);

/// Refuses a peer if another process with its node id is newer, or still runs.
pub(crate) async fn check_process(context: &Context, hello: &Hello) -> Result<(), HelloRefusal> {
    let process = Process::of(hello);
    let known = context.roster.peer(hello.member.node, |peer| (peer.entry.member.generation, peer.link.clone()));
    let Some((latest, link)) = known else { return Ok(()) };
    if latest > process.generation {
        return Err(HelloRefusal::SameNode);
    }
    let Some(other) = link.filter(|link| link.process().instance != process.instance) else { return Ok(()) };
    // The probed process fences itself when it sees a later generation.
    let question = encode_roster(&[RosterEntry { member: hello.member.clone(), gone: false }]);
    match other.ask(Endpoint::Roster, question, ANSWER_TIME_MAX).await {
        Ok(_) => Err(HelloRefusal::SameNode),
        Err(_) => Ok(()),
    }
}

/// Waits until the roster has a later generation of a node. Connections to the old process are closed then, so that it has to
/// repeat the handshake if it still runs.
pub(crate) async fn superseded(context: &Context, node: NodeId, generation: u64) {
    let is_later = || context.roster.peer(node, |peer| peer.entry.member.generation > generation) == Some(true);
    // The roster owns the sender, so the channel cannot close.
    drop(context.roster.watch_entries().wait_for(|()| is_later()).await);
}
