//! A write that was refused stays refused (*Refused*): after an answer that says that nothing was stored, no node ever shows the write.

use std::collections::BTreeSet;

use super::Run;
use crate::history::{Outcome, Posted, Refused};

pub(crate) fn broken(run: &Run, refusals: &[Refused]) -> Vec<String> {
    let events = run.ledgers.iter().flat_map(|copy| &copy.events);
    let written: BTreeSet<&str> = events.map(|event| event.text.as_str()).collect();
    let mut broken = Vec::new();
    for Refused { text, problem } in refusals {
        if written.contains(text.as_str()) {
            broken.push(format!("{text} was refused with {problem}, and took effect"));
        }
    }
    for (id, posted) in &run.seen.posted {
        if is_refused(posted) && run.copies.iter().any(|copy| copy.shown(posted.artifact(), id).is_some()) {
            broken.push(format!("each try of {id} was refused, and a node shows it"));
        }
    }
    broken
}

fn is_refused(posted: &Posted) -> bool {
    let has_all_answers = posted.asked > 0 && posted.tries.len() == posted.asked;
    has_all_answers && posted.tries.iter().all(|one| matches!(one.outcome, Outcome::Refused { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::ledger::{LedgerCopy, Written};
    use crate::invariants::tests::{sound, tried};

    #[test]
    fn a_refused_creation_with_an_event_is_found() {
        let text = "c1-1".to_owned();
        let refusals = [Refused { text: text.clone(), problem: "412 other-version".to_owned() }];
        let mut run = sound();
        assert_eq!(broken(&run, &refusals), [""; 0]);
        let event =
            Written { sequence: 1, directive: "c-0".into(), version: 1, text, frozen: None, pull_request: None };
        run.ledgers = vec![LedgerCopy { events: vec![event], ..LedgerCopy::default() }];
        assert_eq!(broken(&run, &refusals), ["c1-1 was refused with 412 other-version, and took effect"]);
    }

    #[test]
    fn a_post_may_be_shown_only_if_one_try_was_not_refused() {
        let mut run = sound();
        let refusal = Outcome::Refused { problem: "503 not-ready".to_owned(), is_final: false };
        run.seen.posted.get_mut("t-1").unwrap().tries = vec![tried(1, refusal)];
        assert_eq!(broken(&run, &[]).len(), 1);
        run.seen.posted.get_mut("t-1").unwrap().asked = 2;
        assert_eq!(broken(&run, &[]), [""; 0], "the second try has no answer");
    }
}
