use super::*;

/// A stream of events, read block by block.
pub(super) struct Events {
    pub(super) body: Body,
    text: String,
}

impl Events {
    pub(super) async fn open(node: &Node, call: Call) -> Self {
        let response = node.begin(call).await;
        assert_eq!(response.status(), 200);
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        Self { body: response.into_body(), text: String::new() }
    }

    /// The next block; `None` at the end.
    pub(super) async fn next(&mut self) -> Option<String> {
        loop {
            if let Some((block, rest)) = self.text.split_once("\n\n") {
                let (block, rest) = (block.to_owned(), rest.to_owned());
                self.text = rest;
                return Some(block);
            }
            let data = self.body.frame().await?.unwrap().into_data().unwrap();
            self.text.push_str(std::str::from_utf8(&data).unwrap());
        }
    }

    /// The next block, which must be a `position` event: its position and its data.
    pub(super) async fn heartbeat(&mut self) -> (String, Value) {
        let block = self.next().await.unwrap();
        let (id, data) = block.split_once("\nevent: position\ndata: ").expect(&block);
        (unbound(id), serde_json::from_str(data).unwrap())
    }

    /// The next change, past blocks that only have an id: its position, artifact and token.
    pub(super) async fn change(&mut self) -> (String, String, Option<String>) {
        loop {
            let block = self.next().await.expect("the stream goes on");
            let lines: Vec<&str> = block.lines().collect();
            let [id, "event: change", data] = lines[..] else { continue };
            let data: plimsoll_wire::http::v1::Change =
                serde_json::from_str(data.strip_prefix("data: ").unwrap()).unwrap();
            return (unbound(id), data.artifact_id, data.committed_version);
        }
    }
}

/// The position in a line, without the digests at its end.
fn unbound(line: &str) -> String {
    line.strip_prefix("id: ").unwrap().split('.').next().unwrap().to_owned()
}

pub(super) fn changes() -> Call {
    get("/projections/changes")
}

#[tokio::test]
async fn a_new_stream_starts_at_the_current_position() {
    let node = Node::new();
    node.accept("old", "t-0", "s").await;
    let mut events = Events::open(&node, changes()).await;
    assert_eq!(events.heartbeat().await.0, "0000000000000007-0000000000000009-1");
    let a = node.accept("a", "t-1", "s").await;
    let (position, artifact, token) = events.change().await;
    assert_eq!((position.as_str(), artifact.as_str()), ("0000000000000007-0000000000000009-2", "a"));
    assert_eq!(token, Some(a));
    node.send(post(&transition_of("theirs", "t-1", "s")).token(OTHER)).await;
    node.send(Call::new(Method::DELETE, "/projections/a")).await;
    let (position, artifact, token) = events.change().await;
    assert_eq!((position.as_str(), artifact.as_str()), ("0000000000000007-0000000000000009-4", "a"));
    assert_eq!(token, None);
}

#[tokio::test]
async fn a_stream_is_resumed() {
    let node = Node::new();
    for number in 1..=5 {
        node.accept(&format!("a-{}", number % 2), &format!("t-{number}"), "s").await;
    }
    let position = |sequence: u64| format!("0000000000000007-0000000000000009-{sequence}");
    let mut events = Events::open(&node, changes().header("last-event-id", &position(0))).await;
    assert_eq!(events.heartbeat().await.0, position(0));
    let (id, artifact, _) = events.change().await;
    assert_eq!((id, artifact.as_str()), (position(1), "a-1"), "each artifact once, at its first change");
    let (id, artifact, _) = events.change().await;
    assert_eq!((id, artifact.as_str()), (position(5), "a-0"), "the last event passes the later changes");
    let query = format!("/projections/changes?last_event_id={}", position(4));
    let mut events = Events::open(&node, get(&query)).await;
    assert_eq!(events.change().await.1, "a-1");
    let mut events = Events::open(&node, get(&query).header("last-event-id", &position(5))).await;
    assert_eq!(events.heartbeat().await.0, position(5), "the header counts");
    for gone in [
        "0000000000000007-0000000000000009-6",
        "0000000000000007-0000000000000008-1",
        "0000000000000008-0000000000000009-1",
    ] {
        let answer = node.send(changes().header("last-event-id", gone)).await;
        assert_eq!(answer.status, 410);
        answer.problem("position-gone");
    }
    assert_eq!(
        node.send(changes().header("last-event-id", "1")).await.problem("bad-request").unwrap(),
        "last-event-id"
    );
}

