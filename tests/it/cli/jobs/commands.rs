//! What a job does with its command.

use std::fs;

use plimsoll_tests::cluster::until;
use serde_json::{Map, Value, json};

use super::{Folder, WATCH, set, wait_for_end_of};

#[test]
fn values_reach_the_command_as_text() {
    let (folder, node) = Folder::with_node();
    let (artifact, status) = ("a b; $(touch x) 'ü\"", "`touch x` *");
    set(&node, artifact, status);
    let script = r#"cat; printf "%s\n" "$PLIMSOLL_ARTIFACT_ID" "$PLIMSOLL_STATUS" "$PLIMSOLL_FRESHNESS" "$0" "$1""#;
    let printed =
        folder.succeed(&format!("plimsoll artifacts watch --existing --once -- sh -c '{script}' '$HOME' --once"));
    let (input, variables) = printed.split_once('\n').unwrap();
    assert_eq!(variables, format!("{artifact}\n{status}\ncurrent\n$HOME\n--once\n"));
    let input: Value = serde_json::from_str(input).unwrap();
    assert_eq!([&input["artifact_id"], &input["status"]], [artifact, status]);
    assert!(!folder.path("x").exists());
}

#[test]
fn a_command_need_not_read_an_input_that_is_larger_than_a_pipe() {
    let (folder, node) = Folder::with_node();
    for part in 0..4 {
        let value = |name| (format!("{part}-{name}"), json!("x".repeat(4_000)));
        let attributes = Map::from_iter((0..4).map(value));
        let post = json!({"artifact_id": "large", "transition_id": part.to_string(), "status": "approved", "attributes": attributes, "exceed_limits": true});
        assert_eq!(node.post(&post).status, 201);
    }
    let refs = Vec::from_iter((0..200).map(|number| plimsoll_tests::trace::pending(&format!("{number:0>64}"))));
    assert_eq!(node.post(&plimsoll_tests::trace::transition("large", "refs", "approved", &refs)).status, 201);
    let bytes = folder.succeed("plimsoll artifacts watch --existing --once -- wc -c");
    assert!(bytes.trim().parse::<usize>().unwrap() > 1 << 16, "{bytes}");
    assert_eq!(folder.once("--existing"), ["large"]);
}

#[test]
fn a_program_that_does_not_exist_is_refused_at_the_start() {
    let (folder, _node) = Folder::with_node();
    fs::write(folder.path("not-executable"), "").unwrap();
    for program in ["./typo", "./not-executable", "act", "'echo approved'", "./data"] {
        let refused = folder.run(&format!("{WATCH} -- {program}"));
        assert!(refused.code == 2 && refused.remarks.contains("no such program"), "{refused:?}");
    }
    assert!(!folder.path("job.state").exists());
}

#[test]
fn a_failed_run_is_repeated_with_its_key_only_while_its_entry_counts() {
    let (folder, node) = Folder::with_node();
    assert_eq!(folder.once(""), [""; 0]);
    let artifacts = ["repeated", "rejected", "restored", "approved-again"];
    for artifact in artifacts {
        fs::write(folder.path(&format!("{artifact}.fail")), "").unwrap();
        set(&node, artifact, "approved");
    }
    set(&node, "good", "approved");
    let failed = folder.run(&format!("{WATCH} --once -- ./act"));
    assert!(failed.code == 1 && failed.remarks.contains("repeated: the command has exited with 1"), "{failed:?}");
    assert_eq!(folder.runs().len(), 5);

    folder.succeed("rm *.fail");
    for (artifact, status) in artifacts.into_iter().zip(["approved", "rejected", "rejected", "rejected"]) {
        set(&node, artifact, status);
    }
    assert_eq!(folder.once(""), ["repeated"]);
    let rejection = &node.get("/projections/restored").json()["transition_id"];
    folder.succeed(&format!("plimsoll artifacts undo --transition {rejection} --yes"));
    set(&node, "approved-again", "approved");
    assert_eq!(folder.once(""), ["approved-again", "restored"]);
    let has_one_key = |artifact| folder.runs_of(artifact)[0].key == folder.runs_of(artifact)[1].key;
    assert_eq!(["repeated", "restored", "approved-again"].map(has_one_key), [true, true, false]);
    assert_eq!(folder.once(""), [""; 0]);
}

