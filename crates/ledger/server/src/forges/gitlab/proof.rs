//! How a delivery proves that it is from GitLab: by the secret itself, or by a signature of Standard Webhooks.
//!
//! The age of a signature is not checked, as a replayed delivery changes nothing.

use data_encoding::BASE64;
use http::{HeaderMap, HeaderValue};
use plimsoll_server::http::secret::Secret;
use ring::hmac;
use subtle::ConstantTimeEq as _;

const TOKEN: &str = "x-gitlab-token";
const SIGNATURE: &str = "webhook-signature";

/// The headers of a delivery that has a token, a signature, or both.
pub(super) struct Proof<'a>(&'a HeaderMap);

impl<'a> Proof<'a> {
    pub(super) fn of(headers: &'a HeaderMap) -> Option<Self> {
        (headers.contains_key(TOKEN) || headers.contains_key(SIGNATURE)).then_some(Self(headers))
    }

    /// The comparisons take constant time.
    pub(super) fn holds(&self, secret: &Secret, body: &[u8]) -> bool {
        let is_token = blake3::hash(self.header(TOKEN)) == blake3::hash(secret.reveal().as_bytes());
        let mut signatures = self.header(SIGNATURE).split(|byte| *byte == b' ');
        is_token
            || self
                .signature(secret, body)
                .is_some_and(|right| signatures.any(|given| given.ct_eq(right.as_bytes()).into()))
    }

    /// `None` unless the secret is a signing token.
    fn signature(&self, secret: &Secret, body: &[u8]) -> Option<String> {
        let key = secret.reveal().strip_prefix("whsec_").filter(|key| !key.is_empty())?;
        let key = hmac::Key::new(hmac::HMAC_SHA256, &BASE64.decode(key.as_bytes()).ok()?);
        let mut signing = hmac::Context::with_key(&key);
        for part in [self.header("webhook-id"), b".", self.header("webhook-timestamp"), b".", body] {
            signing.update(part);
        }
        Some(format!("v1,{}", BASE64.encode(signing.sign().as_ref())))
    }

    fn header(&self, name: &str) -> &[u8] {
        self.0.get(name).map_or(&[], HeaderValue::as_bytes)
    }
}
