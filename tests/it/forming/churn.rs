//! Members that come and go: dead voters, `leave_on_stop`, and forgetting many at once.

use std::collections::BTreeSet;
use std::thread;

use super::*;

fn voters(machine: &Machine) -> Vec<Value> {
    machine.status()["ledger"]["voters"].as_array().unwrap().clone()
}

fn with_setting<const COUNT: usize>(setting: &'static str, value: impl Into<Value> + Copy) -> [Machine; COUNT] {
    let mut all = machines();
    for machine in &mut all {
        machine.set(setting, value);
    }
    form(all)
}

#[test]
fn a_dead_voter_is_replaced_in_its_region_and_can_then_be_forgotten_with_other_dead_members() {
    let mut all = Vec::from(with_setting::<6>("replace_voter_after_s", 2));
    let voter_regions = |all: &[Machine]| {
        let voters = voters(&all[0]);
        let voting = all.iter().filter(|machine| voters.contains(&machine.status()["node_id"]));
        BTreeSet::from_iter(voting.map(|machine| machine.region))
    };
    until("each region has a voter", || voter_regions(&all).len() == 3);
    all.iter().for_each(|machine| machine.until_status_has(&["6 members", "all equal"]));
    for round in 0..2 {
        let first_voters = voters(&all[0]);
        let has_neighbour = |machine: &Machine| all.iter().filter(|other| other.region == machine.region).count() == 2;
        let is_victim =
            |machine: &Machine| has_neighbour(machine) && first_voters.contains(&machine.status()["node_id"]);
        let victim = all.iter().position(is_victim).unwrap();
        all.remove(victim).kill();
        until("each region has a living voter", || voter_regions(&all).len() == 3 && voters(&all[0]).len() == 3);
        all[0].write_ledger(&format!("round-{round}"));
    }

    until("both count as down", || {
        has_line(&all[0].run("cluster forget --down-for 1s").remarks, &["2 members", "--yes"])
    });
    assert_line(&all[0].run("cluster forget --down-for 1h").remarks, &["no member has been down"]);
    assert_eq!(all[0].succeeds("cluster forget --down-for 1s --yes").lines().count(), 2);
    all.iter().for_each(|machine| machine.until_status_has(&["4 members", "all equal"]));
}

#[test]
fn voters_can_be_replaced_one_right_after_another_because_forget_waits_for_the_vote() {
    let mut all: [Machine; 4] = form(machines());
    for round in 0..2 {
        let asked = (round + 1) % 2;
        until("there are three voters", || voters(&all[asked]).len() == 3);
        let voters_before = voters(&all[asked]);
        let is_victim = |number: &usize| *number != asked && voters_before.contains(&all[*number].status()["node_id"]);
        let victim = (0..all.len()).rfind(is_victim).unwrap();
        let dead = all[victim].status()["node_id"].clone();
        all[victim].wipe();
        all[victim].start();
        until("it is forgotten", || all[asked].run(&format!("cluster forget {}", dead.as_str().unwrap())).code == 0);
        assert!(!voters(&all[asked]).contains(&dead));
        all[victim].until_ready();
    }
    all[0].write_ledger("after");
}

#[test]
fn a_node_in_the_minority_forgets_nobody() {
    let [tokyo, mut paris, mut lima] = form(only_projections(machines()));
    paris.kill();
    lima.kill();
    tokyo.until_status_has(&["with problems"]);
    assert_line(&tokyo.fails("cluster forget --down-for 1s --yes"), &["reaches only 1 of 3"]);
}

#[test]
fn a_node_that_leaves_on_stop_hands_over_its_writes_and_its_vote() {
    let [mut tokyo, paris, lima, kyoto] = with_setting("leave_on_stop", true);
    let node = tokyo.status()["node_id"].clone();
    tokyo.post("last-words");
    tokyo.stop();
    assert_line(&tokyo.read("log"), &["has left its cluster"]);
    for machine in [&paris, &lima, &kyoto] {
        machine.until_status_has(&["3 members", "all equal"]);
        assert!(machine.has("last-words"));
    }
    until("the others vote", || voters(&paris).len() == 3 && !voters(&paris).contains(&node));
    paris.write_ledger("spec");
}

#[test]
fn nodes_that_are_stopped_together_stay_members() {
    let mut all: [Machine; 3] = machines();
    for machine in &mut all {
        machine.set("leave_on_stop", true).set("shutdown_grace_s", 6);
    }
    let mut all = form(all);
    all[0].post("spec");
    thread::scope(|scope| {
        for machine in &mut all {
            scope.spawn(|| machine.stop());
        }
    });
    for machine in &mut all {
        assert_line(&machine.read("log"), &["stays a member"]);
        machine.start();
    }
    all.iter().for_each(|machine| machine.until_status_has(&["3 members", "all equal"]));
    assert!(all.iter().all(|machine| machine.has("spec")));
    all[0].write_ledger("spec");
}

#[test]
fn the_files_of_packages_survive_when_most_nodes_leave_together() {
    let mut all: [Machine; 6] = machines();
    for machine in &mut all {
        machine.set("leave_on_stop", true).set("blob_copies", 2);
    }
    let mut all = form(all);
    until("three members vote", || voters(&all[0]).len() == 3);
    let voters = voters(&all[0]);
    all.sort_by_key(|machine| !voters.contains(&machine.status()["node_id"]));
    let (staying, leaving) = all.split_at_mut(3);
    fs::create_dir(leaving[0].path("files")).unwrap();
    for number in 0..60 {
        leaving[0].write(&format!("files/{number}"), &number.to_string().repeat(70_000));
    }
    let run_with_token = |machine: &Machine, line: &str| {
        let mut command = machine.command(line);
        command.env("PLIMSOLL_TOKEN", TOKEN);
        let run = finish(command, "");
        assert_eq!(run.code, 0, "{run:?}");
        run
    };
    let pushed = run_with_token(&leaving[0], "--output json packages push files --producer ci --subject web").json();
    thread::scope(|scope| {
        for machine in leaving {
            scope.spawn(|| machine.stop());
        }
    });
    staying[0].until_status_has(&["3 members", "all equal"]);
    run_with_token(&staying[0], &format!("packages pull {} pulled", pushed["id"].as_str().unwrap()));
    assert_eq!(fs::read_dir(staying[0].path("pulled")).unwrap().count(), 60);
}
