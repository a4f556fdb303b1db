//! The state that the tasks of a cluster share.

pub(crate) mod clock_check;
pub(crate) mod contact;
pub(crate) mod first_copy;
pub(crate) mod lifecycle;
pub(crate) mod proxy;
pub(crate) mod refusals;
pub(crate) mod seeds;

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use plimsoll_domain::id::{NodeId, Region};
use plimsoll_storage::error::Fence;
use plimsoll_storage::projection::{ClosedTime, Projections};
use plimsoll_wire::peer::v1::{Hello, Member, RosterEntry};
use plimsoll_wire::peer::{FrameError, OLDEST};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use self::clock_check::ClockCheck;
use self::contact::Probes;
use self::first_copy::FirstCopy;
use self::lifecycle::Lifecycle;
use self::proxy::Proxy;
use self::refusals::Refusals;
use self::seeds::Seeds;
use crate::clock::NodeClock;
use crate::counters::Counters;
use crate::ledger::Ledger;
use crate::managed_tokens::TokenStore;
use crate::members::cluster_id::ClusterIdentity;
use crate::members::failure_detector::input::Input;
use crate::members::own_settings::OwnSettings;
use crate::members::rivals::Rivals;
use crate::members::roster::{Peer, Roster};
use crate::net::endpoint::Endpoint;
use crate::net::link::{Call, Greeting, Link, LinkError};
use crate::net::security::Dialer;
use crate::options::ClusterOptions;

/// Built once by `start`. Each part that changes has its own lock, and says who changes it.
pub(crate) struct Context {
    pub(crate) options: ClusterOptions,
    pub(crate) origin: Origin,
    pub(crate) settings: Arc<OwnSettings>,
    pub(crate) tokens: TokenStore,
    /// A random number that identifies this process.
    pub(crate) instance: u64,
    pub(crate) clock: NodeClock,
    pub(crate) clock_check: ClockCheck,
    pub(crate) dialer: Dialer,
    pub(crate) identity: Arc<ClusterIdentity>,
    pub(crate) seeds: Seeds,
    pub(crate) rivals: Rivals,
    pub(crate) refusals: Refusals,
    /// Whether an earlier process has run on this data directory with a peer port.
    pub(crate) is_restarted: bool,
    pub(crate) lifecycle: Lifecycle,
    pub(crate) roster: Roster,
    pub(crate) first_copy: FirstCopy,
    pub(crate) acks: Acks,
    /// The closed time that is stored. It counts while some member has made no promise. Only `promises` changes it.
    pub(crate) closed_time: Mutex<ClosedTime>,
    /// The latest closed time that was abbreviated, and the result. Only `promises` changes it.
    pub(crate) abbreviation: Mutex<Option<Abbreviation>>,
    pub(crate) counters: Counters,
    /// Whether an operator has partitioned this node for a test. Stopping the node sets it too, to close all connections.
    pub(crate) cut: watch::Sender<bool>,
    pub(crate) failure_detector: mpsc::Sender<Input>,
    pub(crate) probes: Probes,
    pub(crate) proxy: Proxy,
    pub(crate) projections: Projections,
    pub(crate) ledger: Arc<dyn Ledger>,
}

/// Each event of a feed needs the short form of a closed time, which takes long to compute after thousands of departures.
pub(crate) struct Abbreviation {
    pub(crate) long: ClosedTime,
    /// The number of listed members whose facts had been collected.
    pub(crate) collected: usize,
    pub(crate) short: ClosedTime,
}

/// What the node was when this process started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// It had never met a member, and has to join a cluster.
    Newcomer,
    /// It had been ready, and had other members.
    Member,
    /// It had run alone, may start a cluster, or had not finished joining one.
    Undecided,
}

