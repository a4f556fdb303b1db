//! A feed leads its client to the state of the store, wherever it takes its events from.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::response::Response;
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::Expectation;
use plimsoll_store::projection::{Bookmark, Post};
use plimsoll_test_size::small_or_full;
use plimsoll_wire::http::v1::Change;
use proptest::prelude::*;
use serde_json::json;

use super::follower::Follower;
use super::reader_progress::ReaderProgress;
use super::shared::{Publisher, SharedFeed};
use crate::http::app::App;
use crate::http::extract;
use crate::http::response_memory::{Recipient, WhenFull};

const TENANTS: [&str; 2] = ["one", "two"];
const ARTIFACTS: [&str; 4] = ["a/1", "a/2", "a", "b/1"];
const FEEDS: [(&str, &str); 4] = [("one", ""), ("one", "a/"), ("one", "a/"), ("two", "a")];

#[derive(Debug, Clone, Copy)]
enum Step {
    Post {
        tenant: &'static str,
        artifact: &'static str,
    },
    /// More than a block holds.
    Burst,
    Delete {
        tenant: &'static str,
        artifact: &'static str,
    },
    Publish,
    Expire,
    RestartPublisher,
    /// Memory becomes scarce, or is free again.
    SwitchMemory,
    Send {
        feed: usize,
    },
    /// The client gets only the first event of a block, and connects again.
    Reconnect {
        feed: usize,
    },
}

fn steps() -> impl Strategy<Value = Step> {
    let target = || (prop::sample::select(&TENANTS[..]), prop::sample::select(&ARTIFACTS[..]));
    prop_oneof![
        12 => target().prop_map(|(tenant, artifact)| Step::Post { tenant, artifact }),
        1 => Just(Step::Burst),
        3 => target().prop_map(|(tenant, artifact)| Step::Delete { tenant, artifact }),
        8 => Just(Step::Publish),
        2 => Just(Step::Expire),
        1 => Just(Step::RestartPublisher),
        3 => Just(Step::SwitchMemory),
        16 => (0..FEEDS.len()).prop_map(|feed| Step::Send { feed }),
        4 => (0..FEEDS.len()).prop_map(|feed| Step::Reconnect { feed }),
    ]
}

fn tenant(name: &str) -> TenantId {
    TenantId::parse(name).unwrap()
}

#[derive(Default)]
struct Client {
    position: Option<Bookmark>,
    artifacts: BTreeMap<String, Change>,
    /// The versions that its present connection has brought.
    versions: BTreeMap<String, Option<String>>,
}

impl Client {
    fn apply(&mut self, event: &str) {
        let [id, name, data] = Vec::from_iter(event.lines().map(|line| line.split_once(": ").unwrap().1))[..] else {
            panic!("{event} is not an event");
        };
        let position: Bookmark = id.parse().unwrap();
        let sequence = |bookmark: &Bookmark| bookmark.position.sequence;
        assert!(self.position.as_ref().map(sequence) <= Some(sequence(&position)), "the position goes back");
        self.position = Some(position);
        if name == "change" {
            let change: Change = serde_json::from_str(data).unwrap();
            let version = change.committed_version.clone().or_else(|| change.retired_version.clone());
            let known = self.versions.insert(change.artifact_id.clone(), version.clone()).flatten();
            assert!(known <= version, "{change:?} follows {known:?}");
            self.artifacts.insert(change.artifact_id.clone(), change);
        }
    }

    fn apply_all(&mut self, block: &str) {
        block.split_terminator("\n\n").for_each(|event| self.apply(event));
    }
}

struct World {
    app: App,
    feed: Arc<SharedFeed>,
    start: Bookmark,
    posts: u64,
}

impl World {
    fn new() -> Self {
        let (app, writer) = App::in_memory();
        tokio::spawn(writer.run_as_tasks(|| async {}));
        let start = Bookmark { position: app.projections.position(), portable: None };
        Self { feed: Arc::new(SharedFeed::new(&app)), app, start, posts: 0 }
    }

