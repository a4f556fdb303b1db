//! Feeds over a store in memory, with the source's task, in paused time.

mod known_faults;
mod laws;
mod repairs;
mod sharing;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use plimsoll_domain::id::{ArtifactId, Author, NodeId, TenantId};
use plimsoll_domain::projection::{Body, Draft, Expectation, Fact, Submission};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_storage::StoredIdentity;
use plimsoll_storage::engine::memory::Memory;
use plimsoll_storage::engine::{Batch, Direction, Engine, EngineError, KeyRange, Rows, Table};
use plimsoll_storage::error::ReadError;
use plimsoll_storage::options::Options;
use plimsoll_storage::projection::{Bookmark, Position, Projections, Series};
use plimsoll_wire::http::v1::Change;
use plimsoll_wire::record::v1::StoredFact;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::filter::Filter;
use super::follower::Follower;
use super::reader_progress::ReaderProgress;
use super::source::{Sizes, Source};
use crate::http::app::{App, Inner};
use crate::projections::lost::Authors;

const NOW: u64 = 1_776_000_000_000_000_000;

/// Longer than a few feeds wait for a change, and much shorter than a heartbeat.
const QUIET: Duration = Duration::from_millis(100);

/// Counts the rows that are read from the log, and can fail to read them.
#[derive(Default)]
struct WatchedDisk {
    memory: Memory,
    log_rows: AtomicU64,
    has_broken_log: AtomicBool,
}

impl Engine for WatchedDisk {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.memory.get(table, key)
    }

    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a> {
        if table == Table::Log && self.has_broken_log.load(Ordering::Relaxed) {
            return Box::new(std::iter::once(Err(EngineError::DiskFull)));
        }
        let count = move |_: &_| {
            self.log_rows.fetch_add(u64::from(table == Table::Log), Ordering::Relaxed);
        };
        Box::new(self.memory.scan(table, range, direction).inspect(count))
    }

    fn commit(&self, batch: Batch) -> Result<(), EngineError> {
        self.memory.commit(batch)
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.memory.sync()
    }

    fn disk_bytes(&self) -> Result<u64, EngineError> {
        self.memory.disk_bytes()
    }

    fn reopen(&self) -> Result<(), EngineError> {
        self.memory.reopen()
    }
}

/// What a feed asks for.
#[derive(Debug, Clone, Copy)]
struct Interest {
    tenant: &'static str,
    prefixes: &'static [&'static str],
}

const EVERYTHING: Interest = Interest { tenant: "one", prefixes: &[""] };

const fn under(prefixes: &'static [&'static str]) -> Interest {
    Interest { tenant: "one", prefixes }
}

struct World {
    app: App,
    source: Arc<Source>,
    disk: Arc<WatchedDisk>,
    /// Syncs wait while it has `true`.
    stall: watch::Sender<bool>,
    next_id: AtomicU64,
}

impl World {
    fn new(sizes: Sizes) -> Self {
        let disk = Arc::new(WatchedDisk::default());
        let identity = StoredIdentity { node: NodeId::new(1), incarnation: 1 };
        let options = Options::unlimited(Arc::new(|| UnixNanos::new(NOW)));
        let (projections, writer) = Projections::open(Arc::clone(&disk) as _, identity, &options).unwrap();
        let (stall, is_stalled) = watch::channel(false);
        tokio::spawn(writer.run_as_tasks(move || {
            let mut is_stalled = is_stalled.clone();
            async move { drop(is_stalled.wait_for(|is_stalled| !is_stalled).await) }
        }));
        let app = App::new(Inner { projections, ..App::in_memory().0.into_inner() });
        let source = Arc::new(Source::new(&app, sizes));
        tokio::spawn(Arc::clone(&source).run());
        Self { app, source, disk, stall, next_id: AtomicU64::new(1) }
    }

    fn end(&self) -> u64 {
        self.app.projections.position().sequence
    }

    fn position(&self, sequence: u64) -> Bookmark {
        Bookmark { position: Position { sequence, ..self.app.projections.position() }, portable: None }
    }

    fn open(&self, interest: Interest, position: &Bookmark) -> Feed {
        let reader = ReaderProgress::after(&self.app, position).unwrap();
        let permit = self.app.requests.limits.change_feeds.acquire_for(&tenant(interest.tenant)).unwrap();
        let filter = Filter::new(tenant(interest.tenant), interest.prefixes);
        Feed(Follower::new(&self.source, filter, reader, Authors::Shown, permit).blocks().boxed())
    }

    fn open_at(&self, interest: Interest, sequence: u64) -> Feed {
        self.open(interest, &self.position(sequence))
    }

