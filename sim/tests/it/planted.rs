//! Bugs that are put back are found: each with a seed that finds it (`docs/internals/planted-bugs.md`). Another seed may be needed once
//! clients or faults are drawn otherwise.

use plimsoll_domain::planted::Bug;

use super::{simulate, text};

/// openraft looks for itself whether what was decided is still there, and panics where it is not.
const PANIC: &str = "its process died";

/// A bug, what finds it, and a promise that is broken then.
const FOUND: [(&str, &[&str], &str); 44] = [
    ("greater-stamp-kept", &["--seed", "1"], "forward"),
    ("ack-before-sync", &["--seed", "16"], "keep"),
    ("conflict-without-asking", &["--seed", "1"], "honest"),
    ("pending-over-resolved", &["--seed", "1"], "converge"),
    ("digest-left-out", &["--seed", "115"], "honest"),
    ("high-water-not-persisted", &["regressions/set-back-in-a-crash-13.toml", "--seed", "13"], "forward"),
    ("drift-bound-off", &["unnoticed-clock", "--seed", "1"], "fenced"),
    ("tombstone-collected-early", &["--seed", "99"], "gone"),
    ("bucket-skipped", &["--seed", "1"], "live"),
    ("batch-half-applied", &["--seed", "27"], "live"),
    ("relay-loses", &["--seed", "2"], "honest"),
    ("contains-too-early", &["--seed", "7"], "honest"),
    ("watermark-before-facts", &["unnoticed-clock", "--seed", "1"], "honest"),
    ("retired-comes-back", &["--seed", "18"], "converge"),
    ("fence-off", &["wrong-clock", "--seed", "1"], "fenced"),
    ("tenant-left-out", &["--seed", "2"], "private"),
    ("departed-uncounted", &["leaves", "--seed", "6"], "honest"),
    ("vote-unsynced", &["changing-leaders", "--seed", "36"], "linear"),
    ("log-unsynced", &["--seed", "170"], "linear"),
    ("decided-unsynced", &["--seed", "30"], PANIC),
    ("read-unconfirmed", &["changing-leaders", "--seed", "2"], "linear"),
    ("refusal-unconfirmed", &["changing-leaders", "--seed", "83"], "linear"),
    ("key-forgotten", &["changing-leaders", "--seed", "2"], "linear"),
    ("snapshot-cut-short", &["changing-leaders", "--seed", "10"], "live"),
    ("claimed-twice", &["changing-leaders", "--seed", "6"], "linear"),
    ("second-ledger", &["regressions/cut-before-the-ledger-1.toml", "--seed", "1"], "live"),
    ("blob-unsynced", &["packages", "--seed", "34"], "whole"),
    ("drop-overtakes", &["packages", "--seed", "23"], "whole"),
    ("held-once", &["packages", "--seed", "3"], "whole"),
    ("slot-leaked", &["validation", "--seed", "1"], "green"),
    ("late-result-taken", &["validation", "--seed", "1"], "green"),
    ("cancelled-is-green", &["validation", "--seed", "2"], "green"),
    ("green-moves-back", &["validation", "--seed", "5"], "green"),
    ("red-rebuilt", &["validation", "--seed", "2"], "green"),
    ("build-started-twice", &["validation", "--seed", "1"], "green"),
    ("backlog-in-memory", &["where", "--seed", "3"], "reported"),
    ("backlog-loses-time", &["where", "--seed", "4"], "reported"),
    ("left-out-is-green", &["validation", "--seed", "2"], "green"),
    ("arrival-wins", &["flapping-link", "--seed", "1"], "ordered"),
    ("callback-sets-status", &["flapping-link", "--seed", "1"], "ordered"),
    ("closed-too-early", &["flapping-link", "--seed", "1"], "followed"),
    ("step-unchecked", &["stepped-clocks", "--seed", "1"], "timely"),
    ("no-detour", &["missing-link", "--seed", "1"], "available"),
    ("slow-voter-lost", &["slow-syncs", "--seed", "2"], "available"),
];

#[test]
fn each_planted_bug_is_detected() {
    assert_eq!(FOUND.map(|(name, ..)| name.to_owned()), Bug::ALL.map(|bug| bug.to_string()));
    for (name, arguments, promise) in FOUND {
        let seconds: &[&str] = if arguments[0] == "--seed" { &["--seconds", "10"] } else { &[] };
        let run = |bug: &[&str]| simulate(&[&["run"], arguments, seconds, bug].concat());
        let found = run(&["--bug", name]);
        assert_eq!(found.status.code(), Some(1), "{name}: {}", text(&found));
        let told = if promise == PANIC { promise.to_owned() } else { format!("promise: {promise}: ") };
        assert!(text(&found).contains(&told), "{name}: {}", text(&found));
        assert!(run(&[]).status.success(), "{name} is what breaks it");
    }
}

/// Each scenario in `sim/regressions` still triggers the bug that it was kept for.
#[test]
fn a_regression_breaks_with_its_bug() {
    for (file, seed) in [("left-behind-a-cut", "7"), ("left-while-stalled", "81")] {
        let file = format!("{}/regressions/{file}-{seed}.toml", env!("CARGO_MANIFEST_DIR"));
        let found = simulate(&["run", &file, "--seed", seed, "--bug", "departed-uncounted"]);
        assert!(text(&found).contains("promise: honest: "), "{file}: {}", text(&found));
    }
}

#[test]
fn a_bug_that_does_not_exist_is_not_put_back() {
    let output = simulate(&["run", "--seconds", "1", "--bug", "none-such"]);
    assert!(!output.status.success() && text(&output).contains("none-such"), "{}", text(&output));
}
