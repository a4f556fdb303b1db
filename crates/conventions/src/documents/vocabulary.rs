//! The words that people use for statuses.
//!
//! A status need not be among them. They tell a status from a list of choices, a sentence of help, or a link to another record.

use super::{languages, successor_words, successors, wording};

const STATUSES: &str = "abandoned accepted active adopted agreed amended approved archived blocked cancelled canceled closed complete \
    completed decided declined deferred delivered deployed deprecated discontinued discussion done draft dropped experimental expired \
    final finalized finished implementable implemented implementing inactive merged obsolete obsoleted open paused pending planned \
    planning postponed proposal proposed provisional published ratified ready rejected released replaced resolved retired retracted \
    returned reverted review reviewed shipped stable stagnant started submitted superceded superseded todo waiting wip withdrawn";

/// Statuses of several words that do not follow from the lists above and below.
const PHRASES: [&str; 12] = [
    "en cours",
    "implementation complete",
    "in development",
    "in progress",
    "last call",
    "not yet implemented",
    "on hold",
    "to be reviewed",
    "to do",
    "under consideration",
    "under development",
    "work in progress",
];

/// Words that a status can begin with before its main word: `In review`, `Partially implemented`.
const MODIFIERS: &str =
    "awaiting conditionally fully in largely mostly needs not partially partly provisionally tentatively under";

const OTHER_THINGS: &str = "check component dependency depends endpoint gate milestone parent prerequisite requirement requires risk step task test";

/// Words that begin a link to another record: `Supersedes 1. Use files`.
const LINKS: &str =
    "amends clarifies complements depends extends refines related relates replaces see supercedes supersedes";

/// No status ends with one of these, so it goes on in the next line.
const CONNECTIVES: &str = "a an and as at but by for from in of on or since the to via with";

/// How the help of templates begins.
const HELP: [&str; 8] =
    ["one of", "choose", "pick one", "select one", "e.g.", "what is the", "describe the", "possible values"];

/// A text with so many different statuses lists them.
const CHOICES_MIN: usize = 3;

/// A longer text is a sentence.
pub(super) const SHORT_WORDS_MAX: usize = 4;

/// An editor may have wrapped a line of this length.
const WRAPPED_BYTES_MIN: usize = 64;

/// What a text begins with, after symbols and a date.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Opening {
    Status,
    /// `Amended by 5. Cache for an hour`.
    Link,
    Other,
}

