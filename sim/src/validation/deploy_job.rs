//! A deploy job that reports to any node, also to one that is cut off. Each of its deployments has a commit of its own.

use http::Method;
use rand::RngExt as _;
use serde_json::json;

use super::queue::SimulatedQueue;
use crate::client::{Asking, ask};
use crate::history::validation::AcceptedReport;
use crate::workload::now;

pub(crate) const REPORTED_ENVIRONMENT: &str = "/environments/reported";

/// A report that is not accepted is sent once more, with its key, to a node that may be another one.
pub(super) async fn report(queue: &SimulatedQueue) {
    let commit = format!("acme/jobs@{:016x}", queue.rng().random::<u64>());
    let asked_at = now();
    for _ in 0..2 {
        let node = queue.random_node();
        let headers = vec![("prefer", "respond-async".to_owned()), ("idempotency-key", commit.clone())];
        let body = json!({"commit": commit}).to_string();
        let answer =
            ask(&queue.weather, Asking { headers, body, ..Asking::of(node, Method::PUT, REPORTED_ENVIRONMENT) }).await;
        let status = answer.ok().map(|answer| answer.status);
        tracing::info!(node, commit, status, "the report of a deployment has ended");
        if matches!(status, Some(200 | 202)) {
            let kept_by = (status == Some(202)).then_some(node);
            queue.history().reports.push(AcceptedReport { commit, kept_by, asked_at, answered_at: now() });
            return;
        }
    }
}
