//! Ledgers in one process, in paused time. A crash loses the unsynced writes of a disk.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use plimsoll_cluster::cluster::VoterReplacement;
use plimsoll_cluster::ledger::QuorumRisk;
use plimsoll_cluster::members::proxy::Unanswered;
use plimsoll_domain::id::{Actor, NodeId, Region, SeatId, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{self, Content, DirectiveId};
use plimsoll_ledger_domain::{
    Command, CommandBody, CommandId, Expected, IdempotencyKey, Refusal, Sequence, Text, Version,
};
use plimsoll_ledger_storage::{LedgerDisk, LedgerWriter};
use plimsoll_ledger_wire::peer::{Question, decode_answer, decode_question, encode_answer, encode_question};
use plimsoll_storage::engine::memory::Memory;
use plimsoll_test_size::{small_or_full, small_or_long};
use plimsoll_wire::peer::Frames;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

mod dead_voters;
mod disks;
mod distance;
mod failures;
mod hand_over;
mod late_attempts;
mod members;
mod net;
mod removal;
mod restarts;
mod rollback;

use self::net::*;
use super::log_store::LogStore;
use super::state_machine::{Progress, StateMachine};
use super::translate::Types;
use super::*;

#[tokio::test]
async fn the_storage_passes_the_suite_of_openraft() {
    struct Builder;
    impl StoreBuilder<Types, LogStore, StateMachine, JoinHandle<()>> for Builder {
        async fn build(&self) -> Result<(JoinHandle<()>, LogStore, StateMachine), StorageError<Types>> {
            let (disk, work) = LedgerDisk::new(LedgerWriter::open(Arc::new(Memory::new())).unwrap());
            let working = tokio::spawn(work.run_as_task(|| std::future::ready(())));
            let state = StateMachine::new(disk.clone(), None, watch::Sender::new(Progress::default()));
            Ok((working, LogStore::new(disk, Arc::default(), SeatId::new(1)), state))
        }
    }
    Suite::test_all(Builder).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_node_alone_forms_a_ledger_and_finds_it_again() {
    let net = Net::default();
    let node = net.start(1, Memory::new(), true).await;
    until("it leads", || node.leads()).await;
    let first = node.put("spec", "text").await.unwrap();
    assert_eq!((first, node.goal("spec")), (Sequence::new(1), Some(Text::Within("text".into()))));
    let id = node.consensus.status().unwrap().id;
    let engine = node.crash(&net).await;
    let node = net.start(1, engine, true).await;
    let refused = node.put_with(None, "spec", "other", Expected::Absent).await;
    assert_eq!(refused, Err(Refusal::OtherVersion { present: Version::new(1) }.into()));
    assert_eq!(node.consensus.status().unwrap().id, id);
    agree(&[node]).await;
}

#[tokio::test(start_paused = true)]
async fn any_node_accepts_writes_and_serves_linearizable_reads() {
    let net = Net::default();
    let nodes = net.three().await;
    for (number, node) in nodes.iter().enumerate() {
        let id = format!("spec-{number}");
        node.put(&id, "text").await.unwrap();
        assert!(node.goal(&id).is_some(), "an acknowledged write is visible at once");
        for other in &nodes {
            other.consensus.catch_up_with_latest().await.unwrap();
            assert!(other.goal(&id).is_some(), "linearizable reads see it at all nodes");
        }
    }
    let by = nodes[0].put_with(Some("retry"), "spec", "text", Expected::Absent).await.unwrap();
    for node in &nodes {
        assert_eq!(node.put_with(Some("retry"), "spec", "text", Expected::Absent).await, Ok(by));
        let reused = node.put_with(Some("retry"), "spec", "other", Expected::Absent).await;
        assert_eq!(reused, Err(Refusal::KeyReused.into()));
    }
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn long_texts_replicate_to_all_nodes() {
    let net = Net::default();
    let nodes = net.three().await;
    // More at once than one frame holds, and short ones among them.
    let goals: Vec<_> = (0..8).map(|number| number.to_string().repeat(if number == 3 { 9 } else { 700_000 })).collect();
    let follower = nodes.iter().find(|node| !node.leads()).unwrap();
    join_all(goals.iter().map(async |goal| follower.put(&goal[..1], goal).await.unwrap())).await;
    agree(&nodes).await;
    for (node, goal) in nodes.iter().flat_map(|node| goals.iter().map(move |goal| (node, goal))) {
        let text = node.consensus.ledger().text(&acme(), &node.goal(&goal[..1]).unwrap()).unwrap();
        assert!(*text == **goal, "{}", &goal[..1]);
    }
}

#[tokio::test(start_paused = true)]
async fn writes_go_on_when_the_leader_dies_and_nothing_is_lost() {
    let net = Net::default();
    let mut nodes = net.three().await;
    for round in 0..4 {
        let leader = nodes.iter().position(Node::leads).unwrap();
        let dead = nodes.remove(leader);
        let (number, engine) = (dead.id.number(), dead.crash(&net).await);
        let begun = Instant::now();
        nodes[0].put(&format!("spec-{round}"), "text").await.unwrap();
        assert!(begun.elapsed() < Duration::from_secs(3), "it took {:?}", begun.elapsed());
        nodes.push(net.start(number, engine, false).await);
        until("there is a leader", || nodes.iter().any(Node::leads)).await;
    }
    agree(&nodes).await;
    assert!((0..4).all(|round| nodes[2].goal(&format!("spec-{round}")).is_some()));
}

#[tokio::test(start_paused = true)]
async fn a_command_for_a_silent_leader_is_retried_at_its_successor() {
    let net = Net::default();
    let nodes = net.three().await;
    let (leading, others): (Vec<&Node>, Vec<&Node>) = nodes.iter().partition(|node| node.leads());
    net.0.lock().unwrap().gone = Some(leading[0].id);
    let begun = Instant::now();
    others[0].put("spec", "text").await.unwrap();
    assert!(begun.elapsed() < Duration::from_secs(3), "it took {:?}", begun.elapsed());
}

/// If it resumed its term, its read index could be as old as its election.
#[tokio::test(start_paused = true)]
async fn a_leader_that_is_soon_back_has_to_be_elected_again() {
    let net = Net::default();
    let (mut leading, mut nodes): (Vec<Node>, Vec<Node>) = net.three().await.into_iter().partition(Node::leads);
    let before = leading[0].term();
    leading[0].put("spec", "text").await.unwrap();
    let leader = leading.remove(0);
    let (number, engine) = (leader.id.number(), leader.crash(&net).await);
    nodes.push(net.start(number, engine, false).await);
    until("a leader is elected", || nodes.iter().any(Node::leads)).await;
    assert!(nodes.iter().find(|node| node.leads()).unwrap().term() > before);
    nodes[2].consensus.catch_up_with_latest().await.unwrap();
    assert!(nodes[2].goal("spec").is_some());
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_partitioned_follower_reports_no_quorum_and_returns_without_an_election() {
    let net = Net::default();
    let nodes = net.three().await;
    let leader = nodes.iter().find(|node| node.leads()).unwrap();
    let follower = nodes.iter().find(|node| !node.leads()).unwrap();
    net.cut(follower.id);
    let begun = Instant::now();
    assert_eq!(follower.put("spec", "cut off").await, Err(SubmitError::NoMajority));
    assert!((2..=4).contains(&begun.elapsed().as_secs()), "{:?}", begun.elapsed());
    assert_eq!(follower.consensus.catch_up_with_latest().await, Err(SubmitError::NoMajority));
    assert!(follower.goal("first").is_some(), "it can be read");
    leader.put("spec", "text").await.unwrap();
    sleep(Duration::from_secs(30)).await;
    net.heal();
    sleep(Duration::from_secs(5)).await;
    assert!(leader.leads(), "a returning follower does not unseat the leader");
    assert_eq!(follower.goal("spec"), Some(Text::Within("text".into())));
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn retries_to_a_refusing_peer_back_off() {
    let net = Net::default();
    let nodes = net.three().await;
    let (leading, others): (Vec<&Node>, Vec<&Node>) = nodes.iter().partition(|node| node.leads());
    net.0.lock().unwrap().refusing = Some((others[0].id, 0));
    leading[0].put("spec", "text").await.unwrap();
    sleep(Duration::from_secs(10)).await;
    let (_, asked) = net.0.lock().unwrap().refusing.take().unwrap();
    assert!((10..1_000).contains(&asked), "{asked}");
    agree(&nodes).await;
}

/// An entry that the old leader appended without a quorum is applied by all nodes or by none.
#[tokio::test(start_paused = true)]
async fn a_leader_that_is_cut_off_is_replaced() {
    let net = Net::default();
    let nodes = net.three().await;
    let (old, others): (Vec<&Node>, Vec<&Node>) = nodes.iter().partition(|node| node.leads());
    let old = old[0];
    net.cut(old.id);
    let begun = Instant::now();
    let lost = old.put_with(Some("lost"), "lost", "text", Expected::Absent);
    let (lost, written) = tokio::join!(lost, others[0].put("spec", "text"));
    written.unwrap();
    assert_eq!(lost, Err(SubmitError::OutcomeUnknown));
    assert!(begun.elapsed() < Duration::from_secs(12));
    assert_eq!(old.put("spec", "other").await, Err(SubmitError::NoMajority));
    net.heal();
    let told = old.put_with(Some("lost"), "lost", "text", Expected::Absent).await.unwrap();
    assert_eq!(others[0].put_with(Some("lost"), "lost", "text", Expected::Absent).await, Ok(told));
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn an_ineligible_leader_is_replaced_despite_constant_linearizable_reads() {
    let net = Net::default();
    let nodes = net.three().await;
    let unfit = nodes.iter().find(|node| node.leads()).unwrap().id;
    for node in &nodes {
        let consensus = node.consensus.clone();
        tokio::spawn(async move {
            loop {
                let _ = consensus.catch_up_with_latest().await;
                sleep(Duration::from_millis(200)).await;
            }
        });
    }
    net.0.lock().unwrap().unfit = Some(unfit);
    let begun = Instant::now();
    until("another one leads", || nodes.iter().any(|node| node.id != unfit && node.leads())).await;
    assert!(begun.elapsed() < Duration::from_secs(5), "it took {:?}", begun.elapsed());
}

/// The leader's log is the longest, so no other node can be elected.
#[tokio::test(start_paused = true)]
async fn a_leader_without_a_quorum_resumes_when_one_follower_returns() {
    let net = Net::default();
    let (leader, others): (Vec<Node>, Vec<Node>) = net.three().await.into_iter().partition(Node::leads);
    let mut engines = Vec::new();
    for other in others {
        engines.push((other.id.number(), other.crash(&net).await));
    }
    assert_eq!(leader[0].put("spec", "text").await, Err(SubmitError::OutcomeUnknown));
    sleep(Duration::from_secs(60)).await;
    assert_eq!(leader[0].state(), LedgerState::NoMajority);
    let (number, engine) = engines.remove(0);
    let back = net.start(number, engine, false).await;
    until("writes are taken", || leader[0].state() == LedgerState::Ready && back.state() == LedgerState::Ready).await;
    back.put("later", "text").await.unwrap();
    agree(&[leader.into_iter().next().unwrap(), back]).await;
}

/// Each event repeats the content of its directive, although the command is small.
#[tokio::test(start_paused = true)]
async fn many_directives_are_retired_at_once() {
    let net = Net::default();
    let nodes = net.three().await;
    let ids: Vec<String> = (0..60).map(|number| format!("spec-{number}")).collect();
    let goal = "text".repeat(8_000);
    for id in &ids {
        nodes[0].put(id, &goal).await.unwrap();
    }
    join_all(ids.iter().map(|id| nodes[1].retire(id)))
        .await
        .into_iter()
        .for_each(|retired| assert!(retired.is_ok(), "{retired:?}"));
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_away_for_long_fetches_the_events() {
    let log_kept = small_or_long(20, LedgerDisk::LOG_KEPT);
    let net = Net::keeping(log_kept);
    let mut nodes = net.three().await;
    let away = nodes.iter().position(|node| !node.leads()).unwrap();
    let away = nodes.remove(away);
    let (number, engine) = (away.id.number(), away.crash(&net).await);
    for round in 0..log_kept * 3 {
        let goal = if round == 7 { "long".repeat(20_000) } else { round.to_string() };
        nodes[0].put(&format!("spec-{round}"), &goal).await.unwrap();
    }
    nodes.push(net.start(number, engine, false).await);
    agree(&nodes).await;
    nodes[2].put("last", "text").await.unwrap();
    let text = nodes[2].consensus.ledger().text(&acme(), &nodes[2].goal("spec-7").unwrap()).unwrap();
    assert_eq!(text.len(), 80_000);
    nodes.push(net.start(9, Memory::new(), false).await);
    agree(&nodes).await;
}
