//! Recognises a member that was missed in a restore.
//!
//! A restore starts a new cluster, which remembers the id of the one that it replaces. If a node of that one still runs, the two are
//! *rivals*. They refuse each other like any two clusters, but the usual advice, to empty the refused node, could undo the restore.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::{ClusterId, ClusterName};
use plimsoll_wire::peer::v1::HelloRefusal;
use tokio::time::Instant;

use super::cluster_id::{Claim, replaces_in, replaces_word};
use crate::net::link::LinkError;

/// A refused node calls again after 10 s, so a rival is remembered for two of its calls.
const KEPT_FOR: Duration = Duration::from_secs(25);

/// A few are enough to tell an operator.
const RIVALS_MAX: usize = 8;

/// A cluster, and the one from whose backup it was restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Lineage {
    pub(super) id: ClusterId,
    pub(super) replaces: Option<ClusterId>,
}

/// The cluster at each address.
pub(super) type Answers = BTreeMap<String, Lineage>;

/// What an empty node has learned from asking its seeds.
#[derive(Default)]
pub(crate) struct SeedSurvey {
    pub(super) restored: Answers,
    pub(super) ended_at: Option<Instant>,
}

/// What another cluster is to this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rival {
    Former,
    Successor,
    /// Both were restored from the same cluster.
    Sibling,
}

impl From<Claim> for Lineage {
    fn from(claim: Claim) -> Self {
        Self { id: claim.id, replaces: claim.replaces }
    }
}

impl Lineage {
    /// Its text is `<name> <id>[ replaces=<id>]`.
    pub(super) fn refusal(self, name: &ClusterName) -> HelloRefusal {
        HelloRefusal::OtherCluster { cluster: format!("{name} {}{}", self.id, replaces_word(self.replaces)) }
    }

    /// Of the node that has refused a call.
    pub(super) fn of_refusal(error: &LinkError) -> Option<Self> {
        let LinkError::Refused(HelloRefusal::OtherCluster { cluster }) = error else { return None };
        Some(Self { id: cluster.split(' ').nth(1)?.parse().ok()?, replaces: replaces_in(cluster) })
    }

    pub(super) fn rivalry(self, other: Self) -> Option<Rival> {
        if self.id == other.id {
            None
        } else if self.replaces == Some(other.id) {
            Some(Rival::Former)
        } else if other.replaces == Some(self.id) {
            Some(Rival::Successor)
        } else {
            (self.replaces.is_some() && self.replaces == other.replaces).then_some(Rival::Sibling)
        }
    }
}

impl Rival {
    /// `here` and `there` name nodes of this cluster and of the rival.
    pub(super) fn advice(self, here: &str, there: &str) -> String {
        let (restored, former) = match self {
            Self::Former => (here, there),
            Self::Successor => (there, here),
            Self::Sibling => {
                return format!(
                    "{here} and {there} come from two separate restores of one cluster. Stop the nodes of the restore that you do not \
                     want, and move their data aside"
                );
            }
        };
        format!(
            "the cluster was restored from a backup at {restored}, but the former cluster still runs at {former}. Stop {former}, and \
             move the old data aside there before the next start"
        )
    }
}

/// The nodes of rivals that this node has met lately, by address.
#[derive(Default)]
pub(crate) struct Rivals(Mutex<BTreeMap<String, (Rival, Instant)>>);

impl Rivals {
    /// Call it for each refusal between two clusters, in either direction.
    pub(super) fn note(&self, own: Lineage, address: &str, theirs: Lineage) {
        let Some(rival) = own.rivalry(theirs) else { return };
        let mut rivals = self.0.lock();
        rivals.retain(|_, (_, met_at)| met_at.elapsed() < KEPT_FOR);
        if !rivals.contains_key(address) {
            if rivals.len() == RIVALS_MAX {
                return;
            }
            tracing::error!("{}", rival.advice("this node", address));
        }
        rivals.insert(address.to_owned(), (rival, Instant::now()));
    }

    /// A member has that address now.
    pub(super) fn forget(&self, address: &str) {
        self.0.lock().remove(address);
    }

    pub(crate) fn advice(&self) -> Option<String> {
        let mut rivals = self.0.lock();
        rivals.retain(|_, (_, met_at)| met_at.elapsed() < KEPT_FOR);
        let (first, _) = rivals.values().next()?;
        let alike = rivals.iter().filter(|(_, (rival, _))| rival == first);
        let addresses = Vec::from_iter(alike.map(|(address, _)| address.as_str()));
        Some(first.advice("this node", &addresses.join(" and ")))
    }
}
