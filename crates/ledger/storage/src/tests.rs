use std::sync::Arc;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, LedgerId, NodeId, SeatId, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{self, Content, DirectiveId, PullRequestState, PullRequestUrl};
use plimsoll_ledger_domain::{
    Applied, Command, CommandBody, CommandId, Decision, Draft, Expected, RevisionNumber, Sequence, Text, decide,
};
use plimsoll_ledger_wire::record::{
    Ballot, Entry, FormerLedger, LogBody, LogEntry, LogPlace, RecordedEvent, Seats, StoredApplied, StoredSeat,
    TextPart, encode_entry, encode_log_place,
};
use plimsoll_storage::engine::fjall::Fjall;
use plimsoll_storage::engine::memory::Memory;
use plimsoll_storage::engine::redb::Redb;
use plimsoll_storage::engine::{Batch, Engine, EngineOptions, Plane, Table};
use tempfile::TempDir;

use super::*;

const OPTIONS: EngineOptions = EngineOptions { cache_bytes: 1 << 20 };

pub(super) fn tenant(name: &str) -> TenantId {
    TenantId::parse(name).unwrap()
}

fn spec(number: u64) -> DirectiveId {
    DirectiveId::parse(format!("spec-{number}")).unwrap()
}

fn place(index: u64) -> LogPlace {
    LogPlace { term: 1, leader: SeatId::new(7), index }
}

pub(super) fn entry(index: u64, entry: &Entry) -> LogEntry {
    LogEntry { place: place(index), body: LogBody::Entry(encode_entry(entry)) }
}

fn put(tenant: &TenantId, id: u64, goal: &str, pull_request: Option<u64>) -> Command {
    let url = |number| PullRequestUrl::parse(&format!("https://github.com/acme/web/pull/{number}")).unwrap();
    let content = Content { title: None, goal: goal.into(), pull_request: pull_request.map(url), branch: None };
    Command {
        tenant: tenant.clone(),
        actor: Actor::parse("ci").unwrap(),
        id: CommandId::Drawn(u128::from(id) << 64 | goal.len() as u128),
        body: CommandBody::Directives(directives::Command::Put { id: spec(id), content, expected: Expected::Unsaid }),
    }
}

/// The events of commands of one tenant, decided one after another.
pub(super) fn decided(ledger: &Ledger, commands: &[Command]) -> Vec<(TenantId, RecordedEvent)> {
    let state = ledger.tenant(&commands[0].tenant);
    let mut draft = Draft::over(&state);
    let mut events = Vec::new();
    for command in commands {
        match decide(&draft, command, UnixNanos::new(events.len() as u64)).unwrap() {
            Decision::Event(event) => {
                assert_eq!(draft.apply(&event).unwrap(), Applied::Folded);
                events.push((command.tenant.clone(), RecordedEvent::from(&event)));
            }
            other => panic!("{other:?}"),
        }
    }
    events
}

fn read<'a>(events: impl IntoIterator<Item = &'a RecordedEvent>) -> Vec<ReadEvent> {
    events.into_iter().map(|event| ReadEvent::read(event).unwrap()).collect()
}

fn check(ledger: &Ledger) {
    let applied = ledger.applied().unwrap();
    let (mut events, mut state) = (0, plimsoll_domain::projection::Fingerprint::default());
    for (tenant, stream_head) in ledger.stream_heads().unwrap() {
        let verified = ledger.fold_again(&tenant, stream_head.last).unwrap();
        events += verified.events;
        state = state.and(verified.folded);
    }
    assert_eq!((applied.events, applied.state), (events, state));
}

/// On each engine that a ledger may have, and after it was opened again.
fn on_all(test: impl Fn(&dyn Fn() -> Arc<dyn Engine>)) {
    let memory = Memory::new();
    test(&|| Arc::new(memory.clone()));
    let root = TempDir::new().unwrap();
    let (redb, fjall) = (root.path().join("redb"), root.path().join("fjall"));
    test(&|| Arc::new(Redb::open_for(Plane::Ledger, &redb, OPTIONS).unwrap()));
    test(&|| Arc::new(Fjall::open_for(Plane::Ledger, &fjall, OPTIONS).unwrap()));
}

