//! Reads after a restart.

use super::*;

/// Cuts the power of all nodes, and starts one alone again.
async fn restart_one(net: &Net, nodes: Vec<Node>) -> (Node, Vec<(u64, Memory)>) {
    let mut engines = Vec::new();
    for node in nodes {
        engines.push((node.id.number(), node.crash(net).await));
    }
    let (number, engine) = engines.remove(0);
    (net.start(number, engine, false).await, engines)
}

#[tokio::test(start_paused = true)]
async fn after_a_power_cut_reads_are_flagged_as_possibly_stale_until_a_quorum_is_back() {
    let net = Net::default();
    let nodes = net.three().await;
    sleep(Duration::from_secs(3)).await;
    nodes[0].put("spec", "text").await.unwrap();
    let (alone, others) = restart_one(&net, nodes).await;
    assert!(alone.goal("spec").is_some() || alone.consensus.reads_may_go_back());
    assert!(alone.goal("spec").is_none(), "or this tests nothing");
    assert_eq!(alone.consensus.catch_up_with_latest().await, Err(SubmitError::NoMajority));
    assert!(alone.consensus.reads_may_go_back());
    let mut nodes = vec![alone];
    for (number, engine) in others {
        nodes.push(net.start(number, engine, false).await);
    }
    nodes[0].consensus.catch_up_with_latest().await.unwrap();
    assert!(nodes[0].goal("spec").is_some() && !nodes[0].consensus.reads_may_go_back());
}

#[tokio::test(start_paused = true)]
async fn writes_from_well_before_a_power_cut_are_readable_without_a_quorum() {
    let net = Net::default();
    let nodes = net.three().await;
    nodes[0].put("spec", "text").await.unwrap();
    sleep(Duration::from_secs(3)).await;
    let (alone, _) = restart_one(&net, nodes).await;
    assert!(alone.goal("spec").is_some() && !alone.consensus.reads_may_go_back());
}

/// The events that it has fetched are in no log of its own.
#[tokio::test(start_paused = true)]
async fn a_crash_during_catch_up_flags_reads_as_possibly_stale() {
    let log_kept = small_or_long(20, LedgerDisk::LOG_KEPT);
    // In both sizes, the events fill several pages.
    let goal = "text".repeat(small_or_long(10_000, 1));
    let net = Net::keeping(log_kept);
    let mut nodes = net.three().await;
    let away = nodes.remove(nodes.iter().position(|node| !node.leads()).unwrap());
    let (number, engine) = (away.id.number(), away.crash(&net).await);
    for round in 0..log_kept * 3 {
        nodes[0].put(&format!("spec-{round}"), &goal).await.unwrap();
    }
    let back = net.start(number, engine, false).await;
    until("it fetches events", || back.goal("spec-0").is_some()).await;
    assert!(back.goal(&format!("spec-{}", log_kept * 3 - 1)).is_none(), "or this tests nothing");
    let engine = back.crash(&net).await;
    for node in nodes {
        node.crash(&net).await;
    }
    let back = net.start(number, engine, false).await;
    assert!(back.consensus.reads_may_go_back());
}
