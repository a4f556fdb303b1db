//! A scenario: all of a run that is not chance. With a seed it makes a [`Plan`](crate::plan::Plan).

pub mod file;
pub mod model;
pub mod problem;
pub mod quantity;
pub mod ready;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_client::Ack;

use crate::faults::{Event, Swarm, Target};

/// The topology, workload, faults and assertions of a run.
#[derive(Debug, Clone, PartialEq)]
pub struct Scenario {
    /// What it is called: 1 to 64 of a-z, 0-9 and the hyphen.
    pub name: String,
    /// How long clients ask, and things go wrong: 1 s to an hour.
    pub lasting: Duration,
    /// How long the nodes may take, once all faults are repaired and the clients have stopped, to be ready and equal: 1 s to an hour.
    pub calm: Duration,
    /// Where the nodes are: node 1 and those after it in the first region, and so on. 2 to 100 nodes in all.
    pub regions: Vec<Region>,
    /// How messages travel.
    pub links: Links,
    /// What every node is told.
    pub settings: Settings,
    /// What clients do.
    pub workload: Workload,
    /// Ids of transitions that clients leave out: they draw them as ever, and do not post them. At most 100,000.
    pub unposted: BTreeSet<String>,
    /// What goes wrong at a time that was chosen, in order of time.
    pub schedule: Vec<Event<Target>>,
    /// What goes wrong by chance.
    pub swarm: Option<Swarm>,
    /// What is asked of a run beyond the promises, which every run has to keep.
    pub assertions: Vec<Assertion>,
}

/// Nodes that are near each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Region {
    /// Its name, as the product takes it.
    pub name: String,
    /// How many nodes are there: 1 to 100.
    pub nodes: u8,
    /// Whether they advertise an unreachable address.
    pub is_unreachable: bool,
    /// Whether they are another cluster, of the same name: the others are told to call them, and they are told of each other alone.
    pub is_apart: bool,
    /// The number of dead members that they know at their first start: up to 255.
    pub dead: u8,
}

impl Region {
    /// A region with this number of nodes, and default settings.
    #[must_use]
    pub fn new(name: &str, nodes: u8) -> Self {
        Self { name: name.to_owned(), nodes, is_unreachable: false, is_apart: false, dead: 0 }
    }
}

/// How messages travel within regions and between them.
#[derive(Debug, Clone, PartialEq)]
pub struct Links {
    /// Between two hosts of one region.
    pub within: Link,
    /// The default link between two regions.
    pub between: Link,
    /// Between two regions, the name that sorts first in front.
    pub pairs: BTreeMap<(String, String), Link>,
}

impl Links {
    /// How messages travel between two regions, or within one.
    #[must_use]
    pub fn of(&self, one: &str, other: &str) -> Link {
        if one == other {
            return self.within;
        }
        let (first, second) = if one < other { (one, other) } else { (other, one) };
        self.pairs.get(&(first.to_owned(), second.to_owned())).copied().unwrap_or(self.between)
    }
}

/// How messages travel between two hosts. Hosts use TCP, so a receiver sees no loss, duplication or reordering:
/// a lost segment is retransmitted, which delays it and everything behind it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Link {
    /// The least time a segment takes, one way: 1 ms to 10 s.
    pub latency: Duration,
    /// The maximum extra delay, drawn for each segment: up to 10 s.
    pub jitter: Duration,
    /// The part of segments that is lost and sent again after a timeout: 0 to 0.5.
    pub loss: f64,
    /// Bytes a second each way; `None` for no bound. At least 1,000.
    pub bandwidth: Option<u64>,
}

impl Link {
    /// A link with this one-way latency, and default settings.
    #[must_use]
    pub const fn of_millis(millis: u64) -> Self {
        Self { latency: Duration::from_millis(millis), jitter: Duration::ZERO, loss: 0.0, bandwidth: None }
    }
}

