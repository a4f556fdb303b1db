//! Says how far a change has come, and what it waits for.

use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{StepState, WaitKind, WaitingFor, WhereStep, Whereabouts};

use super::builds;
use super::steps::Stage;
use crate::context::Context;
use crate::words;

/// The stage that has the line: the one that the change waits at, or else the last that it has reached.
pub(super) fn stage(found: &Whereabouts) -> Option<Stage> {
    match found.waiting_for.as_ref().map(WaitingFor::kind) {
        Some(WaitKind::PullRequest | WaitKind::Merge) => Some(Stage::Merge),
        Some(WaitKind::Validation) => Some(Stage::Trunk),
        Some(WaitKind::Package) => Some(Stage::Packages),
        Some(WaitKind::Environment) => Some(Stage::Running),
        _ => Stage::ALL.into_iter().rfind(|stage| stage.of(found).next().is_some()),
    }
}

/// The sentence below the title.
pub(super) fn summary(context: &Context, found: &Whereabouts) -> Markup {
    let (running, others) = environments(found);
    let merge = Stage::Merge.of(found).last();
    let merged =
        html! { "Merged" @if let Some(at) = merge.and_then(|merge| merge.at.as_deref()) { " " (context.ago(at)) } };
    let releases: Vec<_> = found.lasting_releases().filter_map(|step| step.name.as_deref()).collect();
    let waits = found.waiting_for.as_ref().map(WaitingFor::kind);
    html! {
        @match (waits, merge.map(WhereStep::state)) {
            (Some(WaitKind::PullRequest), _) => "Waiting for a pull request.",
            (Some(WaitKind::Merge), Some(StepState::Reverted)) => "Merged, and then reverted.",
            (Some(WaitKind::Merge), _) => "Waiting for its merge.",
            (Some(WaitKind::Validation), _) => { (merged) ", and waiting for a green build." },
            (Some(WaitKind::Package), _) => { (merged) ", and waiting for a package." },
            (Some(_), _) if running.is_empty() => "Not running anywhere yet.",
            _ if waits.is_some() || !(running.is_empty() || others.is_empty()) => { "Running in " (running.len()) " of " (running.len() + others.len()) " environments." },
            _ if running.len() == 2 => "Running in both environments.",
            _ if running.len() > 2 => { "Running in all " (running.len()) " environments." },
            _ if running.len() == 1 => { "Running in " bdi { (words::list(&running)) } "." },
            (_, Some(StepState::Closed)) => "Closed without a merge.",
            _ if !releases.is_empty() => { "Released in " bdi { (words::list(&releases)) } "." },
            (_, Some(StepState::Reverted)) => "Merged, and then reverted.",
            (_, Some(_)) if Stage::Released.of(found).next().is_some() => { (merged) "." },
            (_, Some(_)) => { (merged) ". No later step has been reported." },
            (_, None) => "No later step has been reported.",
        }
    }
}

/// The bold sentence and the reason in the row that has the line.
pub(super) fn explanation(context: &Context, found: &Whereabouts, stage: Stage) -> Markup {
    let lasting = |step: Option<&WhereStep>| html! { @if let Some(at) = step.and_then(|step| step.at.as_deref()) { " for " (context.lasting(at)) } };
    let Some(waiting) = &found.waiting_for else {
        // One step without a time makes the whole unknown.
        let latest = Stage::Running.of(found).max_by_key(|step| (step.at.is_none(), &step.at));
        let is_everywhere = stage == Stage::Running && environments(found).1.is_empty();
        return html! { @if is_everywhere { p.fact.lead { b { "Everywhere" (lasting(latest)) } } } };
    };
    let awaited = stage.of(found).filter(|step| waiting.name.is_none() || step.name == waiting.name).last();
    let (running, others) = environments(found);
    let headline = html! {
        @match (stage, awaited.map(WhereStep::state)) {
            _ if waiting.kind() == WaitKind::PullRequest => "No pull request yet",
            (Stage::Merge, Some(StepState::Open)) => { "Open" (lasting(awaited)) ", and not merged" },
            (Stage::Merge, Some(StepState::Reverted)) => { "Reverted" (lasting(awaited)) },
            (Stage::Merge, _) => "Not merged",
            (Stage::Trunk, Some(StepState::Red)) => { "Red" (lasting(awaited)) },
            (Stage::Trunk, _) => { "Waiting" (lasting(Stage::Merge.of(found).last())) },
            (Stage::Running, _) if running.is_empty() => { "Not yet in " bdi { (words::list(&others)) } },
            (Stage::Running, _) => { "In " bdi { (words::list(&running)) } ", not yet in " bdi { (words::list(&others)) } },
            _ => "No package yet",
        }
    };
    // The rows below it already say what each environment runs, and that a pull request is open.
    let is_news = stage != Stage::Running && awaited.is_none_or(|step| step.state() != StepState::Open);
    html! { div.fact { p.lead { b { (headline) } } @if is_news { p { (builds::with_age(context, &words::sentence(&waiting.reason))) } } } }
}

/// The names of the environments that run the change, and of those that do not.
fn environments(found: &Whereabouts) -> (Vec<&str>, Vec<&str>) {
    let names = |is_running: bool| {
        let matching = Stage::Running.of(found).filter(move |step| (step.state() == StepState::Running) == is_running);
        matching.filter_map(|step| step.name.as_deref()).collect()
    };
    (names(true), names(false))
}
