//! The votes of dead members, and the leader's traffic to learners.

use super::*;

const GRACE: Duration = Duration::from_secs(12);

/// Longer than a replacement takes after the grace period.
const MARGIN: Duration = Duration::from_secs(8);

/// Three voters in three regions, with the leader first, and then the learners. Nodes whose numbers differ by three share a region.
async fn with_learners(net: &Net, learners: u64) -> Vec<Node> {
    net.0.lock().unwrap().voter_replacement = VoterReplacement::After(GRACE);
    let mut nodes = net.by_role().await;
    for number in 4..4 + learners {
        nodes.push(net.start(number, Memory::new(), false).await);
    }
    until("all are ready", || nodes.iter().all(|node| node.state() == LedgerState::Ready)).await;
    nodes
}

fn voters(node: &Node) -> BTreeSet<u64> {
    node.consensus.status().unwrap().voters.into_iter().map(NodeId::number).collect()
}

fn replacements(nodes: &[Node]) -> u64 {
    nodes.iter().map(|node| node.consensus.voters_replaced()).sum()
}

#[tokio::test(start_paused = true)]
async fn the_ledger_survives_the_deaths_of_all_its_first_voters_in_turn() {
    let net = Net::default();
    let mut nodes = with_learners(&net, 3).await;
    let mut expected = BTreeSet::from([1, 2, 3]);
    for round in 0..3 {
        let dead = nodes.remove(0);
        let number = dead.id.number();
        dead.crash(&net).await;
        sleep(GRACE.saturating_sub(Duration::from_secs(1))).await;
        assert_eq!(voters(&nodes[0]), expected, "the vote has moved too early");
        sleep(MARGIN).await;
        expected.remove(&number);
        expected.insert(number + 3);
        assert_eq!(voters(&nodes[0]), expected);
        nodes[0].put(&format!("spec-{round}"), "text").await.unwrap();
    }
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_rolling_restart_moves_no_vote() {
    let net = Net::default();
    let mut nodes = with_learners(&net, 3).await;
    for _ in 0..nodes.len() {
        let node = nodes.remove(0);
        let number = node.id.number();
        let engine = node.crash(&net).await;
        sleep(GRACE.saturating_sub(Duration::from_secs(2))).await;
        nodes.push(net.start(number, engine, false).await);
        until("all are ready", || nodes.iter().all(|node| node.state() == LedgerState::Ready)).await;
        assert_eq!(voters(&nodes[0]), BTreeSet::from([1, 2, 3]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_vote_waits_for_a_member_of_its_own_region() {
    let net = Net::default();
    let mut nodes = with_learners(&net, 3).await;
    let number = nodes[1].id.number();
    nodes.remove(1).crash(&net).await;
    net.cut(NodeId::new(number + 3));
    sleep(GRACE * 3).await;
    assert_eq!((voters(&nodes[0]), replacements(&nodes)), (BTreeSet::from([1, 2, 3]), 0));
    net.heal();
    sleep(MARGIN).await;
    assert!(voters(&nodes[0]).contains(&(number + 3)));
    assert_eq!((voters(&nodes[0]).len(), replacements(&nodes)), (3, 1));
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_is_cut_off_from_both_voters_gives_no_vote_away() {
    let net = Net::default();
    let nodes = with_learners(&net, 3).await;
    net.cut(nodes[1].id);
    net.cut(nodes[2].id);
    sleep(GRACE * 3).await;
    assert!(nodes[0].put("spec", "text").await.is_err());
    net.heal();
    sleep(MARGIN).await;
    nodes[0].put("spec", "text").await.unwrap();
    assert_eq!((voters(&nodes[0]), replacements(&nodes)), (BTreeSet::from([1, 2, 3]), 0));
}

#[tokio::test(start_paused = true)]
async fn a_replaced_voter_comes_back_as_a_learner() {
    let net = Net::default();
    let mut nodes = with_learners(&net, 3).await;
    let dead = nodes.remove(1);
    let number = dead.id.number();
    let engine = dead.crash(&net).await;
    sleep(GRACE + MARGIN).await;
    let term = nodes[0].term();
    let back = net.start(number, engine, false).await;
    back.put("spec", "text").await.unwrap();
    sleep(GRACE).await;
    assert!(!voters(&back).contains(&number));
    assert_eq!(nodes[0].term(), term, "it has forced an election");
}

#[tokio::test(start_paused = true)]
async fn learners_get_rare_heartbeats() {
    let net = Net::default();
    let nodes = with_learners(&net, 9).await;
    sleep(Duration::from_secs(2)).await;
    let before = net.0.lock().unwrap().questions;
    for _ in 0..100 {
        sleep(Duration::from_millis(100)).await;
        assert!(nodes.iter().all(|node| node.state() == LedgerState::Ready));
    }
    let requests = net.0.lock().unwrap().questions - before;
    let at_the_pace_of_voters = 100 * (nodes.len() - 1);
    assert!(requests < at_the_pace_of_voters, "{requests} requests");
}
