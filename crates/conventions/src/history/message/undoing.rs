//! Finds the word with which a text calls its commit a revert or a reapplication. The text is in lower case.

use crate::history::clue::{Link, Rank, RevertClaim};
use crate::history::forms::{Form, forms};
use crate::history::references::{places, split_word};

/// Words that can open a clause before its verb, as in `This commit reverts`. So can adverbs.
const OPENING_WORDS: [&str; 13] =
    ["this", "commit", "pr", "change", "patch", "is", "a", "we", "also", "partial", "hotfix", "emergency", "urgent"];

/// After one of these, a rollback is a feature that the commit works on.
const FEATURE_WORDS: &str = "add added adds after allow and avoid before better disable doc docs document drop during enable faster feat \
    feature fix fixed fixes for handle implement improve in not on perf prevent refactor remove rename simplify support test tests the to \
    up update with";

/// The most words before the noun in a title such as `Urgent page cache rollback`.
const QUALIFIERS_MAX: usize = 3;

/// A title or the name of a branch, around its first word for a revert or a reapply.
///
/// In `ui: revert "log in"`, `before` is `ui: ` and `after` is ` "log in"`.
pub(super) struct Undoing<'a> {
    pub(super) before: &'a str,
    pub(super) after: &'a str,
    pub(super) is_reapply: bool,
    /// Whether the word begins a clause, unlike in `Add rollback support` and `Do not revert`.
    pub(super) is_leading: bool,
    /// `Partially revert`, `revert(ui, partial):`.
    pub(super) is_partial: bool,
    /// Whether the word is also a common name of a feature, as in `feat(rollback): Add a button`.
    pub(super) may_be_topic: bool,
    /// `fix(revert): Log in`.
    pub(super) is_scope: bool,
}

impl<'a> Undoing<'a> {
    pub(super) fn of(text: &'a str) -> Option<Self> {
        let found = forms().filter_map(|form| match form {
            Form::RevertWord(word) => Some((places(text, word).find(|(_, rest)| is_inflection(word, rest))?, false)),
            Form::ReapplyWord(word) => Some((places(text, word).next()?, true)),
            _ => None,
        });
        // The first word counts, and of two words at one place the longer: `revert^2` is a reapply.
        let ((before, after), is_reapply) = found.min_by_key(|((before, after), _)| (before.len(), after.len()))?;
        let may_be_topic = !is_reapply && !text[before.len()..].starts_with("revert");
        // This drops the ending of `reverted` or `reverting`.
        let after = after.trim_start_matches(|letter: char| letter.is_ascii_alphabetic());
        let last = before.rsplit(|letter: char| !letter.is_alphanumeric()).find(|word| !word.is_empty());
        let next = after.trim_start_matches([' ', '-', '_', '/', '(', '[', ']', '!', ':']);
        let scope = after.strip_prefix('(').and_then(|rest| rest.split_once(')')).map_or("", |(scope, _)| scope);
        let is_partial = forms().any(|form| match form {
            Form::DoubtWord(word) => {
                last.is_some_and(|last| last.starts_with(word)) || next.starts_with(word) || scope.contains(word)
            }
            _ => false,
        });
        let is_scope = before.strip_suffix('(').is_some_and(|kind| kind.ends_with(char::is_alphabetic));
        // `feat(rollback): Add a button`, `Document upgrade and rollback`.
        let is_topic = may_be_topic && (is_scope || last == Some("and"));
        let is_leading = begins_clause(before) && !is_topic;
        Some(Self { before, after, is_reapply, is_leading, is_partial, may_be_topic, is_scope })
    }

    /// What a title or a branch with this word says of its commit.
    pub(super) fn claim(&self) -> RevertClaim {
        if self.is_reapply {
            // `Reland the mail and revert the cache`.
            let has_revert = Self::of(self.after).is_some_and(|next| !next.is_reapply);
            return if has_revert { RevertClaim::Possible } else { RevertClaim::None };
        }
        if self.is_leading || self.is_main_noun() { RevertClaim::Declared } else { RevertClaim::Possible }
    }

