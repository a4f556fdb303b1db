//! `plimsoll artifacts mirror`.

mod attributes;
mod own_tables;
mod repairs;
mod sources;
mod table_recipe;

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use plimsoll_tests::cli::{Background, run, run_with, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, Start, TOKEN, binary};
use plimsoll_tests::trace::{pending, resolved, transition};
use rusqlite::Connection;

use super::order::at;
use super::{node, post};

/// The rows of both tables, as text.
fn rows(database: &Connection) -> Vec<String> {
    let read = |table: &str, columns: usize| -> Vec<String> {
        let mut rows = database.prepare(&format!("SELECT * FROM {table} ORDER BY 1, 2, 3")).unwrap();
        let row = rows.query_map([], |row| {
            let value = |column| row.get::<_, rusqlite::types::Value>(column);
            (0..columns).map(|column| Ok(format!("{:?}", value(column)?))).collect::<rusqlite::Result<Vec<_>>>()
        });
        row.unwrap().map(|row| row.unwrap().join(" ")).collect()
    };
    [read("artifact_projections", 6), read("artifact_produced_refs", 7)].concat()
}

fn status(database: &Connection, artifact: &str) -> Option<String> {
    let query = "SELECT status FROM artifact_projections WHERE artifact_id = ?1";
    database.query_row(query, [artifact], |row| row.get(0)).unwrap_or_default()
}

/// A mirror that follows, once its file is current.
fn follow(urls: &str, file: &Path) -> Background {
    let mut command = Command::new(binary());
    command.args(["--url", urls, "--token", TOKEN, "artifacts", "mirror", "--sqlite", text(file)]);
    Background::start(command)
}

/// The id of the first event of a stream that begins now.
fn position(node: &Node) -> String {
    let request =
        ureq::get(format!("{}/projections/changes", node.url)).header("authorization", format!("Bearer {TOKEN}"));
    let mut lines = BufReader::new(request.call().unwrap().into_body().into_reader()).lines();
    lines.find_map(|line| Some(line.unwrap().strip_prefix("id:")?.trim().to_owned())).unwrap()
}

fn retire(node: &Node, artifact: &str) {
    assert_eq!(run(&node.url, &["artifacts", "delete", artifact]).code, 0);
}

#[test]
fn a_file_follows_the_store_and_a_copy_of_its_rows_is_equal() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    post(&node, &transition("a", "t-1", "draft", &[pending("k")]));
    post(&node, &transition("gone", "t-2", "draft", &[pending("k")]));
    let mut mirror = follow(&node.url, &file);
    assert!(mirror.line().is_some_and(|line| line.contains("2 artifacts")));
    let database = Connection::open(&file).unwrap();
    // As a tool copies rows that is never told which ones are gone.
    let copy = Connection::open(data.path().join("copy.db")).unwrap();
    copy.execute_batch(&run(&node.url, &["artifacts", "mirror", "--migration"]).answers).unwrap();
    let copied = || {
        copy.execute_batch(&run(&node.url, &["artifacts", "mirror", "--sqlite", text(&file), "--sql"]).answers)
            .unwrap();
        rows(&copy) == rows(&database)
    };
    assert!(copied());
    let before: String = database
        .query_row("SELECT updated_at FROM artifact_projections WHERE artifact_id = 'gone'", [], |row| row.get(0))
        .unwrap();
    retire(&node, "gone");
    post(&node, &transition("a", "t-3", "merged", &[resolved("k", 7)]));
    until("it is merged", || status(&database, "a").as_deref() == Some("merged"));
    until("it is gone", || status(&database, "gone").is_none());
    assert!(copied());
    // Changes made while the mirror was stopped arrive after its restart.
    drop(mirror);
    let accepted = post(&node, &transition("gone", "t-4", "back", &[]));
    retire(&node, "a");
    let _mirror = follow(&node.url, &file);
    until("it is back", || status(&database, "gone").as_deref() == Some("back"));
    until("it is gone", || status(&database, "a").is_none());
    assert!(copied());
    let kinds: Vec<String> = rows(&database).into_iter().filter(|row| row.contains("acme/")).collect();
    assert!(kinds.len() == 2 && kinds.iter().all(|row| row.matches("Null").count() == 4), "{kinds:?}");
    assert!(accepted["updated_at"].as_str() > Some(&before));
}

