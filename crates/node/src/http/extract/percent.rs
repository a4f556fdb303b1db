//! Strict percent-decoding: a lone `%` is an error.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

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

/// The error is the rule that the text breaks.
pub(super) fn decode(text: &str, plus: Plus) -> Result<Cow<'_, str>, &'static str> {
    let has_plus = matches!(plus, Plus::IsSpace) && text.contains('+');
    if !has_plus && !text.contains('%') {
        return Ok(Cow::Borrowed(text));
    }
    let has_digits = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    if !text.split('%').skip(1).all(has_digits) {
        return Err("is not percent-encoded: a '%' needs two hex digits after it");
    }
    let text = if has_plus { &text.replace('+', " ") } else { text };
    let decoded = String::from_utf8(percent_decode_str(text).collect());
    decoded.map(Cow::Owned).map_err(|_| "is not UTF-8 when it is percent-decoded")
}