#[tokio::test(start_paused = true)]
async fn an_event_has_the_status_or_the_version_of_the_retirement() {
    let node = Node::for_paused_clock();
    let mut events = Events::open(&node, changes()).await;
    events.next().await.unwrap();
    let mut data = async || -> Value {
        serde_json::from_str(events.next().await.unwrap().split_once("data: ").unwrap().1).unwrap()
    };
    let version = node.accept("a", "t-1", "in_review").await;
    let since = node.send(get("/projections/a")).await.json()["since"].clone();
    let expected = json!({
        "artifact_id": "a", "committed_version": version, "status": "in_review", "group": "in review", "since": since,
    });
    assert_eq!(data().await, expected);
    node.send(Call::new(Method::DELETE, "/projections/a")).await;
    let retired = node.send(get("/projections/a")).await.json()["retired_version"].clone();
    assert!(retired.as_str().unwrap() > version.as_str());
    assert_eq!(data().await, json!({"artifact_id": "a", "committed_version": null, "retired_version": retired}));
}

#[tokio::test]
async fn a_prefix_leaves_out_other_artifacts() {
    let node = Node::new();
    let mut events = Events::open(&node, get("/projections/changes?prefix=sp%C3%A9cs%2F")).await;
    for artifact in ["spécs-old/a", "spécs", "SPÉCS/a", "spécs/a"] {
        node.accept(artifact, &format!("t-{}", artifact.escape_unicode()), "s").await;
    }
    assert_eq!(events.change().await.1, "spécs/a");
}

#[tokio::test]
async fn a_long_backlog_comes_in_pages() {
    let node = Node::new();
    for number in 0..2_500 {
        node.accept(&format!("{number:04}"), &number.to_string(), "s").await;
    }
    let mut events =
        Events::open(&node, changes().header("last-event-id", "0000000000000007-0000000000000009-0")).await;
    for number in 0..2_500 {
        assert_eq!(events.change().await.1, format!("{number:04}"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_heartbeat_carries_the_position() {
    let node = Node::for_paused_clock();
    let began = tokio::time::Instant::now();
    let mut events = Events::open(&node, changes()).await;
    assert_eq!(events.heartbeat().await.0, "0000000000000007-0000000000000009-0");
    node.send(post(&transition_of("theirs", "t-1", "s")).token(OTHER)).await;
    assert_eq!(events.heartbeat().await.0, "0000000000000007-0000000000000009-1");
    assert_eq!(events.heartbeat().await.0, "0000000000000007-0000000000000009-1");
    assert_eq!(began.elapsed().as_secs(), 8);
}

#[tokio::test(start_paused = true)]
async fn heartbeats_come_between_changes_too() {
    let node = Node::for_paused_clock();
    let mut events = Events::open(&node, changes()).await;
    let freshness = json!({"state": "current", "staleness_ms": 0, "regions_missing": []});
    assert_eq!(
        events.heartbeat().await.1,
        json!({
            "time": "2026-04-22T18:04:11.000000000+00:00",
            "heartbeat_ms": 4_000,
            "elapsed_ms": 0,
            "freshness": freshness,
            "staleness_max_ms": 13_000,
            "cluster_id": "0000000000000009",
        })
    );
    for number in 0..4 {
        node.accept("a", &number.to_string(), "s").await;
        events.change().await;
        tokio::time::advance(Duration::from_secs(1)).await;
    }
    assert!(events.heartbeat().await.1["elapsed_ms"].as_u64() < Some(4_100));
}

#[tokio::test(start_paused = true)]
async fn a_resumed_stream_says_at_once_when_it_has_caught_up() {
    let node = Node::for_paused_clock();
    node.accept("a", "t-1", "s").await;
    let began = tokio::time::Instant::now();
    let mut events =
        Events::open(&node, changes().header("last-event-id", "0000000000000007-0000000000000009-0")).await;
    let behind = events.heartbeat().await.1;
    assert_eq!((&behind["freshness"]["state"], &behind["catching_up"]), (&json!("catching_up"), &json!(true)));
    events.change().await;
    let caught_up = events.heartbeat().await.1;
    assert_eq!((&caught_up["freshness"]["state"], caught_up.get("catching_up")), (&json!("current"), None));
    assert_eq!(began.elapsed().as_secs(), 0);
}

#[tokio::test]
async fn a_stream_ends_with_its_node() {
    let node = Node::new();
    let mut events = Events::open(&node, changes()).await;
    events.next().await.unwrap();
    node.stop.send(true).unwrap();
    assert_eq!(events.next().await, None);
    node.send(changes()).await.problem("not-ready");
}

#[tokio::test]
async fn streams_have_a_bound() {
    let node = Node::new();
    let tenant = |name: &str| TenantId::parse(name).unwrap();
    let feeds = &node.app.requests.limits.change_feeds;
    let take = |name: &str| std::iter::from_fn(|| feeds.acquire_for(&tenant(name)).ok()).collect::<Vec<_>>();
    let own = take("one");
    assert_eq!(own.len(), 10_688);
    node.send(changes()).await.problem("rate-limited");
    let theirs = take("theirs");
    assert_eq!(theirs.len(), 3_562);
    drop(own.into_iter().next());
    let third = take("third");
    assert!(!third.is_empty());
    node.send(changes()).await.problem("overloaded");
    drop((theirs, third));
    Events::open(&node, changes()).await.next().await.unwrap();
}
