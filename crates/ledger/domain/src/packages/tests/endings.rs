//! How packages end, and come back.

use super::*;

fn reason() -> Reason {
    Reason::parse("the clock was wrong").unwrap()
}

fn restore(until: u64) -> Command {
    change(PACKAGE, Retention::Restored { expires_at: UnixNanos::new(until), reason: reason() })
}

/// With a package that is closed, has two files, and has expired.
fn ledger_with_expired() -> Ledger {
    let mut ledger = Ledger::default();
    ledger.tell(create(PACKAGE)).unwrap();
    ledger.tell(add(PACKAGE, "a", b"a")).unwrap();
    ledger.tell(add(PACKAGE, "b", b"two")).unwrap();
    ledger.finalize(PACKAGE, Version::new(3)).unwrap();
    ledger.now = 10;
    ledger.tell(expire(PACKAGE)).unwrap();
    ledger
}

#[test]
fn an_expired_package_comes_back_as_long_as_all_its_files_are_there() {
    let mut ledger = ledger_with_expired();
    let until = |present| Err(Refusal::NotLater { present: Some(UnixNanos::new(present)) });
    assert_eq!(ledger.tell(restore(10)), until(10));
    ledger.tell(restore(20)).unwrap();
    let package = ledger.package(PACKAGE);
    assert_eq!((package.is_expired(), package.expires_at), (false, Some(UnixNanos::new(20))));
    assert_eq!(ledger.tell(restore(25)), Err(Refusal::NotThere), "it has not expired");
    ledger.now = 30;
    ledger.tell(expire(PACKAGE)).unwrap();
    ledger.tell(drop_files(PACKAGE, &["a"])).unwrap();
    assert_eq!(ledger.tell(restore(40)), Err(Refusal::NotThere), "a file is gone");
}

/// The client does not know whether the package has expired: its retry may find it otherwise.
#[test]
fn an_extension_is_the_same_command_before_and_after_the_end() {
    let expires_at = UnixNanos::new(20);
    let extended = change(PACKAGE, Retention::Extended { expires_at, reason: reason() });
    assert_eq!(CommandBody::Packages(extended).digest(), CommandBody::Packages(restore(20)).digest());
}

#[test]
fn a_deleted_package_is_removed_at_once_and_leaves_a_permanent_tombstone() {
    let mut ledger = Ledger::default();
    assert_eq!(ledger.tell(Command::Delete(PACKAGE)), Err(Refusal::NotThere));
    ledger.tell(create(PACKAGE)).unwrap();
    ledger.tell(add(PACKAGE, "a", b"a")).unwrap();
    ledger.finalize(PACKAGE, Version::new(2)).unwrap();
    ledger.tell(change(PACKAGE, Retention::Held(reason()))).unwrap();
    assert_eq!(ledger.tell(Command::Delete(PACKAGE)), Err(Refusal::Held));
    ledger.tell(change(PACKAGE, Retention::Released)).unwrap();
    let deleted = ledger.tell(Command::Delete(PACKAGE)).unwrap();
    assert_eq!(ledger.tell(Command::Delete(PACKAGE)), Ok(deleted.clone()), "twice is once");
    assert_eq!(ledger.tell(restore(40)), Err(Refusal::NotThere));
    let dropped = ledger.tell(drop_files(PACKAGE, &["a"])).unwrap();
    let Event::FilesDropped { bytes, .. } = dropped else { panic!("{dropped:?}") };
    assert_eq!(bytes, [Digest::of(b"a")]);
    assert_eq!(ledger.state.row(&Key::Package(PACKAGE)), Ok(None));
    assert_eq!(ledger.tell(Command::Delete(PACKAGE)), Ok(deleted.clone()));
    let Event::Deleted(deleted) = deleted else { panic!("{deleted:?}") };
    assert_eq!(ledger.state.row(&Key::DeletedPackage(PACKAGE)), Ok(Some(Row::DeletedPackage(*deleted))));
}

#[test]
fn an_expired_package_can_be_deleted() {
    let mut ledger = ledger_with_expired();
    ledger.tell(Command::Delete(PACKAGE)).unwrap();
    assert_eq!(ledger.tell(restore(40)), Err(Refusal::NotThere));
    ledger.tell(drop_files(PACKAGE, &["a", "b"])).unwrap();
    assert_eq!(ledger.state.row(&Key::Package(PACKAGE)), Ok(None));
}

/// A clock that was far ahead for a moment has stamped an event. All later ones have its time, until the clock comes there.
#[test]
fn dates_are_compared_with_the_clock_and_not_with_the_last_event() {
    let mut ledger = Ledger { now: 1_000_000, ..Ledger::default() };
    ledger.tell(begin(UploadId::new(1))).unwrap();
    ledger.now = 5;
    ledger.tell(create(PACKAGE)).unwrap();
    assert_eq!(ledger.package(PACKAGE).created_at, UnixNanos::new(1_000_000));
    assert_eq!(ledger.tell(expire(PACKAGE)), Err(Refusal::NotDue), "its time is 10");
    ledger.tell(begin(UPLOAD)).unwrap();
    ledger.tell(add_part(UPLOAD, 0, b"ab", 10)).unwrap();
    ledger.tell(end(UPLOAD, Some(FileId { package: PACKAGE, event: Sequence::new(9) }))).unwrap();
    ledger.tell(drop_parts(UPLOAD, &[0])).unwrap();
    let known = ledger.state.row(&Key::Upload(UPLOAD)).unwrap();
    assert!(known.is_some(), "a retry is told which file it has become");
    ledger.now = 10;
    ledger.tell(expire(PACKAGE)).unwrap();
    ledger.now = 29;
    assert_eq!(ledger.tell(drop_files(PACKAGE, &[])), Err(Refusal::NotDue), "its files are kept until 30");
    ledger.now = 30;
    ledger.tell(drop_files(PACKAGE, &[])).unwrap();
}
