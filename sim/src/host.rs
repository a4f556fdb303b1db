//! A host: a node of the product, with a disk that outlives it, a clock that may be wrong, and nothing of its own.

mod observed;
mod options;

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::Context as _;
use parking_lot::{Mutex, MutexGuard};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_node::access::Entropy;
use plimsoll_node::config::Config;
use plimsoll_node::node::{Node, RunningNode};
use plimsoll_node::platform::{DateHeader, LedgerStorage, Network, Platform, Security, Writing};
use plimsoll_node::repositories::RepositorySetup;
use plimsoll_node::validation::QueueSetup;
use tokio::sync::watch;
use tokio::time::sleep;

use self::observed::Observed;
pub(crate) use self::observed::{USER_PREFIX, VoteMove};
use self::options::{config, dead_members};
use crate::clock::{HostClock, now};
use crate::disk::{Disk, Files};
use crate::net::{HTTP_PORT, PEER_PORT, Port, Weather, Wires};
use crate::scenario::Scenario;

/// The API token of another tenant, which must see none of the clients' data.
pub const SPY: &str = "simulated-secret-of-somebody-else";

/// How long whatever starts nodes waits before it starts one again that did not start, or that has failed.
const RESTART_PAUSE: Duration = Duration::from_secs(1);

/// How long a stalled sync waits before it looks again.
const STALL_LOOK: Duration = Duration::from_millis(5);

/// The default latency of a sync, in milliseconds.
pub const SYNC_MS: u64 = 1;

/// Entries of the ledger's log that stay: so few that a node that was away for a moment fetches events.
const LEDGER_LOG_KEPT: u64 = 8;

/// What stays of a host while its node comes and goes. Cheap to clone: all clones are of the same host.
#[derive(Clone)]
pub struct Host {
    /// Its number, from 1.
    pub number: u8,
    /// Where it is.
    pub region: Arc<str>,
    seed: u64,
    scenario: Arc<Scenario>,
    /// What its node is told.
    config: Arc<Config>,
    queues: Vec<QueueSetup>,
    repository: Option<RepositorySetup>,
    has_small_batches: bool,
    weather: Weather,
    state: Arc<State>,
}

struct State {
    disk: Mutex<Disk>,
    /// The first disk of the ledger.
    ledger: Disk,
    /// The disk that has taken its place in the latest rollback or wipe.
    replaced_ledger: Mutex<Option<Disk>>,
    /// Where the bytes of packages are, if there are some.
    files: Option<Files>,
    backup: Mutex<Option<Backup>>,
    clock: Mutex<HostClock>,
    /// When a node first started here with a wrong clock.
    first_wrong_start: OnceLock<Duration>,
    sync_ms: AtomicU64,
    is_stalled: AtomicBool,
    is_low: AtomicBool,
    /// The newest version of the peer protocol to speak; 0 for all.
    newest: AtomicU64,
    starts: AtomicU64,
    stores: AtomicU64,
    was_restored: AtomicBool,
    has_left: AtomicBool,
    is_doomed: AtomicBool,
    runs_only_projections: AtomicBool,
    has_run_whole: AtomicBool,
    stop: watch::Sender<bool>,
    /// The id of the node that was started last.
    node: Mutex<String>,
    /// Ids of nodes that were here, and are no members any more.
    gone: Mutex<BTreeSet<String>>,
    observed: Mutex<Observed>,
}

/// Copies of the disks of a node.
struct Backup {
    node: String,
    store: Disk,
    ledger: Disk,
}

fn true_time() -> Duration {
    turmoil::since_epoch().unwrap_or_default()
}

fn unix_nanos(since: Duration) -> UnixNanos {
    UnixNanos::new(u64::try_from(since.as_nanos()).unwrap_or(u64::MAX))
}

