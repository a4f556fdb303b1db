//! The secrets of managed API tokens, and their check. [`plimsoll_domain::tokens`] has the rules by which they replicate.
//!
//! A secret is `plimsoll_`, the id of its token, `_`, and 192 random bits. So scanners can find a leaked secret, and it names the token
//! to revoke.

use data_encoding::HEXLOWER;
use plimsoll_cluster::managed_tokens::KnownTokens;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::{ManagedToken, TokenId};

use super::api_token::{SecretKind, session_secret};
use super::issuers::refusal::Refusal;
use super::scopes::{Grant, Scopes};

pub(super) const PREFIX: &str = "plimsoll_";

/// The secret of a new token, and what the cluster keeps of it. It has no `Debug`.
pub struct NewSecret {
    pub id: TokenId,
    pub text: String,
    pub digest: Digest,
    pub session_digest: Digest,
}

impl NewSecret {
    /// `replaced` is the token that this one follows in a rotation.
    pub fn of(random: [u8; 32], replaced: Option<TokenId>) -> Self {
        let (id, rest) = random.split_first_chunk().expect("32 bytes are more than 8");
        let id = TokenId::new(u64::from_be_bytes(*id));
        let id = replaced.map_or(id, |replaced| id.replacing(replaced));
        let text = format!("{PREFIX}{id}_{}", HEXLOWER.encode(rest));
        Self {
            id,
            digest: Digest::of(text.as_bytes()),
            session_digest: Digest::of(session_secret(&text).as_bytes()),
            text,
        }
    }
}

/// `None` if no managed token has a secret of this kind with this digest. Reads the clock only for a token that can expire.
pub(super) fn check(
    known: &KnownTokens,
    kind: SecretKind,
    digest: &Digest,
    now: impl FnOnce() -> UnixNanos,
) -> Option<Result<Grant, Refusal>> {
    let entry = known.set.find(digest)?;
    let token = entry.token.as_ref()?;
    let expected = match kind {
        SecretKind::Token => &token.digest,
        SecretKind::Session => &token.session_digest,
    };
    if digest != expected {
        return None;
    }
    if entry.is_revoked {
        return Some(Err(Refusal::Revoked(entry.id)));
    }
    if known.suspended.contains(&entry.id) {
        return Some(Err(Refusal::BeingRevoked(entry.id)));
    }
    if let Some(at) = token.expires_at {
        let now = now();
        if token.has_expired(now) {
            return Some(Err(Refusal::Expired { at, now }));
        }
    }
    Some(Ok(grant_of(token)))
}

/// Whether the token can make writes, which then have its name.
pub fn is_author(token: &ManagedToken) -> bool {
    grant_of(token).is_author()
}

pub(super) fn grant_of(token: &ManagedToken) -> Grant {
    Grant::new(token.tenant.clone(), token.name.clone(), Scopes::from_bits(token.scopes), token.limits.clone())
}
