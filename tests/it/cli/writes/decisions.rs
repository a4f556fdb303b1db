//! `set` stores what its user said and nothing else, and the node keeps the age of a repeated status.

use serde_json::{Value, json};

use super::{Store, assert_has, status};

const PULL_REQUEST: &str = "https://github.com/acme/web/pull/7";

fn set(store: &Store, author: &str, values: &str) {
    let done = store.run(&format!("set spec {values} --token secret-of-{author}"));
    assert_eq!(done.code, 0, "{done:?}");
}

fn undo_job(store: &Store) {
    assert_eq!(store.run("artifacts undo --author ci --yes").code, 0);
}

fn on_day(day: u8, status: &str) -> Value {
    json!({"status": status, "occurred_at": format!("2024-03-{day:02}T00:00:00Z")})
}

#[test]
fn a_link_copies_no_status() {
    for options in ["", " --ack 1"] {
        let store = Store::start(&[]);
        set(&store, "ann", "approved");
        let approved = store.get("spec");
        store.post("ci", "spec", "bad", status("rejected"));
        for _attempt in 0..2 {
            set(&store, "ann", &format!("--pull-request {PULL_REQUEST}{options}"));
        }
        undo_job(&store);
        let after = store.get("spec");
        assert_eq!([&after["status"], &after["since"]], [&approved["status"], &approved["since"]]);
        assert_eq!(after["produced_refs"][0]["url"], PULL_REQUEST);
    }
}

#[test]
fn a_decision_stays_when_the_same_one_of_another_author_is_undone() {
    let store = Store::start(&[]);
    set(&store, "ann", "approved");
    let values =
        format!("rejected --title Refunds --link https://a.example --attribute owner=bo --pull-request {PULL_REQUEST}");
    set(&store, "ci", &values);
    let of_job = store.get("spec");
    set(&store, "ann", &values);
    assert_eq!(store.get("spec")["since"], of_job["since"]);
    let history = store.in_words("history spec").answers;
    assert_eq!(history.matches("rejected").count(), 2, "{history}");

    undo_job(&store);
    let after = store.get("spec");
    for field in ["status", "title", "url", "attributes", "produced_refs"] {
        assert_eq!(after[field], of_job[field], "{field}");
    }
    assert!(after["since"].as_str() > of_job["since"].as_str(), "the age is that of her own decision");
}

#[test]
fn a_repeated_status_keeps_its_age_in_any_order_until_another_status_comes_between() {
    let store = Store::start(&[]);
    let day =
        |options: &str| store.run(&format!("get up{options}")).json()["since"].as_str().unwrap()[8..10].to_owned();
    for (day, id) in [(5, "t-5"), (1, "t-1"), (3, "t-3")] {
        store.post("ann", "up", id, on_day(day, "up"));
    }
    assert_eq!([day(""), day(" --as-of 2024-03-04")], ["01", "01"]);
    let version = store.run("artifacts cursor up").json();
    store.post("ci", "up", "t-2", on_day(2, "down"));
    assert_eq!([day(""), day(" --as-of 2024-03-04")], ["03", "03"]);
    assert_ne!(store.run("artifacts cursor up").json(), version);
    undo_job(&store);
    assert_eq!(day(""), "01");

    let mut restart = on_day(6, "up");
    restart["since"] = restart["occurred_at"].clone();
    store.post("ann", "up", "t-6", restart);
    store.post("ann", "up", "t-7", on_day(7, "up"));
    assert_eq!(day(""), "06");
}

#[test]
fn an_export_and_its_import_keep_ages_and_links_and_recognise_retries() {
    let store = Store::start(&[]);
    for (day, status) in [(1, "down"), (4, "up"), (2, "up")] {
        store.post("ann", "spec", &format!("t-{day}"), on_day(day, status));
    }
    set(&store, "ann", "up");
    set(&store, "ann", &format!("--pull-request {PULL_REQUEST}"));
    let was = store.get("spec");
    assert_has(was["since"].as_str().unwrap(), "2024-03-02");
    let Store { node, folder } = store;
    drop(node);

    let copy = Store::start(&[]);
    let exported = copy.run(&format!("artifacts export --data-dir {0}/data {0}/export", folder.path().display()));
    let import = format!("artifacts import {}", exported.json()["files"][0].as_str().unwrap());
    assert_eq!(copy.run(&import).json()["refused"], 0);
    assert_eq!(copy.run(&import).json()["accepted"], 0);
    assert_has(&copy.post("ann", "spec", "t-4", on_day(4, "up")).answers, "repeated");
    for field in ["status", "since", "produced_refs"] {
        assert_eq!(copy.get("spec")[field], was[field], "{field}");
    }
}
