//! Finds numbers of pull requests and ids of commits in lower-case text.

use plimsoll_ledger_domain::whereabouts::RepositoryName;

use super::clue::{Number, RepositoryHash, Sign, Target};

/// No reference is longer, and no list of them has more words. This keeps the work for a huge message linear.
const LENGTH_MAX: usize = 300;
const WORDS_MAX: usize = 64;

/// What is between the repository and the number in a URL.
const URL_PARTS: [(&str, Sign); 7] = [
    ("/pull/", Sign::Hash),
    ("/pulls/", Sign::Hash),
    ("/-/merge_requests/", Sign::Bang),
    ("/merge_requests/", Sign::Bang),
    ("/+/", Sign::Hash),
    ("/pull-requests/", Sign::Hash),
    ("/pullrequest/", Sign::Hash),
];
/// After these words, digits are a number even without a sign.
const NOUNS: [&str; 8] = ["pr", "prs", "cl", "cls", "mr", "mrs", "request", "requests"];
/// Words that may stand before and between references, as in `the commits 4f1c2e9 and 9a0b7c1`.
const FILLERS: [&str; 9] = ["of", "and", "the", "commit", "commits", "change", "changes", "pull", "merge"];

/// Reads references as the followed repository means them.
#[derive(Clone, Copy)]
pub(super) struct References<'a>(pub(super) Option<&'a RepositoryName>);

impl References<'_> {
    /// Reads `#7`, `!7`, `gh-7`, `acme/web#7` or a URL at the start, and returns what follows too.
    pub(super) fn marked(self, text: &str) -> Option<(Target, &str)> {
        let ends = |letter: char| letter.is_whitespace() || ",;()[]<>\"'`".contains(letter);
        let word = clip(text, LENGTH_MAX).split(ends).next()?;
        if let Some(address) = word.strip_prefix("https://").or_else(|| word.strip_prefix("http://")) {
            return Some((self.url(address)?, &text[word.len()..]));
        }
        if let Some((value, rest)) = strip(text, "gh-").and_then(digits) {
            return Some((number(value, Sign::Hash), rest));
        }
        let (path, after) = text.split_at(word.find(['#', '!'])?);
        let (value, rest) = digits(&after[1..])?;
        let sign = if after.starts_with('!') { Sign::Bang } else { Sign::Hash };
        let is_path = path.starts_with(char::is_alphanumeric)
            && path.ends_with(char::is_alphanumeric)
            && path.contains('/')
            && !path.contains(':');
        (path.is_empty() || is_path).then(|| (self.in_repository(path, value, sign), rest))
    }

    /// The references with which the text begins. With `is_bare`, the first reference needs neither a sign nor a noun.
    ///
    /// `of #7 and pr 8 on 1.2` gives #7 and 8. With `is_bare`, `-7-login` gives 7.
    pub(super) fn leading(self, mut text: &str, mut is_bare: bool) -> Vec<Target> {
        let mut found = Vec::new();
        for _ in 0..WORDS_MAX {
            let is_gap = |letter: char| letter.is_whitespace() || ":,([-_/&`".contains(letter);
            let start = clip(text, LENGTH_MAX);
            let (gap, next) = text.split_at(start.len() - start.trim_start_matches(is_gap).len());
            let (word, rest) = split_word(next);
            // What follows a reference in the name of a branch, or on the next line, is something else: `revert-8-backport-7` names 8.
            let goes_on = found.is_empty() || !gap.contains(['-', '_', '/', '\n', '(', '[']);
            text = if let Some((target, rest)) = self.marked(next).filter(|_| goes_on || gap == "-") {
                found.push(target);
                is_bare = false;
                rest
            } else if !(goes_on || gap.contains([',', '\n']) && word.len() >= 40) {
                break;
            } else if let Some(noun) = noun(next) {
                is_bare = true;
                noun
            } else if FILLERS.contains(&word) {
                rest
            } else {
                // `12345678` can be an id or a number, so it gives both.
                let id = commit(word);
                let bare = digits(next).filter(|_| (is_bare || id.is_some()) && !is_version(word, rest));
                let bare = bare.filter(|_| !is_count(word, rest));
                if id.is_none() && bare.is_none() {
                    break;
                }
                found.extend(id.into_iter().chain(bare.map(|(value, _)| number(value, Sign::Bare))));
                rest
            };
        }
        found
    }

    /// The marked numbers and the ids that begin in the first `length` bytes: `a, from #7 and pr 8` gives #7 and 8.
    pub(super) fn within(self, text: &str, length: usize) -> Vec<Target> {
        let (mut found, mut rest) = (Vec::new(), text);
        while let Some(first) = rest.chars().next().filter(|_| text.len() - rest.len() < length) {
            let (word, after) = split_word(rest);
            let after_noun = noun(rest).and_then(|after| digits(after.strip_prefix(' ').unwrap_or(after)));
            let after_noun = after_noun.map(|(value, after)| (number(value, Sign::Bare), after));
            rest = if let Some((target, after)) = self.marked(rest).or(after_noun) {
                found.push(target);
                after
            } else if word.is_empty() {
                &rest[first.len_utf8()..]
            } else {
                found.extend(commit(word));
                after
            };
        }
        found
    }

    /// Reads a URL without its scheme: `github.com/acme/web/pull/7`, `go.dev/cl/7`, or `github.com/acme/web/commit/4f1c2e9`.
    fn url(self, address: &str) -> Option<Target> {
        let (_, path) = address.split_once('/')?;
        // Gerrit's short links name no repository.
        let short = path.strip_prefix("cl/").unwrap_or(path);
        if let Some((value, "" | "/" | ".")) = digits(short) {
            return Some(number(value, Sign::Hash));
        }
        if let Some((_, id)) = path.split_once("/commit/") {
            return commit(split_word(id).0);
        }
        URL_PARTS.iter().find_map(|&(part, sign)| {
            let (path, rest) = path.split_once(part)?;
            // Gerrit has `c/acme/web/+/7`, and Bitbucket Server has `projects/acme/repos/web/pull-requests/7`.
            let path = match (part, path.strip_prefix("projects/")) {
                ("/+/", _) => path.split_once("/c/").map_or(path.strip_prefix("c/").unwrap_or(path), |it| it.1).into(),
                ("/pull-requests/", Some(path)) => path.replace("/repos/", "/"),
                _ => path.to_owned(),
            };
            Some(self.in_repository(&path, digits(rest)?.0, sign))
        })
    }

    fn in_repository(self, path: &str, value: u32, sign: Sign) -> Target {
        if path.is_empty() {
            return number(value, sign);
        }
        let named = RepositoryName::new(path);
        let ends_with =
            |long: &RepositoryName, word: &RepositoryName| long.as_str().rsplit('/').next() == Some(word.as_str());
        // A single word, as in `web`, matches the last part of the other name.
        let is_own = self.0.is_some_and(|own| named.may_mean(own) || ends_with(&named, own) || ends_with(own, &named));
        let other_repository = (!is_own).then(|| RepositoryHash::of(&named));
        Target::Number { number: Number { value, sign }, other_repository }
    }
}

