//! The figures of real nodes, each in a network namespace with the clients of its region.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{Receiver, channel};
use std::thread::{self, ScopedJoinHandle};
use std::time::{Duration, Instant};
use std::{fs, panic};

use plimsoll_client::SplitMix64;
use plimsoll_tests::cli;
use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::machine::command;

use super::clients::{Clients, Post, Results, artifact};
use super::router::Router;
use super::{ARTIFACTS, Fault, FaultKind, Figure, Impact, LEAD_TIME, RECOVERY_TIME, REGIONS, RUNS, Row};

/// The interval at which an observer polls, and so the precision of its times.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// It is short, so that an observer does not wait for its own retransmissions when a dead node returns.
const POLL_TIMEOUT: Duration = Duration::from_millis(300);

/// Older posts are looked up in whole histories. A request for each post of a backlog would take longer than the catch-up.
const BACKLOG_AGE: Duration = Duration::from_secs(1);

/// Between the starts of parallel runs, so that their nodes do not all recover at the same moment.
const STAGGER: Duration = Duration::from_secs(3);

/// When a post was acknowledged, and when a node was seen to have it and all earlier posts.
struct Arrival {
    acknowledged: Instant,
    seen: Instant,
}

struct Regions {
    router: Router,
    cluster: Cluster,
}

/// The runs are parallel, as their nodes are mostly idle.
pub(super) fn runs(fault: Fault) -> Result<Vec<Impact>, String> {
    thread::scope(|scope| {
        let mut runs = Vec::new();
        for seed in 0..RUNS {
            runs.push(scope.spawn(move || Ok(Regions::start()?.run(fault, &SplitMix64::new(seed)))));
            thread::sleep(STAGGER);
        }
        runs.into_iter().map(joined).collect()
    })
}

impl Regions {
    fn start() -> Result<Self, String> {
        let cluster = Cluster::new(&REGIONS, &[])?;
        let router = Router::between(&cluster.network)?;
        cluster.start_all();
        cluster.ready();
        let init = || cli::run(&cluster.url(1), &["cluster", "ledger", "init"]);
        until("the ledger is formed", || cluster.network.as_client(init).code == 0);
        until("three vote", || cluster.numbers().all(|number| cluster.status(number)["ledger"]["state"] == "ready"));
        Ok(Self { router, cluster })
    }

    fn run(&self, fault: Fault, random: &SplitMix64) -> Impact {
        let cluster = &self.cluster;
        let start = Instant::now();
        let end = start + LEAD_TIME + fault.length + RECOVERY_TIME;
        thread::scope(|scope| {
            let mut observers = Vec::new();
            let mut arrivals = Vec::new();
            for number in cluster.numbers() {
                let (observer, posts) = channel();
                observers.push(observer);
                arrivals.push(scope.spawn(move || self.observe(number, posts, end + BOUND)));
            }
            let mut results = Vec::new();
            for number in cluster.numbers() {
                let random = SplitMix64::new(random.draw());
                let clients = Clients { cluster, number, period: start..end, random, observers: observers.clone() };
                results.push(scope.spawn(|| clients.run()));
            }
            drop(observers);

            thread::sleep(LEAD_TIME);
            let leader = self.leader();
            self.inject(fault.kind, leader);
            thread::sleep(fault.length);
            let repaired = Instant::now();
            scope.spawn(move || self.repair(fault.kind, leader));
            let ready = Vec::from_iter(cluster.numbers().map(|number| scope.spawn(move || self.ready_at(number))));

            let arrivals: Vec<Vec<Arrival>> = arrivals.into_iter().map(joined).collect();
            let stored: Vec<_> = cluster.numbers().map(|number| self.transition_ids(number)).collect();
            let mut rows = Vec::new();
            for ((results, arrivals), ready) in results.into_iter().zip(arrivals).zip(ready) {
                let catch_up = catch_up(&arrivals, repaired, joined(ready));
                rows.push(row(&joined(results), &arrivals, &stored, catch_up));
            }
            Impact { faulty: rows.remove(usize::from(leader) - 1), others: rows }
        })
    }

    fn leader(&self) -> u8 {
        let leads = |number: &u8| {
            let status = self.cluster.status(*number);
            status["ledger"]["leader"] == status["node_id"]
        };
        self.cluster.numbers().find(leads).expect("a node leads before the fault")
    }

    fn inject(&self, kind: FaultKind, number: u8) {
        match kind {
            FaultKind::Cut => self.router.cut_off(self.cluster.network.host(number)),
            FaultKind::Crash => self.power_off(number),
        }
    }

