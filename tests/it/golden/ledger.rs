//! What the ledger keeps and sends, as a small story makes it.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, LedgerId, NodeId, SeatId, TenantId};
use plimsoll_domain::projection::Fingerprint;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{
    Command as Directives, DirectiveId, PullRequestUrl, Report, RepositoryId, WriteDraft,
};
use plimsoll_ledger_domain::packages::{
    Blob, Command as Packages, Content, CreateDraft, FileId, Manifest, MediaType, NewFile, PackageId, Reason,
    RelativePath, Retention, Sha256, Texts, UploadCommand, UploadId,
};
use plimsoll_ledger_domain::{
    Command, CommandBody, CommandId, Decision, Event, Expected, IdempotencyKey, Refusal, Row, Sequence, State, Version,
    decide,
};
use plimsoll_ledger_wire::blobs::{
    BlobCopy, BlobPart, CopyProgress, OfferedBlob, WantedBlob, decode_blob_copy, decode_copy_progress,
    decode_kept_since, decode_offered_blob, decode_wanted_blob, encode_blob_copy, encode_copy_progress,
    encode_kept_since, encode_offered_blob, encode_wanted_blob,
};
use plimsoll_ledger_wire::canonical::Value;
use plimsoll_ledger_wire::peer::{
    Answer, Decided, Question, Reached, decode_answer, decode_question, encode_answer, encode_question,
};
use plimsoll_ledger_wire::record;
use plimsoll_ledger_wire::record::{
    Ballot, Entry, FormerLedger, LogBody, LogEntry, LogPlace, RecordedEvent, Seats, StoredApplied, StoredSeat, TextPart,
};

use super::{expect_frame, expect_record};

const URL: &str = "https://forge.example/acme/web/pull/7";

fn acme() -> TenantId {
    TenantId::parse("acme").unwrap()
}

pub(super) fn command(number: u128, body: impl Into<CommandBody>) -> Command {
    let id = match number {
        2 => CommandId::Given(IdempotencyKey::parse("k-2").unwrap()),
        number => CommandId::Drawn(number),
    };
    Command { tenant: acme(), actor: Actor::parse("ci").unwrap(), id, body: body.into() }
}

fn put(id: &str, goal: &str, url: Option<&str>, expected: Expected) -> Directives {
    let some = |text: &str| Some(Some(text.to_owned()));
    let draft = WriteDraft {
        title: some("Log in with a passkey"),
        goal: some(goal),
        pr_url: url.and_then(some),
        pr_branch: url.and_then(|_| some("passkeys")),
    };
    Directives::Put { id: directive(id), content: draft.into_content().unwrap(), expected }
}

fn directive(id: &str) -> DirectiveId {
    DirectiveId::parse(id).unwrap()
}

/// When the package of the story has expired.
const LATER: u64 = 1_777_485_851_000_000_001;

pub(super) const PACKAGE: PackageId = PackageId::new(0x7c1e_9a53_0d2f_6f6f);

/// What the packages of the story are.
pub(super) fn content() -> Content {
    let draft = CreateDraft {
        name: Some("site".into()),
        producer: Some("ci".into()),
        subject: Some("acme/web@4f1c2e9".into()),
        retention_class: Some("transient".into()),
        metadata: Some([("branch".into(), "main".into())].into()),
    };
    draft.into_content().unwrap()
}

