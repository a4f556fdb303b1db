//! The user's own tables, columns and triggers, in the mirror's file and in its copies.

use plimsoll_tests::cli::{run, text};
use plimsoll_tests::trace::{pending, transition};
use rusqlite::Connection;
use serde_json::json;

use super::attributes::once;
use super::{rows, status};
use crate::cli::{node, post};

/// Each of these would lose something, or fail, if a row of the mirror were deleted or cleared for a moment.
const OWN: &str = "
    PRAGMA foreign_keys = ON;
    PRAGMA recursive_triggers = ON;
    CREATE TABLE notes (
      cascading REFERENCES artifact_projections ON DELETE CASCADE,
      nulled REFERENCES artifact_projections ON DELETE SET NULL,
      restricted REFERENCES artifact_projections ON DELETE RESTRICT
    );
    INSERT INTO notes VALUES ('a', 'a', 'a');
    ALTER TABLE artifact_projections ADD COLUMN mine TEXT;
    UPDATE artifact_projections SET mine = 'kept';
    CREATE TRIGGER deleted AFTER DELETE ON artifact_attributes BEGIN DELETE FROM notes; END;
    CREATE TRIGGER no_status AFTER UPDATE ON artifact_projections WHEN new.status IS NULL BEGIN DELETE FROM notes; END;
    CREATE TRIGGER no_ref AFTER UPDATE ON artifact_produced_refs WHEN new.kind IS NULL BEGIN DELETE FROM notes; END;
    CREATE TRIGGER no_attribute AFTER UPDATE ON artifact_attributes WHEN new.kind IS NULL BEGIN DELETE FROM notes; END";

fn assert_intact(database: &Connection) {
    let query = "SELECT cascading || nulled || restricted || mine FROM notes, artifact_projections";
    assert_eq!(database.query_row(query, [], |row| row.get(0)), Ok("aaakept".to_owned()));
}

#[test]
fn neither_a_copy_nor_a_reload_touches_what_the_user_has_added() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    let mut first = transition("a", "t-1", "draft", &[pending("k")]);
    first["attributes"] = json!({"owner": "ann"});
    post(&node, &first);
    assert_eq!(once(&node, &file).code, 0);
    let (database, copy) = (Connection::open(&file).unwrap(), Connection::open_in_memory().unwrap());
    let copy_rows = || {
        copy.execute_batch(&run(&node.url, &["artifacts", "mirror", "--sqlite", text(&file), "--sql"]).answers)
            .unwrap();
    };
    copy.execute_batch(&run(&node.url, &["artifacts", "mirror", "--migration"]).answers).unwrap();
    copy_rows();
    copy.execute_batch(OWN).unwrap();

    let changes = copy.total_changes();
    copy_rows();
    assert_eq!(copy.total_changes(), changes, "an equal row is not written");
    post(&node, &transition("a", "t-2", "merged", &[]));
    assert_eq!(once(&node, &file).code, 0);
    copy_rows();
    assert_eq!(rows(&copy), rows(&database));
    assert_intact(&copy);

    database.execute_batch(OWN).unwrap();
    post(&node, &transition("a", "t-3", "shipped", &[]));
    assert_eq!(run(&node.url, &["artifacts", "mirror", "--once", "--replace-rows", "--sqlite", text(&file)]).code, 0);
    assert_eq!(status(&database, "a").as_deref(), Some("shipped"));
    assert_intact(&database);
}
