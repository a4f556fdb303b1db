//! Lets requests share one fetch of a blob, and read its file while it grows. Each piece is verified as usual.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_storage::blobs::pieces::PieceHashes;
use tokio::sync::{Mutex as AsyncMutex, watch};
use tokio::time::{Instant, timeout};

use super::blocking::{STEP_TIME_MAX, disk_hangs};

/// An attempt whose source is silent ends sooner, so a file that has not grown for this long is on a disk that hangs.
const PAUSE_MAX: Duration = STEP_TIME_MAX.saturating_add(Duration::from_secs(15));

/// The state that all concurrent requests for a missing blob share.
#[derive(Default)]
pub(super) struct Fetch {
    /// The time of the last failure. The fetching task holds the lock, so one attempt runs at a time.
    pub(super) last_failure: AsyncMutex<Option<Instant>>,
    /// The file of the latest attempt.
    partial: watch::Sender<Option<PartialFile>>,
}

#[derive(Default)]
pub(super) struct Fetches(Mutex<BTreeMap<(TenantId, Digest), Arc<Fetch>>>);

impl Fetches {
    /// Joins the fetch of a blob, or registers a new one.
    pub(super) fn of(&self, tenant: &TenantId, digest: &Digest) -> Arc<Fetch> {
        let mut all = self.0.lock();
        all.retain(|_, fetching| Arc::strong_count(fetching) > 1);
        Arc::clone(all.entry((tenant.clone(), *digest)).or_default())
    }
}

/// The file of a blob that is being fetched.
#[derive(Debug, Clone)]
pub(super) struct PartialFile {
    pub(super) file: Arc<File>,
    pub(super) hashes: PieceHashes,
    pub(super) written: BytesWritten,
}

/// The length of a partial file. The channel closes when the attempt ends.
#[derive(Debug, Clone)]
pub(super) struct BytesWritten(watch::Receiver<u64>);

impl Fetch {
    /// Offers a file to the readers. The caller reports its length through the result.
    pub(super) fn publish(&self, file: File, hashes: PieceHashes) -> watch::Sender<u64> {
        let (sender, receiver) = watch::channel(0);
        self.partial.send_replace(Some(PartialFile { file: Arc::new(file), hashes, written: BytesWritten(receiver) }));
        sender
    }

    /// Waits until an attempt is receiving data.
    pub(super) async fn partial(&self) -> PartialFile {
        let mut partial = self.partial.subscribe();
        // An attempt that has ended is of no use: either another one follows, or the fetch is over.
        let is_under_way =
            |partial: &Option<PartialFile>| partial.as_ref().is_some_and(|file| file.written.is_under_way());
        match partial.wait_for(is_under_way).await.map(|partial| partial.clone()) {
            Ok(Some(partial)) => partial,
            // Unreachable, since `self` owns the sender.
            _ => std::future::pending().await,
        }
    }
}

impl BytesWritten {
    fn is_under_way(&self) -> bool {
        self.0.has_changed().is_ok()
    }

    /// Waits until all bytes before `offset` are written.
    pub(super) async fn up_to(&mut self, offset: u64) -> io::Result<()> {
        let broken = |_| io::Error::new(io::ErrorKind::UnexpectedEof, "the bytes did not come whole from elsewhere");
        while *self.0.borrow_and_update() < offset {
            timeout(PAUSE_MAX, self.0.changed()).await.map_err(|_| disk_hangs())?.map_err(broken)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_reader_waits_until_the_requested_bytes_are_written() {
        let fetching = Fetch::default();
        let hashes = PieceHashes::of_one_piece(&Digest::of(b""), 0).unwrap();
        let publish = || fetching.publish(tempfile::tempfile().unwrap(), hashes.clone());
        let sender = publish();
        let mut written = fetching.partial().await.written;
        sender.send_replace(4);
        written.up_to(4).await.unwrap();
        assert!(timeout(Duration::from_secs(1), written.up_to(5)).await.is_err());
        sender.send_replace(10);
        drop(sender);
        written.up_to(10).await.unwrap();
        assert!(written.up_to(11).await.is_err(), "no more will come");
    }

    #[tokio::test(start_paused = true)]
    async fn a_reader_waits_for_a_file_that_grows_slowly_and_not_for_one_that_stands_still() {
        let (sender, receiver) = watch::channel(0);
        let mut written = BytesWritten(receiver);
        let growing = async {
            for length in 1..=3 {
                tokio::time::sleep(STEP_TIME_MAX).await;
                sender.send_replace(length);
            }
        };
        tokio::join!(growing, written.up_to(3)).1.unwrap();
        let waited = timeout(PAUSE_MAX * 2, written.up_to(4)).await.expect("the wait ends");
        assert_eq!(waited.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
