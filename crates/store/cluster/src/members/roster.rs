//! The list of members, with this node's volatile state about each.
//!
//! Entries survive restarts. A member that is down remains a member, and one that has left or was removed is remembered as *gone*.
//! Rosters merge entry by entry, in any order: gone is final, and otherwise the greater generation wins.
//!
//! The list has a limit. To make room, gone members move to the [`FormerMembers`], which keep little more than their ids.

pub(crate) mod confirmations;
mod departures;
mod eviction;
mod former;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use plimsoll_domain::checked_clock::Reading;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::Fingerprint;
use plimsoll_domain::skew::{ClockFilter, Moment, Offset, Skew};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::peer::management::{Files, Report};
use plimsoll_wire::peer::v1::{HelloRefusal, Member, RosterEntry, Wanted};
use tokio::sync::watch;
use tokio::time::Instant;

use self::confirmations::Confirmations;
pub(crate) use self::departures::Departures;
use self::departures::Membership;
pub(crate) use self::former::FormerMembers;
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
    /// How far it has this node's feed, and how quickly it confirms writes (`feed_out`, `second_copy`).
    pub(crate) confirmations: Confirmations,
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
    /// What it last reported about the files of packages (`condition`).
    pub(crate) files: Files,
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
    /// For how long it had been absent when this node learned of it, according to other members (`standing`).
    pub(crate) absent_before: Duration,
    /// Whether another node answers at its address (`reconnecting`).
    pub(crate) is_replaced: bool,
    /// Its latest error, for operators (set by `reconnecting`, cleared by `feed_in` too).
    pub(crate) trouble: Option<String>,
    /// Whether this node may lack facts that a departure has left behind. Only `departures` changes it.
    membership: Membership,
}

impl Peer {
    fn new(entry: RosterEntry) -> Self {
        Self {
            entry,
            liveness: Liveness::Down,
            link: None,
            disconnected_at: Instant::now(),
            watermark: Watermark::default(),
            confirmations: Confirmations::default(),
            outgoing_feeds: 0,
            incoming_connections: 0,
            tunnel: None,
            tunnel_reason: None,
            heartbeat: None,
            probed_facts: None,
            clock: ClockFilter::default(),
            time: None,
            report: Report::default(),
            files: Files::default(),
            as_of: None,
            promised: None,
            fetched: Watermark::default(),
            fetching: Arc::default(),
            compared_wall_ahead: Skew::default(),
            last_seen: None,
            heard_at: Instant::now(),
            absent_before: Duration::ZERO,
            is_replaced: false,
            has_stamps_ahead: false,
            trouble: None,
            membership: Membership::Present { reconciled: 0 },
        }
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
    state: Mutex<State>,
    changed: watch::Sender<()>,
    entries_changed: watch::Sender<()>,
    acknowledged: watch::Sender<()>,
}

#[derive(Debug)]
struct State {
    peers: BTreeMap<NodeId, Peer>,
    /// The most entries, including this node's own.
    limit: usize,
    departures: Departures,
}

impl State {
    /// Merges the entry of another node, and returns whether that has changed anything.
    fn merge(&mut self, entry: RosterEntry) -> bool {
        let node = entry.member.node;
        if self.departures.former.contains(node) {
            return self.departures.former.insert((&entry).into());
        }
        if let Some(peer) = self.peers.get_mut(&node) {
            let joined = join(&peer.entry, &entry);
            let is_changed = joined != peer.entry;
            peer.entry = joined;
            self.departures.count_if_gone(peer);
            return is_changed;
        }
        if self.is_full() && entry.gone && planted::has(Bug::DepartureDropped) {
            self.departures.former.insert((&entry).into());
            return false;
        }
        if self.is_full() && !self.evict_gone() {
            // A member that runs will call this node, and then takes the place of a dead one.
            return entry.gone && self.departures.count_unlisted((&entry).into());
        }
        let mut peer = Peer::new(entry);
        self.departures.count_if_gone(&mut peer);
        self.peers.insert(node, peer);
        true
    }
}

/// Whether merging changed anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Merged {
    Changed,
    Same,
}

impl Roster {
    /// Restores the stored roster of node `here`.
    pub(crate) fn new(here: Member, stored: Vec<RosterEntry>, former: FormerMembers, limit: usize) -> Self {
        let roster = Self {
            here,
            state: Mutex::new(State { peers: BTreeMap::new(), limit, departures: Departures::new(former) }),
            changed: watch::Sender::new(()),
            entries_changed: watch::Sender::new(()),
            acknowledged: watch::Sender::new(()),
        };
        roster.merge(stored);
        roster
    }

