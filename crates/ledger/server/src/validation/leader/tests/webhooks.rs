//! The events that receivers get. The tests end the attempts themselves, as a worker would.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::validation::AttemptOutcome::{self, Cancelled, Failed, Lost, Succeeded};
use plimsoll_ledger_domain::validation::{
    Action, AttemptEnd, AttemptId, BuildId, CommitId, Label, QueueName, QueueState, Request,
};
use plimsoll_ledger_wire::http::v1::BuildResults;
use plimsoll_server::http::remote_server::{Dialer, Url};
use plimsoll_server::http::secret::Secret;
use plimsoll_server::http::signature;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::time::{Instant, sleep};

use super::node::{BRANCH, Node, SECOND, clock, until};
use crate::fake_server::{Handler, Reply, Server};
use crate::validation::leader::webhooks::{VALIDATION_EVENTS, Webhook, WebhookOptions};
use crate::validation::queue_handle::{QueueHandle, own_actor};
use crate::validation::results::{self, Origin};

struct Inbox {
    queue: Arc<QueueHandle>,
    secret: &'static str,
    is_down: bool,
    /// The replies other than 204, by the index of the delivery.
    faults: BTreeMap<usize, Reply>,
    deliveries: Vec<Delivery>,
}

#[derive(Clone)]
struct Delivery {
    event: Value,
    at: Instant,
    /// As the receiver reads it before it answers.
    last_green: Option<CommitId>,
}

impl Handler for Inbox {
    fn accepts(&self, address: &str) -> bool {
        assert_eq!(address, "receiver.example:80");
        !self.is_down
    }

    fn handle(&mut self, request: &http::Request<Bytes>) -> Reply {
        assert_eq!(format!("{} {}", request.method(), request.uri()), "POST /hook?key=1");
        if request.headers()["x-hub-signature-256"]
            != signature::sign(&Secret::parse(self.secret).unwrap(), request.body())
        {
            return Reply::new(401, "");
        }
        let event: Value = serde_json::from_slice(request.body()).unwrap();
        assert_eq!(request.headers()["x-plimsoll-event"], event["type"].as_str().unwrap());
        let tenant = &self.queue.ledger.ledger().tenant(&self.queue.settings.tenant);
        let queue = QueueState { tenant, name: &self.queue.settings.name }.queue().unwrap().unwrap();
        let reply = self.faults.remove(&self.deliveries.len()).unwrap_or_else(|| Reply::new(204, ""));
        self.deliveries.push(Delivery {
            event,
            at: Instant::now(),
            last_green: queue.last_green.map(|green| green.commit),
        });
        reply
    }
}

struct Receiver {
    inbox: Server<Inbox>,
    webhook: Arc<Webhook>,
    secret_file: NamedTempFile,
}

impl Receiver {
    fn new(node: &Node, name: &str) -> Self {
        let (queue, secret, secret_file) = (Arc::clone(&node.queue), "hush", NamedTempFile::new().unwrap());
        fs::write(&secret_file, format!("{secret}\n")).unwrap();
        let inbox =
            Server::new(Inbox { queue, secret, is_down: false, faults: BTreeMap::new(), deliveries: Vec::new() });
        let options = WebhookOptions {
            name: Label::new(name),
            url: Url::parse("http://receiver.example/hook?key=1").unwrap(),
            secret_file: secret_file.path().to_owned(),
            tenant: None,
            queues: None,
            events: VALIDATION_EVENTS.into(),
        };
        Self { webhook: Arc::new(Webhook::new(options, Dialer::new(inbox.connector()))), inbox, secret_file }
    }

    /// All deliveries, once the longest back-off is over.
    async fn deliveries(&self) -> Vec<Delivery> {
        sleep(61 * SECOND).await;
        self.inbox.state().deliveries.clone()
    }

