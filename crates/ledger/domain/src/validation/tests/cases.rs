//! The rules, by example.

use super::AttemptOutcome::{Cancelled, Failed, Lost, NotStarted, Returned, Succeeded, TimedOut};
use super::*;

fn states(trunk: &Trunk, letters: &str) -> String {
    letters.chars().map(|letter| trunk.request(letter).state.name()).collect::<Vec<_>>().join(" ")
}

fn numbered(number: usize) -> Commit {
    Commit { id: CommitId::parse(&format!("{number:040}")).unwrap(), ..commit('x') }
}

#[test]
fn of_six_heads_and_one_slot_three_are_validated() {
    let mut trunk = Trunk::with_slots(1);
    assert_eq!(["A", "AB", "ABC", "ABCD"].map(|line| trunk.push(line)), [1, 2, 3, 4]);
    assert_eq!(states(&trunk, "ABCD"), "processing superseded superseded accepted");
    trunk.build('A', &[Succeeded]);
    assert_eq!(["ABCDE", "ABCDEF"].map(|line| trunk.push(line)), [5, 6]);
    trunk.build('D', &[Succeeded]);
    trunk.build('F', &[Succeeded]);
    assert_eq!(states(&trunk, "ADEF"), "succeeded succeeded superseded succeeded");
    assert_eq!(['A', 'D', 'F'].map(|letter| trunk.request(letter).base), [None, Some(id('A')), Some(id('D'))]);
    assert_eq!((trunk.last_green(), trunk.queue().commits_since_green()), (Some(id('F')), Some(0)));
}

#[test]
fn one_event_has_the_verdict_and_the_next_admission() {
    let mut trunk = Trunk::with_slots(2);
    assert_eq!(["A", "AB", "ABC", "ABCD"].map(|line| trunk.push(line)), [1, 2, 3, 4]);
    trunk.build('B', &[Succeeded]);
    let recorded = Notice::Recorded { request: RequestNumber::new(2), has_colour_changed: true, previous_green: None };
    assert_eq!(trunk.events.last().unwrap().notices, [recorded, Notice::Started(RequestNumber::new(4))]);
    assert_eq!(states(&trunk, "ABCD"), "processing succeeded superseded processing");
}

#[test]
fn attempts_add_up_to_a_result() {
    for (outcomes, state, reason, is_flaky) in [
        (&[Succeeded][..], "succeeded", "build_succeeded", false),
        (&[Failed, Succeeded], "succeeded", "build_succeeded", true),
        (&[Failed, Lost, Failed], "failed", "build_failed", false),
        (&[Failed, TimedOut], "failed", "validation_timeout", false),
        (&[Failed, Cancelled], "cancelled", "build_cancelled", false),
        (&[Lost, Returned, Lost, Returned, NotStarted, Succeeded], "succeeded", "build_succeeded", false),
        (&[Failed, Lost, Lost, Lost, Lost], "given_up", "build_polling_exhausted", false),
        (&[NotStarted; 4], "given_up", "processing_failed", false),
        (&[Returned; 20], "given_up", "processing_failed", false),
    ] {
        let mut trunk = Trunk::with_slots(1);
        trunk.push("A");
        trunk.build('A', outcomes);
        let request = trunk.request('A');
        assert_eq!(
            (request.state.name(), request.outcome_reason(), request.is_flaky()),
            (state, Some(reason), is_flaky)
        );
        assert_eq!(trunk.last_green().is_some(), state == "succeeded", "{outcomes:?}");
    }
}

#[test]
fn a_red_head_is_built_again_only_by_force() {
    let mut trunk = Trunk::with_slots(1);
    trunk.push("A");
    trunk.build('A', &[Succeeded]);
    assert_eq!(trunk.force(), Ok(1), "green stays green");
    trunk.push("AB");
    assert_eq!(trunk.force(), Err(Refusal::AlreadyBuilding));
    trunk.build('B', &[Failed, Failed]);
    trunk.wait(86_400);
    assert_eq!(trunk.ingest(), 2);
    assert_eq!([trunk.force(), trunk.force()], [Ok(3), Ok(3)]);
    assert_eq!((trunk.request('B').strategy(), trunk.queue().colour()), (Some("full"), Some(Colour::Red)));
}

