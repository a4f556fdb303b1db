//! All that a node does at once, while one node after another is struck. With `PLIMSOLL_TEST_MINUTES=60` it is the soak test,
//! which has two nodes in each region.

use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::disk::Disk;
use plimsoll_tests::history::History;
use plimsoll_tests::machine::{memory_mib, rounds, soak_time};
use plimsoll_tests::node::Client;
use serde_json::Value;

use super::builds::Builds;
use super::contention::Contention;
use super::ledger::{Written, all_vote, disks, form, leader, lose_power};
use super::lists::Lists;
use super::load::{Load, PAUSE, paced, under_load};
use super::mistakes::Mistakes;
use super::pushes::{self, Pushes};
use super::reports::Reports;
use super::tickets::Tickets;
use super::{backups, cluster, comes_to_rest, engine_damage};

/// Nodes get these in turn, so that nodes 1 and 4 are neighbours.
const REGIONS: [&str; 3] = ["eu", "us", "ap"];

/// Room for what an hour brings.
const DISK_MEBIBYTES: u64 = 6_000;

/// What is filled byte by byte: the rest is taken at once.
const SHORT_MEBIBYTES: u64 = 32;

/// The node whose disk changes bits of files while others are struck: the others have good copies, whatever happens to one of them.
const DAMAGED: u8 = 2;

/// The node that a soak test never restarts, so that a leak would add up.
const SURVIVOR: u8 = 3;

/// By how much its memory may grow from the third quarter of a soak test to the last. Its caches fill in the first half.
const GROWTH_MAX: f64 = 1.15;

/// A wrong time zone, and ten times what nodes tolerate.
const CLOCK_JUMPS_MS: [i64; 2] = [7_200_000, 5_000];

/// What happens to a node, in turn.
#[derive(Debug, Clone, Copy)]
enum Blow {
    FullDisk,
    PowerCut,
    Kill,
    Cut,
    /// Always at the node [`DAMAGED`].
    EngineDamage,
    ClockJump(i64),
}

/// Their number is odd, so that a blow alternates between the leader and a follower.
const BLOWS: [Blow; 9] = [
    Blow::FullDisk,
    Blow::PowerCut,
    Blow::EngineDamage,
    Blow::ClockJump(CLOCK_JUMPS_MS[0]),
    Blow::Kill,
    Blow::Cut,
    Blow::ClockJump(-CLOCK_JUMPS_MS[1]),
    Blow::ClockJump(-CLOCK_JUMPS_MS[0]),
    Blow::ClockJump(CLOCK_JUMPS_MS[1]),
];

impl Blow {
    /// Every second pair of rounds cuts off the node's whole region.
    fn strike(self, cluster: &Cluster, number: u8, disk: &Disk, round: u32) {
        match self {
            Self::FullDisk => {
                disk.fill_but(SHORT_MEBIBYTES);
                disk.fill();
            }
            Self::PowerCut => lose_power(cluster, number, disk),
            Self::Kill => cluster.kill(number),
            Self::Cut if round % 4 < 2 => {
                let is_in_region = |other: &u8| usize::from(other.abs_diff(number)).is_multiple_of(REGIONS.len());
                cluster.network.cut_off(&Vec::from_iter(cluster.numbers().filter(is_in_region)));
            }
            Self::Cut => cluster.network.cut_off(&[number]),
            Self::EngineDamage => engine_damage::strike(cluster, number),
            Self::ClockJump(ahead_ms) => cluster.clock(number).set(ahead_ms),
        }
    }

    fn mend(self, cluster: &Cluster, number: u8, disk: &Disk) {
        match self {
            Self::FullDisk => {
                disk.make_room();
                let readiness = || cluster.network.as_client(|| cluster.client(number, BOUND).get("/readyz"));
                until("the store is open again", || readiness().is_ok_and(|answer| answer.json()["ready"] == true));
            }
            Self::PowerCut | Self::Kill => cluster.start(number),
            Self::Cut => cluster.network.mend(),
            Self::EngineDamage => engine_damage::repair(cluster, number),
            Self::ClockJump(_) => cluster.clock(number).set(0),
        }
    }
}

/// Strikes one node in each round. Returns the memory of the survivor after each, in MiB.
fn strike_in_turn(cluster: &Cluster, disks: &[&Disk], load: &Load<'_>, written: &Written, pushes: &Pushes) -> Vec<f64> {
    let begun = Instant::now();
    let goes_on = |round: &u32| soak_time().map_or(*round < rounds(), |time| begun.elapsed() < time);
    let mut memory = Vec::new();
    for (round, blow) in (0..).take_while(goes_on).zip(BLOWS.into_iter().cycle()) {
        let leader = leader(cluster);
        let followers = cluster.numbers().cycle().skip(leader.into()).filter(|number| *number != leader);
        let follower = followers.zip(0..=round / 2).last().unwrap().0;
        let struck = if round.is_multiple_of(2) { leader } else { follower };
        let is_spared = soak_time().is_some() && struck == SURVIVOR && matches!(blow, Blow::PowerCut | Blow::Kill);
        let struck = if is_spared { struck % 3 + 1 } else { struck };
        let struck = if matches!(blow, Blow::EngineDamage) { DAMAGED } else { struck };
        let disk = disks[usize::from(struck) - 1];
        pushes.damage(cluster, DAMAGED);
        Builds::damage_mirror(cluster, leader);
        println!("{:.0?}: {blow:?} at node {struck}; node {leader} leads; {:.0?} MiB", begun.elapsed(), memory.last());
        blow.strike(cluster, struck, disk, round);
        written.more(10);
        load.more(cluster.numbers().filter(|number| *number != struck), 20);
        if soak_time().is_some() {
            // Some faults outlast a lease, and the time that the others need to notice them.
            thread::sleep(round % 5 * Duration::from_secs(4));
        }
        blow.mend(cluster, struck, disk);
        all_vote(cluster);
        assert!(engine_damage::reporting_nodes(cluster).is_empty(), "a sound node reports damage after {blow:?}");
        pushes.check_served(cluster, DAMAGED);
        load.more(cluster.numbers(), 20);
        memory.push(memory_mib(cluster.process_id(SURVIVOR), "RssAnon"));
    }
    memory
}

