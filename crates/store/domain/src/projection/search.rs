//! The search for a text in ids, titles and attributes.

use std::collections::BTreeSet;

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
            words.insert(text);
        }
        Self(words)
    }

    /// Whether each word is in one of the texts.
    pub fn matches<'a>(&self, texts: impl IntoIterator<Item = &'a str>) -> bool {
        let texts = Vec::from_iter(texts.into_iter().map(folded));
        self.0.iter().all(|word| texts.iter().any(|text| has_word(text, word)))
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

/// Greek has two small sigmas, depending on the position in a word, and a term may end anywhere.
fn folded(text: &str) -> String {
    if text.is_ascii() { text.to_ascii_lowercase() } else { text.to_lowercase().replace('ς', "σ").nfc().collect() }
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
