//! What the writer keeps in memory so that it seldom reads the engine: the heads of artifacts, the indexes of those that are being
//! repaired, the rows of the log that it has read lately, and a filter of the keys of all facts.
//!
//! Only the writer uses them, so they need no lock.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use byteview::ByteView;
use plimsoll_domain::projection::{FactKey, Mentions};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v2::StoredHead;
use quick_cache::Weighter;
use quick_cache::unsync::{Cache, DefaultLifecycle};

use crate::engine::{Batch, Direction, Engine, EngineError, KeyRange, Table};
use crate::projection::layout;
use crate::projection::shared::Hasher;

/// The approximate size of an entry, without its key and record.
const ENTRY_BYTES: usize = 136;

/// Records of heads by key of [`crate::projection::layout::head`]. They share their bytes with the batch that has written them.
///
/// The heads are as of the latest *decided* group, so they are ahead of the readers by the groups that wait for a sync. They are kept as they
/// are stored: decoded, they take twice the room, and a miss costs more than decoding ten heads.
pub(crate) type Heads = Cache<ByteView, ByteView, HeadBytes, Hasher>;

#[derive(Debug, Clone)]
pub(crate) struct HeadBytes;

impl Weighter<ByteView, ByteView> for HeadBytes {
    fn weight(&self, key: &ByteView, record: &ByteView) -> u64 {
        (ENTRY_BYTES + key.len() + record.len()) as u64
    }
}

pub(crate) fn heads(bytes: u64, hasher: Hasher) -> Heads {
    Cache::with(bytes, HeadBytes, hasher, DefaultLifecycle::default())
}

/// The memory for [`KeptMentions`]: enough for a repair that goes back and forth among some 40,000 artifacts.
const MENTIONS_BYTES_MAX: usize = 64 << 20;

/// An index is dropped once no stored fact of its artifact has changed for this long, or at most twice as long.
const MENTIONS_IDLE_MAX: Duration = Duration::from_secs(60);

/// The indexes of the artifacts whose past has changed lately, by key of [`crate::projection::layout::head`].
///
/// They outlast their group, so that a repair or a replay builds each one once. A merge takes an index out, and puts it back if it succeeds.
#[derive(Default)]
pub(crate) struct KeptMentions {
    indexes: BTreeMap<ByteView, Kept>,
    bytes: usize,
    trimmed_at: UnixNanos,
}

pub(crate) struct Kept {
    pub(crate) mentions: Mentions,
    needed_at: UnixNanos,
}

impl KeptMentions {
    /// The index of an artifact, which may not be loaded. Ordinary posts keep it up to date, but do not keep it alive.
    pub(crate) fn take(&mut self, head_key: &[u8], changes_the_past: bool, now: UnixNanos) -> Kept {
        let Some(kept) = self.indexes.remove(head_key) else {
            return Kept { mentions: Mentions::default(), needed_at: now };
        };
        self.bytes -= kept.mentions.bytes();
        if changes_the_past { Kept { needed_at: now, ..kept } } else { kept }
    }

    /// Keeps nothing for a history that fits its head, which is quick to read again.
    pub(crate) fn keep(&mut self, head_key: &[u8], kept: Kept, head: &StoredHead) {
        if kept.mentions.is_loaded() && head.history.apart.is_some() {
            self.bytes += kept.mentions.bytes();
            self.indexes.insert(head_key.into(), kept);
        }
    }

    /// Drops the idle indexes now and then, and those that are cheapest to build again if memory is short.
    ///
    /// Dropping the least recently used would drop each one just before its turn, because a job tends to visit its artifacts in a circle.
    pub(crate) fn trim(&mut self, now: UnixNanos) {
        if self.bytes <= MENTIONS_BYTES_MAX && now.since(self.trimmed_at) <= MENTIONS_IDLE_MAX {
            return;
        }
        let mut indexes = Vec::from_iter(std::mem::take(&mut self.indexes));
        indexes.retain(|(_, kept)| now.since(kept.needed_at) <= MENTIONS_IDLE_MAX);
        indexes.sort_by_key(|(_, kept)| std::cmp::Reverse(kept.mentions.facts_read()));
        (self.bytes, self.trimmed_at) = (0, now);
        // A quarter stays free, so that the next groups need not sort again. The first index stays even if it is too large by itself.
        for (head_key, kept) in indexes {
            if self.indexes.is_empty() || self.bytes + kept.mentions.bytes() <= MENTIONS_BYTES_MAX / 4 * 3 {
                self.bytes += kept.mentions.bytes();
                self.indexes.insert(head_key, kept);
            }
        }
    }
}

