//! Moves requests through a queue: accepts, supersedes, admits and concludes them. The steps of one command add up to one event.

use std::collections::BTreeMap;
use std::mem;

use plimsoll_domain::planted::{self, Bug};

use super::commit::LineVerdict;
use super::event::{Cause, Event, Notice};
use super::names::{CommitId, Label, RequestNumber};
use super::queue::Queue;
use super::queue_state::QueueState;
use super::request::{Request, RequestState};
use crate::numbers::Sequence;
use crate::rows::{self, Rows};
use crate::ruling::Times;

/// A queue while one command changes it.
pub(super) struct Scheduler<'a, State> {
    /// The state before the command.
    pub(super) state: &'a QueueState<'a, State>,
    pub(super) queue: Queue,
    pub(super) sequence: Sequence,
    pub(super) times: Times,
    changed: BTreeMap<RequestNumber, Request>,
    notices: Vec<Notice>,
}

impl<'a, State: Rows> Scheduler<'a, State> {
    pub(super) const fn new(state: &'a QueueState<'a, State>, queue: Queue, sequence: Sequence, times: Times) -> Self {
        Self { state, queue, sequence, times, changed: BTreeMap::new(), notices: Vec::new() }
    }

    pub(super) fn put(&mut self, request: Request) {
        self.changed.insert(request.number, request);
    }

    pub(super) fn has_changed_requests(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Adds a request to those that wait.
    pub(super) fn accept(
        &mut self,
        commit: CommitId,
        title: Label,
        previous: Option<&Request>,
    ) -> Result<Request, State::Error> {
        let number = self.queue.latest_request.next_above(rows::epochs(self.state.tenant)?.floor());
        self.queue.latest_request = number;
        self.queue.waiting.push(number);
        let retried = previous.filter(|previous| previous.retry_at.is_some());
        let request = Request {
            number,
            commit,
            title,
            previous: previous.map(|previous| previous.number),
            retries: retried.map_or(0, |previous| previous.retries.saturating_add(1)),
            is_forced: false,
            state: RequestState::Accepted,
            state_since: self.times.event,
            accepted_by: self.sequence,
            accepted_at: self.times.event,
            admitted_at: None,
            base: None,
            superseded_by: None,
            retry_at: None,
            attempts: Vec::new(),
        };
        self.put(request.clone());
        Ok(request)
    }

    /// Supersedes the waiting requests with that of the head, unless they were forced.
    pub(super) fn supersede_with(&mut self, head: RequestNumber) -> Result<(), State::Error> {
        for number in mem::take(&mut self.queue.waiting) {
            let request = self.request(number)?;
            if number == head || request.is_forced {
                self.queue.waiting.push(number);
            } else {
                self.put(Request { superseded_by: Some(head), ..self.moved(request, RequestState::Superseded) });
            }
        }
        Ok(())
    }

    /// Ends a request, frees its slot, and records its verdict if it has one.
    pub(super) fn conclude(&mut self, request: Request, state: RequestState) -> Result<(), State::Error> {
        let mut request = self.moved(request, state);
        if !(planted::has(Bug::SlotLeaked) && state == RequestState::GivenUp) {
            self.queue.processing.retain(|number| *number != request.number);
        }
        if let Some(verdict) = request.verdict() {
            let previous_green = self.queue.last_green.as_ref().map(|green| green.commit.clone());
            if let Some(position) = self.state.position(&request.commit)? {
                self.queue.record(&LineVerdict { position, commit: request.commit.clone(), verdict });
            }
            let has_colour_changed = self.queue.colour() != self.queue.announced_colour;
            self.queue.announced_colour = self.queue.colour();
            self.notices.push(Notice::Recorded { request: request.number, has_colour_changed, previous_green });
        } else {
            request.retry_at = Some(self.times.clock.after(request.backoff()));
            self.notices.push(Notice::Cancelled(request.number));
        }
        self.put(request);
        Ok(())
    }

    /// Fills the free slots, and makes the event. Every command ends here, so no request waits beside a free slot.
    pub(super) fn into_event(mut self, cause: Cause) -> Result<Event, State::Error> {
        while self.queue.has_free_slot() && !self.queue.waiting.is_empty() {
            let number = self.queue.waiting.remove(0);
            let request = self.moved(self.request(number)?, RequestState::Processing);
            self.put(Request { admitted_at: Some(self.times.event), base: self.base_of(&request)?, ..request });
            self.queue.processing.push(number);
            self.notices.push(Notice::Started(number));
        }
        Ok(Event {
            name: self.state.name.clone(),
            previous: self.queue.changed_by,
            cause,
            queue: Queue { changed_by: self.sequence, ..self.queue },
            requests: self.changed.into_values().collect(),
            notices: self.notices,
        })
    }

    /// The last green commit, if the request may be built incrementally from it.
    fn base_of(&self, request: &Request) -> Result<Option<CommitId>, State::Error> {
        let (Some(green), false) = (&self.queue.last_green, request.is_forced) else { return Ok(None) };
        let is_ancestor = self.state.position(&request.commit)?.is_some_and(|position| green.position < position);
        Ok(is_ancestor.then(|| green.commit.clone()))
    }

    fn request(&self, number: RequestNumber) -> Result<Request, State::Error> {
        self.changed.get(&number).cloned().map_or_else(|| self.state.known_request(number), Ok)
    }

    fn moved(&self, request: Request, state: RequestState) -> Request {
        Request { state, state_since: self.times.event, ..request }
    }
}