/// The state of acknowledgements for this node's feed that does not belong to one peer.
#[derive(Default)]
pub(crate) struct Acks {
    /// The number of writes that wait for other members' disks. Only `acknowledging::Awaiting` changes it.
    pub(crate) awaited: AtomicUsize,
    /// The same for the writes that wait only for a neighbour's disk.
    pub(crate) awaited_nearby: AtomicUsize,
    /// Since when writes are acknowledged with one copy, although this node has neighbours. Only `second_copy` changes it.
    pub(crate) alone_since: Mutex<Option<Instant>>,
    /// Since when no member has acknowledged the feed. Only `unacknowledged_feed` changes it.
    pub(crate) missing_since: Mutex<Option<Instant>>,
}

impl Context {
    /// An upper bound of the replication lag behind a peer, if one is known.
    pub(crate) fn age_of(&self, peer: &Peer) -> Option<Duration> {
        peer.as_of().map(|as_of| self.clock.now().since(as_of))
    }

    /// How long ago a peer was last known to run: from a message of its own, or from a neighbour that follows its feed.
    pub(crate) fn unheard_for(&self, peer: &Peer) -> Duration {
        let direct = peer.heard_at.elapsed();
        self.age_of(peer).map_or(direct, |relayed| relayed.min(direct))
    }

    /// Whether the store has any fact.
    pub(crate) fn has_data(&self) -> bool {
        self.projections.fingerprint().is_ok_and(|facts| facts.count > 0)
    }

    /// Whether this node must stay out of the ledger: it is no member, or another process has its id, and so its vote.
    pub(crate) fn is_out_of_ledger(&self) -> bool {
        self.lifecycle.has_left() || self.projections.fence() == Some(Fence::Identity)
    }

    /// The newest version that all members speak, this node and those that are down included.
    ///
    /// A stored roster may list a member from before [`OLDEST`]. It is refused until it is upgraded, so it counts as that version.
    pub(crate) fn common_version(&self) -> u16 {
        let common = self.roster.view(|peers| {
            let members = peers.values().filter(|peer| !peer.entry.gone);
            members.map(|peer| peer.entry.member.versions.newest).fold(self.options.versions.newest, u16::min)
        });
        common.max(OLDEST)
    }

    pub(crate) fn node(&self) -> NodeId {
        self.roster.here().node
    }

    /// Whether this node knows a member, or has heard from all its seeds.
    pub(crate) fn knows_members(&self) -> bool {
        self.seeds.have_all_answered() || !self.roster.is_empty()
    }

    /// The other members, without those that are gone.
    pub(crate) fn other_members(&self) -> Vec<Member> {
        self.roster.view(|peers| {
            peers.values().filter(|peer| !peer.entry.gone).map(|peer| peer.entry.member.clone()).collect()
        })
    }

    /// The seeds that this node has not met, each with the reason. The address of a member counts as met.
    pub(crate) fn unmet_seeds(&self) -> Vec<(String, String)> {
        let entries = self.roster.entries();
        let mut unmet = self.seeds.unmet();
        unmet.retain(|(seed, _)| entries.iter().all(|entry| entry.member.peer != *seed));
        unmet
    }

    pub(crate) fn restore_conflict(&self) -> Option<String> {
        self.seeds.conflict().filter(|_| self.roster.is_empty()).or_else(|| self.rivals.advice())
    }

    pub(crate) fn hello(&self) -> Hello {
        Hello {
            cluster: self.options.cluster.clone(),
            instance: self.instance,
            member: self.roster.here().clone(),
            roster: self.roster_for_peers(),
        }
    }

    pub(crate) fn roster_for_peers(&self) -> Vec<RosterEntry> {
        self.refusals.undisputed(self.roster.entries())
    }

    /// The parameters for a new connection. `calls_seed` is whether the called address is one of this node's seeds.
    pub(crate) fn greeting(&self, calls_seed: bool) -> Greeting {
        Greeting {
            hello: self.hello(),
            identity: Arc::clone(&self.identity),
            calls_seed,
            is_pinged: false,
            has_outvoted: self.refusals.has_outvoted_all() && !self.lifecycle.has_left(),
        }
    }

