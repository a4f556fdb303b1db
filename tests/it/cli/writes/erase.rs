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