/// What every node is told.
#[derive(Debug, Clone, PartialEq)]
pub struct Settings {
    /// Settings of the product, by key, as they would be in its configuration file (`docs/reference/settings.md`). Not `listen`, `peer_listen`,
    /// `advertise`, `seed`, `region`, `data_dir`, `engine`, `tls`, `tokens`, `cluster_key_file` and `only`: those are the simulation's.
    pub product: BTreeMap<String, String>,
    /// What nodes keep their store on.
    pub disk: DiskKind,
    /// The fraction of seeds in which the nodes work in tiny batches: 0 to 1.
    pub small_batches: f64,
    /// A lower limit for the nodes' lists of members: 3 to 256. With it, the run is judged as one in which nobody forgets a member.
    pub members_max: Option<usize>,
    /// The settings of the validation queues; `None` for no queues.
    pub queues: Option<QueueLimits>,
}

/// The settings that all simulated validation queues share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueueLimits {
    /// How many builds of a queue run at once.
    pub slots: u32,
    /// How long a build may run.
    pub deadline: Duration,
    /// How long a worker may be silent.
    pub lease: Duration,
    /// The interval of the poller.
    pub poll: Duration,
}

/// What a simulated disk is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskKind {
    /// The engine in memory, which loses whole batches that were not synced.
    Memory,
    /// redb, on pages that are lost or torn if they were not synced.
    Redb,
}

/// What clients do. Each node has clients near it; all rates are for each node, in simulated time, and bounded by 1,000.
#[derive(Debug, Clone, PartialEq)]
pub struct Workload {
    /// When clients begin: up to an hour after the run does. Not at all if it is over by then.
    pub after: Duration,
    /// Artifacts that clients post about: 1 to 100,000.
    pub artifacts: u32,
    /// Posts a second of the user, and at most as many of the probe.
    pub posts: f64,
    /// The `Plimsoll-Ack` of the users' posts.
    pub ack: Option<Ack>,
    /// The part of posts that resolve a ref that was opened elsewhere: 0 to 1.
    pub resolves: f64,
    /// The part of posts that retire an artifact: 0 to 1.
    pub retires: f64,
    /// The part of posts that are sent to two nodes at once: 0 to 1.
    pub doubled: f64,
    /// Cursors a second that the user reads, and at most as many of the probe.
    pub reads: f64,
    /// Transitions a second of others that a watcher waits for with a long poll.
    pub watches: f64,
    /// Directives a second that an author reads, and writes under a condition in most cases. With 0 and no queues there is no ledger.
    pub directives: f64,
    /// Packages a second that a producer makes. With 0 and no queues, nodes keep no files.
    pub packages: f64,
    /// API tokens that are created or revoked in a second: up to 10.
    pub tokens: f64,
    /// Actions that a repairer begins in a second: up to 10.
    pub repairs: f64,
    /// Whether the node that forms the ledger loses power as soon as it has said so, and stays down until the end of the run.
    pub founder_dies: bool,
    /// Batches of an importer, in all: up to 10,000.
    pub imports: u32,
}

impl Workload {
    /// How many disks have a user's post when it is acknowledged.
    pub(crate) fn acknowledged_disks(&self) -> u8 {
        match self.ack {
            Some(Ack::Members(count) | Ack::Regions(count)) => u8::try_from(count.get()).unwrap_or(u8::MAX),
            _ => 1,
        }
    }
}

impl Default for Workload {
    fn default() -> Self {
        Self {
            after: Duration::ZERO,
            artifacts: 12,
            posts: 5.0,
            ack: None,
            resolves: 0.2,
            retires: 0.05,
            doubled: 0.05,
            reads: 5.0,
            watches: 1.0,
            directives: 1.0,
            packages: 0.0,
            tokens: 0.0,
            repairs: 0.0,
            founder_dies: false,
            imports: 0,
        }
    }
}

