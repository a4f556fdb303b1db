//! The commands, events and rows of deployments with a time and of reported verdicts, and the records of a backlog.

use plimsoll_domain::id::LedgerId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::announcements::{Advance, Baseline, Consumer, Cursor};
use plimsoll_ledger_domain::environments::{Command, EnvironmentName, Source, Target};
use plimsoll_ledger_domain::packages::Subject;
use plimsoll_ledger_domain::validation::{self, Action, CheckResult, Colour, CommitId, Label, QueueName};
use plimsoll_ledger_domain::{CommandBody, Decision, Expected, Row, Sequence, State, decide};
use plimsoll_ledger_wire::peer::{
    Question, decode_backlog_bounds, decode_kept_command, decode_question, encode_backlog_bounds, encode_kept_command,
    encode_question,
};
use plimsoll_ledger_wire::record::{RecordedEvent, decode_event, decode_row, encode_event, encode_row};

use super::ledger::command;
use super::{expect_frame, expect_record};

const NOW: UnixNanos = UnixNanos::new(1_776_881_051_000_000_001);

fn of_queue(action: Action) -> CommandBody {
    validation::Command { queue: QueueName::parse("web/main").unwrap(), action }.into()
}

fn story() -> Vec<(&'static str, CommandBody)> {
    let name = EnvironmentName::parse("production").unwrap();
    let deploy = |source, commit: &str, nanos: u64| {
        let (target, at) = (Target::Commit(Subject::parse(commit).unwrap()), UnixNanos::new(NOW.get() - 10 + nanos));
        Command::Deploy { name: name.clone(), target, url: None, expected: Expected::Unsaid, timing: None }
            .timed(source, at, Some(at))
            .into()
    };
    let (check, link) = (Label::new("ci.yml"), Some(Label::new("https://ci.example/42")));
    let result = CheckResult { check: check.clone(), colour: Colour::Green, at: NOW, id: u64::MAX, link };
    vec![
        ("deployed", deploy(Source::Github, "acme/web@aaaaaaa", 1)),
        ("confirmed", deploy(Source::Github, "acme/web@aaaaaaa", 3)),
        ("late", deploy(Source::Gitlab, "acme/web@bbbbbbb", 2)),
        ("deleted", Command::Delete { name: name.clone(), expected: Expected::Unsaid, keeps_time: true }.into()),
        ("again", deploy(Source::Url, "acme/web@ccccccc", 11)),
        (
            "check",
            of_queue(Action::Report {
                commit: CommitId::parse(&"a".repeat(40)).unwrap(),
                result,
                required: vec![check],
            }),
        ),
    ]
}

#[test]
fn golden_commands_events_and_rows_of_reports() {
    let mut state = State::default();
    let mut submit = |number, body: CommandBody| {
        let Ok(Decision::Event(event)) = decide(&state, &command(number, body), NOW) else {
            panic!("no event {number}")
        };
        state.fold(&event);
        event
    };
    submit(1, of_queue(Action::Configure { slots: 1 }));
    let mut commands = vec![command(2, of_queue(Action::CancelBuilds))];
    for (number, (name, body)) in (3..).zip(story()) {
        commands.push(command(number, body.clone()));
        let event = submit(number, body);
        expect_record(&format!("report-event-{name}"), &event, &encode_event(&RecordedEvent::from(&event)), |bytes| {
            decode_event(bytes).unwrap().event().unwrap()
        });
    }
    for (number, row) in (1..).zip(state.rows().filter(|row| !matches!(row, Row::StreamHead(_) | Row::Answer(..)))) {
        expect_record(&format!("report-row-{number}"), row, &encode_row(row), |bytes| decode_row(bytes).unwrap());
    }
    let question = Question::Commands { ledger: LedgerId::new(7), commands };
    expect_frame(12, "ledger-asks-report-commands", &question, &encode_question(&question), decode_question);
}

#[test]
fn golden_command_that_requires_a_check_again() {
    let commit = CommitId::parse(&"a".repeat(40)).unwrap();
    let require = command(1, of_queue(Action::Require { commit, check: Label::new("api.yml") }));
    let question = Question::Commands { ledger: LedgerId::new(7), commands: vec![require] };
    expect_frame(18, "ledger-asks-require", &question, &encode_question(&question), decode_question);
}

#[test]
fn golden_records_of_a_backlog() {
    let kept = (NOW, command(1, story().remove(0).1));
    expect_record("backlog-report", &kept, &encode_kept_command(kept.0, &kept.1), |bytes| {
        decode_kept_command(bytes).unwrap()
    });
    expect_record("backlog-bounds", &(7..300), &encode_backlog_bounds(&(7..300)), |bytes| {
        decode_backlog_bounds(bytes).unwrap()
    });
}

#[test]
fn golden_command_event_and_rows_of_an_announcement() {
    let advance = |number, up_to| {
        let cursor =
            Cursor { consumer: Consumer::parse("webhook:chat").unwrap(), since: NOW, up_to: Sequence::new(up_to) };
        let environment = EnvironmentName::parse("production").unwrap();
        let baseline = Some(Baseline { environment, subject: Subject::parse("acme/web@aaaaaaa").unwrap() });
        command(number, CommandBody::Announcements(Advance { cursor, baseline }))
    };
    let mut state = State::default();
    let Ok(Decision::Event(event)) = decide(&state, &advance(1, 7), NOW) else { panic!("no event") };
    state.fold(&event);
    expect_record("announcement-event", &event, &encode_event(&RecordedEvent::from(&event)), |bytes| {
        decode_event(bytes).unwrap().event().unwrap()
    });
    // A former leader's command must leave the rows as they are.
    if let Ok(Decision::Event(event)) = decide(&state, &advance(2, 6), NOW) {
        state.fold(&event);
    }
    for (number, row) in (1..).zip(state.rows().filter(|row| !matches!(row, Row::StreamHead(_) | Row::Answer(..)))) {
        expect_record(&format!("announcement-row-{number}"), row, &encode_row(row), |bytes| decode_row(bytes).unwrap());
    }
    let question = Question::Commands { ledger: LedgerId::new(7), commands: vec![advance(1, 7)] };
    expect_frame(12, "ledger-asks-announcement", &question, &encode_question(&question), decode_question);
}
