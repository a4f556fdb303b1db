//! `--attributes`: fields of headers in the store.

use plimsoll_tests::cli::run;
use serde_json::{Value, json};

use super::project::{Project, remarks};
use crate::cli::history::changes;

const TRACK: [&str; 3] = ["*.md", "--attributes", "Owner, labels"];

/// Between the first two commits.
const AFTER_FIRST_COMMIT: &str = "2020-01-01T00:00:30Z";

fn commit(project: &Project, fields: &str) {
    project.write("a.md", &format!("---\nstatus: draft\n{fields}\n---\n"));
    project.commit(&[]);
}

/// Returns how many attributes have changed.
fn track(project: &Project, options: &[&str]) -> Value {
    project.track(&[&TRACK, options].concat()).json()["attributes"].clone()
}

fn track_shallow(project: &Project) -> Value {
    project.track_in(&project.clone_with("--depth=1"), &TRACK).json()["attributes"].clone()
}

fn stored(project: &Project, artifact: &str) -> Value {
    run(&project.node.url, &["get", artifact]).json()["attributes"].clone()
}

fn post_as_another_writer(project: &Project, time: &str, mut body: Value) {
    body["artifact_id"] = "a".into();
    body["transition_id"] = time.into();
    body["occurred_at"] = time.into();
    body["produced_refs"] = json!([]);
    assert_eq!(project.node.post(&body).status, 201);
}

fn tracked_project(fields: &str) -> Project {
    let project = Project::new();
    commit(&project, fields);
    project.track_all(&TRACK);
    project
}

#[test]
fn only_named_fields_are_posted_and_only_where_the_store_differs() {
    let project = Project::new();
    commit(&project, "OWNER: ann\nlabels: [api]\nmail: ann@example.com");
    assert_eq!(track(&project, &["--dry-run"]), 2);
    project.track_all(&["*.md"]);
    assert_eq!(stored(&project, "a"), Value::Null);
    assert_eq!(track(&project, &[]), 2);
    assert_eq!(track(&project, &["--ack", "regions=1"]), 0);
    assert_eq!(stored(&project, "a"), json!({"owner": "ann", "labels": ["api"]}));
    commit(&project, "");
    project.track_all(&["*.md", "--attributes", "owner"]);
    assert_eq!(stored(&project, "a"), json!({"labels": ["api"]}));
    assert_eq!(project.history("a", "status"), ["draft"]);
}

#[test]
fn shallow_jobs_post_changes_and_an_old_checkout_undoes_them_only_by_force() {
    let project = tracked_project("owner: ann\nlabels: [api]");
    commit(&project, "owner: bob");
    assert_eq!(track_shallow(&project), 2);
    project.commit(&[]);
    assert_eq!(track_shallow(&project), 0);
    assert_eq!(track(&project, &[]), 0);
    assert_eq!(track(&project, &["--branch", "HEAD~2"]), 0);
    assert_eq!(stored(&project, "a"), json!({"owner": "bob"}));
    assert_eq!(track(&project, &["--branch", "HEAD~2", "--force"]), 2);
    assert_eq!(stored(&project, "a"), json!({"owner": "ann", "labels": ["api"]}));
}

#[test]
fn a_late_job_does_not_bring_back_what_a_revert_has_undone() {
    let project = tracked_project("title: Queues\nowner: ann");
    commit(&project, "title: Jobs\nowner: bob\nlabels: [api]");
    commit(&project, "title: Queues\nowner: ann");
    project.track_all(&TRACK);
    assert_eq!(track(&project, &["--branch", "HEAD~1"]), 0);
    assert_eq!(stored(&project, "a"), json!({"owner": "ann"}));
    assert_eq!(run(&project.node.url, &["get", "a"]).json()["title"], "Queues");
    assert_eq!(track(&project, &[]), 0);
}

#[test]
fn a_revert_wins_over_a_late_job_even_after_an_undelete() {
    let project = tracked_project("owner: ann");
    commit(&project, "owner: bob");
    commit(&project, "owner: ann");
    for command in ["delete", "undelete"] {
        assert_eq!(run(&project.node.url, &["artifacts", command, "a"]).code, 0);
    }
    project.track_all(&TRACK);
    assert_eq!(track(&project, &["--branch", "HEAD~1"]), 0);
    assert_eq!(track(&project, &[]), 0);
    assert_eq!(stored(&project, "a"), json!({"owner": "ann"}));
}

#[test]
fn the_history_shows_a_removal_only_if_the_store_had_the_value() {
    let project = tracked_project("owner: ann");
    commit(&project, "owner: ann\nlabels: [api]");
    commit(&project, "");
    project.track_all(&TRACK);
    assert_eq!(changes(&project.node, &["a"])[0], "2020-01-01 owner removed");
}

