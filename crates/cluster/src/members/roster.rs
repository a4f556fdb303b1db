//! The list of members, with this node's volatile state about each.
//!
//! Entries survive restarts. A member that is down remains a member, and one that has left or was removed is remembered as *gone*.
//! Rosters merge entry by entry, in any order: gone is final, and otherwise the greater generation wins.

mod departures;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use plimsoll_domain::checked_clock::Reading;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::Fingerprint;
use plimsoll_domain::skew::{ClockFilter, Moment, Offset, Skew};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::peer::management::Report;
use plimsoll_wire::peer::v1::{HelloRefusal, Member, ROSTER_MAX, RosterEntry, Wanted};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::mutex::lock;
use crate::net::link::Link;
use crate::net::transport::Tunnel;
use crate::projection::feed_choice::filter_for;

/// What the failure detector thinks of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Liveness {
    Alive,
    /// It missed a probe, and has not refuted the suspicion yet.
    Suspect,
    /// It has failed, or was not heard from since this node started.
    Down,
}

/// How far this node has applied a peer's feed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Watermark {
    /// The incarnation of the other's data directory.
    pub(crate) incarnation: u64,
    /// The latest sequence that is here.
    pub(crate) sequence: u64,
}

/// The state that a peer reported in its latest heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Heartbeat {
    /// The sequence of its latest durable fact.
    pub(crate) sequence: u64,
    pub(crate) facts: Fingerprint,
    pub(crate) ready: bool,
}

/// A reading of a peer's clocks, with its time against this node's steady clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sample {
    pub(crate) reading: Reading,
    /// How far this node's wall clock was ahead of its steady clock then.
    pub(crate) wall_ahead: Skew,
}

/// A member. The comment of each field names the module that writes it.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(crate) entry: RosterEntry,
    /// SWIM's verdict (`failure_detector`).
    pub(crate) liveness: Liveness,
    /// The outgoing connection (`reconnecting`).
    pub(crate) link: Option<Link>,
    /// When its last connection ended, or else when this node learned of it (`reconnecting`).
    pub(crate) disconnected_at: Instant,
    /// How far its feed is applied here (`feed_in`).
    pub(crate) watermark: Watermark,
    /// The sequence up to which it has acknowledged this node's feed (`feed_out`).
    pub(crate) acknowledged: u64,
    /// The number of open feeds from this node to it (`feed_out`).
    pub(crate) outgoing_feeds: usize,
    /// The number of its connections to this node (`server`).
    pub(crate) incoming_connections: usize,
    /// A tunnel that it has opened (`server`), until `reconnecting` takes it.
    pub(crate) tunnel: Option<Tunnel>,
    /// Why a tunnel is in use, for operators (`reconnecting`, `reverse_links`).
    pub(crate) tunnel_reason: Option<String>,
    /// Set by `feed_in`, and cleared when its feed is no longer followed.
    pub(crate) heartbeat: Option<Heartbeat>,
    /// The fingerprint of its facts in its answer to the latest probe, while probes run (`probing`).
    pub(crate) probed_facts: Option<Fingerprint>,
    /// Whether its latest feed ended at a stamp from the future (`feed_in`).
    pub(crate) has_stamps_ahead: bool,
    /// Samples of its time against this node's steady clock (`feed_in`).
    pub(crate) clock: ClockFilter,
    /// Its latest answer to the question `time` (`clock_readings`), cleared with the connection.
    pub(crate) time: Option<Sample>,
    /// Its latest report (`condition`), cleared with the connection.
    pub(crate) report: Report,
    /// All facts that it had stamped by then are here. Never goes back (`feed_in`).
    as_of: Option<Moment>,
    /// All facts that it has stamped up to this time are here, and it stamps no more as early (`feed_in`).
    pub(crate) promised: Option<UnixNanos>,
    /// How far all of its feed is here, with the facts that filters leave out (`bookmarks`).
    pub(crate) fetched: Watermark,
    /// Held while a read fetches from it, so that all waiting reads share one run (`bookmarks`).
    pub(crate) fetching: Arc<tokio::sync::Mutex<()>>,
    /// How far the wall clock was ahead of the steady clock when `clock` got its latest sample.
    pub(crate) compared_wall_ahead: Skew,
    /// When its latest message arrived (any receiver).
    pub(crate) last_seen: Option<UnixNanos>,
    /// The same by the steady clock, or else when this node learned of it.
    pub(crate) heard_at: Instant,
    /// Whether another node answers at its address (`reconnecting`).
    pub(crate) is_replaced: bool,
    /// Its latest error, for operators (set by `reconnecting`, cleared by `feed_in` too).
    pub(crate) trouble: Option<String>,
    /// The roster's `departures` at the start of the latest complete reconciliation with it (`data_of_departed`).
    reconciled_departures: u64,
    /// The roster's `departures` when this node learned that it is gone, or 0 if that was before the start.
    pub(crate) departure: u64,
    /// Whether it is gone, and all its surviving facts are here (`data_of_departed`).
    is_collected: bool,
}

