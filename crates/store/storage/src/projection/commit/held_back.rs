//! Holds back the transitions of a stream that may depend on a refused one.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::Refusal;

use crate::error::WriteError;

/// When to resend the parts after a refused one.
const BROKEN_SERIES_RETRY: Duration = Duration::from_secs(1);

/// A series ends once this many artifacts had a transition refused.
const REFUSED_MAX: usize = 100_000;

/// The parts of one stream of transitions. None is decided after one that failed, as it may depend on that.
#[derive(Debug, Clone, Default)]
pub struct Series {
    is_broken: Arc<AtomicBool>,
    /// The artifacts with a refused transition, if the series is ordered.
    refused: Option<Arc<Mutex<BTreeSet<ArtifactId>>>>,
    /// The artifacts with a transition that may be accepted later, if the series is not ordered.
    postponed: Arc<Mutex<BTreeSet<ArtifactId>>>,
}

impl Series {
    /// A series in which an artifact stops at its first refused transition. The client can correct that one, and resend it and the rest
    /// in order.
    pub fn in_order() -> Self {
        Self { refused: Some(Arc::default()), ..Self::default() }
    }

    /// Decides on the next one, unless it may rest on one that is missing.
    pub(crate) fn decide<T>(
        &self,
        artifact: &ArtifactId,
        submit: impl FnOnce() -> Result<T, WriteError>,
    ) -> Result<T, WriteError> {
        if self.is_broken.load(Ordering::Acquire) {
            return Err(WriteError::Overloaded { retry_after: BROKEN_SERIES_RETRY });
        }
        let outcome = match &self.refused {
            None => submit().map_err(|error| self.unless_postponed(artifact, error)),
            Some(refused) => {
                let mut refused = refused.lock();
                if refused.contains(artifact) {
                    return Err(WriteError::HeldBack);
                }
                let outcome = submit();
                if outcome.as_ref().is_err_and(leaves_a_gap) {
                    refused.insert(artifact.clone());
                    if refused.len() >= REFUSED_MAX {
                        self.end();
                    }
                }
                outcome
            }
        };
        if matches!(outcome, Err(WriteError::DiskFull { .. } | WriteError::Fenced(_) | WriteError::Read(_))) {
            self.end();
        }
        outcome
    }

    /// Keeps a ref from being refused for good while the transition that opens it may only have to wait.
    fn unless_postponed(&self, artifact: &ArtifactId, error: WriteError) -> WriteError {
        let mut postponed = self.postponed.lock();
        match error {
            WriteError::Refused(Refusal::UnknownPendingRef { .. }) if postponed.contains(artifact) => {
                return WriteError::AfterPostponed;
            }
            WriteError::AheadOfClock { .. } => {
                postponed.insert(artifact.clone());
            }
            _ => {}
        }
        if postponed.len() >= REFUSED_MAX {
            self.end();
        }
        error
    }

    pub(crate) fn end(&self) {
        self.is_broken.store(true, Ordering::Release);
    }
}

/// Whether a step of the artifact is missing. Of two transitions with one id the first one stands, and is that step.
const fn leaves_a_gap(error: &WriteError) -> bool {
    !matches!(error, WriteError::Refused(Refusal::TransitionConflict))
}
