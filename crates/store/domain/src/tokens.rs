//! Managed API tokens: those that operators create and revoke while the cluster runs.
//!
//! They are two grow-only sets, *created* and *revoked*, which nodes merge by union. Nothing has a timestamp that decides an order, so no
//! clock, retry or late arrival can undo a revocation.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::digest::Digest;
use crate::hex_id;
use crate::id::{Actor, NotHex, TenantId};
use crate::prefixes::PrefixLimits;
use crate::timestamp::UnixNanos;

/// A node creates no token while this many are valid. Revoked and expired tokens do not count, and a merge is never refused.
pub const VALID_TOKENS_MAX: usize = 10_000;

/// Nodes compare their tokens in this many buckets, and exchange only the buckets that differ.
const BUCKETS: usize = 32;

hex_id! {
    /// The random id of a managed token, which is no secret. Its text is 16 hex digits.
    TokenId, NotHex
}

impl TokenId {
    /// The last eight digits of the id. A token that replaces another keeps them, so they tell which tokens belong to one writer.
    pub const fn writer(self) -> u64 {
        self.number() & u32::MAX as u64
    }

    /// This id for a token that replaces another.
    #[must_use]
    pub const fn replacing(self, other: Self) -> Self {
        Self::new(self.number() - self.writer() + other.writer())
    }
}

/// A token without its secret. It never changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ManagedToken {
    /// The author of the changes that are made with it. Several tokens may have the same name.
    pub name: Actor,
    pub tenant: TenantId,
    /// One bit for each scope.
    pub scopes: u16,
    pub limits: PrefixLimits,
    /// The hash of its secret.
    pub digest: Digest,
    /// The hash of the secret of its console sessions.
    pub session_digest: Digest,
    pub created_by: Actor,
    pub created_at: UnixNanos,
    pub expires_at: Option<UnixNanos>,
}

impl ManagedToken {
    pub fn has_expired(&self, now: UnixNanos) -> bool {
        self.expires_at.is_some_and(|expires_at| expires_at <= now)
    }
}

/// What both sets have for one id. Nodes send it as a whole, so a revoked token never arrives without its revocation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenEntry {
    pub id: TokenId,
    /// `None` if the revocation has arrived first.
    pub token: Option<ManagedToken>,
    pub is_revoked: bool,
}

impl TokenEntry {
    pub const fn created(id: TokenId, token: ManagedToken) -> Self {
        Self { id, token: Some(token), is_revoked: false }
    }

    pub const fn revoked(id: TokenId) -> Self {
        Self { id, token: None, is_revoked: true }
    }

    pub fn is_limited(&self) -> bool {
        self.token.as_ref().is_some_and(|token| token.limits.is_limited())
    }

    fn bucket(&self) -> usize {
        usize::from(self.id.number().to_le_bytes()[0]) % BUCKETS
    }

    fn hash(&self) -> u64 {
        let state = [u8::from(self.token.is_some()), u8::from(self.is_revoked)];
        let digest = Digest::of_parts([&self.id.number().to_le_bytes()[..], &state]);
        u64::from_le_bytes(*digest.bytes().first_chunk().expect("a digest has 32 bytes"))
    }
}

/// The hash of each bucket of a [`TokenSet`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TokenSummary(pub [u64; BUCKETS]);

impl TokenSummary {
    /// The hash of the whole set.
    pub fn total(&self) -> u64 {
        self.0.iter().fold(0, |total, bucket| total ^ bucket)
    }

    /// Adds an entry, or removes one that was added.
    fn toggle(&mut self, entry: &TokenEntry) {
        self.0[entry.bucket()] ^= entry.hash();
    }
}

/// All managed tokens that a node knows of.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TokenSet {
    entries: BTreeMap<TokenId, TokenEntry>,
    /// Has the digest and the session digest of each token.
    ids: BTreeMap<Digest, TokenId>,
    summary: TokenSummary,
    scopes_ever_granted: u16,
}

impl TokenSet {
    pub fn merge(&mut self, mut entry: TokenEntry) {
        if let Some(known) = self.entries.remove(&entry.id) {
            self.summary.toggle(&known);
            entry.token = known.token.or(entry.token);
            entry.is_revoked |= known.is_revoked;
        }
        if let Some(token) = &entry.token {
            self.ids.extend([(token.digest, entry.id), (token.session_digest, entry.id)]);
            self.scopes_ever_granted |= token.scopes;
        }
        self.summary.toggle(&entry);
        self.entries.insert(entry.id, entry);
    }

