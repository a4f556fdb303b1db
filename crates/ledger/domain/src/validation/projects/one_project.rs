//! The verdicts of one project at all commits of the line.

use std::mem;

use plimsoll_domain::planted::{self, Bug};

use super::degree::Degree;
use super::index::{Entry, Place, ProjectIndex};
use super::results::Results;
use super::set::ProjectNumber;
use crate::Rows;
use crate::validation::commit::{Colour, LineVerdict, Verdict};
use crate::validation::names::{CommitId, LinePosition, ProjectName};
use crate::validation::queue::Queue;
use crate::validation::queue_state::QueueState;

#[derive(Debug)]
pub struct ProjectVerdicts<'a> {
    pub name: &'a ProjectName,
    /// `None` if no results have listed the name. Then it has no verdicts, because it may be misspelled.
    pub number: Option<ProjectNumber>,
    index: &'a ProjectIndex,
    /// By place.
    degrees: Vec<Option<Degree>>,
}

impl<'a> ProjectVerdicts<'a> {
    pub fn new<State: Rows>(
        state: &QueueState<'_, State>,
        index: &'a ProjectIndex,
        name: &'a ProjectName,
    ) -> Result<Self, State::Error> {
        let number = state.project(name)?;
        let oldest = index.entries.iter().filter_map(|entry| Some(entry.results.as_ref()?.recorded_by)).min();
        let mut verdicts = Self { name, number, index, degrees: vec![None; index.entries.len()] };
        let Some(number) = number else { return Ok(verdicts) };
        let log = oldest.map(|oldest| state.degree_log(number, oldest)).transpose()?.unwrap_or_default();
        let own_degree = |entry: &Entry| match &entry.results {
            Some(results) if verdicts.is_listed_in(results) => Some(log.as_of(results.recorded_by)),
            Some(_) if planted::has(Bug::LeftOutIsGreen) => Some(Degree::GREEN),
            _ => None,
        };
        verdicts.degrees = index.entries.iter().map(own_degree).collect();
        verdicts.inherit();
        Ok(verdicts)
    }

    pub fn is_listed_in(&self, results: &Results) -> bool {
        self.number.is_some_and(|number| results.listed.contains(number))
    }

    /// The degree at a commit of the line; `None` if it has no verdict for the project.
    pub fn degree(&self, commit: &CommitId) -> Option<Degree> {
        self.degrees[self.index.place_of(commit)?]
    }

    /// The earliest green commit at or after a position.
    pub fn first_green(&self, from: LinePosition) -> Option<LineVerdict> {
        self.green_commits().find(|(position, _)| *position >= from).and_then(|commit| self.verdict(commit))
    }

    /// The queue, with last green and the last verdict of this project. A green commit of the repository counts even if it is older
    /// than the line.
    pub fn queue(&self) -> Queue {
        let queue = self.index.queue.clone();
        let is_before_line =
            |green: &LineVerdict| self.index.line.first().is_some_and(|(first, _)| green.position < *first);
        let before_line = queue.last_green.filter(|green| self.number.is_some() && is_before_line(green));
        let last_green = self.green_commits().next_back().and_then(|commit| self.verdict(commit)).or(before_line);
        let newest = queue.last_validated.map(|newest| newest.position);
        // An earlier green does not make the project green while a red commit after it has no verdict for it.
        let is_current = |last: &LineVerdict| last.verdict.colour == Colour::Red || Some(last.position) == newest;
        let last_validated = self.index.line.iter().rev().find_map(|commit| self.verdict(commit)).filter(is_current);
        Queue { last_validated, last_green, ..queue }
    }

    /// Gives each commit without a degree of its own that of its base, or else green if its build has passed. Each is visited once.
    fn inherit(&mut self) {
        let entries = &self.index.entries;
        let if_passed = |place: Place| entries[place].vouches_for_others().then_some(Degree::GREEN);
        let mut is_visited: Vec<bool> = self.degrees.iter().map(Option::is_some).collect();
        let mut heirs = Vec::new();
        for start in 0..self.degrees.len() {
            let mut next = Some(start);
            while let Some(place) = next
                && !mem::replace(&mut is_visited[place], true)
            {
                heirs.push(place);
                next = entries[place].base;
            }
            let mut cycle = heirs.iter().copied().skip_while(|heir| Some(*heir) != next);
            let mut degree = next.and_then(|place| self.degrees[place]).or_else(|| cycle.find_map(if_passed));
            while let Some(heir) = heirs.pop() {
                degree = degree.or_else(|| if_passed(heir));
                self.degrees[heir] = degree;
            }
        }
    }

    fn green_commits(&self) -> impl DoubleEndedIterator<Item = &(LinePosition, Place)> {
        self.index.line.iter().filter(|(_, place)| self.degrees[*place].map(Degree::colour) == Some(Colour::Green))
    }

    fn verdict(&self, &(position, place): &(LinePosition, Place)) -> Option<LineVerdict> {
        let colour = self.degrees[place]?.colour();
        let Entry { commit, verdict, results, .. } = &self.index.entries[place];
        let Verdict { request, at, .. } = (*verdict)?;
        let at = results.as_ref().map_or(at, |results| at.max(results.recorded_at));
        Some(LineVerdict { position, commit: commit.clone(), verdict: Verdict { colour, request, at } })
    }
}
