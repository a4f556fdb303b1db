//! Every `console` block of the manual's page on repairs.

use std::fs;

use serde_json::json;

use super::{Store, status};
use crate::cli::tutorial::{examples, stable_words};

#[test]
fn the_three_bad_days_of_the_manual_go_as_it_shows() {
    let store = Store::start(&[]);
    let draft = |title: &str| json!({"status": "draft", "title": title, "attributes": {"owner": "ann"}, "occurred_at": "2026-02-10T09:00:00Z"});
    store.post("ann", "spec-1", "refunds-1", draft("Partial refunds"));
    store.post("ann", "spec-2", "gift-1", draft("Gift cards"));
    store.post("ann", "spec-1", "refunds-2", json!({"status": "approved", "title": "Log in with hunter2"}));
    for (artifact, id) in [("spec-1", "job-1"), ("spec-2", "job-2")] {
        store.post("ci", artifact, id, json!({"status": "rejected", "attributes": {"owner": "bot"}}));
    }
    store.post("ann", "spec-2", "gift-2", status("merged"));
    fs::write(store.folder.path().join("password.txt"), "hunter2\n").unwrap();

    let examples = examples("docs/operate/repair.md");
    assert!(examples.len() >= 6, "{examples:?}");
    for (line, shown) in examples {
        let (questions, shown): (Vec<&str>, Vec<&str>) = shown.lines().partition(|line| line.ends_with("[y/N] y"));
        let yes = if questions.is_empty() { "" } else { "--yes" };
        let done = store.shell(&format!("{line} {yes} 2>&1"), "");
        assert_eq!(done.code, 0, "{line}: {done:?}");
        if !shown.is_empty() {
            assert_eq!(stable_words(&done.answers), stable_words(&shown.join("\n")), "{line}\n{}", done.answers);
        }
    }
}
