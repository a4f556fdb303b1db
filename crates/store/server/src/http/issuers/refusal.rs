//! Why a token is refused. No message has the token, or its signature.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::TokenId;
use thiserror::Error;

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Refusal {
    /// It is neither an API token nor a JWT.
    #[error("this node does not know the token")]
    Unknown,
    #[error("the token {0} was revoked")]
    Revoked(TokenId),
    #[error("the token {0} is being revoked")]
    BeingRevoked(TokenId),
    #[error("this node does not know the token, but it has not fetched the tokens of its cluster yet")]
    TokensPending,
    #[error("this node has another cluster key, or none")]
    OtherClusterKey,
    #[error("the token is longer than {0} bytes")]
    TooLong(usize),
    #[error("the token is no valid JWT, or needs an extension that this node does not know")]
    Malformed,
    #[error("the token's claim `{0}` is missing or malformed")]
    Claim(&'static str),
    #[error("this node does not trust the token's issuer, {}: `url` must be exactly that, also in its last slash", quoted(.0))]
    Issuer(String),
    #[error(
        "the token's header is malformed, or its algorithm is not one of RS256 to RS512, PS256 to PS512, ES256, ES384 and EdDSA"
    )]
    Algorithm,
    #[error("a token of this kind gives no access: {0}")]
    OtherKind(String),
    #[error("the token is bound to a key by its claim `cnf`, and this node cannot check that the sender has that key")]
    Bound,
    #[error(
        "the issuer {issuer} has no key that fits the token's signature, whose `kid` is {id}. If the key is new, try again in a minute"
    )]
    Key { issuer: String, id: String },
    #[error("the token's key {id} of the issuer {issuer} {why}")]
    UnusableKey { issuer: String, id: String, why: String },
    #[error("this node is fetching the keys of the issuer {0}")]
    KeysPending(String),
    #[error("this node lacks the token's key, and cannot fetch the keys of the issuer {0}")]
    KeysUnavailable(String),
    #[error("the token's signature is wrong")]
    Signature,
    #[error("the token is for another audience: its claim `aud` is {seen}, and must have {wanted}")]
    Audience { seen: String, wanted: String },
    #[error("the token expired at {:.19}Z; at this node it is {:.19}Z", at.to_text(), now.to_text())]
    Expired { at: UnixNanos, now: UnixNanos },
    #[error("the token is not valid before {:.19}Z; at this node it is {:.19}Z", until.to_text(), now.to_text())]
    NotYetValid { until: UnixNanos, now: UnixNanos },
    #[error("the token is valid, but no rule of the issuer {issuer} matches its claims: {claims}")]
    NoRule { issuer: String, claims: String },
    #[error("the token is valid, but lacks a name in the claim `{0}`, from which its rule takes the author")]
    NoAuthor(String),
    #[error("the token is valid, but its rule grants nothing, because {reason}")]
    NoPrefix { reason: String },
}

impl Refusal {
    /// The label in the metrics.
    pub(super) const fn reason(&self) -> &'static str {
        match self {
            Self::Unknown | Self::TokensPending | Self::OtherClusterKey => "unknown_token",
            Self::Revoked(_) | Self::BeingRevoked(_) => "revoked",
            Self::TooLong(_) | Self::Malformed | Self::Claim(_) | Self::Algorithm => "malformed",
            Self::Issuer(_) => "unknown_issuer",
            Self::OtherKind(_) | Self::Bound => "other_kind",
            Self::Key { .. } | Self::UnusableKey { .. } => "unknown_key",
            Self::KeysPending(_) | Self::KeysUnavailable(_) => "keys_unavailable",
            Self::Signature => "signature",
            Self::Audience { .. } => "audience",
            Self::Expired { .. } => "expired",
            Self::NotYetValid { .. } => "not_yet_valid",
            Self::NoRule { .. } => "no_rule",
            Self::NoAuthor(_) => "no_author",
            Self::NoPrefix { .. } => "no_prefix",
        }
    }
}

/// A claim, of a length that suits a message.
pub(super) fn quoted(claim: &str) -> String {
    format!("{:?}", &claim[..claim.floor_char_boundary(256)])
}
