//! Splits a field such as `Topic: Packaging, Typing` into its items.

use std::collections::{BTreeMap, BTreeSet};

const COMMAS: [char; 3] = [',', '，', '、'];

/// What begins and ends a part in which a comma does not split.
const ENCLOSURES: [(char, char); 9] =
    [('(', ')'), ('[', ']'), ('{', '}'), ('<', '>'), ('（', '）'), ('"', '"'), ('“', '”'), ('`', '`'), ('\'', '\'')];

/// These continue the name before their comma.
const NAME_SUFFIXES: [&str; 4] = ["Jr", "Jr.", "Sr", "Sr."];

/// The items of a text, each once. A person is named without the mail address, because that differs between documents.
pub(super) fn split(text: &str) -> Vec<String> {
    let mut items: Vec<String> = Vec::new();
    for part in parts(text) {
        let part = Vec::from_iter(part.split_whitespace()).join(" ");
        let item = without_quotes(without_address(&part));
        match items.last_mut() {
            Some(name) if NAME_SUFFIXES.contains(&item) => *name = format!("{name}, {item}"),
            Some(_) => items.push(item.strip_prefix("and ").unwrap_or(item).to_owned()),
            None => items.push(item.to_owned()),
        }
    }
    let mut seen = BTreeSet::new();
    items.retain(|item| !item.is_empty() && seen.insert(item.clone()));
    items
}

/// The texts between the commas that are not enclosed.
fn parts(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut start = 0;
    let mut awaited: Vec<char> = Vec::new();
    let last_ends = ENCLOSURES.map(|(_, end)| text.rfind(end));
    for (place, character) in text.char_indices() {
        let enclosure = ENCLOSURES.iter().position(|(begin, _)| *begin == character);
        // Within a word, as in `O'Brien`, it is an apostrophe.
        let is_apostrophe = character == '\'' && text[..place].ends_with(char::is_alphanumeric);
        if awaited.last() == Some(&character) {
            awaited.pop();
        } else if let Some(index) = enclosure.filter(|index| last_ends[*index] > Some(place) && !is_apostrophe) {
            awaited.push(ENCLOSURES[index].1);
        } else if awaited.is_empty() && COMMAS.contains(&character) {
            parts.push(&text[start..place]);
            start = place + character.len_utf8();
        }
    }
    parts.push(&text[start..]);
    parts
}

/// `Ann Lee` for `Ann Lee <ann@example.org>`.
pub(super) fn without_address(item: &str) -> &str {
    let Some((name, address)) = item.strip_suffix('>').and_then(|rest| rest.rsplit_once('<')) else { return item };
    let is_address = address.contains('@') || address.contains(" at ");
    if is_address && !name.trim().is_empty() { name.trim_end() } else { item }
}

fn without_quotes(item: &str) -> &str {
    let inner = |quote: char| item.strip_prefix(quote)?.strip_suffix(quote).filter(|inner| !inner.contains(quote));
    inner('"').or_else(|| inner('\'')).unwrap_or(item)
}

/// Takes the texts that one field has in all documents. Returns one that a filter would miss: it has several items, and another document
/// has one of them too.
pub fn example_of_list<'a>(texts: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let split_texts = BTreeMap::from_iter(texts.filter(|text| !is_date(text)).map(|text| (text, split(text))));
    let mut counts = BTreeMap::<&String, usize>::new();
    for item in split_texts.values().flatten() {
        *counts.entry(item).or_default() += 1;
    }
    let is_list = |items: &[String]| items.len() > 1 && items.iter().any(|item| counts[item] > 1);
    split_texts.iter().filter(|(_, items)| is_list(items)).map(|(text, _)| *text).min_by_key(|text| text.len())
}

/// `March 3, 2024`, which a weekday may precede and a time may follow.
fn is_date(text: &str) -> bool {
    let is_year = |word: &str| matches!(word.parse(), Ok(1970..2100_u32));
    let has_letters = text.contains(char::is_alphabetic);
    has_letters && text.contains(',') && text.split(',').count() <= 3 && text.split([',', ' ']).any(is_year)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn commas_split_unless_they_are_enclosed() {
        let cases: [(&str, &[&str]); 12] = [
            ("Packaging, Typing", &["Packaging", "Typing"]),
            ("2.7,3.1, 2.7,", &["2.7", "3.1"]),
            ("client", &["client"]),
            ("api (REST, gRPC), [a, b](url), Map<K, V>", &["api (REST, gRPC)", "[a, b](url)", "Map<K, V>"]),
            ("f(g(a, b), c), d", &["f(g(a, b), c)", "d"]),
            ("\"Lee, Ann\" <ann@example.org>, 'b, c', `d, e`", &["Lee, Ann", "b, c", "`d, e`"]),
            ("Ann  O'Neil, Bob O'Hara", &["Ann O'Neil", "Bob O'Hara"]),
            ("Bob Ray, Jr. <bob at example.org>, <ann@example.org>", &["Bob Ray, Jr.", "<ann@example.org>"]),
            ("a < 3, b (open, c", &["a < 3", "b (open", "c"]),
            ("ann, bob, and eve", &["ann", "bob", "eve"]),
            ("设计、存储，网络", &["设计", "存储", "网络"]),
            (" , ", &[]),
        ];
        for (text, items) in cases {
            assert_eq!(split(text), items, "{text}");
        }
    }

    #[test]
    fn only_texts_with_shared_items_look_like_lists() {
        let example = |texts: &[&'static str]| example_of_list(texts.iter().copied());
        assert_eq!(example(&["client", "server, kv, client", "client, kv"]), Some("client, kv"));
        assert_eq!(example(&["March 3, 2024", "May 1, 2024", "Mon, 3 Mar 2025", "Mon, 10 Mar 2025"]), None);
        assert_eq!(example(&["Small, but urgent", "Large, and slow", "Lee, Ann", "Lee, Ann"]), None);
    }

    proptest! {
        #[test]
        fn the_parts_of_any_text_are_the_whole_text(text in "[a, ()<>'\"é]{0,12}") {
            prop_assert_eq!(parts(&text).join(","), text);
        }
    }
}
