//! One attempt to write at one node, and its outcome.

use std::time::Duration;

use super::store::Store;
use crate::client::Answer;

/// The outcome of an attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It stands, for sure.
    Stands,
    /// That node has not stored it.
    Refused {
        /// The status and the name of the problem.
        problem: String,
        /// Whether no node would store it.
        is_final: bool,
    },
    /// The outcome is unknown.
    Unknown,
}

impl Outcome {
    /// What an answer says.
    #[must_use]
    pub fn of(answer: &Answer) -> Self {
        match (answer.status, answer.problem()) {
            (200 | 201 | 204, _) | (504, "under-replicated") => Self::Stands,
            (500, _) | (503, "storage-failed") => Self::Unknown,
            (status, problem) => {
                let is_final = (400..500).contains(&status) && status != 429;
                Self::Refused { problem: format!("{status} {problem}"), is_final }
            }
        }
    }
}

/// One try, at one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Try {
    /// The node that was asked, and its store.
    pub store: Store,
    /// When it was asked.
    pub asked: Duration,
    /// When the answer came, or was given up.
    pub told: Duration,
    /// How many disks the answer speaks for.
    pub disks: u8,
    /// What came of it.
    pub outcome: Outcome,
    /// The stamp it was given, where it was accepted anew.
    pub stamp: Option<String>,
}
