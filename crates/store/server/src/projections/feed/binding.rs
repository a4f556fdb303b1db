//! Ties a position to what its reader could see.
//!
//! A position passes all changes, including those that the feed has left out. A reader that resumed with another tenant or other prefixes
//! would keep artifacts that it no longer follows, and lack the earlier changes of the others. So a position ends with `.RIGHTS`, a digest of
//! the tenant and the readable prefixes, and then with `.PREFIX`, a digest of the requested prefix if there is one.
//!
//! The digests guard against mistakes, and grant nothing. A position without them is valid for any reader, as those of release 0.1 are.

use std::str::FromStr;

use plimsoll_storage::projection::{Bookmark, NotABookmark};
use plimsoll_wire::problem::Kind;

use crate::http::error::ApiError;
use crate::http::prefix_access::Reader;

/// One change in four billion goes unnoticed, and each event is a few bytes longer.
const DIGEST_DIGITS: usize = 8;

/// The end of each position that one reader gets.
pub(crate) struct Binding(String);

impl Binding {
    pub(crate) fn of(reader: &Reader, prefix: &str) -> Self {
        let readable = reader.readable.below("");
        let mut text = digest([reader.caller.tenant.as_str()].into_iter().chain(readable));
        if !prefix.is_empty() {
            text.push_str(&digest([prefix]));
        }
        Self(text)
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    /// Refuses a position with which this reader would miss changes.
    pub(crate) fn check<'a>(&self, position: &'a BoundPosition) -> Result<&'a Bookmark, ApiError> {
        if self.0.starts_with(&position.binding) {
            return Ok(&position.bookmark);
        }
        let has_same_rights = position.binding.starts_with(&self.0[..=DIGEST_DIGITS]);
        let other = if has_same_rights { "another prefix" } else { "a token for another tenant or other prefixes" };
        let detail = format!("the position was read with {other}: follow from now on, and then read the list");
        Err(ApiError::new(Kind::PositionGone, detail))
    }
}

/// No tenant and no prefix of a token has a zero byte.
fn digest<'a>(texts: impl IntoIterator<Item = &'a str>) -> String {
    let mut hasher = blake3::Hasher::new();
    for text in texts {
        hasher.update(text.as_bytes()).update(&[0]);
    }
    format!(".{}", &hasher.finalize().to_hex()[..DIGEST_DIGITS])
}

/// A position as a reader brings it.
pub(crate) struct BoundPosition {
    pub(crate) bookmark: Bookmark,
    binding: String,
}

impl BoundPosition {
    /// Whether it has no digests, and so may be from before the upgrade to 0.2.0.
    pub(crate) const fn is_from_before_upgrade(&self) -> bool {
        self.binding.is_empty()
    }
}

impl FromStr for BoundPosition {
    type Err = NotABookmark;

    fn from_str(text: &str) -> Result<Self, NotABookmark> {
        let (bookmark, binding) = text.split_at(text.find('.').unwrap_or(text.len()));
        let is_digest = |part: &str| part.len() == DIGEST_DIGITS && part.bytes().all(|byte| byte.is_ascii_hexdigit());
        if !binding.split('.').skip(1).all(is_digest) {
            return Err(NotABookmark);
        }
        Ok(Self { bookmark: bookmark.parse()?, binding: binding.to_owned() })
    }
}
