//! Runs of fixed seeds.

use super::{simulate, text};

/// The trace of the first seed of a scenario, which has to be sound.
fn trace_of(scenario: &str) -> String {
    let folder = tempfile::TempDir::new().expect("a folder can be made");
    let trace = folder.path().join("trace").display().to_string();
    let output = simulate(&["run", scenario, "--trace", &trace]);
    assert!(output.status.success(), "{}", text(&output));
    std::fs::read_to_string(trace).expect("the run has written its trace")
}

/// Under all kinds of faults.
#[test]
fn invariants_hold_under_random_faults() {
    let output = simulate(&["run", "--seed", "1", "--seeds", "4", "--seconds", "8"]);
    assert!(output.status.success(), "{}", text(&output));
    assert_eq!(text(&output).matches(": sound;").count(), 4, "{}", text(&output));
}

/// Byte for byte, messages between hosts included.
#[test]
fn the_same_seed_gives_an_identical_run() {
    let output = simulate(&["run", "--seed", "1", "--seeds", "2", "--seconds", "5", "--twice"]);
    assert!(output.status.success(), "{}", text(&output));
}

#[test]
fn the_same_seed_gives_an_identical_run_with_validation_queues() {
    let folder = tempfile::TempDir::new().unwrap();
    let [file, trace] = ["queues.toml", "trace"].map(|name| folder.path().join(name).display().to_string());
    let scenario = "name = 'queues'\nlasting = '9s'\nregion = [{ name = 'eu', nodes = 3 }]\nnode.validation = {}\n\
                    workload = { posts = 0, reads = 0, watches = 0, directives = 0 }";
    std::fs::write(&file, scenario).unwrap();
    let output = simulate(&["run", &file, "--twice", "--trace", &trace]);
    assert!(output.status.success(), "{}", text(&output));
    let trace = std::fs::read_to_string(trace).unwrap();
    for queue in ["ci/main", "workers/main"] {
        assert!(trace.contains(&format!("a build reports queue={queue:?}")), "{queue} has built nothing");
    }
}

#[test]
fn after_a_partition_all_nodes_agree_on_where_each_change_is() {
    let folder = tempfile::TempDir::new().unwrap();
    let trace = folder.path().join("trace").display().to_string();
    let mut missing = vec!["asked_for", "tracked", "merged", "validated", "packaged", "running"];
    // Any change of the node's timing gives a seed another run, and some runs package nothing.
    for seed in ["4", "5"] {
        let output = simulate(&["run", "where", "--seed", seed, "--trace", &trace]);
        assert!(output.status.success(), "{}", text(&output));
        let trace = std::fs::read_to_string(&trace).unwrap();
        let compared: String = trace.lines().filter(|line| line.contains("where a pull request is")).collect();
        missing.retain(|kind| !compared.contains(&format!("kind: {kind:?}")));
        if missing.is_empty() {
            return;
        }
    }
    panic!("no answer has the steps {missing:?}");
}

/// A simulated node of the previous version can read all facts, so no invariant would notice that they get the new format too early.
#[test]
fn conflicts_are_recorded_and_reported_once_the_last_member_is_upgraded() {
    let trace = trace_of("rolling-upgrade");
    let (before, after) = trace.rsplit_once("n1 speaks all versions").unwrap();
    assert!(before.contains("is_recorded=false"), "no decision was made before the upgrade");
    for event in ["the store has the newest format", "is_recorded=true", "reports lost decisions"] {
        assert_eq!([before, after].map(|part| part.contains(event)), [false, true], "{event}");
    }
}

/// The invariant *lost* would also hold if no decision were lost, or if the judge left them all undecided.
#[test]
fn partitions_leave_lost_decisions_that_are_judged() {
    let trace = trace_of("planted/split-decisions.toml");
    let line = trace.lines().find(|line| line.contains("judged the reports of lost decisions")).unwrap();
    let count = |name: &str| line.split(' ').find_map(|word| word.strip_prefix(name)?.parse::<u32>().ok()).unwrap();
    assert!(count("sampled=") >= 10 && count("lost=") >= 3 && count("undecided=") < count("lost="), "{line}");
}

/// The invariants would also hold if all repairs were refused.
#[test]
fn repairs_are_acknowledged_and_keep_the_invariants() {
    let trace = trace_of("repairs");
    let outcomes = Vec::from_iter(trace.lines().filter(|line| line.contains("was told of the repair")));
    let acknowledged = outcomes.iter().filter(|line| line.contains("Stands")).count();
    assert!(acknowledged > 40, "{acknowledged} of {}", outcomes.len());
    for event in ["one transition id for two artifacts", "purged deleted artifacts", "answer=\"restored\""] {
        assert!(trace.contains(event), "the run has no line with {event:?}");
    }
}

#[test]
fn different_seeds_give_different_runs() {
    let runs = ["1", "2"].map(|seed| text(&simulate(&["run", "--seed", seed, "--seconds", "2"])));
    assert_ne!(runs[0].lines().next(), runs[1].lines().next());
}

#[test]
fn an_invalid_node_count_is_refused_with_the_allowed_range() {
    let output = simulate(&["run", "--nodes", "1"]);
    assert!(!output.status.success() && text(&output).contains("2..=100"), "{}", text(&output));
}
