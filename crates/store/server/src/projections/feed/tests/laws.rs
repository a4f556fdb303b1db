//! What every reader may rely on, whatever is written, wherever it pauses or reconnects, and whatever the cache holds.
//!
//! 1. A position never passes a fact in the log whose version the reader does not have.
//! 2. No event has a lower version than the node has shown before: in any feed, or in a read before the connection began.
//! 3. A reader that keeps reading gets the state of the store, without waiting for a heartbeat.

use axum::response::Response;
use plimsoll_test_size::small_or_full;
use proptest::prelude::*;

use super::*;
use crate::http::response_memory::{Recipient, WhenFull};

const TENANTS: [&str; 4] = ["one", "one", "one", "two"];
const ARTIFACTS: [&str; 5] = ["a/1", "a/2", "a", "b/1", "c"];
const FEEDS: [Interest; 5] = [
    EVERYTHING,
    under(&["a/"]),
    under(&["a/"]),
    under(&["a/1", "b/", "b"]),
    Interest { tenant: "two", prefixes: &["a"] },
];

#[derive(Debug, Clone, Copy)]
struct Target {
    tenant: &'static str,
    artifact: &'static str,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Post(Target),
    PostWithoutStatus(Target),
    Delete(Target),
    /// A deletion, a post to another artifact, and a post without a status to the deleted one.
    DeleteAndPostTitle(Target),
    /// An old post arrives from another node. A deletion may hide it.
    ArriveLate(&'static str),
    /// The latest post arrives again from another node, which moves its fact to the end of the log.
    Repeat,
    /// So many posts to different artifacts.
    Burst(usize),
    Purge,
    Sleep(Duration),
    /// Memory becomes scarce, or is free again.
    SwitchMemory,
    Read {
        feed: usize,
    },
    /// The client gets only the first events of a block, and connects again.
    Reconnect {
        feed: usize,
        events: usize,
    },
}

/// A large burst fills a block. One case in about three has a burst that fills a segment.
fn steps(burst_max: usize) -> impl Strategy<Value = Step> {
    let artifacts = || prop::sample::select(&ARTIFACTS[..]);
    let targets =
        || (prop::sample::select(&TENANTS[..]), artifacts()).prop_map(|(tenant, artifact)| Target { tenant, artifact });
    prop_oneof![
        24 => targets().prop_map(Step::Post),
        6 => targets().prop_map(Step::PostWithoutStatus),
        6 => targets().prop_map(Step::Delete),
        8 => targets().prop_map(Step::DeleteAndPostTitle),
        4 => artifacts().prop_map(Step::ArriveLate),
        6 => Just(Step::Repeat),
        2 => Just(Step::Burst(burst_max / 8)),
        1 => Just(Step::Burst(burst_max)),
        2 => Just(Step::Purge),
        8 => prop::sample::select(&[20, 20, 6_000, 31_000][..]).prop_map(|ms| Step::Sleep(Duration::from_millis(ms))),
        3 => Just(Step::SwitchMemory),
        24 => (0..FEEDS.len()).prop_map(|feed| Step::Read { feed }),
        20 => (0..FEEDS.len(), 0..4_usize).prop_map(|(feed, events)| Step::Reconnect { feed, events }),
    ]
}

/// By tenant and artifact.
type Versions = BTreeMap<(&'static str, String), Version>;

impl Interest {
    fn matches(self, (tenant, artifact): &(&str, String)) -> bool {
        *tenant == self.tenant && self.prefixes.iter().any(|prefix| artifact.starts_with(prefix))
    }
}

struct Client {
    interest: Interest,
    feed: Feed,
    position: Bookmark,
    versions: Versions,
    /// What reads had shown when its connection began.
    read_before: Versions,
}

struct Run {
    world: World,
    clients: Vec<Client>,
    /// By sequence, the version that a read has shown after that fact.
    written: BTreeMap<u64, ((&'static str, String), Version)>,
    /// The latest that reads have shown, and that feeds have.
    read: Versions,
    sent: Versions,
    last_post: Option<Draft>,
    unread_response: Option<Response>,
}

impl Run {
    fn new(sizes: Sizes) -> Self {
        let world = World::new(sizes);
        let client = |interest| Client {
            interest,
            feed: world.open_at(interest, 0),
            position: world.position(0),
            versions: Versions::new(),
            read_before: Versions::new(),
        };
        let clients = FEEDS.map(client).into();
        let (read, sent) = Default::default();
        Self { world, clients, written: BTreeMap::new(), read, sent, last_post: None, unread_response: None }
    }

    async fn take(&mut self, step: Step) {
        match step {
            Step::Post(target) => self.post(target, self.world.status(target.artifact)).await,
            Step::PostWithoutStatus(target) => self.post(target, self.world.title(target.artifact)).await,
            Step::Delete(target) => self.delete(target).await,
            Step::DeleteAndPostTitle(target) => {
                self.delete(target).await;
                self.post(Target { artifact: "a/1/other", ..target }, self.world.status("a/1/other")).await;
                self.post(target, self.world.title(target.artifact)).await;
            }
            Step::ArriveLate(artifact) => self.absorb(self.world.status(artifact)).await,
            Step::Repeat => {
                if let Some(draft) = self.last_post.take() {
                    self.absorb(draft).await;
                }
            }
            Step::Burst(count) => {
                let artifacts = Vec::from_iter((0..count).map(|number| format!("a/burst-{number}")));
                let before = self.world.end();
                self.world.post_all("one", artifacts.iter().map(|artifact| self.world.status(artifact))).await;
                for (sequence, artifact) in (before + 1..).zip(&artifacts) {
                    self.note_write(sequence, "one", artifact).await;
                }
            }
            Step::Purge => self.world.purge().await,
            Step::Sleep(time) => sleep(time).await,
            Step::SwitchMemory if self.unread_response.is_some() => self.unread_response = None,
            Step::SwitchMemory => self.unread_response = Some(large_response(&self.world.app)),
            Step::Read { feed } => {
                let events = self.clients[feed].feed.block().await;
                self.apply(feed, events).await;
            }
            Step::Reconnect { feed, events } => {
                let mut block = self.clients[feed].feed.block().await;
                // The first block of a connection has only its position.
                block.extend(self.clients[feed].feed.block().await);
                block.truncate(events);
                self.apply(feed, block).await;
                let client = &mut self.clients[feed];
                client.feed = self.world.open(client.interest, &client.position);
                client.read_before = self.read.clone();
            }
        }
    }

    async fn post(&mut self, target: Target, draft: Draft) {
        self.last_post = (target.tenant == "one").then(|| draft.clone());
        self.world.post_all(target.tenant, [draft]).await;
        self.note_write(self.world.end(), target.tenant, target.artifact).await;
    }

    async fn delete(&mut self, target: Target) {
        let before = self.world.end();
        self.world.delete(target.tenant, target.artifact).await;
        if self.world.end() > before {
            self.note_write(self.world.end(), target.tenant, target.artifact).await;
        }
    }

    async fn absorb(&mut self, draft: Draft) {
        let before = self.world.end();
        let artifact = draft.artifact_id.clone();
        self.world.absorb(draft, 2, before + 1).await;
        if self.world.end() > before {
            self.note_write(self.world.end(), "one", &artifact).await;
        }
    }

    async fn note_write(&mut self, sequence: u64, tenant: &'static str, artifact: &str) {
        let Some(version) = self.world.version(tenant, artifact).await else { return };
        let key = (tenant, artifact.to_owned());
        self.written.insert(sequence, (key.clone(), version.clone()));
        self.read.insert(key, version);
    }

    async fn apply(&mut self, feed: usize, events: Vec<Event>) {
        let client = &mut self.clients[feed];
        for Event { id, change } in events {
            if let Some((artifact, version)) = change {
                let key = (client.interest.tenant, artifact);
                assert!(client.interest.matches(&key), "{key:?} is not for {:?}", client.interest);
                for shown in [&self.sent, &client.read_before].into_iter().filter_map(|shown| shown.get(&key)) {
                    assert!(!version.is_lower_than(shown), "{key:?} goes back from {shown:?} to {version:?}");
                }
                self.sent.insert(key.clone(), version.clone());
                client.versions.insert(key, version);
            }
            let before = std::mem::replace(&mut client.position, id).position.sequence;
            let reached = client.position.position.sequence;
            assert!(before <= reached, "the position goes back from {before} to {reached}");
            for (sequence, (key, version)) in self.written.range(before + 1..reached + 1) {
                let has_it = client.versions.get(key).is_some_and(|known| !known.is_lower_than(version));
                if client.interest.matches(key) && !has_it {
                    assert!(!is_in_log(&self.world, *sequence).await, "{reached} has passed {key:?} at {version:?}");
                }
            }
        }
    }

    async fn finish(mut self) {
        self.unread_response = None;
        for feed in 0..self.clients.len() {
            let events = self.clients[feed].feed.drain().await;
            self.apply(feed, events).await;
            let Client { interest, versions, .. } = &self.clients[feed];
            for (key, stored) in self.read.iter().filter(|(key, _)| interest.matches(key)) {
                assert_eq!(versions.get(key), Some(stored), "{key:?} for {interest:?}");
            }
        }
    }
}

async fn is_in_log(world: &World, sequence: u64) -> bool {
    let page = world.app.projections.facts(world.position(sequence - 1).position, 1, |_| true).await.unwrap().unwrap();
    page.facts.first().is_some_and(|(first, _)| *first == sequence)
}

fn large_response(app: &App) -> Response {
    let memory = &app.requests.response_memory;
    let response = Response::new(vec![0; 16 << 20].into());
    let counted = memory.count(response, WhenFull::Send, || Recipient::new(None, Arc::default())).unwrap();
    assert!(memory.small_frame_bytes().is_some());
    counted
}

fn check(sizes: Sizes, steps: Vec<Step>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    runtime.block_on(async {
        let mut run = Run::new(sizes);
        for step in steps {
            run.take(step).await;
        }
        run.finish().await;
    });
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(8, 16)))]

    #[test]
    fn a_reader_misses_nothing_and_no_version_goes_back(steps in prop::collection::vec(steps(1_000), 30..80)) {
        check(Sizes::USUAL, steps);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(32, 128)))]

    #[test]
    fn the_same_holds_when_segments_blocks_and_the_cache_fill_often(steps in prop::collection::vec(steps(40), 0..80)) {
        check(Sizes::SMALL, steps);
    }
}
