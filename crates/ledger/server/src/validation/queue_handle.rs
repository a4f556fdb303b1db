//! A node's handle to one queue: reads its state, submits its commands, and waits for its changes.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::Actor;
use plimsoll_ledger_cluster::blobs::BlobStore;
use plimsoll_ledger_cluster::consensus::{Consensus, SubmitError};
use plimsoll_ledger_domain::validation::{self, Action, ProjectIndex, Queue, QueueState};
use plimsoll_ledger_domain::{Command, CommandBody, CommandId, EventBody, Rows as _, Sequence};
use plimsoll_ledger_storage::{LedgerError, TenantState, unfoldable};
use plimsoll_ledger_wire::http::v1::RunnerKind;
use plimsoll_scm::Repository;
use tokio::sync::{Mutex, Semaphore, watch};
use tokio::time::sleep;

use super::error::QueueError;
use super::runner::Runner;
use super::setup::QueueSettings;

/// The pause of a background task after the ledger has failed it.
pub(super) const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// A read is repeated while an event of its queue is applied, for ten seconds at most.
const READ_PAUSE: Duration = Duration::from_millis(1);
const READ_TRIES_MAX: usize = 10_000;

/// The most events that update the index of projects. After more, it is about as fast to read it anew.
const INDEX_EVENTS_MAX: usize = 1_000;

/// The rows of a queue in the local replica.
pub(crate) type LocalState<'a> = QueueState<'a, TenantState>;

pub struct QueueHandle {
    pub(crate) settings: QueueSettings,
    pub(crate) source: Arc<dyn Repository>,
    /// `None` if workers build, or if the queue takes reports.
    pub(crate) runner: Option<Arc<dyn Runner>>,
    pub(crate) ledger: Consensus,
    /// Stores logs.
    pub(super) blobs: Option<BlobStore>,
    /// Notified by `Queues::follow` after this node has applied an event of the queue.
    pub(super) changes: watch::Sender<()>,
    /// Held by an ingest, so that callers at one node do not race.
    pub(super) ingesting: Mutex<()>,
    /// Empty until the first question about a project.
    pub(super) project_index: Mutex<Arc<ProjectIndex>>,
    /// Bounds the ingests that continue without their callers.
    pub(super) pending_ingests: Arc<Semaphore>,
    pub(super) stopping: watch::Receiver<bool>,
}

/// The actor of commands that no client has sent.
pub(crate) fn own_actor() -> Actor {
    Actor::parse("validation").expect("it has no control characters")
}

impl QueueHandle {
    pub(crate) fn runner_name(&self) -> &str {
        match &self.runner {
            _ if self.settings.is_external => RunnerKind::External.name(),
            Some(runner) => runner.name(),
            None => RunnerKind::Worker.name(),
        }
    }

