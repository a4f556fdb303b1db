//! Each planted bug is found within a stated number of seeds, in a scenario that has its conditions (see [`Bug`]).

use plimsoll_domain::planted::Bug;

use super::{simulate, text};

/// Three regions and faults of any kind, for ten seconds.
const STANDARD: &str = "";

/// openraft panics if the log of a follower goes back.
const PANIC: &str = "its process died";

/// The seeds that run side by side before the search looks at their results.
const SEEDS_AT_ONCE: usize = 2;

/// A bug, its scenario, the most seeds that the search may take, and a promise that the bug breaks. The promise may be
/// followed by the first words of its message.
const SEARCHES: [(&str, &str, usize, &str); 67] = [
    ("greater-stamp-kept", STANDARD, 100, "forward"),
    ("ack-before-sync", "planted/power-cuts.toml", 40, "keep"),
    ("copy-counted-when-sent", "planted/lost-disk.toml", 10, "keep"),
    ("conflict-without-asking", STANDARD, 40, "honest"),
    ("pending-over-resolved", STANDARD, 40, "converge"),
    ("digest-left-out", "regressions/left-behind-a-cut-5.toml", 40, "honest"),
    ("high-water-not-persisted", "regressions/set-back-in-a-crash-5.toml", 100, "forward"),
    ("drift-bound-off", "unnoticed-clock", 40, "fenced"),
    ("tombstone-collected-early", STANDARD, 40, "gone"),
    ("bucket-skipped", STANDARD, 40, "live"),
    ("batch-half-applied", "planted/power-cuts.toml", 40, "converge"),
    ("relay-loses", STANDARD, 40, "honest"),
    ("contains-too-early", "planted/power-cuts.toml", 40, "honest"),
    ("watermark-before-facts", "unnoticed-clock", 40, "honest"),
    ("retired-comes-back", STANDARD, 40, "converge"),
    ("fence-off", "wrong-clock", 40, "fenced"),
    ("tenant-left-out", STANDARD, 40, "private"),
    ("departed-uncounted", "leaves", 100, "honest"),
    ("vote-unsynced", "planted/power-cuts.toml", 100, "linear"),
    ("log-unsynced", "planted/power-cuts.toml", 40, "linear"),
    ("decided-unsynced", "planted/lost-leader.toml", 60, "live"),
    ("read-unconfirmed", "changing-leaders", 40, "linear"),
    ("refusal-unconfirmed", "planted/deposed-leader.toml", 100, "linear"),
    ("key-forgotten", "changing-leaders", 40, "linear"),
    ("snapshot-cut-short", "changing-leaders", 100, "live"),
    ("claimed-twice", "changing-leaders", 100, "linear"),
    ("second-ledger", "regressions/cut-before-the-ledger-1.toml", 40, "live"),
    ("blob-unsynced", "planted/blackouts.toml", 40, "whole"),
    ("drop-overtakes", "packages", 100, "whole"),
    ("held-once", "packages", 40, "whole"),
    ("slot-leaked", "validation", 40, "green"),
    ("late-result-taken", "validation", 40, "green"),
    ("cancelled-is-green", "validation", 40, "green"),
    ("green-moves-back", "validation", 40, "green"),
    ("red-rebuilt", "validation", 40, "green"),
    ("build-started-twice", "validation", 40, "green"),
    ("backlog-in-memory", "where", 40, "reported"),
    ("backlog-loses-time", "where", 40, "reported"),
    ("left-out-is-green", "validation", 40, "green"),
    ("arrival-wins", "flapping-link", 40, "ordered"),
    ("callback-sets-status", "flapping-link", 40, "ordered"),
    ("attributes-as-whole", "flapping-link", 10, "ordered"),
    ("closed-too-early", "flapping-link", 40, "followed"),
    ("step-unchecked", "stepped-clocks", 40, "timely"),
    ("no-detour", "missing-link", 40, "available"),
    ("slow-voter-lost", "slow-syncs", 40, "available"),
    ("refusal-overtaken", "late-bytes", 100, "refused"),
    ("rollback-unnoticed", "old-copies", 60, PANIC),
    ("dead-voter-chosen", "planted/dead-voter.toml", 40, "ready"),
    ("vote-leaves-region", "planted/lost-region.toml", 10, "spread"),
    ("corrections-ignored", "regressions/corrected-clocks-1.toml", 40, "timely"),
    ("single-peer-fences", "regressions/slow-peer-1.toml", 40, "fenced"),
    ("late-pre-vote", "regressions/silent-leader-2.toml", 40, "available"),
    ("silent-seed-ignored", "init-after-wipe", 10, "single"),
    ("revocation-in-memory", "revocations", 10, "revoked"),
    ("deletion-skipped", STANDARD, 40, "followed: missed deletion"),
    ("erased-comes-back", "repairs", 10, "erased: value came back"),
    ("mark-purged", "repairs", 10, "undone: mark lost"),
    ("dead-member-counts", "untended", 10, "untended"),
    ("departure-dropped", "untended", 10, "followed: missed change"),
    ("late-status-keeps-age", "flapping-link", 10, "merged"),
    ("undo-covers-other-deletions", "planted/two-deletions.toml", 10, "deleted: wrong deletion"),
    ("remainder-loses-erasures", "purged-repairs", 10, "erased: value came back"),
    ("purge-keeps-values", "repairs", 10, "purged: never purged"),
    ("index-keeps-old-status", STANDARD, 40, "listed"),
    ("conflict-overlooked", "planted/split-decisions.toml", 10, "lost: not reported"),
    ("conflict-invented", "planted/split-decisions.toml", 10, "lost: false report"),
];

