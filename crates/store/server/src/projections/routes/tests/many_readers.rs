//! Many feeds and lists at once.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Wake, Waker};

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::events::{Events, changes};
use super::*;
use crate::http::response_memory::{Recipient, WhenFull};

async fn open(node: &Node, call: Call) -> Events {
    let mut events = Events::open(node, call).await;
    events.heartbeat().await;
    events
}

async fn metric(node: &Node, name: &str) -> u64 {
    let text = String::from_utf8(node.send(get("/metrics")).await.body.into()).unwrap();
    text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).expect(&text)
}

async fn events_from(node: &Node, source: &str) -> u64 {
    metric(node, &format!("plimsoll_change_feed_events_total{{source=\"{source}\"}}")).await
}

#[derive(Default)]
struct Wakeups(AtomicUsize);

impl Wake for Wakeups {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_wakes_only_the_feeds_of_its_tenant_and_prefix() {
    let node = Node::for_paused_clock();
    let calls = [
        changes(),
        get("/projections/changes?prefix=a/"),
        get("/projections/changes?prefix=b/"),
        changes().token(OTHER),
    ];
    let mut feeds = join_all(calls.map(|call| open(&node, call))).await;
    sleep(Duration::from_millis(100)).await;
    let counters = Vec::from_iter(feeds.iter_mut().map(|feed| {
        let wakeups = Arc::new(Wakeups::default());
        let waker = Waker::from(Arc::clone(&wakeups));
        assert!(std::pin::Pin::new(&mut feed.body).poll_frame(&mut Context::from_waker(&waker)).is_pending());
        wakeups
    }));
    node.accept("a/1", "t-1", "s").await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!(Vec::from_iter(counters.iter().map(|count| count.0.load(Ordering::Relaxed))), [1, 1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn many_feeds_get_quick_changes_in_few_writes_without_reading_the_log() {
    let node = Node::for_paused_clock();
    let feeds = join_all((0..500).map(|_| open(&node, changes()))).await;
    sleep(Duration::from_millis(200)).await;
    let began = Instant::now();
    let posting = async {
        for number in 0..100 {
            node.accept(&number.to_string(), &number.to_string(), "s").await;
            sleep(Duration::from_millis(10)).await;
        }
    };
    let reading = feeds.into_iter().map(async |mut feed| {
        let mut blocks = 0;
        let mut count = 0;
        while count < 100 {
            let block = feed.body.frame().await.unwrap().unwrap().into_data().unwrap();
            count += std::str::from_utf8(&block).unwrap().matches("event: change").count();
            blocks += 1;
        }
        blocks
    });
    let ((), blocks) = tokio::join!(posting, join_all(reading));
    assert!(blocks.iter().all(|blocks| *blocks <= 9), "{blocks:?}");
    assert!(began.elapsed() <= Duration::from_millis(1_200), "{:?}", began.elapsed());
    assert_eq!([events_from(&node, "shared").await, events_from(&node, "log").await], [50_000, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_stalls_delays_nobody_and_misses_nothing() {
    let node = Node::for_paused_clock();
    let mut stalled = open(&node, changes()).await;
    let mut quick = open(&node, changes()).await;
    node.accept("first", "first", "s").await;
    stalled.change().await;
    quick.change().await;
    for number in 0..20 {
        let began = Instant::now();
        node.accept(&number.to_string(), &number.to_string(), "s").await;
        assert_eq!(quick.change().await.1, number.to_string());
        assert!(began.elapsed() < Duration::from_millis(50));
        // Long enough for the first changes to leave the cache.
        sleep(Duration::from_secs(2)).await;
    }
    for number in 0..20 {
        assert_eq!(stalled.change().await.1, number.to_string());
    }
    let from_log = events_from(&node, "log").await;
    assert!(from_log >= 20);
    node.accept("last", "last", "s").await;
    sleep(Duration::from_millis(100)).await;
    assert_eq!(stalled.change().await.1, "last");
    assert_eq!(events_from(&node, "log").await, from_log, "it shares again");
}

#[tokio::test(start_paused = true)]
async fn feeds_that_are_behind_by_the_same_pages_each_continue_from_their_own_position() {
    let node = Node::for_paused_clock();
    for number in 0..1_500 {
        node.accept(&number.to_string(), &number.to_string(), "s").await;
    }
    let mut feeds = Vec::new();
    for first in [700, 0, 999, 1_000, 1_499, 3] {
        let position = format!("0000000000000007-0000000000000009-{first}");
        let mut feed = open(&node, changes().header("last-event-id", &position)).await;
        for number in first..1_500 {
            assert_eq!(feed.change().await.1, number.to_string());
        }
        feeds.push(feed);
    }
}

#[tokio::test(start_paused = true)]
async fn slow_readers_of_a_backlog_stay_far_below_the_memory_at_which_connections_are_closed() {
    let node = Node::for_paused_clock();
    for number in 0..1_000 {
        node.accept(&number.to_string(), &number.to_string(), "s").await;
    }
    let from_start = || changes().header("last-event-id", "0000000000000007-0000000000000009-0");
    let mut open_feeds = Vec::new();
    let mut unread = Vec::new();
    for _ in 0..1_000 {
        // This node has no middleware, which would count the response.
        let response = node.begin(from_start()).await;
        let recipient = || Recipient::new(None, Arc::default());
        let mut feed = node.app.requests.response_memory.count(response, WhenFull::Send, recipient).unwrap();
        let _heartbeat = feed.frame().await;
        unread.push(feed.frame().await.unwrap().unwrap().into_data().unwrap());
        open_feeds.push(feed);
    }
    let bytes: usize = unread.iter().map(Bytes::len).sum();
    assert!((16 << 20..20 << 20).contains(&bytes), "{bytes}");

    let mut feed = open(&node, from_start()).await;
    for number in 0..1_000 {
        assert_eq!(feed.change().await.1, number.to_string());
    }
}

#[tokio::test(start_paused = true)]
async fn a_resumed_feed_without_a_change_of_its_prefix_is_current_at_once() {
    let node = Node::for_paused_clock();
    let quiet = || get("/projections/changes?prefix=quiet/");
    let mut first = Events::open(&node, quiet()).await;
    let (position, _) = first.heartbeat().await;
    sleep(Duration::from_millis(100)).await;
    node.accept("a", "t-1", "s").await;
    node.accept("a", "t-2", "s").await;
    let began = Instant::now();
    let mut resumed = Events::open(&node, quiet().header("last-event-id", &position)).await;
    assert_eq!(resumed.heartbeat().await.1["freshness"]["state"], "catching_up");
    assert_eq!(resumed.heartbeat().await.1["freshness"]["state"], "current");
    assert!(began.elapsed() < Duration::from_millis(100), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_quiet_feed_beside_constant_writes_reports_little_staleness() {
    let node = Node::for_paused_clock();
    let mut quiet = open(&node, get("/projections/changes?prefix=quiet/")).await;
    let posting = async {
        for number in 0..3_000 {
            node.accept("a", &number.to_string(), "s").await;
            sleep(Duration::from_millis(3)).await;
        }
    };
    let reading = async { [quiet.heartbeat().await.1, quiet.heartbeat().await.1] };
    for heartbeat in tokio::join!(posting, reading).1 {
        assert!(heartbeat["freshness"]["staleness_ms"].as_u64().unwrap() <= 100, "{heartbeat}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_heartbeats_of_thousands_of_feeds_are_spread_out() {
    let node = Node::for_paused_clock();
    let feeds = join_all((0..2_000).map(|_| open(&node, changes()))).await;
    let began = Instant::now();
    let times = join_all(feeds.into_iter().map(async |mut feed| {
        feed.heartbeat().await;
        (began.elapsed(), feed)
    }));
    let mut times = Vec::from_iter(times.await.into_iter().map(|(time, _)| time));
    times.sort();
    assert!(times.iter().all(|time| *time <= Duration::from_secs(4)));
    assert_eq!(times.chunk_by(PartialEq::eq).map(<[_]>::len).max(), Some(256));
}

#[tokio::test(start_paused = true)]
async fn lists_and_counts_are_current_without_a_scan() {
    let node = Node::for_paused_clock();
    node.accept("a", "t-1", "draft").await;
    for path in ["/projections?prefix=a", "/projections?order=since", "/status-groups"] {
        assert_eq!(node.send(get(path)).await.json()["items"][0]["group"], "draft", "{path}");
    }
    assert_eq!(node.send(get("/status-groups").token(OTHER)).await.json()["items"], json!([]));
    node.accept("a", "t-2", "final").await;
    assert_eq!(node.send(get("/status-groups")).await.json()["items"][0]["group"], "final");
    node.send(Call::new(Method::DELETE, "/projections/a")).await;
    assert_eq!(node.send(get("/projections?prefix=a")).await.json()["items"], json!([]));
    for (source, expected) in [("index", 5), ("range", 1), ("scan", 0)] {
        assert_eq!(metric(&node, &format!("plimsoll_artifact_lists_total{{source=\"{source}\"}}")).await, expected);
    }
}
