//! The products that `where` and `compare` read. They have no task, and store nothing.

use std::sync::Arc;

use super::lookup::Indexes;
use super::merge_times::MergeTimes;
use crate::environments::state::AllEnvironments;
use crate::repositories::all::Repositories;

pub(crate) struct WhereState {
    pub(crate) indexes: Indexes,
    pub(crate) repositories: Repositories,
    pub(crate) environments: Arc<AllEnvironments>,
    pub(crate) merge_times: MergeTimes,
}
