//! The requests of the editors, and what the nodes show of their artifacts in the end.
//!
//! Times and stamps are kept as the API writes them. Those texts have a fixed length, so they sort in the order of time.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::attempt::{Outcome, Try};
use super::followed::Version;
use super::listing::Listing;

/// The ids of the editors' artifacts begin with this.
pub(crate) const ROOT: &str = "docs/";

/// The folders of those artifacts. The name of one begins with that of another, which a prefix has to tell apart.
pub(crate) const FOLDERS: [&str; 3] = ["docs/specs/", "docs/specs-old/", "docs/specs/drafts/"];

/// The names of the API tokens that editors use beside that of all clients.
pub(crate) const AUTHORS: [&str; 2] = ["ann", "bob"];

#[derive(Debug, Default)]
pub(crate) struct Edits {
    /// By id.
    pub(crate) artifacts: BTreeMap<String, Edited>,
    pub(crate) listings: Vec<Listing>,
    pub(crate) views: Vec<View>,
}

impl Edits {
    pub(crate) fn of(&mut self, artifact: &str) -> &mut Edited {
        self.artifacts.entry(artifact.to_owned()).or_default()
    }

    pub(crate) fn has_two_contents(&self, artifact: &str) -> bool {
        self.artifacts.get(artifact).is_some_and(|edited| edited.has_two_contents)
    }

    /// Whether a transition was posted with `by_person` or with a precondition.
    pub(crate) fn is_by_person(&self, artifact: &str, id: &str) -> bool {
        self.artifacts.get(artifact).is_some_and(|edited| edited.by_people.contains(id))
    }

    /// The ids of all transitions that were posted.
    pub(crate) fn transition_ids(&self) -> impl Iterator<Item = String> {
        self.artifacts.values().flat_map(|edited| edited.posts.keys().cloned())
    }
}

/// The writes to one artifact.
#[derive(Debug, Default)]
pub(crate) struct Edited {
    /// The attempts to post each transition, by its id.
    pub(crate) posts: BTreeMap<String, Vec<Post>>,
    pub(crate) deletions: Vec<Try>,
    pub(crate) conditional_writes: Vec<ConditionalWrites>,
    /// The ids of the transitions that count as a person's.
    pub(crate) by_people: BTreeSet<String>,
    /// Whether one of its transition ids was sent with two contents.
    pub(crate) has_two_contents: bool,
}

/// One attempt to post a transition.
#[derive(Debug, Clone)]
pub(crate) struct Post {
    pub(crate) content: Content,
    pub(crate) occurred_at: Option<String>,
    pub(crate) attempt: Try,
}

/// Whether a node has stored a write, or may have.
pub(crate) const fn may_be_stored(attempt: &Try) -> bool {
    !matches!(attempt.outcome, Outcome::Refused { .. })
}

/// The content of a transition, with the names that posts and histories have for it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Content {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) status: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) since: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) title: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) url: Option<String>,
    /// `null` removes an attribute.
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub(crate) attributes: Map<String, Value>,
    /// At most one.
    pub(crate) produced_refs: Vec<ProducedRef>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) removed_refs: Vec<RefName>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) restored_refs: Vec<RefName>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RefName {
    pub(crate) target_repo: String,
    pub(crate) idempotency_key: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProducedRef {
    #[serde(flatten)]
    pub(crate) name: RefName,
    #[serde(flatten)]
    pub(crate) state: RefState,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub(crate) enum RefState {
    Pending,
    Resolved { number: u64, url: String, created_at: String },
}

impl ProducedRef {
    pub(crate) const fn pending(name: RefName) -> Self {
        Self { name, state: RefState::Pending }
    }

    pub(crate) fn resolved(name: RefName, number: u64) -> Self {
        let url = format!("https://forge.example/{}/pull/{number}", name.target_repo);
        Self { name, state: RefState::Resolved { number, url, created_at: "2026-04-22T18:04:11Z".to_owned() } }
    }

    /// `None` while it is pending.
    pub(crate) const fn number(&self) -> Option<u64> {
        match self.state {
            RefState::Pending => None,
            RefState::Resolved { number, .. } => Some(number),
        }
    }
}

/// The precondition of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Condition {
    /// `If-Match` with a version.
    Matches(Version),
    /// `If-Match: *`.
    Exists,
    /// `If-None-Match: *`.
    IsAbsent,
}

/// Different writes that were sent to one store at once with the same precondition, between two reads at that store.
#[derive(Debug, Clone)]
pub(crate) struct ConditionalWrites {
    pub(crate) condition: Condition,
    /// `None` if the store did not know the artifact.
    pub(crate) before: Option<Version>,
    pub(crate) after: Option<Version>,
    /// Whether the store has got a decision between the reads. Late ones can open and settle a conflict, and so bring a version back.
    pub(crate) has_new_decision: bool,
    pub(crate) attempts: Vec<Try>,
}

/// What one node shows of one artifact, once all nodes are equal.
#[derive(Debug, Clone)]
pub(crate) struct View {
    pub(crate) node: u8,
    pub(crate) artifact: String,
    pub(crate) shown: Shown,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Shown {
    pub(crate) version: Option<Version>,
    /// `None` if the artifact is deleted or unknown.
    pub(crate) state: Option<State>,
    /// The latest first. Empty without a state.
    pub(crate) history: Vec<Transition>,
    /// The stamp of the latest deletion.
    pub(crate) tombstone: Option<String>,
    /// The lost decisions of its projection.
    pub(crate) lost: Vec<Value>,
}

/// A stored transition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Transition {
    pub(crate) id: String,
    /// The earliest stamp that a node gave it.
    pub(crate) stamp: String,
    /// Only if it is before the stamp.
    pub(crate) occurred_at: Option<String>,
    pub(crate) content: Content,
}

/// The projection of an artifact, without its version.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(crate) struct State {
    pub(crate) transition_id: String,
    pub(crate) status: String,
    pub(crate) since: String,
    pub(crate) title: Option<String>,
    pub(crate) url: Option<String>,
    pub(crate) attributes: Map<String, Value>,
    pub(crate) produced_refs: Vec<ProducedRef>,
    pub(crate) removed_refs: Vec<RefName>,
}
