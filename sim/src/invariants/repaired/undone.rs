//! The latest of undo and redo wins, and a write keeps its amendments for ever (*Undone*).
//!
//! The log does not list the remainder of a purged transition. If that has lost its amendments, a retry shows the transition without them.

use std::collections::BTreeMap;

use super::{are_clocks_right, lasting_readings};
use crate::history::repairs::{Command, Log, Logged, Repairs, Verb, WriteId};
use crate::invariants::Run;

pub(super) fn broken(run: &Run, repairs: &Repairs, log: &Log) -> Vec<String> {
    let mut broken = lost_amendments(run, repairs, log);
    broken.extend(log.values().filter_map(|write| mark_without_command(repairs, write)));
    for command in repairs.commands.iter().filter(|command| run.is_kept(&command.attempt)) {
        broken.append(&mut overruled(run, repairs, log, command));
    }
    broken
}

/// Amendments that a node has shown, and that the final log lacks although it has no later one.
fn lost_amendments(run: &Run, repairs: &Repairs, log: &Log) -> Vec<String> {
    let mut broken = BTreeMap::new();
    for reading in lasting_readings(run, repairs) {
        for seen in reading.writes.iter().filter(|seen| seen.is_amended()) {
            let kind = match log.get(&seen.id) {
                None if may_vanish(&seen.id) => continue,
                None => "deletion lost",
                Some(last) if last.marked_at() < seen.marked_at() => "mark lost",
                Some(last) if seen.erased.keys().any(|field| !last.erased.contains_key(field)) => "erasure lost",
                Some(_) => continue,
            };
            let (node, id) = (reading.store.0, &seen.id);
            let message = || format!("{kind}: n{node} logged {id} as {seen:?}, and it ends as {:?}", log.get(id));
            broken.entry(id).or_insert_with(message);
        }
    }
    broken.into_values().collect()
}

/// A transition can be purged, but a deletion stays.
const fn may_vanish(id: &WriteId) -> bool {
    !id.is_deletion
}

fn mark_without_command(repairs: &Repairs, write: &Logged) -> Option<String> {
    write.marked_at()?;
    let verb = if write.undone.is_some() { Verb::Undo } else { Verb::Redo };
    let is_cause = |command: &Command| command.verb == verb && command.may_have_selected(write);
    (!repairs.commands.iter().any(is_cause)).then(|| format!("no client has asked for the {verb:?} of {}", write.id))
}

/// Whether a command wants its writes undone. `None` for an erasure.
const fn wants_undone(command: &Command) -> Option<bool> {
    match command.verb {
        Verb::Undo => Some(true),
        Verb::Redo => Some(false),
        Verb::Erase(_) => None,
    }
}

/// The writes that end otherwise than an acknowledged command wanted, although no opposite command can have been later.
fn overruled(run: &Run, repairs: &Repairs, log: &Log, command: &Command) -> Vec<String> {
    let Some(is_undo) = wants_undone(command) else { return Vec::new() };
    let Command { name, verb, attempt, .. } = command;
    let mut broken = Vec::new();
    for id in &command.covered {
        let holds = match log.get(id) {
            None => may_vanish(id),
            Some(write) if write.undone.is_some() == is_undo => true,
            Some(write) => {
                let is_opposite =
                    |other: &&Command| wants_undone(other) == Some(!is_undo) && other.may_have_selected(write);
                let mut opposites = repairs.commands.iter().filter(is_opposite);
                let is_later = !are_clocks_right(run, repairs) || write.marked_at() >= Some(&command.not_before);
                // A command that was still running may have been stamped earlier, and stored later.
                let overlaps = |other: &Command| (other.attempt.asked..=other.attempt.told).contains(&attempt.asked);
                write.marked_at().is_some() && opposites.any(|other| is_later || overlaps(other))
            }
        };
        if !holds {
            broken.push(format!(
                "overruled: n{} acknowledged {name}, the {verb:?} of {id}, at {:?}, and it ends as {:?}",
                attempt.store.0,
                attempt.told,
                log.get(id)
            ));
        }
    }
    broken
}
