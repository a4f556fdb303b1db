//! Lost decisions in all reads, after two nodes have decided apart.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use plimsoll_storage::projection::Position;
use plimsoll_wire::record::v1::decode_fact;

use super::events::{Events, changes};
use super::repairs::{read, step};
use super::*;

const START: u64 = 1_776_881_051_000_000_000;

/// Two nodes with one clock. They exchange their facts only in [`Regions::heal`], and the tests read at `here`.
struct Regions {
    here: Node,
    there: Node,
    now: Arc<AtomicU64>,
}

impl Regions {
    fn new() -> Self {
        let now = Arc::new(AtomicU64::new(START));
        let [here, there] = [7, 8].map(|number| {
            let now = Arc::clone(&now);
            let clock = Arc::new(move || UnixNanos::new(now.load(Ordering::SeqCst)));
            let (node, writer) = Node::numbered(number, Some("one"), None, Arc::new(|| None), clock);
            tokio::spawn(writer.run_as_tasks(|| async {}));
            node
        });
        Self { here, there, now }
    }

    /// Moves the steady clock too, because a node does not follow a step of its wall clock.
    async fn pass(&self, time: Duration) {
        self.now.fetch_add(u64::try_from(time.as_nanos()).unwrap(), Ordering::SeqCst);
        tokio::time::advance(time).await;
    }

    /// Sends a write a millisecond after the last one.
    async fn write(&self, node: &Node, call: Call) -> Answer {
        self.pass(Duration::from_millis(1)).await;
        let answer = node.send(call).await;
        assert!(answer.status.is_success(), "{answer:?}");
        answer
    }

    /// `job` approves there, and then another author rejects here.
    async fn disagree(&self, artifact: &str) {
        self.write(&self.there, decide(artifact, "approved").token(JOB)).await;
        self.write(&self.here, decide(artifact, "rejected")).await;
    }

    /// The same with `here` deleting the artifact.
    async fn approve_and_delete(&self, artifact: &str) {
        self.write(&self.here, decide(artifact, "draft")).await;
        self.heal().await;
        self.write(&self.there, decide(artifact, "approved").token(JOB)).await;
        self.write(&self.here, delete(artifact)).await;
        self.heal().await;
    }

    async fn heal(&self) {
        for (from, to) in [(&self.there, &self.here), (&self.here, &self.there)] {
            let end = from.app.projections.position();
            let mut at = Position { sequence: 0, ..end };
            while at.sequence < end.sequence {
                let page = from.app.projections.facts(at, 1 << 20, |_| true).await.unwrap().unwrap();
                let facts = page.facts.iter().map(|(_, fact)| decode_fact(fact).unwrap()).collect();
                assert!(to.app.projections.absorb(facts).await.unwrap().iter().all(Result::is_ok));
                at.sequence = page.up_to;
            }
        }
    }

    /// The items of all pages of `/conflicts`.
    async fn conflicts(&self, query: &str, token: &str) -> Vec<Value> {
        let mut items = Vec::new();
        let mut path = format!("/conflicts?{query}");
        loop {
            let page = self.here.send(get(&path).token(token)).await.json();
            items.extend(page["items"].as_array().unwrap_or_else(|| panic!("{page}")).clone());
            let Some(next) = page["next"].as_str() else { return items };
            path = format!("/conflicts?{query}&page={next}");
        }
    }

    async fn metric(&self, name: &str) -> String {
        let text = String::from_utf8(self.here.send(get("/metrics")).await.body.to_vec()).unwrap();
        let start = format!("{name}{{tenant=\"one\"}} ");
        text.lines().find_map(|line| line.strip_prefix(&start)).unwrap().to_owned()
    }
}

/// The id of the transition is the artifact with the status.
fn decide(artifact: &str, status: &str) -> Call {
    post(&transition_of(artifact, &format!("{artifact}:{status}"), status))
}

fn delete(artifact: &str) -> Call {
    Call::new(Method::DELETE, &format!("/projections/{artifact}"))
}

fn texts<'a>(items: &'a Value, field: &str) -> Vec<&'a str> {
    items.as_array().map_or(&[][..], Vec::as_slice).iter().map(|item| item[field].as_str().unwrap_or("none")).collect()
}

/// The transitions of a history or a log that are marked as lost.
fn marked(page: &Value) -> Vec<&str> {
    let items = page["items"].as_array().unwrap().iter().filter(|item| item["lost"] == true);
    items.map(|item| item["transition_id"].as_str().unwrap_or("deletion")).collect()
}

