//! Reads the body of a revert. The body is in lower case.

use super::undoing::Undoing;
use super::{CLUES_MAX, sign_of};
use crate::history::clue::{Key, Target};
use crate::history::forms::{Form, forms};
use crate::history::references::{References, clip, places, split_word};

/// The most bytes of a body that are searched for the changes that it names.
const BODY_MAX: usize = 16 << 10;

/// The word for a revert must be within this many bytes from the start of its line.
const DECLARATION_MAX: usize = 48;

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

/// Whether a line says that the commit is a revert: `This rolls back the cache`, or `* Revert "Log in"` in a squash.
pub(super) fn declares_revert(body: &str) -> bool {
    let is_declaration = |line: &str| {
        // Prose is wrapped, so a line may begin in the middle of a sentence.
        let begins_sentence = ["this ", "reverts ", "revert \""].iter().any(|start| line.starts_with(start));
        begins_sentence
            && Undoing::of(clip(line, DECLARATION_MAX)).is_some_and(|word| word.is_leading && !word.is_reapply)
    };
    body.lines().map(|line| line.trim_start_matches(['*', ' '])).any(is_declaration)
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
    let quoted =
        lines.clone().filter(|line| !line.contains("\"\"")).flat_map(|line| line.split('"').skip(1).step_by(2));
    let listed = lines.filter_map(|line| line.trim_start().strip_prefix("- "));
    quoted.chain(listed).map(|title| Target::Text(Key::of([title.trim()])))
}
