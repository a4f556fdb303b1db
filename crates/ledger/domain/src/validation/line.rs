//! Follows the first-parent line of a branch through pushes and force pushes.

use std::collections::BTreeMap;
use std::iter;

use super::command::LineUpdate;
use super::commit::{Commit, LineVerdict, Location, MERGED_COMMITS_MAX};
use super::names::LinePosition;
use super::queue::{LINE_COMMITS_MAX, Line, Queue};
use super::queue_state::QueueState;
use super::row::{QueueKey, QueueRow};
use crate::numbers::Sequence;
use crate::rows::Rows;

/// Keeps the commits that an update would drop from the line, if a new commit has merged them. `None` if there are none.
///
/// After `git pull` and a push, the former head is the *second* parent of a merge. Nothing was removed from the branch, so the line goes
/// on from that head to the merge, and the new commits before the merge count as merged by it.
pub fn through_merged_commits<State: Rows>(
    state: &QueueState<'_, State>,
    update: &LineUpdate,
) -> Result<Option<LineUpdate>, State::Error> {
    let last = state.queue()?.and_then(|queue| queue.line).map(|line| line.last);
    if update.keep == last {
        return Ok(None);
    }
    // The newest commit of the line that is merged, and the index of its merge.
    let mut newest: Option<(LinePosition, usize)> = None;
    for (index, commit) in update.commits.iter().enumerate() {
        for merged in &commit.merged {
            let beyond = newest.map_or(update.keep.unwrap_or_default(), |(position, _)| position);
            if let Some(position) = state.position(merged)?.filter(|position| *position > beyond) {
                newest = Some((position, index));
            }
        }
    }
    let Some((keep, index)) = newest else { return Ok(None) };
    let (before, from_merge) = update.commits.split_at(index);
    let mut commits = from_merge.to_vec();
    let of_before = before.iter().rev().flat_map(|commit| iter::once(&commit.id).chain(&commit.merged));
    commits[0].merged.clear();
    for id in from_merge[0].merged.iter().chain(of_before) {
        if commits[0].merged.len() < MERGED_COMMITS_MAX && state.location(id)?.is_none_or(|known| known.position > keep)
        {
            commits[0].merged.push(id.clone());
        }
    }
    Ok(Some(LineUpdate { keep: Some(keep), commits }))
}

/// The queue after an update; `None` if the update does not fit its line.
pub(super) fn updated<State: Rows>(
    state: &QueueState<'_, State>,
    queue: &Queue,
    update: &LineUpdate,
    event: Sequence,
) -> Result<Option<Queue>, State::Error> {
    let kept = update.keep.map(|keep| state.commit(keep)).transpose()?;
    let head = match (&kept, update.commits.last()) {
        (Some(None), _) | (None, None) => return Ok(None),
        (_, Some(head)) | (Some(Some(head)), None) => head.id.clone(),
    };
    let keep = update.keep.unwrap_or_default();
    let oldest = queue.line.as_ref().filter(|_| kept.is_some()).map_or(1, |line| line.first.number());
    let last = keep.number() + update.commits.len() as u64;
    let first = LinePosition::new(oldest.max((last + 1).saturating_sub(LINE_COMMITS_MAX as u64)));
    let line = Line { first, last: LinePosition::new(last), head, changed_by: event };
    let mut queue = Queue { line: Some(line), ..queue.clone() };

    if queue.last_validated.take_if(|last| last.position > keep).is_some() {
        queue.last_green.take_if(|last| last.position > keep);
        record_verdicts_before(state, &mut queue, keep.next())?;
    }
    for (position, commit) in new_commits(update) {
        if let Some(verdict) = earlier_verdict(state, position, commit)? {
            queue.record(&verdict);
        }
    }
    // Without a green commit a failed promotion is not retried, so its error would stay.
    queue.promotion.take_if(|promotion| promotion.error.is_some() && queue.last_green.is_none());
    Ok(Some(queue))
}

/// Works out last green and the last verdict anew, after the queue has lost them at a position or beyond it.
pub(super) fn record_verdicts_before<State: Rows>(
    state: &QueueState<'_, State>,
    queue: &mut Queue,
    end: LinePosition,
) -> Result<(), State::Error> {
    if queue.last_validated.is_none() {
        queue.last_validated.clone_from(&queue.last_green);
    }
    let first = state.queue()?.and_then(|stored| stored.line).map_or(end, |line| line.first);
    for position in (first.number()..end.number()).rev().map(LinePosition::new) {
        if queue.last_green.as_ref().is_some_and(|green| green.position >= position) {
            break;
        }
        if let Some(verdict) = state.verdict(position)? {
            queue.record(&verdict);
        }
    }
    Ok(())
}

/// The rows that an update changes, with `None` for one that goes. `first` is the oldest position afterwards.
pub(super) fn changed_rows<State: Rows>(
    state: &QueueState<'_, State>,
    update: &LineUpdate,
    first: LinePosition,
) -> Result<BTreeMap<QueueKey, Option<QueueRow>>, State::Error> {
    let mut rows = BTreeMap::new();
    if let Some(before) = state.queue()?.and_then(|queue| queue.line) {
        let trimmed = before.first.number()..first.number();
        let rewritten = before.first.max(update.keep.unwrap_or_default().next()).number()..=before.last.number();
        for position in trimmed.chain(rewritten).map(LinePosition::new) {
            rows.extend(keys_at(state, position)?.into_iter().map(|key| (key, None)));
        }
    }
    for (position, commit) in new_commits(update).filter(|(position, _)| *position >= first) {
        let mut new = vec![
            QueueRow::Commit(position, commit.clone()),
            QueueRow::Location(commit.id.clone(), Location { position, is_merged: false }),
        ];
        new.extend(earlier_verdict(state, position, commit)?.map(QueueRow::Verdict));
        for merged in &commit.merged {
            // In a shallow history, git may list a commit for two merges. The first one counts.
            let is_known = match rows.get(&QueueKey::Location(merged.clone())) {
                Some(row) => row.is_some(),
                None => state.location(merged)?.is_some(),
            };
            if !is_known {
                new.push(QueueRow::Location(merged.clone(), Location { position, is_merged: true }));
            }
        }
        rows.extend(new.into_iter().map(|row| (row.key(), Some(row))));
    }
    Ok(rows)
}

/// The keys of all rows that belong to a position.
fn keys_at<State: Rows>(state: &QueueState<'_, State>, position: LinePosition) -> Result<Vec<QueueKey>, State::Error> {
    let Some(commit) = state.commit(position)? else { return Ok(Vec::new()) };
    let mut keys = vec![QueueKey::Commit(position)];
    keys.extend(state.verdict(position)?.map(|_| QueueKey::Verdict(position)));
    for id in commit.merged.into_iter().chain([commit.id]) {
        if state.location(&id)?.is_some_and(|location| location.position == position) {
            keys.push(QueueKey::Location(id));
        }
    }
    Ok(keys)
}

fn new_commits(update: &LineUpdate) -> impl Iterator<Item = (LinePosition, &Commit)> {
    (update.keep.unwrap_or_default().next().number()..).map(LinePosition::new).zip(&update.commits)
}

/// The verdict of a commit that was on the line before a force push, and comes back.
fn earlier_verdict<State: Rows>(
    state: &QueueState<'_, State>,
    position: LinePosition,
    commit: &Commit,
) -> Result<Option<LineVerdict>, State::Error> {
    let verdict = state.verdict_of(&commit.id)?;
    Ok(verdict.map(|verdict| LineVerdict { position, commit: commit.id.clone(), verdict }))
}
