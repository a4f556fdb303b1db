//! Which tags are shown for a change.

use super::{History, Presence, Repository, follow};

/// The releases of #7.
fn shown(repository: &Repository) -> Vec<String> {
    let history = repository.history();
    let releases = history.releases(&follow(&history, 7));
    let names = releases.iter().map(|release| match release.status.presence {
        Presence::Present if release.is_pre_release => format!("{} (pre-release)", release.tag),
        Presence::Present => release.tag.to_owned(),
        presence => format!("{} ({presence:?})", release.tag),
    });
    names.collect()
}

/// Merges #7, and then makes a commit for each group of tags.
fn released_as(groups: &[&[&str]]) -> Repository {
    let mut repository = Repository::new();
    repository.commit("main", "Log in (#7)");
    for tags in groups {
        let commit = repository.commit("main", "Release");
        tags.iter().for_each(|tag| repository.tag(tag, commit));
    }
    repository
}

// orhun/git-cliff#498
#[test]
fn a_commit_that_is_dated_before_a_release_and_merged_after_it_is_in_the_next() {
    let mut repository = Repository::new();
    repository.branch("topic", 0);
    let early = repository.commit("topic", "Log in (#7)");
    let first = repository.commit("main", "Release");
    let second = repository.merge("main", &[early], "Merge branch 'topic'");
    repository.tag("1.0.0", first);
    repository.tag("1.1.0", second);
    assert_eq!(shown(&repository), ["1.1.0"]);
}

// orhun/git-cliff#1080
#[test]
fn the_tenth_minor_version_comes_after_the_ninth() {
    assert_eq!(shown(&released_as(&[&["v0.9.0"], &["v0.10.0"]])), ["v0.9.0"]);
}

// viamrobotics/rdk#4851
#[test]
fn a_release_replaces_its_candidate_on_the_same_commit() {
    assert_eq!(shown(&released_as(&[&["v1.0.0-rc1"]])), ["v1.0.0-rc1 (pre-release)"]);
    let repository = released_as(&[&["v1.0.0-rc1", "v1.0.0"]]);
    assert_eq!(shown(&repository), ["v1.0.0"]);
    let history = repository.history();
    assert_eq!(history.release_name(history.branches()["main"]), Some("v1.0.0"));
}

// googleapis/release-please#2661
#[test]
fn each_series_of_tags_has_its_own_first_release() {
    let repository = released_as(&[&["cli-v3.0.0"], &["v1.0.0"], &["cli-v3.1.0"], &["v1.1.0"]]);
    assert_eq!(shown(&repository), ["v1.0.0", "cli-v3.0.0"]);
}

#[test]
fn five_releases_are_shown_at_most_and_of_backports_the_newest_lines() {
    let mut repository = released_as(&[&["v2.0.0"]]);
    for minor in 0..7 {
        let branch = format!("1.{minor}");
        repository.branch(&branch, 0);
        let (copy, later) = (repository.pick(&branch, 1), repository.commit(&branch, "Release"));
        repository.tag(&format!("v{branch}.1"), copy);
        repository.tag(&format!("v{branch}.2"), later);
    }
    assert_eq!(shown(&repository), ["v2.0.0", "v1.6.1", "v1.5.1", "v1.4.1", "v1.3.1"]);
}

#[test]
fn a_later_tag_that_reverts_the_change_is_shown_until_another_has_it_again() {
    let mut repository = released_as(&[&["v1.0.0"]]);
    let (revert, later) = (repository.revert("main", 1), repository.commit("main", "Release"));
    repository.tag("v1.0.1", revert);
    repository.tag("v1.0.2", later);
    assert_eq!(shown(&repository), ["v1.0.0", "v1.0.1 (Reverted)"]);
    let again = repository.revert("main", revert);
    repository.tag("v1.0.3", again);
    assert_eq!(shown(&repository), ["v1.0.0"]);
}

#[test]
fn a_tag_that_moves_with_each_patch_is_no_release() {
    assert_eq!(shown(&released_as(&[&["v1.2.2"], &["v1", "v1.2", "v1.2.3"]])), ["v1.2.2"]);
    assert_eq!(shown(&released_as(&[&["v1.2"], &["v1.2.1"]])), ["v1.2"]);
}