#[test]
fn a_command_that_hangs_holds_up_no_other_artifact_and_is_ended_with_its_children() {
    let (folder, node) = Folder::with_node();
    fs::write(folder.path("slow.hang"), "").unwrap();
    let job = folder.start(&format!("{WATCH} -- ./act"));
    set(&node, "slow", "approved");
    folder.wait_for_runs("slow", 1);
    for (artifact, status) in [("slow", "rejected"), ("slow", "approved"), ("quick", "approved")] {
        set(&node, artifact, status);
    }
    until("the other artifact is done", || folder.read("remarks").contains("quick: done"));
    let [only] = &folder.runs_of("slow")[..] else { panic!("two commands run for one artifact") };
    job.signal("TERM");
    assert_eq!(job.exit_code(), Some(0));
    wait_for_end_of(&only.process);

    let ended = folder.run(&format!("{WATCH} --once --run-timeout 2s -- sh -c 'trap \"exit 0\" TERM; ./act & wait'"));
    assert!(ended.code == 1 && ended.remarks.contains("slow: the command was ended after 2 s"), "{ended:?}");
    folder.runs_of("slow").iter().for_each(|run| wait_for_end_of(&run.process));
}

#[test]
fn commands_that_fail_slowly_leave_room_for_new_artifacts() {
    let (folder, node) = Folder::with_node();
    folder.succeed("touch a.fail b.fail c.fail");
    for artifact in ["a", "b", "c"] {
        set(&node, artifact, "approved");
    }
    assert_eq!(folder.run(&format!("{WATCH} --existing --once -- ./act")).code, 1);
    folder.succeed("touch a.hang b.hang c.hang");
    let _job = folder.start(&format!("{WATCH} --parallel 2 -- ./act"));
    until("a retry hangs", || folder.runs().len() > 3);
    set(&node, "new", "approved");
    folder.wait_for_runs("new", 1);
}

#[test]
fn a_command_that_ends_soon_after_a_signal_is_not_repeated() {
    let (folder, node) = Folder::with_node();
    assert_eq!(folder.once(""), [""; 0]);
    set(&node, "first", "approved");
    set(&node, "second", "approved");
    let stopped = folder.run(&format!("{WATCH} --once --parallel 1 -- sh -c './act; kill -s TERM $PPID; sleep 0.2'"));
    assert_eq!(stopped.code, 3, "{stopped:?}");
    assert_eq!(folder.once(""), ["second"]);
}

#[test]
fn a_job_that_is_killed_takes_its_command_along_even_if_that_has_begun_a_group() {
    for wrapper in ["env", "timeout 600"] {
        let (folder, node) = Folder::with_node();
        folder.succeed("touch spec.hang");
        let job = folder.start(&format!("{WATCH} -- {wrapper} sh -c 'cat > /dev/null; ./act; true'"));
        set(&node, "spec", "approved");
        let run = folder.wait_for_runs("spec", 1).remove(0);
        job.signal("KILL");
        wait_for_end_of(&run.process);
    }
}

#[test]
fn a_process_that_the_command_leaves_in_the_background_goes_on() {
    let (folder, node) = Folder::with_node();
    set(&node, "spec", "approved");
    folder.succeed("touch spec.hang");
    folder.succeed(&format!("{WATCH} --existing --once -- sh -c '(./act; touch finished) > /dev/null 2>&1 &'"));
    folder.succeed("rm spec.hang");
    until("it finishes", || folder.path("finished").exists());
}
