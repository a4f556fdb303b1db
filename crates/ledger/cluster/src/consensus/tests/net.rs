//! Nodes in one process, and the network between them.

use super::*;

/// A timeout far longer than any step takes.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct World {
    pub(super) nodes: BTreeMap<NodeId, Consensus>,
    pub(super) members: BTreeMap<NodeId, Region>,
    /// Partitioned nodes.
    pub(super) cut: BTreeSet<NodeId>,
    /// A node whose requests and answers are silently dropped.
    pub(super) gone: Option<NodeId>,
    /// A node that answers no question, and how many it was asked.
    pub(super) refusing: Option<(NodeId, usize)>,
    pub(super) starts: u64,
    /// How many questions all nodes have asked.
    pub(super) questions: usize,
    /// A node that may not lead.
    pub(super) unfit: Option<NodeId>,
    /// Nodes that know that they leave. The others do not yet.
    pub(super) leaving: BTreeSet<NodeId>,
    /// A task that panics when it reads the wall clock.
    pub(super) doomed_task: Option<tokio::task::Id>,
    /// How much longer than a moment the disks take to sync.
    pub(super) slowness: Duration,
    /// How many entries the logs keep, if not as many as in a real node.
    log_kept: Option<u64>,
    /// Nodes whose disks are fast all the same.
    pub(super) fast: BTreeSet<NodeId>,
    /// A node whose entries are lost on the way, while its heartbeats pass.
    pub(super) losing_entries: Option<NodeId>,
    /// Whether the next forwarded commands are held up on their way, and their sender's connection breaks.
    pub(super) holds_commands: bool,
    /// Those commands, with their sender and their target.
    pub(super) held: Option<(NodeId, NodeId, Question)>,
    /// How much longer than a moment a request and its answer take.
    pub(super) round_trip: Duration,
    pub(super) voter_replacement: VoterReplacement,
    /// A node that runs only projections.
    pub(super) without_ledger: Option<NodeId>,
}

#[derive(Clone, Default)]
pub(super) struct Net(pub(super) Arc<Mutex<World>>);

/// The net, as one node sees it.
pub(super) struct NodePeers(pub(super) Net, pub(super) NodeId);

impl Peers for NodePeers {
    fn members(&self) -> Vec<(NodeId, Region)> {
        let world = self.0.0.lock().unwrap();
        let stays = |node: &NodeId| *node != self.1 || !world.leaving.contains(node);
        world.members.iter().filter(|(node, _)| stays(node)).map(|(node, region)| (*node, region.clone())).collect()
    }

    fn runs_ledger(&self, node: NodeId) -> bool {
        self.0.0.lock().unwrap().without_ledger != Some(node)
    }

    fn timing(&self) -> Timing {
        Timing::within(self.0.0.lock().unwrap().round_trip)
    }

    fn may_lead(&self) -> bool {
        self.0.0.lock().unwrap().unfit != Some(self.1)
    }

    fn ask(&self, node: NodeId, question: Question) -> Asking<'_> {
        Box::pin(async move {
            self.0.0.lock().unwrap().questions += 1;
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
            if matches!(question, Question::Commands { .. })
                && std::mem::take(&mut self.0.0.lock().unwrap().holds_commands)
            {
                self.0.0.lock().unwrap().held = Some((self.1, node, question));
                return Err(Unanswered::Unknown);
            }
            let is_gone = |gone: NodeId| gone == self.1 || gone == node;
            if self.0.0.lock().unwrap().gone.is_some_and(is_gone) {
                return pending().await;
            }
            let one_way = Duration::from_millis(1) + self.0.0.lock().unwrap().round_trip / 2;
            sleep(one_way).await;
            let reached = || {
                let world = self.0.0.lock().unwrap();
                let is_cut = world.cut.contains(&self.1) || world.cut.contains(&node);
                world.nodes.get(&node).filter(|_| !is_cut).cloned()
            };
            let asked = reached().ok_or(Unanswered::NotHeard)?;
            let question = decode_question(Frames::only(&encode_question(&question)).unwrap()).unwrap();
            let answer = asked.answer(self.1, question).await.map_err(|_| Unanswered::Unknown)?;
            sleep(one_way).await;
            reached().ok_or(Unanswered::Unknown)?;
            Ok(decode_answer(Frames::only(&encode_answer(&answer)).unwrap()).unwrap())
        })
    }
}

pub(super) struct Node {
    pub(super) id: NodeId,
    pub(super) consensus: Consensus,
    pub(super) engine: Memory,
    pub(super) tasks: JoinSet<()>,
    pub(super) deciding_task: tokio::task::Id,
    pub(super) disk: JoinHandle<()>,
}

impl Net {
    pub(super) fn keeping(log_kept: u64) -> Self {
        let net = Self::default();
        net.0.lock().unwrap().log_kept = Some(log_kept);
        net
    }

