//! The commands, events and rows of a validation queue.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::LedgerId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{
    Action, AttemptEnd, AttemptId, AttemptOutcome, BuildId, CheckResult, Colour, Command, Commit, CommitId, Degree,
    Label, LinePosition, LineUpdate, Mark, NewResults, ProjectName, ProjectSet, ProjectTurns, Promotion, QueueName,
    RequestNumber, Run,
};
use plimsoll_ledger_domain::{Decision, Refusal, Row, Sequence, State, decide};
use plimsoll_ledger_wire::peer::{
    Answer, Decided, LeaseCall, Question, decode_answer, decode_question, encode_answer, encode_question,
};
use plimsoll_ledger_wire::record::{RecordedEvent, decode_event, decode_row, encode_event, encode_row};

use super::ledger::{PACKAGE, command};
use super::{expect_frame, expect_record};

const NOW: UnixNanos = UnixNanos::new(1_776_881_051_000_000_001);
const LEDGER: LedgerId = LedgerId::new(7);

fn id(digit: &str) -> CommitId {
    CommitId::parse(&digit.repeat(40)).unwrap()
}

fn attempt(number: u8) -> AttemptId {
    AttemptId { request: RequestNumber::new(number.into()), mark: Mark::new(NOW, &[number; 10]) }
}

fn story() -> Vec<(&'static str, Action)> {
    let update = |keep, digit, merged| {
        let (title, author) = (Label::new("Log in with a passkey (#7)"), Label::new("ci"));
        LineUpdate { keep, commits: vec![Commit { id: id(digit), title, author, committed_at: NOW, merged }] }
    };
    let run = Some(Run { id: Label::new("42"), url: Some(Label::new("https://ci.example/42")) });
    let end = AttemptEnd { log: Some(PACKAGE), ..AttemptEnd::new(AttemptOutcome::Succeeded, "exit code 0") };
    let merge = update(Some(LinePosition::new(1)), "b", vec![id("c")]);
    vec![
        ("configured", Action::Configure { slots: 1 }),
        ("first-line", Action::UpdateLine { expected: None, update: update(None, "a", Vec::new()) }),
        ("admitted", Action::Ingest { head: id("a"), force_full: true }),
        ("merge", Action::UpdateLine { expected: Some(Sequence::new(2)), update: merge }),
        ("accepted", Action::Ingest { head: id("b"), force_full: false }),
        ("leased", Action::Take { attempt: attempt(1), runner: Label::new("w1"), lease: Some(Digest::of(b"secret")) }),
        ("started", Action::Progress { attempt: attempt(1), run, has_started: true }),
        ("green", Action::Finish { attempt: attempt(1), end }),
        ("taken", Action::Take { attempt: attempt(2), runner: Label::new("fake"), lease: None }),
        ("cancelled", Action::Finish { attempt: attempt(2), end: AttemptEnd::new(AttemptOutcome::Cancelled, "") }),
        ("paused", Action::Pause(true)),
        ("source", Action::ReportSource(Some(Label::new("no route")))),
        ("promotion", Action::ReportPromotion(Promotion { commit: id("a"), error: Some(Label::new("declined")) })),
        ("webhook", Action::AdvanceWebhook { webhook: Label::new("chat"), up_to: Sequence::new(10) }),
    ]
}

#[test]
fn golden_commands_events_and_rows_of_a_queue() {
    expect_story("queue", 9, story());
}

#[test]
fn golden_commands_events_and_rows_of_projects() {
    let results = NewResults {
        build: BuildId::of_attempt(attempt(1).mark),
        commit: id("b"),
        degrees: vec![(0, Degree::GREEN), (2, Degree::new(0.5).unwrap())],
        base: Some(id("a")),
        error: None,
    };
    let report = CheckResult { check: Label::default(), colour: Colour::Red, at: NOW, id: 0, link: None };
    let (build, error) = (BuildId::of_report(&id("c"), &report), Some(Label::new("the file is empty")));
    let unreadable = NewResults { build, commit: id("c"), degrees: Vec::new(), base: None, error };
    let turns = ProjectTurns {
        request: RequestNumber::new(1),
        red: ProjectSet::from_iter([2, 4, 6, 31]),
        green: ProjectSet::default(),
    };
    let story = vec![
        ("configured", Action::Configure { slots: 1 }),
        (
            "added",
            Action::AddProjects(["cart", "checkout", "search"].map(|name| ProjectName::parse(name).unwrap()).into()),
        ),
        ("results", Action::RecordResults(results)),
        ("unreadable", Action::RecordResults(unreadable)),
        ("turned", Action::AnnounceProjects(turns)),
    ];
    expect_story("project", 13, story);
}

fn expect_story(subject: &str, protocol: u16, story: Vec<(&str, Action)>) {
    let (mut state, mut commands) = (State::default(), Vec::new());
    for (number, (name, action)) in (1..).zip(story) {
        let command = command(number, Command { queue: QueueName::parse("web/main").unwrap(), action });
        let Ok(Decision::Event(event)) = decide(&state, &command, NOW) else { panic!("{name} has no event") };
        let encoded = encode_event(&RecordedEvent::from(&event));
        expect_record(&format!("{subject}-event-{name}"), &event, &encoded, |bytes| {
            decode_event(bytes).unwrap().event().unwrap()
        });
        state.fold(&event);
        commands.push(command);
    }
    for (number, row) in (1..).zip(state.rows().filter(|row| matches!(row, Row::Validation(..)))) {
        expect_record(&format!("{subject}-row-{number}"), row, &encode_row(row), |bytes| decode_row(bytes).unwrap());
    }
    let question = Question::Commands { ledger: LEDGER, commands };
    expect_frame(
        protocol,
        &format!("ledger-asks-{subject}-commands"),
        &question,
        &encode_question(&question),
        decode_question,
    );
}

#[test]
fn golden_frames_of_leases() {
    for (name, call) in
        [("renew", LeaseCall::Renew { offset: 300, output: b"ok".to_vec() }), ("output", LeaseCall::ReadOutput)]
    {
        let question = Question::Lease(LEDGER, attempt(1).mark, call);
        expect_frame(9, &format!("ledger-asks-lease-{name}"), &question, &encode_question(&question), decode_question);
    }
    let refusals = [Refusal::HeadMoved, Refusal::AlreadyBuilding, Refusal::QueueFull, Refusal::LeaseLost];
    let refused = Answer::Decided(refusals.map(|refusal| Decided::Refused { refusal, index: 9 }).into());
    for (name, answer) in [("output", Answer::Output(b"ok".to_vec())), ("queue-refusals", refused)] {
        expect_frame(9, &format!("ledger-answers-{name}"), &answer, &encode_answer(&answer), decode_answer);
    }
}
