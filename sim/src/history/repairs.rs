//! The requests of the repairers, what the nodes have shown of their artifacts, and what the followers of the log have received.
//!
//! Times and stamps are kept as the API writes them, so they sort in the order of time.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use serde::Deserialize;

use super::attempt::Try;
use super::edits::{Content, View, may_be_stored};
use super::store::Store;

/// The ids of the repairers' artifacts begin with this.
pub(crate) const ROOT: &str = "repairs/";

/// Each value that can be erased has a text that begins with this, and that no other value has.
const SECRET_PREFIX: &str = "secret-";

#[derive(Debug, Default)]
pub(crate) struct Repairs {
    /// The names of the actions that were performed.
    pub(crate) actions: Vec<String>,
    pub(crate) posts: BTreeMap<WriteId, Posts>,
    pub(crate) commands: Vec<Command>,
    pub(crate) readings: Vec<Reading>,
    /// By the node that they are near.
    pub(crate) followers: BTreeMap<u8, LogFollower>,
    /// `None` if the nodes never became equal.
    pub(crate) settled_at: Option<Duration>,
    /// The log of each node after that.
    pub(crate) logs: BTreeMap<u8, Log>,
    pub(crate) views: Vec<View>,
}

impl Repairs {
    /// The deletions of an artifact that a node has stored, or may have.
    pub(crate) fn deletions_of(&self, artifact: &str) -> impl Iterator<Item = &Try> {
        let is_deletion =
            move |command: &&Command| command.verb == Verb::Delete && command.selection.artifact() == Some(artifact);
        self.commands
            .iter()
            .filter(is_deletion)
            .map(|command| &command.attempt)
            .filter(|attempt| may_be_stored(attempt))
    }
}

pub(crate) type Log = BTreeMap<WriteId, Logged>;

/// Names a transition, or the latest deletion of an artifact.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) struct WriteId {
    #[serde(rename = "artifact_id")]
    pub(crate) artifact: String,
    /// `None` for the deletion.
    #[serde(rename = "transition_id")]
    pub(crate) transition: Option<String>,
}

impl WriteId {
    pub(crate) fn deletion_of(artifact: &str) -> Self {
        Self { artifact: artifact.to_owned(), transition: None }
    }

    pub(crate) const fn is_deletion(&self) -> bool {
        self.transition.is_none()
    }

    /// The text in one field of this transition.
    pub(crate) fn secret(&self, field: &str) -> String {
        let artifact = self.artifact.trim_start_matches(ROOT);
        let transition = self.transition.as_deref().unwrap_or_default();
        format!("{SECRET_PREFIX}{artifact}-{transition}-{}", field.replace(':', "-"))
    }
}

impl fmt::Display for WriteId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.transition {
            Some(id) => write!(formatter, "{id} of {}", self.artifact),
            None => write!(formatter, "the deletion of {}", self.artifact),
        }
    }
}

/// The secrets in the body of a response.
pub(crate) fn secrets_in(text: &str) -> BTreeSet<String> {
    let is_part = |letter: &char| letter.is_ascii_alphanumeric() || *letter == '-';
    text.match_indices(SECRET_PREFIX).map(|(at, _)| text[at..].chars().take_while(is_part).collect()).collect()
}

/// The attempts to post one transition, which all have the same content.
#[derive(Debug, Clone, Default)]
pub(crate) struct Posts {
    pub(crate) content: Content,
    pub(crate) attempts: Vec<Try>,
}

/// An entry of the log of writes.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Logged {
    #[serde(flatten)]
    pub(crate) id: WriteId,
    pub(crate) accepted_at: String,
    pub(crate) stamp: String,
    #[serde(flatten)]
    pub(crate) content: Content,
    #[serde(default)]
    pub(crate) hidden: bool,
    pub(crate) undone: Option<Amendment>,
    pub(crate) redone: Option<Amendment>,
    /// By field.
    #[serde(default)]
    pub(crate) erased: BTreeMap<String, Amendment>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Amendment {
    pub(crate) at: String,
}

impl Logged {
    /// The time of its undo or redo.
    pub(crate) fn marked_at(&self) -> Option<&str> {
        self.undone.as_ref().or(self.redone.as_ref()).map(|mark| mark.at.as_str())
    }

    /// When it was last undone or redone. A deletion also counts, because it beats the marks before it.
    pub(crate) fn decided_at(&self) -> Option<&str> {
        let deleted_at = self.id.is_deletion().then_some(self.accepted_at.as_str());
        self.marked_at().max(deleted_at)
    }

    pub(crate) fn is_amended(&self) -> bool {
        self.marked_at().is_some() || !self.erased.is_empty()
    }
}

/// A deletion, an undo, a redo or an erasure, with all its steps.
#[derive(Debug, Clone)]
pub(crate) struct Command {
    pub(crate) name: String,
    pub(crate) verb: Verb,
    pub(crate) selection: Selection,
    /// No correct clock gives it an earlier stamp.
    pub(crate) not_before: String,
    pub(crate) attempt: Try,
    /// The selected writes that its node had both before and after it. Empty unless it was acknowledged.
    pub(crate) covered: Vec<WriteId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verb {
    Delete,
    Undo,
    Redo,
    /// With the name of the field.
    Erase(&'static str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Selection {
    Write(WriteId),
    /// The transitions with this id, in any artifact.
    TransitionId(String),
    Artifact(String),
    /// The writes that were accepted at this time or later.
    Since(String),
}

impl Selection {
    pub(crate) fn matches(&self, write: &Logged) -> bool {
        match self {
            Self::Write(id) => write.id == *id,
            Self::TransitionId(id) => write.id.transition.as_ref() == Some(id),
            Self::Artifact(artifact) => write.id.artifact == *artifact,
            Self::Since(time) => write.accepted_at >= *time,
        }
    }

    /// Whether it can have matched a write. Another node may have had that write with another stamp.
    pub(crate) fn may_have_matched(&self, write: &Logged) -> bool {
        matches!(self, Self::Since(_)) || self.matches(write)
    }

    /// The artifact, if it selects only from one.
    pub(crate) fn artifact(&self) -> Option<&str> {
        match self {
            Self::Write(WriteId { artifact, .. }) | Self::Artifact(artifact) => Some(artifact),
            Self::TransitionId(_) | Self::Since(_) => None,
        }
    }
}

/// The response of one store to a read.
#[derive(Debug, Clone)]
pub(crate) struct Reading {
    pub(crate) store: Store,
    pub(crate) asked: Duration,
    pub(crate) told: Duration,
    pub(crate) path: String,
    pub(crate) secrets: BTreeSet<String>,
    /// Empty unless it is a page of the log.
    pub(crate) writes: Vec<Logged>,
}

#[derive(Debug, Default)]
pub(crate) struct LogFollower {
    /// `None` while it has to start at the beginning.
    pub(crate) position: Option<String>,
    /// All forms in which it has received each write.
    pub(crate) received: BTreeMap<WriteId, Vec<Logged>>,
    /// Whether it has reached the end of the log after the nodes became equal.
    pub(crate) has_finished: bool,
}
