//! The artifacts of the repairers are what their remaining writes give (*Repaired*).
//!
//! This is judged in two steps. The final log must have the posts that were accepted, and each artifact must be the fold of that log.
//! The children of this module judge the log's undo marks and erasures, and its followers.

mod erased;
mod log_followed;
mod undone;

use super::Run;
use super::merged::{diverged, fold};
use crate::history::Outcome;
use crate::history::edits::{Content, Transition, View, may_be_stored};
use crate::history::repairs::{Log, Logged, Posts, Reading, Repairs, Verb, WriteId};
use crate::verdict::Broken;

/// One node is enough for most checks, as the others are compared with it.
pub(crate) fn broken(run: &Run, repairs: &Repairs) -> Vec<Broken> {
    let mut found = vec![
        ("converge", diverged(&repairs.views)),
        ("converge", diverged_logs(repairs)),
        ("repaired", refused_without_reason(repairs)),
        ("erased", erased::seen_again(run, repairs)),
    ];
    if let Some((node, log)) = repairs.logs.first_key_value() {
        let views = Vec::from_iter(repairs.views.iter().filter(|view| view.node == *node));
        found.extend([
            ("repaired", missing_posts(run, repairs, log)),
            ("repaired", wrong_contents(repairs, log)),
            ("repaired", views.iter().filter_map(|view| check_artifact(run, repairs, log, view).err()).collect()),
            ("erased", erased::without_command(repairs, log)),
            ("undone", undone::broken(run, repairs, log)),
            ("followed", log_followed::broken(repairs, log)),
        ]);
    }
    found.into_iter().flat_map(|(promise, all)| all.into_iter().map(move |what| Broken { promise, what })).collect()
}

/// The readings of stores that were never lost. All nodes must have in the end what these have shown.
fn lasting_readings<'a>(run: &'a Run, repairs: &'a Repairs) -> impl Iterator<Item = &'a Reading> {
    repairs.readings.iter().filter(|reading| !run.has_lost(reading.store))
}

/// A purge can take a hidden transition without amendments between the reads of two nodes.
fn diverged_logs(repairs: &Repairs) -> Vec<String> {
    let Some((first_node, first)) = repairs.logs.first_key_value() else { return Vec::new() };
    let mut broken = Vec::new();
    for (node, log) in &repairs.logs {
        let lasting = |write: &&Logged| !write.hidden || write.is_amended();
        let differs = |id: &&WriteId| first.get(id).filter(lasting) != log.get(id).filter(lasting);
        if let Some(id) = first.keys().chain(log.keys()).find(differs) {
            broken.push(format!("n{first_node} logs {id} as {:?}, and n{node} as {:?}", first.get(id), log.get(id)));
        }
    }
    broken
}

/// Only an id that another artifact has is a reason to refuse a post for good. An erasure or an undo is none.
fn refused_without_reason(repairs: &Repairs) -> Vec<String> {
    let mut broken = Vec::new();
    for (id, posts) in &repairs.posts {
        let is_reused = repairs.posts.keys().any(|other| other.transition == id.transition && other != id);
        for attempt in &posts.attempts {
            if let Outcome::Refused { problem, is_final: true } = &attempt.outcome
                && !(is_reused && problem.starts_with("409"))
            {
                broken.push(format!("n{} refused {id} for good: {problem}", attempt.store.0));
            }
        }
    }
    for command in repairs.commands.iter().filter(|command| command.verb != Verb::Delete) {
        // 410 is the answer to a later step at a node that has restarted.
        if let Outcome::Refused { problem, is_final: true } = &command.attempt.outcome
            && !problem.starts_with("410")
        {
            broken.push(format!("n{} refused {} for good: {problem}", command.attempt.store.0, command.name));
        }
    }
    broken
}

