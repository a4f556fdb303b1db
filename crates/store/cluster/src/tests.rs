//! Clusters in one process: real stores in memory, real frames over pipes, and paused time.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;
use plimsoll_domain::id::{ArtifactId, Author, ClusterName, NodeId, Region, TenantId};
use plimsoll_domain::projection::{Draft, Expectation, RefDraft, Submission};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::StoredIdentity;
use plimsoll_storage::engine::memory::Memory;
use plimsoll_storage::error::Fence;
use plimsoll_storage::options::{Options, WallClock};
use plimsoll_storage::projection::{Outcome, Projections};
use plimsoll_wire::peer::v1::{ROSTER_MAX, RosterEntry, SPOKEN, Versions};
use tokio::io::DuplexStream;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use self::no_ledger::NoLedger;
use crate::clock::NodeClock;
use crate::cluster::{Bootstrap, Cluster, ClusterOptions, VoterReplacement};
use crate::net::security::{Network, Security};
use crate::net::transport::{Connecting, Connector, Listener, Stream};
use crate::projection::acknowledging::Ack;
use crate::start::ClusterTasks;

fn author() -> Author {
    Author::parse("ci").unwrap()
}

/// In-memory connections, by address.
#[derive(Clone, Default)]
pub(crate) struct Net {
    listeners: Arc<Mutex<BTreeMap<String, mpsc::Sender<DuplexStream>>>>,
    /// Of each address, how often the pipes to it were made to hang.
    hung: Arc<Mutex<BTreeMap<String, watch::Sender<u64>>>>,
    /// An address that the nodes of this clone cannot call.
    pub(crate) unreachable: Option<String>,
    /// The addresses behind each DNS name.
    pub(crate) names: Arc<Mutex<BTreeMap<String, Vec<String>>>>,
    /// How long a new connection carries nothing, as when the called node is overloaded.
    pub(crate) accept_delay: Arc<Mutex<Duration>>,
}

struct Handed(SocketAddr, mpsc::Receiver<DuplexStream>);

impl Listener for Handed {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.0)
    }

    fn accept(&mut self) -> Connecting<'_> {
        Box::pin(async {
            match self.1.recv().await {
                Some(stream) => Ok(Box::new(stream) as Box<dyn Stream>),
                None => std::future::pending().await,
            }
        })
    }
}

impl Connector for Net {
    fn connect<'a>(&'a self, address: &'a str) -> Connecting<'a> {
        Box::pin(async move {
            let listener = self.listeners.lock().unwrap().get(address).cloned();
            let listener = listener.filter(|_| self.unreachable.as_deref() != Some(address));
            let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
            let (near, mut outgoing) = tokio::io::duplex(64 << 10);
            let (mut incoming, far) = tokio::io::duplex(64 << 10);
            listener.ok_or_else(refused)?.send(far).await.map_err(|_| refused())?;
            let mut hung = self.hung.lock().unwrap().entry(address.to_owned()).or_default().subscribe();
            let accept_delay = *self.accept_delay.lock().unwrap();
            tokio::spawn(async move {
                if !accept_delay.is_zero() {
                    tokio::time::sleep(accept_delay).await;
                }
                tokio::select! {
                    biased;
                    _ended = tokio::io::copy_bidirectional(&mut outgoing, &mut incoming) => return,
                    _hung = hung.changed() => {}
                }
                // The connection forwards nothing more, and neither end gets an error.
                std::future::pending::<()>().await;
            });
            Ok(Box::new(near) as Box<dyn Stream>)
        })
    }

    fn resolve<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        let addresses = self.names.lock().unwrap().get(address).cloned();
        Box::pin(std::future::ready(Ok(addresses.unwrap_or_else(|| vec![address.to_owned()]))))
    }
}

/// A node, and how its store ends.
pub(crate) struct Member {
    pub(crate) cluster: Cluster,
    pub(crate) projections: Projections,
    pub(crate) address: String,
    ahead_ms: Arc<AtomicI64>,
    tasks: ClusterTasks,
    writer: JoinHandle<()>,
}

