mod endings;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_test_size::small_or_full;
use proptest::prelude::*;

use super::*;
use crate::rows::Rows as _;
use crate::{
    Command as Any, CommandBody, CommandId, Decision, EventBody, Key, Refusal, Row, Sequence, State, Version, decide,
};

/// A tenant's ledger. After each command its state is checked.
#[derive(Default)]
struct Ledger {
    state: State,
    events: Vec<Event>,
    commands: u128,
    now: u64,
}

impl Ledger {
    fn tell(&mut self, body: Command) -> Result<Event, Refusal> {
        self.commands += 1;
        let command = Any {
            tenant: TenantId::parse("acme").unwrap(),
            actor: Actor::parse("ci").unwrap(),
            id: CommandId::Drawn(self.commands),
            body: CommandBody::Packages(body),
        };
        let Ok(decision) = decide(&self.state, &command, UnixNanos::new(self.now));
        match decision {
            Decision::Event(event) => {
                self.state.fold(&event);
                self.state.check();
                let EventBody::Packages(event) = event.body else { panic!("another event: {event:?}") };
                self.events.push(event.clone());
                Ok(event)
            }
            Decision::Refused(refusal) => Err(refusal),
            Decision::Done { by } => Ok(self.events[usize::try_from(by.number()).unwrap() - 1].clone()),
        }
    }

    fn package(&self, id: PackageId) -> Package {
        match self.state.row(&Key::Package(id)) {
            Ok(Some(Row::Package(package))) => package,
            other => panic!("{other:?}"),
        }
    }

    fn finalize(&mut self, id: PackageId, version: Version) -> Result<Event, Refusal> {
        let manifest = Manifest { digest: Digest::of(b"manifest"), size: 8, whole: None };
        self.tell(Command::Finalize { package: id, provenance: Texts::default(), version, manifest })
    }
}

const PACKAGE: PackageId = PackageId::new(7);

fn create(id: PackageId) -> Command {
    let text = |text: &str| Some(text.to_owned());
    let draft = CreateDraft {
        name: text("site"),
        producer: text("ci"),
        subject: text("commit-1"),
        retention_class: text("transient"),
        metadata: Some([("branch".to_owned(), "main".to_owned())].into()),
    };
    Command::Create { id, content: draft.into_content().unwrap(), expires_at: Some(UnixNanos::new(10)) }
}

fn add(id: PackageId, path: &str, bytes: &[u8]) -> Command {
    let blob =
        Blob { digest: Digest::of(bytes), sha256: Sha256::new([bytes.len() as u8; 32]), size: bytes.len() as u64 };
    let media_type = MediaType::parse("text/plain").unwrap();
    let file = NewFile { path: RelativePath::parse(path).unwrap(), media_type, is_executable: false, blob };
    Command::AddFile { package: id, file, kept_since: Sequence::default() }
}

fn change(id: PackageId, change: Retention) -> Command {
    Command::ChangeRetention { package: id, change }
}

fn expire(id: PackageId) -> Command {
    change(id, Retention::Expired { files_until: UnixNanos::new(30) })
}

fn drop_files(id: PackageId, paths: &[&str]) -> Command {
    Command::DropFiles { package: id, paths: paths.iter().map(|path| RelativePath::parse(*path).unwrap()).collect() }
}

#[test]
fn a_package_is_filled_and_closed() {
    let mut ledger = Ledger::default();
    assert_eq!(ledger.tell(add(PACKAGE, "a", b"a")), Err(Refusal::NotThere));
    ledger.tell(create(PACKAGE)).unwrap();
    assert_eq!(ledger.tell(create(PACKAGE)), Err(Refusal::IdTaken));
    ledger.tell(add(PACKAGE, "a", b"a")).unwrap();
    ledger.tell(add(PACKAGE, "b/c", b"two")).unwrap();
    assert_eq!(ledger.finalize(PACKAGE, Version::new(2)), Err(Refusal::OtherVersion { present: Version::new(3) }));
    ledger.finalize(PACKAGE, Version::new(3)).unwrap();
    let package = ledger.package(PACKAGE);
    assert_eq!((package.files, package.bytes, package.changed_by.number()), (2, 4, 4));
    let closed = || Err(Refusal::Finalized { manifest: Digest::of(b"manifest") });
    assert_eq!(ledger.finalize(PACKAGE, package.version), closed());
    assert_eq!(ledger.tell(add(PACKAGE, "d", b"d")), closed());
}