/// The memory for [`ReadPacks`]: about 60,000 ordinary facts.
const PACKS_BYTES_MAX: usize = 8 << 20;

/// The packs of the log that were read from the engine lately, by the sequence of their first fact.
///
/// A repair reads each of its facts and their neighbours in the history. The other facts of those packs usually have their turn next.
#[derive(Default)]
pub(crate) struct ReadPacks {
    packs: BTreeMap<u64, Vec<u8>>,
    /// It counts the packs that were dropped one by one too.
    bytes: usize,
    is_in_use: bool,
}

impl ReadPacks {
    pub(crate) fn get(&mut self, engine: &dyn Engine, first: u64) -> Result<Option<&[u8]>, EngineError> {
        if self.bytes > PACKS_BYTES_MAX {
            *self = Self::default();
        }
        self.is_in_use = true;
        Ok(match self.packs.entry(first) {
            Entry::Occupied(pack) => Some(pack.into_mut()),
            Entry::Vacant(place) => engine.get(Table::Log, &layout::log(first))?.map(|pack| {
                self.bytes += pack.len();
                place.insert(pack).as_slice()
            }),
        })
    }

    /// Drops the packs that a group has changed, or all if it has read none.
    pub(crate) fn end_group(&mut self, batch: &Batch) {
        if std::mem::take(&mut self.is_in_use) {
            let changed = batch.range(Table::Log, KeyRange::prefix(&[]));
            for first in changed.filter_map(|(key, _)| layout::log_sequence(key)) {
                self.packs.remove(&first);
            }
        } else {
            *self = Self::default();
        }
    }
}

/// The keys that are loaded in one step, which a write may have to wait for.
const SLICE_KEYS: usize = if cfg!(test) { 3 } else { 512 };

/// With two bits for each key, the filter still saves nearly half of the lookups. A fuller one is not worth loading.
const KEYS_PER_WORD_MAX: u64 = 32;

/// A Bloom filter of the keys of all stored facts, so that the writer need not ask the engine about a new transition id.
///
/// Nearly every id is new, and that is the engine's most expensive lookup: it has to miss in every memtable and every table.
///
/// The filter is only in memory. After a start the writer fills it between groups, in the order of the keys, and it excludes no key that it
/// has not come to yet. Its size is fixed: the fuller it is, the more lookups go to the engine.
pub(crate) struct KeyFilter {
    /// The four bits of a key are in one word, so a lookup is one cache miss.
    words: Box<[u64]>,
    loading: Loading,
}

/// Which of the stored keys the filter has.
enum Loading {
    /// Those before this one.
    From(Vec<u8>),
    Complete,
    /// The filter excludes no key until the next start.
    Abandoned,
}

impl KeyFilter {
    /// Allocates `bytes`, and skips loading if the store has too many facts.
    pub(crate) fn new(bytes: u64, facts: u64) -> Self {
        let words = (bytes / 8).max(1);
        let loading = if facts / words < KEYS_PER_WORD_MAX {
            Loading::From(Vec::new())
        } else {
            tracing::info!(
                facts,
                "too many transitions for the filter of transition ids: more `cache_mib` would speed up writes"
            );
            Loading::Abandoned
        };
        Self { words: vec![0; usize::try_from(words).expect("the filter fits in memory")].into(), loading }
    }

    /// Must be called for each key that is written.
    pub(crate) fn insert(&mut self, key: FactKey) {
        let (word, bits) = self.place(key);
        self.words[word] |= bits;
    }