pub(crate) struct Spec {
    pub(crate) number: u8,
    /// The node id its data directory has, if that is new.
    pub(crate) identity: u64,
    /// The random seed of the node.
    pub(crate) seed: u64,
    pub(crate) region: &'static str,
    pub(crate) seeds: Vec<String>,
    pub(crate) bootstrap: Bootstrap,
    pub(crate) cluster: &'static str,
    pub(crate) versions: Versions,
    pub(crate) ahead_ms: i64,
    pub(crate) engine: Memory,
    pub(crate) sync_time: Duration,
    pub(crate) legacy: Vec<RosterEntry>,
    pub(crate) members_max: usize,
    pub(crate) reunites: bool,
}

impl Spec {
    pub(crate) fn new(number: u8, region: &'static str) -> Self {
        let seeds = (1..=number).filter(|other| *other != number).map(address).collect();
        Self {
            number,
            identity: number.into(),
            seed: number.into(),
            region,
            seeds,
            bootstrap: Bootstrap::Allowed,
            cluster: "test",
            versions: SPOKEN,
            ahead_ms: 0,
            engine: Memory::new(),
            sync_time: SYNC_TIME,
            legacy: Vec::new(),
            members_max: ROSTER_MAX,
            reunites: false,
        }
    }
}

pub(crate) fn address(number: u8) -> String {
    format!("127.0.0.{number}:1")
}

const SYNC_TIME: Duration = Duration::from_millis(1);

/// A day in April 2026.
const WALL_AT_START: u64 = 1_776_000_000_000_000_000;

thread_local! {
    /// Each test has its own thread, and its own paused clock.
    static STARTED: Instant = Instant::now();
}

/// A wall clock that follows the test's paused time, plus an offset.
fn wall_clock(ahead_ms: &Arc<AtomicI64>) -> WallClock {
    let ahead_ms = Arc::clone(ahead_ms);
    Arc::new(move || {
        let nanos = WALL_AT_START + u64::try_from(STARTED.with(Instant::elapsed).as_nanos()).unwrap();
        UnixNanos::new(nanos.checked_add_signed(ahead_ms.load(Ordering::SeqCst) * 1_000_000).unwrap())
    })
}

/// Opens a store, that of a new node with this id where there is none.
pub(crate) fn open(engine: Memory, identity: u64, clock: &WallClock) -> (Projections, JoinHandle<()>) {
    open_with(engine, identity, clock, SYNC_TIME)
}

fn open_with(engine: Memory, identity: u64, clock: &WallClock, sync_time: Duration) -> (Projections, JoinHandle<()>) {
    let options = Options::unlimited(Arc::clone(clock));
    let fresh = StoredIdentity { node: NodeId::new(identity), incarnation: identity };
    plimsoll_storage::format::prepare_for_writes(&engine, fresh).unwrap();
    let (projections, writer) = Projections::open(Arc::new(engine), fresh, &options).unwrap();
    (projections, tokio::spawn(writer.run_as_tasks(move || tokio::time::sleep(sync_time))))
}

impl Net {
    pub(crate) async fn start(&self, spec: Spec) -> Member {
        let (connect, handed) = mpsc::channel(8);
        let address = address(spec.number);
        self.listeners.lock().unwrap().insert(address.clone(), connect);
        let ahead_ms = Arc::new(AtomicI64::new(spec.ahead_ms));
        let clock = NodeClock::start(wall_clock(&ahead_ms));
        let (projections, writer) = open_with(spec.engine, spec.identity, &clock.as_wall_clock(), spec.sync_time);
        let options = ClusterOptions {
            cluster: ClusterName::parse(spec.cluster).unwrap(),
            region: Region::parse(spec.region).unwrap(),
            advertise: None,
            http: "127.0.0.1:7171".to_owned(),
            seeds: spec.seeds,
            pulse: Duration::from_secs(4),
            repair_timeout: Duration::from_millis(500),
            drift_max: Duration::from_millis(500),
            versions: spec.versions,
            software: "0.1.0".to_owned(),
            legacy: spec.legacy,
            bootstrap: spec.bootstrap,
            voter_replacement: VoterReplacement::default(),
            members_max: spec.members_max,
            reunites: spec.reunites,
        };
        let network = Network {
            listener: Box::new(Handed(address.parse().unwrap(), handed)),
            connector: Arc::new(self.clone()),
            security: Security::Plain,
        };
        let started = Cluster::start(options, projections.clone(), Arc::new(NoLedger), network, clock, spec.seed);
        let (cluster, tasks) = started.await.unwrap();
        Member { cluster, projections, address, ahead_ms, tasks, writer }
    }

