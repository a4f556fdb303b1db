//! A worker that takes, renews and finishes attempts over HTTP, each call at a random node. Sometimes it dies, gives its attempt back, or
//! reports after its lease has expired.

use std::time::Duration;

use plimsoll_ledger_domain::validation::{AttemptOutcome, CommitId};
use plimsoll_ledger_wire::http::v1::Assignment;
use plimsoll_scm::Repository as _;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::queue::SimulatedQueue;
use crate::client::Answer;
use crate::workload::now;

const PATIENCE: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(300);

/// Enough tries to outlast an election.
const FINISH_TRIES_MAX: usize = 20;

/// The duration of a build that hangs: longer than any deadline.
const HANG: Duration = Duration::from_hours(24);

pub(super) async fn run(queue: &SimulatedQueue, number: u32) {
    for count in 1..=u64::MAX {
        let secret = format!("lease-{count}-of-worker-{number}");
        let assignment = take(queue, &json!({"lease": secret, "worker": format!("worker-{number}")})).await;
        let mark = assignment.metadata["mark"].clone();
        let build = queue.history().start_build(mark, assignment.head.clone(), now());
        let lease = Lease { queue, secret, assignment, build };
        if let Some(outcome) = lease.work().await {
            if !queue.history().builds[build].results.is_late {
                lease.send_results().await;
            }
            lease.finish(outcome).await;
            lease.send_results().await;
        }
    }
}

async fn take(queue: &SimulatedQueue, body: &Value) -> Assignment {
    loop {
        // A lost answer makes the worker ask again with the same secret.
        let answer = queue.post("take", body, PATIENCE).await.filter(|_| !queue.fails(0.05));
        if let Some(assignment) = answer.and_then(|answer| serde_json::from_value(answer.body).ok()) {
            return assignment;
        }
        sleep(RETRY_PAUSE).await;
    }
}

/// An attempt that this worker has taken.
struct Lease<'a> {
    queue: &'a SimulatedQueue,
    secret: String,
    assignment: Assignment,
    /// The index among the builds of the history.
    build: usize,
}

impl Lease<'_> {
    /// The outcome to report; `None` if the worker has died, or knows that its lease is lost.
    async fn work(&self) -> Option<AttemptOutcome> {
        let queue = self.queue;
        let Some((outcome, duration)) = self.check_out().await else { return Some(AttemptOutcome::NotStarted) };
        let outcome = tokio::select! {
            biased;
            outcome = self.build(outcome, duration) => outcome,
            () = self.renew_until_lost() => return None,
        };
        if queue.fails(0.05) {
            return None;
        }
        if queue.fails(0.1) {
            sleep(queue.limits.lease + queue.random_millis(0..1_000)).await;
        }
        Some(if queue.fails(0.05) { AttemptOutcome::Returned } else { outcome })
    }

    /// The outcome and the duration that the commit's title asks for; `None` if the build cannot start.
    async fn check_out(&self) -> Option<(AttemptOutcome, Duration)> {
        let head = CommitId::parse(&self.assignment.head).ok()?;
        let commit = self.queue.repository.describe(&[head]).await.ok()?.pop()?;
        let usual = self.queue.random_millis(50..1_200);
        Some(match commit.title.as_str().rsplit('=').next()? {
            "trigger-error" => return None,
            "build-fail" => (AttemptOutcome::Failed, usual),
            "build-flaky" if self.assignment.attempt == 1 => (AttemptOutcome::Failed, usual),
            "build-cancel" => (AttemptOutcome::Cancelled, usual),
            "build-error" => (AttemptOutcome::Lost, usual),
            "build-slow" => (AttemptOutcome::Succeeded, Duration::from_secs(2)),
            "build-hang" => (AttemptOutcome::TimedOut, HANG),
            _ => (AttemptOutcome::Succeeded, usual),
        })
    }

    async fn build(&self, outcome: AttemptOutcome, duration: Duration) -> AttemptOutcome {
        let deadline = self.queue.limits.deadline;
        sleep(duration.min(deadline)).await;
        if duration < deadline {
            return outcome;
        }
        self.queue.history().builds[self.build].is_overdue = true;
        if self.queue.fails(0.5) {
            // The worker cannot kill the build, so the leader has to end the attempt.
            sleep(HANG).await;
        }
        AttemptOutcome::TimedOut
    }

    async fn renew_until_lost(&self) {
        let (lease, body) = (self.queue.limits.lease, json!({"lease": self.secret, "output": "building\n"}));
        while self.post("renew", &body, lease / 3).await.is_none_or(|answer| answer.problem() != "lease-lost") {
            sleep(lease / 6).await;
        }
    }

    async fn finish(&self, outcome: AttemptOutcome) {
        self.queue.history().report_build(self.build, outcome, now());
        let body = json!({"lease": self.secret, "outcome": outcome.name()});
        for _ in 0..FINISH_TRIES_MAX {
            match self.post("finish", &body, PATIENCE.max(self.queue.limits.lease)).await {
                Some(answer) if answer.status == 200 => {
                    self.queue.history().builds[self.build].is_acknowledged = true;
                    // Some reports are repeated, as if the answer had been lost.
                    if !self.queue.fails(0.1) {
                        return;
                    }
                }
                Some(answer) if answer.problem() == "lease-lost" => return,
                _ => {}
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn send_results(&self) {
        let body = json!({"lease": self.secret, "results": self.queue.history().builds[self.build].results.file()});
        if self.post("results", &body, self.queue.limits.lease / 3).await.is_some_and(|answer| answer.status == 200) {
            self.queue.history().builds[self.build].results_acknowledged_at.get_or_insert(now());
        }
    }

    async fn post(&self, call: &str, body: &Value, patience: Duration) -> Option<Answer> {
        let Assignment { request, attempt, .. } = self.assignment;
        self.queue.post(&format!("requests/{request}/attempts/{attempt}/{call}"), body, patience).await
    }
}
