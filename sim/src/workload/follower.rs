//! Readers of the change feed behind a load balancer. Each connection goes to a random node, and may pause or break at any event.

mod connection;

use std::time::Duration;

use http::Method;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::{Value, json};

use self::connection::{Change, Connection, Event};
use super::{Clients, Pace, editor, now};
use crate::client::{Asking, ask, encoded};
use crate::history::edits::FOLDERS;
use crate::history::followed::{Followed, Version, Versions};
use crate::history::{History, Store};
use crate::host::Host;
use crate::net::Weather;

/// The follower near the first node reads everything. The one near the second reads one of the editors' folders.
pub(crate) const PREFIXES: [&str; 2] = ["", FOLDERS[0]];

/// The connections a second, not counting their own time.
const RATE: f64 = 4.0;

/// How long a connection lasts at most without its pause, and how long the last one may take to reach the end of the feed.
const CONNECTION_MS_MAX: u64 = 1_500;
const LAST_CONNECTION: Duration = Duration::from_secs(10);

/// The part of connections that pause, and the longest pause.
const PAUSED: f64 = 0.25;
const PAUSE_MS_MAX: u64 = 3_000;

/// The part of connections that break before their time is up.
const BROKEN: f64 = 0.3;

/// A pause or a break comes after at most this many events.
const EVENTS_BEFORE_MAX: usize = 12;

/// How long a read waits for a position, in seconds.
const WAIT_S: u64 = 1;

/// How long a read may take. It is short, so that a node that is down does not hold up the follower.
const PATIENCE: Duration = Duration::from_millis(1_500);

/// The part of connections that go to the same node as the one before, and of lists that come from the node of their position.
const SAME_NODE: f64 = 0.3;

/// A workload of plain posts, as that of `scale`, has no follower.
pub(super) fn rate(clients: &Clients) -> f64 {
    let has_follower = match clients.nearest {
        1 => !clients.is_plain(),
        2 => editor::rate(clients) > 0.0,
        _ => false,
    };
    if has_follower { RATE } else { 0.0 }
}

/// Follows the feed until the time is up.
pub(super) async fn follow(clients: &Clients, mut rng: StdRng, pace: Pace) {
    let prefix = PREFIXES[usize::from(clients.nearest) - 1];
    let follower = Follower { weather: &clients.weather, history: &clients.history, hosts: &clients.hosts, prefix };
    let mut node = clients.nearest;
    while pace.next(&mut rng).await {
        node = next_node(&mut rng, node, clients);
        let other = next_node(&mut rng, node, clients);
        let visit = Visit::draw(&mut rng, node, other, pace.until);
        if follower.with(|followed| followed.position.is_none()) {
            follower.begin(visit).await;
        } else {
            follower.resume(visit).await;
        }
    }
}

fn next_node(rng: &mut StdRng, last: u8, clients: &Clients) -> u8 {
    if rng.random_bool(SAME_NODE) { last } else { rng.random_range(1..=clients.nodes()) }
}

/// What happens on one connection.
#[derive(Clone, Copy)]
struct Visit {
    node: u8,
    /// The node that is read at a position of this connection.
    other: u8,
    lasting: Duration,
    pause: Option<Pause>,
    events_max: usize,
}

#[derive(Clone, Copy)]
struct Pause {
    after_events: usize,
    lasting: Duration,
}

impl Visit {
    fn draw(rng: &mut StdRng, node: u8, other: u8, until: Duration) -> Self {
        let lasting = Duration::from_millis(rng.random_range(CONNECTION_MS_MAX / 5..CONNECTION_MS_MAX));
        // A quiet feed has few events, so early ones are more likely.
        let some_event = |rng: &mut StdRng| {
            let bound = rng.random_range(1..=EVENTS_BEFORE_MAX);
            rng.random_range(1..=bound)
        };
        let pause = rng.random_bool(PAUSED).then(|| {
            let lasting = Duration::from_millis(rng.random_range(PAUSE_MS_MAX / 5..PAUSE_MS_MAX));
            Pause { after_events: some_event(rng), lasting: lasting.min(until.saturating_sub(now())) }
        });
        let events_before_pause = pause.map_or(0, |pause| pause.after_events);
        let events_max = if rng.random_bool(BROKEN) { events_before_pause + some_event(rng) } else { usize::MAX };
        Self { node, other, lasting, pause, events_max }
    }
}