    /// The same in short: `started 1`.
    async fn events(&self) -> Vec<String> {
        let end = |text: &Value| text.as_str().unwrap().rsplit(['.', '/']).next().unwrap().to_owned();
        let short =
            |Delivery { event, .. }| format!("{} {}", end(&event["type"]), end(&event["payload"]["request_id"]));
        self.deliveries().await.into_iter().map(short).collect()
    }

    /// Delivered, failed and dropped.
    fn counters(&self) -> [u64; 3] {
        [&self.webhook.delivered, &self.webhook.failed, &self.webhook.dropped]
            .map(|counter| counter.load(Ordering::Relaxed))
    }
}

async fn start() -> (Node, Receiver) {
    let mut node = Node::start(clock(), None, 100 * SECOND).await;
    let receiver = Receiver::new(&node, "chat");
    node.lead(&[&receiver.webhook]).await;
    (node, receiver)
}

async fn build(node: &Node, request: &Request, outcomes: &[AttemptOutcome]) {
    for outcome in outcomes {
        let attempt = AttemptId { request: request.number, mark: node.queue.ledger.draw_mark() };
        let take = Action::Take { attempt, runner: Label::new("test"), lease: None };
        for action in [take, Action::Finish { attempt, end: AttemptEnd::new(*outcome, "") }] {
            node.queue.submit_until_decided(action).await.unwrap();
        }
    }
}

async fn validate(node: &Node, title: &str, outcomes: &[AttemptOutcome]) -> Request {
    let request = node.push(title).await;
    build(node, &request, outcomes).await;
    node.ended(&request).await
}

