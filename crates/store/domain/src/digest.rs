//! The hash that names a file, a long text or the secret of a token.

use thiserror::Error;

use crate::hash_newtype;

hash_newtype! {
    /// A BLAKE3 hash. Its text is `blake3:` and 64 hex digits.
    Digest, "blake3:", NotADigest
}

impl Digest {
    pub fn of(bytes: &[u8]) -> Self {
        Self(*blake3::hash(bytes).as_bytes())
    }

    /// The digest of the concatenation of `parts`.
    pub fn of_parts<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut hasher = blake3::Hasher::new();
        for part in parts {
            hasher.update(part);
        }
        Self(*hasher.finalize().as_bytes())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be blake3: and 64 lower-case hex digits")]
pub struct NotADigest;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_has_one_text() {
        let digest = Digest::of(b"text");
        assert_eq!(digest.to_string().parse(), Ok(digest));
        assert_eq!(digest.to_string().to_uppercase().parse::<Digest>(), Err(NotADigest));
        assert_eq!(digest.to_string()[..70].parse::<Digest>(), Err(NotADigest));
    }

    #[test]
    fn a_digest_does_not_depend_on_how_the_bytes_are_split() {
        assert_eq!(Digest::of_parts(["te", "", "xt"].map(str::as_bytes)), Digest::of(b"text"));
    }
}
