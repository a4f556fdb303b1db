//! Reads the text of `--containing-file`. It is usually a secret, so no message repeats it.

use std::io::Read as _;
use std::path::Path;

use plimsoll_domain::projection::as_it_looks;
use plimsoll_domain::text::decode;

use crate::failure::Failure;
use crate::input::{is_standard_input, open_bytes};

/// The most that a node accepts.
const TEXT_BYTES_MAX: usize = 4_096;

/// Leaves room for empty lines around the longest text, also in UTF-16.
const FILE_BYTES_MAX: u64 = 4 * TEXT_BYTES_MAX as u64;

const TOO_LONG: &str = "has more than 4096 bytes. A part of the value is enough";

const NOT_TEXT: &str = "is not text in UTF-8, or in UTF-16 with a byte order mark. Save it as UTF-8";

pub(super) fn read(file: &Path) -> Result<String, Failure> {
    let name = if is_standard_input(file) { "standard input".to_owned() } else { file.display().to_string() };
    let refuse = |rule: &str| Failure::Config { detail: format!("--containing-file: {name} {rule}") };
    // The argument may be the secret itself, given by mistake.
    let opened = open_bytes(file).map_err(|_| Failure::Config {
        detail: "--containing-file: cannot open the file. Give the name of a readable file that has the text, or - for standard input"
            .to_owned(),
    })?;
    let mut bytes = Vec::new();
    let result = opened.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes);
    result.map_err(|error| refuse(&format!("cannot be read: {error}")))?;
    parse(&bytes).map_err(refuse)
}

/// A wrong guess would either miss the secret or erase too much for good, so only blank lines and the blank end of the line are removed.
fn parse(bytes: &[u8]) -> Result<String, &'static str> {
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(TOO_LONG);
    }
    let text = decode(bytes).map_err(|_| NOT_TEXT)?;
    if text.contains('\0') {
        return Err(NOT_TEXT);
    }
    let mut lines = text.split(['\r', '\n']).filter(|line| !as_it_looks(line).trim().is_empty());
    let text = lines.next().ok_or("is empty")?;
    let text = text.trim_end_matches(|last: char| as_it_looks(&last.to_string()).trim().is_empty());
    if lines.next().is_some() {
        Err("has several lines. Give one line at a time: the whole value that contains it is erased")
    } else if as_it_looks(text).starts_with(' ') {
        Err("begins with a space or a tab. Remove it")
    } else if text.contains(|character: char| character.is_control() && character != '\t') {
        Err("has a control character. Remove it, or give only a part of the value")
    } else if text.len() > TEXT_BYTES_MAX {
        Err(TOO_LONG)
    } else {
        Ok(text.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_bytes(bytes: &[u8]) -> Result<String, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, bytes).unwrap();
        read(file.path()).map_err(|failure| failure.summary())
    }

    fn utf_16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    #[test]
    fn line_ends_and_encodings_do_not_change_the_text() {
        let saved = ["hünter 2", "hünter 2\n", "hünter 2 \t\r\n", "\nhünter 2\r\n \r\n", "\u{feff}hünter 2\r"];
        let wide = [u16::to_le_bytes, u16::to_be_bytes].map(|order| utf_16("\u{feff}hünter 2\r\n", order));
        for bytes in saved.map(Vec::from).into_iter().chain(wide) {
            assert_eq!(read_bytes(&bytes).as_deref(), Ok("hünter 2"), "{bytes:?}");
        }
    }

    #[test]
    fn a_doubtful_file_is_refused_without_repeating_its_text() {
        for (bytes, rule) in [
            (Vec::from(" \r\n"), "is empty"),
            (Vec::from("\u{202a}\u{200b}\n"), "is empty"),
            (Vec::from("\u{202a}\u{a0}hunter\u{202c}"), "a space"),
            (Vec::from("hunter\nhunter\n"), "several lines"),
            (Vec::from(" hunter\r\n"), "a space"),
            (Vec::from("hunter\u{1a}"), "control character"),
            (Vec::from(b"hunter\xfc"), "UTF-8"),
            (utf_16("hunter", u16::to_le_bytes), "UTF-8"),
            (Vec::from("hunter".repeat(683)), "4096 bytes"),
            (Vec::from("hunterü".repeat(5_000)), "4096 bytes"),
        ] {
            let message = read_bytes(&bytes).unwrap_err();
            assert!(message.contains(rule) && !message.contains("hunter"), "{message}");
        }
        assert!(!read(Path::new("hunter")).unwrap_err().summary().contains("hunter"));
    }
}
