//! Undo marks, erasures and reused ids in backups.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::sync::Mutex;
use std::{env, fs, thread};

use plimsoll_node::restore::Restore;
use plimsoll_tests::cli::text;
use plimsoll_tests::clock::Clock;
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, Start};
use plimsoll_tests::root;
use plimsoll_tests::trace::transition;
use plimsoll_tests::trunk::send;
use serde_json::{Value, json};

use super::attributes::format_of;
use super::{NOWHERE, objects, operate, restored, succeeds};

pub(crate) const SECRET: &str = "hunter2-marker";

/// Sends all steps of an `undo`, a `redo` or an `erase`, which has to change something.
pub(crate) fn repair(node: &Node, verb: &str, mut request: Value) {
    let mut changed = 0;
    loop {
        let answer = send(node, "POST", &format!("/writes/{verb}"), &request);
        assert_eq!(answer.status, 200, "{answer:?}");
        let step = answer.json();
        changed += step["changed"].as_u64().unwrap();
        if step["next"].is_null() {
            return assert!(changed > 0, "{request}");
        }
        request["after"] = step["next"].clone();
    }
}

pub(crate) fn of_transition(id: &str) -> Value {
    json!({"selection": {"transition_id": id}})
}

pub(crate) fn undo_deletion(node: &Node, artifact: &str) {
    repair(node, "undo", json!({"selection": {"artifact_id": artifact, "deletions": true}}));
}

pub(crate) fn erase_secret(node: &Node) {
    repair(node, "erase", json!({"containing": SECRET}));
}

/// Whether a file, or any file below a folder, has the secret.
pub(crate) fn has_secret(path: &Path) -> bool {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().any(|entry| has_secret(&entry.unwrap().path()));
    }
    fs::read(path).unwrap().windows(SECRET.len()).any(|bytes| bytes == SECRET.as_bytes())
}

pub(crate) fn accept(node: &Node, post: &Value) {
    until("the node takes a post", || node.post(post).status < 300);
}

pub(crate) fn delete(node: &Node, artifact: &str) {
    assert!(node.send("DELETE", &format!("/projections/{artifact}"), &[], &[]).status < 300);
}

pub(crate) fn titled(artifact: &str, id: &str, status: &str, title: &str) -> Value {
    let mut post = transition(artifact, id, status, &[]);
    post["title"] = title.into();
    post
}

fn leak() -> Value {
    let mut post = titled("spec", "leak", "in_review", SECRET);
    post["attributes"] = json!({"owner": "ann", "password": SECRET});
    post
}

fn post_mistakes(node: &Node) {
    accept(node, &titled("spec", "good", "draft", "Search"));
    accept(node, &leak());
    accept(node, &transition("spec", "bad", "merged", &[]));
    accept(node, &transition("twice", "first-life", "draft", &[]));
    delete(node, "twice");
    accept(node, &transition("twice", "second-life", "approved", &[]));
    delete(node, "twice");
}

fn repair_mistakes(node: &Node) {
    erase_secret(node);
    repair(node, "undo", of_transition("bad"));
    repair(node, "undo", of_transition("good"));
    repair(node, "redo", of_transition("good"));
    let second = node.get("/projections/twice/transitions?retired=true").json()["retirement"]["retired_at"].take();
    repair(node, "undo", json!({"selection": {"artifact_id": "twice", "deletions": true, "since": second}}));
}

#[track_caller]
fn assert_repaired(node: &Node) {
    assert_eq!(node.post(&leak()).status, 200);
    assert_eq!(node.post(&transition("spec", "bad", "merged", &[])).json()["undone"], true);
    let spec = node.get("/projections/spec").json();
    assert_eq!(
        json!([spec["status"], spec["title"], spec["attributes"]]),
        json!(["in_review", "Search", {"owner": "ann"}])
    );
    let twice = node.get("/projections/twice/transitions").json();
    assert_eq!(twice["items"].as_array().unwrap().len(), 1, "the first deletion applies again: {twice}");
    assert_eq!(twice["items"][0]["transition_id"], "second-life");
}

