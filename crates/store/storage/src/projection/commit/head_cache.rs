//! The writer's cache of heads, which it needs to decide an artifact's next transition.
//!
//! Only the writer has them, so they need no lock; and they are as of the latest *decided* group, ahead of the readers by at most the
//! groups that wait for a sync. They are kept as they are stored: decoded, they take twice the room, and a head that is not here costs
//! more than decoding ten that are.

use byteview::ByteView;
use quick_cache::Weighter;
use quick_cache::unsync::{Cache, DefaultLifecycle};

use crate::projection::shared::Hasher;

/// The approximate size of an entry, without its key and record.
const ENTRY_BYTES: usize = 136;

/// The usual size of an entry, by which places are reserved.
const ENTRY_BYTES_USUAL: u64 = 480;

/// Records of heads by key of [`crate::projection::layout::head`]. They share their bytes with the batch that has written them.
pub(crate) type Heads = Cache<ByteView, ByteView, HeadBytes, Hasher>;

#[derive(Debug, Clone)]
pub(crate) struct HeadBytes;

impl Weighter<ByteView, ByteView> for HeadBytes {
    fn weight(&self, key: &ByteView, record: &ByteView) -> u64 {
        (ENTRY_BYTES + key.len() + record.len()) as u64
    }
}

pub(crate) fn cache(bytes: u64, hasher: Hasher) -> Heads {
    let entries = usize::try_from(bytes / ENTRY_BYTES_USUAL).unwrap_or(usize::MAX);
    Cache::with(entries, bytes, HeadBytes, hasher, DefaultLifecycle::default())
}
