//! Makes and verifies the HMAC signature of a webhook.

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use ring::hmac;

use super::secret::Secret;

/// Whether a header `X-Hub-Signature-256` is the signature of a body. The comparison takes constant time.
pub fn is_signed(secret: &Secret, body: &[u8], signature: &Signature) -> bool {
    hmac::verify(&key(secret), body, &signature.0).is_ok()
}

/// The HMAC-SHA256 of a delivery's body.
pub struct Signature([u8; 32]);

impl Signature {
    /// Reads `sha256=` and 64 hex digits.
    pub fn parse(header: &[u8]) -> Option<Self> {
        let bytes = HEXLOWER_PERMISSIVE.decode(header.strip_prefix(b"sha256=")?).ok()?;
        bytes.try_into().ok().map(Self)
    }
}

fn key(secret: &Secret) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, secret.reveal().as_bytes())
}

/// The value of `X-Hub-Signature-256` for a body.
pub fn sign(secret: &Secret, body: &[u8]) -> String {
    let tag = hmac::sign(&key(secret), body);
    format!("sha256={}", HEXLOWER.encode(tag.as_ref()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of GitHub's documentation, "Validating webhook deliveries".
    #[test]
    fn a_delivery_is_signed_as_github_does_it() {
        let secret = Secret::parse("It's a Secret to Everybody").unwrap();
        let header = "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";
        assert_eq!(sign(&secret, b"Hello, World!"), header);
        let signature = Signature::parse(header.as_bytes()).unwrap();
        assert!(is_signed(&secret, b"Hello, World!", &signature));
        assert!(!is_signed(&secret, b"Hello, World?", &signature));
        assert!(!is_signed(&Secret::parse("another").unwrap(), b"Hello, World!", &signature));
    }

    #[test]
    fn a_malformed_signature_does_not_parse() {
        let digits = "0".repeat(64);
        let wrong = [digits.clone(), format!("sha1={digits}"), format!("sha256={digits}0"), "sha256=".to_owned()];
        for text in
            wrong.into_iter().chain([format!("sha256={}g", "0".repeat(63)), format!("sha256=+{}", &digits[1..])])
        {
            assert!(Signature::parse(text.as_bytes()).is_none(), "{text}");
        }
    }
}