/// A package that is made, filled and closed: once with its manifest in the event, and once without.
fn package() -> impl Iterator<Item = (&'static str, CommandBody)> {
    let content = content();
    let expires_at = Some(UnixNanos::new(1_777_485_851_000_000_000));
    let bytes = b"text";
    let file = NewFile {
        path: RelativePath::parse("Docs/index.html").unwrap(),
        media_type: MediaType::parse("text/html").unwrap(),
        is_executable: false,
        blob: Blob { digest: Digest::of(bytes), sha256: Sha256::new([7; 32]), size: 4 },
    };
    let whole =
        Value::map([("manifest_version", Some(Value::Integer(1))), ("files", Some(Value::List(Vec::new())))]).to_cbor();
    let short = Manifest { digest: Digest::of(&whole), size: whole.len() as u64, whole: Some(whole.into()) };
    let long = Manifest { digest: Digest::of(b"a long one"), size: 1 << 20, whole: None };
    let provenance = Texts::parse([("run".to_owned(), "7".to_owned())].into()).unwrap();
    let closed = |id, version, provenance, manifest| Packages::Finalize {
        package: id,
        provenance,
        version: Version::new(version),
        manifest,
    };
    let other = PackageId::new(8);
    let change = |package, change| Packages::ChangeRetention { package, change };
    let (later, reason) = (UnixNanos::new(LATER), Reason::parse("an audit").unwrap());
    let path = file.path.clone();
    let (upload, open) = (UploadId::new(0x91b7_d2c0_4e6a_3f58), UploadId::new(9));
    let became = FileId { package: PACKAGE, event: Sequence::new(8) };
    let blob = file.blob;
    let part = |upload| {
        let kept_since = Sequence::new(3);
        Packages::Upload(UploadCommand::AddPart { upload, offset: 0, blob, expires_at: later, kept_since })
    };
    [
        ("package-created", Packages::Create { id: PACKAGE, content: content.clone(), expires_at }),
        ("file-ingested", Packages::AddFile { package: PACKAGE, file, kept_since: Sequence::new(3) }),
        ("package-finalized", closed(PACKAGE, 2, provenance, long)),
        ("package-for-ever", Packages::Create { id: other, content, expires_at: None }),
        ("package-with-manifest", closed(other, 1, Texts::default(), short)),
        ("retention-extended", change(PACKAGE, Retention::Extended { expires_at: later, reason: reason.clone() })),
        ("retention-held", change(PACKAGE, Retention::Held(reason))),
        ("retention-released", change(PACKAGE, Retention::Released)),
        ("upload-begun", Packages::Upload(UploadCommand::Begin { id: upload, length: Some(8), expires_at: later })),
        ("upload-continued", part(upload)),
        ("upload-ended", Packages::Upload(UploadCommand::End { upload, file: Some(became), expires_at: later })),
        ("parts-dropped", Packages::Upload(UploadCommand::DropParts { upload, parts: vec![0] })),
        ("upload-without-length", Packages::Upload(UploadCommand::Begin { id: open, length: None, expires_at: later })),
        ("upload-with-bytes", part(open)),
        ("package-expired", change(PACKAGE, Retention::Expired { files_until: later })),
        ("files-dropped", Packages::DropFiles { package: PACKAGE, paths: [path].into() }),
    ]
    .map(|(name, body)| (name, body.into()))
    .into_iter()
}

