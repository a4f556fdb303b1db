//! The wait for the writer, which ends early if the disk hangs.

use tokio::sync::{oneshot, watch};

use crate::error::StoreFailure;
use crate::projection::commit::request::Outcome;
use crate::projection::shared::Shared;

/// The writer's answer to a queued request.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) outcomes: oneshot::Receiver<Vec<Outcome>>,
    /// Whether the disk hangs; `None` if the request waits however long that lasts.
    pub(crate) patience: Option<watch::Receiver<bool>>,
}

impl Reply {
    /// After an error it is unknown whether the work is stored.
    pub(crate) async fn outcomes(mut self, shared: &Shared) -> Result<Vec<Outcome>, StoreFailure> {
        let outcomes = unless_hanging(self.patience.as_mut(), self.outcomes).await?;
        outcomes.map_err(|_| shared.failure().unwrap_or(StoreFailure::Closed))
    }
}

/// Waits for a future until `hangs` is true.
pub(crate) async fn unless_hanging<T>(
    hangs: Option<&mut watch::Receiver<bool>>,
    future: impl Future<Output = T>,
) -> Result<T, StoreFailure> {
    let Some(hangs) = hangs else { return Ok(future.await) };
    // The future comes first: a known outcome is better than an unknown one.
    tokio::select! {
        biased;
        output = future => Ok(output),
        Ok(_) = hangs.wait_for(|hangs| *hangs) => Err(StoreFailure::Stuck),
    }
}