/// What a node says of the latest pull requests and of some older ones, without the age of the answers.
fn whereabouts(node: &Client, pull_requests: usize) -> Vec<(u16, [Value; 3])> {
    let asked = (1..=pull_requests).filter(|number| number % 20 == 1 || number + 10 > pull_requests);
    let answers = asked.map(|number| node.get(&format!("/where?of=acme/web%23{number}")).unwrap());
    answers
        .map(|answer| (answer.status, ["title", "steps", "waiting_for"].map(|field| answer.json()[field].take())))
        .collect()
}

/// All nodes give the same answers, and so does one that is restored from the last backup.
fn check_answers(cluster: &Cluster, settings: &[&str], pull_requests: usize) {
    let at = |number| cluster.network.as_client(|| whereabouts(&cluster.client(number, BOUND), pull_requests));
    until("all nodes know where the changes are, and agree", || {
        let answers = cluster.at_each(at);
        answers[0][0].0 == 200 && answers.iter().all(|answer| *answer == answers[0])
    });
    let restored = backups::restore_last(cluster, settings);
    until("the restored node agrees", || whereabouts(&Client::new(&restored.url, BOUND), pull_requests) == at(1));
    assert_eq!(restored.get("/cluster").json()["digest"], cluster.status(1)["digest"]);
}

fn check_memory(samples: &[f64]) {
    let mean = |quarter: &[f64]| quarter.iter().sum::<f64>() / quarter.len() as f64;
    let quarters: Vec<f64> = samples.chunks(samples.len().div_ceil(4)).map(mean).collect();
    println!("memory of node {SURVIVOR} in each quarter, MiB: {quarters:.0?}");
    assert!(matches!(quarters[..], [.., third, last] if last <= third * GROWTH_MAX), "the memory has grown");
}

#[test]
fn both_planes_keep_working_under_rolling_faults() {
    let test = "both planes under load";
    let builds = Builds::new(Reports::queue);
    let settings = [&pushes::SETTINGS[..], &builds.settings(), &["--cache-mib", "8"]].concat();
    let regions = REGIONS.repeat(if soak_time().is_some() { 2 } else { 1 });
    let Some(cluster) = cluster(test, &regions, &settings) else { return };
    let Some(disks) = disks(test, &cluster, DISK_MEBIBYTES) else { return };
    cluster.numbers().for_each(|number| cluster.clock(number).set(0));
    cluster.start_all();
    form(&cluster);

    let (written, pushes) = (Written::at_intervals(paced(PAUSE)), Pushes::default());
    let (history, contention) = (History::default(), Contention::default());
    let (mut reports, mut memory, mut backups) = (Reports::default(), Vec::new(), 0);
    let (mut mistakes, mut tickets, mut views) = (Mistakes::default(), Tickets::new(&cluster, &history), 0);
    let strike = |load: &Load<'_>| memory = strike_in_turn(&cluster, &disks, load, &written, &pushes);
    let with_posts = || contention.meanwhile(&cluster, || under_load(&cluster, &history, "load", strike));
    let with_repairs = || mistakes.meanwhile(&cluster, &history, with_posts);
    let with_readers = || views = Lists::meanwhile(&cluster, || tickets.meanwhile(with_repairs));
    let with_ledger = || written.meanwhile(&cluster, || pushes.meanwhile(&cluster, with_readers));
    let with_backups = || backups = backups::meanwhile(&cluster, with_ledger);
    let pull_requests = builds.meanwhile(&cluster, || reports.meanwhile(&cluster, &builds.trunk, with_backups));

    let (faults, facts, events) = (memory.len(), cluster.facts(1), &cluster.status(1)["ledger"]["applied"]);
    println!("{faults} faults, {facts} facts, {events} events, {pull_requests} pushes, {backups} backups");
    let begun = Instant::now();
    let passed = |what: &str| println!("checked after {:.0?}: {what}", begun.elapsed());
    comes_to_rest(&cluster, &history);
    passed(&format!("{} posts, of which {} were acknowledged with a second copy", history.len(), history.copied()));
    let (approvals, kills, repeats) = tickets.check();
    passed(&format!("the job has run for each of {approvals} approvals; {kills} kills have repeated {repeats} runs"));
    let (undos, erasures) = mistakes.check(&cluster);
    passed(&format!("{undos} undos, {erasures} erasures"));
    written.check(&cluster);
    passed(&format!("{} requests to registers are linearizable", contention.check()));
    pushes.check(&cluster);
    builds.check(&cluster);
    passed(&format!("packages, builds and {} reports", reports.check(&cluster)));
    check_answers(&cluster, &settings, pull_requests);
    passed("the answers to `where`, and a restore");
    passed(&format!("{views} lists with their counts under faults; {} artifacts by export", Lists::check(&cluster)));
    if soak_time().is_some() {
        assert!(history.copied() > 0, "no post has waited for a second copy");
        check_memory(&memory);
    }
}
