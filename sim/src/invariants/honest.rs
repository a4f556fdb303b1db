//! No node says what is not so: a ref that was opened, and of which its emitter was told so, is not unknown; a node that says it
//! has a transition has it; and what it shows is not older than it says (*Honest*).

use super::Run;
use crate::history::git_log::{GitLog, GitLogs, Request};
use crate::history::{Outcome, Posted, Try};

/// Transitions that were refused for good though there was no reason, and words that were not so.
#[must_use]
pub fn broken(run: &Run) -> Vec<String> {
    let mut broken = run.seen.false_words.clone();
    for (id, posted) in run.seen.posted.iter().filter(|(_, posted)| is_to_be_accepted(run, posted)) {
        for one in &posted.tries {
            if let Outcome::Refused { problem, is_final: true } = &one.outcome {
                broken.push(format!("n{} refused {id} for good: {problem}", one.store.0));
            }
        }
    }
    broken
}

/// Emitters post what is to be accepted, and resolve only what they were told stands: unless it has gone with a disk since.
fn is_to_be_accepted(run: &Run, posted: &Posted) -> bool {
    let opener = posted.resolves.as_ref().and_then(|opener| run.seen.posted.get(opener));
    opener.is_none_or(|opener| run.is_promised(opener))
}

/// Commits and callbacks that were refused for good though there was no reason.
pub(super) fn broken_in_logs(run: &Run, logs: &GitLogs) -> Vec<String> {
    let mut broken = Vec::new();
    for log in logs.logs.values() {
        for (request, one) in &log.tries {
            let Outcome::Refused { problem, is_final: true } = &one.outcome else { continue };
            let what = match request {
                _ if may_be_ahead(run, one, problem) => continue,
                Request::Transition(id, _) => id.clone(),
                Request::Title(id) => format!("the title of {id}"),
                Request::Callback(id, _) if is_open(run, log, id, one) => format!("the callback of {id}"),
                Request::Callback(..) | Request::Retirement(_) => continue,
            };
            broken.push(format!("n{} refused {what} for good: {problem}", one.store.0));
        }
    }
    broken
}

/// A node whose clock is over a minute behind takes the time of a commit for one in the future.
fn may_be_ahead(run: &Run, one: &Try, problem: &str) -> bool {
    problem.starts_with("422") && !run.right_clocks.contains(&one.store.0)
}

/// Whether the ref of a commit was certainly open when a callback was sent.
fn is_open(run: &Run, log: &GitLog, id: &str, callback: &Try) -> bool {
    let opens = |(request, one): &(Request, Try)| {
        matches!(request, Request::Transition(posted, _) if posted == id)
            && one.told <= callback.asked
            && run.is_kept(one)
    };
    !log.may_be_retired() && log.tries.iter().any(opens)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::ordered::tests::{followed, log};
    use super::super::tests::{lost, sound, tried};
    use super::*;
    use crate::history::git_log::CallbackForm;

    #[test]
    fn a_false_409_is_found() {
        let mut run = sound();
        let refused = Outcome::Refused { problem: "409 unknown-pending-ref".into(), is_final: true };
        let mut resolving = run.seen.posted["t-1"].clone();
        (resolving.resolves, resolving.tries) = (Some("t-1".into()), vec![tried(2, refused)]);
        run.seen.posted.insert("t-2".into(), resolving);
        assert_eq!(broken(&run), ["n2 refused t-2 for good: 409 unknown-pending-ref"]);
        run.losses = vec![lost(1, 5)];
        assert_eq!(broken(&run), [""; 0], "the ref may be unknown, its disk is gone");
    }

    #[test]
    fn a_false_claim_by_a_node_is_detected() {
        let mut run = sound();
        run.seen.false_words.push("n1 said that it has t-1".into());
        assert_eq!(broken(&run).len(), 1);
    }

    #[test]
    fn a_refused_callback_is_found_if_its_ref_was_open() {
        let mut logs = followed();
        let refused = Outcome::Refused { problem: "409 unknown-pending-ref".into(), is_final: true };
        let one = Try { asked: Duration::from_secs(3), ..tried(2, refused) };
        log(&mut logs).tries.push((Request::Callback("c-1".into(), CallbackForm::NewId), one));
        let told = ["n2 refused the callback of c-1 for good: 409 unknown-pending-ref"];
        assert_eq!(broken_in_logs(&sound(), &logs), told);
        assert_eq!(broken_in_logs(&Run { losses: vec![lost(1, 2)], ..sound() }, &logs), [""; 0], "its disk is gone");
    }
}
