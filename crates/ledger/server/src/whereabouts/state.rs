//! The products that `where` and `compare` read. They have no task, and store nothing.

use std::sync::Arc;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_server::http::error::ApiError;
use plimsoll_wire::problem::Kind;

use super::comparisons_in_progress::ComparisonsInProgress;
use super::counted_gaps::CountedGaps;
use super::lookup::Indexes;
use super::merge_times::MergeTimes;
use crate::environments::state::AllEnvironments;
use crate::repositories::all::Repositories;
use crate::repositories::followed::Followed;

pub struct WhereState {
    pub indexes: Indexes,
    pub repositories: Repositories,
    pub environments: Arc<AllEnvironments>,
    pub merge_times: MergeTimes,
    pub comparisons: ComparisonsInProgress,
    pub gaps: CountedGaps,
}

impl WhereState {
    /// The repositories that the parameter `repository` selects: all of the tenant, if it is not given.
    pub(super) fn selected(&self, tenant: &TenantId, name: Option<&str>) -> Result<&[Arc<Followed>], ApiError> {
        let Some(name) = name else { return Ok(self.repositories.of(tenant)) };
        self.repositories.named(tenant, &RepositoryName::new(name)).map(std::slice::from_ref).ok_or_else(|| {
            ApiError::new(Kind::NotFound, format!("the repository {name} is not followed")).in_field("repository")
        })
    }
}
