//! The poller's interface to the ledger.

use plimsoll_cluster::consensus::{Consensus, SubmitError};
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_domain::ledger::directives::{self, News, PullRequest, PullRequestUrl, Report};
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::ledger::{Actor, Command, CommandBody, CommandId};
use plimsoll_store::ledger::LedgerError;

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
        record(&self.ledger, tenant, id, report, news).await.map_err(|error| not_taken(tenant, &error))
    }

    async fn report_merge(&self, tenant: &TenantId, url: PullRequestUrl, commit: CommitId) -> Result<(), NotTaken> {
        record_merge(&self.ledger, tenant, url, commit).await.map_err(|error| not_taken(tenant, &error))
    }
}

fn not_taken(tenant: &TenantId, error: &SubmitError) -> NotTaken {
    tracing::debug!(%tenant, %error, "cannot store the state of a pull request now");
    NotTaken
}

fn unreadable(error: &LedgerError) {
    tracing::error!(%error, "cannot read the pull requests in the ledger");
}

/// Records a report of GitHub in the ledger. While a member of the cluster runs an older version, only a new state is recorded, and only for a
/// pull request that a directive has named.
pub(crate) async fn record(
    ledger: &Consensus,
    tenant: &TenantId,
    id: CommandId,
    report: Report,
    news: News,
) -> Result<(), SubmitError> {
    let command = |body| command(tenant, id.clone(), body);
    let (url, state) = (report.url.clone(), report.state);
    let recorded = match ledger.submit(command(directives::Command::RecordPullRequest(report))).await {
        Err(SubmitError::UpgradeNeeded) if news == News::State => {
            ledger.submit(command(directives::Command::ReportPullRequest { url, state })).await
        }
        Err(SubmitError::UpgradeNeeded) => return Ok(()),
        recorded => recorded,
    };
    match recorded {
        // It was merged meanwhile, say.
        Ok(_) | Err(SubmitError::Refused(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Records the commit that has merged a pull request. While a member of the cluster runs an older version, it is dropped.
pub(crate) async fn record_merge(
    ledger: &Consensus,
    tenant: &TenantId,
    url: PullRequestUrl,
    commit: CommitId,
) -> Result<(), SubmitError> {
    // The poller sees each merge many times.
    if ledger.ledger().merge_commit(tenant, &url).is_ok_and(|known| known.is_some_and(|known| known.commit == commit)) {
        return Ok(());
    }
    match ledger
        .submit(command(tenant, ledger.draw_command_id(), directives::Command::RecordMerge { url, commit }))
        .await
    {
        Ok(_) | Err(SubmitError::UpgradeNeeded) => Ok(()),
        Err(error) => Err(error),
    }
}

fn command(tenant: &TenantId, id: CommandId, body: directives::Command) -> Command {
    let actor = Actor::parse("github").expect("it has no control characters");
    Command { tenant: tenant.clone(), actor, id, body: CommandBody::Directives(body) }
}
