//! Undone writes and erased values in a mirror.

use std::fs;

use plimsoll_tests::cluster::until;
use plimsoll_tests::trace::transition;
use rusqlite::Connection;
use serde_json::{Value, json};

use super::attributes::once;
use super::{follow, status};
use crate::backup::repairs::{
    SECRET, accept, delete, erase_secret, has_secret, of_transition, repair, titled, undo_deletion,
};
use crate::cli::node;

fn leak() -> Value {
    let mut post = titled("spec", "leak", "draft", &format!("{SECRET} {}", "long ".repeat(30).trim()));
    post["url"] = format!("https://forge.example/{SECRET}").into();
    post["attributes"] = json!({"passwords": [SECRET]});
    post
}

#[test]
fn a_mirror_gets_undo_and_redo_whether_it_follows_or_runs_once() {
    let (node, data) = node();
    let [followed, compared] = ["followed.db", "compared.db"].map(|name| data.path().join(name));
    accept(&node, &transition("a", "good", "draft", &[]));
    accept(&node, &transition("a", "bad", "merged", &[]));
    let mut mirror = follow(&node.url, &followed);
    assert!(mirror.line().is_some());
    let expect = |expected: Option<&str>| {
        until("the mirror follows", || status(&Connection::open(&followed).unwrap(), "a").as_deref() == expected);
        assert_eq!(once(&node, &compared).json()["changed"], 1);
        assert_eq!(status(&Connection::open(&compared).unwrap(), "a").as_deref(), expected);
    };
    expect(Some("merged"));
    for (verb, id, expected) in
        [("undo", "bad", Some("draft")), ("undo", "good", None), ("redo", "bad", Some("merged"))]
    {
        repair(&node, verb, of_transition(id));
        expect(expected);
    }
    delete(&node, "a");
    expect(None);
    undo_deletion(&node, "a");
    expect(Some("merged"));
}

#[test]
fn the_next_run_removes_the_bytes_of_an_erased_value_from_the_file_and_its_log() {
    for mode in ["delete", "wal"] {
        let (node, _data) = node();
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("mirror.db");
        // While it is open, the write-ahead log stays.
        let reader = Connection::open(&file).unwrap();
        reader.pragma_update(None, "journal_mode", mode).unwrap();
        accept(&node, &leak());
        assert_eq!(once(&node, &file).code, 0);
        // Unlike the mirror, another program leaves the bytes that it frees.
        reader.execute_batch("CREATE TABLE report AS SELECT * FROM artifact_projections; DROP TABLE report").unwrap();
        erase_secret(&node);
        assert_eq!(once(&node, &file).json()["changed"], 1);
        assert_eq!(status(&reader, "spec").as_deref(), Some("draft"));
        assert!(!has_secret(folder.path()), "{mode}");
    }
}

#[test]
fn a_mirror_that_follows_removes_the_bytes_too() {
    let (node, _data) = node();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("mirror.db");
    Connection::open(&file).unwrap().pragma_update(None, "journal_mode", "wal").unwrap();
    accept(&node, &leak());
    assert_eq!(once(&node, &file).code, 0);
    let mut mirror = follow(&node.url, &file);
    assert!(mirror.line().is_some());
    assert!(has_secret(folder.path()));
    erase_secret(&node);
    until("the bytes are gone", || !has_secret(folder.path()));
}

#[test]
fn a_reader_that_blocks_the_removal_fails_the_run_and_the_next_run_makes_up_for_it() {
    let (node, _data) = node();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("mirror.db");
    let reader = Connection::open(&file).unwrap();
    reader.pragma_update(None, "journal_mode", "wal").unwrap();
    accept(&node, &leak());
    assert_eq!(once(&node, &file).code, 0);
    reader.execute_batch("BEGIN").unwrap();
    assert!(status(&reader, "spec").is_some());
    erase_secret(&node);
    let blocked = once(&node, &file);
    assert!(blocked.code == 3 && blocked.remarks.contains("bytes of erased values"), "{blocked:?}");
    reader.execute_batch("COMMIT").unwrap();
    assert_eq!(once(&node, &file).json()["changed"], 0);
    assert!(!has_secret(folder.path()));
}

#[test]
fn a_new_file_is_not_rewritten_but_one_of_another_program_is() {
    let (node, _data) = node();
    let folder = tempfile::tempdir().unwrap();
    let [new, other] = ["new.db", "other.db"].map(|name| folder.path().join(name));
    let leave_bytes = "CREATE TABLE report (title); DROP TABLE report";
    Connection::open(&other).unwrap().execute_batch(leave_bytes).unwrap();
    let schema_versions = [new, other].map(|file| {
        assert_eq!(once(&node, &file).code, 0);
        Connection::open(&file).unwrap().query_row("PRAGMA schema_version", [], |row| row.get::<_, i64>(0)).unwrap()
    });
    // The two statements above each raise it by one, and so does `VACUUM`.
    assert_eq!(schema_versions[1] - schema_versions[0], 3);
}

#[test]
fn a_file_is_not_rewritten_for_a_change_that_replaces_no_value() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    accept(&node, &leak());
    assert_eq!(once(&node, &file).code, 0);
    let free_pages = "CREATE TABLE filler AS SELECT zeroblob(1000000); DROP TABLE filler";
    Connection::open(&file).unwrap().execute_batch(free_pages).unwrap();
    accept(&node, &transition("spec", "later", "merged", &[]));
    assert_eq!(once(&node, &file).json()["changed"], 1);
    assert!(fs::metadata(&file).unwrap().len() > 1_000_000);
}
