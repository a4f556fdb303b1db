//! The events of a queue that a webhook still has to get. They are found by walking back from the queue's latest event.

use std::collections::VecDeque;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::validation::{Cause, Request, RequestState};
use plimsoll_ledger_storage::LedgerError;
use tokio::task::coop::consume_budget;

use crate::validation::queue_handle::QueueHandle;

/// The most events with notices that wait: those of at least 100 validations. A receiver that comes back gets the newest ones.
const EVENTS_MAX: usize = 200;

pub(super) struct Backlog {
    /// The latest event whose notices were delivered or dropped.
    cursor: Sequence,
    /// The later events that have notices, and how many, oldest first.
    waiting: VecDeque<(Sequence, u64)>,
    /// The latest event that was read.
    read_up_to: Sequence,
}

impl Backlog {
    pub(super) const fn after(cursor: Sequence) -> Self {
        Self { cursor, waiting: VecDeque::new(), read_up_to: cursor }
    }

    pub(super) const fn cursor(&self) -> Sequence {
        self.cursor
    }

    pub(super) fn oldest(&self) -> Option<Sequence> {
        self.waiting.front().map(|(sequence, _)| *sequence)
    }

    pub(super) fn remove_oldest(&mut self) {
        self.cursor = self.waiting.pop_front().map_or(self.cursor, |(sequence, _)| sequence);
    }

    /// Adds the events up to `latest`. Returns the number of notices that were dropped to make room.
    pub(super) async fn extend(&mut self, queue: &QueueHandle, latest: Sequence) -> Result<u64, LedgerError> {
        let older = std::mem::take(&mut self.waiting);
        let mut sequence = latest;
        let mut dropped = 0;
        while sequence > self.read_up_to {
            let event = queue.event(sequence)?;
            let notices = event.notices.len() as u64 + u64::from(matches!(event.cause, Cause::ProjectsTurned(_)));
            if notices > 0 {
                dropped += self.prepend(sequence, notices);
            }
            sequence = event.previous;
            consume_budget().await;
        }
        for (sequence, notices) in older.into_iter().rev() {
            dropped += self.prepend(sequence, notices);
        }
        self.read_up_to = self.read_up_to.max(latest);
        Ok(dropped)
    }

    /// Adds an event before all others, or drops it if there is no room. Returns the number of dropped notices.
    fn prepend(&mut self, sequence: Sequence, notices: u64) -> u64 {
        if self.waiting.len() == EVENTS_MAX {
            self.cursor = self.cursor.max(sequence);
            return notices;
        }
        self.waiting.push_front((sequence, notices));
        0
    }
}

/// The first cursor of a webhook: the last event that ended a validation before the webhook was configured.
///
/// The queue's latest event would not do. Any node may create a queue and ingest a head before the leader has stored a cursor.
pub(super) async fn end_of_history(queue: &QueueHandle, configured_at: UnixNanos) -> Result<Sequence, LedgerError> {
    let is_history = |request: &Request| {
        request.admitted_at.is_some()
            && request.state != RequestState::Processing
            && request.state_since < configured_at
    };
    let mut sequence = queue.state().await?.changed_by;
    while sequence != Sequence::default() {
        let event = queue.event(sequence)?;
        if event.requests.iter().any(is_history) {
            break;
        }
        sequence = event.previous;
        consume_budget().await;
    }
    Ok(sequence)
}
