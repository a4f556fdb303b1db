//! The calls of a worker. The secret of the lease makes each of them safe to repeat at any node.

use std::time::Duration;

use http::StatusCode;
use plimsoll_ledger_wire::http::v1::{
    Assignment, AttemptResults, FinishAttempt, RenewLease, ResultsSummary, TakeAttempt, ValidationRequest,
};

use super::{SLOW_WRITE_TIME, attempt_path, queue_path};
use crate::attempts::Repeat;
use crate::call::{Call, Client, decode, no_content};
use crate::error::Error;
use crate::retry::RetryPolicy;
use crate::unique_id;

/// A new secret for [`TakeAttempt::lease`]: a UUID of version 7. Draw one for each attempt, and keep it when you repeat a take.
#[must_use]
pub fn draw_lease_secret() -> String {
    unique_id::draw()
}

impl Client {
    /// Takes the lease on the next build of a queue. On an idle queue it long-polls for work, and returns `None`: call it again. A node
    /// cuts `wait` to 50 s.
    ///
    /// # Errors
    /// `not-found`, `other-runner`, or the retries are exhausted. Then the lease may have been granted: repeat the same take.
    pub async fn take_attempt(
        &self,
        queue: &str,
        take: &TakeAttempt,
        wait: Duration,
    ) -> Result<Option<Assignment>, Error> {
        let call = Call { wait, ..Call::post_json(&(queue_path(queue)? + "/take"), take, Repeat::Idempotent) };
        let answer = self.call(&call).await?;
        (answer.status != StatusCode::NO_CONTENT).then(|| decode(&answer, call.repeat)).transpose()
    }

    /// Renews a lease. Call it about four times within [`Assignment::lease_s`].
    ///
    /// A back-off or a node that hangs could outlast the lease. So this tries each node once, for at most a quarter of the lease.
    ///
    /// # Errors
    /// After `lease-lost`, stop the build. After any other error, continue and renew again soon.
    pub async fn renew_lease(&self, assignment: &Assignment, renewal: &RenewLease) -> Result<(), Error> {
        let call = Call {
            timeout_max: Duration::from_secs(assignment.lease_s) / 4,
            retry: Some(RetryPolicy::never()),
            ..Call::post_json(&(path_of(assignment)? + "/renew"), renewal, Repeat::Idempotent)
        };
        no_content(&self.call(&call).await?)
    }

    /// Reports the outcome of an attempt, and returns its request. Keep renewing the lease until this has succeeded.
    ///
    /// # Errors
    /// `lease-lost`, or the retries are exhausted. Then repeat the same report.
    pub async fn finish_attempt(
        &self,
        assignment: &Assignment,
        report: &FinishAttempt,
    ) -> Result<ValidationRequest, Error> {
        let call = Call::post_json(&(path_of(assignment)? + "/finish"), report, Repeat::Idempotent);
        self.call_json(&Call { takes: SLOW_WRITE_TIME, ..call }).await
    }

    /// Reports the results of an attempt for the projects of a monorepo, before it is finished or afterwards.
    ///
    /// # Errors
    /// `lease-lost` for another secret, or the retries are exhausted. A file that cannot be parsed is no error here:
    /// see [`ResultsSummary::error`].
    pub async fn report_results(
        &self,
        assignment: &Assignment,
        results: &AttemptResults,
    ) -> Result<ResultsSummary, Error> {
        let call = Call::post_json(&(path_of(assignment)? + "/results"), results, Repeat::Idempotent);
        self.call_json(&Call { takes: SLOW_WRITE_TIME, ..call }).await
    }
}

fn path_of(assignment: &Assignment) -> Result<String, Error> {
    attempt_path(&assignment.queue, assignment.request, assignment.attempt)
}
