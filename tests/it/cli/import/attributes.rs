//! Attributes, removed refs and `since` in exports and imports.

use std::fs;
use std::path::Path;

use plimsoll_tests::cli::{run, run_with, text};
use plimsoll_tests::node::Node;
use plimsoll_tests::trace::{pending, resolved, transition};
use serde_json::{Value, json};

use crate::cli::node;
use crate::cli::order::at;

pub(crate) const SINCE: &str = "2026-01-01T00:00:00.000000000+00:00";

/// A transition of `spec` without a status.
pub(crate) fn with_attributes(id: &str, attributes: Value) -> Value {
    let mut post = json!({"artifact_id": "spec", "transition_id": id, "produced_refs": []});
    post["attributes"] = attributes;
    post
}

fn ref_name(key: &str) -> Value {
    json!({"target_repo": "acme/web", "idempotency_key": key})
}

fn accept(node: &Node, post: &Value) {
    let answer = node.post(post);
    assert_eq!(answer.status, 201, "{answer:?}");
}

/// Gives `spec` each kind of value, a removal that wins against a later post, a removed ref, a restored one, and a `since`.
pub(crate) fn fill_with_each_kind(node: &Node) {
    let values = json!({
        "owner": "ann", "blocked": "yes", "labels": ["api", "it's"], "urgent": true,
        "serial": "15E2621", "python": "3.10", "id": 9_007_199_254_740_991_u64, "share": 0.1, "mass": 1e20,
    });
    accept(node, &with_attributes("values", values));
    let mut opening = transition("spec", "opening", "draft", &[pending("kept"), pending("reverted")]);
    opening["since"] = SINCE.into();
    opening["removed_refs"] = json!([ref_name("kept"), ref_name("reverted")]);
    accept(node, &opening);
    opening["produced_refs"][1] = resolved("reverted", 7);
    assert!(node.post(&opening).status < 300);
    let mut change = with_attributes("change", json!({"owner": "bo", "blocked": null}));
    change["restored_refs"] = json!([ref_name("kept")]);
    accept(node, &change);
    accept(node, &at(SINCE, with_attributes("late", json!({"owner": "late", "blocked": "late"}))));
}

/// Takes `spec` beyond one limit after another, as a merge can: bytes, names, and removed refs.
pub(crate) fn fill_beyond_limits(node: &Node) {
    let long = |part| with_attributes(&format!("long-{part}"), json!({format!("long-{part}"): "\"".repeat(2_000)}));
    let names = |part| (0..64).map(move |number| format!("name-{part}-{number}"));
    let many = |part| with_attributes(&format!("many-{part}"), names(part).map(|name| (name, 1e20)).collect());
    let marks = |part| {
        let mut post = with_attributes(&format!("marks-{part}"), json!({}));
        post["removed_refs"] = names(part).map(|name| ref_name(&name)).collect();
        post
    };
    for mut post in (0..5).map(long).chain((0..5).map(many)).chain((0..5).map(marks)) {
        post["exceed_limits"] = true.into();
        accept(node, &post);
    }
}

/// `spec`, without the fields that a copy gets anew.
pub(crate) fn unstamped(node: &Node) -> Value {
    let mut projection = node.get("/projections/spec").json();
    let new = ["committed_version", "updated_at", "occurred_at", "transition_id"];
    projection.as_object_mut().unwrap().retain(|field, _| !new.contains(&field.as_str()));
    projection
}

fn export(node: Node, data: &Path, options: &[&str]) -> String {
    assert!(node.stop().success());
    let folder = data.join("exported");
    assert_eq!(run("", &[&["artifacts", "export", "--data-dir", text(data), text(&folder)], options].concat()).code, 0);
    fs::read_to_string(folder.join("acme.ndjson")).unwrap()
}

#[test]
fn an_import_reproduces_a_state_beyond_the_limits_and_only_the_lines_beyond_them_say_so() {
    let (original, data) = node();
    fill_with_each_kind(&original);
    fill_beyond_limits(&original);
    accept(&original, &at(SINCE, transition("spec", "plain", "idea", &[])));
    let was = unstamped(&original);
    let lines = export(original, data.path(), &[]);
    let usual = lines.lines().filter(|line| !line.contains("exceed_limits"));
    let usual: Vec<Value> = usual.map(|line| serde_json::from_str(line).unwrap()).collect();
    let ids: Vec<&str> = usual.iter().map(|line| line["transition_id"].as_str().unwrap()).collect();
    let expected = "values opening opening change late long-0 long-1 long-2 long-3 marks-0 marks-1 marks-2 plain";
    assert_eq!(ids.join(" "), expected);
    let (copy, _data) = node();
    let import = || run_with(&copy.url, &["artifacts", "import", "-"], &lines).json();
    assert_eq!(import()["refused"], 0);
    assert!(unstamped(&copy) == was);
    assert_eq!(import()["accepted"], 0);
}

#[test]
fn an_export_without_authors_has_only_the_fields_of_earlier_releases() {
    let (node, data) = node();
    let fields = r#""artifact_id":"spec","transition_id":"t","status":"draft","title":"Search""#;
    accept(&node, &serde_json::from_str(&format!("{{{fields}}}")).unwrap());
    let since = node.get("/projections/spec").json()["since"].take();
    assert_eq!(export(node, data.path(), &["--without-authors"]), format!("{{{fields},\"occurred_at\":{since}}}\n"));
}

#[test]
fn an_import_refuses_a_repeated_name_and_an_integer_that_would_lose_digits_in_every_form_of_file() {
    let (node, _data) = node();
    for (attributes, rule) in [
        (r#"{"id":9007199254740993}"#, "send it as a string"),
        (r#"{"id":123456789012345678901234567890}"#, "send it as a string"),
        (r#"{"id":"a","id":"b"}"#, "occurs twice"),
    ] {
        let line = format!(r#"{{"artifact_id":"a","transition_id":"t","produced_refs":[],"attributes":{attributes}}}"#);
        for file in [format!("[{line}]"), line.replace(':', ":\n "), line] {
            let refused = run_with(&node.url, &["artifacts", "import", "-"], &file);
            assert_eq!(refused.code, 5, "{refused:?}");
            assert!(refused.remarks.contains("attributes.id") && refused.remarks.contains(rule), "{refused:?}");
        }
    }
}
