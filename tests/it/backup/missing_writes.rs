//! A node that lacks writes of the previous backup is refused, and no other node is.

use super::destinations::{IN_BUCKET, with_bucket};
use super::repairs::{SECRET, accept, delete, erase_secret, of_transition, repair, titled};
use super::*;

fn post(node: &Node, artifact: &str) {
    accept(node, &transition(artifact, artifact, "draft", &[]));
}

/// Starts a node, and stops it to take a snapshot. Returns the node, and one that runs on the snapshot and has the same id.
fn node_and_snapshot(folder: &Path, before: impl FnOnce(&Node)) -> [Node; 2] {
    let [data, snapshot] = ["data", "snapshot"].map(|name| folder.join(name));
    let node = Start::on(&data).start().unwrap();
    before(&node);
    assert!(node.stop().success());
    plimsoll_tests::machine::command("cp", &["-a", text(&data), text(&snapshot)]).unwrap();
    [data, snapshot].map(|data| Start::on(&data).start().unwrap())
}

#[track_caller]
fn is_refused(run: &Run) {
    assert!(run.code == 5 && run.remarks.contains("--accept-missing-writes"), "{run:?}");
}

#[test]
fn no_destination_takes_a_node_that_lacks_a_write_unless_that_is_accepted() {
    let folder = tempfile::tempdir().unwrap();
    let [node, stale] = node_and_snapshot(folder.path(), |node| post(node, "shared"));
    post(&node, "missed");
    post(&stale, "one");
    post(&stale, "more");
    let bucket = Bucket::start(&folder.path().join("bucket"));
    let [backups, file] = ["backups", "backup.tar"].map(|name| folder.path().join(name));
    for (destination, kept) in [(text(&backups), 2), (text(&file), 1), (IN_BUCKET, 2)] {
        let run = |url: &str, verb: &str, options: &[&str]| {
            finish(with_bucket(&bucket, url, &[&[verb, destination], options].concat()), "")
        };
        let listed = || run(NOWHERE, "restore", &["--list"]).lines();
        succeeds(&run(&node.url, "backup", &["--keep", "1"]));
        let before = listed();
        for options in [&[][..], &["--full"], &["--remove-older"]] {
            is_refused(&run(&stale.url, "backup", options));
        }
        assert_eq!(listed(), before);

        let next = run(&format!("{},{}", stale.url, node.url), "backup", &[]);
        assert_eq!(next.json()["facts"], 2);
        succeeds(&run(&stale.url, "backup", &["--accept-missing-writes"]));
        assert_eq!(listed().len(), kept);
        succeeds(&run(&stale.url, "backup", &[]));
    }
}

#[test]
fn a_deletion_an_undo_and_an_erasure_are_writes_too() {
    let changes: [fn(&Node); 3] =
        [|node| delete(node, "spec"), |node| repair(node, "undo", of_transition("leak")), erase_secret];
    for change in changes {
        let folder = tempfile::tempdir().unwrap();
        let [node, stale] =
            node_and_snapshot(folder.path(), |node| accept(node, &titled("spec", "leak", "draft", SECRET)));
        let file = folder.path().join("backup.tar");
        succeeds(&operate(&node.url, &["backup", text(&file)]));
        change(&node);
        succeeds(&operate(&node.url, &["backup", text(&file)]));
        is_refused(&operate(&stale.url, &["backup", text(&file)]));
    }
}

#[test]
fn other_events_do_not_stand_for_those_of_the_backup() {
    let write = |node: &Node, name: &str| {
        let path = format!("/directives/{name}");
        until("the ledger takes a write", || send(node, "PUT", &path, &json!({"goal": "Log in."})).status < 300);
    };
    let folder = tempfile::tempdir().unwrap();
    let [backups, early, late] = ["backups", "early.tar", "late.tar"].map(|name| folder.path().join(name));
    let back_up = |node: &Node, destination: &Path| operate(&node.url, &["backup", text(destination)]);
    let [node, stale] = node_and_snapshot(folder.path(), |node| write(node, "shared"));
    succeeds(&back_up(&node, &early));
    for name in ["second", "third"] {
        write(&node, name);
    }
    let copy = restored(&early, &folder.path().join("copy"), &[]);
    let unrelated = Start::on(&folder.path().join("unrelated")).start().unwrap();
    for name in ["shared", "one", "two", "three"] {
        [&stale, &copy, &unrelated].into_iter().for_each(|other| write(other, name));
    }
    for destination in [&backups, &late] {
        succeeds(&back_up(&node, destination));
        is_refused(&back_up(&stale, destination));
        is_refused(&back_up(&unrelated, destination));
        is_refused(&back_up(&copy, destination));
    }
    succeeds(&back_up(&copy, &early));
}

