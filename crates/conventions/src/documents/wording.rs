//! Tells a status from the other things that follow the word *status*: a sentence, the type of a field, or a remark about another document.

use super::vocabulary::{self, Opening, SHORT_WORDS_MAX, has, lower_words};
use super::{languages, successors};

/// Words that begin the qualifier of a status: `Accepted with changes`.
const QUALIFIERS: &str = "after and as at awaiting because but by due during except following for from in into not on per since subject \
    through to under until upon via with without january february march april may june july august september october november december";

/// Words that a sentence has, and the name of a status has not.
const SENTENCE_WORDS: &str = "are can each has have i indicates is it must our returns shall should shows that the there these they \
    this was we were whether which will you";

/// Words that begin the explanation of a field.
const EXPLAINING: &str = "a an can contains current describes determines either holds how indicates must represents returns set shows \
    specifies stores tells the tracks used what where whether which das der die el il l la le o";

/// What a data model says about a field.
const TYPES: &str = "array bigint bool boolean char datetime enum enumeration float i32 int int32 int64 integer literal nullable number \
    object smallint str string text timestamp timestamptz tinyint u16 u32 u8 uint8 uuid varchar";

const DOCUMENT_NOUNS: &str = "adr decision document kep pep proposal record rfc spec";

/// For scripts without spaces between their words.
const CHARACTERS_IN_A_WORD: usize = 3;

/// A known status, alone or with a qualifier: `Accepted by the board`, but not `Open one connection for each worker`.
pub(super) fn is_known_status(text: &str) -> bool {
    if vocabulary::opening(text) != Opening::Status {
        return false;
    }
    let ends_phrase = |character: char| !character.is_alphabetic() && !" -_'".contains(character);
    let text = text.trim_start_matches(|character: char| !character.is_alphabetic());
    let words = lower_words(before_remark(text).split(ends_phrase).next().unwrap_or_default());
    let mut rest =
        words.iter().skip(vocabulary::status_length(&words)).skip_while(|word| vocabulary::is_status_word(word));
    match rest.next() {
        None => true,
        // `Draft and published posts are stored in one table` is a sentence, and `Accepted and is being built` a status.
        Some(next) if has("and to", next) => !rest.skip(1).any(|word| word != "the" && has(SENTENCE_WORDS, word)),
        Some(next) => has(QUALIFIERS, next) || has(languages::QUALIFIERS, next) || next.ends_with("ly"),
    }
}

/// A few words that can be the name of a status in any language: `Parked (until May)`, but not `It depends.`
pub(super) fn is_short_name(text: &str) -> bool {
    let name = before_remark(text);
    let length = count_words(name);
    let is_unknown = vocabulary::opening(name) != Opening::Status;
    let has_full_stop = name.ends_with(['.', '。']) || text.ends_with(['.', '。']);
    let is_long = count_words(text) > 2 * SHORT_WORDS_MAX;
    let is_sentence = has_sentence_word(name) || (is_unknown && (is_long || (length > 2 && has_full_stop)));
    let is_reference = name.is_ascii() && document_number(name).is_some();
    length <= SHORT_WORDS_MAX && !is_sentence && !is_reference && !name.ends_with([':', '：'])
}

pub(super) fn reads_as_status(text: &str) -> bool {
    is_known_status(text) || is_short_name(text)
}

/// The status in the value of a field of the header. Its writer means it as one, so only what is clearly something else is refused.
pub(super) fn declared_status(value: &str) -> Option<String> {
    let value = without_own_subject(value);
    (vocabulary::may_be_status(value) && !vocabulary::refers_to_another(value)).then(|| value.to_owned())
}

/// Whether a value is a sentence that neither begins with a status nor names a successor.
pub(super) fn is_sentence(value: &str) -> bool {
    let name = before_remark(value);
    let is_prose = has_sentence_word(name) || count_words(name) > 2 * SHORT_WORDS_MAX;
    let is_sentence = is_prose && vocabulary::opening(value) == Opening::Other && count_words(name) > SHORT_WORDS_MAX;
    is_sentence && successors::in_status(value, None).is_none()
}

