//! Ledgers in one process, in paused time. A crash loses the unsynced writes of a disk.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use openraft::StorageError;
use openraft::testing::{StoreBuilder, Suite};
use plimsoll_domain::id::{NodeId, Region, SeatId, TenantId};
use plimsoll_domain::ledger::directives::{self, Content, DirectiveId};
use plimsoll_domain::ledger::{
    Actor, Command, CommandBody, CommandId, Expected, IdempotencyKey, Refusal, Sequence, Text, Version,
};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::engine::memory::Memory;
use plimsoll_store::ledger::{LedgerDisk, LedgerWriter};
use plimsoll_wire::peer::ledger::{Question, decode_answer, decode_question, encode_answer, encode_question};
use plimsoll_wire::peer::{EXTENDS_LEDGER, Frames, HAS_LEDGER, NEWEST};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

mod disks;
mod failures;
mod members;
mod restarts;

use super::log_store::LogStore;
use super::state_machine::{Progress, StateMachine};
use super::translate::Types;
use super::*;

/// A timeout far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(60);

#[derive(Default)]
struct World {
    nodes: BTreeMap<NodeId, Consensus>,
    members: BTreeMap<NodeId, Region>,
    /// Partitioned nodes.
    cut: BTreeSet<NodeId>,
    /// A node whose requests and answers are silently dropped.
    gone: Option<NodeId>,
    /// A node that answers no question, and how many it was asked.
    refusing: Option<(NodeId, usize)>,
    starts: u64,
    /// A node that may not lead.
    unfit: Option<NodeId>,
    /// Nodes that know that they leave. The others do not yet.
    leaving: BTreeSet<NodeId>,
    /// The newest version that the oldest node speaks.
    common_version: Option<u16>,
    /// A node whose wall clock panics.
    broken_clock: Option<NodeId>,
    /// How much longer than a moment the disks take to sync.
    slowness: Duration,
    /// Nodes whose disks are fast all the same.
    fast: BTreeSet<NodeId>,
    /// A node whose entries are lost on the way, while its heartbeats pass.
    losing_entries: Option<NodeId>,
}

#[derive(Clone, Default)]
struct Net(Arc<Mutex<World>>);

/// The net, as one node sees it.
struct NodePeers(Net, NodeId);

impl Peers for NodePeers {
    fn members(&self) -> Vec<(NodeId, Region)> {
        let world = self.0.0.lock().unwrap();
        let stays = |node: &NodeId| *node != self.1 || !world.leaving.contains(node);
        world.members.iter().filter(|(node, _)| stays(node)).map(|(node, region)| (*node, region.clone())).collect()
    }

    fn common_version(&self) -> u16 {
        self.0.0.lock().unwrap().common_version.unwrap_or(NEWEST)
    }

    fn may_lead(&self) -> bool {
        self.0.0.lock().unwrap().unfit != Some(self.1)
    }

    fn ask(&self, node: NodeId, question: Question) -> Asking<'_> {
        Box::pin(async move {
            if let Some((_, asked)) =
                self.0.0.lock().unwrap().refusing.as_mut().filter(|(refusing, _)| *refusing == node)
            {
                *asked += 1;
                assert!(*asked < 10_000, "it is asked again and again, in no time");
                return Err(Unanswered::Unknown);
            }
            let has_entries = matches!(&question, Question::Append { entries, .. } if !entries.is_empty());
            if has_entries && self.0.0.lock().unwrap().losing_entries == Some(self.1) {
                return Err(Unanswered::Unknown);
            }
            let is_gone = |gone: NodeId| gone == self.1 || gone == node;
            if self.0.0.lock().unwrap().gone.is_some_and(is_gone) {
                return pending().await;
            }
            sleep(Duration::from_millis(1)).await;
            let reached = || {
                let world = self.0.0.lock().unwrap();
                let is_cut = world.cut.contains(&self.1) || world.cut.contains(&node);
                world.nodes.get(&node).filter(|_| !is_cut).cloned()
            };
            let asked = reached().ok_or(Unanswered::NotHeard)?;
            let question = decode_question(Frames::only(&encode_question(&question)).unwrap()).unwrap();
            let answer = asked.answer(self.1, question).await.map_err(|_| Unanswered::Unknown)?;
            sleep(Duration::from_millis(1)).await;
            reached().ok_or(Unanswered::Unknown)?;
            Ok(decode_answer(Frames::only(&encode_answer(&answer)).unwrap()).unwrap())
        })
    }
}

struct Node {
    id: NodeId,
    consensus: Consensus,
    engine: Memory,
    tasks: JoinSet<()>,
    disk: JoinHandle<()>,
}

impl Net {
    async fn start(&self, number: u64, engine: Memory, forms_alone: bool) -> Node {
        let id = NodeId::new(number);
        let (disk, work) = LedgerDisk::new(LedgerWriter::open(Arc::new(engine.clone())).unwrap());
        let net = self.clone();
        let sync = move || {
            let world = net.0.lock().unwrap();
            sleep(Duration::from_millis(1) + if world.fast.contains(&id) { Duration::ZERO } else { world.slowness })
        };
        let working = tokio::spawn(work.run_as_task(sync));
        let region = Region::parse(["eu", "us", "ap"][usize::try_from(number % 3).unwrap()]).unwrap();
        let seed = {
            let mut world = self.0.lock().unwrap();
            world.members.insert(id, region);
            world.starts += 1;
            number << 32 | world.starts
        };
        let (began, net) = (Instant::now(), self.clone());
        let wall_clock = move || {
            let broken_clock = net.0.lock().unwrap().broken_clock;
            assert_ne!(broken_clock, Some(id), "on purpose");
            UnixNanos::new(u64::try_from(began.elapsed().as_nanos()).unwrap())
        };
        let options = ConsensusOptions {
            node: id,
            disk,
            peers: Arc::new(NodePeers(self.clone(), id)),
            clock: crate::clock::NodeClock::start(Arc::new(wall_clock)),
            forms_alone,
            seed,
        };
        let consensus = Consensus::start(options).await.unwrap();
        let tasks = ConsensusTask::ALL.map(|task| consensus.clone().run(task)).into_iter().collect();
        self.0.lock().unwrap().nodes.insert(id, consensus.clone());
        Node { id, consensus, engine, tasks, disk: working }
    }

