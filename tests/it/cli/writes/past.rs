//! `plimsoll get --as-of` and `list --as-of`.

use plimsoll_tests::cluster::until;
use serde_json::{Value, json};

use super::{Store, assert_has};

fn dated(day: &str, status: &str, owner: &str) -> Value {
    json!({"status": status, "attributes": {"owner": owner}, "occurred_at": format!("{day}T12:00:00Z")})
}

#[test]
fn the_past_keeps_filters_columns_and_counts_and_lacks_undone_writes() {
    let store = Store::start(&[]);
    store.post("ann", "a", "a-1", dated("2024-01-01", "draft", "ann"));
    store.post("ci", "a", "a-2", dated("2024-02-01", "approved", "bob"));
    store.post("ann", "a", "a-3", dated("2024-04-01", "merged", "cy"));
    store.post("ann", "b", "b-1", dated("2024-02-02", "draft", "ann"));
    store.post("ann", "c", "c-1", dated("2024-03-01", "draft", "ann"));
    assert_eq!(store.run("artifacts delete b").code, 0);
    let list = |options: &str| store.in_words(&format!("list --as-of 2024-03-01 {options}")).answers;
    let (a, b) = ("approved  2024-02-01T12:00:00Z  a  bob\n", "draft     2024-02-02T12:00:00Z  b  ann\n");
    assert_eq!(list("--show owner"), format!("{a}{b}"));
    assert_eq!(list("--show owner --sort -since --all --limit 1"), format!("{b}{a}"));
    for order in ["-id", "-status", "attribute:owner"] {
        assert_eq!(list(&format!("--show owner --sort {order} --all --limit 1")), format!("{b}{a}"), "{order}");
    }
    assert_eq!(list("--show owner --older-than 28d"), a, "ages count back from that time");
    assert_eq!(list("--attribute owner=ann --group draft"), "draft  2024-02-02T12:00:00Z  b\n");
    assert_eq!(
        list("--count --attribute owner=bob"),
        "GROUP     COUNT  OLDEST\napproved  1      2024-02-01T12:00:00Z\n"
    );

    let then = store.in_words("get a --as-of 2024-02-01T14:00:00+02:00").answers;
    for part in ["as of       2024-02-01T12:00:00Z\n", "status      approved\n", "author      ci\n", "owner=bob"] {
        assert_has(&then, part);
    }
    assert_has(&then, "\nbackdated   a-2 was posted at 20");
    assert!(!store.in_words("get a --as-of 2100-01-01").answers.contains("backdated"));
    assert_eq!(store.run("get a --as-of 1h").json()["status"], "merged");
    let absent = store.in_words("get c --as-of 2024-03-01");
    assert!(absent.code == 5 && absent.remarks.contains("no status at that time"), "{absent:?}");

    assert_eq!(store.run("artifacts undo --author ci --yes").code, 0);
    assert_eq!(store.run("get a --as-of 2024-03-01").json()["status"], "draft");
}

#[test]
fn an_unknown_past_is_named_and_not_guessed() {
    let store = Store::start(&["--retention-s", "2"]);
    for artifact in ["a-purged", "kept", "z-purged"] {
        store.post("ann", artifact, artifact, dated("2024-01-01", "draft", "ann"));
    }
    assert_eq!(store.run("artifacts delete a-purged z-purged").code, 0);
    until("they are purged", || store.logged("") == ["kept", "deleted", "deleted"]);
    for options in ["", "--count", "--count-by owner", "--all --limit 1", "--sort since"] {
        let failed = store.in_words(&format!("list --as-of 2024-03-01 {options}"));
        assert!(failed.code == 5 && failed.remarks.contains("--allow-incomplete"), "{failed:?}");
        let list = store.in_words(&format!("list --as-of 2024-03-01 --allow-incomplete {options}"));
        assert!(list.code == 0 && !list.answers.contains("purged"), "{list:?}");
        assert_has(&list.remarks, "leaves out 2 artifacts");
        assert_has(&list.remarks, ":\n  a-purged\n  z-purged\n");
    }
    let list = store.run("list --as-of 2024-03-01 --all --allow-incomplete");
    assert_eq!(list.problem(), json!({"unknown": {"count": 2, "artifact_ids": ["a-purged", "z-purged"]}}));
    assert_eq!(store.run("get a-purged --as-of 2024-03-01").problem()["type"], "urn:plimsoll:problem:past-unknown");
    let undo = store.in_words("artifacts undo --artifact a-purged --deletions --yes").answers;
    assert_has(&undo, "cannot be undone:\n  a-purged: ");
}
