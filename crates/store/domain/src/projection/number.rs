//! The numbers of attributes. They are kept as their canonical JSON (RFC 8785), so `2.0` is `2` on every node.

use smol_str::SmolStr;
use thiserror::Error;

/// ECMAScript writes a number without an exponent if its decimal point is this many places after the start of its digits.
const PLAIN_POINTS: std::ops::RangeInclusive<i32> = -5..=21;

/// A finite 64-bit float.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Number(SmolStr);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("has more digits than a JSON number can keep: send it as a string")]
pub struct LosesDigits;

impl Number {
    /// Reads the JSON text of a number. A fraction is rounded, as by any reader of JSON.
    ///
    /// # Errors
    /// It is out of range, or is an integer that would come back with other digits.
    pub fn parse(text: &str) -> Result<Self, LosesDigits> {
        if is_small_count(text) {
            return Ok(Self(text.into()));
        }
        let float = text.parse().ok().and_then(serde_json::Number::from_f64).ok_or(LosesDigits)?;
        let kept = Decimal::of(&float.to_string());
        let written = Decimal::of(text);
        let is_integer = !text.contains(['e', 'E']) && written.length() <= written.point;
        if is_integer && written != kept {
            return Err(LosesDigits);
        }
        let sign = if text.starts_with('-') && !kept.digits.is_empty() { "-" } else { "" };
        Ok(Self(format!("{sign}{}", kept.to_text()).into()))
    }

    /// Takes a text that [`Number::as_str`] has returned. `None` if it is no JSON number.
    pub fn from_stored(text: &str) -> Option<Self> {
        text.parse::<serde_json::Number>().is_ok().then(|| Self(text.into()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub(super) fn to_json(&self) -> serde_json::Number {
        self.0.parse().expect("both constructors give a JSON number")
    }
}

/// `0.digits` times ten to the power of `point`, without a sign.
#[derive(PartialEq, Eq)]
struct Decimal {
    /// Without zeros at either end, and so empty for zero.
    digits: String,
    point: i32,
}

impl Decimal {
    fn of(text: &str) -> Self {
        let unsigned = text.trim_start_matches('-');
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole, fraction].concat();
        let significant = all.trim_start_matches('0');
        if significant.is_empty() {
            return Self { digits: String::new(), point: 1 };
        }
        let point = (length(significant) - length(fraction)).saturating_add(exponent.parse().unwrap_or_default());
        Self { digits: significant.trim_end_matches('0').to_owned(), point }
    }

    fn length(&self) -> i32 {
        length(&self.digits)
    }

    fn to_text(&self) -> String {
        let Self { digits, point } = self;
        let places = point.unsigned_abs() as usize;
        if !PLAIN_POINTS.contains(point) {
            let (first, rest) = digits.split_at(1);
            let dot = if rest.is_empty() { "" } else { "." };
            format!("{first}{dot}{rest}e{:+}", point - 1)
        } else if *point <= 0 {
            format!("0.{}{digits}", "0".repeat(places))
        } else if *point < self.length() {
            format!("{}.{}", &digits[..places], &digits[places..])
        } else {
            format!("{digits:0<places$}")
        }
    }
}

/// The usual number, which is canonical as it is written.
fn is_small_count(text: &str) -> bool {
    text == "0" || (!text.starts_with(['0', '+']) && text.parse::<u32>().is_ok())
}

fn length(text: &str) -> i32 {
    i32::try_from(text.len()).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn numbers_are_written_as_javascript_writes_them() {
        for (written, canonical) in [
            ("2.0", "2"),
            ("20E-1", "2"),
            ("-0.0", "0"),
            ("1e-999", "0"),
            ("3.10", "3.1"),
            ("-1e-6", "-0.000001"),
            ("0.00000012", "1.2e-7"),
            ("1e20", "100000000000000000000"),
            ("1000000000000000000000", "1e+21"),
            ("9007199254740992", "9007199254740992"),
            ("0.1000000000000000000001", "0.1"),
        ] {
            assert_eq!(Number::parse(written).unwrap().as_str(), canonical);
        }
    }

    #[test]
    fn an_integer_that_would_change_is_refused() {
        for text in
            ["9007199254740993", "-9007199254740993.0", "18446744073709551616", "123456789012345678901234", "1e999"]
        {
            assert_eq!(Number::parse(text), Err(LosesDigits), "{text}");
        }
    }

    proptest! {
        #[test]
        fn a_number_that_was_read_from_a_node_can_be_posted_again(float in prop::num::f64::NORMAL | prop::num::f64::SUBNORMAL, whole: i64) {
            for text in [format!("{float:e}"), format!("{whole}e0")] {
                let number = Number::parse(&text).unwrap();
                prop_assert_eq!(number.as_str().parse::<f64>(), text.parse());
                prop_assert_eq!(Number::parse(&number.to_json().to_string()), Ok(number));
            }
        }
    }
}
