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

/// Adds the triggers that 0.1.8 and 0.1.9 have put into each file.
fn add_triggers(database: &Connection) {
    for (name, event) in [("insert", "INSERT"), ("update", "UPDATE OF committed_version")] {
        let trigger = format!(
            "CREATE TRIGGER plimsoll_mirror_{name} BEFORE {event} ON artifact_projections
             WHEN (SELECT value FROM plimsoll_mirror WHERE name = 'writer_knows_attributes') IS NULL
             BEGIN
               SELECT RAISE(ABORT, 'the file has attributes') FROM plimsoll_mirror WHERE name = 'has_attributes';
               UPDATE plimsoll_mirror SET value = '3' WHERE name = 'migrations';
             END"
        );
        database.execute_batch(&trigger).unwrap();
    }
}

#[test]
fn a_file_with_the_triggers_of_an_earlier_release_takes_writes_and_is_not_read_again() {
    for marks in ["", "INSERT INTO plimsoll_mirror VALUES ('has_attributes', 'yes')"] {
        let (node, data) = node();
        let file = data.path().join("mirror.db");
        post(&node, &transition("spec", "first", "draft", &[]));
        assert_eq!(once(&node, &file).code, 0);
        let database = Connection::open(&file).unwrap();
        add_triggers(&database);
        database.execute_batch(marks).unwrap();

        post(&node, &with_attributes("second", json!({"owner": "ann"})));
        post(&node, &transition("other", "third", "draft", &[]));
        assert_eq!(once(&node, &file).json()["changed"], 2);
        assert_eq!(attribute(&database, "owner").1, Text("ann".into()));
        assert_eq!(once(&node, &file).json()["changed"], 0);
    }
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
