//! The addresses that a node calls to find its cluster, and what they have answered.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use crate::mutex::lock;

/// Only `reconnecting` changes it.
pub(crate) struct Seeds {
    pub(crate) addresses: Vec<String>,
    unanswered: Mutex<BTreeSet<String>>,
    /// The reason of each seed that refused the latest call.
    refusals: Mutex<BTreeMap<String, String>>,
    /// The seeds with which no handshake has succeeded yet, each with the latest reason.
    unmet: Mutex<BTreeMap<String, String>>,
}

impl Seeds {
    pub(crate) fn new(addresses: Vec<String>) -> Self {
        let unmet = addresses.iter().map(|seed| (seed.clone(), "it has not answered yet".to_owned())).collect();
        Self {
            unmet: Mutex::new(unmet),
            unanswered: Mutex::new(addresses.iter().cloned().collect()),
            refusals: Mutex::default(),
            addresses,
        }
    }

    /// Whether each seed has answered at least once, if only with a refusal.
    pub(crate) fn have_all_answered(&self) -> bool {
        lock(&self.unanswered).is_empty()
    }

    /// A seed with another cluster key has not.
    pub(crate) fn has_answered(&self, seed: &str) -> bool {
        !lock(&self.unanswered).contains(seed)
    }

    pub(crate) fn set_answered(&self, seed: &str) {
        lock(&self.unanswered).remove(seed);
    }

    pub(crate) fn unmet(&self) -> Vec<(String, String)> {
        lock(&self.unmet).clone().into_iter().collect()
    }

    pub(crate) fn set_met(&self, seed: &str) {
        lock(&self.unmet).remove(seed);
    }

    pub(crate) fn set_failure(&self, seed: &str, reason: String) {
        if let Some(latest) = lock(&self.unmet).get_mut(seed) {
            *latest = reason;
        }
    }

    /// A seed that refuses this node, and its reason.
    pub(crate) fn refusal(&self) -> Option<(String, String)> {
        lock(&self.refusals).first_key_value().map(|(seed, reason)| (seed.clone(), reason.clone()))
    }

    pub(crate) fn set_refusal(&self, seed: &str, reason: Option<String>) {
        match reason {
            Some(reason) => lock(&self.refusals).insert(seed.to_owned(), reason),
            None => lock(&self.refusals).remove(seed),
        };
    }
}