    fn repair(&self, kind: FaultKind, number: u8) {
        match kind {
            FaultKind::Cut => self.router.heal(),
            FaultKind::Crash => {
                self.iptables(number, "--flush");
                self.cluster.start(number);
            }
        }
    }

    /// Kills a node so that no peer or client is told. The clients in its namespace still reach the other nodes.
    fn power_off(&self, number: u8) {
        // Otherwise the kernel keeps the sockets of the dead process, and sends their data after the repair.
        let forget_sockets = || fs::write("/proc/sys/net/ipv4/tcp_orphan_retries", "1");
        self.cluster.network.host(number).inside(forget_sockets).expect("the namespace has its own TCP settings");
        self.iptables(number, "--new-chain dead");
        self.iptables(number, "--append dead --protocol tcp --source-port 7171:7172 --jump DROP");
        self.iptables(number, "--append dead --protocol tcp --destination-port 7172 --jump DROP");
        self.iptables(number, "--append OUTPUT --jump dead");
        self.cluster.kill(number);
    }

    fn iptables(&self, number: u8, arguments: &str) {
        let arguments: Vec<&str> = ["--wait"].into_iter().chain(arguments.split(' ')).collect();
        self.cluster.network.host(number).inside(|| command("iptables", &arguments)).expect("packets can be filtered");
    }

    /// Waits for one post after the other, from the bridge, which no cut affects.
    ///
    /// A post that overtakes an earlier one is seen late. That changes no figure, because the earlier one has waited longer.
    fn observe(&self, number: u8, posts: Receiver<Post>, deadline: Instant) -> Vec<Arrival> {
        let client = self.cluster.client(number, POLL_TIMEOUT);
        let get = |path: String| client.get(&path).ok().filter(|answer| answer.status == 200);
        let mut histories = BTreeMap::<String, String>::new();
        let mut has = |Post { artifact, id, acknowledged }: &Post| {
            if acknowledged.elapsed() < BACKLOG_AGE {
                return get(format!("/projections/{artifact}/cursor?contains={id}")).is_some();
            }
            let quoted = format!(r#""{id}""#);
            let history = histories.entry(artifact.clone()).or_default();
            if !history.contains(&quoted)
                && let Some(answer) = get(format!("/projections/{artifact}/transitions?limit=1000"))
            {
                *history = answer.text;
            }
            history.contains(&quoted)
        };
        let wait_for = |post: Post| {
            thread::sleep(POLL_INTERVAL.saturating_sub(post.acknowledged.elapsed()));
            while Instant::now() < deadline && !has(&post) {
                thread::sleep(POLL_INTERVAL);
            }
            Arrival { acknowledged: post.acknowledged, seen: Instant::now() }
        };
        self.cluster.network.as_client(|| posts.into_iter().map(wait_for).collect())
    }

    fn ready_at(&self, number: u8) -> Instant {
        let client = self.cluster.client(number, POLL_TIMEOUT);
        let is_ready = || client.get("/readyz").is_ok_and(|answer| answer.status == 200);
        self.cluster.network.as_client(|| until("the node is ready", is_ready));
        Instant::now()
    }

    fn transition_ids(&self, number: u8) -> BTreeSet<String> {
        let history = |index| self.cluster.list(number, &format!("/projections/{}/transitions", artifact(index)));
        let transitions = (0..ARTIFACTS).flat_map(history);
        transitions.map(|item| item["transition_id"].as_str().expect("a transition has an id").to_owned()).collect()
    }
}

fn catch_up(arrivals: &[Arrival], repaired: Instant, ready: Instant) -> Duration {
    let before_repair = arrivals.iter().filter(|arrival| arrival.acknowledged < repaired);
    before_repair.map(|arrival| arrival.seen).fold(ready, Instant::max) - repaired
}

fn row(results: &Results, arrivals: &[Arrival], stored: &[BTreeSet<String>], catch_up: Duration) -> Row {
    let waits = arrivals.iter().map(|arrival| arrival.seen - arrival.acknowledged);
    let lost = results.posts.iter().filter(|post| stored.iter().any(|ids| !ids.contains(&post.id)));
    Row::from([
        (Figure::PostsRefused, results.posts_refused as f64),
        (Figure::ReadsFailed, results.reads_failed as f64),
        (Figure::Staleness, waits.max().expect("some post was acknowledged").as_secs_f64()),
        (Figure::LedgerOutage, results.ledger_outage.as_secs_f64()),
        (Figure::WritesLost, lost.count() as f64),
        (Figure::CatchUp, catch_up.as_secs_f64()),
    ])
}

fn joined<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|cause| panic::resume_unwind(cause))
}
