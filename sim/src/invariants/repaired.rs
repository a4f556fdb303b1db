//! The artifacts of the repairers are what their remaining writes give (*Repaired*).
//!
//! This is judged in two steps. The final log must have the posts that were accepted, and each artifact must be the fold of that log.
//! The children of this module judge the log's undo marks, erasures and deletions, its purges and its followers.

mod deleted;
mod erased;
mod log_followed;
mod purged;
mod undone;

use super::Run;
use super::merged::{diverged, fold};
use crate::history::Outcome;
use crate::history::edits::{Content, Transition, View, may_be_stored};
use crate::history::repairs::{Log, Logged, Past, Posts, Reading, Repairs, WriteId, writes_of};
use crate::verdict::Broken;

/// One node is enough for most checks, as the others are compared with it.
pub(crate) fn broken(run: &Run, repairs: &Repairs) -> Vec<Broken> {
    let mut found = vec![
        ("converge", diverged(&repairs.views)),
        ("converge", diverged_logs(repairs)),
        ("repaired", refused_without_reason(repairs)),
        ("erased", erased::seen_again(run, repairs)),
        ("deleted", deleted::wrong_answers(run, repairs)),
        ("purged", purged::restored_too_late(run, repairs)),
    ];
    if let Some((node, log)) = repairs.logs.first_key_value() {
        let views = Vec::from_iter(repairs.views.iter().filter(|view| view.node == *node));
        found.extend([
            ("repaired", missing_posts(run, repairs, log)),
            ("repaired", wrong_contents(repairs, log)),
            ("repaired", views.iter().filter_map(|view| check_artifact(log, view).err()).collect()),
            ("repaired", repairs.pasts.iter().filter_map(|past| check_past(log, past).err()).collect()),
            ("deleted", views.iter().filter_map(|view| deleted::check(run, repairs, log, view).err()).collect()),
            ("purged", purged::broken(run, repairs, log)),
            ("erased", erased::without_command(repairs, log)),
            ("undone", undone::broken(run, repairs, log)),
            ("followed", log_followed::broken(run, repairs, log)),
        ]);
    }
    found.into_iter().flat_map(|(promise, all)| all.into_iter().map(move |what| Broken { promise, what })).collect()
}

/// The readings of stores that were never lost. All nodes must have in the end what these have shown.
fn lasting_readings<'a>(run: &'a Run, repairs: &'a Repairs) -> impl Iterator<Item = &'a Reading> {
    repairs.readings.iter().filter(|reading| !run.has_lost(reading.store))
}

/// Only then do the times of stamps say when writes were accepted.
fn are_clocks_right(run: &Run, repairs: &Repairs) -> bool {
    !repairs.logs.is_empty() && repairs.logs.keys().all(|node| run.right_clocks.contains(node))
}

/// Unless the purges are over, one can take a hidden transition between the reads of two nodes.
fn diverged_logs(repairs: &Repairs) -> Vec<String> {
    let Some((first_node, first)) = repairs.logs.first_key_value() else { return Vec::new() };
    let mut broken = Vec::new();
    for (node, log) in &repairs.logs {
        let lasting = |write: &&Logged| !write.hidden || repairs.is_purge_over;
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
        let is_reused = repairs.posts.keys().any(|other| other.name == id.name && other != id);
        for attempt in &posts.attempts {
            if let Outcome::Refused { problem, is_final: true } = &attempt.outcome
                && !(is_reused && problem.starts_with("409"))
            {
                broken.push(format!("n{} refused {id} for good: {problem}", attempt.store.0));
            }
        }
    }
    for command in &repairs.commands {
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
        let deleted_at = writes_of(log, &id.artifact).into_iter().find(|write| write.id.is_deletion);
        let deleted_at = deleted_at.map(|deletion| &deletion.stamp);
        // A purge keeps a transition that was accepted again after the deletion, unless it was repaired.
        let may_be_repaired = repairs.commands.iter().any(|command| command.selection.may_match(id));
        let stamps = attempts.iter().filter(|attempt| may_be_stored(attempt)).map(|attempt| attempt.stamp.as_ref());
        let earliest = stamps.min().flatten();
        for attempt in attempts.iter().filter(|attempt| run.is_kept(attempt)) {
            let accepted_at = attempt.stamp.as_ref();
            let is_logged = log.get(id).is_some_and(|write| accepted_at.is_none_or(|stamp| write.stamp <= *stamp));
            if !is_logged && deleted_at <= if may_be_repaired { earliest } else { accepted_at } {
                broken.push(format!("n{} acknowledged {id}, and the log has {:?}", attempt.store.0, log.get(id)));
            }
        }
    }
    broken
}

/// Each logged transition was posted, and lacks exactly its erased fields.
fn wrong_contents(repairs: &Repairs, log: &Log) -> Vec<String> {
    let mut broken = Vec::new();
    for (id, write) in log.iter().filter(|(id, _)| !id.is_deletion) {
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

/// [`deleted::check`] judges which deletion applies.
fn check_artifact(log: &Log, view: &View) -> Result<(), String> {
    let View { node, artifact, shown } = view;
    let history = history_of(&writes_of(log, artifact), shown.tombstone.as_deref());
    let state = fold::state(&history);
    if shown.state != state {
        return Err(format!("n{node} shows {artifact} as {:?}, and its remaining writes give {state:?}", shown.state));
    }
    if state.is_some() && shown.history != history {
        return Err(format!("n{node} has the history {:?}, and the remaining writes give {history:?}", shown.history));
    }
    Ok(())
}

/// A past that the node claims to know is the fold of the writes up to then. Only a later deletion can make it unknown.
fn check_past(log: &Log, past: &Past) -> Result<(), String> {
    let Past { artifact, time, is_known, state } = past;
    let (earlier, later): (Vec<&Logged>, _) =
        writes_of(log, artifact).into_iter().partition(|write| write.accepted_at <= *time);
    if !is_known && !later.iter().any(|write| write.is_live_deletion()) {
        return Err(format!("{artifact} is unknown as of {time}, although no later deletion applies"));
    }
    let tombstone = earlier.iter().find(|write| write.is_live_deletion()).map(|write| write.stamp.as_str());
    let expected = fold::state(&history_of(&earlier, tombstone));
    if *is_known && *state != expected {
        return Err(format!("{artifact} is {state:?} as of {time}, and its remaining writes give {expected:?}"));
    }
    Ok(())
}

/// The transitions that are neither undone nor hidden, the latest first.
fn history_of(writes: &[&Logged], tombstone: Option<&str>) -> Vec<Transition> {
    let remaining = writes.iter().filter(|write| !write.id.is_deletion && write.undone.is_none());
    let transitions = remaining.map(|Logged { id, stamp, content, .. }| Transition {
        id: id.name.clone(),
        stamp: stamp.clone(),
        occurred_at: None,
        content: content.clone(),
    });
    fold::visible(transitions.collect(), tombstone)
}

#[cfg(test)]
mod tests;