#[test]
fn log_vote_and_applied_state_survive_reopening() {
    on_all(|open| {
        let ballot = Ballot { term: 3, candidate: SeatId::new(7), is_elected: true };
        let seats = Seats { voters: vec![vec![SeatId::new(7)]], nodes: vec![(SeatId::new(7), NodeId::new(1))] };
        let mut writer = LedgerWriter::open(open()).unwrap();
        assert_eq!(writer.ledger().seat().unwrap(), None);
        writer.take_seat(LedgerId::new(1), SeatId::new(7)).unwrap();
        let events =
            decided(writer.ledger(), &[put(&tenant("acme"), 1, "a", Some(7)), put(&tenant("acme"), 2, "b", None)]);
        let entries = [
            LogEntry { place: place(1), body: LogBody::Seats(seats.clone()) },
            LogEntry { place: place(2), body: LogBody::Blank },
            entry(3, &Entry::Events(events)),
        ];
        writer.append(&entries).unwrap();
        writer.vote(&ballot).unwrap();
        let outcomes = writer.apply(&entries).unwrap();
        assert_eq!(outcomes, [vec![], vec![], vec![Applied::Folded; 2]]);
        writer.sync().unwrap();
        let applied = writer.applied().clone();
        drop(writer);

        let ledger = Ledger::open(open()).unwrap();
        assert_eq!(ledger.seat().unwrap().unwrap().seat, SeatId::new(7));
        assert_eq!(ledger.ballot().unwrap(), Some(ballot));
        assert_eq!(ledger.log_ends().unwrap(), LogEnds { purged: None, last: Some(place(3)) });
        assert_eq!(ledger.log_entries(1, 4, usize::MAX).unwrap(), entries);
        assert_eq!(ledger.log_entries(1, 4, 0).unwrap(), entries[..1], "one entry at least");
        assert_eq!(ledger.applied().unwrap(), applied);
        assert_eq!((applied.place, applied.seats, applied.events), (Some(place(3)), seats, 2));
        check(&ledger);
    });
}

/// As where a node fetches events while others are decided. Nothing that follows may take them for lost.
#[test]
fn a_page_of_events_may_end_within_an_entry() {
    let mut from_log = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let mut fetched = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let acme = tenant("acme");
    for (round, known) in (0..).zip([2, 0, 3]) {
        let commands: Vec<Command> = (0..3).map(|number| put(&acme, round * 3 + number, "text", None)).collect();
        let events = decided(from_log.ledger(), &commands);
        let log = [entry(round + 1, &Entry::Events(events.clone()))];
        assert_eq!(from_log.apply(&log).unwrap(), [vec![Applied::Folded; 3]]);
        fetched.import_events(&acme, &[], read(events[..known].iter().map(|(_, event)| event))).unwrap();
        let mut outcome = vec![Applied::Known; known];
        outcome.resize(3, Applied::Folded);
        assert_eq!(fetched.apply(&log).unwrap(), [outcome]);
        assert_eq!(fetched.applied(), from_log.applied());
    }
    check(fetched.ledger());
}

#[test]
fn verify_detects_a_state_that_differs_from_its_events() {
    let mut writer = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let acme = tenant("acme");
    let events = decided(writer.ledger(), &[put(&acme, 1, "a", Some(7)), put(&acme, 2, "b", None)]);
    writer.apply(&[entry(1, &Entry::Events(events))]).unwrap();
    let found = writer.ledger().verify(writer.moment().unwrap()).unwrap();
    assert_eq!((found.events, found.kept), (2, found.folded));
    writer.applied.state.sum += 1;
    writer.apply(&[LogEntry { place: place(2), body: LogBody::Blank }]).unwrap();
    let found = writer.ledger().verify(writer.moment().unwrap()).unwrap();
    assert_ne!(found.kept, found.folded);
}

