//! The invariants between the rows of a queue.

use std::convert::Infallible;

use super::attempt::AttemptOutcome;
use super::commit::Colour;
use super::names::LinePosition;
use super::projects::Degree;
use super::queue::Queue;
use super::queue_state::QueueState;
use super::request::{Request, RequestState};
use super::row::QueueRow;
use crate::rows::Rows;

/// Panics unless a row agrees with the other rows of its queue.
pub(crate) fn check(state: &QueueState<'_, impl Rows<Error = Infallible>>, row: &QueueRow) {
    let Ok(Some(queue)) = state.queue() else { panic!("{row:?} has no queue") };
    match row {
        QueueRow::Queue(_) => check_queue(state, &queue),
        QueueRow::Request(request) => check_request(&queue, request),
        QueueRow::Commit(position, commit) => {
            assert!(
                queue.line.is_some_and(|line| (line.first..=line.last).contains(position)),
                "{row:?} is off the line"
            );
            assert_eq!(state.position(&commit.id), Ok(Some(*position)));
            let (Ok(requests), Ok(indexed)) = (state.commit_requests(&commit.id), state.verdict(*position));
            assert_eq!(requests.and_then(|requests| requests.verdict), indexed.map(|indexed| indexed.verdict));
        }
        QueueRow::Location(id, location) => {
            let Ok(Some(commit)) = state.commit(location.position) else { panic!("{row:?} is off the line") };
            assert!(if location.is_merged { commit.merged.contains(id) } else { commit.id == *id }, "{row:?} is stale");
        }
        QueueRow::CommitRequests(id, requests) => {
            assert_eq!(state.known_request(requests.latest).map(|latest| latest.commit).as_ref(), Ok(id));
        }
        QueueRow::Verdict(indexed) => {
            assert_eq!(state.position(&indexed.commit), Ok(Some(indexed.position)));
            let newest = if indexed.verdict.colour == Colour::Green { queue.last_green } else { queue.last_validated };
            assert!(newest.is_some_and(|newest| newest.position >= indexed.position), "the queue overlooks {row:?}");
        }
        QueueRow::Project(_, project) | QueueRow::Degrees((project, _), _) => {
            assert!(state.project_count().is_ok_and(|count| *project < count), "{row:?} is not counted");
        }
        QueueRow::Results(results) => {
            let is_broken = |project: &_| state.listed_degree(*project, results.recorded_by) != Ok(Degree::GREEN);
            assert_eq!(results.listed.iter().filter(is_broken).count(), results.broken as usize, "{row:?}");
        }
        QueueRow::Webhook(..) | QueueRow::Checks(..) | QueueRow::ProjectCount(_) | QueueRow::AnnouncedRed(_) => {}
    }
}

fn check_queue(state: &QueueState<'_, impl Rows<Error = Infallible>>, queue: &Queue) {
    assert!(queue.waiting.is_empty() || !queue.has_free_slot(), "a request waits beside a free slot: {queue:?}");
    let Ok(waiting) = state.known_requests(&queue.waiting);
    assert!(waiting.iter().filter(|request| !request.is_forced).count() <= 1, "several heads wait: {waiting:?}");
    let Some(line) = &queue.line else { return };
    assert_eq!(state.position(&line.head), Ok(Some(line.last)));
    for position in (line.first.number()..=line.last.number()).map(LinePosition::new) {
        assert!(matches!(state.commit(position), Ok(Some(_))), "the line has a gap at {position}");
    }
    for last in queue.last_green.iter().chain(&queue.last_validated).filter(|last| last.position >= line.first) {
        assert_eq!(state.verdict(last.position), Ok(Some(last.clone())));
    }
}

fn check_request(queue: &Queue, request: &Request) {
    assert_eq!(queue.waiting.contains(&request.number), request.state == RequestState::Accepted, "{request:?}");
    assert_eq!(queue.processing.contains(&request.number), request.state == RequestState::Processing, "{request:?}");
    assert!(request.attempts.iter().rev().skip(1).all(|attempt| attempt.end.is_some()), "{request:?} has two builds");
    assert!(request.open_attempt().is_none() || request.state == RequestState::Processing, "{request:?} has no slot");
    let has_passed = request.attempts.iter().any(|attempt| attempt.outcome() == Some(AttemptOutcome::Succeeded));
    assert_eq!(request.state == RequestState::Succeeded, has_passed, "{request:?}");
}
