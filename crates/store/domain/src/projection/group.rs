//! Groups of statuses: `Accepted`, `accepted.` and `Accepted (2024-03-01)` are all `accepted`.
//!
//! A group is derived on reading and never stored, so these rules can change in any release.

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// The status of a document whose file is gone. It is also its own group.
pub const REMOVED: &str = "removed";

/// After a word in *-ed*, these begin a qualifier: `Superseded by ADR 9`, but not `Work in progress`.
const PREPOSITIONS: [&str; 6] = ["by", "in", "on", "since", "as", "with"];

/// A number after these is part of the status: `Stage 3`.
const NUMBERED: [&str; 6] = ["stage", "phase", "level", "step", "tier", "milestone"];

/// A qualifier with one of these changes the meaning: `Implemented (partially)`.
const PARTLY: [&str; 3] = ["partially", "partly", "partial"];

const PUNCTUATION: [char; 21] =
    ['.', ',', ';', ':', '!', '?', '(', ')', '[', ']', '{', '}', '|', '/', '–', '—', '→', '（', '，', '。', '：'];

#[derive(Debug, PartialEq, Eq)]
enum Part {
    Word(String),
    Punctuation,
}

/// The group of a status: its words in lower case, up to the first qualifier. If no word is left, it is the status itself.
pub fn status_group(status: &str) -> String {
    let parts = parts(&without_emoji_codes(after_arrow(status)).nfc().collect::<String>().to_lowercase());
    let mut words: Vec<&str> = Vec::new();
    let mut rest = parts.iter().skip_while(|part| **part == Part::Punctuation);
    while let Some(Part::Word(word)) = rest.next() {
        if begins_qualifier(word, words.last().copied()) {
            break;
        }
        // The spelling of adr-tools.
        words.push(if word == "superceded" { "superseded" } else { word });
    }
    if words.is_empty() {
        return status.to_owned();
    }
    let group = words.join(" ");
    let is_partial = rest.any(|part| matches!(part, Part::Word(word) if PARTLY.contains(&word.as_str())));
    if is_partial { format!("{group} (partially)") } else { group }
}

/// `Accepted` for `Proposed → Accepted`. In `Superseded → ADR 9`, the arrow begins a qualifier.
fn after_arrow(status: &str) -> &str {
    let Some((_, after)) = status.rsplit_once('→').or_else(|| status.rsplit_once("->")) else { return status };
    let word = after.trim_start().split(|character: char| !character.is_alphabetic()).next().unwrap_or_default();
    if word.ends_with("ed") || word.eq_ignore_ascii_case("final") { after } else { status }
}

fn begins_qualifier(word: &str, before: Option<&str>) -> bool {
    if word.starts_with(char::is_numeric) {
        return before.is_none_or(|before| !NUMBERED.contains(&before));
    }
    PREPOSITIONS.contains(&word) && before.is_some_and(|before| before.ends_with("ed"))
}

/// Drops what a forge shows as a symbol: `:white_check_mark: Accepted`.
fn without_emoji_codes(status: &str) -> String {
    let is_code = |word: &&str| word.len() > 2 && word.starts_with(':') && word.ends_with(':');
    status.split(' ').filter(|word| !is_code(word)).collect::<Vec<_>>().join(" ")
}

/// Symbols, emphasis, `_` and `-` only separate words.
fn parts(text: &str) -> Vec<Part> {
    let text = text.replace(" - ", ",").replace(" -- ", ",").replace('’', "'");
    let mut parts = Vec::new();
    let mut word = String::new();
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        let is_before_letter = characters.peek().is_some_and(|next| next.is_alphabetic());
        // As in `won't fix` and `n/a`.
        let joins = is_combining_mark(character) || (matches!(character, '\'' | '/') && is_before_letter);
        if character.is_alphanumeric() || (joins && !word.is_empty()) {
            word.push(character);
            continue;
        }
        if !word.is_empty() {
            parts.push(Part::Word(std::mem::take(&mut word)));
        }
        if PUNCTUATION.contains(&character) {
            parts.push(Part::Punctuation);
        }
    }
    if !word.is_empty() {
        parts.push(Part::Word(word));
    }
    parts
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[track_caller]
    fn check(group: &str, statuses: &[&str]) {
        for status in statuses {
            assert_eq!(status_group(status), group, "{status}");
        }
    }

    #[test]
    fn spellings_of_one_status_share_a_group() {
        check("accepted", &["Accepted", "accepted.", "✅ Accepted", "✔️Accepted", "**ACCEPTED**", ":tada: Accepted"]);
        check("in review", &["in_review", "In Review", "in-review", "[In review]"]);
        check("geprüft", &["Geprüft", "Gepru\u{308}ft"]);
    }

    #[test]
    fn a_qualifier_is_left_out() {
        check(
            "accepted",
            &["Accepted (2024-03-01)", "Accepted 2024-03-01", "Accepted - see ADR 4", "Accepted on 1 May"],
        );
        check("implemented", &["Implemented (Swift 5.9)", "Implemented in v2", "Implemented, since May"]);
        check("superseded", &["Superceded by ADR 9", "superseded-by-0009", "Superseded → ADR 9"]);
        check("accepted", &["Proposed → Accepted", "Draft -> Proposed -> Accepted (May)"]);
    }

    #[test]
    fn words_that_change_the_meaning_stay() {
        for status in ["Work in progress", "Not accepted", "Stage 3", "Implemented (partially)", "Won't fix", "N/A"] {
            assert_eq!(status_group(status), status.to_lowercase());
        }
        check("implemented (partially)", &["Implemented, partly"]);
    }

    #[test]
    fn a_status_without_words_is_its_own_group() {
        for status in ["✅", "404", "2024-03-01 Accepted", "?"] {
            assert_eq!(status_group(status), status);
        }
    }

    proptest! {
        /// So a filter can take a group or any of its statuses.
        #[test]
        fn the_group_of_a_group_is_the_same(status in r"(Stage|used| by |partly| - |:a:|[ -~é✅]){1,8}") {
            let group = status_group(&status);
            prop_assert!(!group.is_empty());
            prop_assert_eq!(status_group(&group), group);
        }
    }
}