impl Peer {
    fn new(entry: RosterEntry) -> Self {
        Self {
            entry,
            liveness: Liveness::Down,
            link: None,
            disconnected_at: Instant::now(),
            watermark: Watermark::default(),
            acknowledged: 0,
            outgoing_feeds: 0,
            incoming_connections: 0,
            tunnel: None,
            tunnel_reason: None,
            heartbeat: None,
            probed_facts: None,
            clock: ClockFilter::default(),
            time: None,
            report: Report::default(),
            as_of: None,
            promised: None,
            fetched: Watermark::default(),
            fetching: Arc::default(),
            compared_wall_ahead: Skew::default(),
            last_seen: None,
            heard_at: Instant::now(),
            is_replaced: false,
            has_stamps_ahead: false,
            trouble: None,
            reconciled_departures: 0,
            departure: 0,
            is_collected: false,
        }
    }

    /// Whether it may have stamped facts that other members have and this node lacks.
    pub(crate) fn counts_for_staleness(&self) -> bool {
        !self.entry.gone || (!self.is_collected && !planted::has(Bug::DepartedUncounted))
    }

    /// Whether it has a connection to this node.
    pub(crate) const fn calls(&self) -> bool {
        self.incoming_connections > 0
    }

    /// How its clock differs from this node's steady one.
    pub(crate) fn offset(&self) -> Option<Offset> {
        self.clock.best()
    }

    pub(crate) const fn as_of(&self) -> Option<Moment> {
        self.as_of
    }

    /// Records that all facts are here that the peer had stamped by this moment, if the moment is known.
    pub(crate) fn raise_as_of(&mut self, as_of: Option<Moment>) {
        if as_of.map(|new| new.steady) >= self.as_of.map(|old| old.steady) {
            self.as_of = as_of;
        }
    }
}

/// This node and its peers.
#[derive(Debug)]
pub(crate) struct Roster {
    here: Member,
    peers: Mutex<BTreeMap<NodeId, Peer>>,
    /// How many members have gone, as far as this node knows. Written under the lock of the peers.
    departures: AtomicU64,
    /// Whether this node was restored, and other members may have facts that it has lost. That counts as a departure: of its former self.
    lacks_own_facts: AtomicBool,
    changed: watch::Sender<()>,
    entries_changed: watch::Sender<()>,
    acknowledged: watch::Sender<()>,
}

/// Whether merging changed anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Merged {
    Changed,
    Same,
}

impl Roster {
    /// Restores the stored roster of node `here`.
    pub(crate) fn new(here: Member, stored: Vec<RosterEntry>) -> Self {
        let others = stored.into_iter().filter(|entry| entry.member.node != here.node);
        let peers: BTreeMap<_, _> = others.map(|entry| (entry.member.node, Peer::new(entry))).collect();
        let gone = peers.values().filter(|peer| peer.entry.gone).count();
        Self {
            here,
            peers: Mutex::new(peers),
            departures: AtomicU64::new(gone as u64),
            lacks_own_facts: AtomicBool::new(false),
            changed: watch::Sender::new(()),
            entries_changed: watch::Sender::new(()),
            acknowledged: watch::Sender::new(()),
        }
    }

