//! Strict percent-decoding: a lone `%` is an error.

use std::borrow::Cow;

/// What a `+` stands for: HTML forms write a space so, paths do not.
#[derive(Clone, Copy)]
pub(super) enum Plus {
    IsItself,
    IsSpace,
}

/// Decodes a segment of a path.
pub(crate) fn segment_text(segment: &str) -> Option<Cow<'_, str>> {
    decode(segment, Plus::IsItself).ok()
}

/// The error is the rule that the text breaks. Most reads of a cursor come here, so it checks and decodes in one pass.
pub(super) fn decode(text: &str, plus: Plus) -> Result<Cow<'_, str>, &'static str> {
    let is_special = |byte: u8| byte == b'%' || (byte == b'+' && matches!(plus, Plus::IsSpace));
    if !text.bytes().any(is_special) {
        return Ok(Cow::Borrowed(text));
    }
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        bytes.push(match byte {
            b'%' => {
                let mut digit = || u8::try_from(char::from(rest.next()?).to_digit(16)?).ok();
                let rule = "is not percent-encoded: a '%' needs two hex digits after it";
                digit().zip(digit()).map(|(high, low)| high << 4 | low).ok_or(rule)?
            }
            b'+' if is_special(byte) => b' ',
            other => other,
        });
    }
    String::from_utf8(bytes).map(Cow::Owned).map_err(|_| "is not UTF-8 when it is percent-decoded")
}
