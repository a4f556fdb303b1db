use AttemptOutcome::{Cancelled, Failed, Succeeded};
use serde_json::{from_value, json};

use super::*;

const fn second(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// Pushes a commit at ten times its number of seconds, and validates it with one build a second.
fn validate(history: &mut QueueHistory, commit: &str, outcomes: &[AttemptOutcome]) {
    let (number, state) = (history.heads.len() as u64 + 1, outcomes.last().unwrap().name());
    let (at, id, degree) = (second(10 * number), format!("request/q/{number}"), u8::from(state == "failed"));
    history.parents.extend(history.head().map(|head| (commit.to_owned(), head.to_owned())));
    history.heads.push(RefUpdate { commit: commit.into(), at });
    history.ingests.push(AcknowledgedIngest { asked_at: at, answered_at: at, request: number, commit: commit.into() });
    let mut attempts = Vec::new();
    for (attempt, outcome) in (1..).zip(outcomes) {
        let mark = format!("{commit}{attempt}");
        attempts
            .push(json!({"number": attempt, "mark": mark, "runner": "", "taken_at": "", "outcome": outcome.name()}));
        let build = history.start_build(mark, commit.into(), at + second(attempt));
        history.report_build(build, *outcome, at + second(attempt + 1));
    }
    let request = json!({
        "id": id, "number": number, "commit": commit, "title": "", "state": state, "state_since": "", "accepted_at": "",
        "forced": false, "outcome_reason": "", "degree": degree, "flaky": false, "attempts": attempts,
    });
    let head = json!({
        "commit": commit, "position": number, "title": "", "author": "", "committed_at": "", "merged": [],
        "degree": degree, "request_id": id,
    });
    let copy = &mut history.copies[0];
    copy.requests.insert(number, from_value(request).unwrap());
    copy.commits.insert(0, from_value(head).unwrap());
    copy.queue.head = Some(copy.commits[0].clone());
    if degree == 0 {
        copy.queue.last_green = from_value(json!({"commit": commit, "request_id": id, "since": ""})).unwrap();
        history.promotions.push(RefUpdate { commit: commit.into(), at: at + second(5) });
    }
    history.reads.push(QueueRead { node: 1, answered_at: at + second(5), queue: copy.queue.clone() });
}

/// The violations after a change to a sound history, in which `a` is green, `b` is flaky, and `c` is red.
fn violations(change: impl FnOnce(&mut QueueHistory)) -> Vec<String> {
    let queue = json!({
        "name": "q", "branch": "main", "runner": "fake", "max_concurrent": 1, "paused": false, "building": [], "waiting": [],
    });
    let copy = QueueCopy {
        read_at: Duration::ZERO,
        projects: BTreeMap::new(),
        node: 1,
        queue: from_value(queue).unwrap(),
        requests: BTreeMap::new(),
        commits: Vec::new(),
    };
    let mut history = QueueHistory { name: "q", slots: 1, copies: vec![copy], ..QueueHistory::default() };
    validate(&mut history, "a", &[Succeeded]);
    validate(&mut history, "b", &[Failed, Succeeded]);
    validate(&mut history, "c", &[Failed, Failed]);
    change(&mut history);
    broken(&Run::default(), &history)
}

#[track_caller]
fn check(expected: &str, change: impl FnOnce(&mut QueueHistory)) {
    let violations = violations(change);
    assert!(violations.contains(&format!("q: {expected}")), "{violations:#?}");
}

fn request(history: &mut QueueHistory, number: u64) -> &mut ValidationRequest {
    history.copies[0].requests.get_mut(&number).unwrap()
}

fn repeat(history: &mut QueueHistory, number: u64) -> &mut ValidationRequest {
    let again = ValidationRequest { number: 4, ..request(history, number).clone() };
    history.copies[0].requests.entry(4).or_insert(again)
}

fn show_green(queue: &mut ValidationQueue, commit: &str) {
    queue.last_green.as_mut().unwrap().commit = commit.into();
}

#[test]
fn stale_reads_abandoned_builds_and_forced_rebuilds_are_sound() {
    let violations = violations(|history| {
        history.reads[0].answered_at = second(99);
        let abandoned = history.start_build("lost".into(), "c".into(), second(0));
        history.report_build(abandoned, Succeeded, second(99));
        repeat(history, 3).forced = true;
        history.forced_ingests = 1;
    });
    assert_eq!(violations, [""; 0]);
}

#[test]
fn a_second_build_is_found() {
    check("attempt a1 has a second build", |history| history.builds.push(history.builds[0].clone()));
}

#[test]
fn green_needs_a_successful_build_of_that_commit_in_that_attempt() {
    let expected = "attempt 1 of request 1 ended as succeeded, and its build did not";
    check(expected, |history| history.builds[0].report = None);
    check(expected, |history| history.builds[0].report = Some((Cancelled, second(12))));
    check(expected, |history| history.builds[0].commit = "b".into());
    check(expected, |history| history.builds[0].mark = "a0".into());
    check("request 3 is succeeded, and its last build is failed", |history| {
        request(history, 3).state = "succeeded".into();
    });
}

#[test]
fn red_needs_two_red_builds() {
    check("request 3 is failed after 1 red builds", |history| request(history, 3).attempts.truncate(1));
    check("attempt 1 of request 3 ended as timed_out, and its build did not", |history| {
        request(history, 3).attempts[0].outcome = Some("timed_out".into());
    });
}

#[test]
fn a_false_acknowledgement_is_found() {
    check("the acknowledged request 9 for a is lost", |history| history.ingests[0].request = 9);
    check("the acknowledged request 2 for a is lost", |history| history.ingests[0].request = 2);
    check("an ingest at 21s returned a, which was not the head", |history| {
        (history.ingests[0].asked_at, history.ingests[0].answered_at) = (second(21), second(22));
    });
    check("the acknowledged report of attempt b1 is lost", |history| {
        history.builds[1].is_acknowledged = true;
        request(history, 2).attempts[0].outcome = Some("lost".into());
    });
}

#[test]
fn a_second_request_needs_a_reason() {
    check("request 4 repeats the succeeded request 2", |history| repeat(history, 2).forced = true);
    check("request 4 repeats the failed request 3", |history| repeat(history, 3).forced = false);
    check("more requests are forced than ingests were", |history| repeat(history, 3).forced = true);
}

#[test]
fn exceeded_and_leaked_slots_are_found() {
    check("2 builds ran at 11s", |history| history.builds[1].started_at = second(11));
    check("at 15s n1 showed 2 requests with a slot", |history| {
        history.reads[0].queue.building = vec![request(history, 2).clone(), request(history, 3).clone()];
    });
    check("request 3 keeps its slot as failed", |history| {
        history.copies[0].queue.building = vec![request(history, 3).clone()];
    });
}

#[test]
fn last_green_is_the_newest_green_commit_of_the_line() {
    check("at 35s n1 showed last green at a, not at b", |history| show_green(&mut history.reads[2].queue, "a"));
    check("at 35s n1 showed last green at b, not at a", |history| history.parents.extend([("c".into(), "a".into())]));
    check("at 35s n1 showed last green at c, which was not green", |history| {
        show_green(&mut history.reads[2].queue, "c");
    });
    check("last green ends at a, not at b", |history| show_green(&mut history.copies[0].queue, "a"));
}

#[test]
fn the_promoted_ref_follows_last_green() {
    check("c was promoted at 15s, and was not green", |history| history.promotions[0].commit = "c".into());
    check("b was promoted at 15s, and was not green", |history| history.promotions[0].commit = "b".into());
    check("the promoted ref ends at a, not at b", |history| history.promotions.truncate(1));
}

#[test]
fn a_queue_that_does_not_settle_is_found() {
    let push = |history: &mut QueueHistory| history.heads.push(RefUpdate { commit: "d".into(), at: second(40) });
    check("the head has no verdict", push);
    check("the line is not that of the branch", push);
    check("c does not have the verdict of its requests", |history| history.copies[0].commits[0].degree = Some(0.0));
    check("request 1 stays accepted", |history| {
        (request(history, 1).state, request(history, 1).outcome_reason) = ("accepted".into(), None);
    });
    check("n2 and n1 disagree", |history| {
        history.copies.push(QueueCopy { node: 2, commits: Vec::new(), ..history.copies[0].clone() });
    });
}