#[test]
fn files_that_could_not_be_unpacked_side_by_side_are_refused() {
    let mut ledger = Ledger::default();
    ledger.tell(create(PACKAGE)).unwrap();
    ledger.tell(add(PACKAGE, "docs/Guide/intro.md", b"a")).unwrap();
    for (path, refusal) in [
        ("docs/Guide/intro.md", Refusal::DuplicatePath),
        ("Docs/guide/INTRO.md", Refusal::PathInOtherCase),
        ("docs", Refusal::PathIsFolder),
        ("DOCS/guide", Refusal::PathIsFolder),
        ("docs/Guide/intro.md/x", Refusal::FolderIsFile),
        ("docs/guide/Intro.md/x/y", Refusal::FolderIsFile),
    ] {
        assert_eq!(ledger.tell(add(PACKAGE, path, b"b")), Err(refusal), "{path}");
    }
    ledger.tell(add(PACKAGE, "docs/guide/outro.md", b"b")).unwrap();
}

#[test]
fn a_package_expires_when_it_is_due_and_not_on_hold() {
    let mut ledger = Ledger::default();
    ledger.tell(create(PACKAGE)).unwrap();
    let reason = || Reason::parse("an audit").unwrap();
    let extend = |until| change(PACKAGE, Retention::Extended { expires_at: UnixNanos::new(until), reason: reason() });
    assert_eq!(ledger.tell(expire(PACKAGE)), Err(Refusal::NotDue));
    let not_later = Err(Refusal::NotLater { present: Some(UnixNanos::new(10)) });
    assert_eq!(ledger.tell(extend(10)), not_later, "it is strictly later");
    ledger.tell(extend(20)).unwrap();
    ledger.now = 19;
    assert_eq!(ledger.tell(expire(PACKAGE)), Err(Refusal::NotDue));
    let held = ledger.tell(change(PACKAGE, Retention::Held(reason()))).unwrap();
    assert_eq!(ledger.tell(change(PACKAGE, Retention::Held(reason()))), Ok(held), "twice is once");
    ledger.now = 25;
    assert_eq!(ledger.tell(expire(PACKAGE)), Err(Refusal::NotDue));
    ledger.tell(change(PACKAGE, Retention::Released)).unwrap();
    ledger.tell(expire(PACKAGE)).unwrap();
    for late in [expire(PACKAGE), extend(40), add(PACKAGE, "a", b"a"), change(PACKAGE, Retention::Held(reason()))] {
        assert_eq!(ledger.tell(late), Err(Refusal::NotThere));
    }
}

