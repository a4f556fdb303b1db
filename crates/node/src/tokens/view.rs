//! API tokens as clients see them: without a secret or a hash.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::TokenEntry;
use plimsoll_server::http::access::{Access, Scopes};
use plimsoll_wire::http::v1::{ApiToken, TokenSource, TokenState};

/// `None` if only the revocation is known.
pub(super) fn of_managed(entry: &TokenEntry, now: UnixNanos) -> Option<ApiToken> {
    let token = entry.token.as_ref()?;
    let state = if entry.is_revoked {
        TokenState::Revoked
    } else if token.has_expired(now) {
        TokenState::Expired
    } else {
        TokenState::Valid
    };
    Some(ApiToken {
        id: Some(entry.id.to_string()),
        name: token.name.to_string(),
        tenant: token.tenant.to_string(),
        scopes: Scopes::from_bits(token.scopes).names(),
        read_prefixes: token.limits.read.to_texts(),
        write_prefixes: token.limits.write.to_texts(),
        source: TokenSource::Managed.to_string(),
        state: state.to_string(),
        created_by: Some(token.created_by.to_string()),
        created_at: Some(token.created_at.to_text()),
        expires_at: token.expires_at.map(UnixNanos::to_text),
    })
}

pub(super) fn of_settings(access: &Access) -> impl Iterator<Item = ApiToken> {
    let has_key = access.has_cluster_key();
    access.tokens_of_settings().into_iter().map(move |token| {
        let source = if has_key && token.is_generated() { TokenSource::Local } else { TokenSource::Settings };
        ApiToken {
            id: None,
            name: token.name().to_owned(),
            tenant: token.tenant().to_string(),
            scopes: token.scopes().names(),
            read_prefixes: token.limits().read.to_texts(),
            write_prefixes: token.limits().write.to_texts(),
            source: source.to_string(),
            state: TokenState::Valid.to_string(),
            created_by: None,
            created_at: None,
            expires_at: None,
        }
    })
}