impl Host {
    /// A host with an empty disk. `seed` is what its node draws from.
    ///
    /// # Errors
    /// There is no room for a folder of exports, or the product refuses its settings.
    pub fn new(number: u8, scenario: &Arc<Scenario>, seed: u64, weather: &Weather) -> anyhow::Result<Self> {
        let regions = scenario.region_of_each();
        let region = regions.get(usize::from(number) - 1).context("a host that is not in the scenario")?;
        Ok(Self {
            number,
            region: region.as_str().into(),
            seed,
            scenario: Arc::clone(scenario),
            config: Arc::new(config(number, region, scenario)?),
            queues: Vec::new(),
            repository: None,
            has_small_batches: false,
            weather: weather.clone(),
            state: Arc::new(State {
                disk: Mutex::new(Disk::new(scenario.settings.disk)),
                ledger: Disk::new(scenario.settings.disk),
                replaced_ledger: Mutex::default(),
                files: scenario.needs_files().then(Files::new).transpose()?,
                backup: Mutex::default(),
                clock: Mutex::default(),
                first_wrong_start: OnceLock::new(),
                sync_ms: AtomicU64::new(SYNC_MS),
                is_stalled: AtomicBool::default(),
                is_low: AtomicBool::default(),
                newest: AtomicU64::default(),
                starts: AtomicU64::default(),
                stores: AtomicU64::default(),
                was_restored: AtomicBool::default(),
                has_left: AtomicBool::default(),
                is_doomed: AtomicBool::default(),
                runs_only_projections: AtomicBool::default(),
                has_run_whole: AtomicBool::default(),
                stop: watch::channel(false).0,
                node: Mutex::default(),
                gone: Mutex::default(),
                observed: Mutex::default(),
            }),
        })
    }

    /// The same host, with a node that serves these validation queues, and follows this repository.
    pub(crate) fn with_queues(self, queues: &[QueueSetup], repository: Option<RepositorySetup>) -> Self {
        Self { queues: queues.to_vec(), repository, ..self }
    }

    /// The same host, with a node whose write groups and feed segments are tiny.
    pub(crate) fn with_small_batches(self) -> Self {
        Self { has_small_batches: true, ..self }
    }

