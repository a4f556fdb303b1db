//! Clusters in which nobody forgets the dead members, or forgets the wrong ones, and the way back to the previous release.

use plimsoll_tests::node::{Start, old_binary};

use super::*;

fn with_grace<const COUNT: usize>(mut all: [Machine; COUNT]) -> [Machine; COUNT] {
    for machine in &mut all {
        machine.set("replace_voter_after_s", 2);
    }
    all
}

fn run_with_token(machine: &Machine, line: &str) -> Run {
    let mut command = machine.command(line);
    command.env("PLIMSOLL_TOKEN", TOKEN);
    let run = finish(command, "");
    assert_eq!(run.code, 0, "{run:?}");
    run
}

fn until_all_vote(all: &[Machine]) {
    until("the living members vote", || {
        let voters = all[0].status()["ledger"]["voters"].as_array().unwrap().clone();
        voters.len() == all.len() && all.iter().all(|machine| voters.contains(&machine.status()["node_id"]))
    });
}

#[test]
fn files_survive_when_every_node_dies_in_turn_and_nobody_forgets_the_dead() {
    const FILES: usize = 20;
    let mut all: [Machine; 3] = form(with_grace(machines()));
    fs::create_dir(all[0].path("files")).unwrap();
    for number in 0..FILES {
        all[0].write(&format!("files/{number}"), &format!("file {number}"));
    }
    let pushed = run_with_token(&all[0], "--output json packages push files --producer ci --subject web").json();
    for victim in 0..all.len() {
        let other = (victim + 1) % all.len();
        all[victim].wipe();
        all[other].until_status_has(&["too few copies of 20 files"]);
        assert!(all[other].metrics().contains("\nplimsoll_files_short_of_copies 20\n"));
        all[victim].start();
        all[victim].until_ready();
        until_all_vote(&all);
        until("the new node has all files", || {
            has_line(&all[victim].read("log"), &["fetched missing copies", "20"])
                && all[other].status()["files_short_of_copies"] == 0
        });
        all[victim].write("log", "");
    }
    run_with_token(&all[0], &format!("packages pull {} pulled", pushed["id"].as_str().unwrap()));
    assert_eq!(fs::read_dir(all[0].path("pulled")).unwrap().count(), FILES);
}

#[test]
fn a_dead_member_does_not_keep_a_voter_from_leaving() {
    let mut all: [Machine; 3] = form(with_grace(machines()));
    all[0].wipe();
    all[0].start();
    all[0].until_ready();
    until_all_vote(&all);
    all[1].succeeds("cluster leave");
    all[2].write_ledger("after");
}

#[test]
fn a_node_that_has_removed_the_majority_is_reunited_with_it_and_no_write_is_lost() {
    let [mut tokyo, mut paris, mut lima] = form(only_projections(machines()));
    let removed = [paris.short_id(), lima.short_id()];
    tokyo.stop();
    paris.post("of-the-majority");
    paris.stop();
    lima.stop();
    tokyo.start();
    tokyo.until_ready_for_posts();
    tokyo.post("of-the-minority");
    for member in removed {
        assert_line(&tokyo.fails(&format!("cluster forget {member}")), &["reaches only 1 of", "--yes"]);
        tokyo.succeeds(&format!("cluster forget {member} --yes"));
    }

    paris.start();
    lima.start();
    for machine in [&tokyo, &paris, &lima] {
        machine.until_status_has(&["without losing a write", "--reunite"]);
    }
    paris.until_ready_for_posts();
    assert_replicates(&paris, &lima, "meanwhile");

    tokyo.stop();
    tokyo.try_start(|start| start.variable("PLIMSOLL_REUNITE", "true")).unwrap();
    for machine in [&tokyo, &paris, &lima] {
        machine.until_status_has(&["3 members", "all equal"]);
        assert!(["of-the-majority", "of-the-minority", "meanwhile"].iter().all(|artifact| machine.has(artifact)));
    }
}

/// With `PLIMSOLL_TEST_OLD_BINARY`, the previous release then refuses the data.
#[test]
fn status_says_that_the_way_back_is_closed_once_all_members_are_upgraded() {
    let [mut tokyo, _paris] = form(only_projections(machines()));
    run_with_token(&tokyo, "set spec draft");
    assert_line(&tokyo.succeeds("status"), &["the oldest release that can read the data is 0.3.0"]);
    assert_eq!(tokyo.status()["oldest_release"]["version"], "0.3.0");
    if let Some(previous) = old_binary() {
        tokyo.stop();
        let start = Start::of_program(&previous, &tokyo.path("data")).without_tokens();
        assert!(start.arguments(&["--config", text(&tokyo.path("plimsoll.toml"))]).start().is_err());
        tokyo.start();
    }
    tokyo.until_status_has(&["all equal"]);
}
