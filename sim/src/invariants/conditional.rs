//! A node accepts a write with `If-Match` or `If-None-Match` only if the condition holds there, and answers 412 only if it does not
//! (*Conditional*).
//!
//! Facts from other nodes can arrive at any moment. So a response is wrong only if no such fact can explain it.

use crate::history::edits::{Condition, ConditionalWrites, Edited, Edits, may_be_stored};
use crate::history::followed::Version;
use crate::history::{Outcome, Try};

pub(super) fn broken(edits: &Edits) -> Vec<String> {
    let mut broken = Vec::new();
    for (artifact, edited) in &edits.artifacts {
        for writes in &edited.conditional_writes {
            let Some(wrong) = wrong_in(edited, writes) else { continue };
            let ConditionalWrites { condition, before, attempts, .. } = writes;
            let node = attempts[0].store.0;
            broken.push(format!("n{node} showed {artifact} as {before:?}, and {wrong} with {condition:?}"));
        }
    }
    broken
}

fn wrong_in(edited: &Edited, writes: &ConditionalWrites) -> Option<&'static str> {
    let accepted: Vec<&Try> = writes.attempts.iter().filter(|attempt| attempt.outcome == Outcome::Stands).collect();
    // The first write changes the version.
    if accepted.len() > 1 && matches!(writes.condition, Condition::Matches(_)) {
        return Some("accepted two writes");
    }
    if accepted.iter().any(|attempt| !may_have_held(edited, writes, attempt)) {
        return Some("accepted a write");
    }
    // A status that arrives and then loses to other content under its id leaves no version that would show the change.
    let may_hide_changes = writes.has_new_decision || (edited.has_two_contents && writes.after.is_none());
    let is_unchanged = writes.before == writes.after && !may_hide_changes;
    if is_unchanged && holds(writes.condition, writes.before) && writes.attempts.iter().any(got_412) {
        return Some("refused a write");
    }
    None
}

fn got_412(attempt: &Try) -> bool {
    matches!(&attempt.outcome, Outcome::Refused { problem, .. } if problem.starts_with("412"))
}

fn holds(condition: Condition, shown: Option<Version>) -> bool {
    let alive = shown.filter(|version| !version.is_retired);
    match condition {
        Condition::Matches(version) => alive == Some(version),
        Condition::Exists => alive.is_some(),
        Condition::IsAbsent => alive.is_none(),
    }
}

/// Whether the condition held at the read before the write, or can have come to hold since.
fn may_have_held(edited: &Edited, writes: &ConditionalWrites, write: &Try) -> bool {
    if holds(writes.condition, writes.before) {
        return true;
    }
    let may_precede = |attempt: &Try| may_be_stored(attempt) && attempt.asked <= write.told;
    match writes.condition {
        Condition::Matches(version) => {
            let is_outdated = writes.before.is_some_and(|before| version.token.is_older_than(before.token));
            !version.is_retired && !is_outdated
        }
        Condition::Exists => {
            edited.posts.values().flatten().any(|post| post.content.status.is_some() && may_precede(&post.attempt))
        }
        Condition::IsAbsent => edited.has_two_contents || edited.deletions.iter().any(may_precede),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::tried;
    use super::*;
    use crate::history::followed::tests::{alive, deleted};

    fn refused() -> Outcome {
        Outcome::Refused { problem: "412 projection-moved".into(), is_final: true }
    }

    /// Writes between two reads that both show `shown`.
    fn writes(condition: Condition, shown: Option<Version>, outcomes: &[Outcome]) -> ConditionalWrites {
        let attempts = outcomes.iter().map(|outcome| tried(1, outcome.clone())).collect();
        ConditionalWrites { condition, before: shown, after: shown, has_new_decision: false, attempts }
    }

    #[test]
    fn two_writes_under_one_version_are_detected() {
        let mut edits = Edits::default();
        let both = writes(Condition::Matches(alive(5, 1)), Some(alive(5, 1)), &[Outcome::Stands, Outcome::Stands]);
        edits.of("a").conditional_writes.push(both);
        assert!(broken(&edits).concat().contains("accepted two writes"));
    }

    #[test]
    fn a_write_whose_condition_cannot_have_held_is_detected() {
        let mut edited = Edited::default();
        let accepted =
            |edited: &Edited, condition, shown| wrong_in(edited, &writes(condition, shown, &[Outcome::Stands]));
        let wrong = Some("accepted a write");
        assert_eq!(accepted(&edited, Condition::Matches(alive(4, 1)), Some(alive(5, 1))), wrong);
        assert_eq!(accepted(&edited, Condition::Matches(alive(6, 1)), Some(alive(5, 1))), None, "it may have arrived");
        assert_eq!(accepted(&edited, Condition::Matches(deleted(5)), Some(deleted(5))), wrong);
        assert_eq!(accepted(&edited, Condition::Exists, None), wrong);
        assert_eq!(accepted(&edited, Condition::IsAbsent, Some(alive(5, 1))), wrong);
        edited.deletions.push(tried(2, Outcome::Unknown));
        assert_eq!(accepted(&edited, Condition::IsAbsent, Some(alive(5, 1))), None, "a deletion may have arrived");
    }

    #[test]
    fn a_412_is_wrong_if_the_condition_held_before_and_after() {
        let edited = Edited::default();
        let unknown = writes(Condition::IsAbsent, None, &[refused()]);
        assert_eq!(wrong_in(&edited, &unknown), Some("refused a write"));
        assert_eq!(wrong_in(&Edited { has_two_contents: true, ..Edited::default() }, &unknown), None);
        let unchanged = writes(Condition::Matches(alive(5, 1)), Some(alive(5, 1)), &[refused()]);
        assert_eq!(wrong_in(&edited, &unchanged), Some("refused a write"));
        assert_eq!(wrong_in(&edited, &ConditionalWrites { has_new_decision: true, ..unchanged.clone() }), None);
        assert_eq!(wrong_in(&edited, &ConditionalWrites { after: Some(alive(6, 1)), ..unchanged }), None);
        assert_eq!(
            wrong_in(&edited, &writes(Condition::IsAbsent, Some(deleted(5)), &[refused()])),
            Some("refused a write")
        );
        assert_eq!(wrong_in(&edited, &writes(Condition::Exists, Some(deleted(5)), &[refused()])), None);
    }
}