    pub(super) async fn start(&self, number: u64, engine: Memory, forms_alone: bool) -> Node {
        let id = NodeId::new(number);
        let (disk, work) = LedgerDisk::new(LedgerWriter::open(Arc::new(engine.clone())).unwrap());
        let disk = disk.keeping(self.0.lock().unwrap().log_kept.unwrap_or(LedgerDisk::LOG_KEPT));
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
            let doomed_task = net.0.lock().unwrap().doomed_task;
            assert!(doomed_task.is_none() || doomed_task != tokio::task::try_id(), "on purpose");
            UnixNanos::new(u64::try_from(began.elapsed().as_nanos()).unwrap())
        };
        let options = ConsensusOptions {
            node: id,
            disk,
            peers: Arc::new(NodePeers(self.clone(), id)),
            clock: plimsoll_cluster::clock::NodeClock::start(Arc::new(wall_clock)),
            forms_alone,
            voter_replacement: self.0.lock().unwrap().voter_replacement,
            seed,
        };
        let consensus = Consensus::start(options).await.unwrap();
        let mut tasks = JoinSet::new();
        let task_ids = ConsensusTask::ALL.map(|task| tasks.spawn(consensus.clone().run(task)).id());
        let deciding_task = task_ids[ConsensusTask::Deciding as usize];
        self.0.lock().unwrap().nodes.insert(id, consensus.clone());
        Node { id, consensus, engine, tasks, deciding_task, disk: working }
    }

    /// Three nodes, of which the first had formed a ledger by itself.
    pub(super) async fn three(&self) -> Vec<Node> {
        let mut nodes = vec![self.start(1, Memory::new(), true).await];
        nodes[0].put("first", "text").await.unwrap();
        for number in 2..=3 {
            nodes.push(self.start(number, Memory::new(), false).await);
        }
        until("three vote", || nodes.iter().all(Node::knows_three_voters)).await;
        nodes
    }

    /// Three nodes, the leader first.
    pub(super) async fn by_role(&self) -> Vec<Node> {
        let mut nodes = self.three().await;
        nodes.sort_by_key(|node| !node.leads());
        nodes
    }

    pub(super) fn cut(&self, node: NodeId) {
        self.0.lock().unwrap().cut.insert(node);
    }

    pub(super) fn heal(&self) {
        self.0.lock().unwrap().cut.clear();
    }
}

impl Node {
    /// Simulates a power loss.
    pub(super) async fn crash(self, net: &Net) -> Memory {
        net.0.lock().unwrap().nodes.remove(&self.id);
        self.disk.abort();
        drop(self.disk.await);
        self.engine.crash();
        drop(self.tasks);
        self.engine
    }

    pub(super) async fn put(&self, id: &str, goal: &str) -> Result<Sequence, SubmitError> {
        self.put_with(None, id, goal, Expected::Unsaid).await
    }

    pub(super) async fn retire(&self, id: &str) -> Result<Sequence, SubmitError> {
        let id = DirectiveId::parse(id).unwrap();
        self.submit(None, directives::Command::Retire { id, expected: Expected::Unsaid }).await
    }

    pub(super) async fn put_with(
        &self,
        key: Option<&str>,
        id: &str,
        goal: &str,
        expected: Expected,
    ) -> Result<Sequence, SubmitError> {
        self.submit(key, put(id, goal, expected)).await
    }

    pub(super) async fn submit(&self, key: Option<&str>, body: directives::Command) -> Result<Sequence, SubmitError> {
        self.submit_for(acme(), key, body).await
    }

    pub(super) async fn submit_for(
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

    pub(super) fn goal(&self, id: &str) -> Option<Text> {
        let directive = self.consensus.ledger().directive(&acme(), &DirectiveId::parse(id).unwrap()).unwrap();
        directive.map(|directive| directive.goal)
    }

    pub(super) fn leads(&self) -> bool {
        self.consensus.status().unwrap().leader == Some(self.id)
    }

    pub(super) fn knows_three_voters(&self) -> bool {
        let seat = self.consensus.shared.seat.get();
        seat.is_some_and(|seat| seat.voters().all().len() == 3 && seat.has_several_committed_voters())
    }

    pub(super) fn term(&self) -> u64 {
        self.consensus.term()
    }

    pub(super) fn state(&self) -> LedgerState {
        self.consensus.status().unwrap().state
    }
}

pub(super) fn put(id: &str, goal: &str, expected: Expected) -> directives::Command {
    let content = Content { title: None, goal: goal.into(), pull_request: None, branch: None };
    directives::Command::Put { id: DirectiveId::parse(id).unwrap(), content, expected }
}

pub(super) fn acme() -> TenantId {
    TenantId::parse("acme").unwrap()
}

pub(super) async fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let waiting = async {
        while !is_so() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    assert!(timeout(PATIENCE, waiting).await.is_ok(), "it does not come to this: {what}");
}

/// Waits until all have applied the same, and compares what came out.
pub(super) async fn agree(nodes: &[Node]) {
    let status = |node: &Node| node.consensus.status().unwrap();
    until("all are equal", || nodes.iter().all(|node| status(node).applied == status(&nodes[0]).applied)).await;
    for node in nodes {
        assert_eq!(status(node).digest, status(&nodes[0]).digest);
        let stream_head = node.consensus.ledger().stream_head(&acme()).unwrap();
        let folded = node.consensus.ledger().fold_again(&acme(), stream_head.last).unwrap();
        assert_eq!(folded.folded, status(node).digest);
    }
}