#[test]
fn a_blob_is_dropped_with_the_last_file_that_refers_to_it() {
    let mut ledger = Ledger::default();
    let other = PackageId::new(8);
    for id in [PACKAGE, other] {
        ledger.tell(create(id)).unwrap();
        ledger.tell(add(id, "a/shared", b"shared")).unwrap();
    }
    ledger.tell(add(PACKAGE, "a/own", b"own")).unwrap();
    ledger.tell(add(PACKAGE, "a/again", b"own")).unwrap();
    ledger.now = 10;
    ledger.tell(expire(PACKAGE)).unwrap();
    assert_eq!(ledger.tell(drop_files(PACKAGE, &["a/own"])), Err(Refusal::NotDue), "its files are kept until 30");
    ledger.now = 30;
    assert_eq!(ledger.tell(drop_files(PACKAGE, &[])), Err(Refusal::NotDue), "it has files");
    assert_eq!(ledger.tell(drop_files(PACKAGE, &["a"])), Err(Refusal::NotThere));
    let dropped = |event| match event {
        Ok(Event::FilesDropped { bytes, .. }) => bytes,
        other => panic!("{other:?}"),
    };
    assert_eq!(dropped(ledger.tell(drop_files(PACKAGE, &["a/own"]))), []);
    assert_eq!(dropped(ledger.tell(drop_files(PACKAGE, &["a/again", "a/shared"]))), [Digest::of(b"own")]);
    assert_eq!(ledger.state.row(&Key::Package(PACKAGE)), Ok(None), "it went with its last file");

    // A replica that was confirmed before the drop may be gone.
    assert_eq!(ledger.tell(add(other, "own", b"own")), Err(Refusal::BytesDropped));
    ledger.tell(add(other, "shared", b"shared")).unwrap();
    let Command::AddFile { package, file, .. } = add(other, "own", b"own") else { panic!() };
    let kept_since = Sequence::new(ledger.events.len() as u64 - 1);
    ledger.tell(Command::AddFile { package, file, kept_since }).unwrap();
}

const UPLOAD: UploadId = UploadId::new(9);

fn begin(id: UploadId) -> Command {
    Command::Upload(UploadCommand::Begin { id, length: None, expires_at: UnixNanos::new(10) })
}

fn add_part(upload: UploadId, offset: u64, bytes: &[u8], expires_at: u64) -> Command {
    let Command::AddFile { file, kept_since, .. } = add(PACKAGE, "a", bytes) else { panic!() };
    let expires_at = UnixNanos::new(expires_at);
    Command::Upload(UploadCommand::AddPart { upload, offset, blob: file.blob, expires_at, kept_since })
}

fn end(upload: UploadId, file: Option<FileId>) -> Command {
    Command::Upload(UploadCommand::End { upload, file, expires_at: UnixNanos::new(10) })
}

fn drop_parts(upload: UploadId, parts: &[u64]) -> Command {
    Command::Upload(UploadCommand::DropParts { upload, parts: parts.to_vec() })
}

#[test]
fn parts_must_be_added_at_the_current_offset_before_the_upload_expires() {
    let mut ledger = Ledger::default();
    assert_eq!(ledger.tell(add_part(UPLOAD, 0, b"ab", 10)), Err(Refusal::NotThere));
    ledger.tell(begin(UPLOAD)).unwrap();
    assert_eq!(ledger.tell(begin(UPLOAD)), Err(Refusal::IdTaken));
    ledger.tell(add_part(UPLOAD, 0, b"ab", 20)).unwrap();
    for offset in [0, 1, 3] {
        assert_eq!(ledger.tell(add_part(UPLOAD, offset, b"ab", 20)), Err(Refusal::OtherOffset { present: 2 }));
    }
    ledger.now = 19;
    ledger.tell(add_part(UPLOAD, 2, b"c", 30)).unwrap();
    ledger.now = 30;
    assert_eq!(ledger.tell(add_part(UPLOAD, 3, b"d", 40)), Err(Refusal::UploadEnded), "its time is over");
}