/// Whether a sentence begins as a data model explains a field: `The phase that the job is in`.
pub(super) fn may_explain_a_field(sentence: &str) -> bool {
    sentence.starts_with(char::is_lowercase)
        || lower_words(sentence).first().is_some_and(|first| has(EXPLAINING, first))
}

/// `accepted in May` for `This proposal was accepted in May`. Any other text stays whole.
pub(super) fn without_own_subject(text: &str) -> &str {
    for verb in [" is currently ", " is now ", " is ", " was ", " has been "] {
        let Some((subject, rest)) = text.split_once(verb) else { continue };
        let is_own = match &lower_words(subject)[..] {
            [this] => this == "this",
            [article, noun] => has("the this", article) && has(DOCUMENT_NOUNS, noun),
            _ => false,
        };
        if is_own && !subject.contains(char::is_numeric) && is_known_status(rest) {
            return rest;
        }
    }
    text
}

/// `string`, `VARCHAR(20) NOT NULL`, `optional enum` and `JobStatus`.
pub(super) fn is_type(text: &str) -> bool {
    let name = before_remark(text).split([',', ';', ':', '<', '|', '=', '?', '{']).next().unwrap_or_default().trim();
    let is_named_type =
        |suffix: &&str| name.strip_suffix(*suffix).is_some_and(|start| !start.is_empty() && !start.contains(' '));
    let lower = name.to_lowercase();
    let words: Vec<&str> =
        lower.split_whitespace().filter(|word| !has("a an not null optional required", word)).collect();
    ["Status", "State", "Enum", "_status"].iter().any(is_named_type)
        || words.first().is_some_and(|first| *first == "enum")
        || (!words.is_empty() && words.iter().all(|word| has(TYPES, word)))
}

/// `404` and `200 OK`. But `100 % done` is a status.
pub(super) fn is_http_code(text: &str) -> bool {
    let code = text.split(' ').next().and_then(|word| word.parse::<u16>().ok());
    code.is_some_and(|code| (200..600).contains(&code))
}

/// The number of the first document that a text names: 3 for `see ADR-0003`.
pub(super) fn document_number(text: &str) -> Option<u32> {
    let text = text.to_lowercase();
    text.match_indices(|character: char| character.is_ascii_digit()).find_map(|(at, _)| {
        let before = text[..at].trim_end_matches([' ', '-', '_', '#']);
        let noun = before.rsplit(|character: char| !character.is_alphabetic()).next()?;
        if has(DOCUMENT_NOUNS, noun) { first_number(&text[at..]) } else { None }
    })
}

pub(super) fn first_number(text: &str) -> Option<u32> {
    text.split(|character: char| !character.is_ascii_digit()).find(|digits| !digits.is_empty())?.parse().ok()
}

/// A text up to a remark in parentheses or after a dash.
fn before_remark(text: &str) -> &str {
    let starts = ["(", "（", " - ", " -- ", "–", "—"].into_iter().flat_map(|mark| text.match_indices(mark));
    let end = starts.map(|(at, _)| at).filter(|at| text[..*at].contains(char::is_alphabetic)).min();
    text[..end.unwrap_or(text.len())].trim_end()
}

fn has_sentence_word(text: &str) -> bool {
    lower_words(text).iter().any(|word| has(SENTENCE_WORDS, word) || has(languages::SENTENCE_WORDS, word))
}

/// Numbers and symbols are no words.
fn count_words(text: &str) -> usize {
    let is_chinese_or_japanese = |character: &char| ('\u{3040}'..='\u{9fff}').contains(character);
    let count = |word: &str| word.chars().filter(is_chinese_or_japanese).count().div_ceil(CHARACTERS_IN_A_WORD).max(1);
    text.split_whitespace().filter(|word| word.contains(char::is_alphabetic)).map(count).sum()
}
