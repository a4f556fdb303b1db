//! Reports on the cluster as this node sees it: for `plimsoll status`, probes, metrics and the staleness of reads.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use plimsoll_domain::id::{ClusterId, ClusterName, NodeId};
use plimsoll_domain::projection::Fingerprint;
use plimsoll_domain::skew::Skew;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::error::Fence;
use plimsoll_wire::peer::v1::Member;
use tokio::sync::watch;

use crate::cluster::Cluster;
use crate::context::Context;
use crate::members::roster::{Liveness, Peer};
use crate::members::{condition, ledger_members, probing, removals, versions};
use crate::projection::acknowledging::{self, Ack};
use crate::projection::joining;
use crate::projection::second_copy;

pub use crate::context::contact::{Contact, Contacts};
pub use crate::counters::{Count, Counters};
pub use crate::projection::freshness::Freshness;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeState {
    /// It has not met a peer yet.
    Starting,
    /// It fetches the facts that its peers had when it met them.
    CatchingUp,
    /// It serves.
    Ready,
    /// Its clock is off: it takes no writes.
    ClockFenced,
    /// It takes no writes for another reason.
    ReadOnly,
    Leaving,
}

/// A member as this node sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    pub member: Member,
    /// What the failure detector thinks of it.
    pub liveness: Liveness,
    /// Whether it has left or was forgotten.
    pub is_gone: bool,
    pub is_connected: bool,
    /// For how long it has not answered, if that is two seconds or more. See [`Cluster::probe`].
    pub silence: Option<Duration>,
    /// Whether it has said that it could not vote.
    pub is_out_of_ledger: bool,
    /// How many entries of its feed are not here yet; `None` where it has not said how many there are.
    pub lag_facts: Option<u64>,
    /// An upper bound of the replication lag, if one is known.
    pub lag: Option<Duration>,
    /// How far its clock is ahead of this node's; `None` where they have not been compared.
    pub clock_offset: Option<Skew>,
    /// When it was last heard of, directly or through its relay; `None` if not since this node started.
    pub last_seen: Option<UnixNanos>,
    /// The fingerprint of all its facts, as it said last. Members whose feeds are not followed say it only to probes.
    pub facts: Option<Fingerprint>,
    pub trouble: Option<String>,
    /// The settings that must be equal on all members, and in which it differs from this node.
    pub different_settings: BTreeSet<&'static str>,
    /// The settings that it could not reload.
    pub failed_reloads: Vec<String>,
}

impl Cluster {
    /// This node's roster entry.
    pub fn here(&self) -> &Member {
        self.context.roster.here()
    }

    pub fn state(&self) -> NodeState {
        let context = &self.context;
        if context.lifecycle.is_leaving() {
            return NodeState::Leaving;
        }
        match context.projections.fence() {
            Some(Fence::Clock | Fence::Ahead) => return NodeState::ClockFenced,
            Some(Fence::Identity | Fence::NoMember) => return NodeState::ReadOnly,
            None | Some(Fence::Uncompared) => {}
        }
        if context.lifecycle.is_ready() {
            NodeState::Ready
        } else if context.roster.view(|peers| peers.values().any(|peer| peer.heartbeat.is_some())) {
            NodeState::CatchingUp
        } else {
            NodeState::Starting
        }
    }

    /// Every other member, by node id. Those that are gone come last, beginning with the latest departure.
    pub fn members(&self) -> Vec<MemberStatus> {
        self.context.roster.view(|peers| {
            let (mut gone, present): (Vec<&Peer>, Vec<&Peer>) = peers.values().partition(|peer| peer.entry.gone);
            gone.sort_by_key(|peer| Reverse(peer.departure()));
            present.into_iter().chain(gone).map(|peer| status(&self.context, peer)).collect()
        })
    }

    pub fn freshness(&self) -> Freshness {
        Freshness::now(&self.context)
    }

    /// Has the members probed for some seconds, and for as long as the receiver lives.
    pub fn probe(&self) -> watch::Receiver<Contacts> {
        probing::start(&self.context)
    }

    /// The same, and waits until each member has answered or counts as silent.
    pub async fn probe_and_wait(&self) {
        probing::start_and_wait(&self.context).await;
    }

    /// Compares the settings of all members now, instead of within seconds.
    pub async fn refresh_reports(&self) {
        condition::refresh_all(&self.context).await;
    }

    /// The time between two heartbeats of a feed.
    pub fn heartbeat_interval(&self) -> Duration {
        self.context.options.pulse
    }

    /// Whether this node is partitioned for a test.
    pub fn is_cut(&self) -> bool {
        *self.context.cut.borrow()
    }

    /// Counts the members, including this node.
    pub fn size(&self) -> u32 {
        self.context.roster.size()
    }

    /// Whether this node is new, and still waits for its seeds. It must refuse writes, because read repair at other nodes would not
    /// ask it. If no seed answers, it continues alone after a while.
    pub fn awaits_seeds(&self) -> bool {
        !self.context.lifecycle.is_ready() && self.context.lifecycle.awaits_contact()
    }

    /// What this node waits for, while it is empty and must not begin a cluster. Until then it has nothing to serve.
    pub fn awaited_cluster(&self) -> Option<String> {
        joining::must_join(&self.context).then(|| joining::describe_wait(&self.context))
    }

    /// Whether this node knows a member, or has heard from all its seeds. Otherwise there may be a whole cluster that it cannot
    /// reach.
    pub fn knows_members(&self) -> bool {
        self.context.knows_members()
    }

    /// Whether this node has left its cluster, or was removed.
    pub fn has_left(&self) -> bool {
        self.context.lifecycle.has_left()
    }

    /// Whether this node has caught up with its peers.
    pub fn is_ready(&self) -> bool {
        self.context.lifecycle.is_ready()
    }

