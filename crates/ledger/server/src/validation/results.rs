//! Records the results file of a build. A file that cannot be read is recorded too, so that `why` can name the cause.

use plimsoll_domain::id::Actor;
use plimsoll_ledger_domain::validation::{
    Action, BuildId, CommitId, Degree, KNOWN_PROJECTS_MAX, Label, NewResults, ProjectName, ProjectNumber, ResultsFile,
};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::BuildResults;
use plimsoll_ledger_wire::results_file::{self, FILE_BYTES_MAX};

use super::error::QueueError;
use super::queue_handle::{LocalState, QueueHandle};

/// Room for a file in which JSON escapes every byte, and for the other fields of a request.
pub(super) const RESULTS_BODY_BYTES_MAX: usize = 2 * FILE_BYTES_MAX + (1 << 20);

/// This many of the longest names fill half an entry of the ledger's log.
const NAMES_PER_COMMAND: usize = 500;

/// The build that results belong to.
pub(super) struct Origin<'a> {
    pub(super) build: BuildId,
    pub(super) commit: &'a CommitId,
    /// It counts unless the file names another one.
    pub(super) base: Option<&'a CommitId>,
}

/// It may be repeated.
pub(super) async fn record(
    queue: &QueueHandle,
    actor: &Actor,
    origin: &Origin<'_>,
    results: &BuildResults,
) -> Result<(), QueueError> {
    let empty =
        NewResults { build: origin.build, commit: origin.commit.clone(), degrees: Vec::new(), base: None, error: None };
    let unreadable = |cause: &str| {
        let error = Label::new(cause);
        tracing::warn!(queue = %queue.settings.name, commit = %origin.commit, %error, "cannot read the results of a build");
        NewResults { error: Some(error), ..empty.clone() }
    };
    let results = match results.text().map(results_file::parse) {
        Err(cause) => unreadable(cause),
        Ok(Err(error)) => unreadable(&error.to_string()),
        Ok(Ok(file)) => match numbered(queue, actor, &file).await? {
            Some(degrees) => {
                NewResults { degrees, base: queue.read(|state| base_of(state, origin, &file)).await?, ..empty }
            }
            None => unreadable(&format!("the file has a new project, and the queue has {KNOWN_PROJECTS_MAX} already")),
        },
    };
    queue.submit(actor, Action::RecordResults(results)).await?;
    Ok(())
}

/// The commit from which unlisted projects inherit their verdicts.
///
/// A later commit is ignored. Tools compare with the merge base, which is then the commit itself, and so find nothing affected.
fn base_of(state: &LocalState<'_>, origin: &Origin<'_>, file: &ResultsFile) -> Result<Option<CommitId>, LedgerError> {
    let Some(base) = file.base.as_ref().or(origin.base).filter(|_| file.are_others_unaffected) else { return Ok(None) };
    let is_later = state.position(base)?.zip(state.position(origin.commit)?).is_some_and(|(base, own)| base > own);
    Ok((!is_later).then(|| base.clone()))
}

/// The degrees of a file by number. New projects are added; `None` if the queue has no room for them.
async fn numbered(
    queue: &QueueHandle,
    actor: &Actor,
    file: &ResultsFile,
) -> Result<Option<Vec<(ProjectNumber, Degree)>>, QueueError> {
    let mut all = Vec::new();
    for names in Vec::from_iter(file.projects.keys().cloned()).chunks(NAMES_PER_COMMAND) {
        let mut known = queue.read(|state| numbers(state, names)).await?;
        if known.is_none() {
            queue.submit(actor, Action::AddProjects(names.to_vec())).await?;
            known = queue.read(|state| numbers(state, names)).await?;
        }
        let Some(known) = known else { return Ok(None) };
        all.extend(known);
        tokio::task::yield_now().await;
    }
    Ok(Some(all.into_iter().zip(file.projects.values().copied()).collect()))
}

/// The numbers of projects; `None` unless all have one.
pub(super) fn numbers(
    state: &LocalState<'_>,
    names: &[ProjectName],
) -> Result<Option<Vec<ProjectNumber>>, LedgerError> {
    names.iter().map(|name| state.project(name)).collect()
}