fn run(scenario: &str, seed: usize, more: &[&str]) -> String {
    let scenario: &[&str] = if scenario == STANDARD { &["--seconds", "10"] } else { &[scenario] };
    text(&simulate(&[&["run"], scenario, &["--seed", &seed.to_string()], more].concat()))
}

/// Returns the first seed from 1 on in which the bug breaks the promise. Without the bug that seed has to be sound.
fn search(bug: &str, scenario: &str, seeds_max: usize, promise: &str) -> Option<usize> {
    let told = if promise == PANIC { promise.to_owned() } else { format!("promise: {promise}: ") };
    let finds = |seed: usize| run(scenario, seed, &["--bug", bug]).contains(&told);
    let found = (1..=seeds_max).step_by(SEEDS_AT_ONCE).find_map(|first| {
        std::thread::scope(|scope| {
            let runs =
                Vec::from_iter((first..first + SEEDS_AT_ONCE).map(|seed| (seed, scope.spawn(move || finds(seed)))));
            runs.into_iter().find_map(|(seed, run)| run.join().expect("the simulator can be run").then_some(seed))
        })
    })?;
    let without = run(scenario, found, &[]);
    assert!(without.contains("1 sound, 0 broken, 0 failed"), "not only {bug} breaks seed {found}: {without}");
    Some(found)
}

#[test]
fn each_planted_bug_is_found_within_its_number_of_seeds() {
    assert_eq!(SEARCHES.map(|(bug, ..)| bug.to_owned()), Bug::ALL.map(|bug| bug.to_string()));
    let mut missed = Vec::new();
    for (bug, scenario, seeds_max, promise) in SEARCHES {
        match search(bug, scenario, seeds_max, promise) {
            Some(seed) => println!("{bug}: seed {seed} of {seeds_max}"),
            None => missed.push(bug),
        }
    }
    assert_eq!(missed, [""; 0], "give these a scenario that has their conditions more often");
}

/// These scenarios in `sim/regressions` still have the conditions of the bug that they were kept for.
#[test]
fn a_regression_breaks_with_its_bug() {
    for (name, seed, bug, promise) in [
        ("left-behind-a-cut", 5, "departed-uncounted", "honest"),
        ("left-while-stalled", 2, "departed-uncounted", "honest"),
        ("set-back-in-a-crash", 5, "high-water-not-persisted", "forward"),
        ("cut-before-the-ledger", 1, "second-ledger", "live"),
        ("corrected-clocks", 1, "corrections-ignored", "timely"),
        ("slow-peer", 1, "single-peer-fences", "fenced"),
        ("silent-leader", 2, "late-pre-vote", "available"),
    ] {
        let file = format!("regressions/{name}-{seed}.toml");
        let output = run(&file, seed, &["--bug", bug]);
        let violation = format!("promise: {promise}: ");
        assert!(output.contains(&violation), "rename {file} to a seed that triggers the bug: {output}");
    }
}

#[test]
fn a_bug_that_does_not_exist_is_not_put_back() {
    let output = simulate(&["run", "--seconds", "1", "--bug", "none-such"]);
    assert!(!output.status.success() && text(&output).contains("none-such"), "{}", text(&output));
}