    /// The counters of this node's traffic with its peers.
    pub fn counts(&self) -> &Counters {
        &self.context.counters
    }

    pub fn name(&self) -> &ClusterName {
        &self.context.options.cluster
    }

    /// The id, which distinguishes clusters with the same name.
    pub fn id(&self) -> ClusterId {
        self.context.identity.id()
    }

    /// What the operator has to do, if a restored cluster and the one that it replaces are both running.
    pub fn restore_conflict(&self) -> Option<String> {
        self.context.restore_conflict()
    }

    /// What the operator has to do, if this node and others disagree about the removal of a member.
    pub fn disputed_removal(&self) -> Option<String> {
        removals::advice(&self.context)
    }

    /// Why this node must not serve, if its release is too old for its cluster.
    pub fn outdated(&self) -> Option<String> {
        versions::outdated(&self.context)
    }

    /// Why a seed refuses this node, if one does. Another seed may have admitted it.
    pub fn seed_refusal(&self) -> Option<String> {
        let (seed, why) = self.context.seeds.refusal()?;
        if let Some(advice) = self.restore_conflict() {
            return Some(advice);
        }
        let is_own_cluster = self.size() == 1 && self.context.has_data() && self.context.seeds.has_answered(&seed);
        let way_out = if !is_own_cluster {
            ""
        } else if self.context.identity.claim().replaces.is_some() {
            "; this node has the data of a restored backup. If that seed was missed in the restore, stop it. Otherwise take it out of `seed`"
        } else {
            "; correct `seed`. To join that cluster with the data of this node, run `plimsoll artifacts export`, start with an \
             empty data directory, and import the files"
        };
        Some(format!("{seed} refuses this node: {why}{way_out}"))
    }

    /// Whether a member has ever told this node of a seat in the ledger.
    pub fn has_had_seat(&self, member: NodeId) -> bool {
        ledger_members::contains(&self.context, member)
    }

    /// The seeds that this node has not met, each with the reason.
    pub fn unmet_seeds(&self) -> Vec<(String, String)> {
        self.context.unmet_seeds()
    }

    /// Whether a seed refuses this node, and none has admitted it.
    pub fn is_refused_by_seeds(&self) -> bool {
        self.context.seeds.refusal().is_some() && self.size() == 1
    }

    /// Counts the members or the regions that could acknowledge a write, including this node.
    pub fn ack_capacity(&self, ack: Ack) -> u32 {
        acknowledging::count(&self.context, ack, |_| true)
    }

    /// Counts those of them that follow this node's feed directly, and so acknowledge its writes unasked.
    pub fn ack_followers(&self, ack: Ack) -> u32 {
        acknowledging::count(&self.context, ack, |peer| peer.outgoing_feeds > 0)
    }

    /// For how long no member has acknowledged this node's feed. `None` if one does, or if the node is the only member.
    pub fn unacknowledged_for(&self) -> Option<Duration> {
        self.context.acks.missing_since.lock().map(|since| since.elapsed())
    }

    /// For how long this node has been acknowledging writes with one copy, although its region has another member.
    pub fn answering_alone_for(&self) -> Option<Duration> {
        second_copy::alone_for(&self.context)
    }

    pub fn node(&self) -> NodeId {
        self.context.node()
    }
}

/// After a member has moved to another address, DNS may give the old one for about this long.
const STALE_DNS_MAX: Duration = Duration::from_secs(60);

/// A tunnel that only bridges an outdated answer of DNS is no problem for the operator.
fn tunnel_reason(context: &Context, peer: &Peer) -> Option<String> {
    let uses_dns =
        [context.roster.here(), &peer.entry.member].iter().any(|member| member.peer.parse::<SocketAddr>().is_err());
    if uses_dns && peer.disconnected_at.elapsed() < STALE_DNS_MAX {
        return None;
    }
    peer.tunnel_reason.clone()
}

fn status(context: &Context, peer: &Peer) -> MemberStatus {
    let is_unheard = context.acks.missing_since.lock().is_some() && peer.link.is_some();
    let unheard = || is_unheard.then(|| "it does not receive this node's writes".to_owned());
    let refuses_posts = peer.report.condition.refuses_posts.map(|why| condition::describe(why).to_owned());
    let of_connection = peer.trouble.clone().or_else(|| tunnel_reason(context, peer)).or_else(unheard);
    let sampled = peer.time.map(|sample| sample.reading.time);
    let offset = if peer.heartbeat.is_some() { peer.offset().or(sampled) } else { sampled.or(peer.offset()) };
    let known_to_run = context.age_of(peer).map(|age| context.clock.time().before(age));
    MemberStatus {
        member: peer.entry.member.clone(),
        liveness: if peer.link.is_some() && peer.liveness == Liveness::Down { Liveness::Alive } else { peer.liveness },
        is_gone: peer.entry.gone,
        is_connected: peer.link.is_some(),
        silence: probing::silence(context, peer),
        is_out_of_ledger: peer.report.condition.is_out_of_ledger,
        lag_facts: peer.heartbeat.map(|heartbeat| heartbeat.sequence.saturating_sub(peer.watermark.sequence)),
        lag: context.age_of(peer),
        clock_offset: offset.map(|offset| offset.skew - context.clock.read().time_ahead()),
        last_seen: peer.last_seen.max(known_to_run),
        facts: peer.probed_facts.or(peer.heartbeat.map(|heartbeat| heartbeat.facts)),
        different_settings: context.settings.differences(if peer.entry.gone { &[] } else { &peer.report.settings }),
        failed_reloads: peer.report.failed_reloads.clone(),
        trouble: refuses_posts.into_iter().chain(of_connection).reduce(|one, other| format!("{one}; {other}")),
    }
}
