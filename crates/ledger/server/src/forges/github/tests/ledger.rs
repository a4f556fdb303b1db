//! A ledger of one node in memory, with the pull requests of the tenant `acme`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use futures_util::future::join_all;
use plimsoll_cluster::clock::NodeClock;
use plimsoll_domain::id::{Actor, NodeId, Region, TenantId};
use plimsoll_ledger_cluster::consensus::{Alone, Asking, Consensus, ConsensusOptions, Peers};
use plimsoll_ledger_domain::directives::{
    Command as Directives, DirectiveId, Event, PullRequest, PullRequestState, PullRequestUrl, WriteDraft,
};
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::{Command, CommandBody, EventBody, Expected, Sequence};
use plimsoll_ledger_wire::peer::Question;
use plimsoll_storage::engine::memory::Memory;
use plimsoll_storage::options::WallClock;
use plimsoll_wire::peer::NEWEST;
use tokio::task::JoinSet;

use super::url;
use crate::sole_voter;

pub(crate) struct Ledger {
    pub(crate) consensus: Consensus,
    pub(crate) tenant: TenantId,
    members: Arc<Members>,
    _tasks: JoinSet<()>,
}

/// A cluster whose version of the protocol can be changed.
struct Members {
    alone: Alone,
    version: AtomicU16,
}

impl Peers for Members {
    fn members(&self) -> Vec<(NodeId, Region)> {
        self.alone.members()
    }

    fn common_version(&self) -> u16 {
        self.version.load(Ordering::SeqCst)
    }

    fn ask(&self, node: NodeId, question: Question) -> Asking<'_> {
        self.alone.ask(node, question)
    }
}

impl Ledger {
    pub(crate) async fn leading(clock: WallClock) -> Self {
        let ledger = Self::without_leader(clock).await;
        ledger.consensus.form().await.unwrap();
        ledger
    }

    pub(super) async fn without_leader(clock: WallClock) -> Self {
        let mut tasks = JoinSet::new();
        let members = Arc::new(Members { alone: sole_voter::alone(), version: NEWEST.into() });
        let usual = sole_voter::options(Memory::new(), NodeClock::start(clock), &mut tasks);
        let options = ConsensusOptions { peers: Arc::<Members>::clone(&members), forms_alone: false, ..usual };
        let consensus = sole_voter::start(options, &mut tasks).await;
        Self { consensus, tenant: TenantId::parse("acme").unwrap(), members, _tasks: tasks }
    }

    /// With version 0, the ledger accepts no command.
    pub(super) fn set_version(&self, version: u16) {
        self.members.version.store(version, Ordering::SeqCst);
    }

    pub(super) async fn submit(&self, command: Directives) {
        let (actor, body) = (Actor::parse("ci").unwrap(), CommandBody::Directives(command));
        let id = self.consensus.draw_command_id();
        self.consensus.submit(Command { tenant: self.tenant.clone(), actor, id, body }).await.unwrap();
    }

    /// Directives name pull requests.
    pub(super) async fn name(&self, repository: &str, numbers: impl IntoIterator<Item = u64>) {
        join_all(numbers.into_iter().map(|number| self.name_url(url(repository, number)))).await;
    }

    /// A directive names a pull request, or a client reports a known one as open.
    pub(super) async fn name_url(&self, url: PullRequestUrl) {
        if self.pull_request(&url).is_some() {
            return self.submit(Directives::ReportPullRequest { url, state: PullRequestState::Open }).await;
        }
        let some = |text: &str| Some(Some(text.to_owned()));
        let draft = WriteDraft { goal: some("text"), pr_url: some(url.as_str()), ..WriteDraft::default() };
        let id = DirectiveId::parse(&blake3::hash(url.as_str().as_bytes()).to_hex()[..16]).unwrap();
        self.submit(Directives::Put { id, content: draft.into_content().unwrap(), expected: Expected::Unsaid }).await;
    }

    pub(super) fn pull_request(&self, url: &PullRequestUrl) -> Option<PullRequest> {
        self.consensus.ledger().pull_request(&self.tenant, url).unwrap()
    }

    pub(super) fn state(&self, repository: &str, number: u64) -> PullRequestState {
        self.pull_request(&url(repository, number)).unwrap().state
    }

    /// The number of reports that have changed a state.
    pub(super) fn reports(&self) -> usize {
        let changes_state = |event: &Event| {
            matches!(event, Event::PullRequestReported { .. } | Event::PullRequestSeen { is_other_state: true, .. })
        };
        self.events().filter(changes_state).count()
    }

    pub(super) fn merges(&self) -> BTreeMap<PullRequestUrl, CommitId> {
        let merge = |event| if let Event::MergeReported { url, commit } = event { Some((url, commit)) } else { None };
        self.events().filter_map(merge).collect()
    }

    fn events(&self) -> impl Iterator<Item = Event> {
        let page = self.consensus.ledger().events(&self.tenant, Sequence::new(0), (10_000, 1 << 30), |_| true).unwrap();
        page.events.into_iter().filter_map(|event| match event.event().unwrap().body {
            EventBody::Directives(event) => Some(event),
            _ => None,
        })
    }
}
