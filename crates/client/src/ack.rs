//! How far a write has to be replicated before the node responds: `Plimsoll-Ack`.

use std::fmt;
use std::num::NonZeroU32;
use std::str::FromStr;

use http::{HeaderMap, HeaderValue};

/// The disks that a write must reach before the response. Its text is that of the header: `2`, or `regions=2`.
///
/// Without it, a node waits briefly for a second member of its region, and otherwise answers alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Ack {
    /// Those of this many members, the responding node included.
    Members(NonZeroU32),
    /// Disks in this many regions, that of the responding node included.
    Regions(NonZeroU32),
}

/// A text that is not an [`Ack`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("must be a number of members, such as 2, or of regions, such as regions=2; the least is 1")]
#[non_exhaustive]
pub struct InvalidAck;

impl Ack {
    /// Whether the disk of the responding node is not enough.
    pub(crate) const fn needs_others(self) -> bool {
        let (Self::Members(count) | Self::Regions(count)) = self;
        count.get() > 1
    }

    pub(crate) fn add_to(self, headers: &mut HeaderMap) {
        let value = HeaderValue::try_from(self.to_string()).expect("its text is visible ASCII");
        headers.insert("plimsoll-ack", value);
    }
}

impl fmt::Display for Ack {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Members(count) => write!(formatter, "{count}"),
            Self::Regions(count) => write!(formatter, "regions={count}"),
        }
    }
}

impl FromStr for Ack {
    type Err = InvalidAck;

    fn from_str(text: &str) -> Result<Self, InvalidAck> {
        let ack = match text.strip_prefix("regions=") {
            Some(count) => count.parse().map(Self::Regions),
            None => text.parse().map(Self::Members),
        };
        ack.map_err(|_| InvalidAck)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ack_is_a_positive_number_of_members_or_of_regions() {
        for text in ["1", "3", "regions=1", "regions=2"] {
            assert_eq!(text.parse::<Ack>().unwrap().to_string(), text);
        }
        for text in ["", "0", "-1", "all", "regions", "regions=", "regions=0", "region=2", "2,regions=2"] {
            assert_eq!(text.parse::<Ack>(), Err(InvalidAck), "{text}");
        }
    }
}
