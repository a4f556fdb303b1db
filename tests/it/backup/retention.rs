//! How many backups a folder keeps, and which one is restored.

use std::fs;

use plimsoll_tests::cli::text;
use plimsoll_tests::node::Start;
use serde_json::Value;

use super::{NOWHERE, operate, succeeds};

#[test]
fn without_keep_a_folder_keeps_the_number_that_it_was_last_given() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    let backups = folder.path().join("backups");
    let left_after = |runs: usize, options: &[&str]| {
        for _ in 0..runs {
            succeeds(&operate(&node.url, &[&["backup", text(&backups)], options].concat()));
        }
        operate(NOWHERE, &["restore", text(&backups), "--list"]).lines().len()
    };
    assert_eq!(left_after(8, &[]), 7);
    assert_eq!(left_after(1, &["--keep", "9"]), 8);
    assert_eq!(left_after(2, &[]), 9);
    assert_eq!(left_after(1, &["--full"]), 9);
    assert_eq!(left_after(1, &["--keep", "2"]), 2);
    assert_eq!(left_after(3, &[]), 2, "the number outlasts the backup that was given it");
}

#[test]
fn the_backups_of_an_earlier_release_stay_until_keep_is_given() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    let backups = folder.path().join("backups");
    let manifests = || fs::read_dir(backups.join("backups")).unwrap().map(|entry| entry.unwrap().path());
    for _ in 0..9 {
        succeeds(&operate(&node.url, &["backup", text(&backups), "--keep", "30"]));
    }
    for path in manifests().collect::<Vec<_>>() {
        let mut manifest: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
        manifest.as_object_mut().unwrap().remove("retention").unwrap();
        let bytes = manifest.to_string();
        let hash = plimsoll_domain::ledger::Digest::of(bytes.as_bytes()).to_string().replace("blake3:", "");
        let (time, _) = text(&path).rsplit_once('-').unwrap();
        fs::write(format!("{time}-{hash:.12}.json"), bytes).unwrap();
        fs::remove_file(path).unwrap();
    }
    for count in [10, 11] {
        assert_eq!(operate(&node.url, &["backup", text(&backups)]).json()["keep"], Value::Null);
        assert_eq!(manifests().count(), count);
    }
    assert_eq!(operate(&node.url, &["backup", text(&backups), "--keep", "3"]).json()["keep"], 3);
    assert_eq!(manifests().count(), 3);
}

#[test]
fn an_empty_name_does_not_choose_the_newest_backup() {
    let golden = plimsoll_tests::root().join("tests/golden/backup/format-4");
    for name in ["", " ", ".json"] {
        let refused = operate(NOWHERE, &["restore", text(&golden), "--check", "--backup", name]);
        assert!(refused.code == 2 && refused.remarks.contains("--list"), "{refused:?}");
    }
}
