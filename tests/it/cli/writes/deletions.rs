//! Each deletion is a write of its own, which `undo` and `undelete` take back by itself.

use plimsoll_tests::cluster::until;
use serde_json::json;

use super::{Store, assert_has, status};
use crate::cli::dev_run::Regions;

fn delete(store: &Store, author: &str) {
    assert_eq!(store.run(&format!("artifacts delete spec --token secret-of-{author}")).code, 0);
}

#[test]
fn an_undo_takes_back_all_deletions_of_its_author_and_no_other() {
    let store = Store::start(&[]);
    store.post("ann", "spec", "t-1", json!({"status": "approved", "title": "Refunds"}));
    let was = store.get("spec");
    delete(&store, "ci");
    store.post("ci", "spec", "t-2", status("junk"));
    delete(&store, "ci");
    assert_eq!(store.in_words("artifacts undo --author ci --yes").answers, "Undid 3 writes.\n");
    assert_eq!(store.get("spec"), was);

    delete(&store, "ann");
    assert_eq!(store.run("artifacts undo --author ci --yes").code, 0);
    assert_has(&store.in_words("get spec").remarks, " by ann");
}

#[test]
fn an_undo_reaches_what_undelete_has_brought_back() {
    let store = Store::start(&[]);
    store.post("ann", "spec", "t-1", status("approved"));
    store.post("ci", "spec", "t-2", status("junk"));
    delete(&store, "ann");
    assert_eq!(store.run("artifacts undelete spec --token secret-of-ann").json()["status"], "junk");
    assert_eq!(store.logged("").len(), 3);
    assert_eq!(store.in_words("artifacts undo --author ci --yes").answers, "Undid 1 write.\n");
    assert_eq!(store.get("spec")["status"], "approved");
}

#[test]
fn undelete_leaves_a_deletion_that_its_options_do_not_select() {
    let store = Store::start(&[]);
    store.post("ann", "spec", "t-1", status("approved"));
    delete(&store, "ann");
    store.post("ci", "spec", "t-2", status("junk"));
    delete(&store, "ci");
    assert_eq!(store.run("artifacts undo --transition t-2 --yes").code, 0);
    let explained = store.in_words("artifacts explain spec").answers;
    for part in [" by ci\n          and at ", " by ann\nstatus    was approved"] {
        assert_has(&explained, part);
    }
    let left = store.in_words("artifacts undelete --since 1h --author ci");
    assert!(left.code == 4 && left.answers.contains(" by ann, "), "{left:?}");
    assert_eq!(store.run("get spec").code, 5);
    assert_eq!(store.run("artifacts undelete spec").json()["status"], "approved");
}

#[test]
fn undelete_and_explain_say_that_the_statuses_are_undone_and_not_that_they_are_purged() {
    let store = Store::start(&[]);
    store.post("ci", "spec", "t-1", status("approved"));
    delete(&store, "ann");
    assert_eq!(store.run("artifacts undo --author ci --yes").code, 0);
    for command in ["undelete", "explain"] {
        let text = store.in_words(&format!("artifacts {command} spec")).answers;
        assert!(text.contains("its statuses were undone") && !text.contains("purged"), "{text}");
        assert_has(
            &text,
            "plimsoll artifacts redo --artifact spec --transition t-1 && plimsoll artifacts undelete spec",
        );
    }
    store.post("ann", "spec", "late", json!({"status": "draft", "occurred_at": "2024-01-01T00:00:00Z"}));
    assert_eq!(store.run("artifacts undelete spec").json()["status"], "draft");
}

#[test]
fn an_undo_during_a_partition_leaves_the_deletions_of_the_other_side() {
    let dev = Regions::start();
    let [eu, _, ap] = &dev.urls;
    let must = |url: &str, line: &str| {
        let done = dev.run(url, &Vec::from_iter(line.split(' ')));
        assert!(matches!(done.code, 0 | 3), "{done:?}");
        done
    };
    for artifact in ["posted-again", "undone-before"] {
        must(eu, &format!("set {artifact} draft"));
        must(eu, &format!("artifacts delete {artifact}"));
    }
    let last = must(eu, "artifacts log --deletions").lines().pop().unwrap();
    let undo = format!("artifacts undo --deletions --until {} --yes", last["accepted_at"].as_str().unwrap());
    must(eu, &format!("{undo} --artifact undone-before"));
    until("ap has the undo", || dev.run(ap, &["get", "undone-before"]).code == 0);

    dev.order("cut ap");
    must(ap, "set posted-again withdrawn");
    must(ap, "artifacts delete posted-again undone-before");
    assert_eq!(dev.run(eu, &["artifacts", "undelete", "undone-before"]).code, 3, "it may have missed a deletion");
    must(eu, "set restored draft");
    must(eu, "artifacts delete restored");
    let restored = dev.run(eu, &["artifacts", "undelete", "restored"]);
    assert_eq!((restored.code, &restored.lines()[0]["outcome"]), (3, &"restored".into()));
    must(eu, "artifacts delete restored");
    must(eu, &undo);
    assert_eq!(dev.order("heal")["equal"], true);
    must(eu, &undo);
    for url in [eu, ap] {
        assert_eq!(must(url, "list --all").answers, "");
    }
}

#[test]
fn a_redo_names_an_artifact_that_was_deleted_after_the_undo() {
    let store = Store::start(&[]);
    store.post("ci", "spec", "t-1", status("draft"));
    assert_eq!(store.run("artifacts undo --author ci --yes").code, 0);
    assert_eq!(store.run("artifacts delete --if-undone spec").code, 0);
    let redone = store.in_words("artifacts redo --author ci --yes");
    assert!(redone.code == 6 && redone.answers.contains("\n  spec: "), "{redone:?}");
    assert_has(&redone.answers, "plimsoll artifacts undelete");
    assert_eq!(store.run("artifacts undelete spec").json()["status"], "draft");
}