#[test]
fn parts_are_dropped_after_an_upload_ends_and_its_row_after_it_expires() {
    let mut ledger = Ledger::default();
    ledger.tell(create(PACKAGE)).unwrap();
    ledger.tell(begin(UPLOAD)).unwrap();
    ledger.tell(add_part(UPLOAD, 0, b"ab", 10)).unwrap();
    ledger.tell(add_part(UPLOAD, 2, b"c", 10)).unwrap();
    ledger.tell(add(PACKAGE, "a", b"c")).unwrap();
    assert_eq!(ledger.tell(drop_parts(UPLOAD, &[0])), Err(Refusal::NotDue));
    let file = FileId { package: PACKAGE, event: Sequence::new(5) };
    let ended = ledger.tell(end(UPLOAD, Some(file))).unwrap();
    assert_eq!(ledger.tell(end(UPLOAD, None)), Ok(ended), "it ends once");
    assert_eq!(ledger.tell(add_part(UPLOAD, 3, b"d", 10)), Err(Refusal::UploadEnded));
    let dropped = ledger.tell(drop_parts(UPLOAD, &[0, 2])).unwrap();
    let Event::Upload(UploadEvent::PartsDropped { bytes, .. }) = dropped else { panic!("{dropped:?}") };
    assert_eq!(bytes, [Digest::of(b"ab")], "a file has the others");
    assert_eq!(ledger.tell(drop_parts(UPLOAD, &[])), Err(Refusal::NotDue));
    ledger.now = 10;
    ledger.tell(drop_parts(UPLOAD, &[])).unwrap();
    assert_eq!(ledger.state.row(&Key::Upload(UPLOAD)), Ok(None));
}

/// Operations on uploads 0 and 1, with few distinct blobs.
fn anything_of_uploads() -> impl Strategy<Value = Command> {
    let parts = prop::collection::btree_set(0_u64..6, 0..4);
    (0_u64..2, 0_u32..9, 0_u64..6, 1_usize..3, 0_u64..60, parts).prop_map(|(id, kind, offset, bytes, time, parts)| {
        let id = UploadId::new(id);
        match kind {
            0 | 1 => begin(id),
            2..=5 => add_part(id, offset, &b"xx"[..bytes], time),
            6 => end(id, None),
            _ => drop_parts(id, &parts.into_iter().collect::<Vec<_>>()),
        }
    })
}

/// Operations on packages 0 to 2, with few distinct blobs.
fn anything() -> impl Strategy<Value = Command> {
    let reason = || Reason::parse("a reason").unwrap();
    let paths = prop::collection::btree_set("[ab](/[cd])?", 0..4);
    (0_u64..3, 0_u32..12, "[ab](/[cd])?", 0_usize..3, 0_u64..60, paths).prop_map(
        move |(id, kind, path, bytes, time, paths)| {
            let (id, time) = (PackageId::new(id), UnixNanos::new(time));
            match kind {
                0 => create(id),
                1..=3 => add(id, &path, &b"xxx"[..bytes]),
                4 => change(id, Retention::Extended { expires_at: time, reason: reason() }),
                5 => change(id, Retention::Held(reason())),
                6 => change(id, Retention::Released),
                7 => expire(id),
                8 => change(id, Retention::Restored { expires_at: time, reason: reason() }),
                9 => Command::Delete(id),
                _ => drop_files(id, &paths.iter().map(String::as_str).collect::<Vec<_>>()),
            }
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(64, 256)))]

    /// [`State::check`] looks after each event whether bytes, uses, lists and what is due agree.
    #[test]
    fn package_rows_stay_consistent_under_any_commands(
        commands in prop::collection::vec((prop_oneof![anything(), anything_of_uploads()], 0_u64..3), 1..80),
    ) {
        let mut ledger = Ledger::default();
        for (command, passed) in commands {
            ledger.now += passed;
            let _ = ledger.tell(command);
        }
    }

    /// Whatever is put together fits on a disk that does not tell letter case apart.
    #[test]
    fn a_path_is_accepted_only_if_it_can_be_unpacked_on_a_case_insensitive_disk(paths in prop::collection::vec("[aAb](/[aAb]){0,2}", 1..20)) {
        let mut ledger = Ledger::default();
        ledger.tell(create(PACKAGE)).unwrap();
        let mut there: Vec<String> = Vec::new();
        for path in paths {
            let small = path.to_lowercase();
            let fits = there.iter().all(|other| {
                *other != small && !other.starts_with(&format!("{small}/")) && !small.starts_with(&format!("{other}/"))
            });
            prop_assert_eq!(ledger.tell(add(PACKAGE, &path, path.as_bytes())).is_ok(), fits, "{} beside {:?}", path, there);
            there.extend(fits.then_some(small));
        }
    }
}