    /// This node.
    pub(crate) const fn here(&self) -> &Member {
        &self.here
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Peer>> {
        lock(&self.peers)
    }

    /// Reads all peers, including those that are gone.
    pub(crate) fn view<T>(&self, read: impl FnOnce(&BTreeMap<NodeId, Peer>) -> T) -> T {
        read(&self.lock())
    }

    /// Counts the members that match, including this node.
    pub(crate) fn count_members(&self, matches: impl Fn(&Peer) -> bool) -> u32 {
        let others = self.lock().values().filter(|peer| !peer.entry.gone && matches(peer)).count();
        u32::try_from(others + 1).unwrap_or(u32::MAX)
    }

    /// Counts the members, including this node.
    pub(crate) fn size(&self) -> u32 {
        self.count_members(|_| true)
    }

    /// Whether this node knows no other, not even one that is gone.
    pub(crate) fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    /// Whether a node is known, and is in another region.
    pub(crate) fn is_remote(&self, node: NodeId) -> bool {
        self.peer(node, |peer| peer.entry.member.region != self.here.region) == Some(true)
    }

    pub(crate) fn link(&self, node: NodeId) -> Option<Link> {
        self.lock().get(&node)?.link.clone()
    }

    pub(crate) fn links(&self) -> Vec<(NodeId, Link)> {
        self.lock().iter().filter_map(|(node, peer)| Some((*node, peer.link.clone()?))).collect()
    }

    pub(crate) fn set_last_seen(&self, node: NodeId, now: UnixNanos) {
        self.update(node, |peer| {
            peer.last_seen = Some(now);
            peer.heard_at = Instant::now();
        });
    }

    pub(crate) fn take_tunnel(&self, node: NodeId) -> Option<Tunnel> {
        self.lock().get_mut(&node)?.tunnel.take()
    }

    pub(crate) fn peer<T>(&self, node: NodeId, read: impl FnOnce(&Peer) -> T) -> Option<T> {
        self.lock().get(&node).map(read)
    }

    /// Updates a peer without waking any task.
    pub(crate) fn update(&self, node: NodeId, update: impl FnOnce(&mut Peer)) {
        if let Some(peer) = self.lock().get_mut(&node) {
            let before = (peer.entry.gone, peer.entry.member.generation);
            update(peer);
            debug_assert_eq!((peer.entry.gone, peer.entry.member.generation), before, "only a merge changes an entry");
            self.check_peer(node, peer);
        }
    }

    /// Updates a peer, and wakes the tasks that watch the roster.
    pub(crate) fn update_and_notify(&self, node: NodeId, update: impl FnOnce(&mut Peer)) {
        self.update(node, update);
        self.changed.send_replace(());
    }

    /// Records a peer's acknowledgement of this node's feed.
    pub(crate) fn acknowledge(&self, node: NodeId, sequence: u64) {
        self.update(node, |peer| peer.acknowledged = peer.acknowledged.max(sequence));
        self.acknowledged.send_replace(());
    }

    /// Wakes the tasks that watch the roster.
    pub(crate) fn notify(&self) {
        self.changed.send_replace(());
    }

    /// Signals changes of members, connections and liveness.
    pub(crate) fn watch(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Signals only new and changed entries.
    pub(crate) fn watch_entries(&self) -> watch::Receiver<()> {
        self.entries_changed.subscribe()
    }

    /// Signals each acknowledgement.
    pub(crate) fn watch_acknowledged(&self) -> watch::Receiver<()> {
        self.acknowledged.subscribe()
    }

    /// All entries, this node's own first.
    pub(crate) fn entries(&self) -> Vec<RosterEntry> {
        let here = RosterEntry { member: self.here.clone(), gone: false };
        let peers = self.lock();
        std::iter::once(here).chain(peers.values().map(|peer| peer.entry.clone())).collect()
    }

    /// Merges another roster. New entries that do not fit are left out.
    pub(crate) fn merge(&self, entries: impl IntoIterator<Item = RosterEntry>) -> Merged {
        let mut merged = Merged::Same;
        let mut peers = self.lock();
        for entry in entries {
            let node = entry.member.node;
            if node == self.here.node {
                continue;
            }
            if peers.len() + 1 >= ROSTER_MAX && !peers.contains_key(&node) && !entry.gone {
                evict_oldest_gone(&mut peers);
            }
            let is_full = peers.len() + 1 >= ROSTER_MAX;
            match peers.get_mut(&node) {
                None if is_full => {}
                None => {
                    self.departures.fetch_add(entry.gone.into(), Ordering::Relaxed);
                    peers.insert(node, Peer::new(entry));
                    merged = Merged::Changed;
                }
                Some(peer) => {
                    let joined = join(&peer.entry, &entry);
                    if joined != peer.entry {
                        if joined.gone && !peer.entry.gone {
                            peer.departure = self.departures.fetch_add(1, Ordering::Relaxed) + 1;
                        }
                        peer.entry = joined;
                        merged = Merged::Changed;
                    }
                }
            }
        }
        self.check(&peers);
        drop(peers);
        if merged == Merged::Changed {
            self.entries_changed.send_replace(());
            self.changed.send_replace(());
        }
        merged
    }

    /// Evicts a gone or dead member if the roster is full, and returns whether the newcomer fits. A dead member may join again
    /// later.
    pub(crate) fn make_room(&self, newcomer: NodeId, is_dead: impl Fn(&Peer) -> bool) -> bool {
        let mut peers = self.lock();
        if peers.contains_key(&newcomer) || peers.len() + 1 < ROSTER_MAX {
            return true;
        }
        evict_oldest_gone(&mut peers);
        if peers.len() + 1 < ROSTER_MAX {
            return true;
        }
        let dead = peers.iter().filter(|(_, peer)| is_dead(peer));
        let rank = |peer: &Peer| (!peer.is_replaced, peer.last_seen, peer.entry.member.generation);
        let Some(node) = dead.min_by_key(|(_, peer)| rank(peer)).map(|(node, _)| *node) else { return false };
        peers.remove(&node);
        self.check(&peers);
        drop(peers);
        tracing::warn!(
            peer = %node,
            "the cluster has its limit of {ROSTER_MAX} members: a new one replaced a member that was down for long. \
             Remove dead members with `plimsoll cluster forget`"
        );
        self.changed.send_replace(());
        true
    }

    /// Refuses a node that is gone.
    pub(crate) fn admits(&self, node: NodeId) -> Result<(), HelloRefusal> {
        let is_gone = self.peer(node, |peer| peer.entry.gone) == Some(true);
        if is_gone { Err(HelloRefusal::Gone) } else { Ok(()) }
    }

    /// The filter with which to follow a connected peer, or `None` to not follow it. Only connected neighbours count, so a relay that is
    /// cut off is replaced at once.
    pub(crate) fn filter_for(&self, node: NodeId) -> Option<Wanted> {
        let peers = self.lock();
        if peers.get(&node)?.entry.gone {
            return None;
        }
        let is_near =
            |peer: &Peer| !peer.entry.gone && peer.link.is_some() && peer.entry.member.region == self.here.region;
        let mut near = Vec::from_iter(peers.iter().filter(|(_, peer)| is_near(peer)).map(|(node, _)| *node));
        near.push(self.here.node);
        near.sort_unstable();
        filter_for(node, self.here.node, &near)
    }

    /// Checks the invariants. Debug builds, and so tests and the simulation, run it after each change.
    fn check(&self, peers: &BTreeMap<NodeId, Peer>) {
        debug_assert!(peers.len() <= ROSTER_MAX, "{} peers", peers.len());
        debug_assert!(
            peers.values().filter(|peer| peer.entry.gone).count() as u64 <= self.departures.load(Ordering::Relaxed),
            "each departure is counted"
        );
        peers.iter().for_each(|(node, peer)| self.check_peer(*node, peer));
    }

    fn check_peer(&self, node: NodeId, peer: &Peer) {
        debug_assert_ne!(node, self.here.node, "a node is not its own peer");
        debug_assert_eq!(node, peer.entry.member.node, "a peer is filed under its id");
        debug_assert!(
            peer.reconciled_departures <= self.departures.load(Ordering::Relaxed),
            "{node} is reconciled only for known departures"
        );
        debug_assert!(peer.entry.gone || !peer.is_collected, "{node} is a member, and counts for staleness");
    }
}

/// Evicts the gone member that started first, preferring those whose facts are all here.
fn evict_oldest_gone(peers: &mut BTreeMap<NodeId, Peer>) {
    let gone = peers.iter().filter(|(_, peer)| peer.entry.gone);
    if let Some(node) =
        gone.min_by_key(|(_, peer)| (peer.counts_for_staleness(), peer.entry.member.generation)).map(|(node, _)| *node)
    {
        peers.remove(&node);
    }
}

fn join(one: &RosterEntry, other: &RosterEntry) -> RosterEntry {
    let later = if other.member.generation > one.member.generation { other } else { one };
    RosterEntry { member: later.member.clone(), gone: one.gone || other.gone }
}

#[cfg(test)]
pub(crate) mod fixture {
    use plimsoll_domain::id::Region;
    use plimsoll_wire::peer::v1::SPOKEN;

    use super::*;

    pub(crate) fn member(node: u64, generation: u64) -> Member {
        Member {
            node: NodeId::new(node),
            incarnation: 1,
            generation,
            region: Region::parse("eu").unwrap(),
            peer: format!("host-{node}:{generation}"),
            http: format!("host-{node}:7171"),
            software: "0.1.0".to_owned(),
            versions: SPOKEN,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::fixture::member;
    use super::*;

    fn entries() -> impl Strategy<Value = Vec<RosterEntry>> {
        let entry = (2..6_u64, 0..4_u64, any::<bool>())
            .prop_map(|(node, generation, gone)| RosterEntry { member: member(node, generation), gone });
        prop::collection::vec(entry, 0..12)
    }

    fn merged(parts: &[&Vec<RosterEntry>]) -> Vec<RosterEntry> {
        let roster = Roster::new(member(1, 1), Vec::new());
        for part in parts {
            roster.merge(part.iter().cloned());
        }
        roster.entries()
    }

    proptest! {
        #[test]
        fn roster_merges_are_order_independent_and_idempotent(one in entries(), two in entries(), three in entries()) {
            let expected = merged(&[&one, &two, &three]);
            prop_assert_eq!(&merged(&[&three, &one, &two]), &expected);
            prop_assert_eq!(&merged(&[&two, &two, &three, &one]), &expected);
        }
    }

    #[test]
    fn a_departed_member_is_not_revived_by_a_newer_generation() {
        let roster = Roster::new(member(1, 1), Vec::new());
        let entry = |generation, gone| RosterEntry { member: member(2, generation), gone };
        assert_eq!(roster.merge([entry(1, true)]), Merged::Changed);
        assert_eq!(roster.merge([entry(9, false)]), Merged::Changed);
        assert_eq!(roster.admits(NodeId::new(2)), Err(HelloRefusal::Gone));
        assert_eq!(roster.merge([entry(9, false), RosterEntry { member: member(1, 7), gone: true }]), Merged::Same);
        assert_eq!(roster.here().generation, 1, "peers cannot change this node's entry");
    }

    fn entry(node: u64, gone: bool) -> RosterEntry {
        RosterEntry { member: member(node, 1), gone }
    }

    fn counts_for_staleness(roster: &Roster, node: u64) -> bool {
        roster.peer(NodeId::new(node), Peer::counts_for_staleness).unwrap()
    }

    #[test]
    fn a_departed_member_counts_for_staleness_until_all_peers_are_reconciled() {
        let roster = Roster::new(member(1, 1), vec![entry(2, false), entry(3, false), entry(4, false)]);
        assert!(roster.finish_departures() && counts_for_staleness(&roster, 2), "no member has left");
        roster.merge([entry(2, true)]);
        assert!(!roster.finish_departures() && counts_for_staleness(&roster, 2));
        roster.set_reconciled(NodeId::new(3), 1);
        assert!(!roster.finish_departures() && counts_for_staleness(&roster, 2), "node 4 may have what 2 had");
        roster.set_reconciled(NodeId::new(4), 1);
        assert!(roster.finish_departures() && !counts_for_staleness(&roster, 2) && counts_for_staleness(&roster, 3));
    }

    /// What node 2 had is at 3, and then at 4, which was compared with in between.
    #[test]
    fn a_second_departure_restarts_the_reconciliation_for_the_first() {
        let roster = Roster::new(member(1, 1), vec![entry(2, false), entry(3, false), entry(4, false)]);
        roster.merge([entry(2, true)]);
        roster.set_reconciled(NodeId::new(4), 1);
        roster.merge([entry(3, true)]);
        roster.set_reconciled(NodeId::new(4), 1);
        assert!(
            !roster.finish_departures() && counts_for_staleness(&roster, 2) && counts_for_staleness(&roster, 3),
            "4 was compared with before 3 went"
        );
        roster.set_reconciled(NodeId::new(4), 2);
        assert!(roster.finish_departures() && !counts_for_staleness(&roster, 2) && !counts_for_staleness(&roster, 3));
        roster.merge([entry(4, true)]);
        assert!(roster.finish_departures() && !counts_for_staleness(&roster, 4), "no peer is left to reconcile with");
    }

    #[test]
    fn a_departure_loaded_at_startup_counts_until_all_peers_are_reconciled() {
        let roster = Roster::new(member(1, 1), vec![entry(2, true), entry(3, false)]);
        assert!(!roster.finish_departures() && counts_for_staleness(&roster, 2));
        assert_eq!(roster.to_reconcile().0, 1);
        roster.set_reconciled(NodeId::new(3), 1);
        assert!(roster.finish_departures() && !counts_for_staleness(&roster, 2));
    }

    #[test]
    #[cfg(debug_assertions)]
    #[should_panic(expected = "only a merge changes an entry")]
    fn the_check_finds_a_member_that_is_brought_back() {
        Roster::new(member(1, 1), vec![entry(2, true)]).update(NodeId::new(2), |peer| peer.entry.gone = false);
    }

    #[test]
    #[cfg(debug_assertions)]
    #[should_panic(expected = "only for known departures")]
    fn the_check_finds_a_departure_that_has_not_happened() {
        Roster::new(member(1, 1), vec![entry(2, false)]).set_reconciled(NodeId::new(2), 1);
    }

    #[test]
    fn a_roster_has_a_bound() {
        let roster = Roster::new(member(1, 1), Vec::new());
        roster.merge((2..5_000).map(|node| RosterEntry { member: member(node, 1), gone: false }));
        assert_eq!(roster.entries().len(), ROSTER_MAX);
        roster.merge([RosterEntry { member: member(2, 1), gone: true }]);
        roster.merge([RosterEntry { member: member(9_000, 1), gone: false }]);
        assert_eq!(roster.entries().len(), ROSTER_MAX);
        let known = |node| roster.peer(NodeId::new(node), |_| ()).is_some();
        assert!(known(9_000) && !known(2), "a departed member is evicted to make room");
    }
}