    fn open(&self, feed: &Arc<SharedFeed>, (name, prefix): (&str, &str), client: &Client) -> Follower {
        let reader = ReaderProgress::after(&self.app, client.position.as_ref().unwrap_or(&self.start)).unwrap();
        let permit = self.app.requests.limits.change_feeds.acquire_for(&tenant(name)).unwrap();
        Follower::new(self.app.clone(), feed, (tenant(name), prefix.to_owned()), reader, permit)
    }

    async fn post(&mut self, name: &str, artifact: &str) {
        self.posts += 1;
        let id = self.posts.to_string();
        let title = "t".repeat(200);
        let body =
            json!({"artifact_id": artifact, "transition_id": id, "status": id, "title": title, "produced_refs": []});
        let submission = extract::submission(body.to_string().as_bytes()).unwrap();
        let post = Post {
            submission,
            expectation: Expectation::Any,
            author: None,
            common_protocol: plimsoll_wire::peer::NEWEST,
        };
        self.app.projections.submit(&tenant(name), post).await.unwrap();
    }

    /// The state of a client that reads the whole log now, with a shared feed that has nothing.
    async fn read_from_log(&self, interest: (&str, &str)) -> BTreeMap<String, Change> {
        let mut client = Client::default();
        let mut follower = self.open(&Arc::new(SharedFeed::new(&self.app)), interest, &client);
        drain(&mut follower, &mut client).await;
        client.artifacts
    }
}

/// A run has fewer than 5,000 facts, which is five pages or some dozen blocks.
async fn drain(follower: &mut Follower, client: &mut Client) {
    for _ in 0..100 {
        client.apply_all(&follower.step().await.unwrap());
    }
}

fn large_response(app: &App) -> Response {
    let memory = &app.requests.response_memory;
    let response = Response::new(vec![0; 16 << 20].into());
    let counted = memory.count(response, WhenFull::Send, || Recipient::new(None, Arc::default())).unwrap();
    assert!(memory.small_frame_bytes().is_some());
    counted
}

async fn check(steps: Vec<Step>) {
    let mut world = World::new();
    let app = world.app.clone();
    let feed = Arc::clone(&world.feed);
    let mut clients = FEEDS.map(|_| Client::default());
    let mut followers = FEEDS.map(|interest| world.open(&feed, interest, &Client::default()));
    let mut publisher = Publisher::start(&feed, &app);
    let mut unread_response = None;
    for step in steps {
        match step {
            Step::Post { tenant, artifact } => world.post(tenant, artifact).await,
            Step::Burst => {
                for number in 0..80 {
                    world.post("one", &format!("a/{number}")).await;
                }
            }
            Step::Delete { tenant: name, artifact } => {
                let artifact = ArtifactId::parse(artifact).unwrap();
                // An artifact that does not exist cannot be deleted.
                drop(app.projections.retire(&tenant(name), artifact, Expectation::default(), None).await);
            }
            Step::Publish => drop(publisher.read_page().await),
            Step::Expire => {
                tokio::time::advance(Duration::from_secs(3)).await;
                publisher.trim();
            }
            Step::RestartPublisher => publisher = Publisher::start(&feed, &app),
            Step::SwitchMemory if unread_response.is_some() => unread_response = None,
            Step::SwitchMemory => unread_response = Some(large_response(&app)),
            Step::Send { feed } => clients[feed].apply_all(&followers[feed].step().await.unwrap()),
            Step::Reconnect { feed: index } => {
                let block = followers[index].step().await.unwrap();
                block.split_terminator("\n\n").take(1).for_each(|event| clients[index].apply(event));
                clients[index].versions.clear();
                followers[index] = world.open(&feed, FEEDS[index], &clients[index]);
            }
        }
    }
    drop(unread_response);
    while publisher.read_page().await.is_none() {}
    for ((follower, client), interest) in followers.iter_mut().zip(&mut clients).zip(FEEDS) {
        drain(follower, client).await;
        assert_eq!(client.artifacts, world.read_from_log(interest).await, "{interest:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(16, 64)))]

    /// On the way, no position goes back, and within one connection no version does.
    #[test]
    fn a_shared_feed_and_the_log_lead_to_the_same_state_across_any_switch(steps in prop::collection::vec(steps(), 0..60)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        runtime.block_on(check(steps));
    }
}