    /// Reads several rows as of one event. Otherwise a position from before a force push could meet a verdict from after it.
    pub(crate) async fn read<Value>(
        &self,
        read: impl Fn(&LocalState<'_>) -> Result<Value, LedgerError>,
    ) -> Result<Value, LedgerError> {
        let (ledger, QueueSettings { tenant, name, .. }) = (self.ledger.ledger(), &self.settings);
        for _ in 0..READ_TRIES_MAX {
            if let Some(before) = ledger.queue_as_of(tenant, name) {
                let value = read(&QueueState { tenant: &ledger.tenant(tenant), name });
                if ledger.queue_as_of(tenant, name) == Some(before) {
                    return value;
                }
            }
            sleep(READ_PAUSE).await;
        }
        Err(LedgerError::Closed)
    }

    /// The same, with the index of projects as of that event.
    pub(crate) async fn read_with_index<Value>(
        &self,
        read: impl Fn(&LocalState<'_>, &ProjectIndex) -> Result<Value, LedgerError>,
    ) -> Result<Value, LedgerError> {
        let known = {
            let mut known = self.project_index.lock().await;
            let tenant = &self.ledger.ledger().tenant(&self.settings.tenant);
            // As its only owner, an update need not copy it.
            let taken = mem::take(&mut *known);
            // Not within `read`, where each event of a busy queue would discard the work. An error that lasts comes again below.
            if let Ok(newer) = self.current_index(&QueueState { tenant, name: &self.settings.name }, taken) {
                *known = newer;
            }
            Arc::clone(&known)
        };
        self.read(|state| read(state, &*self.current_index(state, Arc::clone(&known))?)).await
    }

    fn current_index(
        &self,
        state: &LocalState<'_>,
        known: Arc<ProjectIndex>,
    ) -> Result<Arc<ProjectIndex>, LedgerError> {
        let queue = state.queue()?.unwrap_or_default();
        if queue == *known.queue() {
            return Ok(known);
        }
        let mut events = Vec::new();
        let mut sequence = queue.changed_by;
        while known.queue().line.is_some() && sequence >= known.queue().changed_by && events.len() < INDEX_EVENTS_MAX {
            let event = self.event(sequence)?;
            // The number alone would not do: a replica that was replaced may have another event under it.
            if event.queue == *known.queue() {
                events.reverse();
                return Arc::unwrap_or_clone(known).updated(state, &events).map(Arc::new);
            }
            sequence = event.previous;
            events.push(event);
        }
        ProjectIndex::read(state).map(Arc::new)
    }

    /// The queue in the local replica. It is empty before its first event.
    pub(crate) async fn state(&self) -> Result<Queue, LedgerError> {
        Ok(self.read(|state| state.queue()).await?.unwrap_or_default())
    }

    /// Whether any results of the queue have listed a project.
    pub(super) async fn has_projects(&self) -> Result<bool, LedgerError> {
        Ok(self.read(|state| state.project_count()).await? > 0)
    }

    /// An event of the queue that this node has applied.
    pub(crate) fn event(&self, sequence: Sequence) -> Result<validation::Event, LedgerError> {
        let (ledger, tenant) = (self.ledger.ledger(), &self.settings.tenant);
        match ledger
            .event(tenant, sequence)?
            .map(|event| event.event().map_err(unfoldable))
            .transpose()?
            .map(|event| event.body)
        {
            Some(EventBody::Validation(event)) => Ok(*event),
            _ => Err(ledger.tenant(tenant).damaged("an event of a queue is missing")),
        }
    }

    /// Subscribe before reading, so that no change is missed.
    pub(crate) fn subscribe(&self) -> Changes {
        Changes(self.changes.subscribe())
    }

    /// Completes when the node stops.
    pub(crate) async fn stopped(&self) {
        drop(self.stopping.clone().wait_for(|is_stopping| *is_stopping).await);
    }

    /// Creates the queue in the ledger if it is new. Only the leader changes the slots of an existing one.
    pub(crate) async fn create(&self) -> Result<(), QueueError> {
        if self.read(|state| state.queue()).await?.is_none() {
            self.submit(&own_actor(), Action::Configure { slots: self.settings.max_concurrent }).await?;
        }
        Ok(())
    }

    pub(crate) fn command(&self, action: Action) -> CommandBody {
        validation::Command { queue: self.settings.name.clone(), action }.into()
    }

    pub(crate) async fn submit(&self, actor: &Actor, action: Action) -> Result<Sequence, SubmitError> {
        self.submit_as(actor, self.ledger.draw_command_id(), self.command(action)).await
    }

    pub(super) async fn submit_as(
        &self,
        actor: &Actor,
        id: CommandId,
        body: CommandBody,
    ) -> Result<Sequence, SubmitError> {
        self.ledger.submit(Command { tenant: self.settings.tenant.clone(), actor: actor.clone(), id, body }).await
    }

    /// Repeats a command of the leader until it is applied or refused. The leader's tasks are dropped when it loses its quorum.
    pub(super) async fn submit_until_decided(&self, action: Action) -> Result<(), QueueError> {
        let id = self.ledger.draw_command_id();
        loop {
            match self.submit_as(&own_actor(), id.clone(), self.command(action.clone())).await {
                Ok(_) => return Ok(()),
                Err(SubmitError::Refused(refusal)) => return Err(refusal.into()),
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        }
    }
}

/// A subscription to the changes of a queue.
pub(crate) struct Changes(watch::Receiver<()>);

impl Changes {
    /// Waits until the queue may have changed. Cancel-safe.
    pub(crate) async fn next(&mut self) {
        if self.0.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}
