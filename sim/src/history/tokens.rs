//! What clients saw of managed API tokens.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::store::Store;

/// A token whose creation was acknowledged.
#[derive(Debug, Clone, Default)]
pub(crate) struct Token {
    pub(crate) id: String,
    pub(crate) secret: String,
    /// The stores that have confirmed its creation.
    pub(crate) created_in: BTreeSet<Store>,
    /// Whether a revocation was sent. One without an answer may have taken effect.
    pub(crate) may_be_revoked: bool,
    /// When each store first confirmed the revocation, or answered that the token was revoked.
    pub(crate) revoked_since: BTreeMap<Store, Duration>,
    /// When the last request that each store accepted was sent.
    pub(crate) last_accepted: BTreeMap<Store, Duration>,
    /// The answer of each node after the calm.
    pub(crate) in_the_end: BTreeMap<Store, Reception>,
}

/// How a node answered a request with a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reception {
    Accepted,
    /// A 401 that says that the token was revoked.
    Revoked,
    /// Any other 401.
    Unknown,
    /// Another status, or no answer.
    Unavailable,
}
