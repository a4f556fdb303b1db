//! The poller's interface to the ledger.

use plimsoll_cluster::consensus::Consensus;
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_domain::ledger::directives::{News, PullRequest, PullRequestUrl, Report};
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_store::ledger::LedgerError;

use crate::forge_api::forge::Forge;
use crate::forges::recorder::Recorder;
use crate::reports::backlog::KeepError;

/// Pull requests are read in pages of this many, and others have their turn after each: some milliseconds.
const PAGE: usize = 1_000;

/// The ledger does not take a report at the moment.
#[derive(Debug)]
pub(crate) struct NotTaken;

/// Reads and records the state of pull requests. Tests replace it.
pub(crate) trait Records: Send + Sync + 'static {
    /// Whether this node leads the ledger, and so has to poll.
    fn is_leader(&self) -> bool;

    /// The open pull requests of a tenant whose addresses begin with `start`.
    fn open(&self, tenant: &TenantId, start: &str) -> impl Future<Output = Option<Vec<PullRequestUrl>>> + Send;

    /// What is known of a pull request.
    fn pull_request(&self, tenant: &TenantId, url: &PullRequestUrl) -> Option<PullRequest>;

    /// Records a report that is new to the ledger.
    fn report(
        &self,
        tenant: &TenantId,
        report: Report,
        news: News,
    ) -> impl Future<Output = Result<(), NotTaken>> + Send;

    /// Records the commit that has merged a pull request, unless it is known.
    fn report_merge(
        &self,
        tenant: &TenantId,
        url: PullRequestUrl,
        commit: CommitId,
    ) -> impl Future<Output = Result<(), NotTaken>> + Send;
}

/// The ledger at this node.
pub(crate) struct LocalLedger {
    pub(crate) ledger: Consensus,
    pub(crate) node: NodeId,
}

impl Records for LocalLedger {
    fn is_leader(&self) -> bool {
        self.ledger.status().is_ok_and(|status| status.leader == Some(self.node))
    }

    async fn open(&self, tenant: &TenantId, start: &str) -> Option<Vec<PullRequestUrl>> {
        let (mut open, mut after) = (Vec::new(), None);
        loop {
            let page = self.ledger.ledger().open_pull_requests(tenant, start, after.as_ref(), PAGE);
            let page = page.inspect_err(unreadable).ok()?;
            open.extend(page.open);
            after = page.next;
            if after.is_none() {
                return Some(open);
            }
            tokio::task::yield_now().await;
        }
    }

    fn pull_request(&self, tenant: &TenantId, url: &PullRequestUrl) -> Option<PullRequest> {
        self.ledger.ledger().pull_request(tenant, url).inspect_err(unreadable).ok()?
    }

    async fn report(&self, tenant: &TenantId, report: Report, news: News) -> Result<(), NotTaken> {
        // Each report has an id of its own: a client may have reported another state since the last one.
        let id = self.ledger.draw_command_id();
        Recorder::new(&self.ledger, tenant, Forge::Github)
            .state(id, report, news)
            .await
            .map_err(|error| not_taken(tenant, &error))
    }

    async fn report_merge(&self, tenant: &TenantId, url: PullRequestUrl, commit: CommitId) -> Result<(), NotTaken> {
        Recorder::new(&self.ledger, tenant, Forge::Github)
            .merge(url, commit)
            .await
            .map_err(|error| not_taken(tenant, &error))
    }
}

fn not_taken(tenant: &TenantId, error: &KeepError) -> NotTaken {
    tracing::debug!(%tenant, %error, "cannot store the state of a pull request now");
    NotTaken
}

fn unreadable(error: &LedgerError) {
    tracing::error!(%error, "cannot read the pull requests in the ledger");
}