#[test]
fn a_restored_file_does_not_remove_the_value_of_another_writer() {
    let project = tracked_project("owner: ann");
    commit(&project, "");
    post_as_another_writer(&project, "2020-01-01T00:01:30Z", json!({"attributes": {"owner": "bob"}}));
    project.git(&["rm", "a.md"]);
    project.commit(&[]);
    commit(&project, "");
    project.track_all(&TRACK);
    assert_eq!(stored(&project, "a"), json!({"owner": "bob"}));
}

#[test]
fn a_removal_that_a_deletion_hides_is_posted_again_only_once() {
    let project = tracked_project("owner: ann");
    commit(&project, "");
    assert_eq!(track(&project, &[]), 1);
    assert_eq!(run(&project.node.url, &["artifacts", "delete", "a"]).code, 0);
    assert_eq!(run(&project.node.url, &["set", "a", "draft"]).code, 0);
    assert_eq!(track(&project, &[]), 1);
    assert_eq!(track(&project, &[]), 0);
    assert_eq!(track(&project, &["--branch", "HEAD~1"]), 0);
}

#[test]
fn the_value_of_another_writer_stands_until_a_commit_changes_that_field() {
    let project = tracked_project("owner: ann");
    post_as_another_writer(&project, "2019-01-01T00:00:00Z", json!({"attributes": {"labels": "old"}}));
    post_as_another_writer(&project, AFTER_FIRST_COMMIT, json!({"attributes": {"owner": "bob"}}));
    assert_eq!(track(&project, &["--force"]), 0);
    commit(&project, "owner: ann\nlabels: [api]");
    assert_eq!(track_shallow(&project), 0);
    assert_eq!(track(&project, &[]), 1);
    assert_eq!(stored(&project, "a"), json!({"owner": "bob", "labels": ["api"]}));
    commit(&project, "labels: [api]");
    assert_eq!(track(&project, &[]), 1);
    assert_eq!(stored(&project, "a"), json!({"labels": ["api"]}));
}

#[test]
fn a_moved_file_has_its_attributes_and_a_deleted_one_keeps_them() {
    let project = tracked_project("owner: ann");
    project.git(&["mv", "a.md", "b.md"]);
    project.commit(&[]);
    assert_eq!(track(&project, &[]), 1);
    project.git(&["rm", "b.md"]);
    project.commit(&[]);
    assert_eq!(track(&project, &[]), 0);
    assert_eq!(stored(&project, "b"), json!({"owner": "ann"}));
}

#[test]
fn attributes_are_brought_up_to_date_when_a_retired_artifact_comes_back() {
    let project = tracked_project("owner: ann");
    commit(&project, "owner: bob");
    for revival in [&["artifacts", "undelete", "a"][..], &["set", "a", "draft"]] {
        assert_eq!(run(&project.node.url, &["artifacts", "delete", "a"]).code, 0);
        assert_eq!(track(&project, &[]), 0);
        assert_eq!(run(&project.node.url, revival).code, 0);
        assert_eq!(track(&project, &[]), 1);
        assert_eq!(stored(&project, "a"), json!({"owner": "bob"}));
    }
}