#[test]
fn a_forced_request_keeps_its_turn() {
    let mut trunk = Trunk::with_slots(1);
    trunk.push("A");
    trunk.push("AB");
    let accepted_at = trunk.now;
    trunk.wait(5);
    assert_eq!((trunk.force(), trunk.ingest()), (Ok(2), 2));
    trunk.push("ABC");
    trunk.build('A', &[Succeeded]);
    assert_eq!(states(&trunk, "BC"), "processing accepted");
    assert_eq!((trunk.request('B').base, trunk.request('B').accepted_at), (None, accepted_at));
}

#[test]
fn forced_requests_are_bounded_and_leave_room_for_the_head() {
    let mut trunk = Trunk::with_slots(1);
    trunk.submit(Action::Pause(true)).unwrap();
    for number in 0..=WAITING_MAX {
        trunk.update_line(None, vec![numbered(number)]);
        assert_eq!(trunk.force().err(), (number == WAITING_MAX).then_some(Refusal::QueueFull));
    }
    assert_eq!(trunk.ingest(), 101);
}

#[test]
fn a_commit_without_a_verdict_is_retried_with_back_off() {
    let mut trunk = Trunk::with_slots(1);
    trunk.push("A");
    trunk.build('A', &[Cancelled]);
    assert_eq!(trunk.ingest(), 2);
    for (number, seconds) in (2..).zip([60, 120, 240, 480, 960, 1_920, 3_600, 3_600]) {
        trunk.build('A', &[Lost; 4]);
        trunk.wait(seconds - 1);
        assert_eq!(trunk.ingest(), number);
        trunk.wait(1);
        assert_eq!(trunk.ingest(), number + 1);
    }
    let right_time = trunk.now;
    trunk.wait(30 * 86_400);
    trunk.build('A', &[Cancelled]);
    trunk.now = right_time;
    assert_eq!(trunk.ingest(), 11, "a clock that was ahead does not block the commit");
}

#[test]
fn a_late_verdict_for_an_older_commit_changes_neither_last_green_nor_the_colour() {
    let mut trunk = Trunk::with_slots(3);
    assert_eq!(["A", "AB", "ABC"].map(|line| trunk.push(line)), [1, 2, 3]);
    trunk.build('C', &[Succeeded]);
    trunk.build('A', &[Succeeded]);
    trunk.build('B', &[Failed, Failed]);
    assert_eq!((trunk.last_green(), trunk.queue().colour()), (Some(id('C')), Some(Colour::Green)));
}

#[test]
fn last_green_follows_a_force_push_and_its_undoing() {
    let mut trunk = Trunk::with_slots(1);
    for (line, head) in [("A", 'A'), ("ABC", 'C')] {
        trunk.push(line);
        trunk.build(head, &[Succeeded]);
    }
    trunk.push("ABX");
    assert_eq!((trunk.last_green(), trunk.request('X').base), (Some(id('A')), Some(id('A'))));
    trunk.push("YZ");
    trunk.build('X', &[Succeeded]);
    assert_eq!((trunk.last_green(), trunk.request('Z').strategy()), (None, Some("full")));
    assert_eq!((trunk.push("ABC"), trunk.last_green()), (2, Some(id('C'))));
}

#[test]
fn a_reset_validates_a_skipped_commit_and_drops_the_one_that_waits() {
    let mut trunk = Trunk::with_slots(1);
    assert_eq!(["A", "AB", "ABC", "AB"].map(|line| trunk.push(line)), [1, 2, 3, 4]);
    assert_eq!(states(&trunk, "BC"), "accepted superseded");
    assert_eq!((trunk.push("A"), trunk.queue().waiting), (1, Vec::new()));
}

#[test]
fn a_slow_reader_of_the_branch_cannot_move_it_back() {
    let mut trunk = Trunk::with_slots(1);
    trunk.push("A");
    let expected = trunk.queue().line.map(|line| line.changed_by);
    trunk.push("ABC");
    let update = LineUpdate { keep: Some(LinePosition::new(1)), commits: vec![commit('B')] };
    assert_eq!(trunk.submit(Action::UpdateLine { expected, update }), Err(Refusal::HeadMoved));
    assert_eq!(trunk.submit(Action::Ingest { head: id('B'), force_full: false }), Err(Refusal::HeadMoved));
}

