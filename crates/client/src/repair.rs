//! Undoing, redoing and erasing writes.
//!
//! A node does such a request in bounded steps, and only that node can continue it. If it is lost, the client starts again at another.
//! That is safe, because a write that is already as requested stays as it is.

use std::collections::BTreeSet;
use std::time::Duration;

use plimsoll_wire::http::v1::{EraseRequest, Remainder, RemainderReason, RepairExample, RepairStep, UndoRequest};
use plimsoll_wire::problem::Kind;
use serde::Serialize;

use crate::attempts::Repeat;
use crate::call::{Call, Client, decode};
use crate::error::{Error, Outcome};
use crate::projections::PAGE_BYTES_MAX;
use crate::route::Route;
use crate::writes::RESTARTS_MAX;

/// The first step waits up to 10 s for the writes of other members. The rest is a margin for clients with a short timeout.
const FETCH_TIME_MAX: Duration = Duration::from_secs(12);

const EXAMPLES_MAX: usize = 5;

/// Some tens of megabytes.
const REMAINDERS_MAX: usize = 100_000;

/// A request for [`Client::repair`].
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum RepairRequest<'a> {
    /// See [`Client::undo`].
    Undo(&'a UndoRequest),
    /// See [`Client::redo`].
    Redo(&'a UndoRequest),
    /// See [`Client::erase`].
    Erase(&'a EraseRequest),
}

/// The result of undoing, redoing or erasing: the sum of all steps at one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Repair {
    /// How many writes have changed, or would change in a dry run.
    pub changed: u64,
    /// How many selected writes were already as requested. That includes those of a step whose response or node was lost.
    pub unchanged: u64,
    /// Whether no stored write matches the selection, not even one that is already as requested.
    pub none_selected: bool,
    /// In a dry run, the effect on up to five artifacts.
    pub examples: Vec<RepairExample>,
    /// What an undo cannot take back, a redo cannot bring back, or an erasure cannot remove: the first 100,000.
    pub remainders: Vec<Remainder>,
    /// How many more remainders there are.
    pub remainders_omitted: u64,
    /// How many of all remainders mean that the repair is incomplete. A status that another write has repeated does not.
    pub unfinished: u64,
    /// The artifacts that a step of an undo has left without a status. They look deleted, but are purged only if you delete them.
    pub left_without_status: BTreeSet<String>,
    /// The time of the node's latest write at the first step. To change only the writes that a dry run has counted, select this time as `until`.
    pub started_at: String,
    /// Whether the node had all writes of all members. If not, repeat the request once it has them.
    pub current: bool,
    /// The regions of the members whose writes the node could not fetch.
    pub regions_missing: Vec<String>,
    /// Unless it is `current`, the ids of the members whose writes the node had, including its own.
    pub members_reached: Vec<String>,
}

impl Repair {
    fn begun_by(step: &RepairStep) -> Self {
        let (started_at, regions_missing) = (step.started_at.clone(), step.regions_missing.clone());
        let members_reached = step.members_reached.clone();
        Self {
            none_selected: true,
            started_at,
            current: step.current,
            regions_missing,
            members_reached,
            ..Self::default()
        }
    }

    fn add(&mut self, step: RepairStep) {
        self.changed += step.changed;
        self.unchanged += step.unchanged;
        self.none_selected &= step.none_selected;
        self.left_without_status.extend(step.left_without_status);
        for example in step.examples {
            let is_new = self.examples.iter().all(|known| known.artifact_id != example.artifact_id);
            if is_new && self.examples.len() < EXAMPLES_MAX {
                self.examples.push(example);
            }
        }
        let repeated = RemainderReason::RepeatedStatus.to_string();
        self.unfinished += step.remainders.iter().filter(|remainder| remainder.reason != repeated).count() as u64;
        let room = REMAINDERS_MAX - self.remainders.len();
        self.remainders_omitted += step.remainders.len().saturating_sub(room) as u64;
        self.remainders.extend(step.remainders.into_iter().take(room));
    }
}

impl RepairRequest<'_> {
    const fn is_dry_run(self) -> bool {
        match self {
            Self::Undo(request) | Self::Redo(request) => request.dry_run,
            Self::Erase(request) => request.dry_run,
        }
    }

    fn step(self, after: Option<String>) -> Call {
        let repeat = if self.is_dry_run() { Repeat::Read } else { Repeat::Idempotent };
        let takes = if after.is_none() { FETCH_TIME_MAX } else { Duration::ZERO };
        let call = match self {
            Self::Undo(request) | Self::Redo(request) => {
                let path = if matches!(self, Self::Undo(_)) { "/writes/undo" } else { "/writes/redo" };
                let mut request = request.clone();
                request.after = after;
                Call::post_json(path, &request, repeat)
            }
            Self::Erase(request) => {
                let mut request = request.clone();
                request.after = after;
                Call::post_json("/writes/erase", &request, repeat)
            }
        };
        Call { takes, answer_bytes_max: PAGE_BYTES_MAX, ..call }
    }
}

