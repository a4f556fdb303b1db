//! Where an artifact is: a row for each of its pull requests, and what it still waits for.

use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{StepKind, StepState, WhereArtifact, WhereRef};
use plimsoll_wire::http::v1::RefKind;

use crate::context::Context;
use crate::{links, parts, words};

pub(super) fn rows(context: &Context, artifact: &WhereArtifact, refs: &[WhereRef]) -> Markup {
    let id = &artifact.artifact_id;
    html! {
        header.head {
            p.soft { (parts::link(&links::artifact(id), id)) ": " bdi { (artifact.status) } " for " (context.lasting(&artifact.since)) }
            h1 { bdi { (artifact.title.as_ref().unwrap_or(id)) } }
            p.lead {
                @match &artifact.waiting_for {
                    Some(awaited) => bdi { (parts::detail(&format!("waiting for {awaited}"))) },
                    None => "Its pull requests are not waiting for anything.",
                }
            }
        }
        @if !refs.is_empty() { ol.rows #refs { @for one in refs { (row(context, one)) } } }
    }
}

fn row(context: &Context, row: &WhereRef) -> Markup {
    let latest = row.steps.iter().filter_map(|step| step.at.as_deref()).max();
    html! {
        li.later[!row.counts] {
            h2.what {
                @match (row.kind(), &row.url) {
                    (RefKind::PullRequest, Some(url)) if parts::pull_request_name(url).is_some() => (parts::link(&links::whereabouts(url), &row.name)),
                    (_, Some(url)) => (parts::external(url, &row.name)),
                    (_, None) => bdi { (row.name) },
                }
            }
            " " (context.when(latest, None))
            div.fact {
                p { (mark(row)) " " bdi { (words::sentence(&row.message)) } }
                @if let Some(title) = &row.title { p.soft { bdi { (title) } } }
            }
        }
    }
}

/// The icon before the words of a row. It is green only if the pull request runs in all its environments.
fn mark(row: &WhereRef) -> Markup {
    let is_uncertain = !row.followed || row.steps.iter().any(|step| step.doubt.is_some());
    let runs = row.steps.iter().any(|step| step.kind() == StepKind::Running && step.state() == StepState::Running);
    if !row.counts {
        parts::icon("none")
    } else if is_uncertain {
        parts::tinted_icon("odd", "odd")
    } else if runs && row.waiting_for.is_none() {
        parts::tinted_icon("green", "good")
    } else {
        parts::icon("waiting")
    }
}
