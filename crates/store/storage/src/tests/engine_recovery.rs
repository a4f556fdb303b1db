//! A disk that fails: what is told meanwhile, and that all goes on by itself once it can.

use plimsoll_domain::projection::Conditions;
use std::sync::atomic::AtomicBool;

use super::*;
use crate::directory::{Directory, EngineKind};
use crate::engine::{Batch, EngineError, Table};
use crate::projection::commit::disk::Disk;
use crate::projection::commit::request::Series;

/// A disk that can be reopened once it is told so.
fn ailing() -> (Memory, Arc<dyn Engine>, Arc<AtomicBool>) {
    let (disk, can_reopen) = (Memory::new(), Arc::new(AtomicBool::new(false)));
    let may = Arc::clone(&can_reopen);
    let on_reopen = move || if may.load(Ordering::SeqCst) { Ok(()) } else { Err(EngineError::DiskFull) };
    let engine =
        Hooked { disk: disk.clone(), prefers_write_behind: true, on_reopen: Box::new(on_reopen), ..Hooked::default() };
    (disk, Arc::new(engine), can_reopen)
}

async fn until_recovered(store: &Fixture) {
    let mut progress = store.projections.watch_progress();
    let mended = progress.wait_for(|progress| progress.failure.is_none());
    tokio::time::timeout(Duration::from_secs(60), mended).await.expect("it is tried every second").unwrap();
}

#[tokio::test]
async fn a_failed_sync_acknowledges_nothing_and_shows_nothing() {
    let (disk, engine, _) = ailing();
    let store = Fixture::on(engine);
    let before = store.accept(draft("spec", "t-1", "a")).await.token;
    disk.fail_next_sync();
    let failed = store.post(draft("spec", "t-2", "b")).await;
    assert!(matches!(failed, Err(WriteError::Failed(StoreFailure::Disk))), "{failed:?}");
    assert_eq!(store.token("spec").await, Some(before), "the cursor in memory is the durable one");
    let unsettled = store.projections.projection(&store.tenant, &artifact("spec")).await;
    assert!(matches!(unsettled, Err(ReadError::Failed(_))), "{unsettled:?}");
    let spec = artifact("spec");
    let unsettled = store.projections.history(&store.tenant, &spec, None, 9).await;
    assert!(matches!(unsettled, Err(ReadError::Failed(_))), "{unsettled:?}");
    let status = Status::parse("a").unwrap();
    let conditions = Conditions { statuses: vec![status], ..Conditions::NONE };
    let filter = ListFilter { conditions, ..ListFilter::default() };
    let unsettled = store.list(filter).await;
    assert!(matches!(unsettled, Err(ReadError::Failed(_))), "{unsettled:?}");
    let lost = TransitionId::parse("t-2").unwrap();
    let unsettled = store.projections.contains(&store.tenant, &spec, &lost).await;
    assert!(matches!(unsettled, Err(ReadError::Failed(_))), "{unsettled:?}");
    let shown = Position { sequence: 0, ..store.projections.position() };
    assert_eq!(store.facts(shown).await.unwrap().up_to, 1);
    let unsettled = store.projections.present_states(&[(store.tenant.clone(), spec.clone())]).await;
    assert!(matches!(unsettled, Err(ReadError::Failed(_))), "a change has the present status: {unsettled:?}");
    let refused = store.post(draft("spec", "t-3", "c")).await;
    assert!(matches!(refused, Err(WriteError::Unavailable(_))), "{refused:?}");
    store.close();
    disk.crash();
    let store = Fixture::on(Arc::new(disk));
    assert_eq!(store.token("spec").await, Some(before));
    assert!(!store.accept(draft("spec", "t-2", "b")).await.repeated);
}