#[tokio::test(start_paused = true)]
async fn all_requests_but_superseded_ones_are_reported_in_order() {
    let (node, receiver) = start().await;
    let (green, _superseded, red) = (node.push("a").await, node.push("b").await, node.push("c").await);
    build(&node, &green, &[Succeeded]).await;
    build(&node, &red, &[Failed; 2]).await;
    validate(&node, "d", &[Cancelled]).await;
    validate(&node, "e", &[Lost; 4]).await;
    let expected =
        ["started 1", "recorded 1", "started 3", "recorded 3", "started 4", "cancelled 4", "started 5", "cancelled 5"];
    assert_eq!(receiver.events().await, expected);
    assert_eq!(receiver.counters(), [8, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn recorded_has_the_change_of_colour_and_the_commits_since_green() {
    let (node, receiver) = start().await;
    let green = validate(&node, "a", &[Succeeded]).await;
    let skipped = node.repository.commit(BRANCH, "b");
    let red = validate(&node, "c \"quoted\"", &[Failed; 2]).await;
    (0..100).for_each(|_| drop(node.repository.commit(BRANCH, "more")));
    validate(&node, "d", &[Failed; 2]).await;
    validate(&node, "e", &[Failed, Succeeded]).await;

    let recorded: Vec<_> =
        receiver.deliveries().await.into_iter().skip(1).step_by(2).map(|delivery| delivery.event).collect();
    let author = recorded[1]["payload"]["commits"][0]["author"].as_str().unwrap();
    let expected = json!({
        "id": "stovepipe/validation.repository.recorded/acme/request/web/main/2/0",
        "source": "stovepipe",
        "type": "validation.repository.recorded",
        "timestamp_ms": (red.state_since.get() / 1_000_000).to_string(),
        "version": 0,
        "payload": {
            "tenant": "acme", "queue": "web/main", "request_id": "request/web/main/2",
            "commit": red.commit.as_str(), "title": "c \"quoted\"", "state": "failed", "outcome_reason": "build_failed",
            "colour": "red", "flaky": false, "trunk_colour": "red", "colour_changed": true,
            "previous_green": green.commit.as_str(), "commits_complete": true,
            "commits": [
                {"commit": red.commit.as_str(), "title": "c \"quoted\"", "author": author},
                {"commit": skipped.as_str(), "title": "b", "author": author},
            ],
        },
    });
    assert_eq!(recorded[1], expected);
    let all = |field: &str| recorded.iter().map(|event| event["payload"][field].clone()).collect::<Vec<_>>();
    assert_eq!(all("colour"), ["green", "red", "red", "green"]);
    assert_eq!(all("colour_changed"), [true, true, false, true]);
    assert_eq!(all("flaky"), [false, false, false, true]);
    assert_eq!(all("commits_complete"), [false, true, false, false]);
    assert!(all("commits").iter().map(|commits| commits.as_array().unwrap().len()).eq([0, 2, 100, 100]));
}

#[tokio::test(start_paused = true)]
async fn last_green_has_moved_when_recorded_arrives() {
    let (node, receiver) = start().await;
    let green = validate(&node, "a", &[Succeeded]).await;
    assert_eq!(receiver.deliveries().await[1].last_green, Some(green.commit));
}

#[tokio::test(start_paused = true)]
async fn a_failover_during_any_delivery_repeats_it_with_the_same_id() {
    // `recorded 1` and `started 2` are one event of the ledger.
    for (stalled, resumed) in [(0, 0), (1, 1), (2, 1), (3, 3)] {
        let (mut node, receiver) = start().await;
        receiver.inbox.state().faults.insert(stalled, Reply::Silence);
        for request in [node.push("a").await, node.push("b").await] {
            build(&node, &request, &[Succeeded]).await;
        }
        until(async || receiver.inbox.state().faults.is_empty()).await;
        node.lead(&[&receiver.webhook]).await;
        let all = ["started 1", "recorded 1", "started 2", "recorded 2"];
        assert_eq!(receiver.events().await, [&all[..=stalled], &all[resumed..]].concat());
        let ids: BTreeSet<_> =
            receiver.deliveries().await.iter().map(|delivery| delivery.event["id"].to_string()).collect();
        assert_eq!(ids.len(), all.len());
    }
}

#[tokio::test(start_paused = true)]
async fn a_failing_receiver_is_retried_with_back_off_and_holds_up_only_itself() {
    let (mut node, failing) = start().await;
    let healthy = Receiver::new(&node, "deploy");
    node.lead(&[&failing.webhook, &healthy.webhook]).await;
    let redirect = Reply::new(307, "").with("location", "/elsewhere");
    failing.inbox.state().faults = (0..).zip([Reply::Silence, Reply::new(500, ""), Reply::HangUp, redirect]).collect();
    validate(&node, "a", &[Succeeded]).await;
    until(async || healthy.counters() == [2, 0, 0]).await;
    assert_eq!(failing.counters(), [0, 0, 0], "its first delivery still hangs");
    let pauses: Vec<_> =
        failing.deliveries().await.windows(2).map(|pair| (pair[1].at - pair[0].at).as_secs()).collect();
    assert_eq!(pauses, [30 + 1, 2, 4, 8, 0]);
    assert_eq!(failing.counters(), [2, 4, 0]);
}

#[tokio::test(start_paused = true)]
async fn an_event_is_given_up_after_an_hour() {
    let (mut node, receiver) = start().await;
    receiver.inbox.state().is_down = true;
    let since = Instant::now();
    validate(&node, "a", &[Succeeded]).await;
    until(async || matches!(receiver.counters(), [0, _, 1])).await;
    assert_eq!(since.elapsed().as_secs() / 60, 60);
    sleep(SECOND).await;
    node.lead(&[&receiver.webhook]).await;
    receiver.inbox.state().is_down = false;
    assert_eq!(receiver.events().await, ["recorded 1"]);
}

#[tokio::test(start_paused = true)]
async fn a_receiver_that_comes_back_gets_the_newest_events() {
    let (node, receiver) = start().await;
    receiver.inbox.state().is_down = true;
    validate(&node, "a", &[Succeeded]).await;
    until(async || receiver.counters() != [0; 3]).await;
    for _ in 0..102 {
        validate(&node, "more", &[Succeeded]).await;
    }
    receiver.inbox.state().is_down = false;
    let events = receiver.events().await;
    assert_eq!([&events[0], &events[1], &events[200]], ["started 1", "started 4", "recorded 103"]);
    assert!(matches!(receiver.counters(), [201, _, 5]), "{:?}", receiver.counters());
}

#[tokio::test(start_paused = true)]
async fn a_new_webhook_gets_no_history_and_an_idle_queue_no_events() {
    let (mut node, old) = start().await;
    validate(&node, "a", &[Succeeded]).await;
    assert_eq!(old.events().await.len(), 2);
    let (new, idle) = (Receiver::new(&node, "deploy"), node.queue.state().await.unwrap());
    node.lead(&[&old.webhook, &new.webhook]).await;
    assert!(new.events().await.is_empty());
    assert_eq!(node.queue.state().await.unwrap(), idle);
    validate(&node, "b", &[Succeeded]).await;
    assert_eq!(new.events().await, ["started 2", "recorded 2"]);
    assert_eq!(old.events().await.len(), 4);
}

#[tokio::test(start_paused = true)]
async fn the_first_event_of_a_queue_may_come_before_the_leader_has_a_cursor() {
    let mut node = Node::start(clock(), None, 100 * SECOND).await;
    let receiver = Receiver::new(&node, "chat");
    node.push("a").await;
    node.lead(&[&receiver.webhook]).await;
    assert_eq!(receiver.events().await, ["started 1"]);
}

#[tokio::test(start_paused = true)]
async fn a_retry_is_signed_with_the_rotated_secret() {
    let (node, receiver) = start().await;
    receiver.inbox.state().secret = "new";
    node.push("a").await;
    assert!(receiver.events().await.is_empty());
    fs::write(&receiver.secret_file, "new\r\n").unwrap();
    assert_eq!(receiver.events().await, ["started 1"]);
}

#[tokio::test(start_paused = true)]
async fn a_webhook_gets_only_its_tenant_and_queues() {
    for (tenant, queue, expected) in [("acme", "web/main", 1), ("other", "web/main", 0), ("acme", "web/next", 0)] {
        let (mut node, receiver) = start().await;
        let (tenant, queues) = (Some(TenantId::parse(tenant).unwrap()), Some(vec![QueueName::parse(queue).unwrap()]));
        let options = WebhookOptions { tenant, queues, ..receiver.webhook.options.clone() };
        node.lead(&[&Arc::new(Webhook::new(options, Dialer::new(receiver.inbox.connector())))]).await;
        node.push("a").await;
        assert_eq!(receiver.events().await.len(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn each_turn_of_a_project_is_named_once_also_after_late_results_a_failover_and_a_force_push() {
    let (mut node, receiver) = start().await;
    let green = validate(&node, "a", &[Succeeded]).await;
    for (cart, search) in [(0.0, 1.0), (0.0, 0.5), (1.0, 0.0)] {
        let red = validate(&node, "b", &[Failed; 2]).await;
        let file = json!({"projects": [{"name": "cart", "degree": cart}, {"name": "search", "degree": search}]});
        let origin = Origin { build: BuildId::of_attempt(red.attempts[1].mark), commit: &red.commit, base: None };
        results::record(&node.queue, &own_actor(), &origin, &BuildResults::Text(file.to_string())).await.unwrap();
        receiver.deliveries().await;
        node.lead(&[&receiver.webhook]).await;
    }
    node.repository.set_ref(BRANCH, Some(&green.commit));
    node.push("c").await;

    let events = receiver.deliveries().await.into_iter().map(|delivery| delivery.event);
    let turns = events.filter(|event| event["type"] == "validation.projects.changed");
    let turns: Value =
        turns.map(|event| json!([event["payload"]["turned_red"], event["payload"]["turned_green"]])).collect();
    assert_eq!(turns, json!([[["search"], []], [["cart"], ["search"]], [[], ["cart"]]]));
}