    /// Makes the connections that were made to an address hang, as they do to a machine that has lost its power.
    pub(crate) fn hang(&self, address: &str) {
        self.hung.lock().unwrap()[address].send_modify(|times| *times += 1);
    }

    /// Takes a node that was stopped off the network: nothing listens there any more.
    pub(crate) fn leave(&self, number: u8) {
        self.listeners.lock().unwrap().remove(&address(number));
    }

    /// Starts nodes in these regions, numbered from 1, each with those before it as seeds.
    pub(crate) async fn start_all(&self, regions: &[&'static str]) -> Vec<Member> {
        let mut members = Vec::new();
        for (number, region) in (1..).zip(regions) {
            members.push(self.start(Spec::new(number, region)).await);
        }
        members
    }
}

impl Member {
    pub(crate) async fn post(&self, artifact: &str, id: &str) {
        self.try_post(artifact, id).await.unwrap();
    }

    pub(crate) async fn try_post(&self, artifact: &str, id: &str) -> Outcome {
        self.try_post_with(artifact, id, Vec::new()).await
    }

    pub(crate) async fn try_post_with(&self, artifact: &str, id: &str, produced_refs: Vec<RefDraft>) -> Outcome {
        let draft = Draft {
            artifact_id: artifact.into(),
            transition_id: id.into(),
            status: Some("draft".into()),
            produced_refs,
            ..Draft::default()
        };
        let submission = Submission::parse(draft).unwrap();
        // It takes none before its clock is compared.
        until("the clocks are compared", || self.projections.fence() != Some(Fence::Uncompared)).await;
        self.cluster.clock_checked().await;
        self.projections.submit(&tenant(), &author(), submission).await
    }

    /// Waits for the replicas of all its writes so far.
    pub(crate) async fn replicated(&self, ack: Ack, time_max: Duration) -> u32 {
        self.cluster.replicated(self.projections.own_facts_up_to(), ack, time_max).await
    }

    /// Sets its clock ahead by `millis`.
    pub(crate) fn ahead(&self, millis: i64) {
        self.ahead_ms.store(millis, Ordering::SeqCst);
    }

    /// Sets its clock, and has the node follow whatever the others say.
    pub(crate) fn set_time_ahead(&self, millis: i64) {
        self.ahead(millis);
        let clock = &self.cluster.context.clock;
        clock.read().step.into_iter().for_each(|step| clock.follow(step));
    }

    /// Stops the node as a kill would, and waits until its store is closed.
    pub(crate) async fn stop(self) {
        let Self { cluster, projections, tasks, writer, .. } = self;
        tasks.stop().await.unwrap();
        drop((cluster, projections));
        writer.await.unwrap();
    }
}

pub(crate) fn tenant() -> TenantId {
    TenantId::parse("acme").unwrap()
}

/// Waits for something to become so, up to two minutes: a peer that is gone is down after most of one.
pub(crate) async fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let waiting = async {
        while !is_so() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    assert!(tokio::time::timeout(Duration::from_secs(120), waiting).await.is_ok(), "not in time: {what}");
}

pub(crate) async fn stop_all(members: Vec<Member>) {
    for member in members {
        member.stop().await;
    }
}

/// Waits until each member is ready, and is connected to all others.
pub(crate) async fn until_all_connected(members: &[Member]) {
    let is_connected = |member: &Member| {
        let connected = member.cluster.members().into_iter().filter(|status| status.is_connected);
        member.cluster.is_ready() && connected.count() == members.len() - 1
    };
    until("all are connected", || members.iter().all(is_connected)).await;
}

/// Three regions of three nodes.
pub(crate) const NINE: [&str; 9] = ["eu", "us", "ap", "eu", "us", "ap", "eu", "us", "ap"];

/// Waits until all have the same facts, and as many as are expected.
pub(crate) async fn converged(members: &[Member], facts: u64) {
    until("all are equal", || {
        let all: Vec<_> = members.iter().map(|member| member.projections.fingerprint().unwrap()).collect();
        all.iter().all(|fingerprint| *fingerprint == all[0] && fingerprint.count == facts)
    })
    .await;
}

mod age;
mod clocks;
mod closed_times;
mod copies;
mod departures;
mod identities;
mod meeting;
mod no_ledger;
mod order;
mod quiet;
mod regions;
mod releases;
mod removals;
mod restores;
mod second_copy;
mod seeds;
mod separate_clusters;
mod slow_disks;
mod spreading;
mod tokens;
mod turnover;