pub(super) fn has(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

pub(super) fn lower_words(text: &str) -> Vec<String> {
    let words = text.split(|character: char| !character.is_alphabetic()).filter(|word| !word.is_empty());
    words.map(str::to_lowercase).collect()
}

fn count_statuses(words: &[String]) -> usize {
    STATUSES.split(' ').filter(|status| words.iter().any(|word| word == status)).count()
}

pub(super) fn is_status_word(word: &str) -> bool {
    has(STATUSES, word) || has(languages::STATUSES, word)
}

/// How many of the first words are a status. It is 0 if they begin with none.
pub(super) fn status_length(words: &[String]) -> usize {
    match words {
        [first, ..] if is_status_word(first) => 1,
        [first, second, ..] if has(MODIFIERS, first) && is_status_word(second) => 2,
        _ => {
            (2..=words.len().min(3)).find(|length| PHRASES.contains(&words[..*length].join(" ").as_str())).unwrap_or(0)
        }
    }
}

pub(super) fn opening(text: &str) -> Opening {
    let words = lower_words(text);
    match &words[..] {
        [first, second, ..] if has("amended clarified extended refined", first) && second == "by" => Opening::Link,
        [first, ..] if has(LINKS, first) => Opening::Link,
        _ if status_length(&words) > 0 => Opening::Status,
        _ => Opening::Other,
    }
}

/// `Supersedes ADR 1` and `See ADR 5` say nothing about the status of this record. `Amended by ADR 5` does.
pub(super) fn refers_to_another(text: &str) -> bool {
    match &lower_words(text)[..] {
        // German has one word for *supersedes* and *superseded*.
        [first, second, ..] if first == "ersetzt" => {
            !has(languages::QUALIFIERS, second) && !text.contains(['(', ',', '→', '—'])
        }
        // `Remplace par` only lacks its accent.
        [first, second, ..] if has(successor_words::ACTIVE, first) => second != "par",
        [first, ..] => has(LINKS, first),
        [] => false,
    }
}

/// Whether a field or a column with this name is about a part of the work, or about another document.
pub(super) fn names_other_thing(name: &str) -> bool {
    lower_words(name).first().is_some_and(|first| has(OTHER_THINGS, first))
}

/// Whether a field within the section has the status: `Current state: Accepted`.
pub(super) fn names_status(name: &str) -> bool {
    let words = lower_words(name);
    let is_of_another =
        name.contains(char::is_numeric) || words.iter().any(|word| has("http old parent previous related", word));
    !is_of_another && words.last().is_some_and(|word| has("state status", word))
}

/// Returns `false` for empty text, a placeholder such as `{status}`, a type, an HTTP status code, a list of choices, or help text.
pub(super) fn may_be_status(text: &str) -> bool {
    let is_placeholder = text.starts_with('{') || (text.starts_with('<') && text.ends_with('>'));
    let is_nothing = matches!(text, "" | "~" | "null" | "-" | "…" | "...");
    let is_of_software = wording::is_type(text) || wording::is_http_code(text);
    !is_nothing && !is_placeholder && !is_of_software && !is_choice(text) && !is_help(text)
}

/// `provisional|implementable`, `Proposed / Accepted`, `Proposed, Accepted or Rejected`. But `Accepted | 2024-05-01` is a status, and
/// so is `Accepted, implemented`.
fn is_choice(text: &str) -> bool {
    let text = text.replace(" or ", "|");
    let count = |separators: &[char]| text.split(separators).filter(|part| opening(part) == Opening::Status).count();
    let is_short = |part: &str| part.split_whitespace().count() <= SHORT_WORDS_MAX;
    let is_list = text.split(['|', '/', ',']).all(is_short) && count(&['|', '/', ',']) >= CHOICES_MIN;
    let has_words_only = text.split('|').all(|part| !part.contains([':', '(']) && !part.contains(char::is_numeric));
    let is_alternative = text.split(['|', '/']).all(is_short) && count(&['|', '/']) >= 2;
    let is_word = |part: &str| part.trim().chars().all(|letter| letter.is_alphabetic() || letter == '_');
    let is_enumeration = text.split([',', '/']).count() >= CHOICES_MIN && text.split([',', '/']).all(is_word);
    is_list
        || is_enumeration
        || is_alternative
        || count(&['|']) >= CHOICES_MIN
        || (text.matches('|').count() >= 2 && has_words_only)
}

/// Whether the lines of a section are a list of choices, one to a line, or explain several: `pending: no worker has it yet`.
pub(super) fn are_choices(lines: &[String]) -> bool {
    let is_word = |text: &str| !text.trim().contains(' ') && text.contains(char::is_alphabetic);
    let undated = || lines.iter().take_while(|line| !line.contains(char::is_numeric));
    let is_explained = |line: &&String| {
        [": ", " - ", " – ", " — "].iter().any(|mark| line.split_once(mark).is_some_and(|(name, _)| is_word(name)))
    };
    undated().take_while(|line| is_word(line)).count() >= CHOICES_MIN || undated().take_while(is_explained).count() >= 2
}

/// `What is the status, such as proposed or accepted?`, and `A decision may be "proposed", "accepted" or "superseded".`
pub(super) fn is_help(text: &str) -> bool {
    if opening(text) != Opening::Other {
        return false;
    }
    let start = text.trim_start_matches(|character: char| !character.is_alphanumeric()).to_lowercase();
    let is_question = text.ends_with('?') && text.split_whitespace().count() > SHORT_WORDS_MAX;
    let words = lower_words(text);
    let offers = count_statuses(&words) >= CHOICES_MIN && words.iter().any(|word| has("can etc if may or", word));
    is_question || offers || HELP.iter().any(|help| start.starts_with(help))
}

/// The first date of the form `2024-05-01`.
pub(super) fn date_in(text: &str) -> Option<&str> {
    let mut numbers = text.split(|character: char| !character.is_ascii_digit() && character != '-');
    numbers.find(|number| number.split('-').map(str::len).eq([4, 2, 2]))
}

/// Whether a line ends within a phrase: `Superseded by`, `Accepted,` or `Accepted (see`.
pub(super) fn is_unfinished(line: &str) -> bool {
    let line = line.trim_end_matches(['*', '_', ' ']);
    let is_open = |open, close| line.matches(open).count() > line.matches(close).count();
    let last_word = line.rsplit(' ').next().unwrap_or_default();
    line.ends_with([',', ';', '—', '–']) || is_open('(', ')') || is_open('[', ']') || has(CONNECTIVES, last_word)
}

/// Whether a line of a paragraph goes on in the next one. `Accepted` does not go on in `Supersedes ADR 1`.
pub(super) fn goes_on(line: &str, next: &str) -> bool {
    let is_single_word = !line.trim().contains(' ');
    if is_unfinished(line) {
        true
    } else if successors::is_mentioned(next) {
        next.starts_with(char::is_lowercase) && !is_single_word
    } else {
        let is_field = next.split(' ').next().is_some_and(|word| word.ends_with(':'));
        (next.starts_with(char::is_lowercase) && !is_field) || (line.len() >= WRAPPED_BYTES_MIN && !line.contains("]("))
    }
}
