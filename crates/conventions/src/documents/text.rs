//! From the bytes of a file to its text.

/// How much of a file is read.
pub const READ_BYTES_MAX: usize = 256 << 10;

/// The text with `\n` as its only line end. If the file was cut, so is its last line, which may end within a word.
pub(super) fn decode(bytes: &[u8]) -> String {
    let mut text = characters(&bytes[..bytes.len().min(READ_BYTES_MAX)]);
    if text.contains('\r') {
        text = text.replace("\r\n", "\n").replace('\r', "\n");
    }
    if bytes.len() >= READ_BYTES_MAX {
        text.truncate(text.rfind('\n').unwrap_or_default());
    }
    text
}

/// UTF-16 needs a byte order mark. Bytes that are no UTF-8 are taken for Latin-1.
fn characters(bytes: &[u8]) -> String {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&bytes.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>())
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => {
            if let Ok(text) = str::from_utf8(rest) {
                return text.to_owned();
            }
            let mut text = String::with_capacity(rest.len());
            for chunk in rest.utf8_chunks() {
                text.push_str(chunk.valid());
                text.extend(chunk.invalid().iter().copied().map(char::from));
            }
            text
        }
    }
}
