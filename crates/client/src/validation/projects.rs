//! The verdicts for the projects of a monorepo. An answer has a `warning` if no results have listed the project.

use plimsoll_ledger_wire::http::v1::{
    Colour, NearestGreen, ProjectVerdictPage, ValidationCommitPage, ValidationQueue, ValidationWhy,
};

use super::{page_path, queue_path, why_path};
use crate::call::Client;
use crate::directives::Consistency;
use crate::endpoint::push_query;
use crate::error::Error;
use crate::projections::PageQuery;

impl Client {
    /// A queue, with the colour and the last green commit of one project.
    ///
    /// # Errors
    /// As [`Client::validation_queue`].
    pub async fn project_status(
        &self,
        queue: &str,
        project: &str,
        consistency: Consistency,
    ) -> Result<ValidationQueue, Error> {
        self.read(for_project(queue_path(queue)?, project), consistency).await
    }

    /// A page of the branch's first-parent line with the degrees of one project, newest first.
    ///
    /// # Errors
    /// As [`Client::validation_commits`].
    pub async fn project_commits(
        &self,
        queue: &str,
        project: &str,
        query: &PageQuery,
        consistency: Consistency,
    ) -> Result<ValidationCommitPage, Error> {
        self.read(for_project(page_path(queue_path(queue)? + "/commits", query), project), consistency).await
    }

    /// The earliest commit that contains `commit`, and is green for a project.
    ///
    /// # Errors
    /// As [`Client::nearest_green`].
    pub async fn project_nearest_green(
        &self,
        queue: &str,
        project: &str,
        commit: &str,
        consistency: Consistency,
    ) -> Result<NearestGreen, Error> {
        let mut path = queue_path(queue)? + "/green";
        push_query(&mut path, "contains", commit);
        self.read(for_project(path, project), consistency).await
    }

    /// Explains why a commit is green for a project, or why it is not. Without `commit`, it explains the head.
    ///
    /// # Errors
    /// As [`Client::validation_why`].
    pub async fn project_why(
        &self,
        queue: &str,
        project: &str,
        commit: Option<&str>,
        consistency: Consistency,
    ) -> Result<ValidationWhy, Error> {
        self.read(for_project(why_path(queue, commit)?, project), consistency).await
    }

    /// A page of the projects for which a request has a verdict, or one of this colour, by name.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn project_verdicts(
        &self,
        queue: &str,
        request: u64,
        colour: Option<Colour>,
        query: &PageQuery,
        consistency: Consistency,
    ) -> Result<ProjectVerdictPage, Error> {
        let mut path = page_path(format!("{}/requests/{request}/projects", queue_path(queue)?), query);
        if let Some(colour) = colour {
            push_query(&mut path, "colour", colour.name());
        }
        self.read(path, consistency).await
    }
}

fn for_project(mut path: String, project: &str) -> String {
    push_query(&mut path, "project", project);
    path
}
