//! Which commit a number means: in forks, after a report, and where maintainers push pull requests by hand.

use plimsoll_ledger_domain::validation::Label;

use super::super::{Doubt, ReportedMerge};
use super::Presence::{Absent, Present, Reverted};
use super::{Repository, follow, id, number, presences, status, vertex};

#[test]
fn a_line_that_closes_a_number_is_read_only_if_nothing_else_names_it() {
    let mut repository = Repository::new();
    let by_hand = repository.commit("main", "cart: keep items\n\nFixes #3\nCloses #7");
    repository.commit("main", "tax: try again\n\nCloses #8");
    let squashed = repository.commit("main", "tax: round each line (#8)\n\nCloses #5");
    let revert = repository.commit("main", "Revert #7");
    let history = repository.history();
    let merges = [3, 5, 7, 8].map(|value| history.merge_of(number(value)));
    assert_eq!(merges, [None, None, Some(vertex(&history, by_hand)), Some(vertex(&history, squashed))]);
    assert_eq!([7, 8].map(|value| history.is_only_closed(number(value))), [true, false]);
    assert_eq!(history.merged_with(vertex(&history, by_hand)), Some(number(7)));
    assert_eq!(presences(&history, &follow(&history, 7), [0, squashed, revert]), [Absent, Present, Reverted]);
}

/// The trunk has these numbers, and a release branch at its end has another #7.
fn with_second_seven(numbers: &[u32]) -> (Repository, usize) {
    let mut repository = Repository::new();
    let commits: Vec<_> =
        numbers.iter().map(|value| repository.commit("main", &format!("Change {value} (#{value})"))).collect();
    repository.branch("1.x", *commits.last().unwrap());
    let second = repository.commit("1.x", "Keep the cart (#7)");
    (repository, second)
}

#[test]
fn a_fork_means_its_own_number_and_has_a_doubt() {
    let (repository, own) = with_second_seven(&[7, 9, 9000, 2, 3]);
    let history = repository.history();
    let at_own = status(&history, &follow(&history, 7), own);
    assert_eq!(
        (at_own.cause, at_own.doubt),
        (Some(vertex(&history, own)), Some(Doubt::SharesNumber(vertex(&history, 1))))
    );
    assert_eq!(status(&history, &follow(&history, 7), 3).presence, Absent);
    assert_eq!(status(&history, &follow(&history, 9), own).doubt, Some(Doubt::NumberOfFormerProject));
    assert_eq!(presences(&history, &follow(&history, 9000), [own]), [Present]);
}

#[test]
fn a_mistyped_number_is_no_fork() {
    let (repository, second) = with_second_seven(&[7, 9, 1000, 11, 12]);
    let history = repository.history();
    assert_eq!(history.merge_of(number(7)), Some(vertex(&history, 1)));
    assert_eq!(presences(&history, &follow(&history, 9), [second]), [Present]);
}

#[test]
fn a_change_that_is_merged_again_keeps_its_first_merge_although_the_numbers_seem_to_restart() {
    let mut repository = Repository::new();
    let titles = ["Log in (#2)", "Revert \"Log in\" (#102)", "Log out (#1)", "Log in (#2)"];
    let [first, revert, _, again] = titles.map(|title| repository.commit("main", title));
    let history = repository.history();
    let found = [first, revert, again].map(|commit| status(&history, &follow(&history, 2), commit).presence);
    assert_eq!(found, [Present, Reverted, Present]);
}

#[test]
fn a_merge_commit_brings_a_reported_change_back_only_with_its_title_in_the_body() {
    for (body, expected) in [("Log in", Present), ("A change from upstream", Reverted), ("", Reverted)] {
        let mut repository = Repository::new();
        let rebased = repository.commit("main", "Log in");
        repository.branch("topic", rebased);
        repository.revert("main", rebased);
        let work = repository.commit("topic", "Work");
        let again = repository.merge("main", &[work], &format!("Merge pull request #3 from acme/topic\n\n{body}"));
        let history = repository.history();
        let containment = history.follow_pull_request(number(3), vertex(&history, rebased), &[]);
        assert_eq!(presences(&history, &containment, [again]), [expected], "{body}");
    }
}

#[test]
fn a_report_beats_the_same_number_from_upstream() {
    let mut repository = Repository::new();
    repository.branch("next", 0);
    let own = repository.commit("next", "Our next big thing (#2)");
    let of_upstream = repository.commit("main", "Mend a typo (#2)");
    let history = repository.history();
    let merge = |commit, title: Option<&str>| {
        history.merge_with_report(number(2), Some(&ReportedMerge { commit: id(commit), title: title.map(Label::new) }))
    };
    assert_eq!(merge(own, None), Some(vertex(&history, own)));
    let containment = history.follow_pull_request(number(2), vertex(&history, own), &[]);
    assert_eq!(presences(&history, &containment, [own, of_upstream]), [Present, Absent]);
    // Git lacks the reported commit.
    assert_eq!(merge(99, Some("Our next big thing")), None);
    assert_eq!([None, Some("Mend a typo")].map(|title| merge(99, title)), [Some(vertex(&history, of_upstream)); 2]);
}

#[test]
fn a_title_alone_makes_a_backport_only_if_it_is_telling_unique_and_later() {
    let mut repository = Repository::new();
    repository.branch("1.x", 0);
    repository.commit("1.x", "Prepare the next release (#19)");
    let titles = [
        "Escape the name",
        "Fix typo",
        "Update all dependencies",
        "Update all dependencies",
        "Prepare the next release",
    ];
    for (value, title) in (1..).zip(titles) {
        repository.commit("main", &format!("{title} (#{value})"));
    }
    let copies: Vec<_> = (20..)
        .zip(&titles[..3])
        .map(|(value, title)| repository.commit("1.x", &format!("[1.x] {title} (#{value})")))
        .collect();
    let history = repository.history();
    let found = status(&history, &follow(&history, 1), copies[2]);
    assert_eq!((found.presence, found.doubt), (Present, Some(Doubt::OnlySameTitle(vertex(&history, copies[0])))));
    let others = [2, 3, 4, 5].map(|value| presences(&history, &follow(&history, value), [copies[2]])[0]);
    assert_eq!(others, [Absent; 4]);
    assert_eq!(presences(&history, &follow(&history, 20), [copies[2]]), [Present]);
}

#[test]
fn a_rebased_copy_is_found_by_its_author_or_else_by_a_title_that_is_unique() {
    let mut repository = Repository::new();
    let [_, second, head] = ["Fix lint", "Fix lint", "Add a search"].map(|title| repository.commit("main", title));
    let history = repository.history();
    let copy = |title, authorship| history.rebased_copy(vertex(&history, head), title, authorship);
    assert_eq!(copy("Fix lint", Some(&repository.commits[second].authorship)), Some(vertex(&history, second)));
    assert_eq!([copy("Fix lint", None), copy("Add a search", Some("other 1"))], [None, None]);
    assert_eq!(copy("Add a search", None), Some(vertex(&history, head)));
}
