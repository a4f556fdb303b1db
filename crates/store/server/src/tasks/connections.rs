//! The task of the HTTP server, and one for each connection: up to `connections_max`, and some more for probes.
//!
//! Long polls may use all connections. Liveness probes would then fail, and a busy node would be restarted. So a few more connections are
//! accepted, which serve only probes until a regular slot is free.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{JoinError, JoinSet};
use tokio::time;

use super::error::StopError;

/// The number of extra slots for probes.
const PROBING_MAX: usize = 16;

/// How long a connection in an extra slot may wait for a regular one, while half of the extra slots are free.
const PATIENCE: Duration = Duration::from_secs(1);

/// The tasks of the open connections, and the free slots.
pub struct Connections {
    tasks: JoinSet<()>,
    room: Arc<Semaphore>,
    probing: Arc<Semaphore>,
    max: usize,
}

/// The slot of one connection. It is released with its last clone.
#[derive(Clone)]
pub struct Slot(Arc<SlotState>);

struct SlotState {
    permit: Mutex<OwnedSemaphorePermit>,
    /// For an extra slot: the semaphores of the regular and the extra slots.
    others: Option<(Arc<Semaphore>, Arc<Semaphore>)>,
    is_among_the_last: bool,
}

impl Slot {
    /// Whether it may serve all requests, not only probes.
    pub(crate) fn is_regular(&self) -> bool {
        self.0.others.as_ref().is_none_or(|(room, _)| Arc::ptr_eq(self.permit().semaphore(), room))
    }

    /// Whether no more than an eighth of the regular slots were free when it was taken.
    pub(crate) fn is_among_the_last(&self) -> bool {
        self.0.is_among_the_last
    }

    /// Exchanges an extra slot for a regular one, if one is free now or soon.
    pub(crate) async fn upgrade(&self) -> bool {
        let Some((room, _)) = &self.0.others else { return true };
        if self.is_regular() {
            return true;
        }
        let patience = if self.is_patient() { PATIENCE } else { Duration::ZERO };
        let Ok(Ok(permit)) = time::timeout(patience, Arc::clone(room).acquire_owned()).await else { return false };
        *self.permit() = permit;
        true
    }

    /// Whether a request that is no probe may hold it for a while.
    pub(crate) fn is_patient(&self) -> bool {
        self.0.others.as_ref().is_none_or(|(_, probing)| probing.available_permits() >= PROBING_MAX / 2)
    }

    fn permit(&self) -> parking_lot::MutexGuard<'_, OwnedSemaphorePermit> {
        self.0.permit.lock()
    }
}

impl Connections {
    pub(crate) fn new(max: usize) -> Self {
        let [room, probing] = [max, PROBING_MAX].map(|places| Arc::new(Semaphore::new(places)));
        Self { tasks: JoinSet::new(), room, probing, max }
    }

    /// For a server that has no probes: all slots are regular.
    pub fn without_probes(max: usize) -> Self {
        Self { probing: Arc::new(Semaphore::new(0)), ..Self::new(max) }
    }

    /// Waits for a slot, preferably a regular one.
    pub(crate) async fn room(&self) -> Slot {
        let (permit, others) = tokio::select! {
            biased;
            permit = Arc::clone(&self.room).acquire_owned() => (permit, None),
            permit = Arc::clone(&self.probing).acquire_owned() => {
                (permit, Some((Arc::clone(&self.room), Arc::clone(&self.probing))))
            }
        };
        let permit = Mutex::new(permit.expect("the semaphores are never closed"));
        let is_among_the_last = self.room.available_permits() <= self.max / 8;
        Slot(Arc::new(SlotState { permit, others, is_among_the_last }))
    }

    /// Serves a connection beside the others, and joins those that have ended.
    pub(crate) fn spawn(&mut self, room: Slot, serving: impl Future<Output = ()> + Send + 'static) {
        while let Some(ended) = self.tasks.try_join_next() {
            report(ended);
        }
        self.tasks.spawn(async move {
            let _room = room;
            serving.await;
        });
    }

    /// Waits up to `grace` for the open connections, then closes the rest and returns their number.
    pub async fn finish(mut self, grace: Duration) -> usize {
        let drained = async {
            while let Some(ended) = self.tasks.join_next().await {
                report(ended);
            }
        };
        // Past the grace, those that are left are counted and cut off.
        let _ = time::timeout(grace, drained).await;
        let left = self.tasks.len();
        self.tasks.shutdown().await;
        left
    }
}

fn report(ended: Result<(), JoinError>) {
    if let Err(error) = ended {
        tracing::error!(%error, "a connection has failed");
    }
}

/// The task that accepts connections. Dropping it aborts the task, and its connections with it.
#[derive(Debug)]
pub struct ServerTask {
    /// Empty once the task has been joined.
    task: JoinSet<()>,
    outcome: Result<(), StopError>,
}

impl ServerTask {
    pub fn spawn(serving: impl Future<Output = ()> + Send + 'static) -> Self {
        Self { task: JoinSet::from_iter([serving]), outcome: Ok(()) }
    }

    /// Waits until the task has ended, by itself or because it was told to. May be asked again.
    pub async fn ended(&mut self) -> Result<(), StopError> {
        if let Some(Err(error)) = self.task.join_next().await {
            tracing::error!(%error, "the HTTP or gRPC server has failed");
            self.outcome = Err(StopError::Server);
        }

        self.outcome
    }
}
