//! A complete revert is neither a partial revert nor a backport.

use super::super::Doubt;
use super::Presence::{Present, Reverted};
use super::{Presence, Repository, follow, id, presences, status, vertex};

const COMMITS: [&str; 2] = ["Keep the cart", "Sweep old carts"];
const REVERT: &str = "Revert \"Keep the cart\"";
const TITLED: &str = "Merge pull request #7 from acme/cart\n\nKeep the cart";
const UNTITLED: &str = "Merge pull request #7 from acme/cart";
const BUTTON: &str = "Merge pull request #9 from acme/revert-7-cart";

/// Merges new commits into a branch, and returns the merge.
fn merge(repository: &mut Repository, base: &str, commits: &[&str], message: &str) -> usize {
    repository.branch("topic", repository.head(base).unwrap());
    let commits: Vec<_> = commits.iter().map(|message| repository.commit("topic", message)).collect();
    repository.refs.branches.remove("topic");
    repository.merge(base, &commits[commits.len() - 1..], message)
}

/// A repository with the commits 1 and 2, their merge, and the branch `1.x` without them.
fn with_cart(message: &str) -> Repository {
    let mut repository = Repository::new();
    repository.branch("1.x", 0);
    merge(&mut repository, "main", &COMMITS, message);
    repository
}

#[track_caller]
fn presence(repository: &Repository, number: u32, commit: usize) -> Presence {
    let history = repository.history();
    presences(&history, &follow(&history, number), [commit])[0]
}

#[test]
fn the_revert_button_takes_out_a_pull_request_that_has_the_title_of_one_commit() {
    for message in [TITLED, UNTITLED, "Merge pull request #7 from acme/cart\n\nA title that was edited later"] {
        let mut repository = with_cart(message);
        let revert = merge(&mut repository, "main", &[REVERT], BUTTON);
        let back = "Merge pull request #10 from acme/revert-9-revert-7-cart";
        let again = merge(&mut repository, "main", &[&format!("Revert \"{REVERT}\"")], back);
        assert_eq!([revert, again].map(|at| presence(&repository, 7, at)), [Reverted, Present], "{message}");
    }
}

#[test]
fn a_squashed_or_rebased_revert_takes_out_the_whole_pull_request() {
    for (message, end) in [(TITLED, ""), (TITLED, " (#9)"), (UNTITLED, " (#9)\n\nReverts acme/web#7")] {
        let mut repository = with_cart(message);
        let revert = repository.commit("main", &format!("{REVERT}{end}"));
        assert_eq!(presence(&repository, 7, revert), Reverted, "{end}");
    }
}

#[test]
fn the_number_of_a_revert_chooses_among_pull_requests_with_its_title() {
    for (message, title) in [(TITLED, "Keep the cart"), (UNTITLED, "Update")] {
        let mut repository = with_cart(message);
        repository.commit("main", &format!("{title} (#8)"));
        let revert = merge(&mut repository, "main", &[&format!("Revert \"{title}\"")], BUTTON);
        assert_eq!([7, 8].map(|number| presence(&repository, number, revert)), [Reverted, Present], "{title}");
    }
}

#[test]
fn a_revert_with_the_id_of_one_commit_stays_partial() {
    let mut repository = with_cart(TITLED);
    let message = repository.reverting(1);
    let revert = merge(&mut repository, "main", &[&message], BUTTON);
    let history = repository.history();
    let found = status(&history, &follow(&history, 7), revert);
    assert_eq!((found.presence, found.doubt), (Present, Some(Doubt::PartlyReverted(vertex(&history, revert - 1)))));
}

#[test]
fn the_revert_button_takes_out_a_whole_backport() {
    let mut repository = with_cart(TITLED);
    let picks = [1, 2].map(|part| format!("{}\n\n(cherry picked from commit {})", COMMITS[part - 1], id(part)));
    let backport = merge(&mut repository, "1.x", &[&picks[0], &picks[1]], "Merge pull request #8 from acme/picks");
    let revert = merge(&mut repository, "1.x", &[REVERT], "Merge pull request #9 from acme/revert-8-picks");
    assert_eq!([3, backport, revert].map(|at| presence(&repository, 7, at)), [Present, Present, Reverted]);
}

#[test]
fn a_backport_that_only_its_merge_names_is_reverted_with_its_last_commit() {
    let mut repository = with_cart(TITLED);
    let backport = merge(&mut repository, "1.x", &["Port", "Adapt"], "Merge pull request #8 from acme/backport-7");
    repository.revert("1.x", backport - 1);
    let last = repository.revert("1.x", backport - 2);
    assert_eq!([backport, last].map(|at| presence(&repository, 7, at)), [Present, Reverted]);
}

