//! `plimsoll artifacts erase`.

use std::fs;

use serde_json::json;

use super::{Store, assert_has};

const SECRET: &str = "hünter2&x";

#[test]
fn fields_are_erased_and_the_previous_values_show_again() {
    let store = Store::start(&[]);
    store.post("ann", "spec", "t-1", json!({"status": "draft", "title": "Refunds"}));
    store.post("ci", "spec", "t-2", json!({"title": "Wrong", "attributes": {"phone": "555", "owner": "ann"}}));
    store.post("ci", "spec", "t-3", json!({"title": "Wrong again"}));
    let erased = store.in_words("artifacts erase --author ci --field title --field attribute:phone --yes");
    assert_has(&erased.remarks, "  spec: title, attribute:phone\n");
    for part in ["Erased values from 2 writes.", "Earlier backups", "within an hour", "plimsoll cluster compact"] {
        assert_has(&erased.answers, part);
    }
    let after = store.get("spec");
    assert_eq!((&after["title"], &after["attributes"]), (&json!("Refunds"), &json!({"owner": "ann"})));
    for command in ["history spec", "artifacts log"] {
        let text = store.in_words(command).answers;
        assert!(text.matches("(title erased at ").count() == 2 && !text.contains("Wrong"), "{text}");
    }
}

#[test]
fn the_text_of_a_file_or_of_standard_input_selects_values_and_is_shown_nowhere() {
    let store = Store::start(&["--log", "debug"]);
    let wide: Vec<u8> = format!("\u{feff}{SECRET}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(store.folder.path().join("secret.txt"), wide).unwrap();
    for (id, source) in [("t-1", "secret.txt"), ("t-2", "-"), ("t-3", "- --output json")] {
        let attributes = json!({"keys": ["a", SECRET], "owner": "ann"});
        store.post(
            "ann",
            id,
            id,
            json!({"status": "draft", "title": format!("Use {SECRET}!"), "attributes": attributes}),
        );
        for (options, code) in [("--dry-run", 0), ("", 5), ("--yes", 0), ("--yes", 0)] {
            let line = format!("plimsoll artifacts erase --containing-file {source} {options}");
            let erased = store.shell(&line, &format!("{SECRET}\n"));
            assert!(erased.code == code && !format!("{erased:?}").contains("nter2"), "{line}: {erased:?}");
        }
        let after = store.get(id);
        assert_eq!((&after["title"], &after["attributes"]), (&json!(null), &json!({"owner": "ann"})));
    }
    let mistyped = store.shell("plimsoll artifacts erase --containing-file - --yes", "another").answers;
    assert!(mistyped.starts_with("No title") && !mistyped.contains("backups"), "{mistyped}");
    let log = fs::read_to_string(store.folder.path().join("node.log")).unwrap();
    assert!(log.contains("/writes/erase") && !log.contains("nter2"), "{log}");
}

#[test]
fn a_text_that_looks_the_same_is_erased() {
    const NAME: &str = "Zoé Quénard";
    let store = Store::start(&[]);
    for (id, stored, typed) in [
        ("decomposed", "Zoe\u{301} Que\u{301}nard", NAME),
        ("no-break-space", "Zoé\u{a0}Quénard", NAME),
        ("marks-in-the-file", NAME, "\u{202a}Zoé Quénard\u{202c}\r\n\u{200e}"),
    ] {
        let url = "https://example.com/?q=Zo%C3%A9+Qu%C3%A9nard";
        store.post("ann", id, id, json!({"status": "draft", "title": format!("Call {stored}"), "url": url}));
        let erased = store.shell("plimsoll artifacts erase --containing-file - --yes", typed);
        assert_eq!(erased.code, 0, "{id}: {erased:?}");
        assert_has(&erased.answers, "Erased values from 1 write.");
        assert!(!store.in_words("artifacts log").answers.contains("nard"), "{id}");
    }
}

#[test]
fn places_that_keep_the_text_are_named_once_and_fail_the_command() {
    let store = Store::start(&[]);
    store.post("ann", "in-title", "t-1", json!({"status": "draft", "title": format!("Log in with {SECRET}")}));
    // This write is erased, so the command meets it again at the end of the log.
    store.post("ann", "in-status", "t-2", json!({"status": format!("failed: {SECRET}"), "title": SECRET}));
    store.post("ann", "in-status", "t-3", json!({"status": format!("failed again: {SECRET}")}));
    store.post("ann", "in-status", "t-4", json!({"status": "passed"}));
    store.post("ann", "in-name", "t-5", json!({"status": "draft", "attributes": {SECRET: "yes"}}));
    for options in ["--dry-run", "--yes", "--yes"] {
        let erased = store.shell(&format!("plimsoll artifacts erase --containing-file - {options}"), SECRET);
        assert!(erased.code == 6 && !format!("{erased:?}").contains("nter2"), "{options}: {erased:?}");
        assert_has(&erased.answers, "  in-name (t-5): an attribute's name has it: delete the artifact");
        assert_eq!(erased.answers.matches("a status has it: delete the artifact").count(), 1, "{erased:?}");
    }
    assert_eq!(store.get("in-title")["title"], json!(null));
}

#[test]
fn a_very_short_text_is_not_erased_everywhere_without_a_question() {
    let store = Store::start(&[]);
    store.post("ann", "spec", "t-1", json!({"status": "new", "title": "Refunds"}));
    let refused = store.shell("plimsoll artifacts erase --containing-file - --yes", "fu");
    assert_eq!((refused.code, &store.get("spec")["title"]), (2, &json!("Refunds")), "{refused:?}");
    let erased = store.shell("plimsoll artifacts erase --containing-file - --yes --artifact spec", "fu");
    assert_eq!((erased.code, &store.get("spec")["title"]), (0, &json!(null)), "{erased:?}");
}