#[test]
fn unknown_names_and_unusable_values_are_reported_and_leave_no_stale_value() {
    let project = tracked_project("owner: ann");
    commit(&project, "owner: {name: bob}\ntags: [api]");
    let done = project.track(&TRACK);
    assert_eq!(remarks(&done, "skipped_attribute", "name"), ["owner"]);
    assert_eq!(remarks(&done, "unknown_attribute", "common"), [r#"["name","owner","tags"]"#]);
    assert_eq!(stored(&project, "a"), Value::Null);
    assert_eq!(run(&project.node.url, &["set", "a", "--attribute", "owner=eve"]).code, 0);
    project.track_all(&TRACK);
    assert_eq!(stored(&project, "a"), json!({"owner": "eve"}));
    let too_many = Vec::from_iter((0..65).map(|number| format!("n{number}"))).join(",");
    for names in ["owner=ann", "a,,b", &too_many] {
        assert_eq!(project.track(&["*.md", "--attributes", names]).code, 2, "{names}");
    }
}

#[test]
fn a_full_artifact_is_reported_and_holds_up_no_other() {
    let project = tracked_project("labels: [api]");
    let others: Value = (0..63).map(|number| (format!("n{number}"), "x")).collect();
    post_as_another_writer(&project, AFTER_FIRST_COMMIT, json!({"attributes": others}));
    project.write("b.md", "Status: draft\nOwner: bob\n");
    commit(&project, "owner: ann\nlabels: [api]");
    assert_eq!(remarks(&project.track(&TRACK), "skipped_attribute", "artifact_id"), ["a"]);
    assert_eq!(stored(&project, "b"), json!({"owner": "bob"}));
    commit(&project, "owner: ann");
    assert_eq!(track(&project, &[]), 2);
    assert_eq!(stored(&project, "a")["owner"], "ann");
}

#[test]
fn a_status_that_was_repeated_with_its_since_gives_way_to_a_shallow_job() {
    let project = tracked_project("owner: ann");
    post_as_another_writer(&project, AFTER_FIRST_COMMIT, json!({"status": "draft", "since": "2020-01-01T00:00:00Z"}));
    project.commit(&[("a.md", "final")]);
    track_shallow(&project);
    assert_eq!(project.statuses(), ["a=final"]);
}

#[test]
fn an_attribute_that_another_writer_has_only_repeated_still_follows_a_shallow_job() {
    let project = tracked_project("owner: ann");
    post_as_another_writer(&project, AFTER_FIRST_COMMIT, json!({"attributes": {"owner": "ann"}}));
    commit(&project, "owner: bob");
    track_shallow(&project);
    assert_eq!(stored(&project, "a"), json!({"owner": "bob"}));
}

#[test]
fn the_status_of_a_person_survives_a_repeat_a_link_and_a_shallow_job() {
    let project = tracked_project("owner: ann");
    post_as_another_writer(&project, AFTER_FIRST_COMMIT, json!({"status": "blocked"}));
    post_as_another_writer(&project, "2020-01-01T00:00:40Z", json!({"status": "blocked", "since": AFTER_FIRST_COMMIT}));
    assert_eq!(run(&project.node.url, &["set", "a", "--pull-request", "https://github.com/acme/web/pull/7"]).code, 0);
    commit(&project, "owner: bob");
    track_shallow(&project);
    assert_eq!(project.statuses(), ["a=blocked"]);
}

#[test]
fn values_that_look_like_lists_are_split_unless_the_user_objects() {
    let project = Project::new();
    project.write("b.md", "Status: draft\nLabels: api\n");
    commit(&project, "labels: web (old, new), api");
    assert_eq!(remarks(&project.track(&TRACK), "looks_like_list", "name"), ["labels"]);
    assert_eq!(stored(&project, "a"), json!({"labels": ["web (old, new)", "api"]}));
    assert_eq!(stored(&project, "b"), json!({"labels": ["api"]}));
    // Alone, this file would not look like a list.
    assert_eq!(project.track(&["a.md", "--attributes", "labels"]).json()["attributes"], 0);
    assert_eq!(project.track(&["*.md", "--split", "labels"]).remarks, "");
    assert_eq!(track(&project, &["--no-split", "Labels"]), 2);
    assert_eq!(stored(&project, "a"), json!({"labels": "web (old, new), api"}));
    assert_eq!(project.track(&["*.md", "--split", "labels", "--no-split", "labels"]).code, 2);
}

#[test]
fn a_comma_alone_makes_no_list() {
    let project = tracked_project("owner: Doe, Jane");
    assert_eq!(stored(&project, "a"), json!({"owner": "Doe, Jane"}));
}

#[test]
fn a_renamed_document_keeps_what_people_have_set_until_its_file_or_a_person_changes_that() {
    let project = Project::new();
    let write = |path: &str, fields: &str| {
        project.write(path, &format!("---\nid: 7\nstatus: draft\n{fields}\n---\nOne.\nTwo.\nThree.\nFour.\nFive.\n"));
    };
    write("a.md", "owner: ann\nlabels: [api]");
    project.commit(&[]);
    project.track_all(&TRACK);
    post_as_another_writer(
        &project,
        AFTER_FIRST_COMMIT,
        json!({"attributes": {"owner": "bob", "labels": null, "due": 3}}),
    );
    project.git(&["mv", "a.md", "b.md"]);
    project.commit(&[]);
    // The owner is posted in another form than before, which is no change of the file.
    let split = project.track(&[&TRACK[..], &["--split", "owner"]].concat());
    assert_eq!(remarks(&split, "moved_attribute", "artifact_id"), ["b"; 3]);
    assert_eq!(stored(&project, "b"), json!({"owner": "bob", "due": 3}));

    project.git(&["mv", "b.md", "c.md"]);
    write("c.md", "owner: ann\nlabels: [web]");
    project.commit(&[]);
    project.track_all(&TRACK);
    assert_eq!(stored(&project, "c"), json!({"owner": "bob", "labels": ["web"], "due": 3}));
    assert_eq!(run(&project.node.url, &["set", "c", "--remove-attribute", "due"]).code, 0);
    assert!(remarks(&project.track(&TRACK), "moved_attribute", "artifact_id").is_empty());
    assert_eq!(stored(&project, "c"), json!({"owner": "bob", "labels": ["web"]}));
}