    /// `Emergency cache rollback` and `Temporary revert of the cache`, but not `Fix the rollback`.
    fn is_main_noun(&self) -> bool {
        let ends_phrase = !self.after.contains(char::is_alphabetic)
            || [" of ", " and "].iter().any(|word| self.after.starts_with(word));
        let words: Vec<_> =
            self.before.split(|letter: char| !letter.is_alphabetic()).filter(|word| !word.is_empty()).collect();
        let is_about_feature = words.iter().any(|word| FEATURE_WORDS.split(' ').any(|other| other == *word));
        ends_phrase && words.len() <= QUALIFIERS_MAX && !is_about_feature
    }

    /// Only a `[tag]` and a `scope:` may be before a word for a reapply: `[1.2] fix(ui): Reland "A"` counts, and `Soon we reland "A"` does not.
    pub(super) fn counts_in_title(&self) -> bool {
        let tagged = self.before.strip_prefix('[').and_then(|rest| rest.split_once(']'));
        let rest = tagged.map_or(self.before, |(_, rest)| rest).trim();
        let is_scope = |scope: &str| !scope.split_once('(').map_or(scope, |(kind, _)| kind).contains([' ', '"']);
        !self.is_reapply || rest.is_empty() || rest.strip_suffix(':').is_some_and(is_scope)
    }

    /// The text after the word, without the `(scope)!: ` of a conventional commit: `log in` for `revert(ui)!: log in`.
    pub(super) fn rest(&self) -> &'a str {
        let scoped = self.after.strip_prefix('(').and_then(|rest| rest.split_once(':')).map(|(_, rest)| rest);
        scoped.unwrap_or(self.after).trim_start_matches(['!', ':', ']', ')', ' '])
    }

    /// The text before, inside and after the outermost quotes. A forge may have cut off the closing quote.
    pub(super) fn quoted(&self) -> Option<(&'a str, &'a str, &'a str)> {
        let rest = self.rest();
        let other = [('\'', '\''), ('`', '`'), ('“', '”')].into_iter().find(|(open, _)| rest.starts_with(*open));
        let (open, close) = other.unwrap_or(('"', '"'));
        let (before, inside) = rest.split_once(open)?;
        let (inside, after) = inside.rsplit_once(close).unwrap_or((inside, ""));
        Some((before, inside, after))
    }

    pub(super) fn outside_quotes(&self) -> [&'a str; 2] {
        self.quoted().map_or([self.after, ""], |(before, _, after)| [before, after])
    }

    pub(super) const fn link(&self, rank: Rank) -> Link {
        if self.is_reapply { Link::Reapplies(rank) } else { Link::Reverts(rank) }
    }
}

/// Whether the word after this text begins a clause. Tags, scopes, tickets and emoji may come first: `[1.2] WEB-12 ui: `.
pub(super) fn begins_clause(before: &str) -> bool {
    let clause = before.rsplit([':', ',', ';', '(', ')', '[', ']', '/', '|']).next().unwrap_or_default();
    let words = clause
        .split_whitespace()
        .rev()
        .take_while(|word| !matches!(*word, "and" | "so" | "-" | "*") && !word.ends_with('.'));
    let mut words = words.filter(|word| word.contains(char::is_alphabetic) && !word.contains(char::is_numeric));
    words.all(|word| word.ends_with("ly") || OPENING_WORDS.contains(&word))
}

/// Whether a title has the verb in two parts: `Roll the cache back`.
pub(super) fn rolls_something_back(title: &str) -> bool {
    places(title, "roll ")
        .next()
        .is_some_and(|(before, rest)| begins_clause(before) && rest.split(' ').any(|word| word == "back"))
}

/// Whether the text after a verb begins with an ending of that verb, or with none. `undocumented` only begins like `undo`.
pub(super) fn is_inflection(verb: &str, rest: &str) -> bool {
    let ending = split_word(rest).0.trim_end_matches(char::is_numeric);
    if verb == "revert" {
        // Other languages have this verb too: `reverte`, `revertir`, `revertido`.
        return !ending.starts_with("ib") && !ending.starts_with("ab");
    }
    ["", "s", "es", "ed", "ing", "ne"].contains(&ending)
}