#[test]
fn a_revert_that_repeats_the_traces_of_a_backport_is_no_backport() {
    for message in [
        "revert: Log in (#7) (#9)".to_owned(),
        "Revert \"Log in\" (backport #7) (#9)".to_owned(),
        format!("Revert \"Log in\"\n\n(cherry picked from commit {})", id(1)),
        "Revert \"Log in\"\n\nChange-Id: I1".to_owned(),
        "Revert \"Log in\" (#9)\n\nPR-URL: #7".to_owned(),
    ] {
        let mut repository = Repository::new();
        repository.branch("1.x", 0);
        repository.commit("main", "Log in (#7)\n\nChange-Id: I1");
        let backport = repository.commit("1.x", "Log in (#7) (#8)");
        let revert = repository.commit("1.x", &message);
        assert_eq!([backport, revert].map(|at| presence(&repository, 7, at)), [Present, Reverted], "{message}");
    }
}

#[test]
fn the_merge_of_a_revert_does_not_bring_back_the_number_in_its_title() {
    let mut repository = with_cart(TITLED);
    let message = repository.reverting(3);
    let revert = merge(&mut repository, "main", &[&message], "revert(cart): Forget it sooner (#7) (#9)");
    assert_eq!(presence(&repository, 7, revert), Reverted);
}

#[test]
fn a_revert_with_one_title_and_two_numbers_takes_out_both() {
    let mut repository = with_cart(TITLED);
    repository.commit("main", "Show the cart (#8)");
    let revert = repository.commit("main", &format!("{REVERT} (#9)\n\nReverts #7 and #8"));
    assert_eq!([7, 8].map(|number| presence(&repository, number, revert)), [Reverted; 2]);
}

#[test]
fn a_revert_in_the_words_of_its_author_is_found_by_its_number() {
    for (title, expected) in [
        ("Rollback of PR #7 (#9)", Reverted),
        ("Roll back #7 (#9)", Reverted),
        ("Fix the undo button of carts (#7) (#9)", Present),
        ("Add a rollback (#7) (#9)", Present),
    ] {
        let mut repository = with_cart(TITLED);
        let last = repository.commit("main", title);
        assert_eq!(presence(&repository, 7, last), expected, "{title}");
    }
}

#[test]
fn the_title_of_a_pull_request_may_begin_with_the_number_of_an_issue() {
    let mut repository = Repository::new();
    merge(&mut repository, "main", &["#12 Keep the cart", COMMITS[1]], &format!("{UNTITLED}\n\n#12 Keep the cart"));
    let revert = repository.commit("main", "Revert \"#12 Keep the cart\" (#9)");
    assert_eq!(presence(&repository, 7, revert), Reverted);
}

#[test]
fn a_backport_stays_while_one_of_its_reverted_commits_is_picked_again() {
    let mut repository = with_cart(TITLED);
    let backport = merge(&mut repository, "1.x", &["Port", "Adapt"], "Merge pull request #8 from acme/backport-7");
    repository.revert("1.x", backport - 1);
    repository.pick("1.x", backport - 1);
    let last = repository.revert("1.x", backport - 2);
    let history = repository.history();
    assert_eq!(status(&history, &follow(&history, 8), last).presence, Present);
}

#[test]
fn a_reverted_change_names_a_second_attempt_for_as_long_as_that_stands() {
    let mut repository = Repository::new();
    repository.commit("main", "Keep the cart (#7)");
    let revert = repository.commit("main", "Revert \"Keep the cart (#7)\" (#8)");
    let second = repository.commit("main", "Keep the cart (#9)");
    let later = repository.commit("main", "Sweep old carts (#10)");
    let second_revert = repository.commit("main", "Revert \"Keep the cart (#9)\" (#11)");
    let history = repository.history();
    let change = follow(&history, 7);
    let doubts = [revert, later, second_revert].map(|at| change.at(vertex(&history, at)).doubt);
    assert_eq!(doubts, [None, Some(Doubt::MayBeBackAs(vertex(&history, second))), None]);
    assert_eq!(change.at(vertex(&history, later)).presence, Reverted);
}

#[test]
fn a_hotfix_that_was_picked_to_the_trunk_has_a_doubt_where_its_source_is() {
    let mut repository = Repository::new();
    repository.branch("hotfix", 0);
    let source = repository.commit("hotfix", "Stop the crash");
    let before = repository.commit("main", "Sell gift cards (#5)");
    repository.commit("main", &format!("Stop the crash at login (#7)\n\n(cherry picked from commit {})", id(source)));
    let history = repository.history();
    let doubts = [before, source].map(|at| follow(&history, 7).at(vertex(&history, at)).doubt);
    assert_eq!(doubts, [None, Some(Doubt::HasOnlySource(vertex(&history, source)))]);
}
