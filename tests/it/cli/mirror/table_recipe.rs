//! The guide's query that posts the rows of a table.

use std::fs;

use plimsoll_tests::cli::{run_with, text};
use plimsoll_tests::root;
use rusqlite::Connection;
use serde_json::json;

use super::attributes::once;
use crate::cli::node;

#[test]
fn an_edit_keeps_the_age_of_a_status_and_a_deleted_row_is_removed() {
    let guide = fs::read_to_string(root().join("docs/guides/statuses.md")).unwrap();
    let query = guide.split_once("AS mirror;").unwrap().1.split_once('"').unwrap().0;
    let (node, data) = node();
    let (file, legion) = (data.path().join("mirror.db"), Connection::open_in_memory().unwrap());
    assert_eq!(once(&node, &file).code, 0);
    legion.execute("ATTACH ?1 AS mirror", [text(&file)]).unwrap();
    let after = |edit: &str| {
        legion.execute_batch(edit).unwrap();
        for _ in 0..2 {
            assert_eq!(once(&node, &file).code, 0);
            let mut query = legion.prepare(query).unwrap();
            let lines = query.query_map([], |row| Ok(row.get::<_, String>(0)? + "\n")).unwrap();
            let imported =
                run_with(&node.url, &["artifacts", "import", "-"], &lines.map(Result::unwrap).collect::<String>());
            assert_eq!(imported.code, 0, "{imported:?}");
        }
        let found = node.get("/projections/legion%2Fa").json();
        json!([found["status"], found["since"].as_str().unwrap()[..10], found["attributes"]["owner"]])
    };
    let create = "CREATE TABLE documents (id, status, type, owner, priority, updated_at, deleted_at);
        INSERT INTO documents VALUES ('a', 'draft', 'spec', 'ann', NULL, '2020-01-01T00:00:00Z', NULL)";
    assert_eq!(after(create), json!(["draft", "2020-01-01", "ann"]));
    let edit = |change: &str, day: u8| {
        after(&format!("UPDATE documents SET {change}, updated_at = '2020-01-0{day}T00:00:00Z'"))
    };
    assert_eq!(edit("owner = 'bob'", 2), json!(["draft", "2020-01-01", "bob"]));
    assert_eq!(edit("status = 'approved'", 3), json!(["approved", "2020-01-03", "bob"]));
    assert_eq!(edit("status = 'draft'", 4), json!(["draft", "2020-01-04", "bob"]));
    assert_eq!(edit("deleted_at = updated_at", 5)[0], "removed");
}
