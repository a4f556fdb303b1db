//! Lists the verdicts of one request for its projects. A project without a verdict is left out.

use plimsoll_ledger_domain::validation::{Colour, Degree, Layers, ProjectIndex, ProjectName, ProjectNumber, Request};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::ProjectVerdict;

use super::queue_handle::{LocalState, QueueHandle};

/// How many projects are looked up in one pass through the results.
const BATCH: usize = 1_024;

pub(super) struct Selection {
    /// In this order. Without any, all projects are listed by name.
    pub(super) named: Vec<ProjectName>,
    pub(super) colour: Option<Colour>,
    /// The last project of the previous page.
    pub(super) after: Option<ProjectName>,
    pub(super) limit: usize,
}

/// A name that no results have listed has no number.
type Candidate = Result<(ProjectName, Option<ProjectNumber>), LedgerError>;

impl Selection {
    /// One page, and the name of its last project if there are more.
    pub(super) fn page(
        &self,
        queue: &QueueHandle,
        state: &LocalState<'_>,
        index: &ProjectIndex,
        request: &Request,
    ) -> Result<(Vec<ProjectVerdict>, Option<String>), LedgerError> {
        let Some(verdict) = request.verdict() else { return Ok((Vec::new(), None)) };
        let layers = Layers::of_verdict(state, index, verdict)?;
        let mut candidates = self.candidates(queue, state).peekable();
        let mut items: Vec<ProjectVerdict> = Vec::new();
        while candidates.peek().is_some() {
            let batch = candidates.by_ref().take(BATCH).collect::<Result<Vec<_>, _>>()?;
            let degrees = layers.degrees(state, batch.iter().filter_map(|(_, number)| *number).collect())?;
            for (name, number) in batch {
                let degree = number.and_then(|number| degrees.get(&number).copied());
                let is_selected = |degree: &Degree| self.colour.is_none_or(|colour| degree.colour() == colour);
                let Some(degree) = degree.filter(is_selected) else { continue };
                if items.len() == self.limit {
                    let last = items.last().map(|last| last.name.clone());
                    return Ok((items, last));
                }
                let green = number.filter(|_| degree == Degree::GREEN);
                let flaky = green.map_or(Ok(false), |number| state.was_broken_at_first(request, number))?;
                items.push(ProjectVerdict { name: name.into(), degree: degree.get(), flaky });
            }
        }
        Ok((items, None))
    }

    fn candidates<'a>(
        &'a self,
        queue: &'a QueueHandle,
        state: &'a LocalState<'_>,
    ) -> Box<dyn Iterator<Item = Candidate> + 'a> {
        let after = self.after.as_ref();
        if self.named.is_empty() {
            let all = queue.ledger.ledger().projects(&queue.settings.tenant, state.name, after);
            return Box::new(all.map(|project| project.map(|(name, number)| (name, Some(number)))));
        }
        let done = self.named.iter().position(|name| Some(name) == after).map_or(0, |last| last + 1);
        Box::new(self.named[done..].iter().map(|name| Ok((name.clone(), state.project(name)?))))
    }
}
