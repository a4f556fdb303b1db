//! A reader of the change feed behind a load balancer: each connection goes to a random node, and breaks at a random event.

use std::time::Duration;

use http::Method;
use plimsoll_domain::projection::Token;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::{Value, json};

use super::{Clients, Pace};
use crate::client::{Asking, ask, listen};
use crate::history::History;
use crate::history::followed::{Version, Versions};
use crate::host::Host;
use crate::net::Weather;

/// The connections a second, not counting their own time.
const RATE: f64 = 4.0;

/// How long a connection lasts at most, and how long the last one does.
const CONNECTION_MS_MAX: u64 = 1_500;
const LAST_CONNECTION: Duration = Duration::from_secs(3);

/// How long a read waits for a position, in seconds.
const WAIT_S: u64 = 2;

/// There is one follower, near the first node. A workload of plain posts, as that of `scale`, has none.
pub(super) fn rate(clients: &Clients) -> f64 {
    if clients.nearest == 1 && !clients.is_plain() { RATE } else { 0.0 }
}

/// Follows the feed until the time is up.
pub(super) async fn follow(clients: &Clients, mut rng: StdRng, pace: Pace) {
    let follower = Follower { weather: &clients.weather, history: &clients.history };
    // A node that is restored without `--restored` reuses its positions.
    let can_judge = || !clients.hosts.iter().any(Host::was_restored);
    while pace.next(&mut rng).await {
        let [node, other] = [(); 2].map(|()| rng.random_range(1..=clients.nodes()));
        let lasting = Duration::from_millis(rng.random_range(CONNECTION_MS_MAX / 5..CONNECTION_MS_MAX));
        if clients.history.followed().position.is_none() {
            follower.begin(node, other, lasting).await;
            continue;
        }
        let (store, shown) = (clients.store(node), follower.shown_at(node).await);
        let Some(mut events) = follower.resume(node, lasting).await else { continue };
        if rng.random_bool(0.3) {
            events.truncate(rng.random_range(0..=events.len()));
        }
        let is_caught_up = follower.apply(&events);
        let shown = shown.filter(|_| is_caught_up && can_judge() && clients.store(node) == store);
        tracing::debug!(
            node,
            events = events.len(),
            is_judged = shown.is_some(),
            "the follower's connection has ended"
        );
        if let Some(shown) = shown {
            clients.history.followed().check_not_behind(node, &shown);
        }
        if let Some(event) = events.iter().rfind(|event| event.change.is_some()) {
            let behind = follower.read_behind(other, event).await.filter(|_| can_judge());
            clients.history.followed().broken.extend(behind);
        }
    }
}

/// An event of the feed. That of a position has no change.
struct Event {
    id: String,
    change: Option<(String, Version)>,
}

/// Two parts of a portable position: how far the end of its feed was ahead, and the time of the latest fact there.
fn ahead_and_latest(position: &str) -> Option<(u64, u64)> {
    let [_, _, _, ahead, times] = position.split('-').collect::<Vec<_>>()[..] else { return None };
    Some((ahead.parse().ok()?, u64::from_str_radix(times.get(..16)?, 16).ok()?))
}

pub(crate) struct Follower<'a> {
    pub(crate) weather: &'a Weather,
    pub(crate) history: &'a History,
}

