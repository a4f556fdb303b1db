//! Reads the verdicts of a queue for the whole repository, or for one project.

use plimsoll_domain::ledger::validation::{
    self, CommitId, Degree, LinePosition, LineVerdict, ProjectName, ProjectVerdicts, Queue, Why,
};
use plimsoll_store::ledger::LedgerError;

use super::queue_handle::{LocalState, QueueHandle};

/// A queue as of one event.
pub(crate) struct Verdicts<'a> {
    pub(crate) handle: &'a QueueHandle,
    pub(crate) state: &'a LocalState<'a>,
    pub(crate) project: Option<ProjectVerdicts<'a>>,
}

impl QueueHandle {
    pub(crate) async fn read_verdicts<Value>(
        &self,
        project: Option<&ProjectName>,
        read: impl Fn(&Verdicts<'_>) -> Result<Value, LedgerError>,
    ) -> Result<Value, LedgerError> {
        let Some(name) = project else {
            return self.read(|state| read(&Verdicts { handle: self, state, project: None })).await;
        };
        self.read_with_index(|state, index| {
            read(&Verdicts { handle: self, state, project: Some(ProjectVerdicts::new(state, index, name)?) })
        })
        .await
    }
}

impl Verdicts<'_> {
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

    /// The degree at a commit of the line.
    pub(crate) fn degree(&self, commit: &CommitId) -> Result<Option<f64>, LedgerError> {
        if let Some(project) = &self.project {
            return Ok(project.degree(commit).map(Degree::get));
        }
        let verdict = self.state.verdict_of(commit)?;
        verdict.map(|verdict| self.state.degree(verdict)).transpose()
    }

    pub(crate) fn why(&self, commit: &CommitId, green: Option<&LineVerdict>) -> Result<Why, LedgerError> {
        validation::why(self.state, self.handle.settings.builder(), commit, green, self.project.as_ref())
    }

    /// A misspelled project is green wherever unaffected ones are, so its verdicts alone would not give it away.
    pub(crate) fn warning(&self) -> Option<String> {
        let unknown = self.project.as_ref().filter(|project| project.number.is_none())?;
        Some(format!(
            "no results of {} have listed the project {:?} so far: check its name",
            self.state.name, unknown.name
        ))
    }
}
