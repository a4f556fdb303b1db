//! The order of a list by the values of an attribute.
//!
//! Numbers come first, by their size. Texts follow, ignoring case, and a run of digits within one counts as a number: `3.9` comes before
//! `3.10`. A list is ordered by its items. Artifacts without a value come last in both directions.

use super::group::status_group;
use crate::timestamp::UnixNanos;

/// Values that agree this far count as equal. The key is a part of the address of the next page.
const KEY_BYTES_MAX: usize = 256;

const NUMBER: u8 = 1;
const TEXT: u8 = 2;
const NO_VALUE: u8 = u8::MAX;

/// Ends a text. It is lower than all of its bytes, so no key is the beginning of another.
const END: u8 = 0;
const END_OF_ITEM: u8 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SortDirection {
    Ascending,
    Descending,
}

/// Splits `attribute:NAME` or `-attribute:NAME`, which is how users write this order. The name is not checked.
pub fn split_attribute_order(text: &str) -> Option<(&str, SortDirection)> {
    match text.split_once(':')? {
        ("attribute", name) => Some((name, SortDirection::Ascending)),
        ("-attribute", name) => Some((name, SortDirection::Descending)),
        _ => None,
    }
}

/// Bytes that rise along the list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SortKey(pub Vec<u8>);

impl SortKey {
    /// Takes the canonical JSON of a number.
    pub fn of_number(json: &str, direction: SortDirection) -> Self {
        let bits = json.parse::<f64>().unwrap_or_default().to_bits();
        // The bits of positive floats rise with their size, and those of negative ones fall.
        let rising = if json.starts_with('-') { !bits } else { bits | (1 << 63) };
        let mut key = vec![NUMBER];
        key.extend(rising.to_be_bytes());
        Self::directed(key, direction)
    }

    pub fn of_time(time: UnixNanos, direction: SortDirection) -> Self {
        Self::directed(time.get().to_be_bytes().to_vec(), direction)
    }

    /// The time of a key that [`SortKey::of_time`] has made.
    pub fn to_time(&self, direction: SortDirection) -> Option<UnixNanos> {
        let bytes = Self::directed(self.0.clone(), direction).0.try_into().ok()?;
        Some(UnixNanos::new(u64::from_be_bytes(bytes)))
    }

    /// Takes a text, the items of a list, or nothing.
    pub fn of_texts(texts: &[&str], direction: SortDirection) -> Self {
        if texts.is_empty() {
            return Self(vec![NO_VALUE]);
        }
        Self::of_items(direction, |key| {
            for text in texts {
                push_text(key, text);
                key.push(END_OF_ITEM);
            }
        })
    }

    /// The statuses of a group stay together. Groups such as `sev 1` and `sev 01` are equal as texts, so their bytes tell them apart.
    pub fn of_status(status: &str, direction: SortDirection) -> Self {
        let group = status_group(status);
        Self::of_items(direction, |key| {
            push_text(key, &group);
            key.push(END_OF_ITEM);
            key.extend(group.bytes().map(|byte| byte.max(b' ')));
            key.push(END_OF_ITEM);
            push_text(key, status);
        })
    }

    fn of_items(direction: SortDirection, push_items: impl FnOnce(&mut Vec<u8>)) -> Self {
        let mut key = Vec::with_capacity(32);
        key.push(TEXT);
        push_items(&mut key);
        key.truncate(KEY_BYTES_MAX);
        key.push(END);
        Self::directed(key, direction)
    }

    fn directed(mut key: Vec<u8>, direction: SortDirection) -> Self {
        if direction == SortDirection::Descending {
            key.iter_mut().for_each(|byte| *byte = !*byte);
        }
        Self(key)
    }
}

fn push_text(key: &mut Vec<u8>, mut text: &str) {
    while let Some(first) = text.chars().next()
        && key.len() < KEY_BYTES_MAX
    {
        if first.is_ascii_digit() {
            let rest = text.trim_start_matches(|character: char| character.is_ascii_digit());
            let digits = text[..text.len() - rest.len()].trim_start_matches('0');
            // A number with more digits is larger.
            key.extend([b'0', u8::try_from(digits.len() + 1).unwrap_or(u8::MAX)]);
            key.extend(digits.as_bytes());
            text = rest;
        } else {
            for lower in first.max(' ').to_lowercase() {
                key.extend(lower.encode_utf8(&mut [0; 4]).as_bytes());
            }
            text = &text[first.len_utf8()..];
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::SortDirection::{Ascending, Descending};
    use super::*;

    #[test]
    fn numbers_come_before_texts_and_no_value_is_last_in_both_directions() {
        let numbers = ["-10", "-0.5", "0", "2", "10", "1e+21"];
        let texts: [&[&str]; 9] =
            [&[""], &["2.7"], &["3.9"], &["3.10"], &["2026-04-01"], &["ann"], &["Ann", "bob"], &["anna"], &["Bob"]];
        let keys = |direction| {
            let numbers = numbers.iter().map(|number| SortKey::of_number(number, direction));
            Vec::from_iter(numbers.chain(texts.iter().map(|texts| SortKey::of_texts(texts, direction))))
        };
        assert!(keys(Ascending).is_sorted_by(|one, next| one < next));
        assert!(keys(Descending).is_sorted_by(|one, next| one > next));
        for direction in [Ascending, Descending] {
            assert!(keys(direction).iter().all(|key| *key < SortKey::of_texts(&[], direction)));
        }
    }

    #[test]
    fn groups_that_differ_only_in_leading_zeros_do_not_mix() {
        let statuses = ["Phase-01", "Phase-01: late", "Phase-1", "Phase-1: late", "Phase-2", "Phase-10"];
        let keys = |direction| statuses.map(|status| SortKey::of_status(status, direction));
        assert!(keys(Ascending).is_sorted_by(|one, next| one < next));
        assert!(keys(Descending).is_sorted_by(|one, next| one > next));
    }

    proptest! {
        #[test]
        fn descending_is_the_reverse_of_ascending(one in "[a0-2\\x00é]{0,6}a{0,300}", other in "[a0-2\\x00é]{0,6}a{0,300}") {
            let order = |direction| SortKey::of_texts(&[&one], direction).cmp(&SortKey::of_texts(&[&other], direction));
            prop_assert_eq!(order(Ascending), order(Descending).reverse());
        }
    }
}