    /// Whether a merge of the entry would change the set.
    pub fn lacks(&self, entry: &TokenEntry) -> bool {
        let Some(known) = self.get(entry.id) else { return true };
        let lacks_token = entry.token.is_some() && known.token.is_none();
        let lacks_revocation = entry.is_revoked && !known.is_revoked;
        lacks_token || lacks_revocation
    }

    pub fn get(&self, id: TokenId) -> Option<&TokenEntry> {
        self.entries.get(&id)
    }

    /// The token that has this digest or this session digest.
    pub fn find(&self, digest: &Digest) -> Option<&TokenEntry> {
        self.get(*self.ids.get(digest)?)
    }

    /// The entries in the order of their ids.
    pub fn after(&self, id: Option<TokenId>) -> impl Iterator<Item = &TokenEntry> {
        let start = id.map_or(Bound::Unbounded, Bound::Excluded);
        self.entries.range((start, Bound::Unbounded)).map(|(_, entry)| entry)
    }

    /// Like [`TokenSet::after`], but only the entries that a set with this summary may lack.
    pub fn differing(&self, theirs: TokenSummary, after: Option<TokenId>) -> impl Iterator<Item = &TokenEntry> {
        self.after(after).filter(move |entry| self.summary.0[entry.bucket()] != theirs.0[entry.bucket()])
    }

    /// The tokens that are neither revoked nor expired.
    pub fn valid(&self, now: UnixNanos) -> impl Iterator<Item = &ManagedToken> {
        self.valid_with_ids(now).map(|(_, token)| token)
    }

    pub fn valid_with_ids(&self, now: UnixNanos) -> impl Iterator<Item = (TokenId, &ManagedToken)> {
        let unrevoked = self.entries.values().filter(|entry| !entry.is_revoked);
        unrevoked
            .filter_map(|entry| Some((entry.id, entry.token.as_ref()?)))
            .filter(move |(_, token)| !token.has_expired(now))
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub const fn summary(&self) -> TokenSummary {
        self.summary
    }

    /// The scopes of all tokens together, including those that are revoked or expired.
    pub const fn scopes_ever_granted(&self) -> u16 {
        self.scopes_ever_granted
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn created(number: u8) -> TokenEntry {
        let token = ManagedToken {
            name: Actor::parse("ci").unwrap(),
            tenant: TenantId::parse("acme").unwrap(),
            scopes: number.into(),
            limits: PrefixLimits::NONE,
            digest: Digest::of(&[number]),
            session_digest: Digest::of(&[number, 1]),
            created_by: Actor::parse("operator").unwrap(),
            created_at: UnixNanos::new(1),
            expires_at: None,
        };
        TokenEntry::created(TokenId::new(number.into()), token)
    }

    fn entries() -> impl Strategy<Value = Vec<TokenEntry>> {
        let revoked = (0..70_u64).prop_map(|number| TokenEntry::revoked(TokenId::new(number)));
        prop::collection::vec(prop_oneof![(0..70_u8).prop_map(created), revoked], 0..80)
    }

    fn set_of(entries: &[TokenEntry]) -> TokenSet {
        let mut set = TokenSet::default();
        for entry in entries {
            set.merge(entry.clone());
        }
        set
    }

    proptest! {
        #[test]
        fn order_and_repetition_do_not_matter(one in entries(), other in entries()) {
            prop_assert_eq!(set_of(&[&one[..], &other].concat()), set_of(&[&other[..], &one, &other].concat()));
        }

        #[test]
        fn a_revocation_is_final(entries in entries()) {
            let set = set_of(&entries);
            for revocation in entries.iter().filter(|entry| entry.is_revoked) {
                prop_assert!(set.get(revocation.id).unwrap().is_revoked);
            }
        }

        #[test]
        fn a_set_lacks_exactly_the_entries_that_change_its_hash(entries in entries()) {
            let mut set = TokenSet::default();
            for entry in entries {
                let lacks = set.lacks(&entry);
                let before = set.summary().total();
                set.merge(entry);
                prop_assert_eq!(lacks, set.summary().total() != before);
            }
        }

        #[test]
        fn the_differing_buckets_are_enough_for_the_union(own in entries(), theirs in entries()) {
            let sent = Vec::from_iter(set_of(&theirs).differing(set_of(&own).summary(), None).cloned());
            prop_assert_eq!(set_of(&[own.clone(), sent].concat()), set_of(&[own, theirs].concat()));
        }
    }
}
