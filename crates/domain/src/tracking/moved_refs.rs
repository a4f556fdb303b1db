//! Copies the produced refs of a moved document from its former names to its present one.
//!
//! Only a transition with a status can open a ref. As with `plimsoll set`, each copy repeats the status a nanosecond before the winner,
//! so the winner and `since` stay.

use std::collections::BTreeMap;

use super::commits::Line;
use super::former_names::FormerName;
use super::ids;
use super::plan::NANOSECOND;
use super::stored::{RefTransition, StatusTransition, Stored, fold_refs};
use super::timeline::Timeline;
use crate::projection::{REMOVED, RefKey, Resolution};
use crate::timestamp::UnixNanos;

/// A transition for each ref that the artifact lacks. `store` has the artifact and its former names.
pub fn moved_refs(timeline: &Timeline, store: &BTreeMap<String, Stored>, line: &Line) -> Vec<RefTransition> {
    let Some(stored) = store.get(&timeline.artifact) else { return Vec::new() };
    let Some(winner) = stored.winner() else { return Vec::new() };
    let mut present = fold_refs(&stored.visible.refs);
    let mut copies = Vec::new();
    for name in &timeline.former_names {
        let Some(former) = store.get(&name.artifact) else { continue };
        // A retirement is the only way to drop a ref, and the next run must not bring it back.
        let dropped = fold_refs(hidden_after_move(stored, name));
        for (key, resolution) in refs_of_document(name, former, line) {
            if dropped.contains_key(&key) && !present.contains_key(&key) {
                continue;
            }
            let Some(key) = key_for_copy(key, resolution.as_ref(), &present) else { continue };
            present.insert(key.clone(), resolution.clone());
            let id = ids::of_moved_ref(winner, &key, resolution.as_ref());
            let time = UnixNanos::new(winner.time.get().saturating_sub(1));
            copies.push(RefTransition { transition: StatusTransition { id, time, ..winner.clone() }, key, resolution });
        }
    }
    copies
}

fn hidden_after_move<'a>(stored: &'a Stored, name: &FormerName) -> &'a [RefTransition] {
    match &stored.retired {
        Some(retired) if retired.at >= name.left_at => &retired.hidden.refs,
        _ => &[],
    }
}

/// The refs that were opened while the name was this document's. Earlier releases advised to retire it, and so hidden refs count too.
fn refs_of_document(name: &FormerName, former: &Stored, line: &Line) -> BTreeMap<RefKey, Option<Resolution>> {
    let until = name.until.or_else(|| takeover_after_checkout(name, former, line));
    let mentions = [former.visible.refs.as_slice(), hidden_after_move(former, name)].concat();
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
fn takeover_after_checkout(name: &FormerName, former: &Stored, line: &Line) -> Option<UnixNanos> {
    let is_of_unknown_commit = |id: &str| ids::commit_digits(id).is_some_and(|digits| line.find(digits).is_none());
    let mut later = former.visible.statuses.iter().rev().filter(|transition| transition.time > name.left_at);
    let first = later.find(|transition| transition.status != REMOVED && is_of_unknown_commit(&transition.id))?;
    Some(first.time)
}

/// `None` if the artifact has the ref already. If it has another one under that key, the copy gets a key of its own.
fn key_for_copy(
    key: RefKey,
    resolution: Option<&Resolution>,
    present: &BTreeMap<RefKey, Option<Resolution>>,
) -> Option<RefKey> {
    let Some(resolution) = resolution else { return Some(key).filter(|key| !present.contains_key(key)) };
    match present.get(&key) {
        // It was copied while it was pending.
        Some(None) => Some(key),
        _ if present.values().flatten().any(|other| other.agrees_with(resolution)) => None,
        None => Some(key),
        Some(Some(_)) => Some(RefKey { idempotency_key: ids::key_of_moved_ref(resolution).into(), ..key }),
    }
}