pub(crate) struct Follower<'a> {
    pub(crate) weather: &'a Weather,
    pub(crate) history: &'a History,
    pub(crate) hosts: &'a [Host],
    pub(crate) prefix: &'static str,
}

impl Follower<'_> {
    /// Reads the rest of the feed at one of the nodes, which are equal by now, and compares.
    pub(crate) async fn finish(&self, node: u8) -> Option<()> {
        let position = self.with(|followed| followed.position.clone())?;
        let store = self.store(node);
        let shown = self.shown_at(store, "").await?;
        self.with(|followed| followed.connect(store, &shown));
        let mut connection = self.connect(node, Some(position), LAST_CONNECTION).await?;
        while let Some(event) = connection.next().await {
            // The positions of a node alone do not say where the feed ends.
            event.facts_ahead()?;
            self.apply(store, &event);
            if event.facts_ahead() == Some(0) {
                self.forget_withdrawn_artifacts(&shown);
                self.with(|followed| followed.check_equal(node, &shown));
                return Some(());
            }
        }
        let message = format!("the feed of n{node} does not reach its end within {LAST_CONNECTION:?}");
        self.with(|followed| followed.broken.push(message));
        None
    }

    /// If an artifact's only status loses to other content under the same id, reads have no version of it any more. Only the nodes
    /// that saw both contents send an event for that.
    fn forget_withdrawn_artifacts(&self, shown: &Versions) {
        for (artifact, edited) in &self.history.edits().artifacts {
            if edited.has_two_contents && !shown.contains_key(artifact) {
                self.with(|followed| followed.forget(artifact));
            }
        }
    }

    /// Takes the present position of one node, and the list of another.
    async fn begin(&self, visit: Visit) -> Option<()> {
        let first = self.connect(visit.node, None, visit.lasting).await?.next().await?;
        let store = self.store(visit.other);
        let listed = self.shown_at(store, &format!("&position={}", first.id)).await?;
        self.with(|followed| followed.begin(first.id, store, &listed));
        Some(())
    }

    /// Continues at the follower's position for one connection.
    async fn resume(&self, visit: Visit) -> Option<()> {
        let store = self.store(visit.node);
        let shown = self.shown_at(store, "").await.unwrap_or_default();
        self.with(|followed| followed.connect(store, &shown));
        let position = self.with(|followed| followed.position.clone());
        let mut connection = self.connect(visit.node, position, visit.lasting).await?;
        // If the disk was replaced meanwhile, either store may have answered.
        if self.store(visit.node) != store {
            return None;
        }
        let mut last_change = None;
        for count in 1..=visit.events_max {
            let Some(event) = connection.next().await else { break };
            self.apply(store, &event);
            if event.change.is_some() {
                last_change = Some(event);
            }
            if let Some(pause) = visit.pause.filter(|pause| pause.after_events == count) {
                tracing::debug!(node = visit.node, lasting = ?pause.lasting, "the follower pauses");
                connection.pause(pause.lasting).await;
            }
        }
        drop(connection);
        let behind = self.read_behind(visit.other, &last_change?).await.filter(|_| self.are_positions_unique());
        self.with(|followed| followed.broken.extend(behind));
        Some(())
    }

    async fn connect(&self, node: u8, position: Option<String>, lasting: Duration) -> Option<Connection<'_>> {
        let path = format!("/projections/changes?{}", self.filter());
        let mut asking = Asking { patience: lasting, ..Asking::of(node, Method::GET, &path) };
        asking.headers.extend(position.map(|position| ("last-event-id", position)));
        let connection = Connection::open(self.weather, asking).await?;
        if connection.status == 410 {
            tracing::info!(node, "the follower lists again");
            self.with(|followed| followed.position = None);
        }
        (connection.status == 200).then_some(connection)
    }

    fn apply(&self, store: Store, event: &Event) {
        let artifact = event.change.as_ref().map(|change| change.artifact.as_str());
        tracing::debug!(node = store.0, prefix = self.prefix, position = event.id, artifact, "the follower reads");
        self.with(|followed| {
            followed.position = Some(event.id.clone());
            if let Some(Change { artifact, version }) = &event.change {
                followed.observe(store, artifact, *version);
                followed.hear(store, artifact, *version);
            }
            if event.is_at_end() && self.are_positions_unique() {
                followed.check_nothing_is_owed(store.0);
            }
        });
    }

    /// A node that is restored without `--restored` reuses its positions.
    fn are_positions_unique(&self) -> bool {
        !self.hosts.iter().any(Host::was_restored)
    }

    /// The versions of all artifacts of the prefix at a store, including the deleted ones.
    async fn shown_at(&self, store: Store, query: &str) -> Option<Versions> {
        let mut shown = self.list(store.0, query).await?;
        let is_unlisted = |id: &&String| id.starts_with(self.prefix) && !shown.contains_key(*id);
        let unlisted: Vec<String> = self.history.followers().deleted.iter().filter(is_unlisted).cloned().collect();
        for artifacts in unlisted.chunks(1_000) {
            shown.append(&mut self.cursors(store.0, artifacts).await?);
        }
        if self.store(store.0) != store {
            return None;
        }
        self.with(|followed| {
            for (artifact, version) in &shown {
                followed.observe(store, artifact, *version);
            }
        });
        Some(shown)
    }

    async fn list(&self, node: u8, query: &str) -> Option<Versions> {
        let mut versions = Versions::new();
        let mut next = String::new();
        loop {
            let page = self.get(node, &format!("/projections?{}&limit=1000{query}{next}", self.filter())).await?;
            for item in page["items"].as_array()? {
                versions.insert(item["artifact_id"].as_str()?.to_owned(), Version::of(item)?);
            }
            let Some(page) = page["next"].as_str() else { return Some(versions) };
            next = format!("&page={page}");
        }
    }

    async fn cursors(&self, node: u8, artifacts: &[String]) -> Option<Versions> {
        let mut asking = Asking { patience: PATIENCE, ..Asking::of(node, Method::POST, "/projections/cursors") };
        asking.body = json!({"artifact_ids": artifacts}).to_string();
        let answer = ask(self.weather, asking).await.ok().filter(|answer| answer.status == 200)?;
        let version_of = |artifact: &String| match answer.body["retired_versions"][artifact].as_str() {
            Some(text) => Version::retired(text),
            None => Version::of(&answer.body["cursors"][artifact]),
        };
        Some(artifacts.iter().filter_map(|artifact| Some((artifact.clone(), version_of(artifact)?))).collect())
    }

    /// Reads the artifact of an event at its position. Returns what is wrong if the answer has less than the event.
    async fn read_behind(&self, node: u8, event: &Event) -> Option<String> {
        let Change { artifact, version: told } = event.change.as_ref()?;
        let body = self.get(node, &format!("/projections/{}/cursor?position={}", encoded(artifact), event.id)).await?;
        let is_behind = match Version::of(&body) {
            Some(read) => read.token.is_older_than(told.token),
            None => body["status"] == 404 && !self.history.edits().has_two_contents(artifact),
        };
        is_behind.then(|| {
            format!("the feed told {artifact} at {}, and n{node} answers its position with {body}", told.token)
        })
    }

    async fn get(&self, node: u8, path: &str) -> Option<Value> {
        let mut asking = Asking { patience: PATIENCE, ..Asking::of(node, Method::GET, path) };
        asking.headers.push(("prefer", format!("wait={WAIT_S}")));
        Some(ask(self.weather, asking).await.ok()?.body)
    }

    /// The query parameter for the prefix, if there is one.
    fn filter(&self) -> String {
        if self.prefix.is_empty() { String::new() } else { format!("prefix={}", encoded(self.prefix)) }
    }

    fn store(&self, node: u8) -> Store {
        (node, self.hosts[usize::from(node) - 1].store())
    }

    fn with<Output>(&self, visit: impl FnOnce(&mut Followed) -> Output) -> Output {
        visit(self.history.followers().of(self.prefix))
    }
}
