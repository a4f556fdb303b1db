//! Reads the lines that git writes into the body of a revert. The body is in lower case.

use super::{CLUES_MAX, sign_of};
use crate::history::clue::Target;
use crate::history::forms::{Form, forms};
use crate::history::references::{References, places};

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

/// Whether a body lists squashed commits that are all reverts. GitHub begins each with a star, and `git merge --squash` with its id.
pub(super) fn squashes_only_reverts(body: &str) -> bool {
    if !body.contains("revert \"") || body.contains("revert \"revert") {
        return false;
    }
    let commits = body.lines().filter(|line| line.starts_with("* ") || line.starts_with("commit ")).count();
    let reverts = body.lines().filter(|line| line.trim_start_matches(['*', ' ']).starts_with("revert \"")).count();
    commits > 0 && commits == reverts
}
