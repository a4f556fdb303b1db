//! The commands, events and rows of environments and merge commits.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::LedgerId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{self, PullRequestUrl};
use plimsoll_ledger_domain::environments::{Command, EnvironmentName, EnvironmentUrl, Target};
use plimsoll_ledger_domain::packages::{self, Manifest, Subject, Texts};
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::{CommandBody, Decision, Expected, Refusal, Row, State, Version, begin_epoch, decide};
use plimsoll_ledger_wire::peer::{
    Answer, Decided, Question, decode_answer, decode_question, encode_answer, encode_question,
};
use plimsoll_ledger_wire::record::{RecordedEvent, decode_event, decode_row, encode_event, encode_row};

use super::ledger::{PACKAGE, command, content};
use super::{expect_frame, expect_record};

const NOW: UnixNanos = UnixNanos::new(1_776_881_051_000_000_001);

fn story() -> Vec<(&'static str, CommandBody)> {
    let [production, preview] = ["eu-production", "preview"].map(|name| EnvironmentName::parse(name).unwrap());
    let pull_request = PullRequestUrl::parse("https://github.com/acme/web/pull/7").unwrap();
    let merge =
        directives::Command::RecordMerge { url: pull_request, commit: CommitId::parse(&"4f".repeat(20)).unwrap() };
    let (url, commit) = (EnvironmentUrl::parse("https://eu.example").ok(), Subject::parse("acme/web@4f4f4f4").unwrap());
    let package = Command::Deploy {
        name: production,
        target: Target::Package(PACKAGE),
        url,
        expected: Expected::Absent,
        timing: None,
    };
    let commit = Command::Deploy {
        name: preview.clone(),
        target: Target::Commit(commit),
        url: None,
        expected: Expected::Unsaid,
        timing: None,
    };
    let delete = Command::Delete { name: preview, expected: Expected::OneOf(vec![Version::new(5)]), keeps_time: false };
    vec![("merge", merge.into()), ("package", package.into()), ("commit", commit.into()), ("deleted", delete.into())]
}

#[test]
fn golden_event_and_row_of_an_epoch() {
    let mut state = State::default();
    let Ok(Some(event)) = begin_epoch(&state, LedgerId::new(7), NOW) else { panic!("no epoch begins") };
    expect_record("epoch-event", &event, &encode_event(&RecordedEvent::from(&event)), |bytes| {
        decode_event(bytes).unwrap().event().unwrap()
    });
    state.fold(&event);
    let row = state.rows().find(|row| matches!(row, Row::Epochs(_))).unwrap();
    expect_record("epoch-row", row, &encode_row(row), |bytes| decode_row(bytes).unwrap());
}

#[test]
fn golden_commands_events_and_rows_of_environments() {
    let mut state = State::default();
    let mut submit = |number, body: CommandBody| {
        let Ok(Decision::Event(event)) = decide(&state, &command(number, body), NOW) else {
            panic!("no event {number}")
        };
        state.fold(&event);
        event
    };
    let (manifest, provenance) = (Manifest { digest: Digest::of(b"manifest"), size: 8, whole: None }, Texts::default());
    submit(1, packages::Command::Create { id: PACKAGE, content: content(), expires_at: Some(NOW) }.into());
    submit(2, packages::Command::Finalize { package: PACKAGE, provenance, version: Version::new(1), manifest }.into());
    let mut commands = Vec::new();
    for (number, (name, body)) in (3..).zip(story()) {
        commands.push(command(number, body.clone()));
        let event = submit(number, body);
        expect_record(&format!("where-event-{name}"), &event, &encode_event(&RecordedEvent::from(&event)), |bytes| {
            decode_event(bytes).unwrap().event().unwrap()
        });
    }
    let is_new = |row: &&Row| {
        matches!(row, Row::Package(_) | Row::Merge(_) | Row::MergedBy(..) | Row::Environment(_) | Row::Deployment(..))
    };
    for (number, row) in (1..).zip(state.rows().filter(is_new)) {
        expect_record(&format!("where-row-{number}"), row, &encode_row(row), |bytes| decode_row(bytes).unwrap());
    }
    let question = Question::Commands { ledger: LedgerId::new(7), commands };
    expect_frame(10, "ledger-asks-environment-commands", &question, &encode_question(&question), decode_question);
    let refusals = [Refusal::NoSuchPackage, Refusal::PackageOpen];
    let refused = Answer::Decided(refusals.map(|refusal| Decided::Refused { refusal, index: 9 }).into());
    expect_frame(10, "ledger-answers-environment-refusals", &refused, &encode_answer(&refused), decode_answer);
}
