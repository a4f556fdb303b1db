//! Authors, times, undone writes and erased values in exports and imports.

use std::fs;
use std::path::{Path, PathBuf};

use plimsoll_tests::cli::{run, run_with, text};
use plimsoll_tests::node::Node;
use plimsoll_tests::trace::{pending, resolved, transition};
use serde_json::{Value, json};

use crate::backup::repairs::{
    SECRET, accept, delete, erase_secret, has_secret, node_with_reused_id, of_transition, repair, titled, undo_deletion,
};
use crate::cli::node;
use crate::cli::order::in_words;

fn export(node: Node, data: &Path) -> PathBuf {
    assert!(node.stop().success());
    let folder = data.join("exported");
    assert_eq!(run("", &["artifacts", "export", "--data-dir", text(data), text(&folder)]).code, 0);
    folder
}

fn lines_of(file: &Path) -> Vec<Value> {
    fs::read_to_string(file).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The statuses, values, refs and ages of all artifacts.
fn state(node: &Node) -> Vec<Value> {
    let of_item = |item: &Value| {
        let projection = node.get(&format!("/projections/{}", item["artifact_id"].as_str().unwrap())).json();
        json!(["artifact_id", "status", "since", "title", "attributes", "produced_refs"].map(|name| &projection[name]))
    };
    run(&node.url, &["list", "--all"]).lines().iter().map(of_item).collect()
}

fn callback(artifact: &str, id: &str, number: u64) -> Value {
    json!({"artifact_id": artifact, "transition_id": id, "produced_refs": [resolved("k", number)]})
}

#[test]
fn an_export_has_authors_and_times_and_an_import_keeps_only_the_times() {
    let (original, data) = node();
    accept(&original, &transition("spec", "t", "approved", &[]));
    accept(&original, &transition("gone", "g", "draft", &[]));
    delete(&original, "gone");
    let was = state(&original);
    let log = original.get("/writes").json();
    let [post, _, deletion] = &log["items"].as_array().unwrap()[..] else { panic!("{log}") };
    let folder = export(original, data.path());

    let mut line = lines_of(&folder.join("acme.ndjson")).remove(0);
    assert!(post["author"].is_string());
    assert_eq!(line["author"], post["author"]);
    assert_eq!([&line["accepted_at"], &line["occurred_at"]], [&post["accepted_at"]; 2]);
    let deleted = json!({"artifact_id": "gone", "author": deletion["author"], "accepted_at": deletion["accepted_at"]});
    assert_eq!(lines_of(&folder.join("acme.deletions")), [deleted]);
    assert_eq!(fs::read_to_string(folder.join("acme.retired")).unwrap(), "gone\n");

    line["author"] = "forged".into();
    let (copy, _data) = node();
    let imported = in_words(&copy, &["artifacts", "import", "-"], &format!("{line:#}"));
    assert!(imported.code == 0 && imported.remarks.contains("`author`"), "{imported:?}");
    assert_eq!(state(&copy), was);
    assert_eq!(copy.get("/writes").json()["items"][0]["author"], post["author"]);
}

#[test]
fn a_refused_line_keeps_its_author_in_the_file_of_refused_lines() {
    let (node, data) = node();
    let refused = data.path().join("refused.ndjson");
    let line =
        "{\"artifact_id\":\"a\",\"transition_id\":\"t\",\"status\":\"\",\"produced_refs\":[],\"author\":\"ann\"}\n";
    let imported = run_with(&node.url, &["artifacts", "import", "-", "--refused", text(&refused)], line);
    assert_eq!(imported.problem()["field"], "status");
    assert_eq!(fs::read_to_string(refused).unwrap(), line);
}

#[test]
fn an_export_leaves_out_what_was_undone_or_erased_and_its_import_gives_the_same_state() {
    let (original, data) = node();
    for post in [
        titled("spec", "good", "draft", "Search"),
        titled("spec", "leak", "in_review", SECRET),
        json!({"artifact_id": "spec", "transition_id": "only-a-leak", "produced_refs": [], "attributes": {"key": SECRET}}),
        titled("spec", "undone-status", "merged", "Bad"),
        transition("never", "undone-artifact", "draft", &[]),
        transition("undeleted", "kept", "approved", &[]),
        transition("orphan", "status", "draft", &[]),
        transition("orphan", "undone-opening", "in_review", &[pending("k")]),
        callback("orphan", "resolution", 7),
        transition("disputed", "opening", "draft", &[pending("k")]),
        callback("disputed", "losing-callback", 1),
        transition("disputed", "losing-status", "in_review", &[pending("k"), resolved("k", 1)]),
    ] {
        accept(&original, &post);
    }
    erase_secret(&original);
    delete(&original, "undeleted");
    undo_deletion(&original, "undeleted");
    for id in ["undone-status", "undone-artifact", "undone-opening", "losing-callback", "losing-status"] {
        repair(&original, "undo", of_transition(id));
    }
    accept(&original, &transition("disputed", "winning", "merged", &[resolved("k", 2)]));
    for id in ["losing-callback", "losing-status"] {
        repair(&original, "redo", of_transition(id));
    }
    let was = state(&original);
    assert_eq!(was.len(), 4);
    let folder = export(original, data.path());

    assert!(!has_secret(&folder));
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1, "nothing is deleted");
    let file = folder.join("acme.ndjson");
    assert!(!fs::read_to_string(&file).unwrap().contains("undone"));
    let (copy, _data) = node();
    for _ in 0..2 {
        assert_eq!(run(&copy.url, &["artifacts", "import", text(&file)]).json()["refused"], 0);
        assert_eq!(state(&copy), was);
    }
}

#[test]
fn both_artifacts_of_a_reused_id_are_imported() {
    let folder = tempfile::tempdir().unwrap();
    let original = node_with_reused_id(folder.path());
    let was = state(&original);
    let file = export(original, &folder.path().join("data")).join("acme.ndjson");
    let (copy, _data) = node();
    assert_eq!(run(&copy.url, &["artifacts", "import", text(&file)]).json()["accepted"], 2);
    assert_eq!(state(&copy), was);
}

#[test]
fn an_import_reports_repeats_of_undone_transitions_and_names_redo() {
    let (node, _data) = node();
    let lines = format!("{}\n{}\n", transition("a", "good", "draft", &[]), transition("a", "bad", "merged", &[]));
    let first = in_words(&node, &["artifacts", "import", "-"], &lines);
    assert!(first.code == 0 && !first.remarks.contains("redo"), "{first:?}");
    repair(&node, "undo", of_transition("bad"));

    let again = in_words(&node, &["artifacts", "import", "-"], &lines);
    assert_eq!(again.code, 0);
    assert!(again.remarks.contains("line 2, bad") && again.remarks.contains("plimsoll artifacts redo"), "{again:?}");
    let summary = run_with(&node.url, &["artifacts", "import", "-"], &lines).json();
    assert_eq!([&summary["repeated"], &summary["undone"]], [2, 1]);
    assert_eq!(node.get("/projections/a").json()["status"], "draft");
}
