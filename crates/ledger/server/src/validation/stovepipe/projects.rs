//! Answers `GetProjectStatusByID` and `GetProjectStatusByURI`.

use std::collections::BTreeSet;

use plimsoll_ledger_domain::validation::{LISTED_PROJECTS_MAX, ProjectName, Request, RequestState};
use plimsoll_ledger_wire::http::v1::ProjectVerdict;
use tonic::{Response, Status};

use super::history::{millis, summary};
use super::listing::page_size;
use super::proto::{GetProjectStatusByIdResponse, GetProjectStatusByUriResponse, ProjectValidation};
use super::spelling::Spelling;
use super::status::{invalid, status, with_project_warning};
use crate::validation::project_list::Selection;
use crate::validation::queue_handle::QueueHandle;
use crate::validation::results::numbers;

/// The arguments that both calls have.
pub(super) struct ProjectQuery {
    pub(super) projects: Vec<String>,
    pub(super) page_size: i32,
    pub(super) page_token: String,
}

impl ProjectQuery {
    pub(super) async fn answer(
        &self,
        queue: &QueueHandle,
        request: &Request,
        spelling: Spelling<'_>,
    ) -> Result<Response<GetProjectStatusByIdResponse>, Status> {
        let checksum = self.checksum(queue, request);
        let selection = self.selection(&checksum)?;
        let response = queue.read_with_index(|state, index| {
            let results = state.results_of(request)?;
            let summary = summary(state.name, request, results.as_ref(), spelling);
            let is_complete =
                results.as_ref().map_or(request.state == RequestState::Succeeded, |results| results.error.is_none());
            let results = results.filter(|results| results.error.is_none());
            let (projects, last) = selection.page(queue, state, index, request)?;
            Ok(GetProjectStatusByIdResponse {
                request_id: summary.request_id,
                queue: summary.queue,
                change_uri: summary.change_uri,
                base_uri: summary.base_uri,
                request_state: summary.request_state,
                repository_breakage_degree: request.verdict().map(|verdict| state.degree(verdict)).transpose()?,
                project_results_complete: is_complete,
                projects: projects.into_iter().map(ProjectValidation::from).collect(),
                next_page_token: last.map(|last| format!("{checksum}{last}")).unwrap_or_default(),
                updated_at_ms: summary
                    .state_updated_at_ms
                    .max(results.map_or(0, |results| millis(results.recorded_at))),
            })
        });
        let known = queue.read(|state| numbers(state, &selection.named)).await.map_err(status)?;
        Ok(with_project_warning(response.await.map_err(status)?, known.is_none()))
    }

    fn selection(&self, checksum: &str) -> Result<Selection, Status> {
        if self.projects.len() > LISTED_PROJECTS_MAX {
            return Err(invalid("projects", format_args!("must have at most {LISTED_PROJECTS_MAX} names")));
        }
        let mut seen = BTreeSet::new();
        let named = self.projects.iter().map(|name| name.trim()).filter(|name| seen.insert(*name));
        let named =
            named.map(ProjectName::parse).collect::<Result<_, _>>().map_err(|rule| invalid("projects", rule))?;
        let after = self.page_token.strip_prefix(checksum).and_then(|name| ProjectName::parse(name).ok());
        if after.is_none() && !self.page_token.is_empty() {
            return Err(invalid(
                "page_token",
                "must be the next_page_token of a call for the same request and projects",
            ));
        }
        Ok(Selection { named, colour: None, after, limit: page_size(self.page_size)? })
    }

    /// The start of a page token, which ties it to its selection.
    fn checksum(&self, queue: &QueueHandle, request: &Request) -> String {
        let selection = format!("{}\n{}", request.number.id(&queue.settings.name), self.projects.join("\n"));
        format!("{:.16}-", blake3::hash(selection.as_bytes()).to_hex())
    }
}

impl From<ProjectVerdict> for ProjectValidation {
    fn from(verdict: ProjectVerdict) -> Self {
        Self { project: verdict.name, breakage_degree: Some(verdict.degree), project_type: String::new() }
    }
}

impl From<GetProjectStatusByIdResponse> for GetProjectStatusByUriResponse {
    fn from(same: GetProjectStatusByIdResponse) -> Self {
        Self {
            request_id: same.request_id,
            queue: same.queue,
            change_uri: same.change_uri,
            base_uri: same.base_uri,
            request_state: same.request_state,
            repository_breakage_degree: same.repository_breakage_degree,
            project_results_complete: same.project_results_complete,
            projects: same.projects,
            next_page_token: same.next_page_token,
            updated_at_ms: same.updated_at_ms,
        }
    }
}
