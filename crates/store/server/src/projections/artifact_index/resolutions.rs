//! Remembers how each ref was resolved, to notice a second resolution however late it arrives.

use std::collections::BTreeSet;
use std::hash::Hash;

use super::generations::hash;

/// The bits of an entry that stand for the resolution. One conflict in 16 million goes unnoticed.
const RESOLUTION_MASK: u64 = (1 << 24) - 1;

/// Each entry has the hash of a ref in its upper bits, and takes about 14 bytes. Two refs with one hash only make a false candidate.
#[derive(Default)]
pub(super) struct Resolutions(BTreeSet<u64>);

impl Resolutions {
    /// Returns whether the ref may have another resolution too.
    pub(super) fn insert(&mut self, produced_ref: impl Hash, resolution: impl Hash) -> bool {
        let first = hash(produced_ref) & !RESOLUTION_MASK;
        self.0.insert(first | (hash(resolution) & RESOLUTION_MASK));
        self.0.range(first..=first | RESOLUTION_MASK).nth(1).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_resolution_is_noticed_however_many_refs_lie_between() {
        let mut resolutions = Resolutions::default();
        assert!((0..250_000_u32).all(|produced_ref| !resolutions.insert(produced_ref, "first")));
        assert!(!resolutions.insert(0_u32, "first"));
        assert!(resolutions.insert(0_u32, "second"));
    }
}
