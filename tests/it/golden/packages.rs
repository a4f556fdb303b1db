//! What the ledger keeps and sends of packages since version 7 of the conversation.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::LedgerId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::{
    Blob, Command as Packages, MediaType, NewFile, PackageId, Reason, RelativePath, Retention, Sha256,
};
use plimsoll_ledger_domain::{Decision, Event, Refusal, Row, Sequence, State, decide};
use plimsoll_ledger_wire::peer::{
    Answer, Decided, Question, decode_answer, decode_question, encode_answer, encode_question,
};
use plimsoll_ledger_wire::record;
use plimsoll_ledger_wire::record::RecordedEvent;

use super::ledger::{PACKAGE, command, content};
use super::{expect_frame, expect_record};

const NOW: u64 = 1_776_881_051_000_000_000;

fn create(id: PackageId) -> Packages {
    Packages::Create { id, content: content(), expires_at: Some(UnixNanos::new(NOW + 1)) }
}

fn program() -> NewFile {
    NewFile {
        path: RelativePath::parse("bin/run").unwrap(),
        media_type: MediaType::parse("text/x-shellscript").unwrap(),
        is_executable: true,
        blob: Blob { digest: Digest::of(b"text"), sha256: Sha256::new([7; 32]), size: 4 },
    }
}

/// Carries a command out. Returns its event.
fn fold(state: &mut State, body: Packages) -> Event {
    fold_at(state, body, NOW)
}

fn fold_at(state: &mut State, body: Packages, now: u64) -> Event {
    let events =
        state.rows().find_map(|row| if let Row::StreamHead(tally) = row { Some(tally.last.number()) } else { None });
    let command = command(110 + u128::from(events.unwrap_or(0)), body);
    let Ok(Decision::Event(event)) = decide(state, &command, UnixNanos::new(now)) else { panic!() };
    state.fold(&event);
    state.check();
    event
}

/// The event of a command, and the command itself, as they are written since this version.
fn expect_new(name: &str, state: &mut State, body: &Packages) {
    let asked = command(1, body.clone());
    let question = Question::Commands { ledger: LedgerId::new(7), commands: vec![asked] };
    let bytes = encode_question(&question);
    expect_frame(7, &format!("ledger-asks-{name}"), &question, &bytes, decode_question);
    let event = fold(state, body.clone());
    let recorded = RecordedEvent::from(&event);
    assert_eq!(recorded.event().unwrap(), event, "{name}");
    let bytes = record::encode_event(&recorded);
    expect_record(&format!("ledger/event-{name}"), &recorded, &bytes, |bytes| record::decode_event(bytes).unwrap());
}

fn expect_row(name: &str, state: &State, is_it: impl Fn(&Row) -> bool) {
    let row = state.rows().find(|row| is_it(row)).unwrap();
    let bytes = record::encode_row(row);
    expect_record(&format!("ledger/row-{name}"), row, &bytes, |bytes| record::decode_row(bytes).unwrap());
}

#[test]
fn golden_endings() {
    let mut state = State::default();
    fold(&mut state, create(PACKAGE));
    fold(&mut state, Packages::AddFile { package: PACKAGE, file: program(), kept_since: Sequence::new(3) });
    let (later, reason) = (UnixNanos::new(NOW + 2), Reason::parse("an audit").unwrap());
    let change = |change| Packages::ChangeRetention { package: PACKAGE, change };
    fold_at(&mut state, change(Retention::Expired { files_until: later }), later.get());
    expect_new("package-restored", &mut state, &change(Retention::Restored { expires_at: later, reason }));
    expect_new("package-deleted", &mut state, &Packages::Delete(PACKAGE));
    expect_row("package-deleted", &state, |row| matches!(row, Row::DeletedPackage(_)));
    let held = Answer::Decided(vec![Decided::Refused { refusal: Refusal::Held, index: 9 }]);
    expect_frame(7, "ledger-answers-refused-held", &held, &encode_answer(&held), decode_answer);
    let unreadable = Answer::Decided(vec![Decided::Unreadable]);
    expect_frame(7, "ledger-answers-unreadable", &unreadable, &encode_answer(&unreadable), decode_answer);
}

#[test]
fn golden_programs() {
    let mut state = State::default();
    fold(&mut state, create(PACKAGE));
    let add = Packages::AddFile { package: PACKAGE, file: program(), kept_since: Sequence::new(3) };
    expect_new("program-ingested", &mut state, &add);
    expect_row("program", &state, |row| matches!(row, Row::File(_)));
}
