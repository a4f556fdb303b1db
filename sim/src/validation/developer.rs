//! A developer who pushes, merges and force-pushes, ingests at random nodes, and keeps an eye on the queue.

use std::ops::Range;
use std::time::Duration;

use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_wire::http::v1::Ingested;
use rand::RngExt as _;
use serde_json::json;
use tokio::time::sleep;

use super::queue::{BRANCH, SimulatedQueue};
use crate::history::validation::{AcknowledgedIngest, QueueRead};
use crate::workload::now;

/// Longer than a node lets an ingest wait.
const PATIENCE: Duration = Duration::from_secs(10);

/// A force push goes back to one of this many latest heads.
const FORCE_PUSH_DEPTH_MAX: usize = 6;

pub(super) async fn run(queue: &SimulatedQueue) {
    queue.push("Start the project");
    sleep(queue.plan.scenario.workload.after).await;
    tokio::join!(
        repeat(queue, 0..2_000, change_branch),
        // Two callers race with each other, and with the poller.
        repeat(queue, 0..3_000, ingest),
        repeat(queue, 0..3_000, ingest),
        repeat(queue, 0..600, read),
        repeat(queue, 5_000..40_000, outage),
    );
}

/// Repeats an action with random pauses while the scenario lasts.
pub(super) async fn repeat(queue: &SimulatedQueue, pause_ms: Range<u64>, action: impl AsyncFn(&SimulatedQueue)) {
    loop {
        sleep(queue.random_millis(pause_ms.clone())).await;
        if now() >= queue.plan.scenario.lasting {
            return;
        }
        action(queue).await;
    }
}

async fn change_branch(queue: &SimulatedQueue) {
    let choice = queue.rng().random_range(0..10_u32);
    match choice {
        // A head stays long enough to be polled again after its verdict.
        0 => sleep(queue.random_millis(3_000..8_000)).await,
        1 | 2 => force_push(queue),
        3 | 4 => {
            let topic = queue.repository.commit("refs/heads/topic", "Work on a topic");
            queue.record_head(&queue.repository.merge(BRANCH, &topic, &random_title(queue)));
        }
        _ => queue.push(&random_title(queue)),
    }
}

/// Resets the branch to an earlier head. That drops commits, or brings dropped ones back.
fn force_push(queue: &SimulatedQueue) {
    let depth = queue.rng().random_range(1..=FORCE_PUSH_DEPTH_MAX);
    let earlier = queue.history().heads.iter().nth_back(depth).and_then(|head| CommitId::parse(&head.commit).ok());
    if let Some(earlier) = earlier {
        queue.repository.set_ref(BRANCH, Some(&earlier));
        queue.record_head(&earlier);
    }
}

/// The markers are those of the fake runner. Workers follow them too.
fn random_title(queue: &SimulatedQueue) -> String {
    let marker = match queue.rng().random_range(0..30_u32) {
        0..5 => "build-fail",
        5..8 => "build-slow",
        8..10 => "build-flaky",
        10..12 => "build-cancel",
        12 => "build-hang",
        13 => "build-error",
        14 => "trigger-error",
        _ => return "Change something".to_owned(),
    };
    format!("Change something: buildrunner-fake={marker}")
}

async fn ingest(queue: &SimulatedQueue) {
    let (asked_at, force_full) = (now(), queue.rng().random_bool(0.1));
    queue.history().forced_ingests += usize::from(force_full);
    let answer = queue.post("ingest", &json!({"force_full": force_full}), PATIENCE).await;
    if let Some(Ingested { number, commit, .. }) = answer.and_then(|answer| serde_json::from_value(answer.body).ok()) {
        queue.history().ingests.push(AcknowledgedIngest { asked_at, answered_at: now(), request: number, commit });
    }
}

async fn read(queue: &SimulatedQueue) {
    let node = queue.random_node();
    if let Some(shown) = queue.get(node).await.and_then(|answer| serde_json::from_value(answer.body).ok()) {
        queue.history().reads.push(QueueRead { node, answered_at: now(), queue: shown });
    }
}

/// Nodes and workers cannot reach the repository for a moment.
async fn outage(queue: &SimulatedQueue) {
    queue.repository.set_reachable(false);
    sleep(queue.random_millis(200..2_000)).await;
    queue.repository.set_reachable(true);
}