    /// `false` only if no fact has this key.
    pub(crate) fn may_contain(&self, key: FactKey) -> bool {
        let (word, bits) = self.place(key);
        let is_loaded = match &self.loading {
            Loading::From(next) => key.bytes()[..] < next[..],
            Loading::Complete => true,
            Loading::Abandoned => false,
        };
        !is_loaded || self.words[word] & bits == bits
    }

    /// Whether [`KeyFilter::load_slice`] has work left.
    pub(crate) const fn is_loading(&self) -> bool {
        matches!(self.loading, Loading::From(_))
    }

    /// Loads the next stored keys. An error ends the loading: a retry would spin on a damaged table.
    pub(crate) fn load_slice(&mut self, engine: &dyn Engine) {
        let Loading::From(next) = &self.loading else { return };
        let rows =
            engine.scan(Table::Identity, KeyRange::from_key(next.clone()), Direction::Forward).take(SLICE_KEYS + 1);
        match rows.map(|row| Ok(row?.0)).collect::<Result<Vec<_>, EngineError>>() {
            Ok(keys) => {
                self.loading = keys.get(SLICE_KEYS).cloned().map_or(Loading::Complete, Loading::From);
                keys.iter().filter_map(|key| key[..].try_into().ok()).for_each(|key| self.insert(FactKey::new(key)));
            }
            Err(error) => {
                tracing::warn!(%error, "cannot load the filter of transition ids: writes are slower until the next start");
                self.loading = Loading::Abandoned;
            }
        }
    }

    /// A key is a hash already, so its bytes choose the word and the bits.
    fn place(&self, key: FactKey) -> (usize, u64) {
        let [a, b, c, d, first, second, third, fourth, ..] = key.bytes();
        let bits = [first, second, third, fourth].into_iter().fold(0, |bits, byte| bits | 1 << (byte % 64));
        (u32::from_le_bytes([a, b, c, d]) as usize % self.words.len(), bits)
    }
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::id::{TenantId, TransitionId};
    use proptest::prelude::*;

    use super::*;
    use crate::engine::Batch;
    use crate::engine::memory::Memory;

    fn key(number: u32) -> FactKey {
        FactKey::of_transition(&TenantId::parse("acme").unwrap(), &TransitionId::parse(number.to_string()).unwrap())
    }

    fn store(engine: &Memory, keys: impl IntoIterator<Item = FactKey>) {
        let mut batch = Batch::default();
        keys.into_iter().for_each(|key| batch.put(Table::Identity, key.bytes().to_vec(), vec![1]));
        engine.commit(batch).unwrap();
    }

    proptest! {
        /// `None` is a step of loading, and a number is a write.
        #[test]
        fn a_stored_key_is_never_excluded(
            mut stored in prop::collection::vec(any::<u32>(), 0..20),
            steps in prop::collection::vec(any::<Option<u32>>(), 0..30),
        ) {
            let engine = Memory::new();
            store(&engine, stored.iter().copied().map(key));
            let mut filter = KeyFilter::new(1_024, stored.len() as u64);
            for step in steps {
                if let Some(number) = step {
                    filter.insert(key(number));
                    store(&engine, [key(number)]);
                    stored.push(number);
                } else {
                    filter.load_slice(&engine);
                }
                prop_assert!(stored.iter().all(|number| filter.may_contain(key(*number))));
            }
        }
    }

    #[test]
    fn most_new_keys_are_excluded_unless_the_store_is_too_large_for_the_filter() {
        let engine = Memory::new();
        store(&engine, (0..1_000).map(key));
        let excluded = |bytes| {
            let mut filter = KeyFilter::new(bytes, 1_000);
            while filter.is_loading() {
                filter.load_slice(&engine);
            }
            (1_000..2_000).filter(|number| !filter.may_contain(key(*number))).count()
        };
        assert!(excluded(1_000) > 940, "{}", excluded(1_000));
        assert_eq!(excluded(200), 0);
    }
}
