//! Ingests that outlast their callers.

use super::node::{BRANCH, Node, SECOND, clock, until};
use crate::validation::error::QueueError;
use crate::validation::ingest::{Ingest, ingest};

#[tokio::test(start_paused = true)]
async fn a_push_behind_a_slow_ingest_gets_its_request_after_its_caller_has_gone() {
    let node = Node::start(clock(), None, 60 * SECOND).await;
    node.push("First").await;
    let slow = node.queue.ingesting.lock().await;
    let commit = node.repository.commit(BRANCH, "Second");
    assert!(matches!(ingest(&node.queue, Ingest::own(&node.queue)).await, Err(QueueError::StillFetching)));
    drop(slow);
    until(async || node.queue.read(|state| state.latest_request(&commit)).await.unwrap().is_some()).await;
}
