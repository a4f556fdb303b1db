//! Finds the successor of a document, so that a record that was replaced does not keep the status *Accepted*.
//!
//! A statement has a subject, a phrase such as *superseded by*, and the successor. Only the words differ between languages. The subject
//! has to be the whole record: any other word before the phrase may mean *partly*, *not* or *section 3*.

use super::successor_words::{
    AFTER_NOTHING, AUXILIARIES, BY, DENIALS, ENCLOSING, NOTHING, NOUNS, OTHER_SUBJECTS, PASSIVE, TWO_WAY, WHOLE_RECORD,
};
use super::vocabulary::{self, has, lower_words};
use super::wording;

const CLAUSE_ENDS: [&str; 18] =
    [",", ";", ". ", "(", " - ", "–", "—", "→", "->", "|", " / ", "·", "（", "、", "，", "。", "；", "،"];

pub(super) const COLONS: [char; 2] = [':', '：'];

/// A phrase that names a successor.
struct Phrase {
    /// The offset at which the subject ends.
    start: usize,
    successor: String,
    /// Whether a word such as *by* tells which record replaces which.
    has_direction: bool,
}

/// `nahrazeno ADR 9` for `Přijato, nahrazeno ADR 9`. The text begins with a status, which therefore need not be a known one.
pub(super) fn in_status(status: &str, own_number: Option<u32>) -> Option<String> {
    let before = status.get(..phrase(status)?.start)?;
    let clause = CLAUSE_ENDS.iter().filter_map(|end| Some(before.rfind(end)? + end.len())).max().unwrap_or(0);
    let lead = &before[..clause];
    // `Accepted, extends ADR 3 (superseded by ADR 5)`.
    let is_about_another = wording::document_number(lead).is_some() && !lead.ends_with([';', ' ']);
    if is_about_another || !lead.contains(char::is_alphabetic) {
        return in_statement(status, own_number);
    }
    in_statement(status[clause..].trim_start(), own_number)
}

/// `superseded by ADR 9` for `This record was superseded by ADR 9`, so that its group is `superseded`. `own_number` is that of the title.
pub(super) fn in_statement(text: &str, own_number: Option<u32>) -> Option<String> {
    if let Some(successor) = in_active_voice(text) {
        return Some(format!("Superseded by {successor}"));
    }
    let Phrase { start, successor, has_direction } = phrase(text)?;
    let (subject, rest) = text.split_at_checked(start)?;
    let may_be_later = match wording::first_number(&successor) {
        Some(number) => own_number.is_none_or(|own| number > own),
        // A title, as opposed to the last word of `Remplacé partiellement`.
        None => rest.contains(COLONS) || rest.chars().skip(1).any(char::is_uppercase),
    };
    let is_predecessor = !(has_direction || may_be_later) || supersedes_another(subject, &successor, own_number);
    if is_predecessor || !is_whole_record(subject) || !is_named(&successor) {
        return None;
    }
    let statement = if subject.contains(char::is_alphabetic) { rest } else { text };
    let is_unopened = statement.matches([')', '）']).count() > statement.matches(['(', '（']).count();
    let statement = if is_unopened { statement.rsplit_once([')', '）'])?.0 } else { statement };
    (!statement.is_empty()).then(|| statement.to_owned())
}

/// `ADR 9` for `ADR 9 supersedes this decision.`
fn in_active_voice(text: &str) -> Option<&str> {
    let (successor, object) = text.split_once(" supersedes this").or_else(|| text.split_once(" replaces this"))?;
    let is_reference = successor.split(' ').count() <= 2 && successor.ends_with(char::is_numeric);
    (is_reference && is_whole_record(object)).then_some(successor)
}

/// Whether a text has such a phrase about a whole record, which may be another one.
pub(super) fn is_mentioned(text: &str) -> bool {
    let subject = |phrase: Phrase| text.get(..phrase.start).filter(|_| is_named(&phrase.successor));
    phrase(text).and_then(subject).is_some_and(is_whole_record)
}

