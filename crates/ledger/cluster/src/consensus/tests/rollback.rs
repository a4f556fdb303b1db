//! Nodes that are started on an old copy of their disk.

use super::*;

impl Node {
    fn seat(&self) -> Option<SeatId> {
        self.consensus.shared.seat.get().map(|seat| seat.id.seat)
    }

    async fn stop(self, net: &Net) -> (u64, Memory) {
        (self.id.number(), self.crash(net).await)
    }
}

async fn write_some(node: &Node, name: &str) {
    for round in 0..5 {
        node.put(&format!("{name}-{round}"), "text").await.unwrap();
    }
}

/// Long enough for the witnesses to ask, and for their disks to sync.
async fn settle() {
    sleep(Duration::from_secs(3)).await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_on_an_old_copy_gets_a_new_seat_and_the_leader_goes_on() {
    let net = Net::default();
    let mut nodes = net.by_role().await;
    let (copy, former, term) = (nodes[2].engine.backup(), nodes[2].seat(), nodes[0].term());
    write_some(&nodes[2], "spec").await;
    let (number, _) = nodes.pop().unwrap().stop(&net).await;
    nodes.push(net.start(number, copy, false).await);
    write_some(&nodes[0], "later").await;
    let votes_again = |node: &Node| node.consensus.shared.seat.get().is_some_and(|seat| seat.is_voter());
    until("it votes with a new seat", || nodes[2].seat() != former && votes_again(&nodes[2])).await;
    assert_eq!((nodes[0].state(), nodes[0].term()), (LedgerState::Ready, term));
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_former_leader_on_an_old_copy_rejoins_too() {
    let net = Net::default();
    let mut nodes = net.by_role().await;
    let (copy, former) = (nodes[0].engine.backup(), nodes[0].seat());
    write_some(&nodes[0], "spec").await;
    settle().await;
    let (number, _) = nodes.remove(0).stop(&net).await;
    nodes.push(net.start(number, copy, false).await);
    until("it has a new seat", || nodes[2].seat().is_some_and(|seat| Some(seat) != former)).await;
    until("it is ready", || nodes[2].state() == LedgerState::Ready).await;
    agree(&nodes).await;
    assert!(nodes[2].goal("spec-4").is_some());
}

/// The leader and one follower commit a write while the third voter is down. Then the leader dies, and that follower is rolled back.
/// Returns the two that lack the write, and the leader's disk.
async fn lose_a_write(net: &Net, third_knows_better: bool) -> (Vec<Node>, (u64, Memory)) {
    let mut nodes = net.by_role().await;
    settle().await;
    let copy = nodes[1].engine.backup();
    if third_knows_better {
        write_some(&nodes[0], "spec").await;
        settle().await;
    }
    let (third, engine) = nodes.pop().unwrap().stop(net).await;
    write_some(&nodes[0], "lost").await;
    nodes[0].put("committed", "text").await.unwrap();
    settle().await;
    let (second, _) = nodes.pop().unwrap().stop(net).await;
    let leader = nodes.pop().unwrap().stop(net).await;
    (vec![net.start(second, copy, false).await, net.start(third, engine, false).await], leader)
}

#[tokio::test(start_paused = true)]
async fn a_witness_keeps_a_rolled_back_voter_from_electing_a_leader_without_a_committed_write() {
    let net = Net::default();
    let (mut nodes, (number, engine)) = lose_a_write(&net, true).await;
    sleep(Duration::from_secs(20)).await;
    assert_eq!(nodes[1].put("other", "text").await, Err(SubmitError::NoMajority));
    nodes.push(net.start(number, engine, false).await);
    until("all are ready", || nodes.iter().all(|node| node.state() == LedgerState::Ready)).await;
    agree(&nodes).await;
    assert!(nodes.iter().all(|node| node.goal("committed").is_some()));
}

#[tokio::test(start_paused = true)]
async fn without_a_witness_the_node_that_has_the_write_keeps_it_and_reports_that_it_has_diverged() {
    let net = Net::default();
    let (nodes, (number, engine)) = lose_a_write(&net, false).await;
    nodes[1].put("other", "text").await.unwrap();
    let former_leader = net.start(number, engine, false).await;
    until("it says so", || former_leader.state() == LedgerState::Diverged).await;
    sleep(Duration::from_secs(30)).await;
    write_some(&nodes[1], "later").await;
    write_some(&nodes[1], "latest").await;
    assert_eq!(former_leader.state(), LedgerState::Diverged);
    assert!(former_leader.goal("committed").is_some());
    assert_eq!(nodes[1].state(), LedgerState::Ready);
}

#[tokio::test(start_paused = true)]
async fn a_sole_voter_on_an_old_copy_does_not_lead_a_learner_that_has_more() {
    let net = Net::default();
    let (voter, learner) = (net.start(1, Memory::new(), true).await, net.start(2, Memory::new(), false).await);
    until("it has joined", || learner.state() == LedgerState::Ready).await;
    settle().await;
    let copy = voter.engine.backup();
    write_some(&learner, "spec").await;
    voter.stop(&net).await;
    let voter = net.start(1, copy, false).await;
    assert!(voter.put("fork", "text").await.is_err());
    learner.consensus.recover().await.unwrap();
    until("it has joined", || voter.state() == LedgerState::Ready).await;
    assert!(voter.goal("spec-4").is_some());
}
