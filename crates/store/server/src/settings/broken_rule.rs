//! The error of all parsers of settings.

use std::fmt::{self, Display};

/// The rule that a value breaks, and the way to that value. It is shown as `issuer 2: url: must be set`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokenRule {
    /// The keys and tables around the value, the outermost first.
    places: Vec<String>,
    rule: String,
}

impl BrokenRule {
    pub fn new(rule: impl Display) -> Self {
        Self { places: Vec::new(), rule: rule.to_string() }
    }

    /// The same error, as the table that contains `place` reports it.
    #[must_use]
    pub fn at(mut self, place: impl Display) -> Self {
        self.places.insert(0, place.to_string());
        self
    }
}

impl Display for BrokenRule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for place in &self.places {
            write!(formatter, "{place}: ")?;
        }
        formatter.write_str(&self.rule)
    }
}

impl std::error::Error for BrokenRule {}

impl From<&str> for BrokenRule {
    fn from(rule: &str) -> Self {
        Self::new(rule)
    }
}

impl From<String> for BrokenRule {
    fn from(rule: String) -> Self {
        Self { places: Vec::new(), rule }
    }
}

/// The errors of a configuration carry the rule as a text.
impl From<BrokenRule> for String {
    fn from(broken: BrokenRule) -> Self {
        broken.to_string()
    }
}
