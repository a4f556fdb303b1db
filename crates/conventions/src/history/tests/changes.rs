//! Which commits contain a change, in histories as people make them.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{Commit, Label};

use super::super::Doubt;
use super::Presence::{Absent, Present, Reverted};
use super::{Commits, History, Refs, Repository, follow, id, number, presences, status, vertex};

#[test]
fn the_drawing_in_the_module_containment_is_right() {
    let mut repository = Repository::new();
    let (a, p, q) = (0, 1, 2);
    let merge = repository.pull_request(7, &["Add a form", "Check passwords"]);
    let [b, c] = ["b", "c"].map(|title| repository.commit("main", title));
    let revert = repository.revert("main", merge);
    let d = repository.commit("main", "d");
    repository.branch("docs", a);
    let e = repository.commit("docs", "e");
    let f = repository.merge("docs", &[b], "f");
    repository.branch("1.x", a);
    let copy_of_p = repository.pick("1.x", p);
    let x = repository.commit("1.x", "x");
    let copy_of_q = repository.pick("1.x", q);
    let merges = [("with-docs", f), ("with-1.x", copy_of_q)].map(|(branch, other)| {
        repository.branch(branch, d);
        repository.merge(branch, &[other], "Merge")
    });
    let history = repository.history();
    let containment = follow(&history, 7);
    assert_eq!(presences(&history, &containment, [a, p, e]), [Absent; 3]);
    assert_eq!(presences(&history, &containment, [q, merge, b, c, f, copy_of_q]), [Present; 6]);
    assert_eq!(presences(&history, &containment, [revert, d]), [Reverted; 2]);
    assert_eq!(presences(&history, &containment, merges), [Reverted, Present]);
    for partly in [copy_of_p, x].map(|commit| status(&history, &containment, commit)) {
        assert_eq!((partly.presence, partly.doubt), (Absent, Some(Doubt::PartlyCopied(vertex(&history, copy_of_p)))));
    }
    for (head, expected) in [(d, &[merge, revert][..]), (f, &[f]), (copy_of_q, &[copy_of_q])] {
        let turns = containment.turns(vertex(&history, head)).into_iter().map(|(at, _)| at);
        assert!(turns.eq(expected.iter().map(|commit| vertex(&history, *commit))), "{head}");
    }
}

#[test]
fn an_octopus_merge_brings_in_all_its_branches_and_its_revert_takes_them_out() {
    let mut repository = Repository::new();
    let sides = ["a", "b", "c"].map(|branch| {
        repository.branch(branch, 0);
        repository.commit(branch, &format!("Add {branch}"))
    });
    let merge = repository.merge("main", &sides, "Merge branches 'a', 'b' and 'c'");
    let revert = repository.revert("main", merge);
    let history = repository.history();
    for side in sides {
        let containment = history.follow_commit(vertex(&history, side));
        assert_eq!(presences(&history, &containment, [0, merge, revert]), [Absent, Present, Reverted]);
        assert_eq!(history.with_merges(containment.origin).last(), Some(vertex(&history, merge)));
    }
}

#[test]
fn a_branch_with_its_own_root_has_nothing_of_the_others() {
    let mut repository = Repository::new();
    let (pages, change) = (repository.commit("pages", "Publish (#8)"), repository.commit("main", "Log in (#7)"));
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 7), [change, pages]), [Present, Absent]);
    assert_eq!(presences(&history, &follow(&history, 8), [change, pages]), [Absent, Present]);
}

#[test]
fn the_numbers_of_an_imported_history_are_neither_merges_nor_backports() {
    let mut repository = Repository::new();
    let (own, imported) = (repository.commit("main", "Log in (#7)"), repository.commit("other", "Draw charts (#7)"));
    let merge = repository.merge("main", &[imported], "Import the charts");
    let revert = repository.revert("main", own);
    let history = repository.history();
    assert_eq!(history.merge_of(number(7)), Some(vertex(&history, own)));
    assert_eq!(presences(&history, &follow(&history, 7), [imported, merge, revert]), [Absent, Present, Reverted]);
}

#[test]
fn a_second_revert_of_the_first_commit_undoes_its_reapplication() {
    let mut repository = Repository::new();
    let change = repository.commit("main", "Log in (#7)");
    let revert = repository.revert("main", change);
    let (again, last) = (repository.revert("main", revert), repository.revert("main", change));
    let history = repository.history();
    let containment = follow(&history, 7);
    assert_eq!(
        presences(&history, &containment, [change, revert, again, last]),
        [Present, Reverted, Present, Reverted]
    );
    let turns = Vec::from_iter(containment.turns(vertex(&history, last)).into_iter().map(|(at, _)| at));
    assert_eq!(turns, [change, revert, again, last].map(|commit| vertex(&history, commit)));
}

#[test]
fn a_merged_revert_of_a_copy_takes_the_original_out_only_where_the_copy_was_merged_before() {
    let mut repository = Repository::new();
    let change = repository.commit("main", "Log in (#7)");
    repository.branch("1.x", 0);
    repository.branch("next", change);
    let copy = repository.pick("1.x", change);
    let revert = repository.revert("1.x", copy);
    repository.merge("main", &[copy], "Merge branch '1.x'");
    let merges = ["main", "next"].map(|branch| repository.merge(branch, &[revert], "Merge branch '1.x'"));
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 7), merges), [Reverted, Present]);
}

