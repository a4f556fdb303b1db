//! Finds the resolution that readers see for each ref of an artifact.
//!
//! Two transitions can resolve a ref differently, after a partition or a redo. The later one wins in a merge, but an import would refuse it.

use std::cmp::Reverse;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use plimsoll_domain::projection::{Place, ProducedRef, RefKey, Resolution};

/// It has only hashes, because the texts could take gigabytes for a whole store.
#[derive(Default)]
pub(super) struct Resolutions(Vec<Resolved>);

struct Resolved {
    key: u64,
    answer: u64,
    place: Place,
}

impl Resolutions {
    pub(super) fn add(&mut self, key: &RefKey, resolution: &Resolution, place: Place) {
        self.0.push(Resolved { key: hash(key), answer: hash_of_answer(resolution), place });
    }

    /// Keeps only the winner of each ref. Call it after the last [`Self::add`].
    pub(super) fn settle(&mut self, tombstone: Option<Place>) {
        self.0.retain(|resolved| Some(resolved.place) > tombstone);
        self.0.sort_unstable_by_key(|resolved| (resolved.key, Reverse(resolved.place.stamp())));
        self.0.dedup_by_key(|resolved| resolved.key);
    }

    /// Whether the ref is resolved, and readers see another resolution.
    pub(super) fn has_lost(&self, produced: &ProducedRef) -> bool {
        let Some(resolution) = &produced.resolution else { return false };
        let found = self.0.binary_search_by_key(&hash(&produced.key), |resolved| resolved.key);
        found.is_ok_and(|index| self.0[index].answer != hash_of_answer(resolution))
    }
}

/// Covers what [`Resolution::agrees_with`] compares.
fn hash_of_answer(resolution: &Resolution) -> u64 {
    hash((resolution.number, &resolution.url))
}

pub(super) fn hash(name: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(name)
}
