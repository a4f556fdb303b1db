//! The commands, events and rows of the descriptions of merges, and of objections to deployments.

use plimsoll_domain::id::LedgerId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{self, MergeDescription, PullRequestUrl};
use plimsoll_ledger_domain::environments::{self, EnvironmentName, Objection, Objections};
use plimsoll_ledger_domain::validation::{CommitId, Label};
use plimsoll_ledger_domain::{CommandBody, Decision, Row, State, decide};
use plimsoll_ledger_wire::peer::{Question, decode_question, encode_question};
use plimsoll_ledger_wire::record::{RecordedEvent, decode_event, decode_row, encode_event, encode_row};

use super::ledger::command;
use super::{expect_frame, expect_record};

const NOW: UnixNanos = UnixNanos::new(1_776_881_051_000_000_001);

fn story() -> [(&'static str, CommandBody); 2] {
    let commit = CommitId::parse(&"4f".repeat(20)).unwrap();
    let [title, base, head] = ["Keep the cart", "main", "cart"].map(|text| Some(Label::new(text)));
    let url = PullRequestUrl::parse("https://github.com/acme/web/pull/7").unwrap();
    let merge = MergeDescription { url, merged_at: NOW, title, base, head, head_commit: Some(commit.clone()) };
    let objections = Objections {
        withdrawn: Some(Objection { at: NOW, commit, reason: Label::new("it has failed") }),
        ..Objections::none(EnvironmentName::parse("acme/web/production").unwrap())
    };
    [
        ("merge", directives::Command::DescribeMerge(merge).into()),
        ("objection", environments::Command::Object(Box::new(objections)).into()),
    ]
}

#[test]
fn golden_commands_events_and_rows_of_descriptions_and_objections() {
    let mut state = State::default();
    let mut commands = Vec::new();
    for (number, (name, body)) in (1..).zip(story()) {
        commands.push(command(number, body));
        let Ok(Decision::Event(event)) = decide(&state, commands.last().unwrap(), NOW) else { panic!("no {name}") };
        state.fold(&event);
        expect_record(
            &format!("description-event-{name}"),
            &event,
            &encode_event(&RecordedEvent::from(&event)),
            |bytes| decode_event(bytes).unwrap().event().unwrap(),
        );
    }
    let is_new = |row: &&Row| matches!(row, Row::MergeDescription(_) | Row::MergedFrom(..) | Row::Objections(_));
    for (number, row) in (1..).zip(state.rows().filter(is_new)) {
        expect_record(&format!("description-row-{number}"), row, &encode_row(row), |bytes| decode_row(bytes).unwrap());
    }
    let question = Question::Commands { ledger: LedgerId::new(7), commands };
    expect_frame(17, "ledger-asks-description-commands", &question, &encode_question(&question), decode_question);
}
