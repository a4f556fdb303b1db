//! Groups of statuses: `Accepted`, `accepted.` and `Accepted (2024-03-01)` are all `accepted`.
//!
//! A group is derived on reading and never stored, so these rules can change in any release.

mod date;

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

use self::date::{begins_date, is_year};

/// The status of a document whose file is gone. It is also its own group.
pub const REMOVED: &str = "removed";

/// After a word in *-ed*, these begin a qualifier: `Superseded by ADR 9`, but not `Work in progress`.
const PREPOSITIONS: [&str; 6] = ["by", "in", "on", "since", "as", "with"];

/// A number after these, as after [`PREPOSITIONS`], refers to something else: `Duplicate of 12`.
const REFERRING: [&str; 4] = ["of", "to", "for", "until"];

/// These say nothing without their number, so it is no remark even after punctuation: `SEV: 2`, `Stage (3)`.
const LABELS: [&str; 9] = ["sev", "severity", "priority", "stage", "phase", "level", "step", "tier", "milestone"];

/// A qualifier with one of these changes the meaning: `Implemented (partially)`.
const PARTLY: [&str; 3] = ["partially", "partly", "partial"];

const PUNCTUATION: [char; 21] =
    ['.', ',', ';', ':', '!', '?', '(', ')', '[', ']', '{', '}', '|', '/', '–', '—', '→', '（', '，', '。', '：'];

#[derive(Debug, PartialEq, Eq)]
enum Part {
    Word(String),
    Punctuation,
}

impl Part {
    fn word(&self) -> Option<&str> {
        match self {
            Self::Word(word) => Some(word),
            Self::Punctuation => None,
        }
    }
}

/// The group of a status: its words and numbers in lower case, up to the first qualifier. If no word is left, it is the status itself.
pub fn status_group(status: &str) -> String {
    let mut parts = parts(&without_emoji_codes(after_arrow(status)).nfc().collect::<String>().to_lowercase());
    parts.drain(..parts.iter().take_while(|part| **part == Part::Punctuation).count());
    if let [Part::Word(label), Part::Punctuation, Part::Word(number), ..] = &parts[..]
        && LABELS.contains(&label.as_str())
        && is_number(number)
    {
        parts.remove(1);
    }
    let written = Vec::from_iter(parts.iter().map_while(Part::word));
    let mut words = Vec::from_iter(written.iter().map(|word| match *word {
        // The spelling of adr-tools.
        "superceded" => "superseded",
        word => word.trim_start_matches('#'),
    }));
    let is_end = |place: &usize| {
        let (before, rest) = words.split_at(*place);
        begins_qualifier(before, rest) || (written[*place].starts_with('#') && is_complete(before))
    };
    let end = (0..words.len()).find(is_end).unwrap_or(words.len());
    words.truncate(end);
    if words.is_empty() {
        return status.to_owned();
    }
    let group = words.join(" ");
    let is_partial = parts[end..].iter().filter_map(Part::word).any(|word| PARTLY.contains(&word));
    if is_partial { format!("{group} (partially)") } else { group }
}

/// `Accepted` for `Proposed → Accepted`. In `Superseded → ADR 9`, the arrow begins a qualifier.
fn after_arrow(status: &str) -> &str {
    let Some((_, after)) = status.rsplit_once('→').or_else(|| status.rsplit_once("->")) else { return status };
    let word = after.trim_start().split(|character: char| !character.is_alphabetic()).next().unwrap_or_default();
    if word.ends_with("ed") || word.eq_ignore_ascii_case("final") { after } else { status }
}

/// Whether the first of the words in `rest` begins a date, a reference or a remark.
fn begins_qualifier(before: &[&str], rest: &[&str]) -> bool {
    let word = rest[0];
    let Some((last, earlier)) = before.split_last() else { return is_number(word) };
    if begins_date(rest) {
        return true;
    }
    if is_number(word) {
        // `Rolled out to 10%` and `Step 1 of 3` refer to nothing.
        let is_amount = word.ends_with('%') || (*last == "of" && earlier.last().is_some_and(|word| is_number(word)));
        let is_reference = (PREPOSITIONS.contains(last) || REFERRING.contains(last)) && !is_amount;
        return is_reference || (is_year(word) && is_complete(before));
    }
    PREPOSITIONS.contains(&word) && (ends_with_participle(before) || begins_date(&rest[1..]))
}

/// Whether the words need no number. So `Accepted 2024` has a year and `Fixed #12` a reference, unlike `Build 2024` and `Attempt #2`.
fn is_complete(words: &[&str]) -> bool {
    ends_with_participle(words) || matches!(words, [.., "done" | "withdrawn"])
}

