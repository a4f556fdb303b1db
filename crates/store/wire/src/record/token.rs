//! A managed API token or its revocation, as notes, backups and peers have it.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, ArtifactId, TenantId};
use plimsoll_domain::prefixes::{PrefixLimits, Prefixes};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::{ManagedToken, TokenEntry, TokenId};
use serde::de::Error;
use serde::{Deserialize, Serialize};

use super::{RecordError, decode, encode, schema_of};
use crate::compact::{self, Compact, Store};

const SCHEMA: u8 = 1;

/// A token with prefixes.
const LIMITED_SCHEMA: u8 = 2;

#[derive(Serialize, Deserialize)]
#[serde(remote = "ManagedToken")]
struct TokenFields {
    #[serde(with = "compact")]
    name: Actor,
    #[serde(with = "compact")]
    tenant: TenantId,
    scopes: u16,
    #[serde(skip)]
    limits: PrefixLimits,
    #[serde(with = "compact")]
    digest: Digest,
    #[serde(with = "compact")]
    session_digest: Digest,
    #[serde(with = "compact")]
    created_by: Actor,
    #[serde(with = "compact")]
    created_at: UnixNanos,
    #[serde(with = "compact")]
    expires_at: Option<UnixNanos>,
}

#[derive(Serialize, Deserialize)]
struct StoredToken(#[serde(with = "TokenFields")] ManagedToken);

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredEntry {
    #[serde(with = "compact")]
    id: TokenId,
    token: Option<StoredToken>,
    is_revoked: bool,
}

impl From<StoredEntry> for TokenEntry {
    fn from(StoredEntry { id, token, is_revoked }: StoredEntry) -> Self {
        Self { id, token: token.map(|StoredToken(token)| token), is_revoked }
    }
}

/// An entry, and the prefixes of its token.
#[derive(Serialize, Deserialize)]
pub(crate) struct LimitedEntry {
    entry: StoredEntry,
    #[serde(with = "compact")]
    read: Prefixes,
    #[serde(with = "compact")]
    write: Prefixes,
}

impl StoredEntry {
    /// It has no place for prefixes, so a limited token would come out unlimited.
    ///
    /// # Panics
    /// If the token is limited.
    pub(crate) fn of_unlimited(entry: &TokenEntry) -> Self {
        assert!(!entry.is_limited(), "a limited token is never written without its prefixes");
        LimitedEntry::from(entry).entry
    }
}

impl From<&TokenEntry> for LimitedEntry {
    fn from(TokenEntry { id, token, is_revoked }: &TokenEntry) -> Self {
        let PrefixLimits { read, write } = token.as_ref().map(|token| token.limits.clone()).unwrap_or_default();
        let entry = StoredEntry { id: *id, token: token.clone().map(StoredToken), is_revoked: *is_revoked };
        Self { entry, read, write }
    }
}

impl From<LimitedEntry> for TokenEntry {
    fn from(LimitedEntry { entry, read, write }: LimitedEntry) -> Self {
        let entry = Self::from(entry);
        let token = entry.token.map(|token| ManagedToken { limits: PrefixLimits { read, write }, ..token });
        Self { token, ..entry }
    }
}

impl Compact<Store> for Prefixes {
    type Packed = Option<Vec<String>>;

    fn pack(&self) -> Self::Packed {
        self.to_texts()
    }

    fn unpack<E: Error>(texts: Self::Packed) -> Result<Self, E> {
        Ok(Option::<Vec<ArtifactId>>::unpack(texts)?.map_or(Self::ALL, Self::of))
    }
}

pub fn encode_token_entry(entry: &TokenEntry) -> Vec<u8> {
    if entry.is_limited() {
        encode(LIMITED_SCHEMA, &LimitedEntry::from(entry))
    } else {
        encode(SCHEMA, &StoredEntry::of_unlimited(entry))
    }
}

pub fn decode_token_entry(record: &[u8]) -> Result<TokenEntry, RecordError> {
    if schema_of(record) == Some(LIMITED_SCHEMA) {
        decode::<LimitedEntry>(LIMITED_SCHEMA, record).map(TokenEntry::from)
    } else {
        decode::<StoredEntry>(SCHEMA, record).map(TokenEntry::from)
    }
}
