//! A reader's position in a feed.

use std::fmt;
use std::str::FromStr;

use plimsoll_domain::id::NodeId;
use thiserror::Error;

/// Where a reader stands in one node's feed: after everything up to `sequence`. Not a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    /// The node whose feed it is.
    pub node: NodeId,
    /// The incarnation of that node's data directory.
    pub incarnation: u64,
    /// The latest change the reader has seen.
    pub sequence: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be a position as the change feed gives them: <node>-<incarnation>-<sequence>")]
pub struct NotAPosition;

impl Position {
    pub(super) fn text_before_sequence(self) -> String {
        format!("{}-{:016x}-", self.node, self.incarnation)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", self.text_before_sequence(), self.sequence)
    }
}

impl FromStr for Position {
    type Err = NotAPosition;

    fn from_str(text: &str) -> Result<Self, NotAPosition> {
        let mut parts = text.split('-');
        let mut part = || parts.next().ok_or(NotAPosition);
        let node: NodeId = part()?.parse().map_err(|_| NotAPosition)?;
        let incarnation: NodeId = part()?.parse().map_err(|_| NotAPosition)?;
        let sequence = part()?.parse().map_err(|_| NotAPosition)?;
        let position = Self { node, incarnation: incarnation.number(), sequence };
        (position.to_string() == text).then_some(position).ok_or(NotAPosition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_has_one_text() {
        let position = Position { node: NodeId::new(1), incarnation: 2, sequence: 3 };
        let text = "0000000000000001-0000000000000002-3";
        assert_eq!(position.to_string(), text);
        assert_eq!(text.parse(), Ok(position));
        for other in ["", "1-2-3", "0000000000000001-0000000000000002-03", "0000000000000001-0000000000000002-3-4"] {
            assert_eq!(other.parse::<Position>(), Err(NotAPosition), "{other}");
        }
    }
}
