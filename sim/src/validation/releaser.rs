//! A team that merges, reverts, packages and deploys pull requests, and asks where they are. It works in scenarios with queues and packages.

use std::ops::Range;

use http::Method;
use rand::RngExt as _;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::deploy_job;
use super::developer::repeat;
use super::queue::{BRANCH, SimulatedQueue};
use crate::workload::LASTING;

/// Directives and artifacts of the workload have pull requests with these numbers too.
pub(crate) const PULL_REQUESTS: Range<u32> = 1..20;

const ENVIRONMENTS: u32 = 3;

pub(super) async fn run(queue: &SimulatedQueue) {
    if queue.plan.scenario.has_releases() {
        sleep(queue.plan.scenario.workload.after).await;
        tokio::join!(
            repeat(queue, 0..2_000, merge),
            repeat(queue, 0..3_000, release),
            repeat(queue, 0..500, ask),
            repeat(queue, 0..1_000, deploy_job::report)
        );
    }
}

async fn merge(queue: &SimulatedQueue) {
    let number = queue.rng().random_range(PULL_REQUESTS);
    let choice = queue.rng().random_range(0..4_u32);
    match choice {
        0 => queue.push(&format!("Revert \"Change {number}\"")),
        1 => queue.push(&format!("Change {number} (#{number})")),
        _ => {
            queue.push(&format!("Change {number}"));
            let url = format!("https://forge.example/acme/web/pull/{number}");
            let report = json!({"pr_url": url, "pr_state": "merged", "merge_commit": head(queue)});
            queue.send(Method::PUT, "/pull-requests/state", &report).await;
        }
    }
}

/// A job that fails halfway is not repeated.
async fn release(queue: &SimulatedQueue) {
    let environment = format!("/environments/e-{}", queue.rng().random_range(0..ENVIRONMENTS));
    let package = json!({"name": "site", "producer": "ci", "subject": format!("acme/web@{}", head(queue)), "retention_class": LASTING});
    let Some(package) = queue.send(Method::POST, "/packages", &package).await else { return };
    let path = format!("/packages/{}", package["id"].as_str().unwrap_or_default());
    queue.send(Method::POST, &format!("{path}/finalize"), &json!({})).await;
    queue.send(Method::PUT, &environment, &json!({"package_id": package["id"]})).await;
    let choice = queue.rng().random_range(0..10_u32);
    if let Some(deleted) = [path, environment].get(choice as usize) {
        queue.send(Method::DELETE, deleted, &Value::Null).await;
    }
}

/// So each node builds its indexes in other steps.
async fn ask(queue: &SimulatedQueue) {
    let number = queue.rng().random_range(PULL_REQUESTS);
    queue.send(Method::GET, &format!("/where?of=acme/web%23{number}"), &Value::Null).await;
}

fn head(queue: &SimulatedQueue) -> String {
    queue.repository.get_ref(BRANCH).map(|commit| commit.to_string()).unwrap_or_default()
}
