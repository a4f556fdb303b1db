use plimsoll_domain::id::SeatId;
use plimsoll_ledger_wire::record::{LogBody, LogEntry, LogPlace};
use plimsoll_storage::engine::memory::Memory;
use tokio::sync::Semaphore;
use tokio::task::yield_now;

use super::*;

fn blank(index: u64) -> [LogEntry; 1] {
    [LogEntry { place: LogPlace { term: 1, leader: SeatId::new(7), index }, body: LogBody::Blank }]
}

fn append(index: u64) -> impl FnOnce(&mut LedgerWriter) -> Result<(), LedgerError> {
    move |writer| writer.append(&blank(index))
}

/// A disk on which each sync waits until it is let through.
fn slow(memory: &Memory) -> (LedgerDisk, Arc<Semaphore>) {
    let (disk, work) = LedgerDisk::new(LedgerWriter::open(Arc::new(memory.clone())).unwrap());
    let syncs = Arc::new(Semaphore::new(0));
    let let_through = Arc::clone(&syncs);
    tokio::spawn(work.run_as_task(move || {
        let syncs = Arc::clone(&let_through);
        async move { syncs.acquire().await.unwrap().forget() }
    }));
    (disk, syncs)
}

/// Lets all others go on as far as they can.
async fn run_until_idle() {
    for _ in 0..100 {
        yield_now().await;
    }
}

#[tokio::test]
async fn a_write_ahead_entry_is_readable_before_it_is_synced() {
    let (disk, syncs) = slow(&Memory::new());
    disk.write_ahead(1, append(1)).await.unwrap();
    assert_eq!(disk.ledger().log_ends().unwrap().last, Some(blank(1)[0].place));
    disk.synced(0).await.unwrap();
    let synced = tokio::spawn({
        let disk = disk.clone();
        async move { disk.synced(1).await }
    });
    run_until_idle().await;
    assert!(!synced.is_finished());
    syncs.add_permits(1);
    synced.await.unwrap().unwrap();
}

#[tokio::test]
async fn applying_waits_until_write_ahead_entries_are_synced() {
    let memory = Memory::new();
    let (disk, syncs) = slow(&memory);
    disk.write_ahead(1, append(1)).await.unwrap();
    let unsynced = memory.unsynced_batches();
    assert!(unsynced > 0);
    let applied = tokio::spawn({
        let (disk, memory) = (disk.clone(), memory.clone());
        async move { disk.write(move |_| Ok(memory.unsynced_batches())).await }
    });
    run_until_idle().await;
    assert!(!applied.is_finished());
    syncs.add_permits(1);
    assert_eq!(applied.await.unwrap().unwrap(), 0);
}

#[tokio::test]
async fn a_failed_sync_fails_its_waiters_and_later_writes() {
    let memory = Memory::new();
    let (disk, syncs) = slow(&memory);
    disk.write_ahead(1, append(1)).await.unwrap();
    memory.fail_next_sync();
    syncs.add_permits(1);
    assert!(matches!(disk.synced(1).await, Err(LedgerError::Closed)));
    assert!(matches!(disk.write_ahead(2, append(2)).await, Err(LedgerError::Closed)));
}

#[tokio::test]
async fn concurrent_writes_share_one_sync() {
    let memory = Memory::new();
    let (disk, work) = LedgerDisk::new(LedgerWriter::open(Arc::new(memory)).unwrap());
    let syncs = Arc::new(Semaphore::new(0));
    let counted = Arc::clone(&syncs);
    let (first, second) = (disk.write_durably(append(1)), disk.write_ahead(2, append(2)));
    let worked = tokio::spawn(async move {
        run_until_idle().await;
        work.run_as_task(|| {
            counted.add_permits(1);
            ready(())
        })
        .await;
    });
    tokio::try_join!(first, second).unwrap();
    disk.synced(2).await.unwrap();
    assert_eq!(syncs.available_permits(), 1);
    drop(disk);
    worked.await.unwrap();
}

/// A caller that repeatedly submits and cancels leaves at most one full queue behind.
#[tokio::test]
async fn the_write_queue_is_bounded_while_the_disk_is_full() {
    let writer = LedgerWriter::open(Arc::new(Memory::new())).unwrap();
    let (disk, work) = LedgerDisk::with_room(writer, Arc::new(|| Some(0)));
    assert!(!disk.has_room());
    let working = tokio::spawn(work.run_as_task(|| ready(())));
    let kept = Arc::new(());
    for _ in 0..3 * WORK_AT_ONCE {
        let kept = Arc::clone(&kept);
        let writing = disk.write(move |_| {
            drop(kept);
            Ok(())
        });
        tokio::select! {
            biased;
            _ = writing => panic!("there is no room"),
            () = yield_now() => {}
        }
    }
    run_until_idle().await;
    // One has been taken up, and waits for room.
    assert!(Arc::strong_count(&kept) <= 1 + WORK_AT_ONCE + 1, "{}", Arc::strong_count(&kept));
    working.abort();
}
