//! The addresses that a node calls to find its cluster, and what they have answered.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::v1::Member;
use tokio::time::Instant;

use crate::members::rivals::SeedSurvey;

/// A refused member calls again after 10 s, so it is remembered for longer than three of its calls.
const STRANGER_KEPT_FOR: Duration = Duration::from_secs(35);

/// A few are enough to tell an operator.
const STRANGERS_MAX: usize = 3;

/// Only `seeding` and `seed_survey` change it, except for the strangers.
pub(crate) struct Seeds {
    pub(crate) addresses: Vec<String>,
    pub(crate) survey: tokio::sync::Mutex<SeedSurvey>,
    conflict: Mutex<Option<String>>,
    unanswered: Mutex<BTreeSet<String>>,
    /// The reason of each seed that refused the latest call.
    refusals: Mutex<BTreeMap<String, String>>,
    /// The seeds with which no handshake has succeeded yet, each with the latest reason.
    unmet: Mutex<BTreeMap<String, String>>,
    /// The node that has answered at each address of a seed that has several.
    pub(crate) nodes_by_address: Mutex<BTreeMap<String, NodeId>>,
    /// The members of a running cluster that have called and were refused, by address, with their latest calls (`admission`).
    strangers: Mutex<BTreeMap<String, (Member, Instant)>>,
}

impl Seeds {
    pub(crate) fn new(addresses: Vec<String>) -> Self {
        let unmet = addresses.iter().map(|seed| (seed.clone(), "it has not answered yet".to_owned())).collect();
        Self {
            survey: tokio::sync::Mutex::default(),
            conflict: Mutex::default(),
            unmet: Mutex::new(unmet),
            unanswered: Mutex::new(addresses.iter().cloned().collect()),
            refusals: Mutex::default(),
            nodes_by_address: Mutex::default(),
            strangers: Mutex::default(),
            addresses,
        }
    }

    /// Why this node must not join a cluster now, if it must not.
    pub(crate) fn conflict(&self) -> Option<String> {
        self.conflict.lock().clone()
    }

    pub(crate) fn set_conflict(&self, advice: Option<String>) {
        *self.conflict.lock() = advice;
    }

    /// Whether each seed has answered at least once, if only with a refusal.
    pub(crate) fn have_all_answered(&self) -> bool {
        self.unanswered.lock().is_empty()
    }

    /// A seed with another cluster key has not.
    pub(crate) fn has_answered(&self, seed: &str) -> bool {
        !self.unanswered.lock().contains(seed)
    }

    pub(crate) fn set_answered(&self, seed: &str) {
        self.unanswered.lock().remove(seed);
    }

    pub(crate) fn unmet(&self) -> Vec<(String, String)> {
        self.unmet.lock().clone().into_iter().collect()
    }

    pub(crate) fn set_met(&self, seed: &str) {
        self.unmet.lock().remove(seed);
    }

    pub(crate) fn set_failure(&self, seed: &str, reason: String) {
        if let Some(latest) = self.unmet.lock().get_mut(seed) {
            *latest = reason;
        }
    }

    pub(crate) fn record_stranger(&self, caller: &Member) {
        let mut strangers = self.strangers.lock();
        strangers.retain(|_, (_, called_at)| called_at.elapsed() < STRANGER_KEPT_FOR);
        if strangers.len() < STRANGERS_MAX || strangers.contains_key(&caller.peer) {
            strangers.insert(caller.peer.clone(), (caller.clone(), Instant::now()));
        }
    }

    /// The members of a running cluster that have called lately, each with its address and the advice for an empty node.
    ///
    /// The node does not join them by itself: an address may have moved from one cluster to another.
    pub(crate) fn strangers(&self) -> Vec<(String, String)> {
        let strangers = self.strangers.lock();
        let recent = strangers.values().filter(|(_, called_at)| called_at.elapsed() < STRANGER_KEPT_FOR);
        let advice = |caller: &Member| {
            format!(
                "{} is a member of a running cluster, and is calling. To join that cluster, add its address to `seed` and restart. \
                 Otherwise stop that cluster, or remove this address from its seeds and members",
                caller.name()
            )
        };
        recent.map(|(caller, _)| (caller.peer.clone(), advice(caller))).collect()
    }

    /// A seed that refuses this node, and its reason.
    pub(crate) fn refusal(&self) -> Option<(String, String)> {
        self.refusals.lock().first_key_value().map(|(seed, reason)| (seed.clone(), reason.clone()))
    }

    pub(crate) fn set_refusal(&self, seed: &str, reason: Option<String>) {
        match reason {
            Some(reason) => self.refusals.lock().insert(seed.to_owned(), reason),
            None => self.refusals.lock().remove(seed),
        };
    }
}