/// Acknowledged posts that the log lacks, or has with a later stamp. Only a later deletion can have had them purged.
fn missing_posts(run: &Run, repairs: &Repairs, log: &Log) -> Vec<String> {
    let mut broken = Vec::new();
    for (id, Posts { attempts, .. }) in &repairs.posts {
        let deleted_at = log.get(&WriteId::deletion_of(&id.artifact)).map(|deletion| &deletion.stamp);
        for attempt in attempts.iter().filter(|attempt| run.is_kept(attempt)) {
            let accepted_at = attempt.stamp.as_ref();
            let is_logged = log.get(id).is_some_and(|write| accepted_at.is_none_or(|stamp| write.stamp <= *stamp));
            if !is_logged && deleted_at <= accepted_at {
                broken.push(format!("n{} acknowledged {id}, and the log has {:?}", attempt.store.0, log.get(id)));
            }
        }
    }
    broken
}

/// Each logged transition was posted, and lacks exactly its erased fields.
fn wrong_contents(repairs: &Repairs, log: &Log) -> Vec<String> {
    let mut broken = Vec::new();
    for (id, write) in log.iter().filter(|(id, _)| !id.is_deletion()) {
        let posts = repairs.posts.get(id).filter(|posts| posts.attempts.iter().any(may_be_stored));
        let expected = posts.map(|posts| without_erased(&posts.content, write));
        if expected.as_ref() != Some(&write.content) {
            broken.push(format!("the log has {id} as {:?}, and its posts give {expected:?}", write.content));
        }
    }
    broken
}

fn without_erased(posted: &Content, write: &Logged) -> Content {
    let mut content = posted.clone();
    content.title.take_if(|_| write.erased.contains_key("title"));
    content.url.take_if(|_| write.erased.contains_key("url"));
    content.attributes.retain(|name, _| !write.erased.contains_key(&format!("attribute:{name}")));
    content
}

fn check_artifact(run: &Run, repairs: &Repairs, log: &Log, view: &View) -> Result<(), String> {
    let View { node, artifact, shown } = view;
    let tombstone = shown.tombstone.as_deref();
    let deletion = log.get(&WriteId::deletion_of(artifact));
    let deletions = repairs.deletions_of(artifact).count();
    let is_right = match deletion {
        None => tombstone.is_none(),
        Some(_) if deletions == 0 => false,
        Some(deletion) if deletion.undone.is_none() => tombstone == Some(&deletion.stamp),
        // The log does not say which earlier deletion applies again.
        Some(deletion) => tombstone.is_none_or(|stamp| deletions > 1 && *stamp < *deletion.stamp),
    };
    if !is_right {
        return Err(format!("n{node} has {artifact} deleted at {tombstone:?}, and logs {deletion:?}"));
    }
    if let Some(deletion) = deletion.filter(|_| tombstone.is_none())
        && let Some(id) = purged_after_undo(run, repairs, log, deletion)
    {
        return Err(format!("{id} is gone, although a node still had it when the deletion was undone"));
    }
    let remaining = log.values().filter(|write| write.id.artifact == *artifact && write.undone.is_none());
    let history = fold::visible(remaining.filter_map(transition_of).collect(), tombstone);
    let state = fold::state(&history);
    if shown.state != state {
        return Err(format!("n{node} shows {artifact} as {:?}, and its remaining writes give {state:?}", shown.state));
    }
    if state.is_some() && shown.history != history {
        return Err(format!("n{node} has the history {:?}, and the remaining writes give {history:?}", shown.history));
    }
    Ok(())
}

/// A transition that the log lacks, and that a node has shown beside the final undo mark of its artifact's deletion.
fn purged_after_undo<'a>(run: &'a Run, repairs: &'a Repairs, log: &Log, deletion: &Logged) -> Option<&'a WriteId> {
    let has_mark = |reading: &&Reading| reading.writes.contains(deletion);
    let ids =
        lasting_readings(run, repairs).filter(has_mark).flat_map(|reading| &reading.writes).map(|write| &write.id);
    ids.filter(|id| id.artifact == deletion.id.artifact).find(|id| !log.contains_key(id))
}

fn transition_of(write: &Logged) -> Option<Transition> {
    let id = write.id.transition.clone()?;
    Some(Transition { id, stamp: write.stamp.clone(), occurred_at: None, content: write.content.clone() })
}

#[cfg(test)]
mod tests;
