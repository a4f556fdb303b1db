//! The ledger has one order, and it is that of what clients saw (*Linear*): all nodes have the same events without a gap, what was
//! written is there once, over the version that was named, no earlier than what was answered before it was asked for; what was refused
//! was not to be had at some moment while it was asked for; and a read shows all that it says it does.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::Run;
use crate::history::ledger::{LedgerCopy, Read, Told, Write, Written};
use crate::votes::Vote;

/// What of it is not so.
#[must_use]
pub fn broken(run: &Run) -> Vec<String> {
    let mut broken = cast_twice(&run.votes);
    broken.extend_from_slice(&run.seen.ledger.wrong);
    let Some(first) = run.ledgers.first() else { return broken };
    broken.append(&mut different(&run.ledgers));
    if run.is_ledger_recovered {
        return broken;
    }
    let history = History::of(first, &run.seen.ledger.writes, &mut broken);
    run.seen.ledger.writes.iter().for_each(|write| history.judge_write(write, &mut broken));
    run.seen.ledger.reads.iter().for_each(|read| history.judge_read(read, &mut broken));
    broken.truncate(10);
    broken
}

/// Seats that stood by a candidate, and later by one before it: a crash had taken the vote back.
fn cast_twice(votes: &[Vote]) -> Vec<String> {
    let mut latest = BTreeMap::new();
    let mut broken = Vec::new();
    for Vote { seat, ballot } in votes {
        let before = latest.insert(seat, ballot);
        if let Some(before) = before.filter(|before| *before > ballot) {
            broken.push(format!("seat {seat} voted for {ballot:x?} after {before:x?}"));
        }
    }
    broken
}

/// Nodes that show other events than the first does, and gaps.
fn different(copies: &[LedgerCopy]) -> Vec<String> {
    let mut broken = Vec::new();
    for copy in copies {
        if copy.events != copies[0].events || copy.digest != copies[0].digest {
            let node = copy.node;
            let first = copies[0].node;
            broken.push(format!("n{node} and n{first} have different ledgers, of {} events", copy.events.len()));
        }
        let is_next = |(event, number): (&Written, u64)| event.sequence == number;
        if !copy.events.iter().zip(1..).all(is_next) {
            broken.push(format!("the events of n{} are not numbered 1, 2, 3", copy.node));
        }
    }
    broken
}

/// The events with what clients know of them.
struct History<'a> {
    /// By text. More than one is none too few.
    events: BTreeMap<&'a str, &'a Written>,
    /// For each version of a directive: when it was requested, and when a client first learned of it or of a later event.
    versions: BTreeMap<(&'a str, u64), (Duration, Duration)>,
}

impl<'a> History<'a> {
    fn of(copy: &'a LedgerCopy, writes: &'a [Write], broken: &mut Vec<String>) -> Self {
        let mut events = BTreeMap::new();
        let mut versions = BTreeMap::new();
        let mut frozen = BTreeSet::new();
        // Those of packages say nothing of directives.
        for event in copy.events.iter().filter(|event| !event.text.is_empty()) {
            if events.insert(event.text.as_str(), event).is_some() {
                broken.push(format!("{} was written twice", event.text));
            }
            let raised = event.frozen.and(event.pull_request.as_ref()).map(|url| (&event.directive, url));
            if raised.is_some_and(|raised| !frozen.insert(raised)) {
                broken.push(format!("{} is frozen twice for one pull request", event.directive));
            }
        }
        let asked: BTreeMap<&str, &Write> = writes.iter().map(|write| (write.text.as_str(), write)).collect();
        // Once an event was told of, all before it were decided.
        let mut told = Duration::MAX;
        for event in copy.events.iter().rev() {
            let write = asked.get(event.text.as_str());
            if let Some(write) = write.filter(|write| matches!(write.told, Told::Written { .. })) {
                told = told.min(write.told_at);
            }
            let asked = write.map_or(Duration::ZERO, |write| write.asked);
            versions.insert((event.directive.as_str(), event.version), (asked, told));
        }
        // An event was not decided before it was asked for; so nothing that is ordered after it was answered before that.
        let mut latest: Option<&Write> = None;
        for write in copy.events.iter().filter_map(|event| asked.get(event.text.as_str())) {
            if let Some(before) =
                latest.filter(|before| matches!(write.told, Told::Written { .. }) && before.asked > write.told_at)
            {
                broken
                    .push(format!("{} comes after {}, which was asked for when it was there", write.text, before.text));
            }
            if latest.is_none_or(|before| before.asked < write.asked) {
                latest = Some(write);
            }
        }
        Self { events, versions }
    }

