//! Copies the produced refs of a moved document from its former names to its present one.
//!
//! Each copy has one ref and no status, and stands a nanosecond before the winner. Of the removals and restorations of a ref under all these names, the latest counts.

use std::collections::BTreeMap;

use plimsoll_domain::projection::{REMOVED, RefKey, RefMark, Resolution};
use plimsoll_domain::timestamp::UnixNanos;

use super::commits::Line;
use super::former_names::FormerName;
use super::ids;
use super::plan::NANOSECOND;
use super::stored::{History, MarkTransition, RefTransition, StatusTransition, Stored, fold_refs};
use super::timeline::Timeline;

/// What an artifact lacks of its former names.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct MovedRefs {
    /// To post first, so that the copy of a removed ref never counts.
    pub marks: Vec<MarkTransition>,
    pub copies: Vec<RefTransition>,
}

/// `store` has the artifact and its former names.
pub fn moved_refs(timeline: &Timeline, store: &BTreeMap<String, Stored>, line: &Line) -> MovedRefs {
    let Some(stored) = store.get(&timeline.artifact) else { return MovedRefs::default() };
    let Some(winner) = stored.winner() else { return MovedRefs::default() };
    let mut present = fold_refs(&stored.visible.refs);
    let mut copies = Vec::new();
    // By the keys that the refs have under the present name.
    let mut marks: BTreeMap<RefKey, Vec<&MarkTransition>> = BTreeMap::new();
    for name in &timeline.former_names {
        let Some(former) = store.get(&name.artifact) else { continue };
        let until = name.until.or_else(|| takeover_after_checkout(name, former, line));
        // The next run must not bring back a ref that a retirement has dropped.
        let dropped = hidden_after_move(stored, name).map(|hidden| fold_refs(&hidden.refs)).unwrap_or_default();
        for (former_key, resolution) in refs_of_document(name, former, until) {
            if dropped.contains_key(&former_key) && !present.contains_key(&former_key) {
                continue;
            }
            let key = present_key(&former_key, resolution.as_ref(), &present);
            let own_mark = marks_of(stored, name, &key).next();
            let is_news = |mark: &&MarkTransition| own_mark.is_none_or(|own| own.time < mark.time);
            let mark = marks_of(former, name, &former_key).find(|mark| until.is_none_or(|until| mark.time < until));
            marks.entry(key.clone()).or_default().extend(mark.filter(is_news));
            if present.get(&key).is_some_and(|known| known.is_some() || resolution.is_none()) {
                continue;
            }
            present.insert(key.clone(), resolution.clone());
            let id = ids::of_moved_ref(winner, &key, resolution.as_ref());
            let time = UnixNanos::new(winner.time.get().saturating_sub(1));
            let transition = StatusTransition { id, time, ..winner.clone() };
            copies.push(RefTransition { transition, has_status: false, key, resolution });
        }
    }
    let marks = marks.into_iter().filter_map(|(key, marks)| copy_of_latest(&marks, key, &timeline.artifact, stored));
    MovedRefs { marks: marks.collect(), copies }
}

/// `None` if it would change nothing.
fn copy_of_latest(marks: &[&MarkTransition], key: RefKey, artifact: &str, stored: &Stored) -> Option<MarkTransition> {
    let &&MarkTransition { mark, time, .. } = marks.iter().max_by_key(|mark| mark.time)?;
    let standing = stored.visible.marks.iter().find(|own| own.key == key).map_or(RefMark::Restored, |own| own.mark);
    let time = stored.retired.as_ref().map_or(time, |retired| time.max(retired.at.after(NANOSECOND)));
    let id = ids::of_moved_mark(artifact, &key, mark, time);
    (mark != standing).then(|| MarkTransition { artifact: artifact.to_owned(), id, key, mark, time })
}

/// The latest first.
fn marks_of<'a>(stored: &'a Stored, name: &FormerName, key: &RefKey) -> impl Iterator<Item = &'a MarkTransition> {
    let hidden = hidden_after_move(stored, name).into_iter().flat_map(|hidden| &hidden.marks);
    stored.visible.marks.iter().chain(hidden).filter(move |mark| mark.key == *key)
}

pub(super) fn hidden_after_move<'a>(stored: &'a Stored, name: &FormerName) -> Option<&'a History> {
    stored.retired.as_ref().filter(|retired| retired.at >= name.left_at).map(|retired| &retired.hidden)
}

/// The refs that were opened while the name was this document's. Earlier releases advised to retire it, and so hidden refs count too.
fn refs_of_document(
    name: &FormerName,
    former: &Stored,
    until: Option<UnixNanos>,
) -> BTreeMap<RefKey, Option<Resolution>> {
    let hidden = hidden_after_move(former, name).map_or(&[][..], |hidden| &hidden.refs);
    let mentions = [former.visible.refs.as_slice(), hidden].concat();
    // The oldest mention of a key comes last, and stays. A repeat stands a nanosecond before the status that it belongs to.
    let opened_at: BTreeMap<&RefKey, UnixNanos> =
        mentions.iter().map(|mention| (&mention.key, mention.transition.time.after(NANOSECOND))).collect();
    let mut refs = fold_refs(&mentions);
    refs.retain(|key, _| {
        let at = opened_at[key];
        name.from.is_none_or(|from| from <= at) && until.is_none_or(|until| at < until)
    });
    refs
}

/// An old checkout does not know that another document has taken the name since, but the store does.
pub(super) fn takeover_after_checkout(name: &FormerName, former: &Stored, line: &Line) -> Option<UnixNanos> {
    let is_of_unknown_commit = |id: &str| ids::commit_digits(id).is_some_and(|digits| line.find(digits).is_none());
    let mut later = former.visible.statuses.iter().rev().filter(|transition| transition.time > name.left_at);
    let first = later.find(|transition| transition.status != REMOVED && is_of_unknown_commit(&transition.id))?;
    Some(first.time)
}

/// The key under which the artifact has the ref, or gets it. If it has another one under the former key, the copy gets a key of its own.
fn present_key(
    key: &RefKey,
    resolution: Option<&Resolution>,
    present: &BTreeMap<RefKey, Option<Resolution>>,
) -> RefKey {
    let Some(resolution) = resolution else { return key.clone() };
    let same = present.iter().find(|(_, other)| other.as_ref().is_some_and(|other| other.agrees_with(resolution)));
    match (present.get(key), same) {
        // It was copied while it was pending, or not at all.
        (Some(None), _) | (None, None) => key.clone(),
        (Some(Some(known)), _) if known.agrees_with(resolution) => key.clone(),
        (_, Some((other_key, _))) => other_key.clone(),
        (Some(Some(_)), None) => RefKey { idempotency_key: ids::key_of_moved_ref(resolution).into(), ..key.clone() },
    }
}
