//! The search for a text in ids, titles and attributes.

use std::borrow::Cow;
use std::collections::BTreeSet;

use smallvec::SmallVec;
use unicode_normalization::UnicodeNormalization as _;

/// Within a word of a search, each of these stands for any of them.
const SEPARATORS: [char; 3] = ['-', '_', ' '];

/// Around a word, as in a pasted `PEP 8: "Style"`, these need not match.
const PUNCTUATION: [char; 7] = [',', ':', ';', '"', '“', '”', '–'];

/// Words that all have to occur, in any order and letter case, and with composed or decomposed accents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchTerm(BTreeSet<String>);

impl SearchTerm {
    pub fn new(text: &str) -> Self {
        let text = folded(text);
        let words = text.split_whitespace().map(|word| word.trim_matches(PUNCTUATION));
        let mut words: BTreeSet<String> = words.filter(|word| !word.is_empty()).map(str::to_owned).collect();
        if words.is_empty() {
            words.insert(text.into_owned());
        }
        Self(words)
    }

    /// Whether each word is in one of the texts.
    pub fn matches<'a>(&self, texts: impl IntoIterator<Item = &'a str>) -> bool {
        let texts: SmallVec<[_; 2]> = texts.into_iter().map(folded).collect();
        self.words().all(|word| texts.iter().any(|text| word.is_in(text)))
    }

    pub fn words(&self) -> impl Iterator<Item = SearchWord<'_>> {
        self.0.iter().map(|word| SearchWord(word))
    }
}

/// One word of a [`SearchTerm`].
#[derive(Debug, Clone, Copy)]
pub struct SearchWord<'a>(&'a str);

impl<'a> SearchWord<'a> {
    /// Takes a text that is [`folded`].
    pub fn is_in(self, text: &str) -> bool {
        has_word(text, self.0)
    }

    /// A folded text that has the word contains each of these.
    pub fn parts(self) -> impl Iterator<Item = &'a str> {
        self.0.split(SEPARATORS)
    }

    /// Whether it has one part, so that each text which contains that part has the word.
    pub fn is_plain(self) -> bool {
        !self.0.contains(SEPARATORS)
    }
}

/// Matches the names that contain a text, in any letter case. The default matches all.
#[derive(Debug, Clone, Default)]
pub struct SearchText(String);

impl SearchText {
    pub fn new(text: Option<&str>) -> Self {
        Self(lowercase(text.unwrap_or_default()).into_owned())
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn matches(&self, name: &str) -> bool {
        self.is_empty() || lowercase(name).contains(&self.0)
    }
}

/// `pep-572` is also in `pep 572` and in `pep-0572`. Its parts have to follow each other, or `spec-a` would be in nearly every spec.
fn has_word(text: &str, word: &str) -> bool {
    if text.contains(word) {
        return true;
    }
    let Some((first, others)) = word.split_once(SEPARATORS) else { return false };
    text.match_indices(first)
        .any(|(start, _)| others.split(SEPARATORS).try_fold(&text[start + first.len()..], after_part).is_some())
}

/// The rest of a text that begins with a separator and this part. A number may have more leading zeros.
fn after_part<'a>(text: &'a str, part: &str) -> Option<&'a str> {
    let mut text = text.strip_prefix(SEPARATORS)?;
    while !text.starts_with(part) && part.starts_with(|first: char| first.is_ascii_digit()) {
        text = text.strip_prefix('0')?;
    }
    text.strip_prefix(part)
}

/// A text in the letter case and the Unicode form in which a [`SearchTerm`] compares it.
pub fn folded(text: &str) -> Cow<'_, str> {
    if text.is_ascii() { lowercase(text) } else { Cow::Owned(lowercase(text).nfc().collect()) }
}

/// Greek has two small sigmas, depending on the position in a word, and a search may end anywhere.
fn lowercase(text: &str) -> Cow<'_, str> {
    if !text.is_ascii() {
        return text.to_lowercase().replace('ς', "σ").into();
    }
    // Without an early exit, the compiler tests many bytes at once.
    let has_capitals = text.bytes().fold(false, |has_one, byte| has_one | byte.is_ascii_uppercase());
    if has_capitals { text.to_ascii_lowercase().into() } else { text.into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letter_case_and_the_form_of_accents_do_not_matter() {
        for (term, text) in
            [("PEP-0703", "peps/pep-0703"), ("größe", "Gro\u{308}ße"), ("E\u{301}t", "été"), ("ΟΣ", "όσοσα")]
        {
            assert!(SearchTerm::new(term).matches([text]), "{term} in {text}");
        }
        assert!(!SearchTerm::new("queues").matches(["queue"]));
    }
}
