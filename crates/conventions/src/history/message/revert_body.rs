//! Reads the body of a revert. The body is in lower case.

use super::undoing::{begins_clause, is_inflection};
use super::{CLUES_MAX, sign_of};
use crate::history::clue::{Key, RevertClaim, Target};
use crate::history::forms::{Form, forms};
use crate::history::references::{References, clip, places, split_word};

/// Within a sentence, these introduce what the commit itself does: `Fix it by reverting the cache`.
const BEFORE_OWN_ACTION: [&str; 6] = [" by ", "had to ", "have to ", "need to ", "decided to ", "let's "];

/// The most bytes of a body that are searched for the changes that it names.
const BODY_MAX: usize = 16 << 10;

/// The ids in the lines `This reverts commit 4f1c2e9`.
pub(super) fn reverted_ids(body: &str, references: References<'_>) -> Vec<Target> {
    let mut ids = Vec::new();
    for form in forms() {
        let Form::RevertedId(start) = form else { continue };
        for (_, rest) in places(body, start).take(CLUES_MAX) {
            let targets = references.leading(rest, false).into_iter();
            ids.extend(targets.filter(|target| rest.trim_start().starts_with("commit") && sign_of(*target).is_none()));
        }
    }
    ids
}

/// The text before and after each word for a revert.
pub(super) fn revert_words(body: &str) -> Vec<(&str, &str)> {
    // Each such word has one of these, and most bodies have none.
    if !["revert", "back", "undo"].iter().any(|part| body.contains(part)) {
        return Vec::new();
    }
    let mut found = Vec::new();
    for form in forms() {
        let Form::RevertWord(word) = form else { continue };
        let verbs = places(body, word).take(CLUES_MAX).filter(|(_, rest)| is_inflection(word, rest));
        found.extend(verbs.map(|(before, rest)| (before, split_word(rest).1)));
    }
    found
}

/// What the [`revert_words`] of a body say of its commit.
pub(super) fn claim_of_body(body: &str, words: &[(&str, &str)]) -> RevertClaim {
    // A squash lists its commits, and these mostly revert each other.
    let is_squash = !words.is_empty() && body.lines().any(|line| line.starts_with("* "));
    let claim = |(before, _): &(&str, &str)| {
        let sentence = before.rsplit(['\n', '.']).next().unwrap_or_default().trim_start();
        if BEFORE_OWN_ACTION.iter().any(|words| sentence.ends_with(words)) {
            RevertClaim::Possible
        } else if !begins_clause(sentence) {
            RevertClaim::None
        } else if !is_squash && (sentence.starts_with("this ") || before.trim().is_empty()) {
            RevertClaim::Declared
        } else {
            RevertClaim::Possible
        }
    };
    words.iter().map(claim).max().unwrap_or(RevertClaim::None)
}

/// The numbers and ids in a body, without the parent that stays after the revert of a merge: `reversing changes made to 9a9a9a9`.
pub(super) fn references_in(body: &str, references: References<'_>) -> Vec<Target> {
    let mut parts = clip(body, BODY_MAX).split("changes made to ");
    let first = parts.next();
    let others = parts.map(|part| split_word(part).1);
    first.into_iter().chain(others).flat_map(|part| references.within(part, BODY_MAX)).collect()
}

/// The texts that may be titles of changes: those in quotes, and the items of a list.
pub(super) fn titles_in(text: &str) -> impl Iterator<Item = Target> {
    let lines = clip(text, BODY_MAX).lines();
    let quoted = lines.clone().flat_map(|line| line.split('"').skip(1).step_by(2));
    // In `Revert "Add a "Save" button"`, the second quote opens and does not close.
    let quoted = quoted.filter(|text| !text.is_empty() && text.trim() == *text);
    let listed = lines.filter_map(|line| line.trim_start().strip_prefix("- "));
    quoted.chain(listed).map(|title| Target::Text(Key::of([title.trim()])))
}
