//! What `plimsoll history` shows of a tracked document.

use plimsoll_tests::cli::run;

use super::project::{Project, START_S};
use crate::cli::history::changes;

const DAY_S: u64 = 86_400;

#[test]
fn a_title_is_new_only_if_it_has_changed_and_a_move_changes_nothing() {
    let project = Project::new();
    project.write("old.md", "# Log in\n\nStatus: Final\n");
    project.commit_at(START_S, &[]);
    project.git(&["mv", "old.md", "spec.md"]);
    project.commit_at(START_S + DAY_S, &[]);
    project.track_all(&["*.md", "--link", "https://git.example/{path}"]);
    assert_eq!(changes(&project.node, &["spec", "--limit", "1"]), ["2020-01-01 Final"]);

    project.write("spec.md", "# Sign in\n\nStatus: Final\n");
    project.commit_at(START_S + 2 * DAY_S, &[]);
    project.track_all(&["*.md"]);
    assert_eq!(changes(&project.node, &["spec", "--limit", "1"]), ["2020-01-03 New title: Sign in"]);

    project.track_all(&["*.md", "--link", "https://forge.example/{path}"]);
    let expected = ["now New link to the document", "2020-01-03 New title: Sign in", "2020-01-01 Final"];
    assert_eq!(changes(&project.node, &["spec"]), expected);
}

#[test]
fn a_link_that_follows_a_moved_file_keeps_its_time_and_adds_no_status() {
    let project = Project::new();
    project.commit_at(START_S, &[("old.md", "Final")]);
    project.track_all(&["*.md"]);
    let link = ["set", "old", "--pull-request", "https://github.com/acme/web/pull/3", "--at", "2020-01-02"];
    assert_eq!(run(&project.node.url, &link).code, 0);
    project.git(&["mv", "old.md", "spec.md"]);
    project.commit_at(START_S + 2 * DAY_S, &[]);
    project.track_all(&["*.md"]);
    assert_eq!(changes(&project.node, &["spec"]), ["2020-01-02 Linked acme/web#3", "2020-01-01 Final"]);
    assert_eq!(changes(&project.node, &["spec", "--limit", "1"])[0], "2020-01-02 Linked acme/web#3");
}

#[test]
fn a_status_that_a_shallow_and_a_full_clone_have_posted_appears_once() {
    let project = Project::new();
    project.commit_at(START_S, &[("spec.md", "Final")]);
    project.commit_at(START_S + DAY_S, &[]);
    assert_eq!(project.track_in(&project.clone_with("--depth=1"), &["*.md"]).code, 0);
    project.track_all(&["*.md"]);
    assert_eq!(project.history("spec", "status"), ["Final", "Final"]);
    assert_eq!(changes(&project.node, &["spec"]), ["2020-01-01 Final"]);
    assert_eq!(project.node.get("/activity").json()["items"][0]["at"], "2020-01-01T00:00:00.000000000+00:00");
}
