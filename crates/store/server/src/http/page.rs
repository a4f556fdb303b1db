//! The parameters `limit` and `page` of lists. A page is opaque to clients; inside, it is the name of the last item
//! before it, in hex digits, after a letter for the kind of list.

use data_encoding::HEXLOWER;
use plimsoll_wire::problem::Kind;

use super::error::ApiError;
use super::extract::any_text;
use crate::parameters;

const LIMIT_DEFAULT: usize = 100;

/// The largest page: a thousand lines of a listing are some hundred kilobytes.
const LIMIT_MAX: usize = 1_000;

/// The list that a page belongs to. Its pages begin with its letter, which no other list has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct List(u8);

impl List {
    pub const fn with_letter(letter: u8) -> Self {
        Self(letter)
    }
}

/// How many items a page may hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limit(usize);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("must be 1 to {LIMIT_MAX}")]
pub struct InvalidLimit;

impl Limit {
    pub fn parse(text: &str) -> Result<Self, InvalidLimit> {
        let digits = Some(text).filter(|text| text.bytes().all(|byte| byte.is_ascii_digit()));
        match digits.and_then(|digits| digits.parse().ok()) {
            Some(limit @ 1..=LIMIT_MAX) => Ok(Self(limit)),
            _ => Err(InvalidLimit),
        }
    }

    pub fn or_default(limit: Option<Self>) -> usize {
        limit.map_or(LIMIT_DEFAULT, |Self(limit)| limit)
    }

    pub(crate) fn or_max(limit: Option<Self>) -> usize {
        limit.map_or(LIMIT_MAX, |Self(limit)| limit)
    }
}

parameters! {
    pub struct Paging in Query {
        /// The maximum number of items. The default is 100.
        #[param(value_type = Option<u32>, minimum = 1, maximum = 1000)]
        limit: Option<Limit> = Limit::parse,
        /// The `next` of the previous page.
        page: Option<String> = any_text,
    }
}

impl Paging {
    pub fn limit(&self) -> usize {
        Limit::or_default(self.limit)
    }

    /// The item before the page that is asked for, as `parse` reads its name.
    pub fn after<Key>(&self, list: List, parse: impl FnOnce(&str) -> Option<Key>) -> Result<Option<Key>, ApiError> {
        let Some(text) = &self.page else { return Ok(None) };
        match decode(list, text).and_then(|name| parse(&name)) {
            Some(key) => Ok(Some(key)),
            None => Err(ApiError::bad_request("page", "must be the `next` of the page before, of the same list")),
        }
    }

    /// The same in a list whose numbers a restore gives out again. `floor_of` tells the epoch in which a number is valid.
    pub fn after_number(&self, list: List, floor_of: impl Fn(u64) -> u64) -> Result<Option<u64>, ApiError> {
        let parse = |name: &str| {
            let (number, floor) = name.split_once(' ').unwrap_or((name, "0"));
            Some((number.parse().ok()?, floor.parse::<u64>().ok()?))
        };
        match self.after(list, parse)? {
            Some((number, floor)) if floor != floor_of(number) => {
                Err(ApiError::new(Kind::PositionGone, "the page is from before a restore: begin with the first page"))
            }
            page => Ok(page.map(|(number, _)| number)),
        }
    }
}

/// The page after the item with this name.
pub fn encode(list: List, name: &str) -> String {
    format!("{}{}", char::from(list.0), HEXLOWER.encode(name.as_bytes()))
}

/// The page after the item with this number, in the epoch with this floor.
pub fn encode_numbered(list: List, number: u64, floor: u64) -> String {
    match floor {
        0 => encode(list, &number.to_string()),
        floor => encode(list, &format!("{number} {floor}")),
    }
}

/// The name in a page of this list.
pub(crate) fn decode(list: List, page: &str) -> Option<String> {
    let digits = page.strip_prefix(char::from(list.0))?;
    String::from_utf8(HEXLOWER.decode(digits.as_bytes()).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::extract::Query;

    const PROJECTIONS: List = List(b'p');
    const HISTORY: List = List(b'h');

    #[test]
    fn a_page_token_is_valid_only_for_its_own_list() {
        for name in ["", "a", "grüße/x"] {
            let page = encode(PROJECTIONS, name);
            assert!(page.bytes().all(|byte| byte.is_ascii_alphanumeric()), "{page}");
            assert_eq!(decode(PROJECTIONS, &page).as_deref(), Some(name));
            assert_eq!(decode(HISTORY, &page), None);
        }
        for page in ["", "x", "p6", "p6G", "p6A", "pff"] {
            assert_eq!(decode(PROJECTIONS, page), None, "{page}");
        }
    }

    #[test]
    fn a_limit_is_bounded() {
        for (uri, expected) in [
            ("/", Some(100)),
            ("/?limit=1", Some(1)),
            ("/?limit=1000", Some(1000)),
            ("/?limit=0", None),
            ("/?limit=1001", None),
            ("/?limit=-1", None),
            ("/?limit=%2B1", None),
            ("/?limit=", None),
        ] {
            let paging = Query::<Paging>::of(&uri.parse().unwrap());
            assert_eq!(paging.ok().map(|Query(paging)| paging.limit()), expected, "{uri}");
        }
    }
}
