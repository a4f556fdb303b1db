//! The clients of one region. They send on schedule, whether or not earlier requests have ended.

use std::ops::Range;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use futures_util::future::{join_all, join3};
use plimsoll_client::{Client, CursorQuery, PostOptions, RetryPolicy, SplitMix64, VersionPrecondition};
use plimsoll_tests::cluster::Cluster;
use plimsoll_tests::node::TOKEN;
use plimsoll_tests::trace::transition;
use plimsoll_wire::problem::Kind;
use serde_json::{from_value, json};

use super::{ARTIFACTS, REQUESTS_PER_SECOND};

const LEDGER_INTERVAL: Duration = Duration::from_secs(1);

/// A longer gap between two acknowledgements is an outage.
const LEDGER_GAP_MAX: Duration = Duration::from_millis(1_500);

const LEDGER_TIMEOUT: Duration = Duration::from_secs(12);

/// An acknowledged post.
#[derive(Clone)]
pub(super) struct Post {
    pub(super) artifact: String,
    pub(super) id: String,
    pub(super) acknowledged: Instant,
}

/// The results of a region's requests.
pub(super) struct Results {
    pub(super) posts: Vec<Post>,
    pub(super) posts_refused: usize,
    pub(super) reads_failed: usize,
    pub(super) ledger_outage: Duration,
}

pub(super) struct Clients<'a> {
    pub(super) cluster: &'a Cluster,
    /// The number of the region's node.
    pub(super) number: u8,
    pub(super) period: Range<Instant>,
    pub(super) random: SplitMix64,
    /// Each is told of every acknowledged post.
    pub(super) observers: Vec<Sender<Post>>,
}

impl Clients<'_> {
    /// Runs them in the region's namespace, until their last request has ended.
    pub(super) fn run(self) -> Results {
        self.cluster.network.host(self.number).inside(|| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
            let (posts, reads_failed, ledger_outage) =
                runtime.block_on(join3(self.post(), self.read_cursors(), self.write_directives()));
            let posts_refused = posts.iter().filter(|post| post.is_none()).count();
            Results { posts: posts.into_iter().flatten().collect(), posts_refused, reads_failed, ledger_outage }
        })
    }

    /// Returns `None` for each refused post.
    async fn post(&self) -> Vec<Option<Post>> {
        let mut urls: Vec<String> = self.cluster.numbers().map(|number| self.cluster.url(number)).collect();
        urls.rotate_left(usize::from(self.number) - 1);
        let client = Client::builder_of(urls).token(TOKEN).build().expect("the URLs are valid");
        let post = async |index| {
            let artifact = artifact(index);
            let id = format!("t{}-{index}", self.number);
            let body = from_value(transition(&artifact, &id, "open", &[])).expect("it is a transition");
            client.post(&body, &PostOptions::default()).await.ok()?;
            let post = Post { artifact, id, acknowledged: Instant::now() };
            for observer in &self.observers {
                observer.send(post.clone()).expect("observers outlast the clients");
            }
            Some(post)
        };
        self.every(Duration::from_secs(1) / REQUESTS_PER_SECOND, post).await
    }

    /// Returns the number of failures.
    async fn read_cursors(&self) -> usize {
        let client = self.without_retries().build().expect("the URL is valid");
        let read = async |index| client.cursor(&artifact(index), &CursorQuery::default()).await.err();
        let errors = self.every(Duration::from_secs(1) / REQUESTS_PER_SECOND, read).await;
        errors.iter().flatten().filter(|error| error.kind() != Some(Kind::NotProjected)).count()
    }

    /// Returns the time without the ledger.
    async fn write_directives(&self) -> Duration {
        let client = self.without_retries().timeout(LEDGER_TIMEOUT).build().expect("the URL is valid");
        let directive = from_value(json!({ "goal": "text" })).expect("it is a directive");
        let write = async |index| {
            let id = format!("d{}-{index}", self.number);
            client.put_directive(&id, &directive, VersionPrecondition::default()).await.ok()?;
            Some(Instant::now())
        };
        let mut times: Vec<Instant> = self.every(LEDGER_INTERVAL, write).await.into_iter().flatten().collect();
        // An outage at either end of the run counts too.
        times.extend([self.period.start, self.period.end]);
        times.sort();
        let gaps = times.windows(2).map(|pair| pair[1] - pair[0]);
        gaps.filter(|gap| *gap > LEDGER_GAP_MAX).map(|gap| gap.saturating_sub(LEDGER_INTERVAL)).sum()
    }

    fn without_retries(&self) -> plimsoll_client::Builder {
        Client::builder(self.cluster.url(self.number)).token(TOKEN).retry(RetryPolicy::never())
    }

    /// Begins at a random phase, so that the fault does not always meet the same moment of a request.
    async fn every<T>(&self, interval: Duration, request: impl AsyncFn(u32) -> T) -> Vec<T> {
        let first = self.period.start + interval.mul_f64(self.random.draw() as f64 / u64::MAX as f64);
        let due = |index: u32| first + interval * index;
        let on_schedule = async |index| {
            tokio::time::sleep_until(due(index).into()).await;
            request(index).await
        };
        let indexes = (0..u32::MAX).take_while(|index| due(*index) < self.period.end);
        join_all(indexes.map(&on_schedule)).await
    }
}

pub(super) fn artifact(index: u32) -> String {
    format!("spec-{}", index % ARTIFACTS)
}
