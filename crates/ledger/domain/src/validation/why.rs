//! Explains why a commit is green, or why it is not.

use std::fmt::Write as _;

use plimsoll_domain::timestamp::UnixNanos;

use super::attempt::Attempt;
use super::checks::Checks;
use super::commit::{Colour, LineVerdict};
use super::names::{CommitId, Label};
use super::projects::{Degree, ProjectVerdicts, Results};
use super::queue::Queue;
use super::queue_state::QueueState;
use super::request::{Request, RequestState};
use crate::rows::Rows;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Why {
    /// The reason, for programs.
    pub reason: Reason,
    /// The reason, for people.
    pub sentence: String,
    /// The latest request for the commit, or for the commit that merged it.
    pub request: Option<Request>,
}

/// Who builds the commits of a queue.
#[derive(Debug, Clone, Copy)]
pub enum Builder<'a> {
    Runner,
    /// The team's own CI, with the checks that must pass.
    External(&'a [Label]),
}

/// Where a commit stands by itself. A later green commit may contain it all the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// It is not on the known part of the branch.
    NotOnBranch,
    /// It was never the head at an ingest.
    NeverIngested,
    /// Another head came while it waited.
    Superseded,
    /// It waits, and the queue is paused.
    Paused,
    /// All slots are in use.
    WaitingForSlot,
    /// It has a slot, and no runner has taken it.
    WaitingForRunner,
    /// The team's own CI has not reported all results.
    WaitingForReport,
    /// An attempt is open.
    Building,
    Green,
    /// Its build failed twice, or was reported to have failed.
    Failed,
    /// The repository has a verdict, and the project has none.
    NoProjectVerdict,
    Cancelled,
    /// Too many attempts ended without a result.
    GivenUp,
}

impl Reason {
    /// Its name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::NotOnBranch => "not_on_branch",
            Self::NeverIngested => "never_ingested",
            Self::Superseded => "superseded",
            Self::Paused => "paused",
            Self::WaitingForSlot => "waiting_for_slot",
            Self::WaitingForRunner => "waiting_for_runner",
            Self::WaitingForReport => "waiting_for_report",
            Self::Building => "building",
            Self::Green => "green",
            Self::Failed => "failed",
            Self::NoProjectVerdict => "no_project_verdict",
            Self::Cancelled => "cancelled",
            Self::GivenUp => "given_up",
        }
    }
}

/// Explains a commit, for the repository or for one project. `green` is the earliest green commit that contains it.
pub fn why<State: Rows>(
    state: &QueueState<'_, State>,
    builder: Builder<'_>,
    commit: &CommitId,
    green: Option<&LineVerdict>,
    project: Option<&ProjectVerdicts<'_>>,
) -> Result<Why, State::Error> {
    let queue = state.queue()?.unwrap_or_default();
    let location = state.location(commit)?;
    let Some(on_line) = location.map(|location| state.commit(location.position)).transpose()?.flatten() else {
        let request = state.latest_request(commit)?;
        let cause = match (&request, &queue.source_error) {
            (Some(_), _) => "is no longer on the branch, or is older than the commits that are kept".to_owned(),
            (None, Some(error)) => format!("was never ingested, and the branch cannot be read: {error}"),
            (None, None) => "was never ingested, and has not been seen on the branch".to_owned(),
        };
        return Ok(Why { reason: Reason::NotOnBranch, sentence: format!("{} {cause}.", commit.short()), request });
    };
    let request = state.latest_request(&on_line.id)?;
    let describe = |commit| with_results(state, commit, project, describe(state, &queue, builder, commit)?);
    let (reason, predicate) = describe(&on_line.id)?;
    let has_no_build = matches!(reason, Reason::NeverIngested | Reason::Superseded | Reason::WaitingForReport);
    let mut sentence = if on_line.id == *commit {
        format!("{} {predicate}", commit.short())
    } else {
        format!("{} was merged by {}, which {predicate}", commit.short(), on_line.id.short())
    };
    match (green, queue.head()) {
        (Some(green), _) if green.commit != on_line.id => {
            let scope = project.map(|project| format!(" for {}", project.name)).unwrap_or_default();
            let _ = write!(sentence, "; {} contains it and is green{scope}", green.commit.short());
        }
        (None, Some(head)) if *head != on_line.id && has_no_build => {
            let (_, predicate) = describe(head)?;
            let _ = write!(sentence, "; the head {} contains it and {predicate}", head.short());
        }
        _ => {}
    }
    sentence.push('.');
    Ok(Why { reason, sentence, request })
}

