//! Post-merge validation: queues, their requests and commits, and the logs of builds.
//!
//! All of it is in the ledger, so each request can go to any node. A commit is named by its id, by 7 or more of its first digits, or by a
//! URI that ends in the id.

mod projects;
mod worker;

use std::time::Duration;

use http::Method;
use plimsoll_ledger_wire::http::v1::{
    GreenCommit, Ingested, NearestGreen, PostIngest, PutQueue, ValidationCommit, ValidationCommitPage, ValidationQueue,
    ValidationQueuePage, ValidationRequest, ValidationRequestPage, ValidationWhy, VerdictReport,
};

pub use self::worker::draw_lease_secret;
use crate::call::{Call, Client};
use crate::directives::{Consistency, VersionPrecondition};
use crate::endpoint::{push_query, push_segment};
use crate::error::Error;
use crate::projections::PageQuery;

const QUEUES: &str = "/validation/queues";

/// A node waits up to 8 seconds for git or for the replicas of a log, and then for the ledger.
const SLOW_WRITE_TIME: Duration = Duration::from_secs(15);

impl Client {
    /// A page of the tenant's queues, by name.
    ///
    /// # Errors
    /// The retries are exhausted.
    pub async fn validation_queues(
        &self,
        query: &PageQuery,
        consistency: Consistency,
    ) -> Result<ValidationQueuePage, Error> {
        self.read(page_path(QUEUES.to_owned(), query), consistency).await
    }

    /// A queue, with its last green commit and the requests that build or wait.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn validation_queue(&self, queue: &str, consistency: Consistency) -> Result<ValidationQueue, Error> {
        self.read(queue_path(queue)?, consistency).await
    }

    /// Pauses or resumes a queue. It needs an API token with the scope `admin`.
    ///
    /// # Errors
    /// `not-found`, `forbidden`, or the retries are exhausted.
    pub async fn put_validation_queue(&self, queue: &str, put: &PutQueue) -> Result<ValidationQueue, Error> {
        self.call_json(&self.write(Method::PUT, &queue_path(queue)?, put, VersionPrecondition::NotReplaced)).await
    }

    /// Reads the head of the queue's branch, and returns its request. The same head has the same request.
    ///
    /// # Errors
    /// `not-found`, `branch-not-found`, `cannot-force`, or the retries are exhausted.
    pub async fn ingest_head(&self, queue: &str, options: &PostIngest) -> Result<Ingested, Error> {
        let path = queue_path(queue)? + "/ingest";
        let call = self.write(Method::POST, &path, options, VersionPrecondition::NotReplaced);
        self.call_json(&Call { takes: SLOW_WRITE_TIME, ..call }).await
    }

    /// Reports the verdict of your own CI to a queue with the runner `external`. Returns the state of the commit afterwards.
    ///
    /// # Errors
    /// `not-found`, `other-runner`, or the retries are exhausted.
    pub async fn report_verdict(&self, queue: &str, report: &VerdictReport) -> Result<ValidationWhy, Error> {
        let call =
            self.write(Method::POST, &(queue_path(queue)? + "/requests"), report, VersionPrecondition::NotReplaced);
        self.call_json(&Call { takes: SLOW_WRITE_TIME, ..call }).await
    }

    /// A page of a queue's requests, newest first.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn validation_requests(
        &self,
        queue: &str,
        query: &PageQuery,
        consistency: Consistency,
    ) -> Result<ValidationRequestPage, Error> {
        self.read(page_path(queue_path(queue)? + "/requests", query), consistency).await
    }

    /// A request with its attempts.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn validation_request(
        &self,
        queue: &str,
        request: u64,
        consistency: Consistency,
    ) -> Result<ValidationRequest, Error> {
        self.read(format!("{}/requests/{request}", queue_path(queue)?), consistency).await
    }

    /// The last MiB of a build's output, also while it runs. It may contain control characters.
    ///
    /// # Errors
    /// `not-found`, also if the attempt has no log; or the retries are exhausted.
    pub async fn validation_log(&self, queue: &str, request: u64, attempt: u64) -> Result<String, Error> {
        let answer = self.call(&Call::get(attempt_path(queue, request, attempt)? + "/log")).await?;
        Ok(String::from_utf8_lossy(&answer.body).into_owned())
    }

    /// A page of the branch's first-parent line with its verdicts, newest first.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn validation_commits(
        &self,
        queue: &str,
        query: &PageQuery,
        consistency: Consistency,
    ) -> Result<ValidationCommitPage, Error> {
        self.read(page_path(queue_path(queue)? + "/commits", query), consistency).await
    }

    /// A commit of the first-parent line, or the one that merged it.
    ///
    /// # Errors
    /// `not-found`, `invalid-field`, or the retries are exhausted.
    pub async fn validation_commit(
        &self,
        queue: &str,
        commit: &str,
        consistency: Consistency,
    ) -> Result<ValidationCommit, Error> {
        let mut path = queue_path(queue)? + "/commits/";
        push_segment(&mut path, "the commit", commit).map_err(Error::unsent)?;
        self.read(path, consistency).await
    }

    /// The earliest green commit that contains `commit`; `None` if there is none yet.
    ///
    /// # Errors
    /// `not-found`, also if the commit was not seen on the branch; `invalid-field`; or the retries are exhausted.
    pub async fn nearest_green(
        &self,
        queue: &str,
        commit: &str,
        consistency: Consistency,
    ) -> Result<Option<GreenCommit>, Error> {
        let mut path = queue_path(queue)? + "/green";
        push_query(&mut path, "contains", commit);
        Ok(self.read::<NearestGreen>(path, consistency).await?.green)
    }

    /// Explains why a commit is green, or why it is not. Without `commit`, it explains the head.
    ///
    /// # Errors
    /// `not-found`, also if there is no head yet or no commit with these first digits; `invalid-field`; or the retries are exhausted.
    pub async fn validation_why(
        &self,
        queue: &str,
        commit: Option<&str>,
        consistency: Consistency,
    ) -> Result<ValidationWhy, Error> {
        self.read(why_path(queue, commit)?, consistency).await
    }
}

fn why_path(queue: &str, commit: Option<&str>) -> Result<String, Error> {
    let mut path = queue_path(queue)? + "/why";
    if let Some(commit) = commit {
        push_query(&mut path, "commit", commit);
    }
    Ok(path)
}

fn queue_path(queue: &str) -> Result<String, Error> {
    let mut path = format!("{QUEUES}/");
    push_segment(&mut path, "the queue", queue).map_err(Error::unsent)?;
    Ok(path)
}

fn attempt_path(queue: &str, request: u64, attempt: u64) -> Result<String, Error> {
    Ok(format!("{}/requests/{request}/attempts/{attempt}", queue_path(queue)?))
}

fn page_path(mut path: String, query: &PageQuery) -> String {
    query.push_to(&mut path);
    path
}
