//! What operators ask a node about its cluster, and tell it to do there.

use std::sync::atomic::Ordering::SeqCst;

use serde_json::{Value, json};

use crate::exit::Exit;
use crate::fake_node::FakeNode;

#[tokio::test(start_paused = true)]
async fn a_status_is_a_table_and_a_summary_and_for_programs_the_body() {
    let node = FakeNode::new();
    let run = node.run(&["status"]).await;
    let lines: Vec<&str> = run.answers.lines().collect();
    assert_eq!((run.exit, lines.len()), (Exit::Done, 8), "{lines:?}");
    assert!(lines[1].starts_with("00c0ffee00c0ffee  eu      ready  this node"), "{lines:?}");
    assert!(lines[2].ends_with("equal") && lines[3].ends_with("unknown"), "{lines:?}");
    assert_eq!(lines[5], "3 members of the cluster c, with problems:");
    assert_eq!(lines[6], "  us (00000000) is down; has not reported its data yet");
    assert_eq!(lines[7], "this node runs without the ledger: it has --only projections, or its log says why");
    let run = node.run(&["status", "--output", "json"]).await;
    let status: Value = serde_json::from_str(&run.answers).unwrap();
    assert_eq!((&status["digest"], &status["members"][1]["digest"]), (&json!("d"), &Value::Null));
}

#[tokio::test(start_paused = true)]
async fn status_watch_refreshes_every_second_until_a_request_is_refused() {
    for output in ["text", "json"] {
        let node = FakeNode::new();
        *node.requests_left.lock().unwrap() = Some(3);
        let began = tokio::time::Instant::now();
        let run = node.run(&["status", "--watch", "--output", output]).await;
        assert_eq!((run.exit, began.elapsed().as_secs()), (Exit::Config, 3), "once a second");
        let lines = run.answers.lines().filter(|line| line.contains("00c0ffee00c0ffee"));
        assert_eq!(lines.count(), 3, "{}", run.answers);
        assert!(!run.answers.contains('\u{1b}'), "this is no terminal");
        if output == "json" {
            assert!(run.answers.lines().all(|line| serde_json::from_str::<Value>(line).is_ok()));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn status_watch_keeps_retrying_while_the_node_is_down() {
    let node = FakeNode::new();
    node.is_down.store(true, SeqCst);
    let back = {
        let node = node.clone();
        async move {
            tokio::time::sleep(std::time::Duration::from_millis(2_500)).await;
            *node.requests_left.lock().unwrap() = Some(1);
            node.is_down.store(false, SeqCst);
        }
    };
    let (run, ()) = tokio::join!(node.run(&["status", "--watch"]), back);
    assert_eq!((run.exit, run.answers.matches("3 members").count()), (Exit::Config, 1));
    assert_eq!(run.remarks.matches("still trying").count(), 3, "{}", run.remarks);
    assert_eq!(node.run(&["status"]).await.exit, Exit::Config);
}

#[tokio::test(start_paused = true)]
async fn members_are_listed_with_their_addresses() {
    let node = FakeNode::new();
    let run = node.run(&["cluster", "members"]).await;
    assert_eq!(run.exit, Exit::Done);
    assert!(run.answers.contains("00000000000000b0  us      b:7172  b:7171     alive"), "{}", run.answers);
    let status: Value =
        serde_json::from_str(&node.run(&["cluster", "members", "--output", "json"]).await.answers).unwrap();
    assert_eq!(status["members"].as_array().unwrap().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_leaves_says_so_and_one_that_cannot_says_that_it_stays() {
    let node = FakeNode::new();
    let run = node.run(&["cluster", "leave"]).await;
    assert_eq!((run.exit, run.answers.as_str()), (Exit::Transient, ""));
    assert!(run.remarks.contains("plimsoll status"), "{}", run.remarks);
    assert!(!run.remarks.contains("--ack") && !run.remarks.contains("stands"), "{}", run.remarks);
    node.is_busy.store(false, SeqCst);
    let run = node.run(&["cluster", "leave"]).await;
    assert_eq!(run.exit, Exit::Done);
    assert!(run.answers.starts_with("http://0 has left the cluster for good"), "{}", run.answers);
    let run = node.run(&["cluster", "leave", "--output", "json"]).await;
    assert_eq!(run.answers, "{\"left\":true,\"url\":\"http://0\"}\n");
}

#[tokio::test(start_paused = true)]
async fn leave_refuses_more_than_one_url() {
    let [near, far] = [FakeNode::at_distance("a", 1), FakeNode::at_distance("b", 50)];
    let run = FakeNode::run_at(&[near.clone(), far.clone()], &["cluster", "leave"]).await;
    assert_eq!(run.exit, Exit::Config);
    assert!(run.remarks.contains("--url"), "{}", run.remarks);
    for node in [near, far] {
        assert_eq!(node.requests.lock().unwrap().len(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn forget_removes_a_member_unless_it_is_connected_or_unknown() {
    let node = FakeNode::new();
    let run = node.run(&["cluster", "forget", "00000000000000d0"]).await;
    assert_eq!((run.exit, run.answers.as_str()), (Exit::Done, "removed 00000000000000d0\n"));
    let run = node.run(&["cluster", "forget", "00000000000000b0"]).await;
    assert_eq!(run.exit, Exit::Conflict);
    assert!(run.remarks.contains("plimsoll cluster leave"), "{}", run.remarks);
    let run = node.run(&["cluster", "forget", "00000000000000aa"]).await;
    assert_eq!(run.exit, Exit::Refused);
    assert!(run.remarks.contains("plimsoll cluster members"), "{}", run.remarks);
    let asked = node.requests.lock().unwrap().len();
    assert_eq!(node.run(&["cluster", "forget", "lima"]).await.exit, Exit::Refused);
    assert_eq!(node.requests.lock().unwrap().len(), asked, "an invalid node id is not sent");
    assert!(node.run(&["cluster", "forget", "b"]).await.remarks.contains("no member has an id that begins with b"));
    assert!(node.run(&["cluster", "forget", "0000"]).await.remarks.contains("several members match"));
}

#[tokio::test(start_paused = true)]
async fn a_forbidden_request_names_the_missing_scope() {
    let node = FakeNode::new();
    node.is_forbidden.store(true, SeqCst);
    for line in [
        &["status"][..],
        &["status", "--watch"],
        &["cluster", "members"],
        &["cluster", "leave"],
        &["cluster", "forget", "00000000000000d0"],
    ] {
        let run = node.run(line).await;
        assert_eq!((run.exit, run.answers.as_str()), (Exit::Config, ""), "{line:?}");
        assert!(run.remarks.contains("the scope `admin`") && run.remarks.contains("PLIMSOLL_TOKEN"), "{}", run.remarks);
        let run = node.run(&[line, &["--output", "json"]].concat()).await;
        let problem: Value = serde_json::from_str(run.remarks.lines().last().unwrap()).unwrap();
        assert_eq!(problem["status"], 403, "{line:?}");
    }
}
