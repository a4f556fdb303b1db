//! The result of a run.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::net::Traffic;
use crate::scenario::Measure;

/// A promise that was broken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broken {
    /// The promise: one of the names in `sim/SCENARIOS.md#invariants`.
    pub promise: &'static str,
    /// How.
    pub what: String,
}

impl fmt::Display for Broken {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.promise, self.what)
    }
}

/// The violations and the statistics of a run.
#[derive(Debug, Clone, Default)]
pub struct Verdict {
    /// The promises the run broke.
    pub broken: Vec<Broken>,
    /// By the region of the client: the posts of users, and how many of them were acknowledged.
    pub posts: BTreeMap<String, Posts>,
    /// The ids of all transitions that clients posted, each once, in ascending order: what a failing run can be shrunk by.
    pub ids: Vec<String>,
    /// The reads of users, including those that failed.
    pub reads: u64,
    /// What was measured for users, by region. A failure is [`INFINITE`](crate::impact::INFINITE).
    pub samples: BTreeMap<(Measure, String), Vec<Duration>>,
    /// Acknowledged posts of users that are not at every node, broken promise or not.
    pub lost: Vec<String>,
    /// For each region that has tried to write to the ledger, the total time in which it could not.
    pub ledger_outages: BTreeMap<String, Duration>,
    /// The regions of the leaders that faults have hit.
    pub leader_regions: Vec<String>,
    /// The longest time that a region took to catch up after a repair; `None` if the nodes did not become ready and equal.
    pub converged: Option<Duration>,
    /// What nodes told each other while clients asked: what arrived from when they began until the end of `lasting`, by the regions
    /// it came from and went to. Without what clients were told, and what turned up later.
    pub traffic: BTreeMap<(String, String), Traffic>,
    /// The same before clients began, in the second half of that time. Nothing where they began at once.
    pub quiet: BTreeMap<(String, String), Traffic>,
    /// How long the run was, in simulated time.
    pub lasted: Duration,
}

/// Transitions that were posted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Posts {
    /// How many.
    pub posted: u64,
    /// How many were acknowledged.
    pub acknowledged: u64,
}

impl Verdict {
    /// Of all regions.
    #[must_use]
    pub fn all_posts(&self) -> Posts {
        self.posts.values().fold(Posts::default(), |sum, posts| Posts {
            posted: sum.posted + posts.posted,
            acknowledged: sum.acknowledged + posts.acknowledged,
        })
    }
}
