//! Runs of fixed seeds.

use super::{simulate, text};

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

/// A simulated node of the previous version can parse all positions, so no invariant would notice that they are bound too early.
#[test]
fn positions_are_bound_once_the_last_member_is_upgraded() {
    let folder = tempfile::TempDir::new().unwrap();
    let [file, trace] = ["upgrade.toml", "trace"].map(|name| folder.path().join(name).display().to_string());
    let scenario = "name = 'upgrade'\nlasting = '12s'\nregion = [{ name = 'eu', nodes = 3 }]\n\
                    links.within.latency = '10ms'\nworkload = { reads = 0, directives = 0 }\n\
                    [[fault]]\nat = '0s'\nversion = 'n3'\nnewest = 'previous'\n\
                    [[fault]]\nat = '5s'\nrolling = 'n3'\nevery = '1s'\nnewest = 'all'";
    std::fs::write(&file, scenario).unwrap();
    let output = simulate(&["run", &file, "--trace", &trace]);
    assert!(output.status.success(), "{}", text(&output));
    let trace = std::fs::read_to_string(trace).unwrap();
    let (before, after) = trace.split_once("n3 speaks all versions").unwrap();
    let is_last_position_bound = |part: &str| {
        let read = part.lines().rfind(|line| line.contains("the follower reads")).unwrap();
        read.split_once("position=\"").unwrap().1.split('"').next().unwrap().contains('.')
    };
    assert_eq!([before, after].map(is_last_position_bound), [false, true]);
}

/// A simulated node of the previous version can merge such a post, so no invariant would notice that it is accepted too early.
#[test]
fn a_post_without_a_status_opens_a_ref_once_the_last_member_is_upgraded() {
    let folder = tempfile::TempDir::new().unwrap();
    let trace = folder.path().join("trace").display().to_string();
    let output = simulate(&["run", "rolling-upgrade", "--trace", &trace]);
    assert!(output.status.success(), "{}", text(&output));
    let trace = std::fs::read_to_string(trace).unwrap();
    let id_in = |line: &str| line.split(' ').find(|word| word.starts_with("id=")).map(str::to_owned);
    let ids_with = |word: &str| Vec::from_iter(trace.lines().filter(|line| line.contains(word)).filter_map(id_in));
    // An id can have two contents. A post that also resolves its ref needs no upgrade.
    let others = [ids_with("\"status\""), ids_with("\"resolved\"")].concat();
    let mut openings = ids_with("\"pending\"");
    openings.retain(|id| !others.contains(id));
    let has_outcome = |part: &str, outcome: &str| {
        let told = part.lines().filter(|line| line.contains("was told") && line.contains(outcome));
        told.filter_map(id_in).any(|id| openings.contains(&id))
    };
    let (before, after) = trace.rsplit_once("n1 speaks all versions").unwrap();
    assert!(has_outcome(before, "503 upgrade-needed") && !has_outcome(before, "Stands"));
    assert!(has_outcome(after, "Stands"));
}

/// The invariants would also hold if all repairs were refused.
#[test]
fn repairs_are_acknowledged_and_keep_the_invariants() {
    let folder = tempfile::TempDir::new().unwrap();
    let trace = folder.path().join("trace").display().to_string();
    let output = simulate(&["run", "repairs", "--trace", &trace]);
    assert!(output.status.success(), "{}", text(&output));
    let trace = std::fs::read_to_string(trace).unwrap();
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
