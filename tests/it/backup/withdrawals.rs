//! A restore applies the erasures that came after its backup. `forming/backups.rs` has the revocations.

use super::repairs::{SECRET, accept, erase_secret, has_secret, titled};
use super::*;

/// A node with the secret in a title, and a folder with one backup of it.
struct Leak {
    node: Node,
    folder: TempDir,
    backups: PathBuf,
    first: String,
}

impl Leak {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let node = Start::on(&folder.path().join("data")).start().unwrap();
        accept(&node, &titled("spec", "good", "draft", "Search"));
        accept(&node, &titled("spec", "leak", "in_review", SECRET));
        let mut leak = Self { node, backups: folder.path().join("backups"), folder, first: String::new() };
        leak.first = leak.back_up(&leak.node, &[]);
        leak
    }

    fn back_up(&self, node: &Node, options: &[&str]) -> String {
        let saved = operate(&node.url, &[&["backup", text(&self.backups)], options].concat()).json();
        saved["name"].as_str().unwrap().to_owned()
    }

    fn restore_first(&self, data: &str, options: &[&str]) -> Run {
        let data = self.folder.path().join(data);
        let arguments = ["restore", text(&self.backups), "--backup", &self.first, "--data-dir", text(&data)];
        operate(NOWHERE, &[&arguments, options].concat())
    }

    fn start(&self, data: &str) -> Node {
        Start::on(&self.folder.path().join(data)).start().unwrap()
    }

    #[track_caller]
    fn restored_title(&self, data: &str, options: &[&str]) -> Value {
        succeeds(&self.restore_first(data, options));
        self.start(data).get("/projections/spec").json()["title"].take()
    }
}

#[test]
fn a_value_that_a_newer_backup_has_erased_never_reaches_the_restored_directory() {
    let leak = Leak::new();
    accept(&leak.node, &titled("later", "later", "draft", SECRET));
    erase_secret(&leak.node);
    leak.back_up(&leak.node, &[]);
    assert_eq!(leak.restore_first("checked", &["--check"]).json()["applied_erasures"], 1);

    // This engine does not compress its files.
    let restore = leak.restore_first("copy", &["--engine", "redb"]);
    assert_eq!(restore.json()["applied_erasures"], 1);
    assert!(!has_secret(&leak.folder.path().join("copy")));
    let copy = leak.start("copy");
    assert_eq!(copy.post(&titled("spec", "leak", "in_review", SECRET)).status, 200);
    assert_eq!(copy.get("/projections/spec").json()["title"], "Search");
    assert_eq!(copy.get("/projections/later").status, 404);

    assert_eq!(leak.restored_title("revived", &["--revive-erased-values", "--engine", "redb"]), SECRET);
    assert!(has_secret(&leak.folder.path().join("revived")));
}

#[test]
fn the_erasures_of_a_compared_node_are_applied() {
    let leak = Leak::new();
    erase_secret(&leak.node);
    let with_silent_node = format!("{},{NOWHERE}", leak.node.url);
    let refused = leak.restore_first("copy", &["--compare", &with_silent_node]);
    assert!(refused.code == 5 && refused.remarks.contains("remove it from --compare"), "{refused:?}");
    let check = || {
        let checked = leak.restore_first("checked", &["--check", "--compare", &with_silent_node]);
        succeeds(&checked);
        [checked.remarks.contains("no backup records"), checked.lines().last().unwrap()["applied_erasures"] == 1]
    };
    assert_eq!(check(), [true, false]);
    assert_eq!(leak.restored_title("copy", &["--compare", &leak.node.url]), "Search");
    leak.back_up(&leak.node, &[]);
    assert_eq!(check(), [false, true]);
}

#[test]
fn the_erasures_of_a_restored_cluster_are_applied_and_those_of_an_unrelated_one_are_not() {
    let leak = Leak::new();
    let unrelated = leak.start("unrelated");
    accept(&unrelated, &titled("spec", "leak", "in_review", SECRET));
    erase_secret(&unrelated);
    leak.back_up(&unrelated, &["--accept-missing-writes"]);
    assert_eq!(leak.restored_title("successor", &[]), SECRET);

    let successor = leak.start("successor");
    erase_secret(&successor);
    leak.back_up(&successor, &["--accept-missing-writes"]);
    assert_eq!(leak.restored_title("copy", &[]), "Search");
}

#[test]
fn an_unreadable_newest_backup_stops_a_restore_and_an_earlier_one_does_not() {
    let leak = Leak::new();
    erase_secret(&leak.node);
    let newer = [(); 3].map(|()| leak.back_up(&leak.node, &[]));
    let damage = |name: &str| fs::write(leak.backups.join(format!("backups/{name}.json")), "damaged").unwrap();
    damage(&newer[0]);
    assert_eq!(leak.restored_title("first", &[]), "Search");
    damage(&newer[2]);
    // The backup of another cluster does not stand in for it.
    leak.back_up(&leak.start("unrelated"), &["--accept-missing-writes"]);
    for options in [&[][..], &["--check"]] {
        let refused = leak.restore_first("second", options);
        assert!(refused.code == 5 && refused.remarks.contains("--skip-unreadable-backups"), "{refused:?}");
    }
    assert_eq!(leak.restored_title("second", &["--skip-unreadable-backups"]), "Search");
}