#[test]
fn a_replica_keeps_all_its_events_under_a_new_ledger_id() {
    on_all(|open| {
        let mut writer = LedgerWriter::open(open()).unwrap();
        let (old, new, node) =
            (StoredSeat { ledger: LedgerId::new(1), seat: SeatId::new(7) }, SeatId::new(8), NodeId::new(3));
        writer.begin(old.ledger, old.seat, node).unwrap();
        let acme = tenant("acme");
        let events = decided(writer.ledger(), &[put(&acme, 1, "a", None), put(&acme, 2, "b", None)]);
        let log: Vec<LogEntry> =
            (1..).zip(events).map(|(index, event)| entry(index, &Entry::Events(vec![event]))).collect();
        writer.append(&log).unwrap();
        writer.apply(&log[..1]).unwrap();
        writer.begin_again(LedgerId::new(2), new, node).unwrap();
        drop(writer);
        let mut writer = LedgerWriter::open(open()).unwrap();
        let ledger = writer.ledger().clone();
        assert_eq!(ledger.seat().unwrap(), Some(StoredSeat { ledger: LedgerId::new(2), seat: new }));
        let former = |number, term, index| FormerLedger {
            ledger: LedgerId::new(number),
            last: Some(LogPlace { term, leader: SeatId::new(7), index }),
        };
        assert_eq!((ledger.former().unwrap(), ledger.applied().unwrap().events), (vec![former(1, 1, 2)], 2));
        assert!(ledger.log_entries(0, 99, usize::MAX).unwrap().is_empty(), "a joining node has to fetch the events");
        check(&ledger);

        // Restore a backup of a ledger that had no other replica.
        writer.renew_seat(SeatId::new(9), LedgerId::new(3)).unwrap();
        assert_eq!(ledger.seat().unwrap(), Some(StoredSeat { ledger: LedgerId::new(3), seat: SeatId::new(9) }));
        writer.clear().unwrap();
        assert_eq!((ledger.seat().unwrap(), ledger.applied().unwrap()), (None, StoredApplied::default()));
        assert!(ledger.stream_heads().unwrap().is_empty());
    });
}

/// A seat without a log would wait for a log that no node has.
#[test]
fn a_ledger_begins_with_its_first_seat_in_the_log() {
    on_all(|open| {
        let mut writer = LedgerWriter::open(open()).unwrap();
        writer.begin(LedgerId::new(1), SeatId::new(7), NodeId::new(9)).unwrap();
        drop(writer);
        let ledger = Ledger::open(open()).unwrap();
        assert_eq!(ledger.seat().unwrap(), Some(StoredSeat { ledger: LedgerId::new(1), seat: SeatId::new(7) }));
        let only = Seats { voters: vec![vec![SeatId::new(7)]], nodes: vec![(SeatId::new(7), NodeId::new(9))] };
        let first = LogEntry { place: LogPlace::FIRST, body: LogBody::Seats(only) };
        assert_eq!(ledger.log_entries(0, 9, usize::MAX).unwrap(), [first]);
    });
}

#[test]
fn the_log_is_cut_at_both_ends() {
    on_all(|open| {
        let mut writer = LedgerWriter::open(open()).unwrap();
        let blank = |index| LogEntry { place: place(index), body: LogBody::Blank };
        writer.append(&(1..=20).map(blank).collect::<Vec<_>>()).unwrap();
        writer.truncate(15).unwrap();
        writer.purge(place(5)).unwrap();
        let ledger = writer.ledger();
        assert_eq!(ledger.log_ends().unwrap(), LogEnds { purged: Some(place(5)), last: Some(place(14)) });
        let indexes = ledger.log_entries(0, 100, usize::MAX).unwrap().into_iter().map(|entry| entry.place.index);
        assert!(indexes.eq(6..15));
        writer.purge(place(14)).unwrap();
        assert_eq!(writer.ledger().log_ends().unwrap(), LogEnds { purged: Some(place(14)), last: Some(place(14)) });
    });
}