/// Starts a node that has the id `commit` in the artifacts `left` and `right`, from two nodes that have each accepted one of them.
pub(crate) fn node_with_reused_id(folder: &Path) -> Node {
    let data = folder.join("data");
    let restore = Restore::begin(&data, None).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    for artifact in ["left", "right"] {
        let node = Start::on(&folder.join(artifact)).start().unwrap();
        accept(&node, &transition(artifact, "commit", artifact, &[]));
        let backups = folder.join(format!("{artifact}-backups"));
        succeeds(&operate(&node.url, &["backup", text(&backups)]));
        let facts = fs::read(&objects(&backups)[0]).unwrap();
        runtime.block_on(restore.add_facts(&facts)).unwrap();
    }
    runtime.block_on(restore.finish(&[])).unwrap();
    Start::on(&data).start().unwrap()
}

#[test]
fn golden_backup_of_format_5_is_restored() {
    golden_backup_is_restored(5);
}

/// It has each deletion as a write of its own.
#[test]
fn golden_backup_of_format_6_is_restored() {
    golden_backup_is_restored(6);
}

#[test]
fn golden_backup_of_format_7_is_restored() {
    golden_backup_is_restored(7);
}

/// `PLIMSOLL_GOLDEN=write` writes the backup, and what its node answered, only if it is missing.
fn golden_backup_is_restored(format: u32) {
    let golden = root().join(format!("tests/golden/backup/format-{format}"));
    let answer = golden.with_extension("json");
    let folder = tempfile::tempdir().unwrap();
    let versions = |node: &Node| {
        let of = |artifact| node.get(&format!("/projections/{artifact}")).json()["committed_version"].take();
        json!({"spec": of("spec"), "twice": of("twice"), "left": of("left"), "right": of("right")})
    };
    if !golden.exists() && env::var("PLIMSOLL_GOLDEN").is_ok_and(|mode| mode == "write") {
        let node = node_with_reused_id(folder.path());
        post_mistakes(&node);
        repair_mistakes(&node);
        succeeds(&operate(&node.url, &["backup", text(&golden)]));
        fs::write(&answer, format!("{:#}\n", versions(&node))).unwrap();
    }
    assert_eq!(format_of(&golden), format);
    let copy = restored(&golden, &folder.path().join("copy"), &[]);
    assert_eq!(versions(&copy), serde_json::from_slice::<Value>(&fs::read(answer).unwrap()).unwrap());
    assert_repaired(&copy);
    for artifact in ["left", "right"] {
        assert_eq!(copy.get(&format!("/projections/{artifact}")).json()["status"], artifact);
        assert_eq!(copy.post(&transition(artifact, "commit", artifact, &[])).status, 200);
    }
    let compared = operate(NOWHERE, &["restore", text(&golden), "--check", "--compare", &copy.url]);
    assert_eq!(compared.lines()[0]["newer"], json!([]), "the facts have the same fingerprint");
}

#[test]
fn an_incremental_backup_shares_no_object_with_an_erased_value() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    let backups = folder.path().join("backups");
    let lines: String =
        (0..1_500).map(|number| format!("{}\n", transition("filler", &format!("f{number}"), "new", &[]))).collect();
    assert!(!node.post_batch(&lines).text.contains("problem"));
    post_mistakes(&node);
    succeeds(&operate(&node.url, &["backup", text(&backups)]));
    assert!(has_secret(&backups));

    repair_mistakes(&node);
    let saved = operate(&node.url, &["backup", text(&backups), "--keep", "1"]).json();
    let stored_bytes: u64 = objects(&backups).iter().map(|object| fs::metadata(object).unwrap().len()).sum();
    assert!(saved["written_bytes"].as_u64().unwrap() < stored_bytes, "it is incremental");
    assert!(!has_secret(&backups));
    let copy = restored(&backups, &folder.path().join("copy"), &[]);
    assert_repaired(&copy);
    assert_eq!(copy.get("/writes?prefix=spec").json(), node.get("/writes?prefix=spec").json());
}

