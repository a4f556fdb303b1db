//! How many backups a folder keeps, and which one is restored.

use std::fs;

use plimsoll_tests::cli::text;
use plimsoll_tests::clock::Clock;
use plimsoll_tests::node::{Node, Start};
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
    assert_eq!(left_after(1, &["--keep", "remembered"]), 9);
    assert_eq!(left_after(1, &["--keep", "2"]), 2);
    assert_eq!(left_after(3, &[]), 2, "the number outlasts the backup that was given it");
}

#[test]
fn removing_the_older_backups_once_leaves_the_number_as_it_was() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    let backups = folder.path().join("backups");
    let left = [&["--keep", "3"][..], &[], &["--remove-older"], &[], &[], &[]].map(|options| {
        succeeds(&operate(&node.url, &[&["backup", text(&backups)], options].concat()));
        operate(NOWHERE, &["restore", text(&backups), "--list"]).lines().len()
    });
    assert_eq!(left, [1, 2, 1, 2, 3, 3]);
}

#[test]
fn the_latest_backup_is_restored_and_kept_even_if_the_clock_of_an_earlier_one_was_ahead() {
    let folder = tempfile::tempdir().unwrap();
    let (clock, backups) = (Clock::new(&folder.path().join("clock")), folder.path().join("backups"));
    let back_up = |node: &Node| operate(&node.url, &["backup", text(&backups), "--keep", "2"]).json()["name"].take();
    clock.set(86_400_000);
    let node = clock.given_to(Start::on(&folder.path().join("data"))).start().unwrap();
    back_up(&node);
    assert!(node.stop().success());
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    let second = back_up(&node);
    let copy = folder.path().join("copy");
    assert_eq!(operate(NOWHERE, &["restore", text(&backups), "--data-dir", text(&copy)]).json()["name"], second);
    let third = back_up(&node);
    let listed = operate(NOWHERE, &["restore", text(&backups), "--list"]).lines();
    assert_eq!(Vec::from_iter(listed.iter().map(|backup| &backup["name"])), [&third, &second]);
}

#[test]
fn a_restore_asks_for_a_name_if_it_is_in_doubt_which_backup_is_meant() {
    let folder = tempfile::tempdir().unwrap();
    let [one, other] = ["one", "other"].map(|name| Start::on(&folder.path().join(name)).start().unwrap());
    let [shared, old, new] = ["shared", "old", "new"].map(|name| folder.path().join(name));
    for (node, destination) in [(&one, &shared), (&other, &shared), (&one, &shared), (&one, &old), (&one, &old)] {
        succeeds(&operate(&node.url, &["backup", text(destination)]));
    }
    let latest = operate(&one.url, &["backup", text(&new)]).json()["name"].take();
    plimsoll_tests::machine::command("cp", &["-aT", text(&new), text(&old)]).unwrap();

    let data = folder.path().join("copy");
    for (source, cause) in [(&shared, "in turns"), (&old, "two folders were merged")] {
        let refused = operate(NOWHERE, &["restore", text(source), "--data-dir", text(&data)]);
        assert!(refused.code == 5 && refused.remarks.contains(cause) && !data.exists(), "{refused:?}");
        succeeds(&operate(NOWHERE, &["restore", text(source), "--check"]));
    }
    succeeds(&operate(
        NOWHERE,
        &["restore", text(&old), "--data-dir", text(&data), "--backup", latest.as_str().unwrap()],
    ));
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
        let hash = plimsoll_domain::digest::Digest::of(bytes.as_bytes()).to_string().replace("blake3:", "");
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
