//! `plimsoll cluster init` is the only way for empty nodes to become a cluster, and never starts a second one.

use std::thread;

use super::*;

/// The ids of the cluster and of the ledger.
fn ids(machine: &Machine) -> [Value; 2] {
    let status = machine.status();
    [status["cluster_id"].clone(), status["ledger"]["id"].clone()]
}

/// This has to hold as soon as `init` has returned.
#[track_caller]
fn assert_one_cluster(all: &[Machine]) {
    let expected = ids(&all[0]);
    assert!(expected.iter().all(Value::is_string), "{expected:?}");
    for machine in all {
        assert_eq!(ids(machine), expected, "{}", machine.region);
        let answer = machine.node().post(&transition(machine.region, machine.region, "draft", &[]));
        assert_eq!(answer.status, 201, "{answer:?}");
    }
    all.iter().for_each(|machine| machine.write_ledger(machine.region));
}

#[track_caller]
fn assert_waits(machine: &Machine) {
    assert!(!machine.is_ready());
    assert_eq!(machine.node().post(&transition("early", "early", "draft", &[])).status, 503);
    assert_eq!(machine.status()["ledger"]["id"], Value::Null);
}

/// Machines whose nodes have run alone, as after the installation of the Debian package, and now have the settings of a cluster.
fn after_running_alone<const COUNT: usize>(work: impl Fn(&Machine)) -> [Machine; COUNT] {
    let mut all = machines();
    for machine in &mut all {
        machine.unset("advertise").unset("seed").start();
        until("it has a ledger", || machine.status()["ledger"]["state"] == "ready");
        work(machine);
        machine.stop();
    }
    connect(&mut all);
    all
}

#[test]
fn an_empty_node_without_a_seed_starts_only_with_bootstrap() {
    let [mut tokyo] = machines();
    let refusal = tokyo.unset("seed").try_start(|start| start).unwrap_err();
    assert_line(&refusal, &["`seed`", "bootstrap = true"]);
    tokyo.set("bootstrap", true).start();
    tokyo.post("spec");
    tokyo.stop();
    tokyo.unset("bootstrap").start();
    until("the member serves again", || tokyo.has("spec"));
}

#[test]
fn a_silent_seed_is_named_and_nothing_changes() {
    let [mut tokyo, mut paris, mut lima] = machines();
    tokyo.start();
    paris.start();
    tokyo.until_status_has(&["plimsoll cluster init"]);
    assert_line(&tokyo.fails("cluster init"), &[&lima.peer, "refused"]);
    lima.start();
    until("the seed is connected", || lima.is_connected());
    let all = [tokyo, paris, lima];
    all.iter().for_each(assert_waits);
    assert_eq!(all[0].succeeds("cluster init"), "Started a cluster of 3 nodes in 3 regions: lima, paris, tokyo.\n");
    assert_one_cluster(&all);
}

#[test]
fn a_wiped_node_that_reaches_no_member_starts_no_second_cluster() {
    let [mut tokyo, mut paris] = form(only_projections(machines()));
    tokyo.post("spec");
    let before = ids(&tokyo);
    tokyo.kill();
    paris.wipe();
    paris.start();
    assert_line(&paris.fails("cluster init"), &[&tokyo.peer]);
    assert_waits(&paris);
    tokyo.start();
    until("it has joined again", || paris.has("spec"));
    assert_eq!(ids(&paris), before);
}

#[test]
fn a_node_that_is_its_own_only_seed_is_refused() {
    let [mut tokyo] = machines();
    tokyo.start();
    assert_line(&tokyo.fails("cluster init"), &["only seed"]);
    assert_waits(&tokyo);
}

#[test]
fn init_works_at_a_node_that_the_others_do_not_list() {
    let mut all = machines::<3>();
    connect(&mut all[1..]);
    let seed = all[1].peer.clone();
    all[0].set("seed", seed);
    assert_one_cluster(&form(all));
}

#[test]
fn calls_at_several_nodes_at_once_give_one_cluster() {
    let mut all = machines::<3>();
    all.iter_mut().for_each(Machine::start);
    thread::scope(|scope| {
        for machine in &all {
            scope.spawn(|| machine.succeeds("cluster init"));
        }
    });
    assert_one_cluster(&all);
}

#[test]
fn a_repeated_call_succeeds_after_a_restart_and_with_a_member_down() {
    let mut all = form(machines::<3>());
    let before = ids(&all[0]);
    assert_line(&all[0].succeeds("cluster init"), &["already", "3 nodes"]);
    all.iter_mut().for_each(Machine::kill);
    all[1..].iter_mut().for_each(Machine::start);
    for machine in &all[1..] {
        assert_line(&machine.succeeds("cluster init"), &["already", "3 nodes"]);
        assert_eq!(ids(machine), before);
    }
}