impl Client {
    /// Takes the selected writes out of the merge. It covers the writes that the node has: see [`Repair::current`].
    ///
    /// # Errors
    /// As of [`Client::repair`].
    pub async fn undo(&self, request: &UndoRequest) -> Result<Repair, Error> {
        self.repair(RepairRequest::Undo(request), |_| {}).await
    }

    /// Brings the selected writes back after an undo.
    ///
    /// # Errors
    /// As of [`Client::repair`].
    pub async fn redo(&self, request: &UndoRequest) -> Result<Repair, Error> {
        self.repair(RepairRequest::Redo(request), |_| {}).await
    }

    /// Removes fields from the selected transitions for good. It needs an API token with the scope `admin`.
    ///
    /// # Errors
    /// As of [`Client::repair`].
    pub async fn erase(&self, request: &EraseRequest) -> Result<Repair, Error> {
        self.repair(RepairRequest::Erase(request), |_| {}).await
    }

    /// Runs all steps of a request, from the first whatever its `after`, and tells `on_step` the sum so far. If the node is lost, it starts
    /// again at another.
    ///
    /// # Errors
    /// `invalid-field` for an empty selection, or the retries are exhausted.
    /// [`Outcome::Unknown`] means that a part may be done. It is safe to repeat the request.
    pub async fn repair(&self, request: RepairRequest<'_>, mut on_step: impl FnMut(&Repair)) -> Result<Repair, Error> {
        let (mut restarts, mut has_changed) = (0, false);
        loop {
            let result = self
                .repair_at_one_node(request, |sum| {
                    has_changed |= sum.changed > 0 && !request.is_dry_run();
                    on_step(sum);
                })
                .await;
            match result {
                Err(error) if error.kind() == Some(Kind::PositionGone) && restarts < RESTARTS_MAX => restarts += 1,
                Err(error) if has_changed => return Err(error.with_outcome(Outcome::Unknown)),
                result => return result,
            }
        }
    }

    async fn repair_at_one_node(
        &self,
        request: RepairRequest<'_>,
        mut on_step: impl FnMut(&Repair),
    ) -> Result<Repair, Error> {
        let mut route = None;
        let mut step = self.repair_step(&mut route, &request.step(None)).await?;
        let mut sum = Repair::begun_by(&step);
        let mut named = BTreeSet::new();
        loop {
            let after = step.next.take();
            step.remainders.retain(|left| {
                // Each step names a place with the text of an erasure by the first of its own writes that has it.
                let is_place = matches!(request, RepairRequest::Erase(_)) && left.reason() != RemainderReason::Copied;
                let which = if is_place { Some(left.detail.clone()) } else { left.transition_id.clone() };
                named.insert((left.artifact_id.clone(), left.reason.clone(), which))
            });
            sum.add(step);
            on_step(&sum);
            if after.is_none() {
                return Ok(sum);
            }
            step = self.repair_step(&mut route, &request.step(after)).await?;
        }
    }

    async fn repair_step(&self, route: &mut Option<Route>, call: &Call) -> Result<RepairStep, Error> {
        decode(&self.call_continuing(route, call).await?, call.repeat)
    }
}
