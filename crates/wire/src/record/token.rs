//! A managed API token or its revocation, as notes, backups and peers have it.

use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::{Actor, Digest};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::{ManagedToken, TokenEntry, TokenId};
use serde::de::Error;
use serde::{Deserialize, Serialize};

use super::{RecordError, decode, encode};
use crate::compact::{self, Compact};

const SCHEMA: u8 = 1;

#[derive(Serialize, Deserialize)]
#[serde(remote = "ManagedToken")]
struct TokenFields {
    #[serde(with = "compact")]
    name: Actor,
    #[serde(with = "compact")]
    tenant: TenantId,
    scopes: u16,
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

impl Compact for TokenEntry {
    type Packed = StoredEntry;

    fn pack(&self) -> StoredEntry {
        StoredEntry { id: self.id, token: self.token.clone().map(StoredToken), is_revoked: self.is_revoked }
    }

    fn unpack<E: Error>(stored: StoredEntry) -> Result<Self, E> {
        Ok(stored.into())
    }
}

pub fn encode_token_entry(entry: &TokenEntry) -> Vec<u8> {
    encode(SCHEMA, &entry.pack())
}

pub fn decode_token_entry(record: &[u8]) -> Result<TokenEntry, RecordError> {
    decode::<StoredEntry>(SCHEMA, record).map(TokenEntry::from)
}
