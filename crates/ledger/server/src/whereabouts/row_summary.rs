//! Says in one line how far a pull request has come, and what an artifact still waits for.

use std::collections::BTreeSet;

use plimsoll_ledger_wire::http::v1::{StepKind, StepState, WaitKind, WhereRef, WhereStep, Whereabouts};
use plimsoll_wire::http::v1::RefKind;

/// The most environments, releases or obstacles that one line names.
const NAMED_MAX: usize = 5;

/// The furthest step of a pull request, the environments that lack it, and its doubts.
pub(super) fn progress(answer: &Whereabouts, is_reverted: bool) -> String {
    let of_kind = |kind: StepKind| answer.steps.iter().filter(move |step| step.kind() == kind);
    let (running, lacking): (Vec<_>, Vec<_>) =
        of_kind(StepKind::Running).partition(|step| step.state() == StepState::Running);
    let releases: Vec<_> = answer.lasting_releases().collect();
    let verdict = of_kind(StepKind::Validated).min_by_key(|step| step.state() != StepState::Green);
    let mut text = match (of_kind(StepKind::Merged).next().map(WhereStep::state), verdict) {
        (Some(StepState::Closed), _) => return "closed without a merge".to_owned(),
        _ if is_reverted && running.is_empty() => "reverted".to_owned(),
        _ if is_reverted => format!("reverted, but still running in {}", names(&running)),
        _ if !running.is_empty() => format!("running in {}", names(&running)),
        _ if !releases.is_empty() => format!("released in {}", names(&releases)),
        (_, Some(verdict)) => format!("merged, {}", verdict.state.replace('_', " ")),
        (Some(state), None) => state.to_string(),
        (None, None) => "no merge found".to_owned(),
    };
    if !lacking.is_empty() {
        text = format!("{text}; not in {}", names(&lacking));
    }
    let doubts: BTreeSet<_> = answer.steps.iter().filter_map(|step| step.doubt.as_deref()).collect();
    for doubt in doubts {
        text = format!("{text} ({doubt})");
    }
    text
}

/// What the rows that count still lack. `reverted` has the names of the reverted rows.
/// `unlisted` is the number of refs without a row, apart from issues.
pub(super) fn waiting_for(rows: &[WhereRef], reverted: &[String], unlisted: usize) -> Option<String> {
    let has_environment = |row: &WhereRef| row.steps.iter().any(|step| step.kind() == StepKind::Running);
    let is_deployed_elsewhere = rows.iter().any(has_environment);
    let mut obstacles = Vec::new();
    if unlisted > 0 {
        obstacles.push(format!("the rest of a truncated list ({unlisted} of {} refs)", rows.len() + unlisted));
    }
    for row in rows.iter().filter(|row| row.counts) {
        let WhereRef { name, repository, .. } = row;
        let obstacle = match &row.waiting_for {
            _ if row.kind() == RefKind::Pending => format!("a pending pull request in {repository}"),
            _ if !row.followed => format!("the repository {repository}, which is not followed"),
            Some(next) if rows.len() == 1 => next.message.clone(),
            Some(next) => match (next.kind(), &next.name) {
                (WaitKind::Environment, Some(environment)) => format!("{name} to run in {environment}"),
                (WaitKind::Validation, Some(queue)) => format!("{name} to be green in {queue}"),
                (WaitKind::Package, _) => format!("a package with {name}"),
                _ if reverted.contains(name) => {
                    format!("{name}, which is reverted")
                }
                _ => format!("the merge of {name}"),
            },
            None if is_deployed_elsewhere && !has_environment(row) => {
                format!("a deployment of {repository} with {name}")
            }
            None => continue,
        };
        if !obstacles.contains(&obstacle) {
            obstacles.push(obstacle);
        }
    }
    (!obstacles.is_empty()).then(|| first_few(obstacles, "; "))
}

fn names(steps: &[&WhereStep]) -> String {
    first_few(steps.iter().filter_map(|step| step.name.clone()).collect(), ", ")
}

fn first_few(mut items: Vec<String>, separator: &str) -> String {
    if items.len() > NAMED_MAX {
        let more = items.len() - NAMED_MAX;
        items.truncate(NAMED_MAX);
        items.push(format!("and {more} more"));
    }
    items.join(separator)
}
