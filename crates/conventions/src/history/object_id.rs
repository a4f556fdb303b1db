//! The id of a git object, or its first digits, without an allocation.

use std::fmt;

use plimsoll_ledger_domain::validation::CommitId;

/// 7 to 64 hex digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ObjectId {
    bytes: [u8; 32],
    digits: u8,
}

impl ObjectId {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let digits = u8::try_from(text.len()).ok().filter(|digits| (7..=64).contains(digits))?;
        let mut bytes = [0; 32];
        for (place, digit) in text.bytes().enumerate() {
            let value = u8::try_from(char::from(digit).to_digit(16)?).ok()?;
            bytes[place / 2] |= if place % 2 == 0 { value << 4 } else { value };
        }
        Some(Self { bytes, digits })
    }

    /// Up to 16 of its digits, and their number.
    pub(super) fn shortened(&self) -> ([u8; 8], u8) {
        (std::array::from_fn(|place| self.bytes[place]), self.digits.min(16))
    }

    pub(super) fn of_shortened(first: [u8; 8], digits: u8) -> Self {
        Self { bytes: std::array::from_fn(|place| first.get(place).copied().unwrap_or(0)), digits }
    }

    /// The first seven digits, which every id and abbreviation has.
    pub(super) const fn first_digits(&self) -> u32 {
        u32::from_be_bytes([self.bytes[0], self.bytes[1], self.bytes[2], self.bytes[3]]) >> 4
    }

    pub(super) fn starts_with(&self, prefix: &Self) -> bool {
        let whole = usize::from(prefix.digits / 2);
        prefix.digits <= self.digits
            && self.bytes[..whole] == prefix.bytes[..whole]
            && (prefix.digits.is_multiple_of(2) || self.bytes[whole] >> 4 == prefix.bytes[whole] >> 4)
    }

    pub(super) const fn is_whole(&self) -> bool {
        matches!(self.digits, 40 | 64)
    }

    /// # Panics
    /// If it is an abbreviation.
    pub(super) fn to_commit_id(self) -> CommitId {
        CommitId::parse(&self.to_string()).expect("only whole ids are stored")
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = self.bytes.iter().flat_map(|byte| [byte >> 4, byte & 0xf]).take(self.digits.into());
        formatter.write_str(&digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect::<String>())
    }
}
