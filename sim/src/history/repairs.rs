//! The requests of the repairers, what the nodes have shown of their artifacts, and what the followers of the log have received.
//!
//! Times and stamps are kept as the API writes them, so they sort in the order of time.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use serde::Deserialize;
use serde_json::Value;

use super::attempt::Try;
use super::edits::{Content, State, View, may_be_stored};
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
    pub(crate) deletions: Vec<Deletion>,
    pub(crate) commands: Vec<Command>,
    pub(crate) decisions: Vec<Decision>,
    pub(crate) readings: Vec<Reading>,
    /// By the node that they are near.
    pub(crate) followers: BTreeMap<u8, LogFollower>,
    /// `None` if the nodes never became equal.
    pub(crate) settled_at: Option<Duration>,
    /// Whether the judge has then waited for the purge of all deleted artifacts.
    pub(crate) is_purge_over: bool,
    /// The log of each node after that.
    pub(crate) logs: BTreeMap<u8, Log>,
    pub(crate) views: Vec<View>,
    /// What the first node then tells of the past.
    pub(crate) pasts: Vec<Past>,
    pub(crate) quotas: Vec<Quota>,
}

impl Repairs {
    /// The deletions of an artifact that a node has stored, or may have.
    pub(crate) fn deletions_of(&self, artifact: &str) -> impl Iterator<Item = &Deletion> {
        self.deletions.iter().filter(move |deletion| deletion.artifact == artifact && may_be_stored(&deletion.attempt))
    }
}

/// The name of the API token of the repairer near a node.
pub(crate) fn author_near(node: u8) -> String {
    format!("repairer-{node}")
}

/// Reads a time as the API writes it.
pub(crate) fn time_in(text: &str) -> UnixNanos {
    UnixNanos::from_rfc3339(text).unwrap_or_default()
}

pub(crate) type Log = BTreeMap<WriteId, Logged>;

/// The writes to one artifact, the latest first.
pub(crate) fn writes_of<'a>(log: &'a Log, artifact: &str) -> Vec<&'a Logged> {
    let mut writes = Vec::from_iter(log.values().filter(|write| write.id.artifact == artifact));
    writes.sort_by(|one, other| other.stamp.cmp(&one.stamp));
    writes
}

/// The deletions that hide an artifact, the latest first: those after its latest status, without what is undone.
/// `None` if it has no such status.
pub(crate) fn hiding_deletions<'a>(log: &'a Log, artifact: &str) -> Option<Vec<&'a Logged>> {
    let mut live = writes_of(log, artifact);
    live.retain(|write| write.undone.is_none());
    live.truncate(live.iter().position(|write| write.content.status.is_some())?);
    live.retain(|write| write.id.is_deletion);
    Some(live)
}

/// Names a transition or a deletion.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WriteId {
    pub(crate) artifact: String,
    pub(crate) is_deletion: bool,
    /// The id of a transition, or the stamp of a deletion.
    pub(crate) name: String,
}

impl WriteId {
    pub(crate) const fn transition(artifact: String, id: String) -> Self {
        Self { artifact, is_deletion: false, name: id }
    }

    /// The text in one field of this transition.
    pub(crate) fn secret(&self, field: &str) -> String {
        let artifact = self.artifact.trim_start_matches(ROOT);
        format!("{SECRET_PREFIX}{artifact}-{}-{}", self.name, field.replace(':', "-"))
    }
}

impl fmt::Display for WriteId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.is_deletion { "the deletion " } else { "" };
        write!(formatter, "{kind}{} of {}", self.name, self.artifact)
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
    #[serde(skip)]
    pub(crate) id: WriteId,
    pub(crate) author: Option<String>,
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
    pub(crate) author: Option<String>,
}

impl Logged {
    pub(crate) fn of(entry: &Value) -> serde_json::Result<Self> {
        let write = Self::deserialize(entry)?;
        let transition = Option::<String>::deserialize(&entry["transition_id"])?;
        let id = WriteId {
            artifact: String::deserialize(&entry["artifact_id"])?,
            is_deletion: transition.is_none(),
            name: transition.unwrap_or_else(|| write.stamp.clone()),
        };
        Ok(Self { id, ..write })
    }

