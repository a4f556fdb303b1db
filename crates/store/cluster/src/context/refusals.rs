//! The nodes that will not work with this one, and those that this one has removed although they run.
//!
//! Nodes are known by their addresses here, because a refusal does not say who has sent it. `members::removals` has the rules.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_storage::projection::Projections;
use plimsoll_wire::peer::Frames;
use plimsoll_wire::peer::management::Frame as _;
use plimsoll_wire::peer::membership::{Remover, Removers};
use plimsoll_wire::peer::v1::{ROSTER_MAX, RosterEntry};
use tokio::time::Instant;

use crate::error::ClusterError;

/// The name under which the removers are stored.
pub(crate) const NOTE: &str = "removers";

/// A refused node calls again after 10 s, so a call is remembered for longer than three of them.
const RECENT: Duration = Duration::from_secs(35);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Removal {
    /// This node refuses posts because of it.
    Standing,
    /// Most members do not agree with it, so this node goes on.
    Outvoted,
}

#[derive(Default)]
pub(crate) struct Refusals {
    /// The nodes that have removed this one.
    pub(crate) removers: Mutex<BTreeMap<String, Removal>>,
    /// Those that have lately said that they have removed this node, or a member that is connected to it.
    pub(crate) calling_removers: RecentCalls,
    /// The members that this node has removed, and that have outvoted it.
    pub(crate) outvoters: RecentCalls,
    /// The nodes whose data this release cannot read.
    pub(crate) newer_nodes: RecentCalls,
}

impl Refusals {
    pub(crate) fn load(projections: &Projections) -> Result<Self, ClusterError> {
        let Some(note) = projections.note(NOTE)? else { return Ok(Self::default()) };
        let Removers(stored) = Removers::decode(Frames::only(&note)?)?;
        let entry = |Remover { address, is_outvoted }| {
            (address, if is_outvoted { Removal::Outvoted } else { Removal::Standing })
        };
        Ok(Self { removers: Mutex::new(stored.into_iter().map(entry).collect()), ..Self::default() })
    }

    pub(crate) fn stored_form(&self) -> Removers {
        let removers = self.removers.lock().clone().into_iter();
        let remover = |(address, removal)| Remover { address, is_outvoted: removal == Removal::Outvoted };
        Removers(removers.map(remover).collect())
    }

    pub(crate) fn has_standing_removal(&self) -> bool {
        self.removers.lock().values().any(|removal| *removal == Removal::Standing)
    }

    /// Whether some nodes have removed this one, and it goes on all the same.
    pub(crate) fn has_outvoted_all(&self) -> bool {
        let removers = self.removers.lock();
        !removers.is_empty() && removers.values().all(|removal| *removal == Removal::Outvoted)
    }

    /// The entries that other nodes may be told. A node that was outvoted passes on no removal: one that has just started could not
    /// know better, and would take its side.
    pub(crate) fn undisputed(&self, mut entries: Vec<RosterEntry>) -> Vec<RosterEntry> {
        if !self.outvoters.addresses().is_empty() {
            entries.retain(|entry| !entry.gone);
        }
        entries
    }

    /// Records a handshake that has succeeded.
    pub(crate) fn clear(&self, address: &str) {
        self.removers.lock().remove(address);
        for calls in [&self.calling_removers, &self.outvoters, &self.newer_nodes] {
            calls.0.lock().remove(address);
        }
    }
}

/// The addresses from which something was heard lately.
#[derive(Default)]
pub(crate) struct RecentCalls(Mutex<BTreeMap<String, Instant>>);

impl RecentCalls {
    pub(crate) fn record(&self, address: &str) {
        let mut calls = self.0.lock();
        calls.retain(|_, called_at| called_at.elapsed() < RECENT);
        if calls.len() < ROSTER_MAX || calls.contains_key(address) {
            calls.insert(address.to_owned(), Instant::now());
        }
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        let calls = self.0.lock();
        let recent = calls.iter().filter(|(_, called_at)| called_at.elapsed() < RECENT);
        recent.map(|(address, _)| address.clone()).collect()
    }
}