/// All kinds of events, and what they lead to.
fn story() -> (State, Vec<(&'static str, Event)>) {
    let url = PullRequestUrl::parse(URL).unwrap();
    let merged = Directives::ReportPullRequest { url, state: "merged".parse().unwrap() };
    let directives = [
        ("written", put("login", "People log in without a password.\n", None, Expected::Absent)),
        ("found-done", put("login", "People log in without a password.\n", None, Expected::Unsaid)),
        ("frozen", put("login", "With a passkey.\n", Some(URL), Expected::OneOf(vec![Version::new(1)]))),
        ("long", put("long", &"0123456789abcdef".repeat(4_096), None, Expected::Unsaid)),
        ("reported", merged),
        ("retired", Directives::Retire { id: directive("login"), expected: Expected::Present }),
    ];
    let chapters = directives.map(|(name, body)| (name, CommandBody::from(body))).into_iter().chain(package());
    let mut state = State::default();
    let mut events = Vec::new();
    for ((name, body), number) in chapters.zip(1..) {
        let is_late = matches!(name, "package-expired" | "files-dropped");
        let now = if is_late { LATER } else { 1_776_881_051_000_000_000 + u64::try_from(number).unwrap() };
        let now = UnixNanos::new(now);
        let Ok(Decision::Event(event)) = decide(&state, &command(number, body), now) else { panic!("{name}") };
        state.fold(&event);
        events.push((name, event));
    }
    state.check();
    (state, events)
}

#[test]
fn golden_events_and_rows_of_the_ledger() {
    let (state, events) = story();
    for (name, event) in &events {
        let recorded = RecordedEvent::from(event);
        assert_eq!(recorded.event().unwrap(), *event, "{name}");
        let bytes = record::encode_event(&recorded);
        expect_record(&format!("ledger/event-{name}"), &recorded, &bytes, |bytes| record::decode_event(bytes).unwrap());
    }
    for (row, number) in state.rows().zip(1..) {
        let bytes = record::encode_row(row);
        expect_record(&format!("ledger/row-{number}"), row, &bytes, |bytes| record::decode_row(bytes).unwrap());
    }
}

/// The region is one more field of the payload, which a reader that does not know it skips.
#[test]
fn golden_event_with_its_region() {
    let region = plimsoll_domain::id::Region::parse("eu").unwrap();
    let (_, events) = story();
    for (name, event) in &events {
        let recorded = RecordedEvent::new(event, Some(&region));
        assert_eq!(recorded.event().unwrap(), *event, "{name}");
        let is_manifest = recorded.kind.event_type == "v1.package.finalized";
        assert_eq!(recorded.region().as_ref(), (!is_manifest).then_some(&region), "{name}");
    }
    let recorded = RecordedEvent::new(&events[0].1, Some(&region));
    expect_record("ledger/event-with-region", &recorded, &record::encode_event(&recorded), |bytes| {
        record::decode_event(bytes).unwrap()
    });
}

/// What a forge tells of a pull request.
fn recorded(state: &str, seconds: u64) -> Command {
    command(
        seconds.into(),
        Directives::RecordPullRequest(Report {
            url: PullRequestUrl::parse(URL).unwrap(),
            state: state.parse().unwrap(),
            updated_at: Some(UnixNanos::new((1_776_881_051 + seconds) * 1_000_000_000)),
            repository: Some(RepositoryId::new(4_711)),
        }),
    )
}

#[test]
fn golden_events_and_rows_of_pull_requests_reported_by_a_forge() {
    let mut state = State::default();
    for (name, command) in [("reported-by-forge", recorded("open", 10)), ("seen", recorded("open", 11))] {
        let Ok(Decision::Event(event)) = decide(&state, &command, UnixNanos::new(LATER)) else { panic!("{name}") };
        state.fold(&event);
        let recorded = RecordedEvent::from(&event);
        assert_eq!(recorded.event().unwrap(), event, "{name}");
        let bytes = record::encode_event(&recorded);
        expect_record(&format!("ledger/event-{name}"), &recorded, &bytes, |bytes| record::decode_event(bytes).unwrap());
    }
    state.check();
    for row in state.rows() {
        let name = match row {
            Row::PullRequest(_) => "seen-pull-request",
            Row::Unnamed(_) => "unnamed",
            Row::UnnamedPullRequest(..) => "unnamed-pull-request",
            Row::Repository(_) => "repository",
            _ => continue,
        };
        let bytes = record::encode_row(row);
        expect_record(&format!("ledger/row-{name}"), row, &bytes, |bytes| record::decode_row(bytes).unwrap());
    }
}

#[test]
fn golden_commands_of_version_7() {
    let question = Question::Commands { ledger: SEAT.ledger, commands: vec![recorded("merged", 10)] };
    expect_frame(7, "ledger-asks-command-record", &question, &encode_question(&question), decode_question);
}

fn place(index: u64) -> LogPlace {
    LogPlace { term: 3, leader: SeatId::new(0x00c0_ffee_00c0_ffee), index }
}

fn seats() -> Seats {
    let [one, two] = [1, 2].map(SeatId::new);
    Seats { voters: vec![vec![one], vec![one, two]], nodes: vec![(one, NodeId::new(70_000)), (two, NodeId::new(7))] }
}

fn text_part() -> TextPart {
    TextPart { tenant: acme(), text: Digest::of(b"a long text"), offset: 131_072, bytes: b"a part of it".to_vec() }
}

fn log_entries() -> Vec<LogEntry> {
    let events = story().1.iter().take(2).map(|(_, event)| (acme(), RecordedEvent::from(event))).collect();
    let entry = |entry: &Entry| LogBody::Entry(record::encode_entry(entry));
    let bodies =
        [LogBody::Blank, LogBody::Seats(seats()), entry(&Entry::Events(events)), entry(&Entry::Text(text_part()))];
    bodies.into_iter().zip(70_000..).map(|(body, index)| LogEntry { place: place(index), body }).collect()
}

const BALLOT: Ballot = Ballot { term: 3, candidate: SeatId::new(1), is_elected: true };
const SEAT: StoredSeat = StoredSeat { ledger: LedgerId::new(0x00c0_ffee_00c0_ffee), seat: SeatId::new(1) };

#[test]
fn golden_log_of_the_ledger() {
    for (name, entry) in ["blank", "seats", "events", "text"].into_iter().zip(log_entries()) {
        let bytes = record::encode_log_entry(&entry);
        expect_record(&format!("ledger/log-{name}"), &entry, &bytes, |bytes| record::decode_log_entry(bytes).unwrap());
        if let LogBody::Entry(bytes) = &entry.body {
            assert_eq!(record::encode_entry(&record::decode_entry(bytes).unwrap()), *bytes);
        }
    }
    expect_record("ledger/ballot", &BALLOT, &record::encode_ballot(&BALLOT), |bytes| {
        record::decode_ballot(bytes).unwrap()
    });
    expect_record("ledger/seat", &SEAT, &record::encode_seat(&SEAT), |bytes| record::decode_seat(bytes).unwrap());
    let bytes = record::encode_log_place(&place(7));
    expect_record("ledger/place", &place(7), &bytes, |bytes| record::decode_log_place(bytes).unwrap());
    let former = [
        FormerLedger { ledger: LedgerId::new(5), last: Some(place(8)) },
        FormerLedger { ledger: LedgerId::new(6), last: None },
    ];
    let bytes = record::encode_former(&former);
    expect_record("ledger/former", &former.to_vec(), &bytes, |bytes| record::decode_former(bytes).unwrap());
    let state = Fingerprint { sum: u128::MAX / 3, count: 848 };
    let applied =
        StoredApplied { place: Some(place(9)), seats: seats(), seats_by: Some(place(7)), events: 70_000, state };
    let bytes = record::encode_applied(&applied);
    expect_record("ledger/applied", &applied, &bytes, |bytes| record::decode_applied(bytes).unwrap());
}

fn of_package(name: &str) -> Command {
    command(1, package().find(|(known, _)| *known == name).unwrap().1)
}

#[test]
fn golden_blob_requests_and_responses() {
    let wanted = WantedBlob { tenant: acme(), digest: Digest::of(b"text") };
    expect_frame(6, "blob-wanted", &wanted, &encode_wanted_blob(&wanted), decode_wanted_blob);
    let offered = OfferedBlob { tenant: acme(), digest: Digest::of(b"text"), size: 4 };
    expect_frame(6, "blob-offered", &offered, &encode_offered_blob(&offered), decode_offered_blob);
    let kept_since = Sequence::new(848);
    expect_frame(6, "blob-kept", &kept_since, &encode_kept_since(kept_since), decode_kept_since);
    let parts = [b"te", b"xt"].map(|part| BlobPart { digest: Digest::of(part), size: 2 });
    let copy = BlobCopy { blob: offered, parts: parts.into() };
    expect_frame(20, "blob-copy", &copy, &encode_blob_copy(&copy), decode_blob_copy);
    for (name, progress) in [
        ("copy-received", CopyProgress::Received),
        ("copy-joining", CopyProgress::Joining),
        ("copy-wanted", CopyProgress::Wanted { from: 2, to: 4 }),
        ("copy-kept", CopyProgress::Kept { since: 848 }),
        ("copy-failed", CopyProgress::Failed),
    ] {
        expect_frame(20, name, &progress, &encode_copy_progress(progress), decode_copy_progress);
    }
}

#[test]
fn golden_ledger_requests() {
    let (to, ledger) = (SEAT, SEAT.ledger);
    let tenants = vec![(acme(), Sequence::new(6))];
    let reached = Reached { place: place(9), seats: seats(), seats_by: Some(place(7)), tenants };
    let report = command(2, put("login", "With a passkey.\n", Some(URL), Expected::Unsaid));
    let retire =
        command(1, Directives::Retire { id: directive("login"), expected: Expected::OneOf(vec![Version::new(3)]) });
    let append =
        Question::Append { to, ballot: BALLOT, previous: Some(place(69_999)), entries: log_entries(), committed: None };
    for (name, question) in [
        ("standing", Question::Standing),
        ("accept", Question::Accept(ledger)),
        ("join", Question::Join { ledger, seat: to.seat }),
        ("vote", Question::Vote { to, ballot: BALLOT, last: Some(place(9)) }),
        ("append", append),
        ("catch-up", Question::CatchUp { to, ballot: BALLOT, reached }),
        ("events", Question::Events { ledger, tenant: acme(), after: Sequence::new(6) }),
        ("texts", Question::Texts { ledger, tenant: acme(), after: Some(text_part().text) }),
        ("text", Question::Text { ledger, tenant: acme(), text: text_part().text }),
        ("command-put", Question::Commands { ledger, commands: vec![report] }),
        ("command-retire", Question::Commands { ledger, commands: vec![retire] }),
        ("command-package", Question::Commands { ledger, commands: vec![of_package("package-created")] }),
        ("command-file", Question::Commands { ledger, commands: vec![of_package("file-ingested")] }),
        ("command-retention", Question::Commands { ledger, commands: vec![of_package("retention-extended")] }),
        ("command-upload", Question::Commands { ledger, commands: vec![of_package("upload-begun")] }),
        ("command-part", Question::Commands { ledger, commands: vec![of_package("upload-continued")] }),
        ("command-drop-files", Question::Commands { ledger, commands: vec![of_package("files-dropped")] }),
        ("command-finalize", Question::Commands { ledger, commands: vec![of_package("package-with-manifest")] }),
        ("read-from", Question::ReadFrom(ledger)),
        ("tenants", Question::Tenants(ledger)),
    ] {
        expect_frame(6, &format!("ledger-asks-{name}"), &question, &encode_question(&question), decode_question);
    }
    for (name, question) in [
        ("may-lead", Question::MayLead(ledger)),
        ("hand-over", Question::HandOver { to, ballot: BALLOT, last: Some(place(9)) }),
        ("rolled-back", Question::RolledBack(to)),
    ] {
        expect_frame(18, &format!("ledger-asks-{name}"), &question, &encode_question(&question), decode_question);
    }
}

#[test]
fn golden_ledger_responses() {
    let events = story().1.iter().map(|(_, event)| RecordedEvent::from(event)).take(2).collect();
    let present = Version::new(3);
    let refused = |refusal| Answer::Decided(vec![Decided::Refused { refusal, index: 9 }]);
    for (name, answer) in [
        (
            "standing",
            Answer::Standing {
                seat: Some(SEAT),
                leader: Some(NodeId::new(7)),
                former: vec![FormerLedger { ledger: LedgerId::new(5), last: Some(place(8)) }],
                last: Some(place(10)),
                applied: 9,
                events: 6,
                digest: u128::MAX / 3,
                fold_version: 1,
            },
        ),
        ("yes", Answer::Yes),
        ("tenants", Answer::Tenants(vec![(acme(), Sequence::new(6))])),
        ("no", Answer::No),
        ("elsewhere", Answer::Elsewhere(Some(NodeId::new(7)))),
        ("vote", Answer::Vote { ballot: BALLOT, is_granted: true, last: None }),
        ("appended", Answer::Appended(None)),
        ("appended-in-part", Answer::Appended(Some(Some(place(9))))),
        ("conflict", Answer::Conflict),
        ("outvoted", Answer::Outvoted(BALLOT)),
        ("events", Answer::Events { texts: vec![text_part()], events }),
        ("texts", Answer::Texts(vec![text_part().text])),
        ("done", Answer::Decided(vec![Decided::Done { by: Sequence::new(6), index: 9 }])),
        ("not-taken", Answer::Decided(vec![Decided::NotTaken])),
        ("unknown", Answer::Decided(vec![Decided::Unknown])),
        ("refused-key-reused", refused(Refusal::KeyReused)),
        ("refused-not-there", refused(Refusal::NotThere)),
        ("refused-retired", refused(Refusal::Retired)),
        ("refused-other-version", refused(Refusal::OtherVersion { present })),
        ("refused-unconditional", refused(Refusal::Unconditional { present })),
        ("refused-merged", refused(Refusal::Merged)),
        ("refused-full", refused(Refusal::PullRequestFull)),
        ("refused-finalized", refused(Refusal::Finalized { manifest: Digest::of(b"manifest") })),
        ("refused-duplicate-path", refused(Refusal::DuplicatePath)),
        ("refused-id-taken", refused(Refusal::IdTaken)),
        ("refused-other-offset", refused(Refusal::OtherOffset { present: 4 })),
        ("index", Answer::Index(70_000)),
    ] {
        expect_frame(6, &format!("ledger-answers-{name}"), &answer, &encode_answer(&answer), decode_answer);
    }
}
