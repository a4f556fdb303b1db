//! A validation queue tells the truth about its branch and its builds (*Green*).
//!
//! The verdicts of the ledger are compared with the builds that really ran. Last green and the promoted ref are then compared with
//! these verdicts, and with the real branch.

mod projects;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_ledger_domain::validation::AttemptOutcome;
use plimsoll_ledger_wire::http::v1::{ValidationAttempt, ValidationQueue, ValidationRequest};

use super::Run;
use crate::history::validation::{AcknowledgedIngest, QueueCopy, QueueHistory, QueueRead, RealBuild, RefUpdate};

/// One bug shows in many reads. The first few violations are enough to find it.
const VIOLATIONS_MAX: usize = 10;

/// The violations of one queue.
pub(crate) fn broken(run: &Run, history: &QueueHistory) -> Vec<String> {
    let mut broken = built_twice(history);
    // A ledger that goes on from a survivor may have lost requests, and reuses their numbers.
    if !run.is_ledger_recovered
        && let Some(copy) = history.copies.first()
    {
        let checks = [false_verdicts, lost_reports, wrong_ingests, needless_requests, exceeded_slots, wrong_promotions];
        broken.extend(checks.iter().flat_map(|check| check(history, copy)));
        broken.extend(projects::lost_results(history, copy));
        broken.extend(history.reads.iter().filter_map(|read| wrong_read(history, copy, read)));
    }
    broken.append(&mut unsettled(history));
    broken.iter().take(VIOLATIONS_MAX).map(|violation| format!("{}: {violation}", history.name)).collect()
}

/// What is missing from the state that a queue has to reach after the last fault.
pub(crate) fn unsettled(history: &QueueHistory) -> Vec<String> {
    let Some(copy @ QueueCopy { node, queue, requests, commits, .. }) = history.copies.first() else {
        return Vec::new();
    };
    let differs = |other: &&QueueCopy| (&other.queue, &other.requests, &other.commits) != (queue, requests, commits);
    let mut missing: Vec<String> =
        history.copies.iter().filter(differs).map(|other| format!("n{} and n{node} disagree", other.node)).collect();
    missing.extend(queue.building.iter().map(|one| format!("request {} keeps its slot as {}", one.number, one.state)));
    let open = requests.values().filter(|request| request.outcome_reason.is_none());
    missing.extend(open.map(|request| format!("request {} stays {}", request.number, request.state)));
    if !history.line(history.head()).eq(commits.iter().map(|commit| &commit.commit)) {
        missing.push("the line is not that of the branch".to_owned());
    }
    if history.head().and_then(|head| copy.requests_for(head).next_back()?.degree).is_none() {
        missing.push("the head has no verdict".to_owned());
    }
    for commit in commits {
        if commit.degree != copy.requests_for(&commit.commit).rev().find_map(|request| request.degree) {
            missing.push(format!("{:.7} does not have the verdict of its requests", commit.commit));
        }
    }
    missing.extend(history.copies.iter().flat_map(|copy| projects::wrong_verdicts(history, copy)));
    let newest = history.line(history.head()).find(|commit| copy.requests_for(commit).any(has_succeeded));
    if last_green(queue) != newest {
        missing.push(format!("last green ends at {}, not at {}", short(last_green(queue)), short(newest)));
    }
    let promoted = history.promotions.last().map(|promotion| promotion.commit.as_str());
    if newest.is_some() && promoted != newest {
        missing.push(format!("the promoted ref ends at {}, not at {}", short(promoted), short(newest)));
    }
    missing
}

fn built_twice(history: &QueueHistory) -> Vec<String> {
    let mut marks = BTreeSet::new();
    let repeated = history.builds.iter().filter(|build| !marks.insert(&build.mark));
    repeated.map(|build| format!("attempt {} has a second build", build.mark)).collect()
}

fn false_verdicts(history: &QueueHistory, copy: &QueueCopy) -> Vec<String> {
    let mut broken = Vec::new();
    for request @ ValidationRequest { number, attempts, .. } in copy.requests.values() {
        let build_of = |attempt: &ValidationAttempt| {
            history.builds.iter().find(|build| build.mark == attempt.mark && build.commit == request.commit)
        };
        for attempt in attempts {
            let Some(outcome) = outcome_of(attempt) else { continue };
            let is_true = match outcome {
                // The leader may conclude these from silence.
                AttemptOutcome::Lost | AttemptOutcome::NotStarted => true,
                AttemptOutcome::TimedOut => build_of(attempt).is_some_and(|build| build.is_overdue),
                _ => build_of(attempt).and_then(RealBuild::outcome) == Some(outcome),
            };
            if !is_true {
                let attempt = attempt.number;
                let outcome = outcome.name();
                broken.push(format!("attempt {attempt} of request {number} ended as {outcome}, and its build did not"));
            }
        }
        let last = attempts.last().and_then(outcome_of);
        if has_succeeded(request) != (last == Some(AttemptOutcome::Succeeded)) {
            let last = last.map_or("missing", AttemptOutcome::name);
            broken.push(format!("request {number} is {}, and its last build is {last}", request.state));
        }
        let is_red = |outcome: &AttemptOutcome| matches!(outcome, AttemptOutcome::Failed | AttemptOutcome::TimedOut);
        let red = attempts.iter().filter_map(outcome_of).filter(is_red).count();
        if (request.state == "failed") != (red >= 2) {
            broken.push(format!("request {number} is {} after {red} red builds", request.state));
        }
    }
    broken
}

fn lost_reports(history: &QueueHistory, copy: &QueueCopy) -> Vec<String> {
    let lost = history.builds.iter().filter(|build| build.is_acknowledged && !is_recorded(copy, build));
    lost.map(|build| format!("the acknowledged report of attempt {} is lost", build.mark)).collect()
}

