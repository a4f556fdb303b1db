//! The verdicts of many projects at once.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;

use super::degree::Degree;
use super::index::{Place, ProjectIndex};
use super::results::Results;
use super::set::ProjectNumber;
use crate::ledger::Rows;
use crate::ledger::validation::commit::{Colour, Verdict};
use crate::ledger::validation::queue_state::QueueState;

/// Results on top of each other. The first that lists a project gives its degree.
#[derive(Debug, Default)]
pub struct Layers {
    results: Vec<Arc<Results>>,
    /// Whether there is a green commit below them.
    are_others_green: bool,
}

impl Layers {
    /// The results behind a verdict, then those of their base, and so on.
    pub fn of_verdict<State: Rows>(
        state: &QueueState<'_, State>,
        index: &ProjectIndex,
        verdict: Verdict,
    ) -> Result<Self, State::Error> {
        let Some(results) = state.results_if_red(verdict)? else {
            return Ok(Self { results: Vec::new(), are_others_green: verdict.colour == Colour::Green });
        };
        let base = results.base.as_ref().map(|base| index.including(state, base)).transpose()?;
        let mut layers = base.map(|(index, base)| Self::below(&index, [base])).unwrap_or_default();
        layers.results.insert(0, Arc::new(results));
        Ok(layers)
    }

    /// Those that give each project its newest verdict on the line.
    pub fn of_trunk(index: &ProjectIndex) -> Self {
        Self::below(index, index.line.iter().rev().map(|(_, place)| *place))
    }

    /// The degree of a project that no results list.
    pub fn degree_of_others(&self) -> Option<Degree> {
        self.are_others_green.then_some(Degree::GREEN)
    }

    /// The degrees of those projects that have one.
    pub fn degrees<State: Rows>(
        &self,
        state: &QueueState<'_, State>,
        mut projects: BTreeSet<ProjectNumber>,
    ) -> Result<BTreeMap<ProjectNumber, Degree>, State::Error> {
        let mut degrees = BTreeMap::new();
        for results in &self.results {
            for range in results.listed.ranges() {
                for project in projects.extract_if(range, |_| true) {
                    degrees.insert(project, state.listed_degree(project, results.recorded_by)?);
                }
            }
        }
        degrees.extend(projects.into_iter().filter_map(|project| Some((project, self.degree_of_others()?))));
        Ok(degrees)
    }

    /// Follows the bases of each commit in turn, until one is green.
    fn below(index: &ProjectIndex, commits: impl IntoIterator<Item = Place>) -> Self {
        let mut results = Vec::new();
        let mut is_visited = vec![false; index.entries.len()];
        for start in commits {
            let mut next = Some(start);
            while let Some(place) = next
                && !mem::replace(&mut is_visited[place], true)
            {
                let entry = &index.entries[place];
                if entry.is_green() {
                    return Self { results, are_others_green: true };
                }
                results.extend(entry.results.clone());
                next = entry.base;
            }
        }
        Self { results, are_others_green: false }
    }
}
