//! A transition takes effect once, however often it was tried, and none that no client posted (*Once*).

use std::collections::BTreeSet;

use super::Run;
use crate::history::git_log::{Commit, GitLogs};

/// Transitions a node shows twice, or that no client posted.
#[must_use]
pub fn broken(run: &Run) -> Vec<String> {
    let mut broken = Vec::new();
    for copy in &run.copies {
        let mut met = BTreeSet::new();
        for shown in copy.artifacts.values().flat_map(|artifact| &artifact.transitions) {
            if !met.insert(&shown.id) {
                broken.push(format!("n{} shows {} twice", copy.node, shown.id));
            }
            if !run.seen.posted.contains_key(&shown.id) {
                broken.push(format!("n{} shows {}, which nobody posted", copy.node, shown.id));
            }
        }
    }
    broken
}

/// The same for the artifacts that follow git logs.
pub(super) fn broken_in_logs(logs: &GitLogs) -> Vec<String> {
    let mut broken = Vec::new();
    for (log, view) in logs.viewed() {
        let mut met = BTreeSet::new();
        for (id, _) in view.shown.iter().flat_map(|shown| &shown.history) {
            if !met.insert(id) {
                broken.push(format!("n{} shows {id} twice", view.node));
            }
            let has_id = |commit: &Commit| [commit.id.clone(), commit.callback_id(), commit.title_id()].contains(id);
            if !log.commits.iter().any(has_id) {
                broken.push(format!("n{} shows {id}, which is not in the log of {}", view.node, log.artifact));
            }
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use super::super::ordered::tests::{followed, shown};
    use super::super::tests::sound;
    use super::*;

    #[test]
    fn a_duplicated_or_never_posted_transition_is_detected() {
        let mut run = sound();
        let artifact = run.copies[0].artifacts.get_mut("a").unwrap();
        let again = artifact.transitions[0].clone();
        artifact.transitions.push(again);
        assert_eq!(broken(&run), ["n1 shows t-1 twice"]);
        run.seen.posted.clear();
        assert!(broken(&run).contains(&"n2 shows t-1, which nobody posted".to_owned()));
    }

    #[test]
    fn a_duplicated_or_foreign_commit_is_detected() {
        let mut logs = followed();
        shown(&mut logs).history.extend(["c-1-callback", "c-1", "c-9"].map(|id| (id.to_owned(), None)));
        assert_eq!(broken_in_logs(&logs), ["n1 shows c-1 twice", "n1 shows c-9, which is not in the log of g"]);
    }
}
