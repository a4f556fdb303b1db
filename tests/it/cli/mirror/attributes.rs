//! Attributes and removed refs in a mirror.

use std::path::Path;

use plimsoll_tests::cli::{Run, run, text};
use plimsoll_tests::node::Node;
use plimsoll_tests::trace::transition;
use rusqlite::Connection;
use rusqlite::types::Value::{self, Integer, Null, Real, Text};
use serde_json::json;

use super::{follow, retire};
use crate::cli::import::attributes::{fill_with_each_kind, with_attributes};
use crate::cli::{node, post};

pub(super) fn once(node: &Node, file: &Path) -> Run {
    run(&node.url, &["artifacts", "mirror", "--once", "--sqlite", text(file)])
}

/// The kind and the value.
fn attribute(database: &Connection, name: &str) -> (Option<String>, Value) {
    let query = "SELECT kind, value FROM artifact_attributes WHERE name = ?1";
    database.query_row(query, [name], |row| Ok((row.get(0)?, row.get(1)?))).unwrap()
}

fn removed_refs(database: &Connection) -> Option<String> {
    let query = "SELECT group_concat(idempotency_key) FROM artifact_produced_refs WHERE is_removed";
    database.query_row(query, [], |row| row.get(0)).unwrap()
}

#[test]
fn values_keep_their_types_and_their_rows_stay_when_they_are_gone() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    fill_with_each_kind(&node);
    assert_eq!(once(&node, &file).code, 0);
    let database = Connection::open(&file).unwrap();
    for (name, kind, value) in [
        ("serial", "string", Text("15E2621".into())),
        ("python", "string", Text("3.10".into())),
        ("id", "number", Integer(9_007_199_254_740_991)),
        ("share", "number", Real(0.1)),
        ("mass", "number", Real(1e20)),
        ("urgent", "boolean", Integer(1)),
        ("labels", "list", Text(r#"["api","it's"]"#.into())),
    ] {
        assert_eq!(attribute(&database, name), (Some(kind.to_owned()), value), "{name}");
    }
    assert_eq!(removed_refs(&database).as_deref(), Some("reverted"));

    let mut change = with_attributes("next", json!({"owner": null, "'); --": "a\0b\n"}));
    change["restored_refs"] = json!([{"target_repo": "acme/web", "idempotency_key": "reverted"}]);
    post(&node, &change);
    assert_eq!(once(&node, &file).code, 0);
    assert_eq!(attribute(&database, "owner"), (None, Null));
    assert_eq!(attribute(&database, "'); --").1, Text("a\0b\n".into()));
    assert_eq!(removed_refs(&database), None);

    retire(&node, "spec");
    assert_eq!(once(&node, &file).code, 0);
    assert_eq!(attribute(&database, "python"), (None, Null));
}

#[test]
fn a_file_of_an_earlier_release_gets_the_attributes_of_rows_whose_versions_are_current() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    fill_with_each_kind(&node);
    assert!(follow(&node.url, &file).line().is_some());
    let database = Connection::open(&file).unwrap();
    let earlier = "ALTER TABLE artifact_produced_refs DROP COLUMN is_removed;
                   DROP TABLE artifact_attributes;
                   UPDATE plimsoll_mirror SET value = '3' WHERE name = 'migrations'";
    database.execute_batch(earlier).unwrap();
    assert!(follow(&node.url, &file).line().is_some());
    assert_eq!(attribute(&database, "owner").1, Text("bo".into()));
    assert_eq!(removed_refs(&database).as_deref(), Some("reverted"));
}

#[test]
fn an_earlier_release_can_write_to_a_file_only_until_it_has_attributes_and_what_it_skipped_is_read_again() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    post(&node, &transition("spec", "first", "draft", &[]));
    assert_eq!(once(&node, &file).code, 0);
    let database = Connection::open(&file).unwrap();
    let accepted = post(&node, &with_attributes("second", json!({"owner": "ann"})));
    let version = [accepted["committed_version"].as_str().unwrap()];
    let update = "UPDATE artifact_projections SET committed_version = ?1";
    database.execute(update, version).unwrap();
    assert_eq!(once(&node, &file).json()["changed"], 1);
    assert_eq!(attribute(&database, "owner").1, Text("ann".into()));

    let insert = "INSERT INTO artifact_projections (artifact_id, committed_version) VALUES ('other', ?1)";
    for statement in [update, insert] {
        let refusal = database.execute(statement, version).unwrap_err().to_string();
        assert!(refusal.contains("0.1.8 or later"), "{refusal}");
    }
    let of_user = "ALTER TABLE artifact_projections ADD COLUMN mine TEXT; UPDATE artifact_projections SET mine = 'x'";
    database.execute_batch(of_user).unwrap();
    assert_eq!(once(&node, &file).json()["changed"], 0);
}

#[test]
fn a_table_of_the_user_with_the_name_of_the_new_one_is_left_alone() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    let table = "CREATE TABLE artifact_attributes (artifact_id, name, kind, value)";
    Connection::open(&file).unwrap().execute_batch(table).unwrap();
    let refused = once(&node, &file);
    assert!(refused.code == 2 && refused.remarks.contains("rename your own table"), "{refused:?}");
}
