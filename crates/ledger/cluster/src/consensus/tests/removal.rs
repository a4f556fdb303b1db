//! Members that leave, or are forgotten, at bad moments.

use super::*;

impl Net {
    async fn check_forget(&self, asked: &Node, node: NodeId) -> Result<(), QuorumRisk> {
        check_forget(&NodePeers(self.clone(), asked.id), Some(&asked.consensus), node, true).await
    }

    async fn leave(&self, node: &Node) -> Result<(), QuorumRisk> {
        check_leave(&node.consensus).await?;
        self.0.lock().unwrap().leaving.insert(node.id);
        timeout(PATIENCE, node.consensus.wait_until_replaced()).await.unwrap();
        self.0.lock().unwrap().members.remove(&node.id);
        Ok(())
    }

    /// Adds a member that runs only projections.
    fn add_without_ledger(&self, number: u64) {
        let mut world = self.0.lock().unwrap();
        world.members.insert(NodeId::new(number), Region::parse("sa").unwrap());
        world.without_ledger = Some(NodeId::new(number));
    }
}

/// The node that has left is cut off at once: the change must not need it any more.
#[tokio::test(start_paused = true)]
async fn the_ledger_goes_on_when_a_voter_leaves_while_another_is_down() {
    for (leaving, staying, down) in [(0, 1, 2), (0, 2, 1), (1, 0, 2), (2, 0, 1)] {
        let net = Net::default();
        let nodes = net.by_role().await;
        net.cut(nodes[down].id);
        net.leave(&nodes[leaving]).await.unwrap();
        net.cut(nodes[leaving].id);
        nodes[staying].put("spec", "text").await.unwrap();
        assert_eq!(nodes[staying].consensus.status().unwrap().voters, [nodes[staying].id]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_only_voter_cannot_leave_while_its_learner_is_down() {
    let net = Net::default();
    let nodes = [net.start(1, Memory::new(), true).await, net.start(2, Memory::new(), false).await];
    until("both are ready", || nodes.iter().all(|node| node.state() == LedgerState::Ready)).await;
    net.cut(nodes[1].id);
    assert_eq!(net.leave(&nodes[0]).await, Err(QuorumRisk::NoSuccessor));
    nodes[0].put("spec", "text").await.unwrap();
    net.heal();
    net.leave(&nodes[0]).await.unwrap();
    nodes[1].put("later", "text").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_voter_is_forgotten_only_while_the_others_have_a_quorum() {
    let net = Net::default();
    let nodes = net.by_role().await;
    net.cut(nodes[2].id);
    assert_eq!(net.check_forget(&nodes[0], nodes[2].id).await, Ok(()));
    net.cut(nodes[1].id);
    assert_eq!(net.check_forget(&nodes[0], nodes[2].id).await, Err(QuorumRisk::NoQuorum));
    assert_eq!(net.leave(&nodes[0]).await, Err(QuorumRisk::NoQuorum));
    assert_eq!(net.check_forget(&nodes[0], NodeId::new(9)).await, Ok(()), "it has no vote");
    let without_ledger = NodePeers(net.clone(), NodeId::new(9));
    assert_eq!(check_forget(&without_ledger, None, nodes[2].id, true).await, Err(QuorumRisk::NoQuorum));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_reaches_no_ledger_forgets_only_members_without_a_seat() {
    let net = Net::default();
    let nodes = net.by_role().await;
    for node in &nodes {
        net.cut(node.id);
    }
    let without_ledger = NodePeers(net.clone(), NodeId::new(9));
    assert_eq!(check_forget(&without_ledger, None, nodes[2].id, true).await, Err(QuorumRisk::NoLedgerMember));
    assert_eq!(check_forget(&without_ledger, None, NodeId::new(8), false).await, Ok(()));

    let seatless = net.start(4, Memory::new(), false).await;
    assert_eq!(check_forget(&without_ledger, None, nodes[2].id, true).await, Err(QuorumRisk::NoLedgerMember));
    assert_eq!(net.check_forget(&seatless, nodes[2].id).await, Err(QuorumRisk::NoLedgerMember));
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_has_come_back_is_no_quorum_for_its_own_removal() {
    let net = Net::default();
    let nodes = net.by_role().await;
    let without_ledger = NodePeers(net.clone(), NodeId::new(9));
    assert_eq!(check_forget(&without_ledger, None, nodes[0].id, true).await, Err(QuorumRisk::NoQuorum));
}

#[tokio::test(start_paused = true)]
async fn a_member_without_a_ledger_does_not_hold_up_the_replacement_of_a_voter() {
    let net = Net::default();
    let mut nodes = net.by_role().await;
    net.add_without_ledger(9);
    let lost = nodes.pop().unwrap();
    net.0.lock().unwrap().members.remove(&lost.id);
    lost.crash(&net).await;
    nodes.push(net.start(4, Memory::new(), false).await);
    until("the new node votes", || nodes[0].consensus.status().unwrap().voters.contains(&nodes[2].id)).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_ledger_does_not_wait_for_a_member_without_one_to_vote() {
    let net = Net::default();
    let nodes = [net.start(1, Memory::new(), true).await, net.start(2, Memory::new(), false).await];
    net.add_without_ledger(9);
    nodes[0].put("spec", "text").await.unwrap();
}
