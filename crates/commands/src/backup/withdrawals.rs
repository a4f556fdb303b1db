//! The erasures and token revocations that came after a backup. A restore applies them, so that it revives no secret.
//!
//! Values are erased before the store gets their facts, so their bytes never reach the data directory.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use plimsoll_client::wire::backup::encode_records;
use plimsoll_client::wire::record::token::encode_token_entry;
use plimsoll_client::wire::record::v1::{StoredFact, encode_fact};
use plimsoll_domain::id::NodeId;
use plimsoll_domain::projection::{Amendments, Field, Signature};
use plimsoll_domain::tokens::{TokenEntry, TokenId, TokenSet};

use super::repairs::{WriteName, name_of};
use super::repository::facts_of;

/// What the operator wants back.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Revived {
    pub(super) values: bool,
    pub(super) tokens: bool,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Withdrawals {
    /// The cluster of the backup that is restored.
    origin: String,
    revived: Revived,
    /// An erasure from another cluster names the node that first accepted its write. So it applies if that cluster was restored from
    /// this one, and not if it merely uses the same ids.
    erasures: BTreeMap<(WriteName, Option<NodeId>), BTreeMap<Field, Signature>>,
    revoked: BTreeSet<TokenId>,
}

impl Withdrawals {
    pub(super) fn new(origin: &str, revived: Revived) -> Self {
        Self { origin: origin.to_owned(), revived, erasures: BTreeMap::new(), revoked: BTreeSet::new() }
    }

    pub(super) const fn revived(&self) -> Revived {
        self.revived
    }

    /// Notes the erasures in facts of the cluster `origin`.
    pub(super) fn add_erasures(&mut self, origin: &str, facts: &[StoredFact]) {
        for stored in facts.iter().filter(|stored| stored.fact.amendments.has_erasures() && !self.revived.values) {
            let accepted_by = (origin != self.origin).then_some(stored.fact.first.node);
            let erased = stored.fact.amendments.erased().map(|(field, by)| (field.clone(), by.clone()));
            self.erasures.entry((name_of(stored), accepted_by)).or_default().extend(erased);
        }
    }

    pub(super) fn add_revocations(&mut self, tokens: &TokenSet) {
        let revoked = tokens.after(None).filter(|entry| entry.is_revoked && !self.revived.tokens);
        self.revoked.extend(revoked.map(|entry| entry.id));
    }

    pub(super) fn has_erasures(&self) -> bool {
        !self.erasures.is_empty()
    }

    pub(super) fn revokes(&self, token: TokenId) -> bool {
        self.revoked.contains(&token)
    }

    /// The erasures that apply to a fact of the backup.
    pub(super) fn erasures_of(&self, saved: &StoredFact) -> BTreeMap<Field, Signature> {
        let keys = [None, Some(saved.fact.first.node)].map(|accepted_by| (name_of(saved), accepted_by));
        keys.iter().filter_map(|key| self.erasures.get(key)).flat_map(Clone::clone).collect()
    }

    /// An object with facts, without the erased values.
    pub(super) fn erase_from(&self, object: Bytes) -> anyhow::Result<Bytes> {
        if !self.has_erasures() {
            return Ok(object);
        }
        let records = facts_of(&object)?.into_iter().map(|saved| {
            let erasures = Amendments::new(None, self.erasures_of(&saved));
            encode_fact(&saved.tenant, &saved.fact.with_amendments(&erasures))
        });
        Ok(encode_records(records).into())
    }

    /// The revocations of the backup's tokens, as an object with tokens.
    pub(super) fn revocations(&self, saved: &TokenSet) -> Bytes {
        let revoked = saved.after(None).filter(|entry| self.revokes(entry.id));
        encode_records(revoked.map(|entry| encode_token_entry(&TokenEntry::revoked(entry.id)))).into()
    }
}
