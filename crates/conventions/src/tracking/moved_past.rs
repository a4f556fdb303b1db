//! Keeps lists of the past from counting a moved document twice.
//!
//! Its new name gets a copy of its history, and a former name that is in the store keeps its own. So the former name gets the attribute
//! [`MOVED_TO`] for the time that was copied, and a list of the past leaves out the artifacts that had it then.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::projection::{MOVED_TO, REMOVED};
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::Value;

use super::ids;
use super::plan::NANOSECOND;
use super::stored::{History, MetadataTransition, Stored};
use super::timeline::Timeline;

/// The transitions that the former names of a document lack. `store` has the artifact, with its statuses, and its former names.
pub fn moved_past(timeline: &Timeline, store: &BTreeMap<String, Stored>) -> Vec<MetadataTransition> {
    let Some(own) = store.get(&timeline.artifact).filter(|_| !timeline.is_former_name) else { return Vec::new() };
    let own = Past::of(&timeline.artifact, own);
    let commit = &timeline.last().revision.commit;
    // A name that the document has come back to has its whole history again.
    let is_own_marked = |time| own.mark_at(time).is_some() && timeline.returned_at.is_none_or(|at| at <= time);
    let mut transitions = own.marks(own.times(), commit, |time| own.mark_at(time).filter(|_| is_own_marked(time)));
    let new_name = Value::from(timeline.artifact.as_str());
    let mut periods = BTreeMap::<&str, Vec<_>>::new();
    // If another document has brought its history to the name, the past of that name is still needed.
    let copied = timeline.former_names.iter().take_while(|name| name.is_copied);
    for name in copied.filter(|name| name.until.is_none_or(|until| until >= name.left_at)) {
        periods.entry(&name.artifact).or_default().push(name.from.unwrap_or_default()..name.left_at);
    }
    for (artifact, periods) in periods {
        let Some(stored) = store.get(artifact) else { continue };
        let former = Past::of(artifact, stored);
        // A later transition would bring a deleted artifact back.
        let last = stored.retired.as_ref().filter(|_| stored.is_retired()).map(|retired| retired.at.before(NANOSECOND));
        let is_copied = |time| {
            // A name that the document has come back to was `removed` meanwhile.
            let has_copy = |(original, copy)| original == REMOVED || copy != REMOVED;
            periods.iter().any(|period| period.contains(&time))
                && last.is_none_or(|last| time < last)
                && former.status_at(time).zip(own.status_at(time)).is_some_and(has_copy)
                && !is_own_marked(time)
        };
        let bounds = periods.iter().flat_map(|period| [period.start, period.end]).chain(last);
        let times =
            former.times().chain(own.times()).chain(bounds).filter(|time| last.is_none_or(|last| *time <= last));
        // An old checkout does not know the later moves, so no mark is taken away.
        let wanted = |time| former.mark_at(time).or_else(|| is_copied(time).then_some(&new_name));
        transitions.extend(former.marks(times, commit, wanted));
    }
    transitions
}

/// What the store has of an artifact. That of a deleted one is still in lists of the past.
struct Past<'a> {
    artifact: &'a str,
    history: &'a History,
    /// The transitions that set or remove the attribute, the latest first.
    marks: Vec<&'a MetadataTransition>,
}

impl<'a> Past<'a> {
    fn of(artifact: &'a str, stored: &'a Stored) -> Self {
        let hidden = stored.retired.as_ref().filter(|_| stored.is_retired()).map(|retired| &retired.hidden);
        let history = hidden.unwrap_or(&stored.visible);
        let marks = history.metadata.iter().filter(|transition| transition.attributes.contains_key(MOVED_TO)).collect();
        Self { artifact, history, marks }
    }

    /// When its status or its mark changes.
    fn times(&self) -> impl Iterator<Item = UnixNanos> {
        self.history.statuses.iter().map(|status| status.time).chain(self.marks.iter().map(|mark| mark.time))
    }

    fn status_at(&self, time: UnixNanos) -> Option<&'a str> {
        let statuses = &self.history.statuses;
        statuses.get(statuses.partition_point(|later| later.time > time)).map(|transition| transition.status.as_str())
    }

    fn mark_at(&self, time: UnixNanos) -> Option<&'a Value> {
        self.marks.iter().find(|mark| mark.time <= time)?.attributes.get(MOVED_TO).filter(|value| !value.is_null())
    }

    /// The transitions that give the attribute its wanted values, which change only at `times`. The latest comes first, so that a run
    /// that is cut short does not leave the attribute set today.
    fn marks(
        &self,
        times: impl Iterator<Item = UnixNanos>,
        commit: &str,
        wanted: impl Fn(UnixNanos) -> Option<&'a Value>,
    ) -> Vec<MetadataTransition> {
        let (mut transitions, mut value) = (Vec::new(), None);
        for time in BTreeSet::from_iter(times) {
            let stored_there = self.marks.iter().filter(|mark| mark.time == time).count();
            let standing = if stored_there > 0 { self.mark_at(time) } else { value };
            value = wanted(time);
            if value != standing {
                let attributes = BTreeMap::from([(MOVED_TO.to_owned(), value.cloned().unwrap_or_default())]);
                // Of two transitions with one time, the one that is posted later wins, if its id is new.
                let id = format!("{}.{stored_there}", ids::of_attributes(self.artifact, commit, &attributes, time));
                let artifact = self.artifact.to_owned();
                transitions.push(MetadataTransition { artifact, id, title: None, url: None, attributes, time });
            }
        }
        transitions.reverse();
        transitions
    }
}
