//! Keeps reports that arrive while this node has no quorum, and hands them on later.
//!
//! A report is a command of the ledger that carries its own time, so newer reports may overtake it. It keeps its id, so it takes effect
//! once, however often a crash makes the node submit it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_cluster::consensus::{Consensus, LedgerState, SubmitError};
use plimsoll_ledger_domain::{Command, CommandBody, Decision, Refusal, Sequence, decide, environments};
use plimsoll_server::http::error::{ApiError, OPERATOR_RETRY};
use plimsoll_storage::error::{Fence, ReadError, WriteError};
use plimsoll_storage::projection::Projections;
use plimsoll_wire::http::v1::BacklogStatus;
use plimsoll_wire::problem::Kind;
use thiserror::Error;
use tokio::sync::{Mutex, MutexGuard, watch};
use tokio::time::{sleep, timeout};

use super::backlog_store::{BacklogStore, Kept};
use crate::ledger::errors::submit_error;

/// The most reports of one tenant. Each read of its environments applies them again.
const REPORTS_MAX: usize = 1_000;

/// How long a report waits for a quorum that seems to be there. Gitea gives a webhook five seconds.
pub(crate) const QUORUM_WAIT: Duration = Duration::from_secs(2);

const RETRY_PAUSE: Duration = Duration::from_millis(500);