/// The state of a commit, as the rest of a sentence about it.
fn describe<State: Rows>(
    state: &QueueState<'_, State>,
    queue: &Queue,
    builder: Builder<'_>,
    commit: &CommitId,
) -> Result<(Reason, String), State::Error> {
    if let Builder::External(required) = builder {
        let checks =
            state.checks(commit)?.unwrap_or_else(|| Checks { required: required.to_vec(), results: Vec::new() });
        // Otherwise its verdict is from the runner that the queue had before.
        if checks.decisive().is_some() || state.verdict_of(commit)?.is_none() {
            return Ok(describe_checks(&checks));
        }
    }
    describe_request(state, queue, state.latest_request(commit)?.as_ref())
}

/// Adds what the results of a build say to the state of its commit.
fn with_results<State: Rows>(
    state: &QueueState<'_, State>,
    commit: &CommitId,
    project: Option<&ProjectVerdicts<'_>>,
    (reason, predicate): (Reason, String),
) -> Result<(Reason, String), State::Error> {
    let Some(verdict) = state.verdict_of(commit)? else {
        return Ok((reason, predicate));
    };
    let request = state.known_request(verdict.request)?;
    let results = state.results_of(&request)?;
    let flaky = match project {
        Some(&ProjectVerdicts { name, number: Some(number), .. }) if state.was_broken_at_first(&request, number)? => {
            format!("; {name} is flaky: it was broken in the first build")
        }
        _ => String::new(),
    };
    let differs =
        |project: &&ProjectVerdicts<'_>| verdict.colour == Colour::Red || project.degree(commit) != Some(Degree::GREEN);
    let Some(project) = project.filter(differs) else {
        let addition = match results {
            Some(Results { error: Some(error), .. }) => format!("; its results cannot be read: {error}"),
            Some(Results { broken, listed, .. }) if matches!(reason, Reason::Failed | Reason::Green) && broken > 0 => {
                format!("; its results list {broken} of {} projects as broken", listed.count())
            }
            _ => String::new(),
        };
        return Ok((reason, predicate + &flaky + &addition));
    };
    let name = project.name;
    let base =
        results.as_ref().filter(|results| !project.is_listed_in(results)).and_then(|results| results.base.as_ref());
    let inherited = base.map(|base| format!(", which has been unaffected since {}", base.short())).unwrap_or_default();
    Ok(match project.degree(commit) {
        Some(Degree::GREEN) => {
            (Reason::Green, format!("is green for {name}{inherited}, although the repository is red{flaky}"))
        }
        // A forced build may still change the verdict.
        _ if !matches!(reason, Reason::Failed | Reason::Green) => (reason, predicate),
        Some(degree) => {
            let contrast = if verdict.colour == Colour::Green { ", although its build has passed" } else { "" };
            (Reason::Failed, format!("is red for {name}{inherited}, with degree {}{contrast}", degree.get()))
        }
        None => {
            let state = if verdict.colour == Colour::Green { "has passed, but" } else { "is red, and" };
            (
                Reason::NoProjectVerdict,
                format!("{state} has no verdict for {name}: {}", lack(project, results.as_ref())),
            )
        }
    })
}

/// Why the results of a build give a project no verdict.
fn lack(project: &ProjectVerdicts<'_>, results: Option<&Results>) -> String {
    match results {
        Some(Results { error: Some(error), .. }) => format!("its results cannot be read: {error}"),
        _ if project.number.is_none() => "no results have listed that name".to_owned(),
        None => "its build has reported no results so far".to_owned(),
        Some(Results { base: Some(base), .. }) => {
            format!("its results leave the project out, and their base {} has no verdict for it", base.short())
        }
        Some(_) => {
            r#"its results leave the project out, which needs "others": "unaffected" and an earlier commit as base"#
                .to_owned()
        }
    }
}

