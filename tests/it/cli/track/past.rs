//! Lists of the past after a document has moved.

use plimsoll_tests::cli::run;

use super::project::Project;

/// The documents that were not `removed` half a minute after the commit with this number, each as `id=status`.
fn listed_after(project: &Project, commit: u32) -> Vec<String> {
    let time = format!("2020-01-01T00:{commit:02}:30Z");
    let items = run(&project.node.url, &["list", "--all", "--as-of", &time]).lines();
    let texts = items.iter().map(|item| [&item["artifact_id"], &item["status"]].map(|text| text.as_str().unwrap()));
    texts.filter(|[_, status]| *status != "removed").map(|texts| texts.join("=")).collect()
}

fn move_and_track(project: &Project, from: &str, to: &str) {
    project.git(&["mv", from, to]);
    project.commit(&[]);
    project.track_all(&["*.md"]);
}

#[test]
fn a_document_is_listed_once_however_often_it_moves_and_whichever_checkout_runs() {
    let project = Project::new();
    project.commit(&[("a.md", "draft")]);
    project.commit(&[("a.md", "accepted")]);
    project.track_all(&["*.md"]);
    move_and_track(&project, "a.md", "b.md");
    let old = project.clone_with("--quiet");
    assert_eq!([0, 1, 2].map(|commit| listed_after(&project, commit)), [["b=draft"], ["b=accepted"], ["b=accepted"]]);
    assert_eq!(run(&project.node.url, &["get", "a", "--as-of", "2020-01-01T00:00:30Z"]).json()["status"], "draft");
    assert!(run(&project.node.url, &["get", "a"]).json()["attributes"]["track.moved_to"].is_null());

    move_and_track(&project, "b.md", "c.md");
    let writes = || run(&project.node.url, &["artifacts", "log", "--all"]).lines().len();
    let before = writes();
    for folder in [old, project.root()] {
        assert_eq!(project.track_in(&folder, &["*.md"]).code, 0);
    }
    assert_eq!(writes(), before);
    assert_eq!([0, 2].map(|commit| listed_after(&project, commit)), [["c=draft"], ["c=accepted"]]);

    move_and_track(&project, "c.md", "a.md");
    for commit in 0..5 {
        assert_eq!(listed_after(&project, commit).len(), 1, "after commit {commit}");
    }
}

#[test]
fn a_former_name_is_left_out_once_its_history_is_copied_even_if_it_is_deleted_by_then() {
    let project = Project::new();
    project.commit(&[("a.md", "draft")]);
    project.track_all(&["*.md"]);
    project.commit(&[]);
    project.git(&["mv", "a.md", "b.md"]);
    project.commit(&[]);
    assert_eq!(project.track_in(&project.clone_with("--depth=2"), &["*.md"]).code, 0);
    assert_eq!(run(&project.node.url, &["artifacts", "delete", "a"]).code, 0);
    assert_eq!(listed_after(&project, 0), ["a=draft"]);
    project.track_all(&["*.md"]);
    assert_eq!(listed_after(&project, 0), ["b=draft"]);
    assert_eq!(project.statuses(), ["b=draft"]);
}

#[test]
fn a_new_document_under_a_former_name_is_listed() {
    let project = Project::new();
    project.commit(&[("a.md", "accepted")]);
    project.track_all(&["*.md"]);
    move_and_track(&project, "a.md", "b.md");
    project.commit(&[("a.md", "draft")]);
    project.track_all(&["*.md"]);
    assert_eq!(listed_after(&project, 0), ["b=accepted"]);
    assert_eq!(listed_after(&project, 2), ["a=draft", "b=accepted"]);
}
