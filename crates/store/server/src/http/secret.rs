//! A secret that cannot be kept as a digest, because the node sends it or signs with it.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use std::sync::Arc;

use plimsoll_domain::text::decode;

/// The most bytes of a secret in a setting.
pub const BYTES_MAX: usize = 256;

/// The most bytes of a file with a secret. Tokens of GitHub Apps can have several hundred.
const FILE_BYTES_MAX: usize = 4_096;

/// A secret in plain text. `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Arc<str>);

impl Secret {
    /// Reads a secret of 1 to 256 printable ASCII characters; `None` for anything else.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::parse_up_to(BYTES_MAX, text)
    }

    /// Like [`Secret::parse`], with another limit of the length.
    pub fn parse_up_to(bytes_max: usize, text: &str) -> Option<Self> {
        let is_printable = text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
        ((1..=bytes_max).contains(&text.len()) && is_printable).then(|| Self(text.into()))
    }

    /// Reads a file with one secret. A byte order mark and surrounding white space are ignored.
    pub fn read(path: &Path) -> io::Result<Self> {
        let mut bytes = Vec::new();
        File::open(path)?.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
        let text = if bytes.len() <= FILE_BYTES_MAX { decode(&bytes)? } else { "".into() };
        Self::parse_up_to(FILE_BYTES_MAX, text.trim()).ok_or_else(|| {
            io::Error::other(format!("it must have one line of 1 to {FILE_BYTES_MAX} printable ASCII characters"))
        })
    }

    /// The token of `user:token`, or else the whole secret.
    pub fn without_user(&self) -> Self {
        self.0.split_once(':').map_or_else(|| self.clone(), |(_, token)| Self(token.into()))
    }

    /// The secret itself.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Secret(..)")
    }
}
