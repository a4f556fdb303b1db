//! Copies the attributes that people have set from the former names of a moved document to its present one.
//!
//! A copy has the time of its original, so it loses to what was set under the present name later.

use std::collections::BTreeMap;
use std::time::Duration;

use plimsoll_domain::command_ids;
use plimsoll_domain::projection::REMOVED;
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::Value;

use super::commits::Line;
use super::former_names::FormerName;
use super::ids;
use super::moved_refs::{hidden_after_move, takeover_after_checkout};
use super::plan::NANOSECOND;
use super::stored::{MetadataTransition, Stored};
use super::timeline::{Attribute, File, Timeline};

/// The dates of commits have whole seconds.
const SECOND: Duration = Duration::from_secs(1);

/// One transition's value for one attribute.
#[derive(Clone, Copy)]
struct Write<'a> {
    value: &'a Value,
    time: UnixNanos,
    is_of_track: bool,
}

/// The writes to each attribute, the latest first.
type Writes<'a> = BTreeMap<&'a str, Vec<Write<'a>>>;

/// `store` has the artifact and its former names.
pub fn moved_attributes(timeline: &Timeline, store: &BTreeMap<String, Stored>, line: &Line) -> Vec<MetadataTransition> {
    let stored = store.get(&timeline.artifact).filter(|stored| stored.winner().is_some());
    let (Some(stored), Some(last_name)) = (stored, timeline.former_names.first()) else { return Vec::new() };
    let of_name = |name| Some(transitions_of_document(name, store.get(&name.artifact)?, line));
    let former = writes_in(timeline.former_names.iter().filter_map(of_name).flatten());
    let present = writes_in(stored.visible.metadata.iter());
    let mut copies = Vec::new();
    for (name, writes) in former {
        let standing = present.get(name).map(|writes| writes[0]);
        let Some(original) = latest_change(&writes) else { continue };
        let is_newer_than_file = match timeline.file.as_ref().and_then(|file| field_in(file, name)) {
            Some(field) => field.written_at < Some(original.time),
            // Only another run reads this field.
            None => standing.is_none_or(|standing| is_posted_anew(standing, &writes, last_name.left_at)),
        };
        let time = time_of_copy(original, standing, is_newer_than_file);
        let Some(time) = time.and_then(|time| after_deletion(time, stored, last_name.left_at)) else { continue };
        let value = original.value;
        copies.push(MetadataTransition {
            artifact: timeline.artifact.clone(),
            id: ids::of_moved_attribute(&timeline.artifact, name, value, time),
            attributes: BTreeMap::from([(name.to_owned(), value.clone())]),
            time,
            ..MetadataTransition::default()
        });
    }
    copies
}

/// The status that someone has given the document under its last name, if the document would still have it without the move.
pub fn status_left_behind<'a>(timeline: &Timeline, store: &'a BTreeMap<String, Stored>) -> Option<&'a str> {
    let winner = store.get(&timeline.artifact)?.winner()?;
    let name = timeline.former_names.first().filter(|name| name.until.is_none())?;
    let statuses = &store.get(&name.artifact)?.visible.statuses;
    let last = statuses.iter().find(|transition| transition.status != REMOVED)?;
    (!last.is_tracked() && last.time > winner.time && last.status != winner.status).then_some(&last.status)
}

/// `track` posts each field anew after a move. That is no change, unless the value in the file has changed too.
fn latest_change<'a>(writes: &[Write<'a>]) -> Option<Write<'a>> {
    let is_change = |(index, write): &(usize, &Write<'_>)| {
        let before = writes[index + 1..].iter().find(|earlier| earlier.is_of_track);
        !write.is_of_track || before.is_none_or(|before| before.value != write.value)
    };
    writes.iter().enumerate().find(is_change).map(|(_, write)| *write)
}

fn field_in<'a>(file: &'a File, name: &str) -> Option<&'a Attribute> {
    file.attributes.iter().find(|(other, _)| other.as_str() == name).map(|(_, field)| field)
}

/// Whether a write only repeats, at the time of the move, what `track` had posted under a former name.
fn is_posted_anew(write: Write<'_>, former: &[Write<'_>], moved_at: UnixNanos) -> bool {
    let in_file_before = former.iter().find(|write| write.is_of_track);
    write.time < moved_at.after(SECOND) && in_file_before.is_none_or(|before| before.value == write.value)
}

/// `None` if `original` is not to be copied. `standing` is the latest write under the present name.
fn time_of_copy(original: Write<'_>, standing: Option<Write<'_>>, is_newer_than_file: bool) -> Option<UnixNanos> {
    if original.is_of_track || original.value == standing.map_or(&Value::Null, |standing| standing.value) {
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

/// The transitions from the time when the name was this document's.
fn transitions_of_document<'a>(name: &FormerName, former: &'a Stored, line: &Line) -> Vec<&'a MetadataTransition> {
    let until = name.until.or_else(|| takeover_after_checkout(name, former, line));
    let hidden = hidden_after_move(former, name).into_iter().flat_map(|hidden| &hidden.metadata);
    let is_own = |time| name.from.is_none_or(|from| from <= time) && until.is_none_or(|until| time < until);
    former.visible.metadata.iter().chain(hidden).filter(|transition| is_own(transition.time)).collect()
}

fn writes_in<'a>(transitions: impl Iterator<Item = &'a MetadataTransition>) -> Writes<'a> {
    let mut writes = Writes::new();
    for MetadataTransition { id, attributes, time, .. } in transitions {
        for (name, value) in attributes {
            writes.entry(name).or_default().push(Write {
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
