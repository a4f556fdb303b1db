//! Each deletion is a write of its own, and the latest one that is not undone applies (*Deleted*).

use std::collections::BTreeSet;

use super::{are_clocks_right, lasting_readings, purged};
use crate::history::edits::View;
use crate::history::repairs::{
    Decided, Decision, Log, Logged, Reading, Repairs, WriteId, author_near, hiding_deletions, writes_of,
};
use crate::invariants::Run;

pub(super) fn check(run: &Run, repairs: &Repairs, log: &Log, view: &View) -> Result<(), String> {
    let View { node, artifact, shown } = view;
    let mut logged = writes_of(log, artifact);
    logged.retain(|write| write.id.is_deletion);
    check_authors(run, repairs, artifact, &logged)?;
    check_times(run, repairs, artifact, &logged)?;

    let tombstone = shown.tombstone.as_ref();
    let applying = logged.iter().find(|deletion| deletion.undone.is_none()).map(|deletion| &deletion.stamp);
    if tombstone != applying {
        return Err(format!("wrong deletion: n{node} has {artifact} deleted at {tombstone:?}, and logs {logged:?}"));
    }
    if tombstone.is_none()
        && let Some(id) = purged_after_undo(run, repairs, log, &logged)
    {
        return Err(format!("{id} is gone, although a node still had it when the deletions were undone"));
    }
    Ok(())
}

/// The log has a deletion for each one that a store has acknowledged, and only such as were sent.
fn check_authors(run: &Run, repairs: &Repairs, artifact: &str, logged: &[&Logged]) -> Result<(), String> {
    let sent = Vec::from_iter(repairs.deletions_of(artifact).map(|one| (Some(author_near(one.attempt.store.0)), one)));
    let authors = sent.iter().map(|(author, _)| author).chain(logged.iter().map(|deletion| &deletion.author));
    for author in BTreeSet::from_iter(authors) {
        let own = Vec::from_iter(sent.iter().filter(|(other, _)| other == author).map(|(_, deletion)| deletion));
        let kept = own.iter().filter(|deletion| run.is_kept(&deletion.attempt)).count();
        let count = logged.iter().filter(|deletion| deletion.author == *author).count();
        if !(kept..=own.len()).contains(&count) {
            let most = own.len();
            return Err(format!("{author:?} has deleted {artifact} {kept} to {most} times, and the log has {count}"));
        }
    }
    Ok(())
}

/// The latest deletion in the log is not older than any that was acknowledged.
fn check_times(run: &Run, repairs: &Repairs, artifact: &str, logged: &[&Logged]) -> Result<(), String> {
    for deletion in repairs.deletions_of(artifact).filter(|deletion| run.is_kept(&deletion.attempt)) {
        let is_recent = |latest: &&Logged| !are_clocks_right(run, repairs) || latest.accepted_at >= deletion.not_before;
        if !logged.first().is_some_and(is_recent) {
            let (node, told) = (deletion.attempt.store.0, deletion.attempt.told);
            return Err(format!(
                "n{node} acknowledged a deletion of {artifact} at {told:?}, and the log has {logged:?}"
            ));
        }
    }
    Ok(())
}

/// A transition that the log lacks, and that a node has shown beside the final undo marks of all deletions of its artifact.
fn purged_after_undo<'a>(run: &'a Run, repairs: &'a Repairs, log: &Log, undone: &[&Logged]) -> Option<&'a WriteId> {
    let artifact = &undone.first()?.id.artifact;
    let has_marks = |reading: &&Reading| undone.iter().all(|deletion| reading.writes.contains(deletion));
    let writes = lasting_readings(run, repairs).filter(has_marks).flat_map(|reading| &reading.writes);
    writes.map(|write| &write.id).find(|id| id.artifact == *artifact && !id.is_deletion && !log.contains_key(id))
}

/// Answers to deletions and to `undelete` that contradict the log of their node.
pub(super) fn wrong_answers(run: &Run, repairs: &Repairs) -> Vec<String> {
    let wrong = repairs.decisions.iter().filter(|decision| is_wrong(run, repairs, decision));
    let message = |Decision { node, artifact, asked, log, decided, .. }: &Decision| {
        format!("wrong answer: n{node} has {decided:?} {artifact} at {}, with the log {log:?}", asked.to_text())
    };
    wrong.map(message).collect()
}

fn is_wrong(run: &Run, repairs: &Repairs, decision: &Decision) -> bool {
    let Decision { artifact, told, log, decided, .. } = decision;
    let first_hiding = hiding_deletions(log, artifact).unwrap_or_default().pop();
    match decided {
        // An undone status counts too, or it could never be purged.
        Decided::NotDeleted => {
            let mut unhidden = writes_of(log, artifact).into_iter().take_while(|write| !write.is_live_deletion());
            unhidden.any(|write| write.content.status.is_some())
        }
        Decided::Restored => first_hiding.is_none(),
        Decided::NotRestored => {
            are_clocks_right(run, repairs)
                && first_hiding.is_some_and(|deletion| *told < purged::due(run, deletion).start)
        }
    }
}
