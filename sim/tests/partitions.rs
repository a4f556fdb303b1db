//! A few seeds of the partition simulation, for `cargo test`. `cargo verify` runs the other faults and scenarios.

use std::process::Command;

use plimsoll_test_size::small_or_full;

/// Each region is cut off once, while clients post and read in all of them.
const SCENARIO: &str = r#"
name = "partitions"
lasting = "6s"
assert = ["no_lost_acks", "converges within 60s"]
region = [{ name = "eu" }, { name = "us" }, { name = "ap" }]
fault = [
    { at = "1s", until = "3s", cut = ["eu", "others"] },
    { at = "2s", until = "4s", cut = ["us", "others"] },
    { at = "4s", until = "5s", cut = ["ap", "others"] },
]
"#;

/// Returns how many runs have kept all invariants and assertions.
fn sound_runs(arguments: &[&str]) -> usize {
    let scenario = tempfile::NamedTempFile::with_suffix(".toml").expect("a file can be made");
    std::fs::write(&scenario, SCENARIO).expect("the file can be written");
    let mut simulator = Command::new(env!("CARGO_BIN_EXE_plimsoll-sim"));
    let output = simulator.arg("run").arg(scenario.path()).args(arguments).output().expect("the simulator starts");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).matches(": sound;").count()
}

#[test]
fn replicas_converge_after_partitions_and_keep_each_acknowledged_write() {
    let seeds = small_or_full(1, 3);
    assert_eq!(sound_runs(&["--seed", "1", "--seeds", &seeds.to_string()]), seeds);
}

#[test]
fn a_seed_replays_exactly() {
    assert_eq!(sound_runs(&["--seed", "4", "--twice"]), 1);
}
