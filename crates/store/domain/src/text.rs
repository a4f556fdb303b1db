//! From bytes to text. Bytes are UTF-8, unless a byte order mark says that they are UTF-16. The mark is not part of the text.

use std::borrow::Cow;
use std::io;

use thiserror::Error;

/// Bytes that cannot be decoded. The message never shows them, because they may be a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("line {line} is not {encoding}: save the file as UTF-8")]
pub struct NotText {
    line: usize,
    encoding: &'static str,
}

impl From<NotText> for io::Error {
    fn from(error: NotText) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// A text in which U+FFFD stands for the bytes that could not be decoded.
#[derive(Debug)]
pub struct Decoded<'a> {
    pub text: Cow<'a, str>,
    pub has_replaced_bytes: bool,
    encoding: &'static str,
}

/// For input that its sender can correct.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let Decoded { text, has_replaced_bytes, encoding } = decode_lossy(bytes);
    if !has_replaced_bytes {
        return Ok(text);
    }
    let before = text.chars().take_while(|character| *character != char::REPLACEMENT_CHARACTER);
    Err(NotText { line: 1 + before.filter(|character| *character == '\n').count(), encoding })
}

/// For input that nobody can correct, such as git's history.
pub fn decode_lossy(bytes: &[u8]) -> Decoded<'_> {
    let (text, encoding, has_replaced_bytes) = encoding_rs::UTF_8.decode(bytes);
    Decoded { text, has_replaced_bytes, encoding: encoding.name() }
}

/// For UTF-8 that is decoded later, line by line.
pub fn without_mark(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MARKED: &str = "\u{feff}a\r\nGröße 😀";

    fn utf_16(to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        MARKED.encode_utf16().flat_map(to_bytes).collect()
    }

    #[test]
    fn a_byte_order_mark_chooses_the_encoding_and_is_removed() {
        let plain = without_mark(MARKED.as_bytes()).to_vec();
        for bytes in [plain, MARKED.into(), utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes)] {
            assert_eq!(decode(&bytes).as_deref(), Ok("a\r\nGröße 😀"), "{bytes:?}");
        }
    }

    #[test]
    fn an_error_names_the_line_and_the_encoding() {
        let message = |bytes: &[u8]| decode(bytes).unwrap_err().to_string();
        assert_eq!(message(b"a\n\nGr\xf6\xdfe\n"), "line 3 is not UTF-8: save the file as UTF-8");
        let wide = utf_16(u16::to_le_bytes);
        assert_eq!(message(&wide[..wide.len() - 2]), "line 2 is not UTF-16LE: save the file as UTF-8");
    }

    #[test]
    fn only_invalid_bytes_are_replaced() {
        let decoded = decode_lossy(b"caf\xe9 \xe2\x82\xac");
        assert_eq!((&*decoded.text, decoded.has_replaced_bytes), ("caf\u{fffd} €", true));
        assert_eq!(decode("\u{fffd}".as_bytes()).as_deref(), Ok("\u{fffd}"));
    }
}
