//! The verdicts of projects are those that the real results of the builds add up to.

use plimsoll_ledger_wire::http::v1::ValidationRequest;

use crate::history::projects::RealResults;
use crate::history::validation::{QueueCopy, QueueHistory, RealBuild};

pub(super) fn wrong_verdicts(history: &QueueHistory, copy: &QueueCopy) -> Vec<String> {
    let mut wrong = Vec::new();
    for (project, (last_green, line)) in &copy.projects {
        // The file of an earlier attempt may have named the project too, and no answer shows whether that file has arrived.
        let is_listed = |request| recorded(history, request).is_some_and(|results| results.lists(project));
        let may_be_named = history.builds.iter().any(|build| build.results.lists(project));
        let is_named =
            copy.requests.values().any(is_listed) || (may_be_named && line.iter().any(|shown| shown.degree.is_some()));
        for shown in line {
            let real = degree(history, copy, &shown.commit, project).filter(|_| is_named);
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
    let if_passed = request.degree.filter(|degree| *degree == 0.0);
    let Some(results) = recorded(history, request) else { return if_passed };
    if results.is_cut_off {
        return None;
    }
    let base = results.base.as_ref().or(request.base.as_ref()).filter(|_| results.are_others_unaffected);
    results.degrees.get(project).copied().or_else(|| degree(history, copy, base?, project)).or(if_passed)
}

fn recorded<'a>(history: &'a QueueHistory, request: &ValidationRequest) -> Option<&'a RealResults> {
    request.results.as_ref().and(last_build(history, request)).map(|build| &build.results)
}

fn last_build<'a>(history: &'a QueueHistory, request: &ValidationRequest) -> Option<&'a RealBuild> {
    let last = request.attempts.last()?;
    history.builds.iter().find(|build| build.mark == last.mark)
}