/// A store whose disk has refused the post `t-2` while it was queued.
async fn with_refused_batch() -> (Fixture, Memory, Arc<AtomicBool>) {
    let (disk, engine, can_reopen) = ailing();
    let store = Fixture::paused(engine);
    store.accept(draft("spec", "t-1", "a")).await;
    disk.fill_disk();
    let failed = store.post(draft("spec", "t-2", "b")).await;
    assert!(matches!(failed, Err(WriteError::Failed(StoreFailure::DiskFull))), "{failed:?}");
    (store, disk, can_reopen)
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_that_refuses_a_queued_batch_stays_readable_and_gets_the_batch_later() {
    let (store, disk, can_reopen) = with_refused_batch().await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    let read = store.projections.projection(&store.tenant, &artifact("spec")).await.unwrap().unwrap();
    assert_eq!(store.token("spec").await, Some(read.token));

    disk.free_disk();
    can_reopen.store(true, Ordering::SeqCst);
    until_recovered(&store).await;
    store.stop().await;
    disk.crash();
    assert!(Fixture::paused(Arc::new(disk)).accept(draft("spec", "t-2", "b")).await.repeated);
}

#[tokio::test(start_paused = true)]
async fn a_row_that_a_recovery_has_taken_back_does_not_count_as_synced() {
    let (store, ..) = with_refused_batch().await;
    let start = store.projections.begin_read();
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(store.projections.synced_since(start).await.is_err());
    assert!(store.projections.synced().await.is_ok());
}

/// Writes decided before the failure survive it, even if none reached the disk, and later writes build on them.
#[tokio::test(start_paused = true)]
async fn a_store_recovers_by_itself_after_a_failed_sync() {
    let (disk, engine, can_reopen) = ailing();
    let store = Fixture::paused(engine);
    store.accept(with_refs(draft("spec", "t-1", "a"), vec![pending("k")])).await;
    disk.fail_next_sync();
    assert!(store.post(with_refs(draft("spec", "t-2", "b"), vec![resolved("k", 5), pending("l")])).await.is_err());
    let refused = store.post(draft("spec", "t-3", "c")).await;
    assert!(matches!(refused, Err(WriteError::Unavailable(_))), "{refused:?}");
    can_reopen.store(true, Ordering::SeqCst);
    until_recovered(&store).await;
    let whole = store.projections.projection(&store.tenant, &artifact("spec")).await.unwrap().unwrap();
    assert_eq!(store.token("spec").await, Some(whole.token), "readers see what was decided then");
    assert_eq!((whole.winner.status.as_str(), whole.refs.len()), ("b", 2));
    assert!(store.accept(with_refs(draft("spec", "t-2", "b"), vec![resolved("k", 5), pending("l")])).await.repeated);
    store.accept(with_refs(draft("spec", "t-4", "d"), vec![resolved("l", 6)])).await;
    packs::check(&store, 3).await;
    anti_entropy::check(&store);
    let before = store.projections.projection(&store.tenant, &artifact("spec")).await.unwrap();
    store.stop().await;
    disk.crash();
    let store = Fixture::paused(Arc::new(disk));
    assert_eq!(store.projections.projection(&store.tenant, &artifact("spec")).await.unwrap(), before);
    packs::check(&store, 3).await;
}

/// In real time: the one test of the syncer thread's own timer.
#[tokio::test]
async fn a_full_disk_is_reported_and_writes_resume_once_there_is_room() {
    let disk = Memory::new();
    let store = Fixture::on(Arc::new(disk.clone()));
    store.accept(draft("spec", "t-1", "a")).await;
    disk.fill_disk();
    let failed = store.post(draft("spec", "t-2", "b")).await;
    assert!(matches!(failed, Err(WriteError::Failed(StoreFailure::DiskFull))), "{failed:?}");
    let refused = store.post(draft("other", "t-3", "c")).await;
    assert!(matches!(refused, Err(WriteError::Unavailable(StoreFailure::DiskFull))), "{refused:?}");
    disk.free_disk();
    until_recovered(&store).await;
    assert!(store.accept(draft("spec", "t-2", "b")).await.repeated);
    assert!(!store.accept(draft("other", "t-3", "c")).await.repeated);
}

/// A part that was refused ends its series: those behind it may rest on it.
#[tokio::test(start_paused = true)]
async fn a_series_stays_refused_after_one_part_hit_a_failed_disk() {
    let (disk, engine, can_reopen) = ailing();
    let store = Fixture::paused(engine);
    disk.fail_next_sync();
    assert!(store.post(draft("spec", "t-1", "a")).await.is_err());
    let series = Series::default();
    let part = async |id| {
        let posts = vec![post(draft("spec", id, "x"))];
        store.projections.enqueue(&store.tenant, &author(), posts, &series).await?.outcomes().await.remove(0)
    };
    assert!(matches!(part("t-2").await, Err(WriteError::Unavailable(_))));
    can_reopen.store(true, Ordering::SeqCst);
    until_recovered(&store).await;
    let behind = part("t-3").await;
    assert!(matches!(behind, Err(WriteError::Overloaded { .. })), "{behind:?}");
}

/// Were they committed one by one, a crash in between would leave the first over what is there of the second.
#[test]
fn recovery_rewrites_unsynced_batches_in_one_commit() {
    let (memory, commits) = (Memory::new(), Arc::new(AtomicU64::new(0)));
    let counted = Arc::clone(&commits);
    let on_commit = Box::new(move || {
        counted.fetch_add(1, Ordering::SeqCst);
    });
    let disk = Disk::new(Arc::new(Hooked { disk: memory.clone(), on_commit, ..Hooked::default() }), 0);
    let batch = |rows: &[(&[u8], &[u8])]| {
        let mut batch = Batch::default();
        rows.iter().for_each(|(key, value)| batch.put(Table::Head, key.to_vec(), value.to_vec()));
        batch
    };
    disk.commit(batch(&[(b"a", b"1"), (b"b", b"1")])).unwrap();
    disk.commit(batch(&[(b"b", b"2"), (b"c", b"2")])).unwrap();
    memory.fail_next_sync();
    assert!(disk.sync().is_err());
    commits.store(0, Ordering::SeqCst);
    disk.recover(0).unwrap();
    assert_eq!(commits.load(Ordering::SeqCst), 1);
    memory.crash();
    let rows = [b"a", b"b", b"c"].map(|key| memory.get(Table::Head, key).unwrap().unwrap());
    assert_eq!(rows, [b"1", b"2", b"2"]);
}

/// A disk that has less than was synced is not written: what was acknowledged is gone.
#[tokio::test(start_paused = true)]
async fn a_disk_that_lost_synced_data_stays_failed() {
    let (disk, engine, can_reopen) = ailing();
    let store = Fixture::paused(engine);
    store.accept(draft("spec", "t-1", "a")).await;
    let older = disk.backup();
    store.accept(draft("spec", "t-2", "b")).await;
    disk.fail_next_sync();
    assert!(store.post(draft("spec", "t-3", "c")).await.is_err());
    disk.replace_by(&older);
    can_reopen.store(true, Ordering::SeqCst);
    let mut progress = store.projections.watch_progress();
    let still = progress.wait_for(|progress| progress.failure.is_none());
    assert!(tokio::time::timeout(Duration::from_secs(3), still).await.is_err(), "it was opened anew, and taken");
    assert!(store.post(draft("spec", "t-4", "d")).await.is_err());
}

#[test]
fn a_loss_that_recovery_finds_marks_the_directory_as_damaged() {
    for kind in [EngineKind::Fjall, EngineKind::Redb, EngineKind::Sled] {
        let folder = tempfile::tempdir().unwrap();
        let (_directory, engine) =
            Directory::open(folder.path(), Some(kind), EngineOptions { cache_bytes: 4 << 20 }).unwrap();
        let disk = Disk::new(engine, 0);
        disk.recover(0).unwrap();
        assert_eq!(disk.damage(), None);
        disk.recover(2).unwrap_err();
        assert!(disk.damage().is_some());
        let mark = std::fs::read_to_string(folder.path().join("DAMAGED")).unwrap();
        assert!(mark.contains("the disk has lost confirmed changes"), "{mark}");
    }
}

/// Whichever sync fails, all that was acknowledged is there after a power cut, and all is as if none had failed.
#[tokio::test(start_paused = true)]
async fn whichever_sync_fails_nothing_acknowledged_is_lost() {
    // The first sync is that of an empty store.
    for fails_at in 2..9 {
        let disk = Memory::new();
        let (syncs, failing) = (AtomicU64::new(0), disk.clone());
        let on_sync = move || {
            if syncs.fetch_add(1, Ordering::SeqCst) + 1 == fails_at {
                failing.fail_next_sync();
            }
        };
        let store =
            Fixture::paused(Arc::new(Hooked { disk: disk.clone(), on_sync: Box::new(on_sync), ..Hooked::default() }));
        for at in 0..12 {
            let transition = || with_refs(draft(&format!("a-{}", at % 3), &format!("t-{at}"), "x"), vec![pending("k")]);
            while store.post(transition()).await.is_err() {
                until_recovered(&store).await;
            }
        }
        packs::check(&store, 3).await;
        anti_entropy::check(&store);
        let before = store.projections.fingerprint().unwrap();
        assert_eq!(before.count, 12);
        disk.crash();
        store.stop().await;
        let store = Fixture::paused(Arc::new(disk));
        assert_eq!(store.projections.fingerprint().unwrap(), before, "sync {fails_at} failed");
    }
}