    fn judge_write(&self, write: &Write, broken: &mut Vec<String>) {
        let Write { text, directive, over, .. } = write;
        let event = self.events.get(text.as_str());
        match (&write.told, event) {
            (Told::Written { .. }, None) => broken.push(format!("{text} was acknowledged, and is lost")),
            (Told::Written { version }, Some(event)) if *version != event.version => {
                broken.push(format!("{text} was told to be version {version}, and is {}", event.version));
            }
            (Told::Refused { .. } | Told::Unknown { may_be_written: false }, Some(_)) => {
                broken.push(format!("{text} was refused, and is there"));
            }
            (Told::Refused { text: answer }, None) => {
                // At some moment while it was asked for there was another version than the one it was to replace.
                let came = self.versions.get(&(directive.as_str(), *over)).map_or(Duration::ZERO, |(_, told)| *told);
                let next = self.versions.get(&(directive.as_str(), over + 1)).map(|(asked, _)| *asked);
                let was_there_before = came <= write.asked;
                let was_there_after = next.is_none_or(|next| next > write.told_at);
                if was_there_before && was_there_after {
                    broken.push(format!(
                        "{text} over version {over} of {directive} was refused, which was there: {answer}"
                    ));
                }
            }
            (Told::Odd { text: answer }, _) => broken.push(format!("{text} was told: {answer}")),
            _ => {}
        }
        if event.is_some_and(|event| event.version != over + 1) {
            broken.push(format!("{text} is not over version {over} of {directive}"));
        }
    }

    fn judge_read(&self, read: &Read, broken: &mut Vec<String>) {
        let Read { node, directive, version, as_of, told } = read;
        let asked = self.versions.get(&(directive.as_str(), *version)).map(|(asked, _)| *asked);
        if *version > 0 && asked.is_none_or(|asked| asked > *told) {
            broken.push(format!("n{node} showed version {version} of {directive}, which there was not"));
        }
        let next = self.versions.get(&(directive.as_str(), version + 1)).map(|(_, told)| *told);
        if let (Some(next), Some(as_of)) = (next, as_of)
            && next < *as_of
        {
            broken.push(format!(
                "n{node} showed version {version} of {directive} as of {as_of:?}, when a later one was there since {next:?}"
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn second(second: u64) -> Duration {
        Duration::from_secs(second)
    }

    fn write(text: &str, over: u64, (asked, told_at): (u64, u64), told: Told) -> Write {
        let write = Write::new("d".to_owned(), text.to_owned(), over, None, second(asked));
        Write { told, told_at: second(told_at), ..write }
    }

    /// Two versions, one after the other, and both nodes have them.
    fn sound() -> Run {
        let event = |sequence, text: &str| Written {
            sequence,
            directive: "d".to_owned(),
            version: sequence,
            text: text.to_owned(),
            frozen: None,
            pull_request: None,
        };
        let events = vec![event(1, "a"), event(2, "b")];
        let copy = |node| LedgerCopy { node, digest: "x".to_owned(), events: events.clone() };
        let mut run = Run { ledgers: vec![copy(1), copy(2)], ..Run::default() };
        run.seen.ledger.writes = vec![
            write("a", 0, (1, 2), Told::Written { version: 1 }),
            write("b", 1, (3, 5), Told::Written { version: 2 }),
        ];
        run
    }

    fn read(version: u64, as_of: u64, told: u64) -> Read {
        let directive = "d".to_owned();
        Read { node: 1, directive, version, as_of: Some(second(as_of)), told: second(told) }
    }

    #[test]
    fn a_linearizable_history_passes() {
        let mut run = sound();
        run.seen.ledger.reads = vec![read(0, 1, 1), read(1, 4, 4), read(2, 6, 6), read(1, 5, 6)];
        let refused = Told::Refused { text: String::new() };
        run.seen.ledger.writes.push(write("c", 0, (2, 3), refused.clone()));
        run.seen.ledger.writes.push(write("d", 1, (4, 5), refused));
        assert_eq!(broken(&run), [""; 0]);
    }

    #[test]
    fn each_linearizability_violation_is_detected() {
        let found = |change: fn(&mut Run), what: &str| {
            let mut run = sound();
            change(&mut run);
            let broken = broken(&run);
            assert!(broken.iter().any(|broken| broken.contains(what)), "{what}: {broken:?}");
        };
        let vote = |term| Vote { seat: "a".to_owned(), ballot: (term, 1, false) };
        assert_eq!(cast_twice(&[vote(1), vote(1), vote(2)]), [""; 0]);
        assert_eq!(cast_twice(&[vote(2), vote(1)]).len(), 1);
        found(|run| run.ledgers[1].digest.clear(), "different ledgers");
        found(|run| run.ledgers.iter_mut().for_each(|copy| drop(copy.events.remove(0))), "not numbered");
        found(|run| run.ledgers.iter_mut().for_each(|copy| drop(copy.events.pop())), "b was acknowledged, and is lost");
        found(|run| run.ledgers.iter_mut().for_each(|copy| copy.events[1].text = "a".into()), "written twice");
        found(|run| run.seen.ledger.reads.push(read(1, 6, 7)), "when a later one was there");
        found(|run| run.seen.ledger.reads.push(read(2, 1, 2)), "which there was not");
        found(|run| run.seen.ledger.writes[1].over = 0, "not over version 0");
        found(
            |run| (run.seen.ledger.writes[0].asked, run.seen.ledger.writes[0].told_at) = (second(6), second(7)),
            "comes after",
        );
        found(
            |run| run.seen.ledger.writes.push(write("c", 2, (6, 7), Told::Refused { text: String::new() })),
            "which was there",
        );
        found(|run| run.seen.ledger.writes[1].told = Told::Unknown { may_be_written: false }, "refused, and is there");
    }
}
