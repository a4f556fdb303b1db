//! An erased value is never shown again by a node that has had the erasure, and in the end by no node (*Erased*).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::history::Store;
use crate::history::repairs::{Log, Repairs, Verb};
use crate::invariants::Run;

/// For each erased secret, the earliest time at which each store was known to have the erasure.
type Erasures = BTreeMap<String, BTreeMap<Store, Duration>>;

pub(super) fn seen_again(run: &Run, repairs: &Repairs) -> Vec<String> {
    let erasures = erasures(repairs);
    let mut reported = BTreeSet::new();
    let mut broken = Vec::new();
    for reading in &repairs.readings {
        let is_final = repairs.settled_at.is_some_and(|settled_at| settled_at <= reading.asked);
        let forbids = |(store, since): &(&Store, &Duration)| {
            let is_own = **store == reading.store && **since <= reading.asked;
            is_own || (is_final && !run.has_lost(**store))
        };
        for secret in &reading.secrets {
            if let Some(((other, _), since)) = erasures.get(secret).and_then(|stores| stores.iter().find(forbids))
                && reported.insert(secret)
            {
                broken.push(format!(
                    "value came back: n{} shows {secret} in {} at {:?}, and n{other} had erased it at {since:?}",
                    reading.store.0, reading.path, reading.asked
                ));
            }
        }
    }
    broken
}

/// A store has an erasure once it has acknowledged it, or shown it in its log.
fn erasures(repairs: &Repairs) -> Erasures {
    let mut erasures = Erasures::new();
    let mut add = |secret: String, store: Store, time: Duration| {
        let since = erasures.entry(secret).or_default().entry(store).or_insert(time);
        *since = time.min(*since);
    };
    for command in &repairs.commands {
        let Verb::Erase(field) = command.verb else { continue };
        for id in &command.covered {
            add(id.secret(field), command.attempt.store, command.attempt.told);
        }
    }
    for reading in &repairs.readings {
        for write in &reading.writes {
            for field in write.erased.keys() {
                add(write.id.secret(field), reading.store, reading.told);
            }
        }
    }
    erasures
}

/// Erasures in the final log that no client has asked for.
pub(super) fn without_command(repairs: &Repairs, log: &Log) -> Vec<String> {
    let mut broken = Vec::new();
    for (id, write) in log {
        for field in write.erased.keys() {
            let mut commands = repairs.commands.iter().filter(|command| command.selection.may_match(id));
            if !commands.any(|command| matches!(command.verb, Verb::Erase(asked) if asked == field)) {
                broken.push(format!("no client has erased {field} of {id}"));
            }
        }
    }
    broken
}
