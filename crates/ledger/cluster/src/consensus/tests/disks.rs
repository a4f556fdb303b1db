//! Disks that take long.

use super::*;

/// Another one would have the same disks to wait for.
#[tokio::test(start_paused = true)]
async fn a_leader_with_slow_disks_stays_until_it_dies() {
    let net = Net::default();
    let mut nodes = net.three().await;
    for millis in [200, 800] {
        net.0.lock().unwrap().slowness = Duration::from_millis(millis);
        let term = nodes[0].term();
        for round in 0..30 {
            let node = &nodes[round % 3];
            let put = async |part| node.put(&format!("spec-{millis}-{round}-{part}"), "text").await;
            let written = join_all((0..4).map(put)).await;
            assert!(written.iter().all(Result::is_ok), "{round}: {written:?}");
            sleep(Duration::from_millis(millis * (round as u64 % 4))).await;
        }
        assert_eq!(nodes[0].term(), term, "no new leader was elected");
        let dead = nodes.remove(nodes.iter().position(Node::leads).unwrap());
        let (number, engine) = (dead.id.number(), dead.crash(&net).await);
        let begun = Instant::now();
        let key = format!("after-{millis}");
        while let Err(error) = nodes[0].put_with(Some(&key), &key, "text", Expected::Unsaid).await {
            assert!(begun.elapsed() < Duration::from_secs(30), "{error:?}");
        }
        nodes.push(net.start(number, engine, false).await);
        until("there is a leader", || nodes.iter().any(Node::leads)).await;
    }
    agree(&nodes).await;
}

const SLOW_SYNC: Duration = Duration::from_secs(3);

/// Writes at each node in turn, after pauses that meet the syncs in every phase. No write may fail, and no election be held.
async fn commits_without_elections(nodes: &[Node]) {
    let terms = || Vec::from_iter(nodes.iter().map(Node::term));
    let before = terms();
    for round in 0..24 {
        let node = &nodes[round % nodes.len()];
        let put = async |part| node.put(&format!("spec-{round}-{part}"), "text").await;
        let written = join_all((0..3).map(put)).await;
        assert!(written.iter().all(Result::is_ok), "{round}: {written:?}");
        sleep(Duration::from_millis(700 * (round as u64 % 7))).await;
    }
    assert_eq!(terms(), before);
}

#[tokio::test(start_paused = true)]
async fn with_one_voter_down_the_ledger_commits_whichever_disks_take_three_seconds() {
    for fast in small_or_full(vec![None], vec![None, Some(0), Some(1)]) {
        let net = Net::default();
        let mut nodes = net.by_role().await;
        nodes.pop().unwrap().crash(&net).await;
        net.0.lock().unwrap().fast = fast.map(|at: usize| nodes[at].id).into_iter().collect();
        net.0.lock().unwrap().slowness = SLOW_SYNC;
        commits_without_elections(&nodes).await;
    }
}

#[tokio::test(start_paused = true)]
async fn three_voters_with_slow_disks_keep_their_leader() {
    let net = Net::default();
    let nodes = net.three().await;
    net.0.lock().unwrap().slowness = SLOW_SYNC;
    commits_without_elections(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn two_voters_elect_a_leader_in_one_term_whichever_disks_take_three_seconds() {
    for fast in [None, Some(1), Some(2)] {
        let net = Net::default();
        let mut nodes = net.by_role().await;
        net.0.lock().unwrap().fast = fast.map(|at: usize| nodes[at].id).into_iter().collect();
        net.0.lock().unwrap().slowness = SLOW_SYNC;
        let term = nodes[0].term();
        nodes.remove(0).crash(&net).await;
        let begun = Instant::now();
        while let Err(error) = nodes[0].put_with(Some("after"), "after", "text", Expected::Unsaid).await {
            assert!(begun.elapsed() < Duration::from_secs(30), "{fast:?}: {error:?}");
        }
        assert_eq!(nodes[0].term(), term + 1, "{fast:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_disk_alone_is_slow_is_replaced() {
    let net = Net::default();
    let nodes = net.by_role().await;
    net.0.lock().unwrap().fast = [nodes[1].id, nodes[2].id].into();
    net.0.lock().unwrap().slowness = SLOW_SYNC;
    nodes[1].put("slow", "text").await.unwrap();
    until("a node with a fast disk leads", || nodes[1..].iter().any(Node::leads)).await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_entries_do_not_commit_steps_down_although_its_heartbeats_pass() {
    let net = Net::default();
    let nodes = net.by_role().await;
    net.0.lock().unwrap().losing_entries = Some(nodes[0].id);
    let begun = Instant::now();
    while let Err(error) = nodes[1].put_with(Some("lost"), "lost", "text", Expected::Unsaid).await {
        assert!(begun.elapsed() < Duration::from_secs(25), "{error:?}");
    }
    assert!(!nodes[0].leads());
}