pub(super) const fn number(value: u32, sign: Sign) -> Target {
    Target::Number { number: Number { value, sign }, other_repository: None }
}

/// The number with which the text begins, unless it is part of a word, and what follows.
pub(super) fn digits(text: &str) -> Option<(u32, &str)> {
    let (word, rest) = split_word(text);
    Some((word.parse().ok().filter(|value| *value > 0)?, rest))
}

/// Some words, such as `defaced`, have only hex digits.
pub(super) fn commit(word: &str) -> Option<Target> {
    Target::commit(word).filter(|_| word.len() > 7 || word.bytes().any(|byte| byte.is_ascii_digit()))
}

pub(super) fn split_word(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take(LENGTH_MAX).take_while(u8::is_ascii_alphanumeric).count())
}

/// Removes a prefix in any letter case.
pub(super) fn strip<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    let (start, rest) = text.split_at_checked(prefix.len())?;
    start.eq_ignore_ascii_case(prefix).then_some(rest)
}

/// The text before and after each place where a word begins with `start`.
pub(super) fn places<'a>(text: &'a str, start: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    // `contains` is much faster than setting up a search.
    let found = text.contains(start).then(|| text.match_indices(start)).into_iter().flatten();
    let around = found.map(|(place, _)| (&text[..place], &text[place + start.len()..]));
    around.filter(|(before, _)| !before.ends_with(|letter: char| letter.is_ascii_alphanumeric()))
}

pub(super) fn clip(text: &str, length: usize) -> &str {
    (0..=length.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}

/// What follows `pr` in `pr 7` or `pr7`.
fn noun(text: &str) -> Option<&str> {
    let (letters, rest) = text.split_at(text.bytes().take(9).take_while(u8::is_ascii_alphabetic).count());
    NOUNS.contains(&letters).then_some(rest)
}

/// Whether digits begin a version: `3.1`, `3.x`, and `18-11` in the name of a branch.
fn is_version(word: &str, rest: &str) -> bool {
    let is_minor =
        |(minor, rest): (&str, &str)| minor.len() <= 2 && minor.parse::<u8>().is_ok() && !rest.starts_with('.');
    rest.strip_prefix('.').is_some_and(|rest| !split_word(rest).0.is_empty())
        || word.len() <= 2 && rest.strip_prefix(['-', '_']).map(split_word).is_some_and(is_minor)
}

/// Whether digits count something: `Backport 3 fixes`.
fn is_count(word: &str, rest: &str) -> bool {
    let next = rest.strip_prefix(' ').map_or("", |rest| split_word(rest).0);
    word.len() <= 2 && next.ends_with('s')
}