fn ends_with_participle(words: &[&str]) -> bool {
    words.last().is_some_and(|word| word.ends_with("ed"))
}

/// Drops what a forge shows as a symbol: `:white_check_mark: Accepted`.
fn without_emoji_codes(status: &str) -> String {
    let is_code = |word: &&str| word.len() > 2 && word.starts_with(':') && word.ends_with(':');
    status.split(' ').filter(|word| !is_code(word)).collect::<Vec<_>>().join(" ")
}

/// Symbols, emphasis, `_` and `-` only separate words, unless they belong to a number.
fn parts(text: &str) -> Vec<Part> {
    let text = text.replace(" - ", ",").replace(" -- ", ",").replace(" %", "%").replace('’', "'");
    let mut parts = Vec::new();
    let mut word = String::new();
    let mut previous = ' ';
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        let is_before_letter = characters.peek().is_some_and(|next| next.is_alphabetic());
        // As in `won't fix` and `n/a`.
        let joins = is_combining_mark(character) || (matches!(character, '\'' | '/') && is_before_letter);
        let is_before_digit = characters.peek().is_some_and(char::is_ascii_digit);
        let is_sign = is_before_digit && (character == '#' || (matches!(character, '+' | '-') && previous == ' '));
        previous = character;
        let continues = (joins && !word.is_empty()) || continues_number(&word, character, characters.peek());
        if character.is_alphanumeric() || continues {
            word.push(character);
            continue;
        }
        if !word.is_empty() {
            parts.push(Part::Word(std::mem::take(&mut word)));
        }
        if is_sign {
            word.push(character);
        } else if PUNCTUATION.contains(&character) {
            parts.push(Part::Punctuation);
        }
    }
    if !word.is_empty() {
        parts.push(Part::Word(word));
    }
    parts
}

/// As in `2.7`, `v1.2`, `10%`, `3/4` and `2024-03-01`.
fn continues_number(word: &str, character: char, next: Option<&char>) -> bool {
    let is_before_digit = next.is_some_and(char::is_ascii_digit);
    word.ends_with(|last: char| last.is_ascii_digit())
        && match character {
            '%' => true,
            '.' => is_before_digit,
            '-' | '_' | '/' | ':' => is_before_digit && is_number(word),
            _ => false,
        }
}

fn is_number(word: &str) -> bool {
    word.trim_start_matches(['#', '+', '-']).starts_with(char::is_numeric)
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
    fn a_number_after_the_words_stays() {
        check("sev 1", &["SEV-1", "Sev 1", "sev_1", "Sev #1", "SEV-1 (db)", "Sev 1 2024-03-01", "Sev 1 since 2 May"]);
        check("sev 2", &["SEV: 2", "Sev - 2", "Sev – 2", "Sev (2)", "**Sev:** 2, see 7"]);
        check("stage", &["Stage: 2024-03-01", "Stage: unknown"]);
        check("stage 2", &["Stage 2.", "Stage 2 (May 2024)", "Stage 2, 2024-03-01", "Stage 2 - see 7"]);
        check("rollout 10%", &["Rollout 10%", "rollout 10 %"]);
        let statuses = "stage 2.7, stage 2a, sev 1 closed, step 1/3, step 1 of 3, review -1, review +1, build 2024, \
                        failed 137, released 1.2.3, released 3.1.24, released 2024.1, released v1.2, rolled out to 10%";
        for status in statuses.split(", ") {
            assert_eq!(status_group(status), status);
        }
    }

    #[test]
    fn a_date_is_left_out() {
        let dates = "2024-03-01, 2024/3/1, 2024_03_01, 2024-03-01T10:00:00Z, 2024-03, 20240301, 1.3.2024, 15.11.24, 3/15/24, \
                     03/2024, 1 May, 1st of May, 01-Mar-2024, 2024-Mar-01, Sept 2024, March 1st, 2024年3月1日, 10:30, \
                     2 days ago, on 2024-03-01";
        for date in dates.split(", ") {
            check("done", &[&format!("Done {date}")]);
        }
        check("accepted", &["Accepted 2024"]);
        check("done", &["Done 2024"]);
    }

    #[test]
    fn a_number_that_refers_to_something_else_is_left_out() {
        check("superseded", &["Superseded by 9", "Superseded #9"]);
        check("duplicate of", &["Duplicate of 12", "Duplicate of #13"]);
        check("done", &["Done (3/3)", "Done: 3", "Done - 3 left"]);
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
        fn the_group_of_a_group_is_the_same(status in r"(Stage|used| by | of |partly| - |:a:| may |2024|[ -/][0-9]|[ -~é✅]){1,8}") {
            let group = status_group(&status);
            prop_assert!(!group.is_empty());
            prop_assert_eq!(status_group(&group), group);
        }
    }
}
