//! Defines what a member counts for when it has been dead for long, and nobody has forgotten it.
//!
//! Such a member may hold acknowledged writes, or may only be cut off and go on accepting them. So it still counts for the staleness of
//! reads, for read repair, for comparing clocks, and for the majority that `forget --down-for` needs.
//!
//! But nothing can rely on it. It owns no files, is no successor in the ledger, and may lose its place in a full roster. The ledger moves its
//! vote after the same time, which only the leader may measure: see `consensus::dead_voters`.

use std::time::Duration;

use plimsoll_domain::planted::{self, Bug};
use plimsoll_wire::peer::management::Frame as _;
use plimsoll_wire::peer::membership::{Absence, Absences};
use tokio::time::sleep;

use crate::context::Context;
use crate::members::roster::Peer;
use crate::net::endpoint::Endpoint;
use crate::net::link::{Link, LinkError};

/// A starting node has met the members that run within this time.
const MEETING_TIME: Duration = Duration::from_secs(1);

const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    /// It is connected, or has been heard from within the grace period. It may be restarting.
    Living,
    LongDead,
    /// It has left, or was removed.
    Gone,
}

impl Context {
    pub(crate) fn standing(&self, peer: &Peer) -> Standing {
        if peer.entry.gone {
            Standing::Gone
        } else if self.absence_of(peer) >= Some(self.options.voter_replacement.grace())
            && !planted::has(Bug::DeadMemberCounts)
        {
            Standing::LongDead
        } else {
            Standing::Living
        }
    }

    pub(crate) fn is_living(&self, peer: &Peer) -> bool {
        self.standing(peer) == Standing::Living
    }

    /// Counts the living members, including this node.
    pub(crate) fn count_living(&self) -> u32 {
        self.roster.count_members(|peer| self.is_living(peer))
    }

    /// For how long a member without a connection has not been heard from.
    fn absence_of(&self, peer: &Peer) -> Option<Duration> {
        let before = if is_unmet(peer) { peer.absent_before } else { Duration::ZERO };
        peer.link.is_none().then(|| before + self.unheard_for(peer))
    }
}

/// Whether this node has heard nothing from a member since it started.
fn is_unmet(peer: &Peer) -> bool {
    !peer.entry.gone && peer.last_seen.is_none() && peer.as_of().is_none()
}

/// Answers the request `absent`.
pub(crate) fn absences(context: &Context) -> Absences {
    let absence = |peer: &Peer| {
        let millis = u64::try_from(context.absence_of(peer)?.as_millis()).ok()?;
        Some(Absence { node: peer.entry.member.node, millis })
    };
    Absences(context.roster.view(|peers| peers.values().filter(|peer| !peer.entry.gone).filter_map(absence).collect()))
}

/// Asks a peer for how long the members have been absent that this node has never met. Otherwise the grace period would begin again at each
/// new node, and a group that replaces its nodes quickly would never see it end.
pub(crate) async fn learn_absences(context: &Context, link: &Link) -> Result<(), LinkError> {
    sleep(MEETING_TIME).await;
    let is_in_doubt = |peer: &Peer| is_unmet(peer) && context.is_living(peer);
    if !context.roster.view(|peers| peers.values().any(is_in_doubt)) {
        return Ok(());
    }
    let Absences(absences) = link.ask_for(Endpoint::Absent, Vec::new(), ANSWER_TIME_MAX, Absences::decode).await?;
    for Absence { node, millis } in absences {
        context.roster.update(node, |peer| {
            let before = Duration::from_millis(millis).saturating_sub(peer.heard_at.elapsed());
            peer.absent_before = peer.absent_before.max(before);
        });
    }
    Ok(())
}