pub struct Backlog {
    projections: Projections,
    /// Locked while the disk is written.
    store: Mutex<BacklogStore>,
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    /// The durable reports, oldest first.
    reports: VecDeque<Kept>,
    /// Why the oldest could not be handed on.
    error: Option<String>,
    refused: u64,
    last_refusal: Option<(TenantId, String)>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Sender {
    Job,
    /// It may fill only half of the backlog: a poll finds its facts again, and those of a job are lost.
    Forge,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Submitted {
    /// This event answers it.
    Recorded(Sequence),
    Kept,
}

/// A report is not kept, and not known to be recorded. It may be sent again.
#[derive(Debug, Error)]
pub(crate) enum KeepError {
    #[error(transparent)]
    Submit(#[from] SubmitError),
    #[error(
        "this node has no quorum, and its backlog is full: it keeps {REPORTS_MAX} reports of a tenant, half of them from forges"
    )]
    Full,
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl Backlog {
    pub(crate) fn open(projections: &Projections) -> Result<Arc<Self>, ReadError> {
        let (store, reports) = BacklogStore::open(projections.clone())?;
        let state = watch::Sender::new(State { reports: reports.into(), ..State::default() });
        Ok(Arc::new(Self { projections: projections.clone(), store: Mutex::new(store), state }))
    }

    pub(crate) async fn submit_or_keep(
        &self,
        ledger: &Consensus,
        command: Command,
        sender: Sender,
    ) -> Result<Submitted, KeepError> {
        match with_quorum(ledger, ledger.submit(command.clone())).await? {
            Attempt::Done(by) => Ok(Submitted::Recorded(by)),
            Attempt::NoQuorum => self.keep(ledger, command, sender).await,
            Attempt::Unanswered => self.keep_unanswered(ledger, command, sender).await,
        }
    }

    /// Keeps a report of which an attempt may still take effect. So an error cannot say that nothing was stored.
    pub(crate) async fn keep_unanswered(
        &self,
        ledger: &Consensus,
        command: Command,
        sender: Sender,
    ) -> Result<Submitted, KeepError> {
        self.keep(ledger, command, sender).await.map_err(|_| SubmitError::OutcomeUnknown.into())
    }

    /// Returns once the report is on the disk. It is refused if the local replica would refuse it.
    pub(crate) async fn keep(
        &self,
        ledger: &Consensus,
        command: Command,
        sender: Sender,
    ) -> Result<Submitted, KeepError> {
        let mut store = self.store.lock().await;
        // The report would have a wrong time, or would never be handed on.
        if let Some(fence @ (Fence::Clock | Fence::NoMember)) = self.projections.fence() {
            return Err(WriteError::Fenced(fence).into());
        }
        let waiting = self.of(&command.tenant);
        if let Some(first) = waiting.iter().find(|first| first.id == command.id) {
            let is_retry = first.body.digest() == command.body.digest();
            return if is_retry { Ok(Submitted::Kept) } else { Err(SubmitError::from(Refusal::KeyReused).into()) };
        }
        match decide(&ledger.ledger().tenant(&command.tenant), &command, ledger.now()) {
            Ok(Decision::Event(_)) => {}
            Ok(Decision::Done { by }) => return Ok(Submitted::Recorded(by)),
            Ok(Decision::Refused(refusal)) => return Err(SubmitError::from(refusal).into()),
            Err(_) => return Err(SubmitError::Unreadable.into()),
        }
        let room = match sender {
            Sender::Job => REPORTS_MAX,
            Sender::Forge => REPORTS_MAX / 2,
        };
        if waiting.len() >= room {
            return Err(KeepError::Full);
        }
        let kept = store.push(ledger.now(), command).await?;
        self.state.send_modify(|state| state.reports.push_back(kept));
        Ok(Submitted::Kept)
    }

    /// The reports of a tenant, oldest first.
    pub(crate) fn of(&self, tenant: &TenantId) -> Vec<Command> {
        let state = self.state.borrow();
        state.reports.iter().map(|kept| &kept.command).filter(|command| command.tenant == *tenant).cloned().collect()
    }

    /// `None` if there is nothing to tell. A refusal names an environment or a pull request, so only its own tenant sees it.
    pub fn status(&self, reader: Option<&TenantId>) -> Option<BacklogStatus> {
        let State { reports, error, refused, last_refusal } = &*self.state.borrow();
        (!reports.is_empty() || *refused > 0).then(|| BacklogStatus {
            reports: reports.len() as u64,
            oldest_at: reports.front().map(|oldest| oldest.at.to_text()),
            error: error.clone(),
            refused: *refused,
            last_refusal: last_refusal.clone().filter(|(tenant, _)| Some(tenant) == reader).map(|(_, text)| text),
        })
    }

    /// Keeps the backlog empty for as long as the guard lives. Fails with the number of reports if there are any.
    pub async fn hold_empty(&self) -> Result<MutexGuard<'_, BacklogStore>, usize> {
        let store = self.store.lock().await;
        let reports = self.state.borrow().reports.len();
        if reports == 0 { Ok(store) } else { Err(reports) }
    }

    /// The task that submits the reports in turn. It never ends.
    pub(crate) async fn hand_on(self: Arc<Self>, ledger: Consensus) {
        let mut changes = self.state.subscribe();
        loop {
            let oldest = changes.borrow_and_update().reports.front().cloned();
            let Some(oldest) = oldest else {
                drop(changes.changed().await);
                continue;
            };
            if let Err(error) = self.submit(&ledger, &oldest).await {
                self.state.send_modify(|state| state.error = Some(error.to_string()));
                sleep(RETRY_PAUSE).await;
            }
        }
    }

    async fn submit(&self, ledger: &Consensus, oldest: &Kept) -> Result<(), KeepError> {
        let mut command = oldest.command.clone();
        if planted::has(Bug::BacklogLosesTime)
            && let CommandBody::Environments(environments::Command::Deploy { timing, .. }) = &mut command.body
        {
            *timing = None;
        }
        let refusal = match ledger.submit(command).await {
            Ok(_) => None,
            Err(SubmitError::Refused(refusal)) => Some(format!("{}: {refusal}", describe(oldest))),
            Err(error) => return Err(error.into()),
        };
        self.store.lock().await.remove(oldest).await?;
        self.state.send_modify(|state| {
            state.reports.pop_front();
            state.error = None;
            if let Some(refusal) = refusal {
                tracing::warn!(refusal, "the ledger has refused a report from the backlog");
                state.refused += 1;
                state.last_refusal = Some((oldest.command.tenant.clone(), refusal));
            }
        });
        Ok(())
    }
}

/// What has come of a call that needs a quorum.
pub(crate) enum Attempt<Value> {
    Done(Value),
    /// It has had no effect.
    NoQuorum,
    /// A command may still take effect.
    Unanswered,
}

/// Runs a call that needs a quorum, and waits only briefly for one.
pub(crate) async fn with_quorum<Value>(
    ledger: &Consensus,
    call: impl Future<Output = Result<Value, SubmitError>>,
) -> Result<Attempt<Value>, SubmitError> {
    if ledger.state() == LedgerState::NoMajority {
        return Ok(Attempt::NoQuorum);
    }
    match timeout(QUORUM_WAIT, call).await {
        Ok(Err(SubmitError::NoMajority)) => Ok(Attempt::NoQuorum),
        Err(_) | Ok(Err(SubmitError::OutcomeUnknown)) => Ok(Attempt::Unanswered),
        Ok(outcome) => outcome.map(Attempt::Done),
    }
}

fn describe(Kept { at, command, .. }: &Kept) -> String {
    let what = match &command.body {
        CommandBody::Environments(environments::Command::Deploy { name, .. }) => format!("a deployment to {name}"),
        CommandBody::Validation(command) => format!("a result for {}", command.queue),
        _ => "a pull request".to_owned(),
    };
    format!("{what}, reported by {} of {} at {:.19}Z", command.actor, command.tenant, at.to_text())
}

impl From<KeepError> for ApiError {
    fn from(error: KeepError) -> Self {
        match error {
            KeepError::Submit(error) => submit_error(error),
            KeepError::Full => Self::new(Kind::NoMajority, error.to_string()).retry_after(OPERATOR_RETRY),
            KeepError::Write(error) => error.into(),
        }
    }
}
