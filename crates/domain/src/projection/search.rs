//! The search for a text in ids and titles.

use unicode_normalization::UnicodeNormalization as _;

/// Matches the texts that contain it, in any letter case, and with composed or decomposed accents.
#[derive(Debug, Clone)]
pub struct SearchTerm(String);

impl SearchTerm {
    pub fn new(text: &str) -> Self {
        Self(folded(text))
    }

    pub fn is_in(&self, text: &str) -> bool {
        folded(text).contains(&self.0)
    }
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
            assert!(SearchTerm::new(term).is_in(text), "{term} in {text}");
        }
        assert!(!SearchTerm::new("queues").is_in("queue"));
    }
}
