//! Task lists, and the refs of documents that move.

use plimsoll_tests::cli::run;
use plimsoll_tests::trace::{pending, resolved, transition};
use serde_json::{Value, json};

use super::project::{Project, remarks};

fn get(project: &Project, artifact: &str) -> Value {
    run(&project.node.url, &["get", artifact]).json()
}

fn link(project: &Project, artifact: &str, number: u64) {
    let url = format!("https://forge.example/acme/web/pull/{number}");
    assert_eq!(run(&project.node.url, &["set", artifact, "--pull-request", &url]).code, 0);
}

/// The numbers of its refs, with `null` for a pending one.
fn numbers(project: &Project, artifact: &str) -> Value {
    let shown = get(project, artifact);
    shown["produced_refs"].as_array().expect("it exists").iter().map(|produced| produced["number"].clone()).collect()
}

fn rename(project: &Project, from: &str, to: &str) {
    project.git(&["mv", from, to]);
    project.commit(&[]);
}

/// `a.md` is tracked, and has the pull request 7.
fn linked_project() -> Project {
    let project = Project::new();
    project.commit(&[("a.md", "Accepted")]);
    project.track_all(&["*.md"]);
    link(&project, "a", 7);
    project
}

#[test]
fn refs_follow_a_file_through_its_moves_and_leave_since_alone() {
    let project = linked_project();
    let since = get(&project, "a")["since"].clone();
    rename(&project, "a.md", "b.md");
    rename(&project, "b.md", "c.md");
    assert_eq!(remarks(&project.track(&["*.md", "--dry-run"]), "moved_ref", "number"), ["7"]);
    assert_eq!(project.statuses(), ["a=Accepted"]);
    project.track_all(&["c.md"]);
    let moved = get(&project, "c");
    assert_eq!(numbers(&project, "c"), json!([7]));
    assert_eq!(moved["since"], since);
    project.track_all(&["*.md", "--ack", "regions=1"]);
    assert_eq!(get(&project, "c")["committed_version"], moved["committed_version"]);
    link(&project, "c", 8);
    rename(&project, "c.md", "a.md");
    project.track_all(&["*.md"]);
    assert_eq!(numbers(&project, "a"), json!([7, 8]));
}

#[test]
fn refs_follow_in_a_shallow_clone_that_has_the_move_and_from_a_retired_name() {
    let project = linked_project();
    rename(&project, "a.md", "b.md");
    assert_eq!(run(&project.node.url, &["artifacts", "delete", "a"]).code, 0);
    assert_eq!(project.track_in(&project.clone_with("--depth=2"), &["*.md"]).code, 0);
    assert_eq!(numbers(&project, "b"), json!([7]));
}

#[test]
fn a_pending_ref_follows_and_so_does_its_late_callback() {
    let project = linked_project();
    let mut opening = transition("a", "opening", "Accepted", &[pending("k")]);
    opening["occurred_at"] = "2020-01-01T00:00:30Z".into();
    assert_eq!(project.node.post(&opening).status, 201);
    rename(&project, "a.md", "b.md");
    assert_eq!(remarks(&project.track(&["*.md"]), "leftovers", "command"), [""; 0]);
    assert_eq!(numbers(&project, "b"), json!([null, 7]));
    let callback = json!({"artifact_id": "a", "transition_id": "callback", "produced_refs": [resolved("k", 3)]});
    assert_eq!(project.node.post(&callback).status, 201);
    assert_eq!(remarks(&project.track(&["*.md"]), "leftovers", "command"), ["plimsoll artifacts delete a"]);
    assert_eq!(numbers(&project, "b"), json!([3, 7]));
}

#[test]
fn a_ref_follows_also_if_the_new_name_has_another_under_its_key() {
    let project = linked_project();
    rename(&project, "a.md", "b.md");
    let refs = [pending("pull-request-7"), resolved("pull-request-7", 9)];
    assert_eq!(project.node.post(&transition("b", "other", "Accepted", &refs)).status, 201);
    assert_eq!(remarks(&project.track(&["*.md"]), "moved_ref", "number"), ["7"]);
    assert_eq!(remarks(&project.track(&["*.md"]), "moved_ref", "number"), [""; 0]);
    assert_eq!(numbers(&project, "b"), json!([7, 9]));
}