#[test]
fn a_pull_request_is_in_doubt_until_all_its_commits_are_reverted_or_copied() {
    let mut repository = Repository::new();
    repository.pull_request(7, &["Add a form", "Check passwords"]);
    repository.branch("1.x", 0);
    let reverts = [1, 2].map(|part| repository.revert("main", part));
    let copies = [1, 2].map(|part| repository.pick("1.x", part));
    let history = repository.history();
    let containment = follow(&history, 7);
    let [reverted, copied] = [reverts[0], copies[0]].map(|commit| status(&history, &containment, commit));
    assert_eq!(
        (reverted.presence, reverted.doubt),
        (Present, Some(Doubt::PartlyReverted(vertex(&history, reverts[0]))))
    );
    assert_eq!((copied.presence, copied.doubt), (Absent, Some(Doubt::PartlyCopied(vertex(&history, copies[0])))));
    assert_eq!(presences(&history, &containment, [reverts[1], copies[1]]), [Reverted, Present]);
}

#[test]
fn a_revert_inside_a_pull_request_does_not_revert_that() {
    let mut repository = Repository::new();
    let revert = format!("Revert \"Try a cache\"\n\nThis reverts commit {}.", id(1));
    let merge = repository.pull_request(7, &["Try a cache", "Log in", &revert]);
    repository.branch("1.x", 0);
    let copy = repository.pick("1.x", 2);
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 7), [merge, copy]), [Present, Present]);
    assert_eq!(presences(&history, &history.follow_commit(vertex(&history, 1)), [merge]), [Reverted]);
}

#[test]
fn the_numbers_of_a_security_fork_are_not_those_of_the_repository() {
    let mut repository = Repository::new();
    repository.branch("1.x", 0);
    let own = repository.commit("main", "Log in\n\nPR-URL: https://github.com/acme/web/pull/7");
    let fix = "Escape names\n\nPR-URL: https://github.com/acme-private/web-private/pull/7";
    let [_, on_branch] = ["main", "1.x"].map(|branch| repository.commit(branch, fix));
    let history = repository.history();
    assert_eq!(history.merge_of(number(7)), Some(vertex(&history, own)));
    assert_eq!(presences(&history, &follow(&history, 7), [on_branch]), [Absent]);
}

#[test]
fn a_reported_rebase_is_reverted_by_its_number() {
    let mut repository = Repository::new();
    let (rebased, revert) = (repository.commit("main", "Log in"), repository.commit("main", "Revert #7 (#9)"));
    let history = repository.history();
    assert_eq!(history.merge_of(number(7)), None);
    let containment = history.follow_pull_request(number(7), vertex(&history, rebased), &[]);
    assert_eq!(presences(&history, &containment, [0, rebased, revert]), [Absent, Present, Reverted]);
}

#[test]
fn the_lines_of_the_ledger_overlap_and_go_on_where_git_ends() {
    let commit = |index, title: &str, merged: &[usize]| Commit {
        id: id(index),
        title: Label::new(title),
        author: Label::new("Ada"),
        committed_at: UnixNanos::new(0),
        merged: merged.iter().copied().map(id).collect(),
    };
    let line = [commit(3, "Revert \"Log in (#7)\" (#9)", &[]), commit(2, "Log in (#7)", &[1])];
    let repository = Repository::new();
    for (known, refs, count) in [(repository.read(), &repository.refs, 4), (Commits::new(None), &Refs::default(), 3)] {
        let mut appender = known.appender();
        appender.add_line(&line[1..], Some(&id(0)));
        appender.add_line(&line, Some(&id(0)));
        let history = History::new(appender.finish(), refs, &[id(3)], &[]);
        assert_eq!(history.commit_count(), count);
        assert!(history.covers(&[id(3)]) && !history.covers(&[id(4)]));
        assert_eq!([1, 2].map(|commit| history.is_stub(vertex(&history, commit))), [true, false]);
        assert_eq!(presences(&history, &follow(&history, 7), [2, 3]), [Present, Reverted]);
        assert_eq!(presences(&history, &history.follow_commit(vertex(&history, 1)), [2]), [Present]);
    }
}

/// Asserts what is left of a commit after the next one.
#[track_caller]
fn assert_leaves(first: &str, next: &str, expected: super::Presence) {
    let mut repository = Repository::new();
    let (first, next) = (repository.commit("main", first), repository.commit("main", next));
    let history = repository.history();
    assert_eq!(presences(&history, &history.follow_commit(vertex(&history, first)), [next]), [expected]);
}

// conventional-changelog/conventional-changelog#1422
#[test]
fn a_short_id_of_decimal_digits_names_a_commit() {
    assert_leaves("Log in", "Revert the form\n\nThis reverts commit 92384392", Reverted);
}

