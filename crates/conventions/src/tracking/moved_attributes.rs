//! Copies the title and the attributes that people have set from the former names of a moved document to its present one.
//!
//! A copy has the time of its original, so it loses to what was set under the present name later.

use std::collections::BTreeMap;
use std::time::Duration;

use plimsoll_domain::command_ids;
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::Value;

use super::commits::Line;
use super::ids;
use super::moved_refs::{hidden_after_move, takeover_after_checkout};
use super::plan::NANOSECOND;
use super::stored::{History, MetadataTransition, Stored};
use super::timeline::{Attribute, File, Timeline};

/// The dates of commits have whole seconds.
pub(super) const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Key<'a> {
    Title,
    Attribute(&'a str),
}

/// One transition's value for one key.
struct Write {
    value: Value,
    time: UnixNanos,
    is_of_track: bool,
}

/// The writes to each key, the latest first.
type Writes<'a> = BTreeMap<Key<'a>, Vec<Write>>;

/// `store` has the artifact and its former names.
pub fn moved_attributes(timeline: &Timeline, store: &BTreeMap<String, Stored>, line: &Line) -> Vec<MetadataTransition> {
    let stored = store.get(&timeline.artifact).filter(|stored| stored.winner().is_some());
    let (Some(stored), Some(last_name)) = (stored, timeline.former_names.first()) else { return Vec::new() };
    let former = transitions_of_document(timeline, store, line, |history| &history.metadata, |one| one.time);
    let former = writes_in(former.into_iter());
    let present = writes_in(stored.visible.metadata.iter());
    let mut copies = Vec::new();
    for (key, writes) in former {
        let standing = present.get(&key).map(|writes| &writes[0]);
        let Some(original) = latest_change(&writes) else { continue };
        let is_newer_than_file = match timeline.file.as_ref().and_then(|file| field_in(file, key)) {
            Some(field) => field.written_at < Some(original.time),
            // It is the title, or only another run reads this field.
            None => standing.is_none_or(|standing| is_posted_anew(standing, &writes, last_name.left_at)),
        };
        let time = time_of_copy(original, standing, is_newer_than_file);
        let Some(time) = time.and_then(|time| after_deletion(time, stored, last_name.left_at)) else { continue };
        copies.push(copy(&timeline.artifact, key, &original.value, time));
    }
    copies
}

fn copy(artifact: &str, key: Key<'_>, value: &Value, time: UnixNanos) -> MetadataTransition {
    let empty = MetadataTransition { artifact: artifact.to_owned(), time, ..MetadataTransition::default() };
    match key {
        Key::Title => MetadataTransition {
            id: ids::of_moved_title(artifact, value, time),
            title: value.as_str().map(str::to_owned),
            ..empty
        },
        Key::Attribute(name) => MetadataTransition {
            id: ids::of_moved_attribute(artifact, name, value, time),
            attributes: BTreeMap::from([(name.to_owned(), value.clone())]),
            ..empty
        },
    }
}

/// `track` posts each field anew after a move. That is no change, unless the value in the file has changed too.
fn latest_change(writes: &[Write]) -> Option<&Write> {
    let is_change = |(index, write): &(usize, &Write)| {
        let before = writes[index + 1..].iter().find(|earlier| earlier.is_of_track);
        !write.is_of_track || before.is_none_or(|before| before.value != write.value)
    };
    writes.iter().enumerate().find(is_change).map(|(_, write)| write)
}

fn field_in<'a>(file: &'a File, key: Key<'_>) -> Option<&'a Attribute> {
    file.attributes.iter().find(|(name, _)| Key::Attribute(name.as_str()) == key).map(|(_, field)| field)
}

/// Whether a write only repeats, at the time of the move, what `track` had posted under a former name.
fn is_posted_anew(write: &Write, former: &[Write], moved_at: UnixNanos) -> bool {
    let in_file_before = former.iter().find(|write| write.is_of_track);
    write.time < moved_at.after(SECOND) && in_file_before.is_none_or(|before| before.value == write.value)
}

/// `None` if `original` is not to be copied. `standing` is the latest write under the present name.
fn time_of_copy(original: &Write, standing: Option<&Write>, is_newer_than_file: bool) -> Option<UnixNanos> {
    if original.is_of_track || original.value == *standing.map_or(&Value::Null, |standing| &standing.value) {
        return None;
    }
    match standing {
        Some(standing) if standing.time >= original.time => {
            (standing.is_of_track && is_newer_than_file).then(|| standing.time.after(NANOSECOND))
        }
        Some(_) => Some(original.time),
        None => is_newer_than_file.then_some(original.time),
    }
}

fn after_deletion(time: UnixNanos, stored: &Stored, moved_at: UnixNanos) -> Option<UnixNanos> {
    match stored.retired.as_ref().filter(|retired| retired.at >= time) {
        // The next run must not bring back what a deletion has dropped.
        Some(retired) if retired.at >= moved_at => None,
        Some(retired) => Some(retired.at.after(NANOSECOND)),
        None => Some(time),
    }
}

/// The transitions of one kind under all former names, from the time when each name was this document's.
pub(super) fn transitions_of_document<'a, Transition>(
    timeline: &Timeline,
    store: &'a BTreeMap<String, Stored>,
    line: &Line,
    kind: fn(&History) -> &Vec<Transition>,
    time_of: fn(&Transition) -> UnixNanos,
) -> Vec<&'a Transition> {
    let mut transitions = Vec::new();
    for name in &timeline.former_names {
        let Some(former) = store.get(&name.artifact) else { continue };
        let until = name.until.or_else(|| takeover_after_checkout(name, former, line));
        let is_own = |time| name.from.is_none_or(|from| from <= time) && until.is_none_or(|until| time < until);
        let histories = [&former.visible].into_iter().chain(hidden_after_move(former, name));
        transitions.extend(histories.flat_map(kind).filter(|transition| is_own(time_of(transition))));
    }
    transitions
}

fn writes_in<'a>(transitions: impl Iterator<Item = &'a MetadataTransition>) -> Writes<'a> {
    let mut writes = Writes::new();
    for MetadataTransition { id, title, attributes, time, .. } in transitions {
        let title = title.as_deref().map(|title| (Key::Title, Value::from(title)));
        for (key, value) in attributes.iter().map(|(name, value)| (Key::Attribute(name), value.clone())).chain(title) {
            writes.entry(key).or_default().push(Write {
                value,
                time: *time,
                is_of_track: command_ids::is_of_track(id),
            });
        }
    }
    for of_name in writes.values_mut() {
        of_name.sort_by_key(|write| std::cmp::Reverse(write.time));
    }
    writes
}
