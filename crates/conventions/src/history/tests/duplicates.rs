//! Reverts of a merge that has a commit which its branch already had.

use super::Presence::{Absent, Present, Reverted};
use super::{Repository, follow, id, presences, status};

const MERGE: &str = "Merge pull request #8 from acme/release";

#[derive(Debug, Clone, Copy)]
enum Pick {
    IntoPullRequest,
    OutOfPullRequest,
    WithoutTrailer,
}

/// #7 has merged a fix, which is also the only commit on the branch `release`. Returns that merge and that commit.
fn with_fix_on_both_branches(pick: Pick) -> (Repository, usize, usize) {
    let mut repository = Repository::new();
    repository.branch("fix", 0);
    repository.branch("release", 0);
    let (from, to) = match pick {
        Pick::IntoPullRequest => ("fix", "release"),
        Pick::OutOfPullRequest | Pick::WithoutTrailer => ("release", "fix"),
    };
    let original = repository.commit(from, "Split the tests");
    if matches!(pick, Pick::WithoutTrailer) {
        let copy = repository.commit(to, "Split the tests");
        repository.commits[copy].authorship = repository.commits[original].authorship.clone();
    } else {
        repository.pick(to, original);
    }
    let [fix, duplicate] = ["fix", "release"].map(|branch| repository.head(branch).unwrap());
    let merge = repository.merge("main", &[fix], "Merge pull request #7 from acme/fix");
    (repository, merge, duplicate)
}

fn merge_release(repository: &mut Repository) -> usize {
    let head = repository.commit("release", "Raise the version");
    repository.merge("main", &[head], MERGE)
}

#[test]
fn the_revert_of_a_merge_keeps_a_change_that_the_branch_already_had() {
    for pick in [Pick::IntoPullRequest, Pick::OutOfPullRequest, Pick::WithoutTrailer] {
        let (mut repository, ..) = with_fix_on_both_branches(pick);
        let merge = merge_release(&mut repository);
        let revert = repository.revert("main", merge);
        let reapplication = repository.revert("main", revert);
        let history = repository.history();
        let commits = [merge, revert, reapplication];
        assert_eq!(presences(&history, &follow(&history, 7), commits), [Present; 3], "{pick:?}");
        assert_eq!(presences(&history, &follow(&history, 8), commits), [Present, Reverted, Present], "{pick:?}");
    }
}

#[test]
fn the_revert_of_a_merge_removes_a_change_that_the_merge_had_brought_back() {
    let (mut repository, fix, _) = with_fix_on_both_branches(Pick::WithoutTrailer);
    repository.revert("main", fix);
    let merge = merge_release(&mut repository);
    let revert = repository.revert("main", merge);
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 7), [merge, revert]), [Present, Reverted]);
}

#[test]
fn a_revert_that_also_names_the_duplicate_removes_the_change() {
    let (mut repository, _, duplicate) = with_fix_on_both_branches(Pick::WithoutTrailer);
    let merge = merge_release(&mut repository);
    let message = format!("{}\nThis reverts commit {}.", repository.reverting(merge), id(duplicate));
    let revert = repository.commit("main", &message);
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 7), [revert]), [Reverted]);
}

#[test]
fn the_revert_of_a_merge_with_only_the_duplicate_removes_the_change() {
    let (mut repository, _, duplicate) = with_fix_on_both_branches(Pick::WithoutTrailer);
    repository.merge("main", &[duplicate], MERGE);
    let revert = repository.commit("main", "Revert #8");
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 7), [revert]), [Reverted]);
}

#[test]
fn a_backport_without_the_duplicate_is_incomplete() {
    let (mut repository, ..) = with_fix_on_both_branches(Pick::WithoutTrailer);
    let merge = merge_release(&mut repository);
    repository.revert("main", merge);
    repository.branch("1.x", 0);
    let backport = repository.pick("1.x", repository.head("release").unwrap());
    let history = repository.history();
    assert_eq!(status(&history, &follow(&history, 8), backport).presence, Absent);
}

#[test]
fn a_squash_that_contains_a_pick_is_not_a_duplicate() {
    let mut repository = Repository::new();
    repository.branch("release", 0);
    let fix = repository.commit("main", "Split the tests (#7)");
    repository.commit("release", &format!("Draw charts (#9)\n\n(cherry picked from commit {})", id(fix)));
    let merge = merge_release(&mut repository);
    let revert = repository.revert("main", merge);
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 9), [revert]), [Reverted]);
}

#[test]
fn a_change_that_may_have_been_reverted_before_the_merge_is_not_kept() {
    let (mut repository, ..) = with_fix_on_both_branches(Pick::WithoutTrailer);
    repository.commit("main", "Partially revert #7");
    let merge = merge_release(&mut repository);
    let revert = repository.revert("main", merge);
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 7), [revert]), [Reverted]);
}
