//! Decides and folds the commands about projects. A decision is `None` if its command changes nothing.

use std::collections::BTreeSet;

use plimsoll_domain::timestamp::UnixNanos;

use super::degree::Degree;
use super::results::{NewResults, ProjectTurns, Results};
use super::set::KNOWN_PROJECTS_MAX;
use crate::validation::event::Cause;
use crate::validation::names::ProjectName;
use crate::validation::queue_state::QueueState;
use crate::validation::row::QueueRow;
use crate::{Rows, Sequence};

/// Names beyond the limit get no number, which their sender sees.
pub(crate) fn add_projects<State: Rows>(
    state: &QueueState<'_, State>,
    names: Vec<ProjectName>,
) -> Result<Option<Cause>, State::Error> {
    let mut new = Vec::new();
    for name in BTreeSet::from_iter(names) {
        if state.project(&name)?.is_none() {
            new.push(name);
        }
    }
    new.truncate(KNOWN_PROJECTS_MAX.saturating_sub(state.project_count()?) as usize);
    Ok((!new.is_empty()).then_some(Cause::ProjectsAdded(new)))
}

/// The first results of a build that could be read are final.
pub(crate) fn record_results<State: Rows>(
    state: &QueueState<'_, State>,
    NewResults { build, commit, degrees, base, error }: NewResults,
    recorded_by: Sequence,
    recorded_at: UnixNanos,
) -> Result<Option<Cause>, State::Error> {
    if state.results(build)?.is_some_and(|known| known.error.is_none() || error.is_some()) {
        return Ok(None);
    }
    let mut changes = Vec::new();
    for &(project, degree) in &degrees {
        if state.listed_degree(project, recorded_by)? != degree {
            changes.push((project, degree));
        }
    }
    let listed = degrees.iter().map(|(project, _)| *project).collect();
    let broken = degrees.iter().map(|(_, degree)| u32::from(*degree != Degree::GREEN)).sum();
    let results = Results { build, commit, recorded_by, recorded_at, listed, broken, base, error };
    Ok(Some(Cause::ResultsRecorded(results, changes)))
}

pub(crate) fn announce<State: Rows>(
    state: &QueueState<'_, State>,
    turns: ProjectTurns,
) -> Result<Option<Cause>, State::Error> {
    let red = state.announced_red()?;
    Ok((turns.applied_to(&red) != red).then_some(Cause::ProjectsTurned(turns)))
}

/// The rows of projects that an event writes.
pub(crate) fn rows<State: Rows>(state: &QueueState<'_, State>, cause: &Cause) -> Result<Vec<QueueRow>, State::Error> {
    let mut rows = Vec::new();
    match cause {
        Cause::ProjectsAdded(names) => {
            let mut count = state.project_count()?;
            for name in names {
                rows.push(QueueRow::Project(name.clone(), count));
                count += 1;
            }
            rows.push(QueueRow::ProjectCount(count));
        }
        Cause::ResultsRecorded(results, changes) => {
            for &(project, degree) in changes {
                let pages = state.degree_log(project, results.recorded_by)?.appended((results.recorded_by, degree));
                rows.extend(pages.into_iter().map(|(page, log)| QueueRow::Degrees((project, page), log)));
            }
            rows.push(QueueRow::Results(results.clone()));
        }
        Cause::ProjectsTurned(turns) => rows.push(QueueRow::AnnouncedRed(turns.applied_to(&state.announced_red()?))),
        _ => {}
    }
    Ok(rows)
}