fn wrong_ingests(history: &QueueHistory, copy: &QueueCopy) -> Vec<String> {
    let wrong = |AcknowledgedIngest { asked_at, answered_at, request, commit }: &AcknowledgedIngest| {
        if copy.requests.get(request).is_none_or(|request| request.commit != *commit) {
            return Some(format!("the acknowledged request {request} for {commit:.7} is lost"));
        }
        let first = history.heads.partition_point(|head| head.at < *asked_at).saturating_sub(1);
        let was_head = history.heads[first..].iter().any(|head| head.at <= *answered_at && head.commit == *commit);
        (!was_head).then(|| format!("an ingest at {asked_at:?} returned {commit:.7}, which was not the head"))
    };
    history.ingests.iter().filter_map(wrong).collect()
}

/// A commit keeps its request, unless that ended without a verdict, or a developer forces a red commit.
fn needless_requests(history: &QueueHistory, copy: &QueueCopy) -> Vec<String> {
    let mut latest = BTreeMap::new();
    let mut broken = Vec::new();
    for request in copy.requests.values() {
        let Some(previous) = latest.insert(&request.commit, request) else { continue };
        let is_needed = match previous.state.as_str() {
            "cancelled" | "given_up" => true,
            "superseded" => previous.superseded_by.as_ref() != Some(&request.id),
            "failed" => request.forced,
            _ => false,
        };
        if !is_needed {
            broken
                .push(format!("request {} repeats the {} request {}", request.number, previous.state, previous.number));
        }
    }
    if copy.requests.values().filter(|request| request.forced).count() > history.forced_ingests {
        broken.push("more requests are forced than ingests were".to_owned());
    }
    broken
}

/// A build whose result counts had a slot from its start to its report. Others may rightly run on after their attempt was given up.
fn exceeded_slots(history: &QueueHistory, copy: &QueueCopy) -> Vec<String> {
    let span = |build: &RealBuild| match build.report? {
        (AttemptOutcome::Succeeded | AttemptOutcome::Failed, at) if is_recorded(copy, build) => {
            Some(build.started_at..at)
        }
        _ => None,
    };
    let spans: Vec<_> = history.builds.iter().filter_map(span).collect();
    let exceeded = |at: Duration| {
        let builds = spans.iter().filter(|span| span.contains(&at)).count();
        (builds > history.slots).then(|| format!("{builds} builds ran at {at:?}"))
    };
    spans.iter().filter_map(|span| exceeded(span.start)).collect()
}

fn wrong_promotions(history: &QueueHistory, copy: &QueueCopy) -> Vec<String> {
    let wrong =
        history.promotions.iter().filter(|promotion| !was_green(history, copy, &promotion.commit, promotion.at));
    wrong.map(|RefUpdate { commit, at }| format!("{commit:.7} was promoted at {at:?}, and was not green")).collect()
}

fn wrong_read(history: &QueueHistory, copy: &QueueCopy, read: &QueueRead) -> Option<String> {
    let QueueRead { node, answered_at, queue } = read;
    let open: BTreeSet<u64> = queue.building.iter().chain(&queue.waiting).map(|request| request.number).collect();
    // However stale the read is, all requests up to the newest one that it names had ended, except for those that it shows as open.
    let of_head = queue.head.as_ref().and_then(|head| head.request_id.as_ref()?.rsplit('/').next()?.parse().ok());
    let newest = open.last().copied().max(of_head).unwrap_or_default();
    let had_ended = |request: &&ValidationRequest| request.number <= newest && !open.contains(&request.number);
    let shown = last_green(queue);
    let head = queue.head.as_ref().map(|head| head.commit.as_str());
    let is_green =
        |commit: &&str| Some(*commit) == shown || copy.requests_for(commit).filter(had_ended).any(has_succeeded);
    let expected = history.line(head).find(is_green);
    let violation = if queue.building.len() > history.slots {
        format!("{} requests with a slot", queue.building.len())
    } else if shown.is_some_and(|commit| !was_green(history, copy, commit, *answered_at)) {
        format!("last green at {}, which was not green", short(shown))
    } else if shown != expected {
        format!("last green at {}, not at {}", short(shown), short(expected))
    } else {
        return None;
    };
    Some(format!("at {answered_at:?} n{node} showed {violation}"))
}

/// Whether a build of the commit had reported success by then, and that report counts.
fn was_green(history: &QueueHistory, copy: &QueueCopy, commit: &str, by: Duration) -> bool {
    let had_succeeded = |build: &RealBuild| matches!(build.report, Some((AttemptOutcome::Succeeded, at)) if at <= by);
    history.builds.iter().any(|build| build.commit == commit && had_succeeded(build) && is_recorded(copy, build))
}

/// Whether the attempt of a build has the outcome that the build reported.
fn is_recorded(copy: &QueueCopy, build: &RealBuild) -> bool {
    let mut attempts = copy.requests_for(&build.commit).flat_map(|request| &request.attempts);
    attempts.any(|attempt| attempt.mark == build.mark && outcome_of(attempt) == build.outcome())
}

fn outcome_of(attempt: &ValidationAttempt) -> Option<AttemptOutcome> {
    AttemptOutcome::parse(attempt.outcome.as_ref()?)
}

fn has_succeeded(request: &ValidationRequest) -> bool {
    request.state == "succeeded"
}

fn last_green(queue: &ValidationQueue) -> Option<&str> {
    queue.last_green.as_ref().map(|green| green.commit.as_str())
}

fn short(commit: Option<&str>) -> String {
    format!("{:.7}", commit.unwrap_or("none"))
}

#[cfg(test)]
mod tests;