/// openraft refuses to start if the log ends before its purged part does.
#[test]
fn entries_that_a_crash_has_left_behind_in_a_purge_do_not_count() {
    on_all(|open| {
        let mut writer = LedgerWriter::open(open()).unwrap();
        let blank = |index| LogEntry { place: place(index), body: LogBody::Blank };
        writer.append(&(1..=9).map(blank).collect::<Vec<_>>()).unwrap();
        let mut first_step = Batch::default();
        first_step.put(Table::LedgerMeta, layout::PURGED.to_vec(), encode_log_place(&place(39)));
        writer.commit(first_step).unwrap();
        assert_eq!(writer.ledger().log_ends().unwrap(), LogEnds { purged: Some(place(39)), last: Some(place(39)) });

        writer.append(&[blank(40), blank(41)]).unwrap();
        assert_eq!(writer.ledger().log_ends().unwrap().last, Some(place(41)));
        writer.purge(place(40)).unwrap();
        assert_eq!(writer.ledger().log_entries(0, 100, usize::MAX).unwrap(), [blank(41)]);
    });
}

#[test]
fn applied_state_lost_in_a_crash_is_replayed_from_the_log() {
    let memory = Memory::new();
    let mut writer = LedgerWriter::open(Arc::new(memory.clone())).unwrap();
    let first = [entry(1, &Entry::Events(decided(writer.ledger(), &[put(&tenant("acme"), 1, "a", None)])))];
    writer.append(&first).unwrap();
    writer.sync().unwrap();
    writer.apply(&first).unwrap();
    let applied = writer.applied().clone();
    memory.crash();
    let mut writer = LedgerWriter::open(Arc::new(memory)).unwrap();
    assert_eq!(*writer.applied(), StoredApplied::default());
    writer.apply(&writer.ledger().log_entries(0, 9, usize::MAX).unwrap()).unwrap();
    assert_eq!(*writer.applied(), applied);
    check(writer.ledger());
}

/// Two nodes take themselves for the leader, and decide on the same state.
#[test]
fn an_event_that_was_decided_on_an_older_state_has_no_effect() {
    let mut writer = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let (acme, other) = (tenant("acme"), tenant("other"));
    let one = decided(writer.ledger(), &[put(&acme, 1, "one", None)]);
    let two = decided(writer.ledger(), &[put(&acme, 1, "three", None)]);
    let third = decided(writer.ledger(), &[put(&other, 1, "three", None)]);
    let entries = [entry(1, &Entry::Events(one)), entry(2, &Entry::Events([two, third].concat()))];
    let outcomes = writer.apply(&entries).unwrap();
    assert_eq!(outcomes, [vec![Applied::Folded], vec![Applied::Void, Applied::Folded]]);
    let directive = writer.ledger().directive(&acme, &spec(1)).unwrap().unwrap();
    assert_eq!(directive.goal, Text::Within("one".into()));
    assert_eq!(writer.applied().events, 2);
    check(writer.ledger());
}

/// The second event takes the number that is free again, but rests on the first one, which has no effect.
#[test]
fn an_event_that_depends_on_a_void_event_is_void_too() {
    let mut writer = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let acme = tenant("acme");
    let one = decided(writer.ledger(), &[put(&acme, 1, "one", None)]);
    let two = decided(writer.ledger(), &[put(&acme, 2, "two", None), put(&acme, 3, "three", None)]);
    let outcomes = writer.apply(&[entry(1, &Entry::Events(one)), entry(2, &Entry::Events(two))]).unwrap();
    assert_eq!(outcomes, [vec![Applied::Folded], vec![Applied::Void, Applied::Void]]);
    assert_eq!(writer.applied().events, 1);
    check(writer.ledger());
}