impl Follower<'_> {
    /// Reads the rest of the feed at one of the nodes, which are equal by now, and compares.
    pub(crate) async fn finish(&self, node: u8) {
        let Some(shown) = self.shown_at(node).await else { return };
        if self.resume(node, LAST_CONNECTION).await.is_some_and(|events| self.apply(&events)) {
            self.history.followed().check_equal(node, &shown);
        }
    }

    /// Takes the present position of one node, and the list of another.
    async fn begin(&self, node: u8, other: u8, lasting: Duration) -> Option<()> {
        let asking = Asking { patience: lasting, ..Asking::of(node, Method::GET, "/projections/changes") };
        let first = events_of(&listen(self.weather, asking).await.ok()?.text).into_iter().next()?.id;
        let (_, listed_at) = ahead_and_latest(&first)?;
        let versions = self.list(other, &format!("&position={first}")).await?;
        let mut followed = self.history.followed();
        (followed.position, followed.versions, followed.listed_at) = (Some(first), versions, listed_at);
        Some(())
    }

    /// The events of one connection.
    async fn resume(&self, node: u8, lasting: Duration) -> Option<Vec<Event>> {
        let mut asking = Asking { patience: lasting, ..Asking::of(node, Method::GET, "/projections/changes") };
        asking.headers.push(("last-event-id", self.history.followed().position.clone()?));
        let answer = listen(self.weather, asking).await.ok()?;
        if answer.status == 410 {
            tracing::info!(node, detail = %answer.body["detail"], "the follower lists again");
            self.history.followed().position = None;
        }
        (answer.status == 200).then(|| events_of(&answer.text))
    }

    /// Returns whether the events reach the end of their node's feed.
    fn apply(&self, events: &[Event]) -> bool {
        let mut followed = self.history.followed();
        for Event { id, change } in events {
            followed.position = Some(id.clone());
            if let Some((artifact, version)) = change.clone() {
                followed.hear(artifact, version);
            }
        }
        // The id of a shared change has the end that the feed had when it was encoded, which can be before this connection began.
        let mut positions = events.iter().filter(|event| event.change.is_none());
        positions.any(|event| matches!(ahead_and_latest(&event.id), Some((0, _))))
    }

    /// The artifacts that a node lists, and those of the follower that it has retired.
    async fn shown_at(&self, node: u8) -> Option<Versions> {
        let mut shown = self.list(node, "").await?;
        let unlisted: Vec<String> =
            self.history.followed().versions.keys().filter(|id| !shown.contains_key(*id)).cloned().collect();
        for artifact_ids in unlisted.chunks(1_000) {
            let mut asking = Asking::of(node, Method::POST, "/projections/cursors");
            asking.body = json!({"artifact_ids": artifact_ids}).to_string();
            let answer = ask(self.weather, asking).await.ok().filter(|answer| answer.status == 200)?;
            for (artifact, token) in answer.body["retired_versions"].as_object().into_iter().flatten() {
                shown.insert(artifact.clone(), Version { token: token_of(token)?, is_retired: true });
            }
        }
        Some(shown)
    }

    async fn list(&self, node: u8, query: &str) -> Option<Versions> {
        let (mut versions, mut next) = (Versions::new(), String::new());
        loop {
            let page = self.get(node, &format!("/projections?limit=1000{query}{next}")).await?;
            for item in page["items"].as_array()? {
                versions.insert(item["artifact_id"].as_str()?.to_owned(), version_of(item)?);
            }
            let Some(page) = page["next"].as_str() else { return Some(versions) };
            next = format!("&page={page}");
        }
    }

    /// Reads the artifact of an event at its position. Returns what is wrong if the answer has less than the event.
    async fn read_behind(&self, node: u8, Event { id, change }: &Event) -> Option<String> {
        let (artifact, told) = change.as_ref()?;
        let body = self.get(node, &format!("/projections/{artifact}/cursor?position={id}")).await?;
        let is_behind = match version_of(&body) {
            Some(read) => read.token.is_older_than(told.token),
            None => body["status"] == 404,
        };
        is_behind.then(|| {
            format!("the feed told {artifact} at {}, and n{node} answers its position with {body}", told.token)
        })
    }

    async fn get(&self, node: u8, path: &str) -> Option<Value> {
        let mut asking = Asking::of(node, Method::GET, path);
        asking.headers.push(("prefer", format!("wait={WAIT_S}")));
        Some(ask(self.weather, asking).await.ok()?.body)
    }
}

fn token_of(text: &Value) -> Option<Token> {
    Token::parse(text.as_str()?).ok()
}

/// Of an event, an item of the list, a cursor, or the problem for a retired artifact.
fn version_of(json: &Value) -> Option<Version> {
    let retired = token_of(&json["retired_version"]);
    Some(Version { token: retired.or_else(|| token_of(&json["committed_version"]))?, is_retired: retired.is_some() })
}

/// The whole events of a stream.
fn events_of(stream: &str) -> Vec<Event> {
    let event = |block: &str| {
        let field = |name: &str| block.lines().find_map(|line| line.strip_prefix(name));
        let data: Value = serde_json::from_str(field("data: ")?).ok()?;
        let change = data["artifact_id"].as_str().map(str::to_owned).zip(version_of(&data));
        Some(Event { id: field("id: ")?.to_owned(), change })
    };
    stream.split_inclusive("\n\n").filter(|block| block.ends_with("\n\n")).map_while(event).collect()
}