    /// Three nodes, of which the first had formed a ledger by itself.
    async fn three(&self) -> Vec<Node> {
        let mut nodes = vec![self.start(1, Memory::new(), true).await];
        nodes[0].put("first", "text").await.unwrap();
        for number in 2..=3 {
            nodes.push(self.start(number, Memory::new(), false).await);
        }
        until("three vote", || nodes.iter().all(|node| node.consensus.status().unwrap().voters.len() == 3)).await;
        nodes
    }

    fn cut(&self, node: NodeId) {
        self.0.lock().unwrap().cut.insert(node);
    }

    fn heal(&self) {
        self.0.lock().unwrap().cut.clear();
    }
}

impl Node {
    /// Simulates a power loss.
    async fn crash(self, net: &Net) -> Memory {
        net.0.lock().unwrap().nodes.remove(&self.id);
        self.disk.abort();
        drop(self.disk.await);
        self.engine.crash();
        drop(self.tasks);
        self.engine
    }

    async fn put(&self, id: &str, goal: &str) -> Result<Sequence, SubmitError> {
        self.put_with(None, id, goal, Expected::Unsaid).await
    }

    async fn retire(&self, id: &str) -> Result<Sequence, SubmitError> {
        let id = DirectiveId::parse(id).unwrap();
        self.submit(None, directives::Command::Retire { id, expected: Expected::Unsaid }).await
    }

    async fn put_with(
        &self,
        key: Option<&str>,
        id: &str,
        goal: &str,
        expected: Expected,
    ) -> Result<Sequence, SubmitError> {
        self.submit(key, put(id, goal, expected)).await
    }

    async fn submit(&self, key: Option<&str>, body: directives::Command) -> Result<Sequence, SubmitError> {
        self.submit_for(acme(), key, body).await
    }

    async fn submit_for(
        &self,
        tenant: TenantId,
        key: Option<&str>,
        body: impl Into<CommandBody>,
    ) -> Result<Sequence, SubmitError> {
        let drawn = CommandId::Drawn(u128::from(self.consensus.shared.random.draw()));
        let command = Command {
            tenant,
            actor: Actor::parse("ci").unwrap(),
            id: key.map_or(drawn, |key| CommandId::Given(IdempotencyKey::parse(key).unwrap())),
            body: body.into(),
        };
        self.consensus.submit(command).await
    }

    fn goal(&self, id: &str) -> Option<Text> {
        let directive = self.consensus.ledger().directive(&acme(), &DirectiveId::parse(id).unwrap()).unwrap();
        directive.map(|directive| directive.goal)
    }

    fn leads(&self) -> bool {
        self.consensus.status().unwrap().leader == Some(self.id)
    }

    fn term(&self) -> u64 {
        self.consensus.term()
    }

    fn state(&self) -> LedgerState {
        self.consensus.status().unwrap().state
    }
}

fn put(id: &str, goal: &str, expected: Expected) -> directives::Command {
    let content = Content { title: None, goal: goal.into(), pull_request: None, branch: None };
    directives::Command::Put { id: DirectiveId::parse(id).unwrap(), content, expected }
}

fn acme() -> TenantId {
    TenantId::parse("acme").unwrap()
}

async fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let waiting = async {
        while !is_so() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    assert!(timeout(PATIENCE, waiting).await.is_ok(), "it does not come to this: {what}");
}

/// Waits until all have applied the same, and compares what came out.
async fn agree(nodes: &[Node]) {
    let status = |node: &Node| node.consensus.status().unwrap();
    until("all are equal", || nodes.iter().all(|node| status(node).applied == status(&nodes[0]).applied)).await;
    for node in nodes {
        assert_eq!(status(node).digest, status(&nodes[0]).digest);
        let stream_head = node.consensus.ledger().stream_head(&acme()).unwrap();
        let folded = node.consensus.ledger().fold_again(&acme(), stream_head.last).unwrap();
        assert_eq!(folded.folded, status(node).digest);
    }
}

#[test]
fn the_storage_passes_the_suite_of_openraft() {
    struct Builder;
    impl StoreBuilder<Types, LogStore, StateMachine, JoinHandle<()>> for Builder {
        async fn build(&self) -> Result<(JoinHandle<()>, LogStore, StateMachine), StorageError<u64>> {
            let (disk, work) = LedgerDisk::new(LedgerWriter::open(Arc::new(Memory::new())).unwrap());
            let working = tokio::spawn(work.run_as_task(|| std::future::ready(())));
            let state = StateMachine::new(disk.clone(), None, watch::Sender::new(Progress::default()));
            Ok((working, LogStore::new(disk, Arc::default(), SeatId::new(1)), state))
        }
    }
    Suite::test_all(Builder).unwrap();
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
    let net = Net::default();
    let mut nodes = net.three().await;
    let away = nodes.iter().position(|node| !node.leads()).unwrap();
    let away = nodes.remove(away);
    let (number, engine) = (away.id.number(), away.crash(&net).await);
    for round in 0..LedgerDisk::LOG_KEPT * 3 {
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