async fn next_change(events: &mut Events) -> Value {
    loop {
        if let Some((_, data)) = events.next().await.unwrap().split_once("\nevent: change\ndata: ") {
            return serde_json::from_str(data).unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn every_read_names_the_lost_decision_and_only_readers_with_a_token_get_its_author() {
    let regions = Regions::new();
    regions.disagree("spec").await;
    regions.heal().await;
    let time = UnixNanos::new(START + 1_000_000).to_text();
    let public = json!({"transition_id": "spec:approved", "status": "approved", "occurred_at": time,
        "stamp": format!("{time}/0000000000000008")});
    let mut whole = public.clone();
    whole["author"] = "job".into();
    for (path, pointer) in [
        ("/projections/spec", "/lost"),
        ("/projections/spec/explanation", "/lost"),
        ("/projections/spec/conflicts", "/lost"),
        ("/projections", "/items/0/lost"),
        ("/projections?conflicted=true&order=-since", "/items/0/lost"),
        ("/conflicts", "/items/0/lost"),
    ] {
        // In turns, so that no reader gets what was cached for the other.
        for (call, expected) in [(get(path), &whole), (anonymous(path), &public), (get(path), &whole)] {
            assert_eq!(regions.here.send(call).await.json().pointer(pointer), Some(&json!([expected])), "{path}");
        }
    }
    let with_refs = regions.here.send(get("/projections").header("prefer", "return=representation")).await.json();
    assert_eq!(
        (&with_refs["items"][0]["lost"], &with_refs["items"][0]["produced_refs"]),
        (&json!([whole]), &json!([]))
    );
    assert_eq!(read(&regions.there, "/projections/spec").await, read(&regions.here, "/projections/spec").await);
}

#[tokio::test(start_paused = true)]
async fn an_older_decision_that_arrives_and_loses_makes_an_event_with_a_new_version() {
    let regions = Regions::new();
    regions.disagree("spec").await;
    let before = read(&regions.here, "/projections/spec").await;
    let mut with_token = Events::open(&regions.here, changes()).await;
    let mut without_token = Events::open(&regions.here, anonymous("/projections/changes")).await;
    regions.heal().await;
    for (events, author) in [(&mut with_token, "job"), (&mut without_token, "none")] {
        let event = next_change(events).await;
        assert_eq!((&event["status"], texts(&event["lost"], "author")), (&json!("rejected"), vec![author]));
        assert_ne!(event["committed_version"], before["committed_version"]);
    }
    regions.write(&regions.here, decide("spec", "done")).await;
    assert_eq!(next_change(&mut with_token).await.get("lost"), None);
}

#[tokio::test(start_paused = true)]
async fn a_lost_decision_stays_marked_after_it_is_settled_and_is_open_again_after_an_undo() {
    let regions = Regions::new();
    let node = &regions.here;
    regions.write(node, decide("spec", "draft")).await;
    regions.heal().await;
    regions.disagree("spec").await;
    regions.heal().await;
    let check = async |open: &[&str], settled: &[&str]| {
        for path in
            ["/projections/spec/transitions", "/writes", "/writes?artifact_id=spec", "/writes/feed?since=2026-01-01"]
        {
            assert_eq!(marked(&read(node, path).await), ["spec:approved"], "{path}");
        }
        let explanation = read(node, "/projections/spec/explanation").await;
        assert_eq!(texts(&explanation["lost"], "status"), open);
        assert_eq!(texts(&explanation["settled"], "status"), settled);
        assert_eq!(regions.conflicts("", ALL).await.len(), open.len());
    };
    regions.write(node, post(&json!({"artifact_id": "spec", "transition_id": "title", "title": "Spec"}))).await;
    check(&["approved"], &[]).await;
    regions.write(node, post(&transition_of("spec", "keep", "rejected"))).await;
    check(&[], &["approved"]).await;
    step(node, "undo", json!({"selection": {"artifact_id": "spec", "transition_id": "keep"}})).await;
    check(&["approved"], &[]).await;
    regions.write(node, decide("spec", "reopened")).await;
    regions.write(node, decide("spec", "done")).await;
    check(&[], &["approved"]).await;
}

#[tokio::test(start_paused = true)]
async fn one_author_has_a_conflict_only_with_a_decision_of_a_person() {
    let regions = Regions::new();
    for artifact in ["tool", "flag", "condition"] {
        let mut body = transition_of(artifact, artifact, "approved");
        body["by_person"] = (artifact == "flag").into();
        let call = if artifact == "condition" { post(&body).header("if-none-match", "*") } else { post(&body) };
        regions.write(&regions.there, call).await;
        regions.write(&regions.here, decide(artifact, "rejected")).await;
    }
    regions.heal().await;
    assert_eq!(texts(&regions.conflicts("", ALL).await.into(), "artifact_id"), ["condition", "flag"]);
    let retry = regions.here.post(&transition_of("flag", "flag", "approved")).await;
    assert_eq!(retry.status, 200, "`by_person` is not content");
}

#[tokio::test(start_paused = true)]
async fn lists_and_counts_select_by_conflicts_and_the_past_has_none() {
    let regions = Regions::new();
    let node = &regions.here;
    regions.disagree("a").await;
    regions
        .write(node, post(&json!({"artifact_id": "a", "transition_id": "owner", "attributes": {"owner": "ann"}})))
        .await;
    regions.write(node, decide("b", "draft")).await;
    regions.heal().await;
    for (conflicted, artifact, group, owners) in [(true, "a", "rejected", 1), (false, "b", "draft", 0)] {
        let filtered = async |path: &str| read(node, &format!("{path}conflicted={conflicted}")).await;
        assert_eq!(texts(&filtered("/projections?").await["items"], "artifact_id"), [artifact]);
        assert_eq!(texts(&filtered("/status-groups?").await["items"], "group"), [group]);
        assert_eq!(filtered("/attribute-names?").await["distinct"], owners);
        assert_eq!(filtered("/attribute-values?name=owner&").await["distinct"], owners);
    }
    let past = "as_of=2027-01-01T00:00:00Z";
    assert_eq!(read(node, &format!("/projections/a?{past}")).await.get("lost"), None);
    for order in ["id", "since"] {
        let page = read(node, &format!("/projections?{past}&order={order}")).await;
        assert_eq!((&page["items"][0]["artifact_id"], page["items"][0].get("lost")), (&json!("a"), None));
    }
    for query in [&format!("conflicted=true&{past}"), "conflicted=yes"] {
        assert_eq!(
            node.send(get(&format!("/projections?{query}"))).await.problem("bad-request").unwrap(),
            "conflicted"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_deletion_that_has_won_is_reported_to_readers_with_a_token() {
    let regions = Regions::new();
    let node = &regions.here;
    regions.approve_and_delete("spec").await;
    let listed = regions.conflicts("", ALL).await;
    assert_eq!((&listed[0]["deleted"], texts(&listed[0]["lost"], "status")), (&json!(true), vec!["approved"]));
    assert_eq!(read(node, "/projections/spec/conflicts").await["lost"], listed[0]["lost"]);
    assert_eq!(marked(&read(node, "/projections/spec/transitions?retired=true").await), ["spec:approved"]);
    assert_eq!(read(node, "/projections?conflicted=true").await["items"], json!([]));
    assert_eq!(node.send(anonymous("/conflicts")).await.json(), json!({"items": [], "next": null}));
    node.send(anonymous("/projections/spec/conflicts")).await.problem("not-projected");

    regions.write(node, post(&transition_of("spec", "back", "approved"))).await;
    assert_eq!(regions.conflicts("", ALL).await, Vec::<Value>::new());
    assert_eq!(
        texts(&read(node, "/projections/spec/explanation").await["settled"], "transition_id"),
        ["spec:approved"]
    );
    regions.write(node, delete("spec")).await;
    regions.write(node, decide("spec", "anew")).await;
    assert_eq!(read(node, "/projections/spec/explanation").await.get("settled"), None, "that was an earlier life");
}

#[tokio::test(start_paused = true)]
async fn a_deletion_that_has_lost_has_no_transition_and_no_status() {
    let regions = Regions::new();
    regions.write(&regions.here, decide("spec", "draft")).await;
    regions.heal().await;
    regions.write(&regions.there, delete("spec").token(JOB)).await;
    regions.write(&regions.here, decide("spec", "approved")).await;
    regions.heal().await;
    let time = UnixNanos::new(START + 2_000_000).to_text();
    let lost =
        json!([{"deleted": true, "author": "job", "occurred_at": time, "stamp": format!("{time}/0000000000000008")}]);
    assert_eq!(read(&regions.here, "/projections/spec").await["lost"], lost);
    regions.write(&regions.here, decide("spec", "done")).await;
    assert_eq!(read(&regions.here, "/projections/spec/explanation").await["settled"], lost);
    assert_eq!(marked(&read(&regions.here, "/writes").await), ["deletion"]);
}

#[tokio::test(start_paused = true)]
async fn the_list_of_conflicts_is_complete_beyond_a_thousand_of_each_kind() {
    const OF_EACH: usize = 1_010;
    let regions = Regions::new();
    let batch = async |node: &Node, token: &str, lines: &dyn Fn(usize) -> Vec<Value>| {
        let body = String::from_iter((0..OF_EACH).flat_map(lines).map(|line| format!("{line}\n")));
        let call = Call::new(Method::POST, "/projections/transitions/batch").token(token);
        regions.write(node, call.header("content-type", "application/x-ndjson").body(body)).await;
    };
    let with_ref = |number: usize, step: &str, produced: Value| {
        json!({"artifact_id": format!("ref/{number}"), "transition_id": format!("{step}-{number}"), "status": "open",
            "produced_refs": [produced]})
    };
    batch(&regions.here, ALL, &|number| vec![with_ref(number, "open", pending("k"))]).await;
    regions.heal().await;
    for (node, token, side, pull_request) in [(&regions.there, JOB, "there", 1), (&regions.here, ALL, "here", 2)] {
        let lines = |number| {
            vec![
                transition_of(&format!("lost/{number}"), &format!("{side}-lost-{number}"), side),
                transition_of(&format!("id/{number}"), &format!("reused-{number}"), side),
                with_ref(number, side, resolved("k", pull_request)),
            ]
        };
        batch(node, token, &lines).await;
    }
    regions.heal().await;

    let items = regions.conflicts("limit=1000", ALL).await;
    let ids = BTreeSet::from_iter(items.iter().map(|item| item["artifact_id"].as_str().unwrap()));
    assert_eq!((items.len(), ids.len()), (3 * OF_EACH, 3 * OF_EACH));
    for item in &items {
        let expected = match item["artifact_id"].as_str().unwrap().split_once('/').unwrap().0 {
            "lost" => (vec![], vec!["there"]),
            "id" => (vec!["id_used_twice"], vec![]),
            _ => (vec!["resolved_twice"], vec![]),
        };
        assert_eq!((texts(&item["conflicts"], "kind"), texts(&item["lost"], "status")), expected, "{item}");
    }
    assert_eq!(read(&regions.here, "/conflicts").await["items"], json!(items[..100]));
}

#[tokio::test(start_paused = true)]
async fn the_list_of_conflicts_has_the_newest_first_and_only_what_the_token_can_read() {
    let regions = Regions::new();
    for artifact in ["ours/2", "theirs/1", "ours/1", "ours/3"] {
        regions.disagree(artifact).await;
    }
    regions.heal().await;
    let since = format!("since={}", UnixNanos::new(START + 6_000_000).to_text().replace("+00:00", "Z"));
    for (query, token, expected) in [
        ("limit=1", ALL, &["ours/3", "ours/1", "theirs/1", "ours/2"][..]),
        ("limit=2", LIMITED, &["ours/3", "ours/1", "ours/2"]),
        (&since, ALL, &["ours/3", "ours/1"]),
        ("", OTHER, &[]),
    ] {
        assert_eq!(texts(&regions.conflicts(query, token).await.into(), "artifact_id"), expected, "{query}");
    }
    assert_eq!(read(&regions.here, "/conflicts?limit=4").await["next"], Value::Null);
    assert_eq!(regions.here.send(get("/conflicts?page=p61")).await.problem("bad-request").unwrap(), "page");
}

#[tokio::test(start_paused = true)]
async fn the_metrics_count_open_conflicts_without_deleted_artifacts() {
    let regions = Regions::new();
    let metrics = async || {
        [
            regions.metric("plimsoll_conflicted_artifacts").await,
            regions.metric("plimsoll_oldest_conflict_age_seconds").await,
        ]
    };
    regions.approve_and_delete("deleted").await;
    assert_eq!(metrics().await, ["0", "0"]);
    for artifact in ["older", "newer"] {
        regions.pass(Duration::from_secs(100)).await;
        regions.disagree(artifact).await;
    }
    regions.heal().await;
    regions.pass(Duration::from_secs(5)).await;
    assert_eq!(metrics().await, ["2", "105"]);
    regions.write(&regions.here, decide("older", "done")).await;
    assert_eq!(metrics().await, ["1", "5"]);
}