    /// The time of its undo or redo.
    pub(crate) fn marked_at(&self) -> Option<&str> {
        self.undone.as_ref().or(self.redone.as_ref()).map(|mark| mark.at.as_str())
    }

    pub(crate) const fn is_live_deletion(&self) -> bool {
        self.id.is_deletion && self.undone.is_none()
    }

    pub(crate) fn is_amended(&self) -> bool {
        self.marked_at().is_some() || !self.erased.is_empty()
    }
}

/// One attempt to delete an artifact.
#[derive(Debug, Clone)]
pub(crate) struct Deletion {
    pub(crate) artifact: String,
    /// No correct clock gives it an earlier stamp.
    pub(crate) not_before: String,
    pub(crate) attempt: Try,
}

/// The answer to a deletion or an `undelete`, where the log of its artifact at that node says what the answer must be.
#[derive(Debug, Clone)]
pub(crate) struct Decision {
    pub(crate) node: u8,
    pub(crate) artifact: String,
    /// The true times of the request and of the answer.
    pub(crate) asked: UnixNanos,
    pub(crate) told: UnixNanos,
    /// The log before the request. Other requests have not changed it meanwhile.
    pub(crate) log: Log,
    pub(crate) decided: Decided,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Decided {
    NotDeleted,
    Restored,
    NotRestored,
}

/// An undo, a redo or an erasure, with all its steps. An `undelete` counts as an undo.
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

impl Command {
    /// Whether it can have selected a write. Its node may have had a transition with another stamp.
    pub(crate) fn may_have_selected(&self, write: &Logged) -> bool {
        if write.id.is_deletion { self.selection.matches(write) } else { self.selection.may_match(&write.id) }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verb {
    Undo,
    Redo,
    /// With the name of the field.
    Erase(&'static str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Selection {
    Transition(WriteId),
    /// The transitions with this id, in any artifact.
    TransitionId(String),
    Artifact(String),
    /// The deletions of an artifact by one author, or by all.
    Deletions {
        artifact: String,
        author: Option<String>,
    },
    /// The writes that were accepted at this time or later.
    Since(String),
}

impl Selection {
    pub(crate) fn matches(&self, write: &Logged) -> bool {
        match self {
            Self::Deletions { author: author @ Some(_), .. } if write.author != *author => false,
            Self::Since(time) => write.accepted_at >= *time,
            _ => self.may_match(&write.id),
        }
    }

    /// Whether it can match a write, whatever the stamp and the author are.
    pub(crate) fn may_match(&self, write: &WriteId) -> bool {
        match self {
            Self::Transition(id) => write == id,
            Self::TransitionId(id) => write.name == *id,
            Self::Artifact(artifact) => write.artifact == *artifact,
            Self::Deletions { artifact, .. } => write.is_deletion && write.artifact == *artifact,
            Self::Since(_) => true,
        }
    }

    /// The artifact, if it selects only from one.
    pub(crate) fn artifact(&self) -> Option<&str> {
        match self {
            Self::Transition(WriteId { artifact, .. })
            | Self::Artifact(artifact)
            | Self::Deletions { artifact, .. } => Some(artifact),
            Self::TransitionId(_) | Self::Since(_) => None,
        }
    }
}

/// An artifact as of a time.
#[derive(Debug, Clone)]
pub(crate) struct Past {
    pub(crate) artifact: String,
    pub(crate) time: String,
    /// `false` if the node says that it cannot know.
    pub(crate) is_known: bool,
    pub(crate) state: Option<State>,
}

/// The transitions of the whole tenant at one node.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Quota {
    pub(crate) node: u8,
    /// Those that count towards the quota, according to its metrics.
    pub(crate) counted: usize,
    /// Those in its log that are not undone.
    pub(crate) live: usize,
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
    /// The true time at which it first received each write.
    pub(crate) received_at: BTreeMap<WriteId, UnixNanos>,
    /// Whether it has reached the end of the log after the nodes became equal.
    pub(crate) has_finished: bool,
}