#[test]
fn a_lease_is_granted_once_and_a_late_result_is_refused() {
    let mut trunk = Trunk::with_slots(2);
    let [a, b] = ["A", "AB"].map(|line| RequestNumber::new(trunk.push(line)));
    let first = trunk.take_with(a, b"one").unwrap();
    trunk.take_with(b, b"one").unwrap();
    assert!(trunk.request('B').awaits_runner(), "a retry takes no second attempt");
    assert_eq!(trunk.take_with(a, b"two"), Err(Refusal::LeaseLost));
    trunk.finish(first, Lost).unwrap();
    let second = trunk.take('A');
    assert_eq!(trunk.finish(first, Succeeded), Err(Refusal::LeaseLost));
    let progress = Action::Progress { attempt: first, run: None, has_started: true };
    assert_eq!(trunk.submit(progress), Err(Refusal::LeaseLost));
    assert_eq!(trunk.finish(second, Failed), trunk.finish(second, Failed));
    assert!(trunk.request('A').awaits_runner(), "a repeated report is not a second red build");
}

#[test]
fn the_line_keeps_its_newest_commits_and_an_older_last_green() {
    let mut trunk = Trunk::with_slots(1);
    trunk.update_line(None, vec![Commit { merged: vec![id('x')], ..commit('A') }]);
    trunk.ingest();
    trunk.build('A', &[Succeeded]);
    trunk.update_line(Some(LinePosition::new(1)), (0..LINE_COMMITS_MAX).map(numbered).collect());
    assert_eq!(['A', 'x'].map(|letter| trunk.read().location(&id(letter)).unwrap()), [None; 2]);
    assert_eq!(trunk.queue().commits_since_green(), Some(10_000));
}

#[test]
fn each_state_is_explained() {
    let mut trunk = Trunk::with_slots(1);
    let check = |trunk: &Trunk, letter, reason: &str, sentence: &str| {
        let why = why(&trunk.read(), Builder::Runner, &id(letter), trunk.queue().last_green.as_ref(), None).unwrap();
        assert_eq!((why.reason.name(), &*why.sentence.replace("2026-04-12 13:20:00 UTC", "T")), (reason, sentence));
    };
    check(&trunk, 'A', "not_on_branch", "4141414 was never ingested, and has not been seen on the branch.");
    trunk.update_line(None, vec![Commit { merged: vec![id('x')], ..commit('A') }]);
    assert_eq!(["A", "AB", "ABCD"].map(|line| trunk.push(line)), [1, 2, 3]);
    check(&trunk, 'A', "waiting_for_runner", "4141414 has been waiting since T for a runner to take attempt 1.");
    check(&trunk, 'D', "waiting_for_slot", "4444444 has been waiting since T for the slot of 4141414.");
    trunk.submit(Action::Pause(true)).unwrap();
    trunk.build('A', &[Failed, TimedOut]);
    let red = "7878787 was merged by 4141414, which is red: its build failed twice, last on w1 (timed_out).";
    check(&trunk, 'x', "failed", red);
    check(&trunk, 'D', "paused", "4444444 has been waiting since T, and the queue is paused.");
    trunk.submit(Action::Pause(false)).unwrap();
    trunk.build('D', &[Lost; 4]);
    let head = "the head 4444444 contains it and has no verdict: it was given up after 4 attempts (lost).";
    check(&trunk, 'C', "never_ingested", &format!("4343434 was never ingested; {head}"));
    trunk.ingest();
    let attempt = trunk.take('D');
    trunk.submit(Action::Progress { attempt, run: None, has_started: true }).unwrap();
    check(&trunk, 'D', "building", "4444444 has been building on w1 since T, in attempt 1.");
    trunk.finish(attempt, Succeeded).unwrap();
    check(&trunk, 'D', "green", "4444444 has been green since T.");
    let superseded = "4242424 was superseded by 4444444 while it waited; 4444444 contains it and is green.";
    check(&trunk, 'B', "superseded", superseded);
}

#[test]
fn an_amended_red_commit_that_passes_changes_the_colour() {
    let mut trunk = Trunk::with_slots(1);
    for (line, head, outcomes) in [("A", 'A', &[Succeeded][..]), ("AB", 'B', &[Failed; 2]), ("AC", 'C', &[Succeeded])] {
        trunk.push(line);
        trunk.build(head, outcomes);
        let notices = &trunk.events.last().unwrap().notices;
        assert!(matches!(notices[..], [Notice::Recorded { has_colour_changed: true, .. }]), "{head}: {notices:?}");
    }
}
