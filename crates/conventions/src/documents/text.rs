//! From the bytes of a file to its text.

use plimsoll_domain::text::{Decoded, decode_lossy};

/// How much of a file is read.
pub const READ_BYTES_MAX: usize = 256 << 10;

pub(super) struct Text {
    /// With `\n` as its only line end. If the file was cut, so is its last line, which may end within a word.
    pub(super) text: String,
    pub(super) has_replaced_bytes: bool,
}

pub(super) fn decode(bytes: &[u8]) -> Text {
    let Decoded { text, has_replaced_bytes, .. } = decode_lossy(&bytes[..bytes.len().min(READ_BYTES_MAX)]);
    let mut text = if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text.into_owned() };
    if bytes.len() >= READ_BYTES_MAX {
        text.truncate(text.rfind('\n').unwrap_or_default());
    }
    // A character that was cut in half is gone with the last line. And an image is no text.
    let has_replaced_bytes = has_replaced_bytes && text.contains(char::REPLACEMENT_CHARACTER) && !text.contains('\0');
    Text { text, has_replaced_bytes }
}