#[test]
fn a_comparison_reads_only_artifacts_with_many_refs_by_themselves() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    let ids = Vec::from_iter((0..2_100).map(|number| format!("{number:04}")));
    let lines = Vec::from_iter(ids.iter().map(|id| transition(id, id, "draft", &[pending("k")]).to_string()));
    assert_eq!(run_with(&node.url, &["artifacts", "import", "-"], &lines.join("\n")).code, 0);
    post(&node, &transition("1500", "more", "draft", &["a", "b", "c", "d"].map(pending)));
    let changed = || attributes::once(&node, &file).json()["changed"].clone();
    let requests = || node.metric("plimsoll_http_requests_total");
    let before = requests();
    assert_eq!(changed(), 2_100);
    assert!(requests() - before < 100.0);
    let database = Connection::open(&file).unwrap();
    let refs = || database.query_row("SELECT count(kind) FROM artifact_produced_refs", [], |row| row.get::<_, i64>(0));
    assert_eq!((refs(), changed()), (Ok(2_104), 0.into()));
    // The ends of a page, and of the list.
    for id in ["0999", "1000", "2099"] {
        retire(&node, id);
    }
    assert_eq!((changed(), refs()), (3.into(), Ok(2_101)));
}

fn occurred_at(database: &Connection, artifact: &str) -> Option<String> {
    let query = "SELECT occurred_at FROM artifact_projections WHERE artifact_id = ?1";
    database.query_row(query, [artifact], |row| row.get(0)).unwrap()
}

const JANUARY: &str = "2026-01-01T00:00:00.000000000+00:00";

#[test]
fn a_row_has_the_time_of_the_transition_that_gives_the_status() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    let database = Connection::open(&file).unwrap();
    database.execute_batch(&run(&node.url, &["artifacts", "mirror", "--migration"]).answers).unwrap();
    let times = || {
        assert_eq!(run(&node.url, &["artifacts", "mirror", "--once", "--sqlite", text(&file)]).json()["changed"], 2);
        ["a", "b"].map(|artifact| occurred_at(&database, artifact))
    };
    post(&node, &at("2026-01-01T01:00:00+01:00", transition("a", "t-1", "draft", &[])));
    post(&node, &at(JANUARY, transition("b", "t-2", "draft", &[])));
    assert_eq!(times(), [JANUARY; 2].map(|time| Some(time.to_owned())));
    post(&node, &transition("a", "t-3", "merged", &[]));
    retire(&node, "b");
    assert_eq!(times(), [None, None]);
}

#[test]
fn a_file_of_an_earlier_release_gets_the_times_of_the_rows_that_it_has() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    post(&node, &at(JANUARY, transition("a", "t-1", "draft", &[])));
    assert!(follow(&node.url, &file).line().is_some());
    let database = Connection::open(&file).unwrap();
    let earlier = "ALTER TABLE artifact_projections DROP COLUMN occurred_at;
                   ALTER TABLE artifact_projections DROP COLUMN since;
                   ALTER TABLE artifact_projections DROP COLUMN title;
                   ALTER TABLE artifact_projections DROP COLUMN url;
                   ALTER TABLE artifact_produced_refs DROP COLUMN is_removed;
                   DROP TABLE artifact_attributes;
                   UPDATE plimsoll_mirror SET value = '1' WHERE name = 'migrations'";
    database.execute_batch(earlier).unwrap();
    assert!(follow(&node.url, &file).line().is_some());
    assert_eq!(occurred_at(&database, "a").as_deref(), Some(JANUARY));
    assert_eq!(run(&node.url, &["artifacts", "mirror", "--once", "--sqlite", text(&file)]).json()["changed"], 0);
}

