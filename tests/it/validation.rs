//! Post-merge validation, with real nodes, real git and real commands.

mod api;
mod branches;
mod kills;
mod leases;

use std::fs;
use std::thread;

use plimsoll_tests::cli::Background;
use plimsoll_tests::cluster::until;
use plimsoll_tests::trunk::{QUEUE, Trunk, send};
use serde_json::{Value, json};

/// A build that records its input, and waits until the test releases its commit or ends.
const HELD_BUILD: &str = r#"
    echo "$STOVEPIPE_HEAD_URI $STOVEPIPE_BASE_URI $STOVEPIPE_METADATA" >> "$TEST/builds"
    echo "testing $(git log -1 --format=%s)"
    while [ -d "$TEST" ] && [ ! -e "$TEST/release-$STOVEPIPE_HEAD_URI" ]; do sleep 0.02; done
    echo "$STOVEPIPE_HEAD_URI $STOVEPIPE_METADATA" >> "$TEST/passed"
"#;

const FAKE: &str = "runner = 'fake'\npoll_s = 0";

fn release(trunk: &Trunk, commit: &str) {
    trunk.write(&format!("release-{commit}"), "");
}

/// How many lines of a file of the test contain a text.
fn count(trunk: &Trunk, file: &str, text: &str) -> usize {
    fs::read_to_string(trunk.path(file)).unwrap_or_default().lines().filter(|line| line.contains(text)).count()
}

/// Commits and ingests.
fn push(trunk: &Trunk, title: &str) -> String {
    let commit = trunk.commit(title);
    trunk.ingest();
    commit
}

/// One field of each item of a list.
fn column(items: &Value, field: &str) -> Value {
    items.as_array().unwrap().iter().map(|item| item[field].clone()).collect()
}

fn promoted(trunk: &Trunk) -> String {
    trunk.git(&["for-each-ref", "--format=%(objectname)", "refs/heads/green"])
}

#[test]
fn of_six_heads_and_one_slot_a_d_and_f_are_validated() {
    let trunk = Trunk::start(3, "poll_s = 0\npromote = 'refs/heads/green'");
    let _worker = Background::start(trunk.worker(HELD_BUILD));
    let a = trunk.commit("A");
    thread::scope(|scope| {
        for node in trunk.running() {
            let ingest = || send(node, "POST", &format!("{QUEUE}/ingest"), &Value::Null);
            scope.spawn(move || assert_eq!(ingest().json()["id"], "request/web/main/1"));
        }
    });
    let log = |node| send(node, "GET", &format!("{QUEUE}/requests/1/attempts/1/log"), &Value::Null).text;
    until("each node shows the output so far", || trunk.running().all(|node| log(node).contains("testing A")));
    let [b, _, d] = ["B", "C", "D"].map(|title| push(&trunk, title));
    trunk.wait_for(&d, "waiting_for_slot");
    release(&trunk, &a);
    trunk.wait_for(&d, "building");
    let [_, f] = ["E", "F"].map(|title| push(&trunk, title));
    release(&trunk, &d);
    release(&trunk, &f);
    until("F is promoted", || promoted(&trunk) == f);

    let builds = [format!("{a}  "), format!("{d} {a} "), format!("{f} {d} "), String::new()];
    assert_eq!(builds.map(|build| count(&trunk, "builds", &build)), [1, 1, 1, 3]);
    for node in trunk.running() {
        let get = |path: &str| send(node, "GET", &format!("{QUEUE}{path}"), &Value::Null).json();
        let states = ["succeeded", "superseded", "succeeded", "superseded", "superseded", "succeeded"];
        assert_eq!(column(&get("/requests")["items"], "state"), json!(states));
        assert_eq!(get("")["last_green"]["commit"], f);
        assert_eq!(get(&format!("/green?contains={b}"))["green"]["commit"], d);
        assert!(log(node).contains("testing A"));
    }
}