#[test]
fn each_document_that_has_had_a_name_takes_only_its_own_refs() {
    let project = linked_project();
    rename(&project, "a.md", "b.md");
    project.commit(&[("a.md", "Draft")]);
    project.track_all(&["*.md"]);
    link(&project, "a", 8);
    project.track_all(&["*.md", "--branch", "HEAD~1"]);
    rename(&project, "a.md", "c.md");
    project.track_all(&["*.md"]);
    assert_eq!([numbers(&project, "b"), numbers(&project, "c")], [json!([7]), json!([8])]);
}

#[test]
fn a_ref_that_a_retirement_of_the_new_name_has_dropped_stays_away() {
    let project = linked_project();
    rename(&project, "a.md", "b.md");
    project.track_all(&["*.md"]);
    assert_eq!(run(&project.node.url, &["artifacts", "delete", "b"]).code, 0);
    assert_eq!(run(&project.node.url, &["set", "b", "Accepted"]).code, 0);
    project.track_all(&["*.md"]);
    assert_eq!(numbers(&project, "b"), json!([]));
}

#[test]
fn a_removed_ref_stays_removed_through_moves_until_it_is_linked_again() {
    let project = linked_project();
    let removed_after_move = |from: &str, to: &str| {
        rename(&project, &format!("{from}.md"), &format!("{to}.md"));
        project.track_all(&["*.md"]);
        let moved = get(&project, to);
        project.track_all(&["*.md", "--ack", "regions=1"]);
        assert_eq!(get(&project, to)["committed_version"], moved["committed_version"]);
        assert_eq!(numbers(&project, to), json!([7]));
        moved["removed_refs"].as_array().map_or(0, Vec::len)
    };
    assert_eq!(removed_after_move("a", "b"), 0);
    let url = "https://forge.example/acme/web/pull/7";
    assert_eq!(run(&project.node.url, &["set", "b", "--remove-pull-request", url]).code, 0);
    assert_eq!(removed_after_move("b", "c"), 1);
    assert_eq!(removed_after_move("c", "a"), 1);
    link(&project, "a", 7);
    assert_eq!(removed_after_move("a", "b"), 0);
    assert_eq!(removed_after_move("b", "d"), 0);
}

#[test]
fn a_task_list_is_suggested_and_followed_into_the_archive_although_each_line_changes() {
    let project = Project::new();
    project.write("changes/add-templates/proposal.md", "## Why\n\nEach mail is written anew.\n");
    project.write("changes/add-templates/tasks.md", "# Tasks\n- [ ] Add the table\n- [ ] Add the page\n");
    project.write("elsewhere/tasks.md", "- [ ] Water the plants\n");
    project.commit(&[]);
    assert_eq!(remarks(&project.track(&["*/proposal.md"]), "task_lists", "pathspec"), ["changes/*/tasks.md"]);
    let in_folder = project.track_in(&project.root().join("changes"), &["*/proposal.md"]);
    assert_eq!(remarks(&in_folder, "task_lists", "pathspec"), [":/changes/*/tasks.md"]);
    project.track_all(&["changes/*/tasks.md"]);
    let shown = get(&project, "changes/add-templates/tasks");
    assert_eq!([&shown["status"], &shown["title"]], ["Not started (0/2)", "add-templates"]);
    link(&project, "changes/add-templates/tasks", 7);
    project.git(&["rm", "-r", "changes"]);
    let archived = "changes/archive/2020-01-01-add-templates/tasks";
    project.write(format!("{archived}.md"), "# Tasks\n- [x] Add the table\n- [x] Add the page\n");
    project.commit(&[]);
    project.track_all(&["changes/*/tasks.md"]);
    assert_eq!(project.history(archived, "status")[0], "Not started (0/2)");
    assert_eq!(run(&project.node.url, &["list", "--all", "--group", "done"]).lines()[0]["status"], "Done (2/2)");
    assert_eq!(numbers(&project, archived), json!([7]));
}

#[test]
fn statuses_that_only_an_earlier_run_has_read_are_named_with_the_command_that_retires_them() {
    let project = Project::new();
    project.write("kept.md", "Colour: red\n");
    project.write("gone.md", "Colour: green\n");
    project.commit(&[]);
    project.track_all(&["*.md", "--field", "colour"]);
    project.git(&["rm", "gone.md"]);
    project.commit(&[]);
    assert_eq!(
        remarks(&project.track(&["*.md"]), "stale_statuses", "command"),
        ["plimsoll artifacts delete kept gone"]
    );
    assert_eq!(run(&project.node.url, &["artifacts", "delete", "kept", "gone"]).code, 0);
    assert_eq!(remarks(&project.track(&["*.md"]), "stale_statuses", "command"), [""; 0]);
}
