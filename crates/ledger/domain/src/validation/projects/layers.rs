//! The verdicts of many projects at once.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;

use super::degree::Degree;
use super::index::{Place, ProjectIndex};
use super::results::Results;
use super::set::ProjectNumber;
use crate::Rows;
use crate::validation::commit::Verdict;
use crate::validation::queue_state::QueueState;

/// Results on top of each other. The first that lists a project gives its degree.
#[derive(Debug, Default)]
pub struct Layers {
    results: Vec<Arc<Results>>,
    /// Whether a green commit among them vouches for the projects that none lists.
    are_others_green: bool,
}

impl Layers {
    /// The results behind a verdict, then those of their base, and so on.
    pub fn of_verdict<State: Rows>(
        state: &QueueState<'_, State>,
        index: &ProjectIndex,
        verdict: Verdict,
    ) -> Result<Self, State::Error> {
        let results = state.decisive_results(verdict)?;
        let base = results.as_ref().and_then(|results| results.base.as_ref());
        let base = base.map(|base| index.including(state, base)).transpose()?;
        let mut layers = base.map(|(index, base)| Self::below(&index, [base])).unwrap_or_default();
        layers.are_others_green |= verdict.vouches_for_others(results.as_ref());
        layers.results.splice(..0, results.map(Arc::new));
        Ok(layers)
    }

    /// Those that give each project its newest verdict on the line.
    pub fn of_trunk(index: &ProjectIndex) -> Self {
        Self::below(index, index.line.iter().rev().map(|(_, place)| *place))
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
        if self.are_others_green {
            degrees.extend(projects.into_iter().map(|project| (project, Degree::GREEN)));
        }
        Ok(degrees)
    }

    /// Follows the bases of each commit in turn, until they have led through a green one.
    fn below(index: &ProjectIndex, commits: impl IntoIterator<Item = Place>) -> Self {
        let mut layers = Self::default();
        let mut is_visited = vec![false; index.entries.len()];
        for start in commits {
            let mut next = Some(start);
            while let Some(place) = next
                && !mem::replace(&mut is_visited[place], true)
            {
                let entry = &index.entries[place];
                layers.are_others_green |= entry.vouches_for_others();
                layers.results.extend(entry.results.clone());
                next = entry.base;
            }
            if layers.are_others_green {
                break;
            }
        }
        layers
    }
}
