//! A mirror is a cache, so a fetch ends before it takes the disk space that the node needs for its own data.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use crate::files;
use crate::local::LocalRepository;
use crate::repository::ScmError;

/// At 500 MB a second, git writes 5 MB between two looks at the disk.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// A fetch ends while this much is still spare, as git needs a moment to stop.
const MARGIN_BYTES: u64 = 8 << 20;

/// A fetch that did not fit is tried again after this time, or once there is more room.
const RETRY_AFTER: Duration = Duration::from_secs(3_600);

/// The free bytes of the disk beyond what its owner needs; `None` if that is not known.
pub type SpareBytes = Arc<dyn Fn() -> Option<u64> + Send + Sync>;

#[derive(Default)]
pub(crate) struct Room {
    spare_bytes: Option<SpareBytes>,
    /// When a fetch was ended, and how many spare bytes are known to be too few for it.
    too_small: Mutex<Option<(Instant, u64)>>,
}

impl Room {
    pub(crate) fn new(spare_bytes: SpareBytes) -> Self {
        Self { spare_bytes: Some(spare_bytes), too_small: Mutex::default() }
    }

    /// Runs a fetch while there is room. A fetch that is ended leaves nothing behind.
    pub(crate) async fn watch(
        &self,
        mirror: &LocalRepository,
        fetch: impl Future<Output = Result<(), ScmError>>,
    ) -> Result<(), ScmError> {
        let Some(spare_bytes) = &self.spare_bytes else { return fetch.await };
        let spare = || spare_bytes().unwrap_or(u64::MAX);
        let too_small = || self.too_small.lock();
        let at_start = spare();
        let is_hopeless =
            too_small().is_some_and(|(at, bytes)| at.elapsed() < RETRY_AFTER && at_start < bytes + MARGIN_BYTES);
        if at_start >= MARGIN_BYTES && !is_hopeless {
            let runs_short = async {
                while spare() >= MARGIN_BYTES {
                    sleep(LOOK_EVERY).await;
                }
            };
            tokio::select! {
                biased;
                fetched = fetch => return fetched,
                () = runs_short => {}
            }
            // Another program may have filled the disk meanwhile. The fetch answers only for what it has written.
            let written = mirror.with_files(files::remove_leftovers).await?;
            *too_small() = Some((Instant::now(), at_start.min(written + MARGIN_BYTES)));
        }
        Err(ScmError::failed("the data disk has no room for the mirror of this repository beside the node's own data"))
    }
}

impl fmt::Debug for Room {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Room").finish_non_exhaustive()
    }
}
