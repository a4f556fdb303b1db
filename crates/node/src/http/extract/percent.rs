//! Strict percent-decoding: a lone `%` is an error.

use std::borrow::Cow;

use thiserror::Error;

/// What a `+` stands for: HTML forms write a space so, paths do not.
#[derive(Clone, Copy)]
pub(super) enum Plus {
    IsItself,
    IsSpace,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub(super) enum Undecodable {
    #[error("is not percent-encoded: a '%' needs two hex digits after it")]
    Encoding,
    #[error("is not UTF-8 when it is percent-decoded")]
    Utf8,
}

/// Decodes a segment of a path.
pub(crate) fn segment_text(segment: &str) -> Option<Cow<'_, str>> {
    decode(segment, Plus::IsItself).ok()
}

pub(super) fn decode(text: &str, plus: Plus) -> Result<Cow<'_, str>, Undecodable> {
    let is_special = |byte: &u8| *byte == b'%' || (*byte == b'+' && matches!(plus, Plus::IsSpace));
    if !text.bytes().any(|byte| is_special(&byte)) {
        return Ok(Cow::Borrowed(text));
    }
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        bytes.push(match byte {
            b'%' => {
                let mut digit =
                    || rest.next().and_then(|digit| char::from(digit).to_digit(16)).ok_or(Undecodable::Encoding);
                u8::try_from(digit()? << 4 | digit()?).map_err(|_| Undecodable::Encoding)?
            }
            b'+' if is_special(&byte) => b' ',
            other => other,
        });
    }
    String::from_utf8(bytes).map(Cow::Owned).map_err(|_| Undecodable::Utf8)
}