/// What is asked of a run beyond the promises.
#[derive(Debug, Clone, PartialEq)]
pub enum Assertion {
    /// Each region catches up this soon after each repair.
    Converges {
        /// At most.
        within: Duration,
    },
    /// Every acknowledged transition is at every node: also those whose only disk was wiped, which no promise covers.
    NoLostAcks,
    /// A percentile of a measure is below a bound.
    Percentile {
        /// What was measured.
        measure: Measure,
        /// 0 to 100; 99.9 for p99.9.
        percentile: f64,
        /// The bound.
        below: Duration,
        /// At the nodes of one region; `None` for all.
        region: Option<String>,
    },
    /// Of all posts at least this part is acknowledged, in the end: 0 to 1.
    Acknowledged {
        /// The part.
        at_least: f64,
        /// By the nodes of one region; `None` for all.
        region: Option<String>,
    },
    /// The time for which a region cannot write to the ledger is below a bound.
    LedgerOutage {
        /// The bound.
        below: Duration,
        /// The regions that have to stay below it.
        regions: Regions,
    },
}

/// The regions that an assertion on the ledger is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Regions {
    /// Every region.
    All,
    /// The region of this name.
    Named(String),
    /// All except those of the leaders that faults have hit.
    Others,
}

/// What is measured during a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Measure {
    /// From the acknowledgement of a post until a node elsewhere shows it.
    CursorLag,
    /// From a post to its acknowledgement, retries included.
    PostLatency,
    /// From asking for a cursor to the answer.
    ReadLatency,
}

impl Scenario {
    /// The default scenario: nodes in three regions 40 ms apart, everything clients do, and up to twelve faults of any kind.
    #[must_use]
    pub fn standard(nodes: u8, lasting: Duration) -> Self {
        let of = |at: u8| nodes / 3 + u8::from(at < nodes % 3);
        let regions = ["eu", "us", "ap"].into_iter().zip(0..).map(|(name, at)| Region::new(name, of(at)));
        Self {
            name: "standard".to_owned(),
            lasting,
            calm: Duration::from_secs(120),
            regions: regions.filter(|region| region.nodes > 0).collect(),
            links: Links { within: Link::of_millis(1), between: Link::of_millis(40), pairs: BTreeMap::new() },
            settings: Settings {
                product: BTreeMap::from([
                    ("pulse_ms".to_owned(), "1000".to_owned()),
                    ("retention_s".to_owned(), "5".to_owned()),
                ]),
                small_batches: 0.5,
                ..Settings::none()
            },
            workload: Workload::default(),
            unposted: BTreeSet::new(),
            schedule: Vec::new(),
            swarm: Some(Swarm::default()),
            assertions: Vec::new(),
        }
    }

    /// The region of each node, in the order of their numbers.
    #[must_use]
    pub fn region_of_each(&self) -> Vec<String> {
        self.regions
            .iter()
            .flat_map(|region| std::iter::repeat_n(region.name.clone(), usize::from(region.nodes)))
            .collect()
    }

    /// The region of a node.
    ///
    /// # Panics
    /// If there is no such node.
    #[must_use]
    pub fn region_of(&self, node: u8) -> &Region {
        let mut last = 0;
        let is_there = |region: &&Region| {
            last += region.nodes;
            node <= last
        };
        self.regions.iter().find(is_there).expect("a node of the scenario")
    }

    /// How many nodes there are.
    #[must_use]
    pub fn nodes(&self) -> u8 {
        self.regions.iter().map(|region| region.nodes).sum()
    }

    /// Whether empty nodes wait for `cluster init`.
    pub(crate) fn needs_init(&self) -> bool {
        self.settings.product.get("bootstrap").is_some_and(|value| value == "false")
    }

    pub(crate) fn needs_ledger(&self) -> bool {
        self.workload.directives > 0.0 || self.settings.queues.is_some() || self.needs_init()
    }

    /// Whether pull requests are merged, packaged and deployed.
    pub(crate) fn has_releases(&self) -> bool {
        self.workload.packages > 0.0 && self.settings.queues.is_some()
    }

    /// The logs of builds are packages too.
    pub(crate) fn needs_files(&self) -> bool {
        self.workload.packages > 0.0 || self.settings.queues.is_some()
    }
}
