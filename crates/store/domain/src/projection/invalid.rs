//! The rules that a post can break.

use std::fmt;

use thiserror::Error;

use super::attribute::AttributeRule;
use super::token::NotAToken;
use crate::id::TextRule;

pub const PRODUCED_REFS_MAX: usize = 256;

/// The most bytes of all texts of one transition's refs together. 256 refs may have 512 bytes each; ten times what a forge gives.
pub const REFS_TEXT_BYTES_MAX: usize = 128 << 10;

/// The greatest number a JSON reader with 64-bit floats can hold exactly (RFC 8259, section 6).
pub(super) const NUMBER_MAX: u64 = (1 << 53) - 1;

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{field} {rule}")]
pub struct Invalid {
    /// The field, as a path: `produced_refs[3].url`.
    pub field: String,
    pub rule: Rule,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Rule {
    #[error(transparent)]
    Text(#[from] TextRule),
    #[error("must have at most {PRODUCED_REFS_MAX} items, and has {actual}")]
    TooMany { actual: usize },
    /// More text than allowed.
    #[error("must have at most {REFS_TEXT_BYTES_MAX} bytes of text together, and has {actual}")]
    TooMuchText { actual: usize },
    #[error("must be 1 to {NUMBER_MAX}, and is {actual}")]
    Number { actual: u64 },
    #[error("must be an RFC 3339 time, such as 2026-04-22T18:04:11Z")]
    NotATime,
    #[error(
        "must be an RFC 3339 time from 1970 on, with at most nine digits of a second, such as 2026-04-22T18:04:11Z"
    )]
    NotAnInstant,
    #[error("is missing: a transition without a status needs a title, a url, attributes or refs")]
    NoStatus,
    /// The ref stands in the same request already.
    #[error("repeats produced_refs[{first}]: one transition may hold a ref once as pending and once as resolved")]
    Repeated {
        /// The index of the first.
        first: usize,
    },
    #[error(transparent)]
    Token(#[from] NotAToken),
    #[error(transparent)]
    Attribute(#[from] AttributeRule),
    #[error("must have at most {max} {unit}, and has {actual}")]
    Limit { max: usize, actual: usize, unit: &'static str },
    #[error("would leave the artifact with {actual} {unit}, and it may have at most {max}")]
    ArtifactLimit { max: usize, actual: usize, unit: &'static str },
    #[error("names a ref that this transition already removes or restores")]
    MarkedTwice,
    #[error("needs a status, because it says since when the artifact has had that")]
    SinceWithoutStatus,
}

impl Invalid {
    pub(super) fn new(field: impl fmt::Display, rule: impl Into<Rule>) -> Self {
        Self { field: field.to_string(), rule: rule.into() }
    }

    pub(super) fn check_limit(field: &str, actual: usize, max: usize, unit: &'static str) -> Result<(), Self> {
        if actual > max { Err(Self::new(field, Rule::Limit { max, actual, unit })) } else { Ok(()) }
    }
}