/// Backs a node up through a relay, which erases the secret after the first page of transitions was read.
fn back_up_during_erasure(node: &Node, destination: &Path) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let requests = Mutex::new(String::new());
    let forward = |mut client: TcpStream, mut server: TcpStream| {
        let mut buffer = [0; 4096];
        while let Ok(length @ 1..) = client.read(&mut buffer) {
            let mut requests = requests.lock().unwrap();
            if requests.contains("/backup/facts") && !requests.contains("ERASED") {
                erase_secret(node);
                requests.push_str("ERASED");
            }
            requests.push_str(&String::from_utf8_lossy(&buffer[..length]));
            server.write_all(&buffer[..length]).unwrap();
        }
        drop(server.shutdown(Shutdown::Both));
    };
    thread::scope(|scope| {
        let backup = scope.spawn(|| operate(&format!("http://{address}"), &["backup", text(destination)]));
        listener.set_nonblocking(true).unwrap();
        until("the backup has ended", || {
            if let Ok((mut client, _)) = listener.accept() {
                client.set_nonblocking(false).unwrap();
                let mut server = TcpStream::connect(node.url.trim_start_matches("http://")).unwrap();
                let (from, to) = (client.try_clone().unwrap(), server.try_clone().unwrap());
                scope.spawn(|| forward(from, to));
                scope.spawn(move || io::copy(&mut server, &mut client));
            }
            backup.is_finished()
        });
        succeeds(&backup.join().unwrap());
    });
    assert!(requests.lock().unwrap().contains("ERASED"));
}

#[test]
fn a_backup_starts_over_if_a_value_is_erased_after_it_was_copied() {
    for name in ["backups", "backup.tar"] {
        let folder = tempfile::tempdir().unwrap();
        let node = Start::on(&folder.path().join("data")).start().unwrap();
        accept(&node, &leak());
        let destination = folder.path().join(name);
        back_up_during_erasure(&node, &destination);
        assert!(!has_secret(&destination), "{name}");
        let copy = restored(&destination, &folder.path().join("copy"), &[]);
        assert_eq!(copy.get("/projections/spec").json(), node.get("/projections/spec").json());
    }
}

#[test]
fn a_comparison_names_the_erasures_and_undo_marks_that_a_restore_would_lose() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    let backups = folder.path().join("backups");
    let compare = || operate(NOWHERE, &["restore", text(&backups), "--check", "--compare", &node.url]);
    post_mistakes(&node);
    succeeds(&operate(&node.url, &["backup", text(&backups)]));
    accept(&node, &titled("later", "not-in-the-backup", "draft", SECRET));
    repair_mistakes(&node);

    let compared = compare();
    assert!(!format!("{compared:?}").contains(SECRET));
    let lost = &compared.lines()[0];
    let erasure = |field| json!({"tenant": "acme", "artifact_id": "spec", "transition_id": "leak", "field": field});
    assert_eq!(lost["erasures"], json!([erasure("title"), erasure("attribute:password")]));
    let bad = json!({"tenant": "acme", "artifact_id": "spec", "transition_id": "bad"});
    assert_eq!(lost["undone_writes"], json!([bad, {"tenant": "acme", "artifact_id": "twice", "transition_id": null}]));
    let named = "newer erasures: title of spec (leak) of acme, attribute:password of spec (leak) of acme";
    assert_eq!(lost["newer"], json!(["newer transitions: 1", named, "undone writes that would count again: 2"]));

    succeeds(&operate(&node.url, &["backup", text(&backups)]));
    repair(&node, "redo", of_transition("bad"));
    let lost = &compare().lines()[0];
    assert_eq!(json!([lost["erasures"], lost["undone_writes"], lost["redone_writes"]]), json!([[], [], [bad]]));
    assert_eq!(lost["newer"][0], "as many transitions as the backup, but some of them differ");
}

#[test]
fn repairs_by_a_clock_that_was_ahead_get_new_stamps_and_can_be_changed_again() {
    let folder = tempfile::tempdir().unwrap();
    let clock = Clock::new(&folder.path().join("clock"));
    clock.set(86_400_000);
    let node = clock.given_to(Start::on(&folder.path().join("data"))).start().unwrap();
    post_mistakes(&node);
    repair_mistakes(&node);
    assert!(node.stop().success());
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    let backups = folder.path().join("backups");
    succeeds(&operate(&node.url, &["backup", text(&backups)]));

    let copy = restored(&backups, &folder.path().join("copy"), &[]);
    assert_repaired(&copy);
    let updated_at = |node: &Node| node.get("/projections/spec").json()["updated_at"].as_str().unwrap().to_owned();
    assert!(updated_at(&copy) < updated_at(&node));
    repair(&copy, "redo", of_transition("bad"));
    assert_eq!(copy.get("/projections/spec").json()["status"], "merged");
}
