//! Reads the verdicts of a queue for the whole repository, or for one project.

use plimsoll_ledger_domain::validation::{
    self, CommitId, Degree, LinePosition, LineVerdict, ProjectName, ProjectVerdicts, Queue, Verdict, Why,
};
use plimsoll_ledger_storage::LedgerError;

use super::queue_handle::{LocalState, QueueHandle};

/// A queue as of one event.
pub(crate) struct Verdicts<'a> {
    pub(crate) handle: &'a QueueHandle,
    pub(crate) state: &'a LocalState<'a>,
    pub(crate) project: Option<ProjectVerdicts<'a>>,
    has_projects: bool,
}

impl QueueHandle {
    pub(crate) async fn read_verdicts<Value>(
        &self,
        project: Option<&ProjectName>,
        read: impl Fn(&Verdicts<'_>) -> Result<Value, LedgerError>,
    ) -> Result<Value, LedgerError> {
        let Some(name) = project else {
            return self.read(|state| read(&Verdicts::new(self, state, None)?)).await;
        };
        self.read_with_index(|state, index| {
            read(&Verdicts::new(self, state, Some(ProjectVerdicts::new(state, index, name)?))?)
        })
        .await
    }
}

impl<'a> Verdicts<'a> {
    fn new(
        handle: &'a QueueHandle,
        state: &'a LocalState<'a>,
        project: Option<ProjectVerdicts<'a>>,
    ) -> Result<Self, LedgerError> {
        Ok(Self { handle, state, project, has_projects: state.project_count()? > 0 })
    }

    pub(crate) fn queue(&self) -> Result<Queue, LedgerError> {
        match &self.project {
            Some(project) => Ok(project.queue()),
            None => Ok(self.state.queue()?.unwrap_or_default()),
        }
    }

    /// The earliest green commit at or after a position of the line.
    pub(crate) fn first_green(&self, from: LinePosition) -> Result<Option<LineVerdict>, LedgerError> {
        match &self.project {
            Some(project) => Ok(project.first_green(from)),
            None => self.handle.ledger.ledger().first_green(&self.handle.settings.tenant, self.state.name, from),
        }
    }

    /// The degree at a commit of the line, given the verdict of the repository there.
    pub(crate) fn degree(&self, commit: &CommitId, verdict: Option<Verdict>) -> Result<Option<f64>, LedgerError> {
        match &self.project {
            Some(project) => Ok(project.degree(commit).map(Degree::get)),
            None if self.has_projects => verdict.map(|verdict| self.state.degree(verdict)).transpose(),
            None => Ok(verdict.map(|verdict| verdict.colour.degree())),
        }
    }

    pub(crate) fn why(&self, commit: &CommitId, green: Option<&LineVerdict>) -> Result<Why, LedgerError> {
        validation::why(self.state, self.handle.settings.builder(), commit, green, self.project.as_ref())
    }

    /// Why a project has no verdicts at all.
    pub(crate) fn warning(&self) -> Option<String> {
        let unknown = self.project.as_ref().filter(|project| project.number.is_none())?;
        let advice = if self.has_projects { "check its name" } else { "the queue has no projects yet" };
        Some(format!("no results of {} have listed the project {:?} so far: {advice}", self.state.name, unknown.name))
    }
}
