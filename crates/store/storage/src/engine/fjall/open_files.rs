//! Divides an engine's file descriptors between fjall's cache and the reclaimer.

use rustix::process::{Resource, getrlimit};

/// The most files that stay open, limited to a quarter of the process's descriptors. A compaction opens more.
const OPEN_FILES_MAX: usize = 256;

fn total_max() -> usize {
    let limit = getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok());
    limit.map_or(OPEN_FILES_MAX, |limit| OPEN_FILES_MAX.min(limit / 4))
}

/// The reclaimer's part. Usually 32, which is enough for the inputs of a large compaction.
pub(super) fn obsolete_max() -> usize {
    total_max() / 8
}

/// The share of open files that fjall's cache may use.
pub(super) fn cached_max() -> usize {
    total_max() - obsolete_max()
}
