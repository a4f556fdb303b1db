//! A revocation is final, and works when little else does.

use std::time::Duration;

use plimsoll_tests::clock::Clock;
use plimsoll_tests::cluster::BOUND;
use plimsoll_tests::machine::not_run;
use plimsoll_tests::slow_network::SlowNetwork;

use super::*;

const RESERVE_MIB_MAX: u64 = 1 << 20;

#[test]
fn tokens_are_used_created_and_revoked_on_both_sides_of_a_partition() {
    let mut network = SlowNetwork::new(Duration::ZERO);
    let mut all = machines();
    for (site, machine) in (0..).zip(&mut all) {
        machine.set("peer_listen", machine.peer.clone());
        machine.peer = network.add_site(site, &machine.peer);
    }
    connect(&mut all);
    let [tokyo, mut paris] = form(all);
    let [kept, leaked] = ["kept", "leaked"].map(|name| tokyo.create_token(name));
    paris.until_accepted(&kept);
    paris.until_accepted(&leaked);

    network.cut_off(0);
    network.cut_off(1);
    for (here, there) in [(&tokyo, &paris), (&paris, &tokyo)] {
        assert_eq!(here.answer_to(&leaked), 200);
        let revocation = here.run("tokens revoke leaked");
        assert_eq!(revocation.code, 3, "{revocation:?}");
        assert_line(&revocation.remarks, &[&there.name()]);
        assert_eq!(here.answer_to(&leaked), 401);
    }
    let creation = paris.run("tokens create late --tenant acme --scope read");
    assert_eq!(creation.code, 0, "{creation:?}");
    assert_line(&creation.remarks, &[&tokyo.name()]);
    let late = creation.answers.trim();
    paris.restart();
    assert_eq!([&kept, late, &leaked].map(|secret| paris.answer_to(secret)), [200, 200, 401]);

    network.heal();
    tokyo.until_accepted(late);
    tokyo.revoke("leaked");
    assert_eq!([&tokyo, &paris].map(|machine| machine.answer_to(&leaked)), [401; 2]);
}

#[test]
fn a_token_is_rotated_under_its_name() {
    let mut tokyo = single();
    tokyo.start();
    let older = tokyo.run("--output json tokens create ci --tenant acme --scope read").json();
    let newer = tokyo.create_token("ci --rotate");
    let answers = || [older["secret"].as_str().unwrap(), &newer].map(|secret| tokyo.answer_to(secret));
    let id = older["token"]["id"].as_str().unwrap();
    assert_line(&tokyo.fails("tokens revoke ci"), &["several", id]);
    assert_eq!(answers(), [200, 200]);
    tokyo.revoke(&id[..8]);
    assert_eq!(answers(), [401, 200]);
}

/// The token has to be the only one with the scope `metrics`.
fn assert_access_ends(machine: &mut Machine, secret: &str, end: impl FnOnce()) {
    machine.until_accepted(secret);
    let cookie = machine.sign_in(secret);
    let answers = |machine: &Machine| {
        [machine.browse(&cookie, "/console"), machine.get_with(secret, "/metrics"), machine.browse("", "/metrics")]
            .map(|answer| answer.status)
    };
    let streams = ["/projections/changes", "/events"].map(|path| {
        let request = ureq::get(format!("{}{path}", machine.node().url)).config().timeout_global(Some(BOUND)).build();
        request
            .header("accept", "text/event-stream")
            .header("authorization", format!("Bearer {secret}"))
            .call()
            .unwrap()
    });
    assert_eq!(answers(machine), [200, 200, 401]);
    end();
    for mut stream in streams {
        assert_eq!(stream.body().mime_type(), Some("text/event-stream"));
        assert!(!matches!(stream.body_mut().read_to_string(), Err(ureq::Error::Timeout(_))), "a stream stays open");
    }
    assert_eq!(answers(machine), [401; 3]);
    machine.restart();
    machine.until_ready();
    assert_eq!(answers(machine), [401; 3]);
}

#[test]
fn a_revocation_ends_streams_and_sessions_at_another_node_and_leaves_the_metrics_closed() {
    let [tokyo, mut paris] = form(machines());
    let secret = tokyo.create_token("leaked --scope metrics");
    assert_access_ends(&mut paris, &secret, || tokyo.revoke("leaked"));
}

#[test]
fn expiry_ends_streams_and_sessions_and_leaves_the_metrics_closed() {
    let mut tokyo = single();
    tokyo.start();
    tokyo.write_ledger("login");
    let secret = tokyo.create_token("brief --scope metrics --expires 15s");
    assert_access_ends(&mut tokyo, &secret, || {});
}

#[test]
fn a_revocation_is_stored_with_a_full_disk_and_under_a_clock_fence() {
    let disk = rustix::fs::statvfs(std::env::temp_dir()).unwrap();
    if (disk.f_bavail * disk.f_frsize) >> 20 >= RESERVE_MIB_MAX {
        return not_run("a revocation with a full disk", "the disk has more free space than a node can reserve");
    }
    let mut all = form(only_projections(machines()));
    let secrets = ["first", "second"].map(|name| all[0].create_token(name));
    let [_, paris, lima] = &mut all;
    for secret in &secrets {
        paris.until_accepted(secret);
        lima.until_accepted(secret);
    }
    paris.set("reserve_mib", RESERVE_MIB_MAX).restart();
    let clock = Clock::new(&lima.path("clock"));
    clock.set(-60_000);
    lima.kill();
    lima.try_start(|start| clock.given_to(start)).unwrap();
    until("the clock is fenced", || lima.status()["state"] == "clock_fenced");
    until("the disk is full", || paris.node().post(&transition("spec", "1", "draft", &[])).status == 507);
    paris.revoke("first");
    lima.revoke("second");

    // Each starts alone, so it has only its own disk to go by.
    all.iter_mut().for_each(Machine::kill);
    for machine in &mut all {
        machine.start();
        assert_eq!(secrets.each_ref().map(|secret| machine.answer_to(secret)), [401; 2], "{}", machine.region);
        machine.kill();
    }
}