    /// This node.
    pub(crate) const fn here(&self) -> &Member {
        &self.here
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Reads all peers, including those that are gone.
    pub(crate) fn view<T>(&self, read: impl FnOnce(&BTreeMap<NodeId, Peer>) -> T) -> T {
        read(&self.lock().peers)
    }

    /// The same, together with the departures at that moment.
    pub(crate) fn view_with_departures<T>(&self, read: impl FnOnce(&BTreeMap<NodeId, Peer>, &Departures) -> T) -> T {
        let state = self.lock();
        read(&state.peers, &state.departures)
    }

    /// Counts the members that match, including this node.
    pub(crate) fn count_members(&self, matches: impl Fn(&Peer) -> bool) -> u32 {
        let others = self.lock().peers.values().filter(|peer| !peer.entry.gone && matches(peer)).count();
        u32::try_from(others + 1).unwrap_or(u32::MAX)
    }

    /// Counts the members, including this node.
    pub(crate) fn size(&self) -> u32 {
        self.count_members(|_| true)
    }

    /// Whether this node knows no other, not even one that is gone.
    pub(crate) fn is_empty(&self) -> bool {
        self.lock().peers.is_empty()
    }

    /// Whether a node is known, and is in another region.
    pub(crate) fn is_remote(&self, node: NodeId) -> bool {
        self.peer(node, |peer| peer.entry.member.region != self.here.region) == Some(true)
    }

    pub(crate) fn link(&self, node: NodeId) -> Option<Link> {
        self.lock().peers.get(&node)?.link.clone()
    }

    pub(crate) fn links(&self) -> Vec<(NodeId, Link)> {
        self.lock().peers.iter().filter_map(|(node, peer)| Some((*node, peer.link.clone()?))).collect()
    }

    pub(crate) fn set_last_seen(&self, node: NodeId, now: UnixNanos) {
        self.update(node, |peer| {
            peer.last_seen = Some(now);
            peer.heard_at = Instant::now();
        });
    }

    pub(crate) fn take_tunnel(&self, node: NodeId) -> Option<Tunnel> {
        self.lock().peers.get_mut(&node)?.tunnel.take()
    }

    pub(crate) fn peer<T>(&self, node: NodeId, read: impl FnOnce(&Peer) -> T) -> Option<T> {
        self.lock().peers.get(&node).map(read)
    }

    /// Updates a peer without waking any task.
    pub(crate) fn update(&self, node: NodeId, update: impl FnOnce(&mut Peer)) {
        if let Some(peer) = self.lock().peers.get_mut(&node) {
            let before = (peer.entry.gone, peer.entry.member.generation);
            update(peer);
            debug_assert_eq!((peer.entry.gone, peer.entry.member.generation), before, "only a merge changes an entry");
            self.check_peer(node, peer);
        }
    }

    /// Updates a peer, and wakes the tasks that watch the roster.
    pub(crate) fn update_and_notify(&self, node: NodeId, update: impl FnOnce(&mut Peer)) {
        self.update(node, update);
        self.notify();
    }

    /// Records a peer's acknowledgement of this node's feed. This node has stamped nothing after `own_facts_up_to`.
    pub(crate) fn acknowledge(&self, node: NodeId, sequence: u64, own_facts_up_to: u64) {
        self.update(node, |peer| {
            peer.confirmations.record_acknowledgement(sequence, own_facts_up_to, Instant::now());
        });
        self.acknowledged.send_replace(());
    }

    /// Wakes the tasks that watch the roster.
    pub(crate) fn notify(&self) {
        self.changed.send_replace(());
        self.acknowledged.send_replace(());
    }

    /// Signals changes of members, connections and liveness.
    pub(crate) fn watch(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Signals only new and changed entries.
    pub(crate) fn watch_entries(&self) -> watch::Receiver<()> {
        self.entries_changed.subscribe()
    }

    /// Signals each acknowledgement, and all that [`Roster::watch`] does: a write stops waiting for a member that disconnects.
    pub(crate) fn watch_acknowledged(&self) -> watch::Receiver<()> {
        self.acknowledged.subscribe()
    }

    /// All entries. This node's own is first, and gone members are last, in the order in which they went. A node that merges them then
    /// evicts them in the same order.
    pub(crate) fn entries(&self) -> Vec<RosterEntry> {
        let here = RosterEntry { member: self.here.clone(), gone: false };
        let state = self.lock();
        let mut peers = Vec::from_iter(state.peers.values());
        peers.sort_by_key(|peer| peer.departure());
        std::iter::once(here).chain(peers.into_iter().map(|peer| peer.entry.clone())).collect()
    }

    /// Merges another roster. Members that do not fit are left out.
    pub(crate) fn merge(&self, entries: impl IntoIterator<Item = RosterEntry>) -> Merged {
        let mut is_changed = false;
        let mut state = self.lock();
        for entry in entries.into_iter().filter(|entry| entry.member.node != self.here.node) {
            is_changed |= state.merge(entry);
        }
        self.check(&state);
        drop(state);
        if !is_changed {
            return Merged::Same;
        }
        self.entries_changed.send_replace(());
        self.notify();
        Merged::Changed
    }

    /// Refuses a node that is gone.
    pub(crate) fn admits(&self, node: NodeId) -> Result<(), HelloRefusal> {
        let state = self.lock();
        let is_gone = state.peers.get(&node).is_some_and(|peer| peer.entry.gone);
        if is_gone || state.departures.former.contains(node) { Err(HelloRefusal::Gone) } else { Ok(()) }
    }

    /// The filter with which to follow a connected peer, or `None` to not follow it. Only connected neighbours count, so a relay that is
    /// cut off is replaced at once.
    pub(crate) fn filter_for(&self, node: NodeId) -> Option<Wanted> {
        let peers = &self.lock().peers;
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
    fn check(&self, state: &State) {
        debug_assert!(state.peers.len() < state.limit, "{} peers", state.peers.len());
        for (node, peer) in &state.peers {
            self.check_peer(*node, peer);
            debug_assert!(!state.departures.former.contains(*node), "{node} is listed, and so no former member");
            state.departures.check(peer);
        }
    }

    fn check_peer(&self, node: NodeId, peer: &Peer) {
        debug_assert_ne!(node, self.here.node, "a node is not its own peer");
        debug_assert_eq!(node, peer.entry.member.node, "a peer is filed under its id");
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
mod tests;