#[test]
fn readers_never_see_a_partly_applied_transition() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    post(&node, &transition("a", "t-0", "0", &[]));
    let mut mirror = follow(&node.url, &file);
    assert!(mirror.line().is_some());
    let database = Connection::open(&file).unwrap();
    database.busy_timeout(Duration::from_mins(1)).unwrap();
    let numbers = "SELECT status, (SELECT count(*) FROM artifact_produced_refs) FROM artifact_projections";
    let seen = || database.query_row(numbers, [], |row| Ok((row.get::<_, String>(0)?, row.get::<_, i64>(1)?))).unwrap();
    for number in 1..=100 {
        post(&node, &transition("a", &format!("t-{number}"), &number.to_string(), &[pending(&format!("k-{number}"))]));
        let (status, refs) = seen();
        assert_eq!(status, refs.to_string());
    }
    until("it has the last one", || seen().1 == 100);
}

#[test]
fn a_mirror_stays_with_the_node_that_knows_its_position_and_refuses_an_unrelated_one() {
    let ((first, data), (second, _other)) = (node(), node());
    let file = data.path().join("mirror.db");
    post(&first, &transition("only-here", "t-1", "draft", &[]));
    post(&first, &transition("both", "t-2", "draft", &[]));
    post(&second, &transition("both", "t-3", "merged", &[]));
    for changed in [2, 0] {
        let told = run(&first.url, &["artifacts", "mirror", "--once", "--sqlite", text(&file)]).json();
        assert_eq!(told["changed"], changed);
    }
    assert!(follow(&first.url, &file).line().is_some());
    // The nearer one would be followed, whichever that is, but only the first knows the position.
    let mut mirror = follow(&format!("{},{}", second.url, first.url), &file);
    let database = Connection::open(&file).unwrap();
    post(&first, &transition("only-here", "t-4", "in_review", &[]));
    until("the first node is followed", || status(&database, "only-here").as_deref() == Some("in_review"));
    let before = rows(&database);
    first.kill();
    until("the other node is refused", || mirror.has_ended());
    assert_eq!((mirror.wait().code(), rows(&database)), (Some(5), before));
}

#[test]
fn a_mirror_notices_that_a_single_node_was_started_on_an_earlier_copy_of_its_disk() {
    let folder = tempfile::tempdir().unwrap();
    let [data, copy, file] = ["data", "copy", "mirror.db"].map(|name| folder.path().join(name));
    let serve = |data: &Path, artifacts: &[&str]| {
        let node = Start::on(data).start().unwrap();
        for artifact in artifacts {
            post(&node, &transition(artifact, artifact, "draft", &[]));
        }
        node
    };
    let follow_until = |node: &Node, artifact: &str| {
        let mut mirror = follow(&node.url, &file);
        assert!(mirror.line().is_some());
        until(artifact, || status(&Connection::open(&file).unwrap(), artifact).is_some());
    };
    let node = serve(&data, &["first"]);
    let position_of_first = position(&node);
    assert!(node.stop().success());
    assert!(Command::new("cp").arg("-a").args([&data, &copy]).status().unwrap().success());
    let node = serve(&data, &["lost"]);
    post(&node, &transition("first", "lost-too", "merged", &[]));
    follow_until(&node, "lost");
    let position_of_lost = position(&node);
    assert!(node.stop().success());

    let node = serve(&copy, &["new-1", "new-2"]);
    let read_at = |position: &str| node.get(&format!("/projections?position={position}")).status;
    assert_eq!([read_at(&position_of_first), read_at(&position_of_lost)], [200, 410]);
    follow_until(&node, "new-1");
    until("what the node has lost is gone", || status(&Connection::open(&file).unwrap(), "lost").is_none());
    assert_eq!(status(&Connection::open(&file).unwrap(), "first").as_deref(), Some("draft"));
}

#[test]
fn a_new_file_and_its_log_are_private_and_an_existing_file_keeps_its_mode() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    let mode = |suffix: &str| fs::metadata(format!("{}{suffix}", text(&file))).unwrap().mode() & 0o777;
    post(&node, &transition("a", "t-1", "draft", &[]));
    assert_eq!(attributes::once(&node, &file).code, 0);
    Connection::open(&file).unwrap().execute_batch("PRAGMA journal_mode = WAL").unwrap();
    let mut mirror = follow(&node.url, &file);
    assert!(mirror.line().is_some());
    assert_eq!(["", "-wal", "-shm"].map(mode), [0o600; 3]);
    drop(mirror);
    fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
    assert_eq!((attributes::once(&node, &file).code, mode("")), (0, 0o640));
}

