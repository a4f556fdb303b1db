//! The log of writes, and its feed.

use super::repairs::{read, step, write};
use super::*;

fn ids(page: &Value) -> Vec<&str> {
    page["items"].as_array().unwrap().iter().map(|item| item["transition_id"].as_str().unwrap_or("deletion")).collect()
}

async fn after(node: &Node, page: &Value, query: &str) -> Value {
    let path = format!("/writes/feed?position={}{query}", page["position"].as_str().unwrap());
    node.send(get(&path).header("prefer", "wait=20")).await.json()
}

/// A node whose projections are open to readers without a token.
fn with_open_projections() -> Node {
    let clock = Arc::new(|| UnixNanos::new(1_776_881_051_000_000_000));
    let (node, writer) = Node::open_to(Some("one"), None, Arc::new(|| None), clock);
    std::thread::spawn(move || writer.run());
    node
}

#[tokio::test]
async fn the_log_is_paged_in_both_orders_and_only_at_its_own_node() {
    let node = Node::new();
    for (token, id) in [(JOB, "t-1"), (ALL, "t-2"), (JOB, "t-3"), (JOB, "t-4")] {
        write(&node, token, id, json!({"status": "new"})).await;
    }
    for (order, first, second) in [("oldest", ["t-1", "t-3"], "t-4"), ("newest", ["t-4", "t-3"], "t-1")] {
        let path = format!("/writes?author=job&order={order}&limit=2");
        let page = read(&node, &path).await;
        assert_eq!(ids(&page), first);
        let next = format!("{path}&page={}", page["next"].as_str().unwrap());
        assert_eq!(ids(&read(&node, &next).await), [second]);
        Node::new().send(get(&next)).await.problem("position-gone");
    }
    assert_eq!(node.send(get("/writes").token(OTHER)).await.json()["items"], json!([]));
    assert_eq!(node.send(get("/writes?order=id")).await.problem("bad-request").unwrap(), "order");
}

#[tokio::test]
async fn a_reader_without_a_token_gets_no_authors_and_nothing_that_is_deleted_or_undone() {
    let node = with_open_projections();
    let time = write(&node, ALL, "hidden", json!({"status": "new"})).await;
    node.send(Call::new(Method::DELETE, "/projections/spec")).await;
    write(&node, JOB, "undone", json!({"status": "new"})).await;
    write(&node, ALL, "erased", json!({"status": "new", "title": "hunter2"})).await;
    step(&node, "undo", json!({"selection": {"author": "job"}})).await;
    step(&node, "erase", json!({"containing": "hunter2"})).await;
    assert_eq!(ids(&read(&node, "/writes").await), ["hidden", "deletion", "undone", "erased"]);

    for path in ["/writes", "/writes/feed?since=2001-01-01T00:00:00Z", "/projections/spec/transitions"] {
        let page = node.send(anonymous(path)).await.json();
        assert_eq!(ids(&page), ["erased"], "{path}");
        assert!(!page.to_string().contains("author"), "{page}");
    }
    let past = ["/projections/spec", "/projections", "/status-groups"].map(|path| format!("{path}?as_of={time}"));
    let closed = [
        "/writes?author=job",
        "/writes/feed?author=job",
        "/writes?deletions=true",
        "/projections/spec/transitions?undone=true",
    ];
    for path in closed.into_iter().chain(past.iter().map(String::as_str)) {
        node.send(anonymous(path)).await.problem("unauthenticated");
    }
}

#[tokio::test(start_paused = true)]
async fn the_feed_skips_no_status_and_repeats_a_write_that_changes() {
    let node = Node::for_paused_clock();
    write(&node, ALL, "before", json!({"status": "draft"})).await;
    let start = node.send(get("/writes/feed").header("prefer", "wait=20")).await.json();
    assert_eq!(ids(&start), [""; 0]);
    write(&node, JOB, "t-1", json!({"status": "approved"})).await;
    write(&node, ALL, "t-2", json!({"status": "done"})).await;
    let first = after(&node, &start, "&limit=1").await;
    assert_eq!((ids(&first), &first["items"][0]["status"]), (vec!["t-1"], &json!("approved")));
    let second = after(&node, &first, "").await;
    assert_eq!(ids(&second), ["t-2"]);

    let begun = tokio::time::Instant::now();
    let undoing = async {
        tokio::time::sleep(Duration::from_secs(2)).await;
        node.send(post(&transition_of("spec", "elsewhere", "new")).token(OTHER)).await;
        tokio::time::sleep(Duration::from_secs(2)).await;
        step(&node, "undo", json!({"selection": {"author": "job"}})).await;
    };
    let (third, ()) = tokio::join!(after(&node, &second, ""), undoing);
    assert!(ids(&third) == ["t-1"] && third["items"][0]["undone"].is_object(), "{third}");
    assert_eq!(begun.elapsed().as_secs(), 4);
    assert_eq!(ids(&after(&node, &third, "").await), [""; 0]);
    assert_eq!(begun.elapsed().as_secs(), 24);
}

/// etcd's watch lost a deletion to a compaction (etcd-io/etcd#18089), and its clients have to start again after one (cilium/cilium#3011).
#[tokio::test(start_paused = true)]
async fn a_position_from_before_a_purge_still_gets_the_deletion() {
    let node = Node::for_paused_clock();
    let start = read(&node, "/writes/feed").await;
    write(&node, ALL, "t-1", json!({"status": "new"})).await;
    node.send(Call::new(Method::DELETE, "/projections/spec")).await;
    node.app.projections.purge(node.app.projections.progress().latest).await.unwrap();
    assert_eq!(ids(&after(&node, &start, "").await), ["deletion"]);
}

#[tokio::test]
async fn until_includes_the_whole_second_minute_or_day_that_it_names() {
    let node = Node::new();
    write(&node, JOB, "t-1", json!({"status": "new"})).await;
    let last = write(&node, JOB, "t-2", json!({"status": "new"})).await;
    for time in [format!("{}Z", &last[..19]), format!("{}Z", &last[..16]), last[..10].to_owned()] {
        assert_eq!(ids(&read(&node, &format!("/writes?since={time}&until={time}")).await), ["t-1", "t-2"], "{time}");
        let request = json!({"selection": {"since": time, "until": time}, "dry_run": true});
        assert_eq!(step(&node, "undo", request).await["changed"], 2, "{time}");
    }
}