#[test]
fn a_purge_is_no_loss() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data")).arguments(&["--retention-s", "2"]).start().unwrap();
    let file = folder.path().join("backup.tar");
    for id in ["1", "2", "3"] {
        accept(&node, &transition("spec", id, id, &[]));
    }
    assert_eq!(operate(&node.url, &["backup", text(&file)]).json()["facts"], 3);
    delete(&node, "spec");
    until("only the tombstone is saved", || operate(&node.url, &["backup", text(&file)]).json()["facts"] == 1);
}

#[test]
fn the_backup_before_a_damaged_one_counts() {
    let folder = tempfile::tempdir().unwrap();
    let [node, stale] = node_and_snapshot(folder.path(), |_| {});
    let backups = folder.path().join("backups");
    post(&node, "first");
    succeeds(&operate(&node.url, &["backup", text(&backups)]));
    let of_first = objects(&backups);
    post(&node, "second");
    succeeds(&operate(&node.url, &["backup", text(&backups)]));
    objects(&backups)
        .iter()
        .filter(|object| !of_first.contains(object))
        .for_each(|object| fs::remove_file(object).unwrap());
    is_refused(&operate(&stale.url, &["backup", text(&backups)]));
    post(&node, "third");
    assert!(operate(&node.url, &["backup", text(&backups)]).answers.contains("\"facts\":3"));
}

#[test]
fn a_cluster_that_was_restored_from_an_older_backup_does_not_displace_the_newer_ones() {
    let folder = tempfile::tempdir().unwrap();
    let [node, unrelated] = ["data", "unrelated"].map(|name| Start::on(&folder.path().join(name)).start().unwrap());
    let [backups, early, late] = ["backups", "early.tar", "late.tar"].map(|name| folder.path().join(name));
    let back_up = |node: &Node, destination: &Path| operate(&node.url, &["backup", text(destination)]);
    post(&node, "first");
    succeeds(&back_up(&node, &early));
    for artifact in ["second", "third", "fourth"] {
        post(&node, artifact);
        post(&unrelated, &format!("other-{artifact}"));
    }
    for destination in [&backups, &late] {
        succeeds(&back_up(&node, destination));
        is_refused(&back_up(&unrelated, destination));
    }
    let copy = restored(&early, &folder.path().join("copy"), &[]);
    succeeds(&back_up(&copy, &early));
    is_refused(&back_up(&copy, &late));
    is_refused(&back_up(&copy, &backups));
    succeeds(&operate(&copy.url, &["backup", text(&backups), "--accept-missing-writes"]));

    let removal = operate(&copy.url, &["backup", text(&backups), "--remove-older"]);
    assert!(removal.code == 1 && removal.remarks.contains("are of another cluster"), "{removal:?}");
    assert_eq!(operate(NOWHERE, &["restore", text(&backups), "--list"]).lines().len(), 2);
}

#[test]
fn new_stamps_from_a_restore_are_no_loss() {
    let folder = tempfile::tempdir().unwrap();
    let (clock, file) = (Clock::new(&folder.path().join("clock")), folder.path().join("backup.tar"));
    clock.set(86_400_000);
    let node = clock.given_to(Start::on(&folder.path().join("data"))).start().unwrap();
    post(&node, "spec");
    let directive = json!({"goal": "Log in."});
    until("the ledger takes a write", || send(&node, "PUT", "/directives/login", &directive).status < 300);
    assert!(node.stop().success());
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    succeeds(&operate(&node.url, &["backup", text(&file)]));
    let copy = restored(&file, &folder.path().join("copy"), &[]);
    succeeds(&operate(&copy.url, &["backup", text(&file)]));
}

#[test]
fn backups_of_every_format_are_compared() {
    let folder = tempfile::tempdir().unwrap();
    let empty = Start::on(&folder.path().join("empty")).start().unwrap();
    for format in 1..=7 {
        let golden = root().join(format!("tests/golden/backup/format-{format}"));
        let file = folder.path().join(format!("{format}.tar"));
        plimsoll_tests::machine::command("tar", &["-cf", text(&file), "-C", text(&golden), "backups", "objects"])
            .unwrap();
        is_refused(&operate(&empty.url, &["backup", text(&file)]));
        let copy = restored(&file, &folder.path().join(format!("copy-{format}")), &[]);
        post(&copy, "later");
        succeeds(&operate(&copy.url, &["backup", text(&file)]));
    }
}