    /// A transition with a new id.
    fn status(&self, artifact: &str) -> Draft {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed).to_string();
        Draft { artifact_id: artifact.into(), transition_id: id.clone(), status: Some(id), ..Draft::default() }
    }

    fn title(&self, artifact: &str) -> Draft {
        let draft = self.status(artifact);
        Draft { title: draft.status.clone(), status: None, ..draft }
    }

    async fn post_all(&self, name: &str, drafts: impl IntoIterator<Item = Draft>) {
        let post = |draft| Submission::parse(draft).unwrap();
        let posts = drafts.into_iter().map(post).collect();
        let enqueued = self.app.projections.enqueue(&tenant(name), &author(), posts, &Series::default()).await.unwrap();
        for outcome in enqueued.outcomes().await {
            outcome.unwrap();
        }
    }

    async fn post(&self, artifact: &str) {
        self.post_all("one", [self.status(artifact)]).await;
    }

    /// An artifact that does not exist stays as it is.
    async fn delete(&self, name: &str, artifact: &str) {
        let artifact = ArtifactId::parse(artifact).unwrap();
        drop(self.app.projections.retire(&tenant(name), artifact, Expectation::Any, author()).await);
    }

    /// Merges a transition as anti-entropy does, which another node has stamped some nanoseconds before all posts of this one.
    async fn absorb(&self, draft: Draft, node: u64, age: u64) {
        let stamp = Timestamp { time: UnixNanos::new(NOW - age), node: NodeId::new(node) };
        let fact = Fact::new(Body::Transition(Submission::parse(draft).unwrap().transition), stamp);
        for outcome in self.app.projections.absorb(vec![StoredFact { tenant: tenant("one"), fact }]).await.unwrap() {
            outcome.unwrap();
        }
    }

    /// Purges every deleted artifact.
    async fn purge(&self) {
        self.app.projections.purge(self.app.projections.progress().latest).await.unwrap();
    }

    /// What a read shows now.
    async fn version(&self, name: &str, artifact: &str) -> Option<Version> {
        let artifact = ArtifactId::parse(artifact).unwrap();
        let entry = self.app.projections.version(&tenant(name), &artifact).await.unwrap()?;
        let is_deleted = entry.retired_version().is_some();
        (is_deleted || entry.cursor(artifact).is_some()).then(|| Version { text: entry.token.to_text(), is_deleted })
    }
}

fn tenant(name: &str) -> TenantId {
    TenantId::parse(name).unwrap()
}

fn author() -> Author {
    Author::parse("ci").unwrap()
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Version {
    text: String,
    is_deleted: bool,
}

impl Version {
    /// Versions are ordered by their time and node.
    fn is_lower_than(&self, other: &Self) -> bool {
        self.text[..52] < other.text[..52]
    }
}

#[derive(Debug, Clone)]
struct Event {
    id: Bookmark,
    /// `None` for a heartbeat.
    change: Option<(String, Version)>,
}

impl Event {
    fn parse(text: &str) -> Self {
        let [id, name, data] = Vec::from_iter(text.lines().map(|line| line.split_once(": ").unwrap().1))[..] else {
            panic!("{text} is not an event");
        };
        let change = (name == "change").then(|| {
            let Change { artifact_id, committed_version, retired_version, .. } = serde_json::from_str(data).unwrap();
            let is_deleted = committed_version.is_none();
            (artifact_id, Version { text: committed_version.or(retired_version).unwrap(), is_deleted })
        });
        Self { id: id.parse().unwrap(), change }
    }
}

struct Feed(BoxStream<'static, Result<Bytes, ReadError>>);

impl Feed {
    /// The events of the next write, or none if the feed is quiet.
    async fn block(&mut self) -> Vec<Event> {
        let Ok(block) = timeout(QUIET, self.0.next()).await else { return Vec::new() };
        let block = block.expect("the feed goes on").unwrap();
        std::str::from_utf8(&block).unwrap().split_terminator("\n\n").map(Event::parse).collect()
    }

    /// All events until the feed is quiet.
    async fn drain(&mut self) -> Vec<Event> {
        let mut events = Vec::new();
        while let block @ [_, ..] = &self.block().await[..] {
            events.extend_from_slice(block);
        }
        events
    }
}

fn artifacts_of(events: &[Event]) -> Vec<&str> {
    events.iter().filter_map(|event| Some(event.change.as_ref()?.0.as_str())).collect()
}

/// What a reader shows after these events.
fn versions_of(events: &[Event]) -> BTreeMap<String, Version> {
    events.iter().filter_map(|event| event.change.clone()).collect()
}