#[test]
fn an_event_of_a_newer_version_stops_the_entries_from_there_on() {
    let mut writer = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let mut events =
        decided(writer.ledger(), &[put(&tenant("acme"), 1, "a", None), put(&tenant("acme"), 2, "b", None)]);
    let mut last = events.split_off(1);
    last[0].1.kind.event_type = "v2.directive.written".to_owned();
    let entries = [entry(1, &Entry::Events(events)), entry(2, &Entry::Events(last)), entry(3, &Entry::Events(vec![]))];
    assert_eq!(writer.apply(&entries).unwrap().len(), 1);
    assert_eq!(writer.applied().place, Some(place(1)));
    LedgerWriter::check_known(&entries[0]).unwrap();
    assert!(LedgerWriter::check_known(&entries[1]).unwrap_err().is_newer());
}

#[test]
fn a_long_text_comes_in_parts_before_its_event() {
    let mut writer = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let goal: Arc<str> = "é".repeat(40_000).into();
    let (acme, digest) = (tenant("acme"), Digest::of(goal.as_bytes()));
    let events = decided(writer.ledger(), &[put(&acme, 1, &goal, Some(1))]);
    let text = Text::of(&goal);
    assert!(matches!(writer.ledger().text(&acme, &text), Err(LedgerError::Text(missing)) if missing == digest));
    let parts = goal.as_bytes().chunks(30_001).enumerate().map(|(number, bytes)| {
        let offset = number as u64 * 30_001;
        Entry::Text(TextPart { tenant: acme.clone(), text: digest, offset, bytes: bytes.to_vec() })
    });
    let entries: Vec<LogEntry> =
        parts.chain([Entry::Events(events)]).zip(1..).map(|(body, index)| entry(index, &body)).collect();
    let complete_parts =
        |writer: &LedgerWriter| writer.ledger().complete_text_parts(&acme, &digest).unwrap().map(|parts| parts.len());
    writer.apply(&entries[..2]).unwrap();
    assert_eq!(complete_parts(&writer), None);
    writer.apply(&entries[2..]).unwrap();
    assert_eq!(complete_parts(&writer), Some(3));
    let revision = writer.ledger().revision(&acme, &spec(1), RevisionNumber::new(1)).unwrap().unwrap();
    assert_eq!(writer.ledger().text(&acme, &revision.content).unwrap(), goal);
    assert!(writer.ledger().text(&tenant("other"), &text).is_err(), "texts are of one tenant");
}

#[test]
fn lists_continue_after_the_previous_page() {
    let mut writer = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let acme = tenant("acme");
    let commands: Vec<Command> = (1..=9).map(|number| put(&acme, number, "a", None)).collect();
    let events = decided(writer.ledger(), &commands);
    writer.apply(&[entry(1, &Entry::Events(events))]).unwrap();
    let ledger = writer.ledger();
    let (mut listed, mut before) = (Vec::new(), None);
    loop {
        let page = ledger.directives(&acme, before, 4).unwrap();
        listed.extend(page.directives.into_iter().map(|directive| directive.id));
        before = page.next;
        if before.is_none() {
            break;
        }
    }
    assert_eq!(listed, (1..=9).rev().map(spec).collect::<Vec<_>>());
    let page = ledger.events(&acme, Sequence::new(2), (4, usize::MAX), |event| event.sequence.number() != 4).unwrap();
    assert_eq!(page.up_to, Sequence::new(6));
    assert!(page.events.iter().map(|event| event.sequence.number()).eq([3, 5, 6]));
    assert_eq!(ledger.events(&acme, Sequence::new(9), (4, 0), |_| true).unwrap().up_to, Sequence::new(9));
    assert_eq!(ledger.events(&tenant("acm"), Sequence::default(), (4, 0), |_| true).unwrap().events, []);
}