/// SQLite refuses at once where a reader wants to write, and another program does.
#[test]
fn a_file_is_written_while_others_use_it() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    post(&node, &transition("a", "t-0", "0", &[]));
    let mut mirror = follow(&node.url, &file);
    assert!(mirror.line().is_some());
    let mut other = Connection::open(&file).unwrap();
    other.busy_timeout(Duration::from_mins(1)).unwrap();
    other.execute_batch("CREATE TABLE mine (number INTEGER)").unwrap();
    for number in 1..=50 {
        let writing = other.transaction_with_behavior(rusqlite::TransactionBehavior::Immediate).unwrap();
        writing.execute("INSERT INTO mine VALUES (?1)", [number]).unwrap();
        post(&node, &transition("a", &format!("t-{number}"), &number.to_string(), &[]));
        std::thread::sleep(Duration::from_millis(5));
        writing.commit().unwrap();
    }
    until("it has the last one", || status(&other, "a").as_deref() == Some("50"));
}

#[test]
fn the_tables_may_have_columns_of_the_user() {
    let (node, data) = node();
    let file = data.path().join("mirror.db");
    post(&node, &transition("a", "t-1", "draft", &[pending("k")]));
    let mut mirror = follow(&node.url, &file);
    assert!(mirror.line().is_some());
    let database = Connection::open(&file).unwrap();
    for table in ["artifact_projections", "artifact_produced_refs", "plimsoll_mirror"] {
        database.execute_batch(&format!("ALTER TABLE {table} ADD COLUMN mine TEXT NOT NULL DEFAULT 'none'")).unwrap();
    }
    database.execute_batch("UPDATE artifact_projections SET mine = 'kept'").unwrap();
    post(&node, &transition("a", "t-2", "merged", &[resolved("k", 7)]));
    post(&node, &transition("b", "t-3", "draft", &[]));
    until("both are there", || status(&database, "a").as_deref() == Some("merged") && status(&database, "b").is_some());
    let mine = |artifact: &str| -> String {
        let query = "SELECT mine FROM artifact_projections WHERE artifact_id = ?1";
        database.query_row(query, [artifact], |row| row.get(0)).unwrap()
    };
    assert_eq!((mine("a"), mine("b")), ("kept".to_owned(), "none".to_owned()));
}

/// In WAL mode SQLite writes on into a file that is gone.
#[test]
fn a_mirror_ends_once_its_file_is_gone() {
    for mode in ["WAL", "DELETE"] {
        let (node, data) = node();
        let file = data.path().join("mirror.db");
        post(&node, &transition("a", "t-0", "0", &[]));
        let mut mirror = follow(&node.url, &file);
        assert!(mirror.line().is_some());
        let database = Connection::open(&file).unwrap();
        database.busy_timeout(Duration::from_mins(1)).unwrap();
        database.execute_batch(&format!("PRAGMA journal_mode = {mode}")).unwrap();
        post(&node, &transition("a", "t-1", "1", &[]));
        until("it is written in this mode", || status(&database, "a").as_deref() == Some("1"));
        drop(database);
        for suffix in ["", "-wal", "-shm"] {
            // Not all of them are there in each mode.
            let _ = fs::remove_file(data.path().join(format!("mirror.db{suffix}")));
        }
        post(&node, &transition("a", "t-2", "2", &[]));
        until("it has ended", || mirror.has_ended());
        assert_eq!(mirror.wait().code(), Some(2), "{mode}");
        assert_eq!(run(&node.url, &["artifacts", "mirror", "--once", "--sqlite", text(&file)]).json()["changed"], 1);
    }
}

#[test]
fn a_file_that_is_no_database_is_left_alone() {
    let (node, data) = node();
    let file = data.path().join("notes.txt");
    fs::write(&file, "This is no database, but a text that somebody needs.").unwrap();
    let refused = run(&node.url, &["artifacts", "mirror", "--once", "--sqlite", text(&file)]);
    assert_eq!(
        (refused.code, refused.problem()["detail"].as_str().is_some_and(|why| why.contains("notes.txt"))),
        (2, true)
    );
    assert!(fs::read_to_string(&file).unwrap().starts_with("This is no database"));
}