// semantic-release/semantic-release#2304
#[test]
fn a_conventional_revert_needs_no_quotes() {
    assert_leaves("feat: x", &format!("revert: feat: x\n\nThis reverts commit {}.", id(1)), Reverted);
    assert_leaves("feat: x", "revert: feat: x", Reverted);
}

// googleapis/release-please#296
#[test]
fn the_own_number_of_a_revert_is_not_its_target() {
    let mut repository = Repository::new();
    repository.commit("main", "feat: x (#7)");
    let revert = repository.commit("main", "Revert \"feat: x (#7)\" (#9)");
    let history = repository.history();
    assert_eq!([7, 9].map(|one| presences(&history, &follow(&history, one), [revert])), [[Reverted], [Present]]);
    assert_leaves("Log in (#9)", "revert: the new colours (#9)", Present);
}

// apricote/releaser-pleaser#452
#[test]
fn a_reverted_title_may_have_quotes_of_its_own() {
    assert_leaves("fix: allow \"none\" as a name", "Revert \"fix: allow \"none\" as a name\"", Reverted);
    assert_leaves("fix: allow", "Revert \"fix: allow \"none\" as a name\"", Present);
}

// workarea-commerce/workarea#549
#[test]
fn an_ordinary_title_may_begin_with_revert() {
    assert_leaves("Add releases (#7)", "Revert to the default locale after a release (#9)", Present);
}

// apache/druid#17315
#[test]
fn one_backport_carries_several_pull_requests() {
    let mut repository = Repository::new();
    repository.branch("31.0", 0);
    for title in ["Log in (#1)", "Log out (#2)", "Draw charts (#3)"] {
        repository.commit("main", title);
    }
    let copy = repository.commit("31.0", "Sessions (#1) (#2) (#9)");
    let history = repository.history();
    let found = [1, 2, 3, 9].map(|one| presences(&history, &follow(&history, one), [copy])[0]);
    assert_eq!(found, [Present, Present, Absent, Present]);
}

// ruby/rbs#3079
#[test]
fn a_backport_counts_if_only_a_commit_inside_its_merge_has_the_trailer() {
    let mut repository = Repository::new();
    repository.pull_request(7, &["Log in"]);
    repository.branch("3.x", 0);
    repository.branch("picks", 0);
    let copy = repository.pick("picks", 1);
    let merge = repository.merge("3.x", &[copy], "Merge pull request #9 from acme/picks");
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 7), [0, merge]), [Absent, Present]);
}

#[test]
fn a_number_on_a_branch_of_another_history_is_a_backport_only_with_its_title() {
    let mut repository = Repository::new();
    repository.commit("main", "Log in (#7)");
    let imported = repository.commit("charts-1.x", "Draw charts (#1)");
    repository.merge("main", &[imported], "Import the charts");
    let [of_imported, of_unmerged] = ["charts-1.x", "pages"].map(|branch| repository.commit(branch, "Add axes (#7)"));
    // In a shallow clone, each branch has a root of its own.
    let copy = repository.commit("1.x", "Log in (#7) (#9)");
    let history = repository.history();
    let found = [of_imported, of_unmerged, copy].map(|commit| status(&history, &follow(&history, 7), commit));
    assert_eq!(found.map(|status| status.presence), [Absent, Absent, Present]);
    assert_eq!(found[2].doubt, Some(Doubt::SharesNumber(vertex(&history, of_imported))));
}

#[test]
fn a_word_that_only_begins_like_undo_reverts_nothing() {
    assert_leaves("Dark mode (#7)", "Describe the undocumented \"dark mode\" (#9)", Present);
    assert_leaves("Dark mode (#7)", "Undock the panel of #7 (#9)", Present);
    assert_leaves("Dark mode (#7)", "It was undocumented, so this undoes #7 (#9)", Reverted);
}

#[test]
fn a_change_id_links_copies_whatever_their_titles_and_authors() {
    let mut repository = Repository::new();
    repository.branch("1.x", 0);
    repository.commit("main", "Log in (#7)\n\nChange-Id: I1");
    let commits = ["Log in\n\nChange-Id: I2", "Add a form\n\nChange-Id: I1"].map(|one| repository.commit("1.x", one));
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 7), commits), [Absent, Present]);
}

#[test]
fn a_quoted_title_means_the_newest_ancestor_with_it_that_is_in_force() {
    let mut repository = Repository::new();
    let titles = ["Update (#7)", "Update (#8)", "Revert \"Update\"", "Revert \"Update\""];
    let [_, _, first, second] = titles.map(|title| repository.commit("main", title));
    let history = repository.history();
    let found = [7, 8].map(|one| presences(&history, &follow(&history, one), [first, second]));
    assert_eq!(found, [[Present, Reverted], [Reverted, Reverted]]);
}

#[test]
fn a_second_number_in_a_title_is_no_backport_before_its_merge() {
    let mut repository = Repository::new();
    repository.branch("1.x", 0);
    let early = repository.commit("1.x", "Prepare sessions (#7) (#9)");
    repository.commit("main", "Log in (#7)");
    let history = repository.history();
    assert_eq!(presences(&history, &follow(&history, 7), [early]), [Absent]);
}