/// `Superseded by: none` and `Superseded by this record: ADR 3` begin like a status, but are none.
pub(super) fn is_denied(text: &str) -> bool {
    let is_phrase = phrase(text).is_some_and(|phrase| phrase.start == 0 && phrase.has_direction);
    is_phrase && in_statement(text, None).is_none()
}

fn phrase(text: &str) -> Option<Phrase> {
    // Offsets must be valid in the text, so a letter stays if its lower case has another length.
    let lower = |letter: char| letter.to_lowercase().find(|lower| lower.len_utf8() == letter.len_utf8());
    let text: String = text.chars().map(|letter| lower(letter).unwrap_or(letter)).collect();
    before_successor(&text).into_iter().chain(around_successor(&text)).min_by_key(|phrase| phrase.start)
}

/// `Remplacée le 2024-05-01 par ADR 9`, `Заменено ADR 9`, `置換: ADR 9`.
fn before_successor(text: &str) -> Option<Phrase> {
    let verbs = PASSIVE.split(',').chain(TWO_WAY.split(' ')).chain(NOUNS.split(' ')).filter(|verb| text.contains(verb));
    let at = |(start, verb): (usize, &str)| {
        let rest = after_ending(&text[start + verb.len()..])?;
        let has_colon = rest.trim_start_matches(" adr").trim_start().starts_with(COLONS);
        if has(NOUNS, verb) && !has_colon {
            return None;
        }
        let successor = after_by(rest);
        let is_reference = lower_words(rest.split(char::is_numeric).next()?).len() <= 2;
        let is_passive = !has(TWO_WAY, verb)
            || (has_colon && has("superseded superceded", verb))
            || (verb == "superseded" && rest.starts_with(" in adr"))
            || rest.trim_start().starts_with(['→', '-', '—', ',', '(']);
        let has_direction = successor.is_some();
        let successor = successor.unwrap_or(rest).to_owned();
        (has_direction || (is_passive && is_reference)).then_some(Phrase { start, successor, has_direction })
    };
    verbs.flat_map(|verb| text.match_indices(verb)).filter_map(at).min_by_key(|phrase| phrase.start)
}

/// Skips the ending for gender and number. `None` if the word goes on otherwise.
fn after_ending(text: &str) -> Option<&str> {
    let text = text.trim_start_matches("(e)");
    let rest = text.trim_start_matches(char::is_alphabetic);
    let ending = &text[..text.len() - rest.len()];
    (ending.is_empty() || has("a as e es i o os s y á é ý а о ы ה", ending)).then_some(rest)
}

/// What follows *by*. A date may stand before that word.
fn after_by(text: &str) -> Option<&str> {
    let separators = ['-', '.', '/'];
    let mut numbers = text.split(|character: char| !character.is_ascii_digit() && !separators.contains(&character));
    let is_date =
        |number: &&str| number.split(separators).count() == 3 || (number.len() == 4 && number.starts_with("20"));
    let dated = numbers.find(is_date).and_then(|date| text.split_once(date));
    let after_date = dated.filter(|(before, _)| lower_words(before).len() <= 2).map(|(_, after)| after);
    [text].into_iter().chain(after_date).find_map(|text| {
        let text = text.trim_start_matches([' ', '-', '_', ')']);
        BY.split(',').filter_map(|by| text.strip_prefix(by)).find(|rest| !rest.starts_with(char::is_alphabetic))
    })
}

/// `Durch ADR 9 ersetzt`, `被 ADR 9 取代`, `ADR 9 により置換`.
fn around_successor(text: &str) -> Option<Phrase> {
    ENCLOSING.iter().find_map(|(openings, closings)| {
        let closing = closings.split(',').find(|closing| text.contains(closing))?;
        let (before, after) = text.split_once(closing)?;
        let (start, opening) = if openings.is_empty() {
            (start_of_reference(before)?, "")
        } else {
            openings.split(',').filter_map(|opening| Some((before.find(opening)?, opening))).min()?
        };
        let successor = &before[start + opening.len()..];
        let ending = after.split(['.', '。', '(', '（', ',', '、', '，']).next()?;
        let is_whole = !OTHER_SUBJECTS.split(',').any(|word| successor.contains(word) || ending.contains(word));
        let is_phrase = is_whole && successor.contains(char::is_alphanumeric);
        is_phrase.then(|| Phrase { start, successor: successor.to_owned(), has_direction: true })
    })
}

