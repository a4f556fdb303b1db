//! sled on a disk that begins to fail.

use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::symlink;
use std::sync::{Arc, mpsc};

use ::sled::{BatchManifest, LogKind};
use rustix::fs::{MemfdFlags, SealFlags, fcntl_add_seals, memfd_create};

use super::closing::BATCH_MANIFEST_PID;
use super::*;

const OPTIONS: EngineOptions = EngineOptions { cache_bytes: 8 << 20 };

const WAIT_MAX: Duration = Duration::from_secs(30);

fn put(engine: &Sled, key: &[u8]) {
    let mut batch = Batch::default();
    batch.put(Table::Head, key.to_vec(), b"value".to_vec());
    engine.commit(batch).unwrap();
}

/// Makes sled's log a file in memory, where writes fail once it is sealed.
fn log_in_memory(folder: &Path) -> OwnedFd {
    let log = memfd_create("db", MemfdFlags::ALLOW_SEALING).unwrap();
    symlink(format!("/proc/self/fd/{}", log.as_raw_fd()), folder.join("db")).unwrap();
    log
}

#[test]
fn a_sync_that_waits_for_a_failing_write_ends_and_the_engine_can_be_reopened() {
    let folder = tempfile::tempdir().unwrap();
    let (log, path) = (log_in_memory(folder.path()), folder.path().join("db"));
    let engine = Arc::new(Sled::open(folder.path(), OPTIONS).unwrap());
    put(&engine, b"before");
    engine.sync().unwrap();

    // An open reservation, as at the head of each batch, delays the write until the sync waits for it.
    let files = engine.files.files().unwrap();
    let sled_log = &files.database.context.pagecache.log;
    let head = sled_log.reserve(LogKind::Skip, BATCH_MANIFEST_PID, &BatchManifest::default(), &::sled::pin()).unwrap();
    let (syncing, (tell, synced)) = (Arc::clone(&engine), mpsc::channel());
    thread::spawn(move || tell.send(syncing.sync()));
    assert!(synced.recv_timeout(Duration::from_millis(100)).is_err(), "the sync waits");
    fcntl_add_seals(&log, SealFlags::WRITE).unwrap();
    head.abort().unwrap();
    drop(files);
    assert!(matches!(synced.recv_timeout(WAIT_MAX).expect("the sync ends"), Err(EngineError::Io(_))));

    let written = fs::read(&path).unwrap();
    fs::remove_file(&path).unwrap();
    fs::write(&path, written).unwrap();
    engine.reopen().unwrap();
    assert!(engine.get(Table::Head, b"before").unwrap().is_some());
    put(&engine, b"after");
    engine.sync().unwrap();
}

#[test]
fn a_failed_write_of_a_reader_is_noticed_without_a_commit() {
    let folder = tempfile::tempdir().unwrap();
    let log = log_in_memory(folder.path());
    let engine = Sled::open(folder.path(), OPTIONS).unwrap();
    put(&engine, b"before");
    engine.sync().unwrap();
    fcntl_add_seals(&log, SealFlags::WRITE).unwrap();
    assert!(engine.is_readable() && engine.check().is_ok());

    // This is how a reader writes when it splits a page.
    let files = engine.files.files().unwrap();
    let sled_log = &files.database.context.pagecache.log;
    let page = sled_log.reserve(LogKind::Skip, BATCH_MANIFEST_PID, &BatchManifest::default(), &::sled::pin()).unwrap();
    sled_log.make_stable(page.abort().unwrap().0).unwrap_err();
    assert!(!engine.is_readable());
    assert!(matches!(engine.check(), Err(EngineError::Io(_))));
}

#[test]
fn reopening_and_closing_end_after_a_blob_could_not_be_written() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Sled::open(folder.path(), OPTIONS).unwrap();
    fs::remove_dir(folder.path().join("blobs")).unwrap();
    let mut batch = Batch::default();
    batch.put(Table::Head, b"blob".to_vec(), vec![0; 192 << 10]);
    assert!(matches!(engine.commit(batch), Err(EngineError::Io(_))));

    let (tell, ended) = mpsc::channel();
    thread::spawn(move || {
        let outcomes = (engine.sync(), engine.reopen());
        drop(engine);
        tell.send(outcomes)
    });
    let outcomes = ended.recv_timeout(WAIT_MAX).expect("they end");
    assert!(matches!(outcomes, (Err(EngineError::Io(_)), Err(EngineError::InUse))), "{outcomes:?}");
}

#[test]
fn a_snapshot_that_a_failed_start_left_unfinished_is_no_damage() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Sled::open(folder.path(), OPTIONS).unwrap();
    put(&engine, b"before");
    engine.sync().unwrap();
    let unfinished = folder.path().join("snap.00000000000FFFFF.generating");
    fs::write(&unfinished, b"").unwrap();
    assert!(matches!(Sled::open(folder.path(), OPTIONS), Err(EngineError::InUse)));
    assert!(unfinished.exists(), "it may belong to the process that has the lock");
    drop(engine);
    let engine = Sled::open(folder.path(), OPTIONS).unwrap();
    assert!(engine.get(Table::Head, b"before").unwrap().is_some());
}

#[test]
fn a_crash_after_any_move_of_a_replacement_leaves_one_whole_database() {
    let fill = |folder: &Path, value: u8| {
        for key in [b"first", b"later"] {
            // Each opening leaves a snapshot, and each row a blob.
            let engine = Sled::open(folder, OPTIONS).unwrap();
            let mut batch = Batch::default();
            batch.put(Table::Head, key.to_vec(), vec![value; 192 << 10]);
            engine.commit(batch).and_then(|()| engine.sync()).unwrap();
            engine.close().unwrap();
        }
    };
    for moves in 0..=8 {
        let folder = tempfile::tempdir().unwrap();
        let directory = folder.path();
        fill(directory, 1);
        fs::create_dir(directory.join("lost+found")).unwrap();
        replacing::create_folders(directory).unwrap();
        fill(&replacing::new_folder(directory), 2);
        if moves > 0 {
            replacing::begin(directory).unwrap();
        }
        assert!((1..moves).all(|_| replacing::move_next(directory).unwrap()));
        assert!(moves < 8 || !replacing::move_next(directory).unwrap(), "that was the last move");

        let engine = Sled::open(directory, OPTIONS).unwrap();
        let expected = Some(vec![if moves == 0 { 1 } else { 2 }; 192 << 10]);
        assert!([b"first", b"later"].iter().all(|key| engine.get(Table::Head, *key).unwrap() == expected), "{moves}");
        assert!(!directory.join("compaction").exists() && directory.join("lost+found").exists());
    }
}

#[test]
fn a_scan_goes_on_in_the_files_of_a_compaction() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Sled::open(folder.path(), OPTIONS).unwrap();
    (1..=9).for_each(|key| put(&engine, &[key]));
    let mut keys = engine.scan(Table::Head, KeyRange::prefix(b""), Direction::Backward).map(|row| row.unwrap().0[0]);
    assert_eq!(keys.next(), Some(9));
    engine.compact(&Limits { spare_bytes: Arc::new(|| u64::MAX), is_cancelled: Arc::new(|| false) }).unwrap();
    assert_eq!(Vec::from_iter(keys), [8, 7, 6, 5, 4, 3, 2, 1]);
}