    /// Opens a connection to a member, for traffic that must not share one with the feeds.
    pub(crate) async fn connect(&self, node: NodeId, address: &str, is_pinged: bool) -> Result<Link, LinkError> {
        let greeting = || Greeting { is_pinged, ..self.greeting(false) };
        let (link, hello) = Link::connect(&self.dialer, Call::to(address), greeting).await?;
        if hello.member.node == node { Ok(link) } else { Err(LinkError::AnotherNode) }
    }

    /// Waits for the end of a test partition.
    pub(crate) async fn until_healed(&self) {
        // The context owns the sender, so the channel cannot close.
        drop(self.cut.subscribe().wait_for(|is_cut| !is_cut).await);
    }

    /// Merges a peer's roster. Fences this node if the roster says that it is gone, or that a later process has its id.
    pub(crate) fn merge_roster(&self, entries: impl IntoIterator<Item = RosterEntry>) {
        let here = self.node();
        let generation = self.roster.here().generation;
        let mut is_gone = false;
        let mut later = None;
        let entries = entries.into_iter().inspect(|entry| {
            if entry.member.node == here {
                is_gone |= entry.gone;
                later = later.take().or((entry.member.generation > generation).then(|| entry.member.peer.clone()));
            }
        });
        self.roster.merge(entries);
        if is_gone {
            self.fence_gone();
        }
        // Another process with this id was started while this one still runs.
        if let Some(other) = later {
            self.fence_identity(&other);
        }
    }

    /// Refuses writes for good: no peer replicates from a node that is not a member.
    pub(crate) fn fence_gone(&self) {
        self.lifecycle.set_left();
        if self.projections.fence() != Some(Fence::NoMember) {
            tracing::error!(
                "this node is no longer a member: it left or was removed. It refuses writes, and can only rejoin as \
                 a new node, with an empty data directory"
            );
        }
        self.projections.set_fence(Some(Fence::NoMember));
        // `roster_sync` stores the flag together with the roster.
        self.roster.notify();
    }

    /// Sends one request to all members concurrently, with the timeout of read repair.
    pub(crate) async fn ask_all<Answer>(
        &self,
        endpoint: Endpoint,
        question: &[u8],
        decode: impl Fn(&[u8]) -> Result<Answer, FrameError>,
    ) -> Vec<(NodeId, Region, Result<Answer, LinkError>)> {
        let members: Vec<(NodeId, Region, Option<Link>)> = self.roster.view(|peers| {
            let members = peers.values().filter(|peer| !peer.entry.gone);
            let member = |peer: &Peer| {
                let member = &peer.entry.member;
                (member.node, member.region.clone(), peer.link.clone())
            };
            members.map(member).collect()
        });
        let decode = &decode;
        let asking = members.into_iter().map(|(node, region, link)| async move {
            let answer = match link {
                Some(link) => link.ask_for(endpoint, question.to_vec(), self.options.repair_timeout, decode).await,
                None => Err(LinkError::Ended),
            };
            (node, region, answer)
        });
        join_all(asking).await
    }

    /// Refuses writes because another process has this node's id, and could issue the same stamps. `address` is that of the
    /// duplicate, or of the peer that reported it.
    pub(crate) fn fence_identity(&self, address: &str) {
        if self.projections.fence() != Some(Fence::Identity) {
            tracing::error!(
                address,
                "another node has this node's id: one data directory is a copy of the other. Writes are refused \
                 until you stop one of them and restart this one"
            );
        }
        if !self.lifecycle.has_left() {
            self.projections.set_fence(Some(Fence::Identity));
        }
    }
}

pub(crate) async fn is_set(flag: &mut watch::Receiver<bool>) {
    // The context owns the sender, so the channel cannot close.
    drop(flag.wait_for(|is_set| *is_set).await);
}
