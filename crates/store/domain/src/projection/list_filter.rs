//! Which artifacts a list has.

use super::conditions::Conditions;
use super::search::{SearchTerm, SearchText};
use crate::prefixes::Prefixes;
use crate::timestamp::UnixNanos;

/// An artifact must meet all parts. The default selects all artifacts.
#[derive(Debug, Clone, Default)]
pub struct ListFilter {
    /// What their ids begin with.
    pub prefix: String,
    /// The artifacts that the reader may see.
    pub within: Prefixes,
    pub conditions: Conditions,
    /// What their ids, titles or attributes contain.
    pub text: Option<SearchTerm>,
    /// What their ids contain.
    pub search: SearchText,
    /// Their statuses are from before this time.
    pub since_before: Option<UnixNanos>,
    pub since_after: Option<UnixNanos>,
    /// Whether they have lost decisions. No state of the past has any.
    pub conflicted: Option<bool>,
    /// The list has the artifacts as they were then, and the other parts apply to those states.
    pub as_of: Option<UnixNanos>,
}

impl ListFilter {
    /// The id of each selected artifact begins with exactly one of these. They are sorted.
    pub fn prefixes(&self) -> Vec<&str> {
        self.within.below(&self.prefix)
    }

    pub fn covers(&self, id: &str) -> bool {
        id.starts_with(&self.prefix) && self.within.covers(id)
    }

    pub fn covers_all_ids(&self) -> bool {
        self.prefix.is_empty() && self.within.is_all()
    }

    pub const fn has_any_for_since(&self) -> bool {
        self.since_before.is_some() || self.since_after.is_some()
    }

    #[inline]
    pub fn allows_since(&self, since: UnixNanos) -> bool {
        self.since_before.is_none_or(|before| since < before) && self.since_after.is_none_or(|after| since > after)
    }

    /// Whether it selects by anything but the prefixes and the statuses.
    pub fn has_any_for_content(&self) -> bool {
        self.conditions.has_any_for_attributes()
            || self.text.is_some()
            || !self.search.is_empty()
            || self.has_any_for_since()
            || self.conflicted.is_some()
    }

    /// The filter for all artifacts that have the same prefixes at the same time.
    #[must_use]
    pub fn only_prefixes(&self) -> Self {
        Self { prefix: self.prefix.clone(), within: self.within.clone(), as_of: self.as_of, ..Self::default() }
    }
}