#[test]
fn open_pull_requests_are_listed_by_the_start_of_their_addresses() {
    let mut writer = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let acme = tenant("acme");
    let url = |number: u64| PullRequestUrl::parse(&format!("https://github.com/acme/web/pull/{number}")).unwrap();
    let merged = directives::Command::ReportPullRequest { url: url(3), state: PullRequestState::Merged };
    let mut commands: Vec<Command> = (1..=5).map(|number| put(&acme, number, "a", Some(number))).collect();
    commands.push(Command {
        id: CommandId::Drawn(1),
        body: CommandBody::Directives(merged),
        ..put(&acme, 1, "unused", None)
    });
    let report = |url| directives::Report { url, state: PullRequestState::Open, updated_at: None, repository: None };
    commands.push(Command {
        id: CommandId::Drawn(2),
        body: CommandBody::Directives(directives::Command::RecordPullRequest(report(url(6)))),
        ..put(&acme, 1, "unused", None)
    });
    let events = decided(writer.ledger(), &commands);
    writer.apply(&[entry(1, &Entry::Events(events))]).unwrap();
    assert!(writer.ledger().pull_request(&acme, &url(6)).unwrap().is_some(), "no directive names it");
    let open = |start: &str, after: Option<&PullRequestUrl>, looked_at_max| {
        writer.ledger().open_pull_requests(&acme, start, after, looked_at_max).unwrap()
    };
    let first = open("https://github.com/", None, 3);
    assert_eq!((first.open, first.next), (vec![url(1), url(2)], Some(url(3))));
    let second = open("https://github.com/", Some(&url(3)), 3);
    assert_eq!((second.open, second.next), (vec![url(4), url(5)], None));
    assert_eq!(open("https://forge.example/", None, 3).open, []);
}

/// What a new node takes over page by page, while the log goes on.
#[test]
fn imported_events_are_not_applied_again_from_the_log() {
    let mut from = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let acme = tenant("acme");
    let entries: Vec<LogEntry> = (1..=6)
        .map(|number| {
            let entry = entry(number, &Entry::Events(decided(from.ledger(), &[put(&acme, number, "a", Some(1))])));
            from.apply(std::slice::from_ref(&entry)).unwrap();
            entry
        })
        .collect();
    let mut to = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let page = from.ledger().events(&acme, Sequence::default(), (4, usize::MAX), |_| true).unwrap();
    to.import_events(&acme, &[], read(&page.events)).unwrap();
    // The log is behind that: what is known is not folded twice.
    to.skip_to(StoredApplied { place: Some(place(2)), ..from.applied().clone() }).unwrap();
    to.apply(&entries[2..]).unwrap();
    assert_eq!(to.applied(), from.applied());
    check(to.ledger());
}

#[test]
fn an_event_is_found_by_its_time_and_its_subject() {
    let (acme, mut writer) = (tenant("acme"), LedgerWriter::open(Arc::new(Memory::new())).unwrap());
    let commands: Vec<Command> = (0..9).map(|id| put(&acme, id, "a", None)).collect();
    let mut events = decided(writer.ledger(), &commands);
    let time_of = |id: u64| UnixNanos::new(10 + id / 3 * 10);
    (0..).zip(&mut events).for_each(|(id, (_, event))| event.origin.created_at = time_of(id));
    let entries = [entry(1, &Entry::Events(events))];
    writer.append(&entries).unwrap();
    writer.apply(&entries).unwrap();
    for (id, time) in (0..9).flat_map(|id| (0..45).map(move |time| (id, UnixNanos::new(time)))) {
        let found = writer.ledger().event_at(&acme, time, spec(id).as_str()).unwrap();
        assert_eq!(
            found.map(|event| event.sequence.number()),
            (time == time_of(id)).then_some(id + 1),
            "{id} at {time}"
        );
    }
}