/// The offset of the first number that is no date, or of the `ADR-` before it.
fn start_of_reference(text: &str) -> Option<usize> {
    let from = vocabulary::date_in(text).and_then(|date| Some(text.find(date)? + date.len())).unwrap_or(0);
    let number = text[from..].find(char::is_numeric).map(|at| from + at).or_else(|| text.find(char::is_numeric))?;
    let before = text[..number].trim_end_matches([' ', '-', '#']);
    let start = before.trim_end_matches(|letter: char| letter.is_ascii_alphabetic()).len();
    Some(if start < before.len() { start } else { number })
}

fn is_whole_record(subject: &str) -> bool {
    // `Update (May 2024): this record is no longer valid and was superseded`.
    let dated = subject.split_once("):").filter(|(label, _)| label.starts_with("Update") || label.starts_with("Note"));
    let subject = dated.map_or(subject, |(_, rest)| rest);
    let words = lower_words(&subject.replace("no longer valid", ""));
    // `This` may be followed by any name for the record, such as `This KEP`.
    let unnamed = if words.first().is_some_and(|word| word == "this") { 2 } else { 0 };
    let is_active = words.last().is_some_and(|word| has(AUXILIARIES, word));
    !is_active && words.iter().skip(unnamed).all(|word| has(WHOLE_RECORD, word) || vocabulary::is_status_word(word))
}

/// `ADR 3 is superseded by this one`.
fn supersedes_another(subject: &str, successor: &str, own_number: Option<u32>) -> bool {
    let first_word = subject.split(' ').next().unwrap_or_default().trim_matches(['#', ':', '.']);
    let is_year = |number: &u32| (1990..2100).contains(number);
    let number =
        wording::document_number(subject).or_else(|| first_word.parse().ok().filter(|number| !is_year(number)));
    if number.is_some() {
        return number != own_number;
    }
    // In `Superseded by this record` alone, the last words are the text of a link.
    let names_other = (!subject.is_empty() && !first_word.eq_ignore_ascii_case("this")) || successor.contains(':');
    successor.starts_with(" this") && names_other
}

/// Returns `false` for `none`, and for what a template has in that place.
fn is_named(successor: &str) -> bool {
    let successor = successor.trim_start_matches([':', '：', ' ']);
    let words = lower_words(successor);
    let is_placeholder = |word: &String| word.len() > 2 && word.trim_matches(['x', 'n', 'y']).is_empty();
    // Within a title, the same letters are an ordinary word.
    let first_word = words.iter().find(|word| *word != "adr");
    let is_template = first_word.into_iter().chain(words.last()).any(is_placeholder);
    if successor.starts_with(['{', '<']) || is_template {
        return false;
    }
    let name = successor.trim_start_matches(|character: char| !character.is_alphanumeric());
    // `(leave blank)` and `— still in force`.
    let is_remark = successor.starts_with(['(', '（', '-', '–', '—']) && !name.contains(char::is_numeric);
    !name.is_empty() && !is_remark && !is_nothing(name)
}

/// An ambiguous word has to be the whole value, apart from a remark: `None (still in force)`, but not `No more queues` or `No. 9`.
fn is_nothing(value: &str) -> bool {
    if DENIALS.iter().any(|denial| value.starts_with(denial)) {
        return true;
    }
    let ends = CLAUSE_ENDS.iter().flat_map(|end| value.match_indices(end));
    let ends = ends.filter(|(at, end)| *end != ". " || !value[at + end.len()..].starts_with(char::is_numeric));
    let value = &value[..ends.map(|(at, _)| at).min().unwrap_or(value.len())];
    let words = lower_words(value);
    !value.contains(char::is_numeric)
        && words.iter().any(|word| has(NOTHING, word))
        && words.iter().all(|word| has(NOTHING, word) || has(AFTER_NOTHING, word))
}