    /// Its clock.
    pub fn clock(&self) -> MutexGuard<'_, HostClock> {
        self.state.clock.lock()
    }

    pub(crate) fn observed(&self) -> MutexGuard<'_, Observed> {
        self.state.observed.lock()
    }

    /// Its disk.
    #[must_use]
    pub fn disk(&self) -> Disk {
        self.state.disk.lock().clone()
    }

    /// The disk of its ledger, until a rollback or a wipe replaces it.
    #[must_use]
    pub fn ledger_disk(&self) -> &Disk {
        &self.state.ledger
    }

    pub(crate) fn current_ledger_disk(&self) -> Disk {
        self.state.replaced_ledger.lock().clone().unwrap_or_else(|| self.state.ledger.clone())
    }

    /// The disk with the bytes of packages.
    #[must_use]
    pub fn files(&self) -> Option<&Files> {
        self.state.files.as_ref()
    }

    /// Which of its stores this is: another one since the disk was replaced.
    #[must_use]
    pub fn store(&self) -> u64 {
        self.state.stores.load(Ordering::Relaxed)
    }

    fn replace_disk(&self, disk: Disk) {
        *self.state.disk.lock() = disk;
        self.state.stores.fetch_add(1, Ordering::Relaxed);
    }

    /// Replaces the disk with an empty one, which belongs to no node yet.
    pub fn wipe(&self) {
        self.state.node.lock().clear();
        // A node that kept its ledger could not form a second one.
        if self.scenario.needs_init() {
            *self.state.replaced_ledger.lock() = Some(Disk::new(self.scenario.settings.disk));
        }
        self.replace_disk(Disk::new(self.scenario.settings.disk));
    }

    /// Copies what a power cut would leave on the disks.
    pub fn back_up(&self) {
        let ledger = self.current_ledger_disk().backup();
        *self.state.backup.lock() = Some(Backup { node: self.node_id(), store: self.disk().backup(), ledger });
    }

    /// Another copy of the last backup, unless its node is no member any more.
    fn usable_backup(&self) -> Option<Backup> {
        let backup = self.state.backup.lock();
        let Backup { node, store, ledger } = backup.as_ref()?;
        let is_member = !self.state.gone.lock().contains(node);
        is_member.then(|| Backup { node: node.clone(), store: store.backup(), ledger: ledger.backup() })
    }

    /// Puts a disk in that is as the last backup; empty, where there is none of a node that is still a member.
    pub fn restore(&self) {
        match self.usable_backup() {
            Some(Backup { node, store, .. }) => {
                *self.state.node.lock() = node;
                self.state.was_restored.store(true, Ordering::Relaxed);
                self.replace_disk(store);
            }
            None => self.wipe(),
        }
    }

    /// Like [`Host::restore`], and puts the ledger back too.
    pub(crate) fn roll_back(&self) {
        if let Some(Backup { ledger, .. }) = self.usable_backup() {
            *self.state.replaced_ledger.lock() = Some(ledger);
        }
        self.restore();
    }

    /// Whether its node has `--only projections` from its next start on.
    pub(crate) fn set_only_projections(&self, is_on: bool) {
        self.state.runs_only_projections.store(is_on, Ordering::Relaxed);
    }

    pub(crate) fn runs_only_projections(&self) -> bool {
        self.state.runs_only_projections.load(Ordering::Relaxed)
    }

    /// Whether its node may have a seat in the ledger that it does not use.
    pub(crate) fn has_closed_ledger(&self) -> bool {
        self.runs_only_projections() && self.state.has_run_whole.load(Ordering::Relaxed)
    }

    /// How often a node was started here.
    pub(crate) fn starts(&self) -> u64 {
        self.state.starts.load(Ordering::Relaxed)
    }

    /// Whether a node here was ever put back from a backup.
    pub(crate) fn was_restored(&self) -> bool {
        self.state.was_restored.load(Ordering::Relaxed)
    }

    /// A node that was here is no member any more: its disk is never restored.
    pub fn set_gone(&self, node: &str) {
        self.state.gone.lock().insert(node.to_owned());
    }

    /// A node that was to leave is a member still.
    pub fn set_member(&self, node: &str) {
        self.state.gone.lock().remove(node);
    }

    /// How long its disk takes for a sync.
    pub fn set_sync_ms(&self, sync_ms: u64) {
        self.state.sync_ms.store(sync_ms, Ordering::Relaxed);
    }

    /// Whether no sync ends.
    pub fn set_stalled(&self, is_stalled: bool) {
        self.state.is_stalled.store(is_stalled, Ordering::Relaxed);
    }

    /// Whether there is less room on the disk than a node keeps in reserve.
    pub fn set_low(&self, is_low: bool) {
        self.state.is_low.store(is_low, Ordering::Relaxed);
    }

    /// Whether its node speaks as an older version.
    #[must_use]
    pub fn is_outdated(&self) -> bool {
        self.state.newest.load(Ordering::Relaxed) > 0
    }

    /// The newest version of the peer protocol it speaks from its next start on.
    pub fn set_newest(&self, newest: Option<u16>) {
        self.state.newest.store(newest.unwrap_or_default().into(), Ordering::Relaxed);
    }

    /// Tells the node to stop, or lets the next one run.
    pub fn set_stopping(&self, is_stopping: bool) {
        self.state.stop.send_replace(is_stopping);
    }

    /// Whether its node has left the cluster, for good.
    #[must_use]
    pub fn has_left(&self) -> bool {
        self.state.has_left.load(Ordering::Relaxed)
    }

    /// Its node has left; or the next one over an empty disk is there to stay.
    pub fn set_left(&self, has_left: bool) {
        self.state.has_left.store(has_left, Ordering::Relaxed);
    }

    /// It is to lose power at once.
    pub fn set_doomed(&self) {
        self.state.is_doomed.store(true, Ordering::Relaxed);
    }

    /// Whether it is to lose power at once. It is asked once.
    #[must_use]
    pub fn take_doom(&self) -> bool {
        self.state.is_doomed.swap(false, Ordering::Relaxed)
    }

    /// The id of the node that was started last; empty before the first.
    #[must_use]
    pub fn node_id(&self) -> String {
        self.state.node.lock().clone()
    }

    /// How far ahead of its clock its node takes what a peer tells it.
    #[must_use]
    pub fn drift_max(&self) -> Duration {
        self.config.drift_max
    }

    /// How long its node keeps what was retired.
    #[must_use]
    pub fn retention(&self) -> Duration {
        self.config.retention
    }

    /// Runs its node until the host crashes, or the node is told to stop; and starts it again wherever a process manager would.
    ///
    /// # Errors
    /// The simulation is wrong in itself.
    pub async fn run(self) -> anyhow::Result<()> {
        loop {
            match self.start().await {
                Ok(node) => return self.run_until_told(node).await,
                Err(error) => tracing::warn!(host = self.number, %error, "the node does not start"),
            }
            sleep(RESTART_PAUSE).await;
        }
    }

    async fn run_until_told(&self, mut node: RunningNode) -> anyhow::Result<()> {
        let mut stopping = self.state.stop.subscribe();
        let observer = node.observer();
        let is_told = tokio::select! {
            biased;
            never = observed::watch(observer, (self.number, self.store()), &self.state.observed) => match never {},
            () = node.ended() => false,
            // The other end is the host's own.
            _told = stopping.wait_for(|is_stopping| *is_stopping) => true,
        };
        node.stop().await?;
        anyhow::ensure!(is_told, "the node on host {} has ended by itself", self.number);
        Ok(())
    }

    async fn start(&self) -> anyhow::Result<RunningNode> {
        let mut options = self.config.node_options();
        let newest = self.state.newest.load(Ordering::Relaxed);
        if let (Some(cluster), Ok(newest @ 1..)) = (&mut options.cluster, u16::try_from(newest)) {
            cluster.versions.newest = newest;
        }
        if let Some(cluster) = &mut options.cluster {
            cluster.legacy = dead_members(self.scenario.region_of(self.number).dead).collect();
            cluster.members_max = self.scenario.settings.members_max.unwrap_or(cluster.members_max);
        }
        options.projections.has_small_batches = self.has_small_batches;
        if self.has_small_batches {
            // With these budgets, nodes evict parts of the index of lists, and answer by scans.
            let budget = &mut options.projections.index_bytes;
            *budget = [4_000, *budget, 20_000][usize::from(self.number % 3)];
        }
        options.products.queues.clone_from(&self.queues);
        options.products.repositories.extend(self.repository.clone());
        let platform = self.platform().await?;
        options.runs_only_projections = self.runs_only_projections();
        if !options.runs_only_projections {
            self.state.has_run_whole.store(true, Ordering::Relaxed);
        }
        let node = Node::start(options, platform).await?;
        *self.state.node.lock() = node.node_id().to_string();
        Ok(node)
    }

    pub(crate) fn first_wrong_start(&self) -> Option<Duration> {
        self.state.first_wrong_start.get().copied()
    }

    async fn platform(&self) -> anyhow::Result<Platform> {
        let start = self.state.starts.fetch_add(1, Ordering::Relaxed);
        let (clock, low, disk) = (Arc::clone(&self.state), Arc::clone(&self.state), Arc::clone(&self.state));
        let is_started = AtomicBool::new(false);
        let wall_clock = move || {
            let shown = clock.clock.lock().shows(true_time());
            if !is_started.swap(true, Ordering::Relaxed) && shown != true_time() {
                clock.first_wrong_start.get_or_init(now);
            }
            unix_nanos(shown)
        };
        let sync = move || -> Pin<Box<dyn Future<Output = ()> + Send>> {
            let disk = Arc::clone(&disk);
            Box::pin(async move {
                sleep(Duration::from_millis(disk.sync_ms.load(Ordering::Relaxed))).await;
                while disk.is_stalled.load(Ordering::Relaxed) {
                    sleep(STALL_LOOK).await;
                }
            })
        };
        let seed = self.seed ^ start.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Ok(Platform {
            https: None,
            log_lines_lost: Arc::new(|| 0),
            wall_clock: Arc::new(wall_clock),
            seed,
            // Each start needs its own secrets, apart from the node's other random numbers.
            entropy: Entropy::predictable(seed.reverse_bits()),
            is_restored: false,
            engine: self.disk().engine()?,
            blobs: self.state.files.as_ref().map(Files::blobs).transpose()?,
            bucket: None,
            ledger: Some(LedgerStorage {
                log_kept: LEDGER_LOG_KEPT,
                ..LedgerStorage::over(self.current_ledger_disk().ledger_engine()?)
            }),
            free_bytes: Arc::new(move || low.is_low.load(Ordering::Relaxed).then_some(0)),
            writing: Writing::Tasks(Arc::new(sync)),
            listener: Box::new(Port::open(self.number, HTTP_PORT, &self.weather).await?),
            grpc_listener: None,
            date_header: DateHeader::Absent,
            peers: Some(Network {
                listener: Box::new(Port::open(self.number, PEER_PORT, &self.weather).await?),
                connector: Arc::new(Wires::new(self.number, self.scenario.nodes(), self.weather.clone())),
                security: Security::Plain,
            }),
            outbound: None,
            directory: None,
        })
    }
}