#[test]
fn a_call_that_a_crash_interrupts_can_be_repeated() {
    let moments: [fn(&Machine) -> bool; 2] = [Machine::is_ready, |machine| ids(machine)[1].is_string()];
    for has_come in moments {
        let mut all = machines::<3>();
        all.iter_mut().for_each(Machine::start);
        let call = Background::start(all[0].command("cluster init"));
        until("the call has changed a node", || all.iter().any(has_come));
        drop(call);
        all.iter_mut().for_each(Machine::kill);
        all.reverse();
        assert_one_cluster(&form(all));
    }
}

#[test]
fn empty_ledgers_yield_without_an_error() {
    let [tokyo, paris, mut lima] = after_running_alone(|_| {});
    let mut founders = [tokyo, paris];
    connect(&mut founders);
    let [tokyo, paris] = form(founders);
    let before = ids(&tokyo);
    assert_eq!(ids(&paris), before);
    lima.start();
    until("the third node has joined", || lima.is_ready() && ids(&lima) == before);
    for machine in [&tokyo, &paris, &lima] {
        machine.write_ledger(machine.region);
        assert_eq!(machine.read("log").lines().find(|line| line.contains("ERROR")), None);
    }
}

#[test]
fn the_others_join_the_one_node_that_brings_data() {
    let all = form(after_running_alone::<3>(|machine| {
        if machine.region == "lima" {
            machine.post("spec");
            machine.write_ledger("login");
        }
    }));
    assert_one_cluster(&all);
    for machine in &all {
        until("it has the data", || machine.has("spec") && machine.node().get("/directives/login").status == 200);
    }
}

fn assert_both_are_named(bring_data: fn(&Machine, &str), list: &str) {
    let mut all = after_running_alone::<2>(|machine| bring_data(machine, machine.region));
    all.iter_mut().for_each(Machine::start);
    let refusal = all[0].fails("cluster init");
    assert_line(&refusal, &["data"]);
    assert!(refusal.contains(&all[0].name()) || refusal.contains("this node"), "{refusal}");
    assert!(refusal.contains(&all[1].name()) || refusal.contains(&all[1].peer), "{refusal}");

    all.iter_mut().for_each(Machine::kill);
    for machine in &mut all {
        machine.unset("advertise").unset("seed").start();
        until("it still has its data", || machine.node().get(&format!("{list}/{}", machine.region)).status == 200);
    }
}

#[test]
fn two_nodes_that_bring_statuses_are_named() {
    assert_both_are_named(Machine::post, "/projections");
}

#[test]
fn two_nodes_that_bring_ledgers_are_named() {
    assert_both_are_named(Machine::write_ledger, "/directives");
}

#[test]
fn nodes_with_and_without_the_ledger_are_refused() {
    let [mut tokyo, mut paris] = machines();
    tokyo.start();
    paris.set("only", "projections").start();
    for machine in [&tokyo, &paris] {
        assert_line(&machine.fails("cluster init"), &[&paris.name(), "only"]);
        assert_waits(machine);
    }
}

#[test]
fn a_waiting_node_that_was_wiped_is_forgotten_by_a_prefix_of_its_id() {
    let [mut tokyo, mut paris] = machines();
    tokyo.start();
    paris.start();
    until("they have met", || tokyo.is_connected());
    let lost = paris.short_id();
    paris.wipe();
    paris.start();
    until("it is forgotten", || tokyo.run(&format!("cluster forget {lost}")).code == 0);
    assert_line(&tokyo.succeeds("cluster init"), &["Started a cluster of 2 nodes"]);
    assert_one_cluster(&[tokyo, paris]);
}

#[test]
fn a_lost_volume_fails_only_the_startup_probe_of_its_own_node() {
    let mut all = form(machines::<3>());
    let has_started = |machine: &Machine| machine.node().get("/startupz").status == 200;
    until("all have started", || all.iter().all(has_started));
    let lost = all[2].short_id();
    all[2].wipe();
    all[2].start();
    all[2].write_ledger("before");
    all.iter_mut().for_each(Machine::kill);
    all.iter_mut().for_each(Machine::start);
    let [tokyo, paris, lima] = &all;
    // Without a leader, the probe would pass for another reason.
    lima.write_ledger("after");
    until("the sound nodes have started", || has_started(tokyo) && has_started(paris));
    assert_line(&lima.node().get("/startupz").text, &["cluster forget", &lost]);
    until("the log has the reason", || has_line(&lima.read("log"), &["/startupz", &lost]));
    tokyo.succeeds(&format!("cluster forget {lost}"));
    until("the new node has started", || has_started(lima));
}
