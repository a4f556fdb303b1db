//! What a node has of an artifact, as its API shows it.

use std::collections::BTreeMap;

use plimsoll_domain::command_ids;
use plimsoll_domain::projection::{Field, REMOVED, RefKey, RefMark, Resolution};
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::Value;

use super::timeline::UNKNOWN;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatusTransition {
    pub artifact: String,
    pub id: String,
    pub status: String,
    /// Its `occurred_at`. For a stored transition without one, the time of its stamp.
    pub time: UnixNanos,
}

/// A transition with a title, a URL or attributes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MetadataTransition {
    pub artifact: String,
    pub id: String,
    pub title: Option<String>,
    pub url: Option<String>,
    /// `null` is a removal.
    pub attributes: BTreeMap<String, Value>,
    pub time: UnixNanos,
}

/// A transition with one of its produced refs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefTransition {
    pub transition: StatusTransition,
    /// If not, the status of `transition` is only the one that the artifact had then.
    pub has_status: bool,
    pub key: RefKey,
    /// `None` for a pending ref.
    pub resolution: Option<Resolution>,
}

/// A transition with one of the refs that it removes or restores.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MarkTransition {
    pub artifact: String,
    pub id: String,
    pub key: RefKey,
    pub mark: RefMark,
    pub time: UnixNanos,
}

/// Each ref with its latest resolution. `mentions` begins with the latest.
pub(super) fn fold_refs(mentions: &[RefTransition]) -> BTreeMap<RefKey, Option<Resolution>> {
    let mut refs: BTreeMap<RefKey, Option<Resolution>> = BTreeMap::new();
    for mention in mentions {
        let resolution = refs.entry(mention.key.clone()).or_default();
        if resolution.is_none() {
            resolution.clone_from(&mention.resolution);
        }
    }
    refs
}

/// Transitions, the latest first. One can be in several lists.
#[derive(Debug, Clone, Default)]
pub struct History {
    pub statuses: Vec<StatusTransition>,
    pub metadata: Vec<MetadataTransition>,
    pub refs: Vec<RefTransition>,
    pub marks: Vec<MarkTransition>,
}

/// A field that was erased, with the id and the time of its transition.
#[derive(Debug, Clone)]
pub struct Erased {
    pub field: Field,
    pub id: String,
    pub time: UnixNanos,
}

/// The latest retirement of an artifact.
#[derive(Debug, Clone)]
pub struct Retired {
    pub at: UnixNanos,
    pub hidden: History,
}

/// The default is an unknown artifact.
#[derive(Debug, Clone, Default)]
pub struct Stored {
    pub visible: History,
    /// For an artifact that has come back, it is only read if [`needs_hidden_history`](super::needs_hidden_history) says so, or to copy refs.
    pub retired: Option<Retired>,
    /// Of all its transitions, including hidden and undone ones. It is only read if a value is to be posted.
    pub erased: Vec<Erased>,
}

impl Stored {
    /// The transition that gives the status.
    pub fn winner(&self) -> Option<&StatusTransition> {
        self.visible.statuses.first()
    }

    /// Whether `track` has given it its status. A writer who repeats that status does not take it over.
    pub fn is_tracked(&self) -> bool {
        let Some((winner, older)) = self.visible.statuses.split_first() else { return false };
        let mut same = older.iter().take_while(|transition| transition.status == winner.status);
        winner.is_tracked() || same.any(|one| one.is_tracked() && !command_ids::is_repeat_of_set(&one.id))
    }

    pub fn is_removed(&self) -> bool {
        self.winner().is_some_and(|winner| winner.status == REMOVED)
    }

    /// Whether the status says that the file is gone, or has lost its status.
    pub fn is_removed_or_unknown(&self) -> bool {
        self.winner().is_some_and(|winner| [REMOVED, UNKNOWN].contains(&winner.status.as_str()))
    }

    pub fn is_undeleted(&self) -> bool {
        self.visible.statuses.iter().any(|transition| command_ids::is_of_undelete(&transition.id))
    }

    /// Whether the last value that `track` has posted for this attribute is a list.
    pub fn has_tracked_list(&self, name: &str) -> bool {
        let mut own = self.visible.metadata.iter().filter(|transition| command_ids::is_of_track(&transition.id));
        own.find_map(|transition| transition.attributes.get(name)).is_some_and(Value::is_array)
    }

    /// Its link, if `track` has posted that.
    pub(super) fn tracked_link(&self) -> Option<&str> {
        let latest = self.visible.metadata.iter().find(|transition| transition.url.is_some())?;
        latest.url.as_deref().filter(|_| command_ids::is_of_track(&latest.id))
    }

    pub fn has_pending_ref(&self) -> bool {
        fold_refs(&self.visible.refs).values().any(Option::is_none)
    }

    pub(super) fn is_retired(&self) -> bool {
        self.retired.is_some() && self.winner().is_none()
    }

    /// The visible transitions that `track` has posted.
    pub fn own(&self) -> History {
        let mut own = self.visible.clone();
        own.statuses.retain(|transition| {
            command_ids::is_of_track(&transition.id) || transition.id.starts_with(command_ids::MOVED_STATUS_PREFIX)
        });
        own.metadata.retain(|transition| {
            command_ids::is_of_track(&transition.id) || command_ids::is_of_moved_ref(&transition.id)
        });
        own.refs.retain(|copy| command_ids::is_of_moved_ref(&copy.transition.id));
        own.marks.retain(|copy| command_ids::is_of_moved_ref(&copy.id));
        own
    }

    /// Does what a node would do with a transition. Returns whether it is new.
    pub fn accept(&mut self, transition: &StatusTransition) -> bool {
        let known = self.find(&transition.id).map(|known| known.time);
        if known.is_some_and(|time| time <= transition.time) {
            return false;
        }
        self.visible.statuses.retain(|other| other.id != transition.id);
        let history = match &mut self.retired {
            Some(retired) if transition.time < retired.at => &mut retired.hidden.statuses,
            _ => &mut self.visible.statuses,
        };
        history.retain(|other| other.id != transition.id);
        history.insert(history.partition_point(|other| other.time > transition.time), transition.clone());
        known.is_none()
    }

    pub fn find(&self, id: &str) -> Option<&StatusTransition> {
        self.statuses().find(|transition| transition.id == id)
    }

    /// The visible ones, and then the hidden ones.
    pub(super) fn statuses(&self) -> impl Iterator<Item = &StatusTransition> {
        let hidden = self.retired.iter().flat_map(|retired| &retired.hidden.statuses);
        self.visible.statuses.iter().chain(hidden)
    }
}

impl StatusTransition {
    /// Before release 0.2.0, `undelete` and `set` have copied earlier statuses. If that counted as another writer, no shallow clone would update the artifact again.
    pub(super) fn is_tracked(&self) -> bool {
        command_ids::is_of_track(&self.id)
            || command_ids::is_of_undelete(&self.id)
            || command_ids::is_repeat_of_set(&self.id)
    }
}
