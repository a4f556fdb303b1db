//! The public keys of an issuer: a JWK set (RFC 7517).

use jsonwebtoken::jwk::{Jwk, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{AlgorithmFamily, DecodingKey, Header};
use serde::Deserialize;
use serde_json::Value;

/// Keys for signatures. None of them is symmetric.
#[derive(Default)]
pub(super) struct KeySet(Vec<(Jwk, DecodingKey)>);

impl KeySet {
    /// Leaves out the keys that it cannot use: real sets also have keys for encryption, and curves of all kinds. An empty set is
    /// valid: the issuer has withdrawn its keys.
    pub(super) fn parse(document: &[u8]) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Document {
            keys: Vec<Value>,
        }
        let Document { keys } = serde_json::from_slice(document).map_err(|_| "the answer is no JWK set")?;
        Ok(Self(keys.into_iter().filter_map(usable).collect()))
    }

    pub(super) const fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn has_same_keys(&self, other: &Self) -> bool {
        self.0.iter().map(|(jwk, _)| jwk).eq(other.0.iter().map(|(jwk, _)| jwk))
    }

    pub(super) fn has_id(&self, id: &str) -> bool {
        self.0.iter().any(|(jwk, _)| jwk.common.key_id.as_deref() == Some(id))
    }

    /// The keys that may have signed a token. A key needs neither an id nor an algorithm, and a token needs no key id.
    pub(super) fn candidates(&self, header: &Header) -> impl Iterator<Item = &DecodingKey> {
        let fits = |(jwk, key): &&(Jwk, DecodingKey)| {
            key.family() == header.alg.family()
                && jwk.common.key_algorithm.is_none_or(|algorithm| algorithm == KeyAlgorithm::from(header.alg))
                && jwk.common.key_id.as_ref().zip(header.kid.as_ref()).is_none_or(|(own, named)| own == named)
        };
        self.0.iter().filter(fits).map(|(_, key)| key)
    }
}

fn usable(mut entry: Value) -> Option<(Jwk, DecodingKey)> {
    // Some issuers pad their base64, against the standard.
    for number in ["n", "e", "x", "y"] {
        if let Some(Value::String(text)) = entry.get_mut(number) {
            text.truncate(text.trim_end_matches('=').len());
        }
    }
    let jwk: Jwk = serde_json::from_value(entry).ok()?;
    let key = DecodingKey::from_jwk(&jwk).ok()?;
    let signs = jwk.common.public_key_use.as_ref().is_none_or(|purpose| *purpose == PublicKeyUse::Signature);
    (signs && key.family() != AlgorithmFamily::Hmac).then_some((jwk, key))
}
