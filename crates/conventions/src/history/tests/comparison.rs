//! What two commits differ in.

use plimsoll_ledger_domain::validation::CommitId;

use super::{Repository, id, number, vertex};
use crate::history::{Changes, Number, ReportedMerge, ReportedMerges};

/// Numbers with their commits.
pub(super) struct Reported<'a>(pub(super) &'a [(u32, usize)]);

impl ReportedMerges for Reported<'_> {
    fn number_of(&self, commit: &CommitId) -> Option<Number> {
        self.0.iter().find(|(_, merge)| id(*merge) == *commit).map(|(value, _)| number(*value))
    }

    fn merge_of(&self, wanted: Number) -> Option<ReportedMerge> {
        let (_, merge) = self.0.iter().find(|(value, _)| *value == wanted.value)?;
        Some(ReportedMerge { commit: id(*merge), title: None })
    }
}

fn compare(repository: &Repository, reports: &[(u32, usize)], from: usize, to: usize) -> Vec<String> {
    let history = &repository.history();
    let found =
        Changes { history, reports: &Reported(reports) }.between(vertex(history, from), vertex(history, to)).unwrap();
    let words = found.iter().map(|one| {
        let number = one.change.number.map_or("-".to_owned(), |number| number.to_string());
        format!("{:?} {number} {}", one.direction, history.summary(one.change.commit))
    });
    words.collect()
}

#[test]
fn a_backport_on_both_sides_and_a_change_with_its_revert_are_no_difference_and_a_hotfix_is_missing() {
    let mut repository = Repository::new();
    let old = repository.commit("main", "Shorten the code (#1)");
    repository.branch("release", old);
    let fix = repository.commit("main", "Stop charging twice (#2)");
    let backport = repository.pick("release", fix);
    let hotfix = repository.commit("release", "Raise the timeout (#3)");
    let brief = repository.commit("main", "Try something (#4)");
    repository.revert("main", brief);
    repository.revert("main", old);
    let head = repository.commit("main", "Correct a typo");
    assert_eq!(
        compare(&repository, &[], hotfix, head),
        ["Arrives - Correct a typo", "Reverted #1 Shorten the code", "Missing #3 Raise the timeout"]
    );
    assert_eq!(compare(&repository, &[], old, backport), ["Arrives #2 Stop charging twice"]);
    assert_eq!(compare(&repository, &[], head, head), [""; 0]);
}

#[test]
fn a_merge_is_one_change_with_the_title_of_its_pull_request_also_as_a_backport() {
    let mut repository = Repository::new();
    ["topic", "picked", "release"].iter().for_each(|branch| repository.branch(branch, 0));
    repository.commit("topic", "Begin");
    let topic = repository.commit("topic", "Answer the review");
    let merge = repository.merge("main", &[topic], "Merge pull request #7 from acme/topic\n\nKeep the cart");
    let picked = repository.commit("picked", "The same for the release");
    let backport = repository.merge("release", &[picked], "Merge pull request #9 from acme/cherry-pick-7-to-release");
    for to in [merge, backport] {
        assert_eq!(compare(&repository, &[], 0, to), ["Arrives #7 Keep the cart"]);
    }
}

#[test]
fn a_rebased_pull_request_has_its_reported_number_and_can_be_reverted_by_it() {
    let mut repository = Repository::new();
    let rebased = repository.commit("main", "Ignore accents");
    let revert = repository.commit("main", "Revert #7 (#8)");
    assert_eq!(compare(&repository, &[(7, rebased)], 0, rebased), ["Arrives #7 Ignore accents"]);
    assert_eq!(compare(&repository, &[(7, rebased)], rebased, revert), ["Reverted #7 Ignore accents"]);
}

#[test]
fn a_hotfix_is_among_the_latest_changes_where_it_was_picked_and_a_reverted_change_where_it_was_merged() {
    let mut repository = Repository::new();
    repository.branch("release", 0);
    let hotfix = repository.commit("release", "Hotfix");
    let old = repository.commit("main", "Old");
    repository.pick("main", hotfix);
    repository.commit("main", "New");
    let head = repository.revert("main", old);
    let history = &repository.history();
    let latest = Changes { history, reports: &Reported(&[]) }.latest(vertex(history, head), 4);
    assert_eq!(Vec::from_iter(latest.iter().map(|one| history.summary(one.commit))), ["New", "Hotfix", "Old"]);
}
