//! The verdicts of projects are those that the real results of the builds add up to.

use plimsoll_wire::http::v1::ValidationRequest;

use crate::history::validation::{QueueCopy, QueueHistory, RealBuild};

pub(super) fn wrong_verdicts(history: &QueueHistory, copy: &QueueCopy) -> Vec<String> {
    let mut wrong = Vec::new();
    for (project, (last_green, line)) in &copy.projects {
        for shown in line {
            let real = degree(history, copy, &shown.commit, project);
            if shown.degree != real {
                wrong.push(format!("{project} has the degree {:?} at {:.7}, not {real:?}", shown.degree, shown.commit));
            }
        }
        if last_green.as_ref() != line.iter().find(|shown| shown.degree == Some(0.0)).map(|green| &green.commit) {
            wrong.push(format!("last green of {project} is not its newest green commit"));
        }
    }
    wrong
}

pub(super) fn lost_results(history: &QueueHistory, copy: &QueueCopy) -> Vec<String> {
    let is_lost = |request: &&ValidationRequest| {
        let is_acknowledged = last_build(history, request)
            .is_some_and(|build| build.results_acknowledged_at.is_some_and(|at| at < copy.read_at));
        is_acknowledged && request.degree.is_some() && request.results.is_none()
    };
    let lost = copy.requests.values().filter(is_lost);
    lost.map(|request| format!("the acknowledged results of request {} are lost", request.number)).collect()
}

fn degree(history: &QueueHistory, copy: &QueueCopy, commit: &str, project: &str) -> Option<f64> {
    let request = copy.requests_for(commit).rfind(|request| request.degree.is_some())?;
    if request.degree == Some(0.0) {
        return Some(0.0);
    }
    let results = &last_build(history, request)?.results;
    if request.results.is_none() || results.is_cut_off {
        return None;
    }
    if let Some(degree) = results.degrees.get(project) {
        return Some(*degree);
    }
    if !results.are_others_unaffected {
        return None;
    }
    let base = results.base.as_ref().or(request.base.as_ref())?;
    degree(history, copy, base, project)
}

fn last_build<'a>(history: &'a QueueHistory, request: &ValidationRequest) -> Option<&'a RealBuild> {
    let last = request.attempts.last()?;
    history.builds.iter().find(|build| build.mark == last.mark)
}
