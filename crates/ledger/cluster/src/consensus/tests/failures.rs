//! Parts of a node that fail while the rest goes on.

use plimsoll_domain::id::LedgerId;
use plimsoll_ledger_wire::peer::Answer;
use plimsoll_storage::engine::{Batch, Direction, Engine as _, KeyRange, Table};

use super::*;

/// Puts another row in the place of a directive of `acme`.
fn damage(engine: &Memory, directive: &str) {
    let rows = |kind: u8, name: &str| {
        let prefix = [b"acme\0".as_slice(), &[kind], name.as_bytes()].concat();
        engine.scan(Table::LedgerState, KeyRange::prefix(&prefix), Direction::Forward).next().unwrap().unwrap()
    };
    let ((key, _), (_, stream_head)) = (rows(2, directive), rows(0, ""));
    let mut batch = Batch::default();
    batch.put(Table::LedgerState, key, stream_head);
    engine.commit(batch).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_damaged_row_fails_the_commands_that_need_it_and_no_others() {
    let net = Net::default();
    let nodes = net.three().await;
    nodes[0].put("spec", "text").await.unwrap();
    let leader = nodes.iter().find(|node| node.leads()).unwrap();
    damage(&leader.engine, "spec");
    for node in &nodes {
        let other = TenantId::parse("other").unwrap();
        let name = node.id.to_string();
        let (damaged, same, others) = tokio::join!(
            node.put("spec", "other text"),
            node.put(&name, "text"),
            node.submit_for(other, None, put(&name, "text", Expected::Absent)),
        );
        assert_eq!(damaged, Err(SubmitError::Unreadable));
        assert!(same.is_ok() && others.is_ok(), "{same:?}, {others:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn another_node_leads_once_the_writer_of_the_leader_has_panicked() {
    let net = Net::default();
    let (leading, others): (Vec<Node>, Vec<Node>) = net.three().await.into_iter().partition(Node::leads);
    let panicked = leading[0].consensus.shared.disk.write::<()>(|_| panic!("on purpose")).await;
    assert!(panicked.is_err());
    others[0].put("spec", "text").await.unwrap();
    until("it says so", || leading[0].state() == LedgerState::Failed).await;
    agree(&others).await;
}

/// The deciding task is gone but openraft keeps running: no other node could lead unless this one steps down.
#[tokio::test(start_paused = true)]
async fn a_leader_whose_task_has_panicked_steps_down_and_may_lead_again_after_its_restart() {
    let net = Net::default();
    let (mut leading, mut others): (Vec<Node>, Vec<Node>) = net.three().await.into_iter().partition(Node::leads);
    let mut failed = leading.remove(0);
    assert!(timeout(PATIENCE, failed.tasks.join_next()).await.is_err());
    net.0.lock().unwrap().doomed_task = Some(failed.deciding_task);
    // The command is sent again, and the next leader decides it.
    others[0].put("spec", "text").await.unwrap();
    assert!(timeout(PATIENCE, failed.tasks.join_next()).await.unwrap().unwrap().unwrap_err().is_panic());
    net.0.lock().unwrap().doomed_task = None;
    assert!(others.iter().any(Node::leads));
    assert!(!failed.consensus.shared.may_lead());

    failed.tasks.spawn(failed.consensus.clone().run(ConsensusTask::Deciding));
    until("it may lead", || failed.consensus.shared.may_lead()).await;
    failed.put("other", "text").await.unwrap();
    others.push(failed);
    agree(&others).await;
}

#[tokio::test(start_paused = true)]
async fn a_restarted_leadership_task_forgets_the_commit_that_it_was_waiting_for() {
    let net = Net::default();
    let mut nodes = net.by_role().await;
    let follower = &mut nodes[1];
    follower.consensus.shared.contact.await_commit(Some(Instant::now()));
    sleep(timing::STALL_MAX).await;
    assert!(follower.consensus.shared.contact.is_stalled());

    follower.tasks.spawn(follower.consensus.clone().run(ConsensusTask::Leadership));
    until("the stall is forgotten", || !follower.consensus.shared.contact.is_stalled()).await;
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_is_polled_while_it_stops_stays_a_voter() {
    let net = Net::default();
    let mut nodes = net.three().await;
    let follower = nodes.remove(nodes.iter().position(|node| !node.leads()).unwrap());
    drop(follower.tasks);
    follower.consensus.clone().stop().await;
    sleep(Duration::from_secs(10)).await;
    for node in &nodes {
        assert_eq!(node.consensus.status().unwrap().voters.len(), 3);
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_stops_does_not_agree_to_a_second_ledger() {
    let node = Net::default().start(1, Memory::new(), true).await;
    node.put("spec", "text").await.unwrap();
    drop(node.tasks);
    node.consensus.clone().stop().await;
    let answer = node.consensus.answer(NodeId::new(2), Question::Accept(LedgerId::new(7))).await.unwrap();
    assert_eq!(answer, Answer::No);
}

#[tokio::test(start_paused = true)]
async fn a_panic_inside_openraft_closes_the_ledger_on_that_node_only() {
    for struck in [0, 1] {
        let net = Net::default();
        let mut nodes = net.by_role().await;
        let failed = nodes.remove(struck);
        let seat = failed.consensus.shared.seat.get().unwrap();
        seat.raft.external_request(|_| panic!("on purpose")).await.unwrap();
        until("it says so", || failed.state() == LedgerState::Failed).await;
        assert_eq!(failed.put("spec", "text").await, Err(SubmitError::Unavailable(LedgerState::Failed)));
        assert_eq!(check_leave(&failed.consensus).await, Err(QuorumRisk::Closed));
        nodes[1].put("spec", "text").await.unwrap();
        agree(&nodes).await;
    }
}

/// The core does not notice when its state machine has died.
#[tokio::test(start_paused = true)]
async fn so_does_a_panic_in_one_of_its_other_tasks() {
    let net = Net::default();
    let nodes = net.by_role().await;
    let seat = nodes[0].consensus.shared.seat.get().unwrap();
    seat.raft.external_state_machine_request(|_| Box::pin(async { panic!("on purpose") })).await.unwrap();
    until("it says so", || nodes[0].state() == LedgerState::Failed).await;
    nodes[1].put("spec", "text").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_falls_silent_is_replaced_in_one_election() {
    for round in 0..8 {
        let net = Net::default();
        // The seeds of the election timeouts.
        net.0.lock().unwrap().starts = round * 100;
        let nodes = net.by_role().await;
        agree(&nodes).await;
        let term = nodes[0].term();
        net.0.lock().unwrap().gone = Some(nodes[0].id);
        sleep(Duration::from_secs(8)).await;
        nodes[1].put("spec", "text").await.unwrap();
        assert_eq!(nodes[1].term(), term + 1, "in round {round}");
    }
}