fn describe_checks(checks: &Checks) -> (Reason, String) {
    let Some(result) = checks.decisive() else {
        let missing: Vec<&str> = checks.missing().map(Label::as_str).collect();
        let sender = if missing.is_empty() { "its CI".to_owned() } else { missing.join(" and ") };
        return (Reason::WaitingForReport, format!("has no result from {sender} yet"));
    };
    if result.colour == Colour::Green {
        return (Reason::Green, format!("has been green since {}", time(result.at)));
    }
    let check = if result.is_whole_verdict() { "its build" } else { result.check.as_str() };
    let link = result.link.as_ref().map(|link| format!(" ({link})")).unwrap_or_default();
    (Reason::Failed, format!("is red: {check} failed at {}{link}", time(result.at)))
}

fn describe_request<State: Rows>(
    state: &QueueState<'_, State>,
    queue: &Queue,
    request: Option<&Request>,
) -> Result<(Reason, String), State::Error> {
    let Some(request) = request else { return Ok((Reason::NeverIngested, "was never ingested".to_owned())) };
    let (since, attempts, last) = (time(request.waiting_since()), request.attempts.len(), request.attempts.last());
    let runner =
        last.map_or("", |last| last.run.as_ref().and_then(|run| run.url.as_ref()).unwrap_or(&last.runner).as_str());
    let detail = last.and_then(|last| last.end.as_ref()).map(|end| end.detail.as_str());
    let detail = detail.filter(|detail| !detail.is_empty()).map(|detail| format!(" ({detail})")).unwrap_or_default();
    let is_red = state.verdict_of(&request.commit)?.is_some();
    let standing = if is_red { "stays red" } else { "has no verdict" };
    Ok(match (request.state, request.open_attempt()) {
        (RequestState::Accepted, _) if queue.is_paused => {
            (Reason::Paused, format!("has been waiting since {since}, and the queue is paused"))
        }
        (RequestState::Accepted, _) => {
            let holders = state.known_requests(&queue.processing)?;
            let holders: Vec<&str> = holders.iter().map(|holder| holder.commit.short()).collect();
            (Reason::WaitingForSlot, format!("has been waiting since {since} for the slot of {}", holders.join(" or ")))
        }
        (RequestState::Processing, None) => {
            let before = last
                .and_then(Attempt::outcome)
                .map(|outcome| format!(", after one ended as {}{detail}", outcome.name()))
                .unwrap_or_default();
            let text = format!("has been waiting since {since} for a runner to take attempt {}{before}", attempts + 1);
            (Reason::WaitingForRunner, text)
        }
        (RequestState::Processing, Some(open)) => {
            let activity = if open.started_at.is_some() { "building" } else { "starting" };
            let since = time(open.started_at.unwrap_or(open.taken_at));
            (Reason::Building, format!("has been {activity} on {runner} since {since}, in attempt {attempts}"))
        }
        (RequestState::Superseded, _) => {
            let newer = state.known_request(request.superseded_by.unwrap_or(queue.latest_request))?;
            (Reason::Superseded, format!("was superseded by {} while it waited", newer.commit.short()))
        }
        (RequestState::Succeeded, _) => {
            let flaky = if request.is_flaky() { ", but is flaky: its first build failed" } else { "" };
            (Reason::Green, format!("has been green since {since}{flaky}"))
        }
        (RequestState::Failed, _) => {
            (Reason::Failed, format!("is red: its build failed twice, last on {runner}{detail}"))
        }
        (RequestState::Cancelled, _) => {
            (Reason::Cancelled, format!("{standing}: its build on {runner} was cancelled at {since}"))
        }
        (RequestState::GivenUp, _) => {
            (Reason::GivenUp, format!("{standing}: it was given up after {attempts} attempts{detail}"))
        }
    })
}

/// A time to the second.
fn time(at: UnixNanos) -> String {
    let text = at.to_text();
    format!("{} {} UTC", &text[..10], &text[11..19])
}
