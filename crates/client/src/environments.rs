//! Environments: which package or commit runs where, and what ran before.

use http::{HeaderValue, Method};
use plimsoll_ledger_wire::http::v1::{
    DeploymentPage, DeploymentReceipt, DeploymentReport, Environment, EnvironmentPage,
};

use crate::call::{Call, Client, no_content};
use crate::directives::{Consistency, VersionPrecondition};
use crate::endpoint::push_segment;
use crate::error::Error;
use crate::projections::PageQuery;

/// When the report of a deployment is recorded.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Recording {
    /// At once, which needs a quorum.
    #[default]
    Now,
    /// At once, and only if the environment has this version.
    IfVersion(u64),
    /// A node without a quorum keeps the report, and hands it on later. The receipt then says `pending`.
    NowOrLater,
}

impl Client {
    /// A page of the environments, by name.
    ///
    /// # Errors
    /// The retries are exhausted.
    pub async fn environments(&self, query: &PageQuery, consistency: Consistency) -> Result<EnvironmentPage, Error> {
        let mut path = "/environments".to_owned();
        query.push_to(&mut path);
        self.read(path, consistency).await
    }

    /// What runs in an environment.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn environment(&self, name: &str, consistency: Consistency) -> Result<Environment, Error> {
        self.read(environment_path(name)?, consistency).await
    }

    /// A page of an environment's deployments, newest first.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn environment_history(
        &self,
        name: &str,
        query: &PageQuery,
        consistency: Consistency,
    ) -> Result<DeploymentPage, Error> {
        let mut path = environment_path(name)? + "/history";
        query.push_to(&mut path);
        self.read(path, consistency).await
    }

    /// Reports what was deployed to an environment.
    ///
    /// # Errors
    /// `not-found` or `package-open` for its package, `other-version`, or the retries are exhausted.
    pub async fn report_deployment(
        &self,
        name: &str,
        report: &DeploymentReport,
        recording: Recording,
    ) -> Result<DeploymentReceipt, Error> {
        let if_version = if let Recording::IfVersion(version) = recording { Some(version) } else { None };
        let mut call = self.write(Method::PUT, &environment_path(name)?, report, precondition(if_version));
        if recording == Recording::NowOrLater {
            call.headers.insert("prefer", HeaderValue::from_static("respond-async"));
        }
        self.call_json(&call).await
    }

    /// Deletes an environment. Its history stays.
    ///
    /// # Errors
    /// `not-found`, `other-version`, or the retries are exhausted.
    pub async fn delete_environment(&self, name: &str, if_version: Option<u64>) -> Result<(), Error> {
        let call = Call { method: Method::DELETE, ..Call::get(environment_path(name)?) };
        no_content(&self.call(&self.with_idempotency_key(call, precondition(if_version))).await?)
    }
}

fn precondition(if_version: Option<u64>) -> VersionPrecondition {
    if_version.map_or_else(VersionPrecondition::default, VersionPrecondition::Version)
}

fn environment_path(name: &str) -> Result<String, Error> {
    let mut path = "/environments/".to_owned();
    push_segment(&mut path, "the environment", name).map_err(Error::unsent)?;
    Ok(path)
}
