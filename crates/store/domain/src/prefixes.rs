//! Access by prefix: the artifacts that a token may read, and those that it may write.
//!
//! Prefixes are compared byte for byte. A prefix follows the rules of an artifact id, so it is never empty.

use std::sync::Arc;

use crate::id::ArtifactId;

/// The most prefixes in one list of a token or a rule. A managed token then has at most 33 KiB.
pub const PREFIXES_MAX: usize = 64;

/// A set of artifacts: all, or those whose ids begin with one of some prefixes.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Prefixes {
    /// `None` for all artifacts. They are sorted, and none begins with another.
    listed: Option<Arc<[ArtifactId]>>,
}

impl Prefixes {
    pub const ALL: Self = Self { listed: None };

    /// Without any prefix, the set is empty.
    pub fn of(prefixes: impl IntoIterator<Item = ArtifactId>) -> Self {
        let mut sorted = Vec::from_iter(prefixes);
        sorted.sort_unstable();
        sorted.dedup_by(|later, earlier| later.as_str().starts_with(earlier.as_str()));
        Self { listed: Some(sorted.into()) }
    }

    /// `None` for all artifacts.
    pub fn listed(&self) -> Option<&[ArtifactId]> {
        self.listed.as_deref()
    }

    pub fn to_texts(&self) -> Option<Vec<String>> {
        self.listed().map(|listed| listed.iter().map(ToString::to_string).collect())
    }

    pub const fn is_all(&self) -> bool {
        self.listed.is_none()
    }

    pub fn is_empty(&self) -> bool {
        self.listed().is_some_and(<[_]>::is_empty)
    }

    /// Whether the set has this id, and so every id that begins with it.
    pub fn covers(&self, id: &str) -> bool {
        let Some(listed) = self.listed() else { return true };
        let not_after = &listed[..listed.partition_point(|prefix| prefix.as_str() <= id)];
        not_after.last().is_some_and(|prefix| id.starts_with(prefix.as_str()))
    }

    /// The part of the set whose ids begin with `prefix`. The result is sorted, and no id has two of its prefixes.
    pub fn below<'a>(&'a self, prefix: &'a str) -> Vec<&'a str> {
        if self.covers(prefix) {
            return vec![prefix];
        }
        let listed = self.listed().unwrap_or_default().iter().map(ArtifactId::as_str);
        listed.filter(|own| own.starts_with(prefix)).collect()
    }

    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        match (self.listed(), other.listed()) {
            (Some(own), Some(others)) => Self::of(own.iter().chain(others).cloned()),
            _ => Self::ALL,
        }
    }
}

/// The artifacts on which the scopes of a token apply. The default is all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PrefixLimits {
    pub read: Prefixes,
    pub write: Prefixes,
}

impl PrefixLimits {
    pub const NONE: Self = Self { read: Prefixes::ALL, write: Prefixes::ALL };

    /// `both` limits reading and writing, and `write` replaces it for writing.
    pub fn new(both: Option<Prefixes>, write: Option<Prefixes>) -> Self {
        let read = both.unwrap_or_default();
        Self { write: write.unwrap_or_else(|| read.clone()), read }
    }

    pub const fn is_limited(&self) -> bool {
        !self.read.is_all() || !self.write.is_all()
    }
}

/// Whether a prefix ends where a name does. `web` does not, and also covers `website/`.
pub fn ends_with_separator(prefix: &str) -> bool {
    prefix.ends_with(|last: char| !last.is_alphanumeric())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn set(prefixes: &[String]) -> Prefixes {
        Prefixes::of(prefixes.iter().map(|prefix| ArtifactId::parse(prefix.as_str()).unwrap()))
    }

    fn prefixes() -> impl Strategy<Value = Vec<String>> {
        prop::collection::vec("[aéè/]{1,3}", 0..6)
    }

    proptest! {
        #[test]
        fn a_set_has_exactly_the_ids_that_begin_with_a_prefix(own in prefixes(), others in prefixes(), id in "[aéè/]{1,5}") {
            let has = |prefixes: &[String]| prefixes.iter().any(|prefix| id.starts_with(prefix));
            prop_assert_eq!(set(&own).covers(&id), has(&own));
            prop_assert_eq!(set(&own).union(&set(&others)).covers(&id), has(&own) || has(&others));
            prop_assert!(set(&own).union(&Prefixes::ALL).covers(&id));
        }

        #[test]
        fn the_part_below_a_prefix_has_each_id_once(own in prefixes(), asked in "[aéè/]{0,3}", id in "[aéè/]{1,5}") {
            let set = set(&own);
            let below = set.below(&asked);
            let times = below.iter().filter(|prefix| id.starts_with(**prefix)).count();
            prop_assert_eq!(times, usize::from(set.covers(&id) && id.starts_with(&asked)));
            prop_assert!(below.is_sorted());
        }
    }
}