// pytorch/pytorch#193149
#[test]
fn a_change_that_is_reverted_on_main_after_the_branch_cut_stays_in_the_release() {
    let mut repository = released_as(&[]);
    repository.branch("release/2.9", 1);
    let (revert, release) = (repository.revert("main", 1), repository.commit("release/2.9", "Release"));
    repository.tag("v2.9.0", release);
    repository.tag("v2.10.0", revert);
    assert_eq!(shown(&repository), ["v2.9.0"]);
}

#[test]
fn a_later_line_is_shown_if_the_first_one_reverts_the_change() {
    let mut repository = released_as(&[&["v2.0.0"], &["v3.0.0"]]);
    repository.branch("2.0", 2);
    let revert = repository.revert("2.0", 1);
    repository.tag("v2.0.1", revert);
    assert_eq!(shown(&repository), ["v2.0.0", "v2.0.1 (Reverted)", "v3.0.0"]);
}

#[test]
fn a_hotfix_is_released_from_each_branch_that_merges_it() {
    let mut repository = Repository::new();
    repository.branch("hotfix", 0);
    repository.branch("stable", 0);
    let fix = repository.commit("hotfix", "Close the socket");
    repository.merge("main", &[fix], "Merge pull request #7 from acme/hotfix");
    let release = repository.merge("stable", &[fix], "Merge branch 'hotfix'");
    repository.tag("v1.0.1", release);
    assert_eq!(shown(&repository), ["v1.0.1"]);
}

#[test]
fn a_pick_of_the_only_commit_of_a_reverting_merge_reverts_too() {
    let mut repository = released_as(&[]);
    repository.branch("undo", 1);
    repository.branch("stable", 1);
    let inside = repository.commit("undo", "Go back to passwords");
    repository.merge("main", &[inside], "Merge pull request #9 from acme/revert-7-login");
    let release = repository.pick("stable", inside);
    repository.tag("v1.0.0", release);
    assert_eq!(shown(&repository), [""; 0]);
}

#[test]
fn lines_that_inherit_a_copy_do_not_crowd_out_its_first_release() {
    let mut repository = Repository::new();
    repository.branch("1.0", 0);
    let fix = repository.commit("1.0", "Close the socket (#7)");
    repository.tag("v1.0.1", fix);
    repository.commit("main", "Close the socket (#7) (#9)");
    for minor in 1..9 {
        let release = repository.commit("main", "Release");
        repository.tag(&format!("v1.{minor}.0"), release);
    }
    assert_eq!(shown(&repository), ["v1.0.1", "v1.1.0", "v1.8.0", "v1.7.0", "v1.6.0"]);
}

#[test]
fn patterns_choose_the_tags_that_are_releases() {
    let repository = released_as(&[&["v1.0.0"], &["deploy-9"], &["deploy-10"]]);
    let history = History::new(repository.read(), &repository.refs, &[], &["deploy-*".to_owned()]);
    assert_eq!(Vec::from_iter(history.releases(&follow(&history, 7)).iter().map(|one| one.tag)), ["deploy-9"]);
}

#[test]
fn every_package_of_a_monorepo_has_its_release_also_on_one_commit() {
    let tags = ["ant@1.1.0", "bee@1.1.0", "cat@1.1.0", "dog@1.1.0", "eel@1.1.0", "fox@1.1.0", "zoo@1.1.0"];
    assert_eq!(shown(&released_as(&[&tags])), tags);
}

#[test]
fn a_fix_that_is_merged_forward_is_shown_in_each_line_that_was_released_without_it() {
    let mut repository = Repository::new();
    repository.branch("v1", 0);
    let without = repository.commit("main", "Add a wish list");
    let fix = repository.commit("v1", "Escape the name (#7)");
    let forward = repository.merge("main", &[fix], "Merge branch v1");
    let later = repository.commit("main", "Release");
    for (tag, commit) in [("v2.0.0", without), ("v1.0.1", fix), ("v2.0.1", forward), ("v2.1.0", later)] {
        repository.tag(tag, commit);
    }
    assert_eq!(shown(&repository), ["v1.0.1", "v2.0.1"]);
}
