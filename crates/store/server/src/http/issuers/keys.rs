//! The public keys of an issuer: a JWK set (RFC 7517).

use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, KeyAlgorithm, KeyOperations, PublicKeyUse};
use jsonwebtoken::{DecodingKey, DecodingKeyKind, Header};
use serde::Deserialize;
use serde_json::Value;
use thiserror::Error;

use super::refusal::quoted;
use super::signatures::without_leading_zeros;

/// ring checks no signature of a shorter key.
const RSA_BITS_MIN: usize = 2_048;

/// How many unusable keys a message names.
const NAMED_MAX: usize = 3;

/// Keys for signatures. None of them is symmetric.
#[derive(Default)]
pub(super) struct KeySet {
    keys: Vec<(Jwk, DecodingKey)>,
    /// The other keys of the set, with their ids.
    left_out: Vec<(Option<String>, Unusable)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub(super) enum Unusable {
    #[error("is malformed, or of an unknown type")]
    Malformed,
    #[error("is not for checking signatures, by its `use` or `key_ops`")]
    OtherPurpose,
    #[error("is a shared secret")]
    Symmetric,
    #[error("has fewer than {RSA_BITS_MIN} bits")]
    TooShort,
    #[error("is on a curve other than P-256, P-384 and Ed25519")]
    Curve,
}

impl KeySet {
    /// Leaves out the keys that it cannot use: real sets also have keys for encryption, and curves of all kinds. An empty set is
    /// valid: the issuer has withdrawn its keys.
    pub(super) fn parse(document: &[u8]) -> Result<Self, serde_json::Error> {
        #[derive(Deserialize)]
        struct Document {
            keys: Vec<Value>,
        }
        let Document { keys } = serde_json::from_slice(document)?;
        let mut set = Self::default();
        for entry in keys {
            let id = entry["kid"].as_str().map(str::to_owned);
            match usable(entry) {
                Ok(key) => set.keys.push(key),
                Err(why) => set.left_out.push((id, why)),
            }
        }
        Ok(set)
    }

    pub(super) const fn len(&self) -> usize {
        self.keys.len()
    }

    pub(super) fn has_same_keys(&self, other: &Self) -> bool {
        self.keys.iter().map(|(jwk, _)| jwk).eq(other.keys.iter().map(|(jwk, _)| jwk))
            && self.left_out == other.left_out
    }

    pub(super) fn has_id(&self, id: &str) -> bool {
        self.keys.iter().any(|(jwk, _)| jwk.common.key_id.as_deref() == Some(id))
    }

    /// Why the key with this id was left out, if it was.
    pub(super) fn why_unusable(&self, id: &str) -> Option<Unusable> {
        self.left_out.iter().find(|(own, _)| own.as_deref() == Some(id)).map(|(_, why)| *why)
    }

    /// Says what the issuer has published instead, if no key is usable.
    pub(super) fn why_empty(&self) -> Option<String> {
        if !self.keys.is_empty() {
            return None;
        }
        if self.left_out.is_empty() {
            return Some("the issuer publishes no key".to_owned());
        }
        let described = self.left_out.iter().take(NAMED_MAX).map(|(id, why)| match id {
            Some(id) => format!("the key {} {why}", quoted(id)),
            None => format!("a key {why}"),
        });
        Some(format!("the issuer publishes no usable key: {}", described.collect::<Vec<_>>().join("; ")))
    }

    /// The keys that may have signed a token. A key needs neither an id nor an algorithm, and a token needs no key id.
    pub(super) fn candidates(&self, header: &Header) -> impl Iterator<Item = &DecodingKey> {
        let fits = |(jwk, key): &&(Jwk, DecodingKey)| {
            key.family() == header.alg.family()
                && jwk.common.key_algorithm.is_none_or(|algorithm| algorithm == KeyAlgorithm::from(header.alg))
                && jwk.common.key_id.as_ref().zip(header.kid.as_ref()).is_none_or(|(own, named)| own == named)
        };
        self.keys.iter().filter(fits).map(|(_, key)| key)
    }
}

fn usable(mut entry: Value) -> Result<(Jwk, DecodingKey), Unusable> {
    // Some issuers pad their base64, against the standard.
    for number in ["n", "e", "x", "y"] {
        if let Some(Value::String(text)) = entry.get_mut(number) {
            text.truncate(text.trim_end_matches('=').len());
        }
    }
    let jwk: Jwk = serde_json::from_value(entry).map_err(|_| Unusable::Malformed)?;
    let signs = jwk.common.public_key_use.as_ref().is_none_or(|purpose| *purpose == PublicKeyUse::Signature);
    let verifies = jwk.common.key_operations.as_ref().is_none_or(|all| all.contains(&KeyOperations::Verify));
    if !signs || !verifies {
        return Err(Unusable::OtherPurpose);
    }
    match &jwk.algorithm {
        AlgorithmParameters::OctetKey(_) => return Err(Unusable::Symmetric),
        AlgorithmParameters::EllipticCurve(key) if !matches!(key.curve, EllipticCurve::P256 | EllipticCurve::P384) => {
            return Err(Unusable::Curve);
        }
        _ => {}
    }
    let key = DecodingKey::from_jwk(&jwk).map_err(|_| Unusable::Malformed)?;
    if let DecodingKeyKind::RsaModulusExponent { n, .. } = key.kind()
        && without_leading_zeros(n).len() * 8 < RSA_BITS_MIN
    {
        return Err(Unusable::TooShort);
    }
    Ok((jwk, key))
}
