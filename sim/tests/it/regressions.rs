//! What the simulation found once stays found: the smallest run of each bug, as a scenario and the seed that it broke a promise with.

use std::fs;
use std::path::{Path, PathBuf};

use super::{simulate, text};

/// The seed stands at the end of the file's name.
fn seed_of(path: &Path) -> &str {
    let name = path.file_stem().and_then(|name| name.to_str()).expect("the file's name is a text");
    name.rsplit_once('-').expect("the file's name ends with a seed").1
}

/// Runs that broke a promise of the ledger, and of which no smaller one was found that breaks the same.
const LEDGER_SEEDS: &[&[&str]] = &[
    // A leader that was replaced sent entries with a gap before them.
    &["changing-leaders", "--seed", "20422"],
    // Two nodes that started afresh lost their votes, though they had their seats still.
    &["--seconds", "20", "--seed", "30058"],
    // A new node that got no response from any peer formed a ledger, although its cluster had one.
    &["--seconds", "20", "--seed", "800166"],
    // A node that led for a moment waited for ever for a change of the ledger's seats, and had no place there any more.
    &["packages", "--seed", "61"],
    // A dead member had spoken the first version of the protocol, and no command of the ledger was taken any more for it.
    &["--seconds", "10", "--seed", "609167337"],
    // A node rejoined with a new id and its old seat, and the leader kept removing the seat because the old id was gone.
    &["--seconds", "10", "--seed", "710000970"],
    // The leader polled a learner on a connection that was dead in one direction, so a new ledger got no voters.
    &["--seconds", "10", "--seed", "780036895"],
];

/// Like [`LEDGER_SEEDS`], for the store and its members.
const STORE_SEEDS: &[&[&str]] = &[
    // A new node waited for ever for what a peer had announced before that peer was put back to an older state.
    &["--seconds", "10", "--seed", "506455"],
    // An empty node took its own roster, repeated by an empty node of protocol 4, as proof of a cluster, and refused the real one.
    &["--seconds", "10", "--seed", "747667961"],
    // A callback moved a fact past the end of a resumed feed's backlog, and the feed said that it was current without it.
    &["untended", "--seed", "1014"],
    // A false alarm: a post that all nodes had refused was sent again after a deletion, and counted as a retry.
    &["churn", "--seed", "52091"],
    // After a partition, a node kept showing a healthy member as suspect, because it heard of it only through a neighbour.
    &["churn", "--seed", "91090"],
];

fn assert_all_pass(runs: &[&[&str]]) {
    for &run in runs {
        let output = simulate(&[&["run"], run].concat());
        assert!(output.status.success(), "{}", text(&output));
    }
}

#[test]
fn regression_seeds_of_the_ledger_pass() {
    assert_all_pass(LEDGER_SEEDS);
}

#[test]
fn regression_seeds_of_the_store_pass() {
    assert_all_pass(STORE_SEEDS);
}

#[test]
fn regression_scenarios_pass() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("regressions");
    let files: Vec<PathBuf> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(files.len() >= 3, "{files:?}");
    for file in files {
        let output = simulate(&["run", file.to_str().unwrap(), "--seed", seed_of(&file)]);
        assert!(output.status.success(), "{}: {}", file.display(), text(&output));
    }
}
