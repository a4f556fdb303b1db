//! One change, from what was asked for to where it runs.

use http::StatusCode;
use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{MatchKind, StaleHistory, Whereabouts};

use super::steps::{self, Stage};
use super::{artifacts, search, spec, waiting};
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::parts;

/// How the detail of a 404 begins. The page says so in its own words.
const NO_MATCH: &str = "nothing at this node matches it. ";

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let text = context.query.trimmed("q").unwrap_or_default();
    if context.has_only_projections() {
        return match search::page(context, text).await? {
            Some(page) => Ok(page),
            None => artifacts::search(context, text).await,
        };
    }
    match context.api.get::<Whereabouts>(Url::new("/where").with("of", text)).await {
        Ok(found) => answer(context, text, &found).await,
        Err(problem) if problem.status == 404 => {
            let detail = problem.detail.strip_prefix(NO_MATCH).unwrap_or(&problem.detail);
            let found = search::page(context, text).await?;
            Ok(found.or_else(|| unfollowed(text, detail)).unwrap_or_else(|| nothing(text, detail)))
        }
        // Artifacts are found also while the ledger cannot be read.
        Err(problem) => search::page(context, text).await.ok().flatten().ok_or(problem),
    }
}

async fn answer(context: &Context, text: &str, found: &Whereabouts) -> Read<Page> {
    let is_one_change = found.only_pull_request().is_some_and(|only| only.counts && only.followed);
    match &found.artifact {
        Some(artifact) if !is_one_change => {
            let main = html! {
                @if let Some(stale) = &found.stale_history { (notice(context, stale)) }
                (spec::rows(context, artifact, &found.refs))
            };
            Ok(Page::new(artifact.title.as_deref().unwrap_or(&artifact.artifact_id), main))
        }
        _ if found.matches.is_empty() => change(context, found).await,
        _ => Ok(several(text, found)),
    }
}

async fn change(context: &Context, found: &Whereabouts) -> Read<Page> {
    let here = waiting::stage(found);
    let mut rows = Vec::new();
    for stage in Stage::ALL {
        let (has_steps, is_here) = (stage.of(found).next().is_some(), Some(stage) == here);
        // Many repositories have no releases, so that stage is never announced.
        let is_later = found.waiting_for.is_some() && Some(stage) > here && stage != Stage::Released;
        if !has_steps && !is_here && !is_later {
            continue;
        }
        rows.push(html! {
            li.here[is_here].later[is_later] aria-current=[is_here.then_some("step")] data-key=(stage.name()) {
                h2.what { (stage.heading(found)) } " "
                @if is_here { (waiting::explanation(context, found, stage)) }
                @if has_steps { (steps::rows(context, found, stage).await?) } @else if is_later { p.fact { (stage.outlook()) } }
            }
        });
    }
    let title = found.title.as_ref().unwrap_or(&found.of);
    let main = html! {
        @if let Some(stale) = &found.stale_history { (notice(context, stale)) }
        header.head {
            @if found.title.is_some() || found.pr_url.is_some() {
                p.soft { (parts::external(found.pr_url.as_deref().unwrap_or_default(), &found.of)) }
            }
            h1 { bdi { (title) } }
            p.lead { b { (waiting::summary(context, found)) } }
            @if Stage::Running.of(found).next().is_some() {
                ul.marks { @for step in Stage::Running.of(found) { li { (steps::environment(step)) } } }
            }
        }
        ol.rows.way { @for row in rows { (row) } }
    };
    Ok(Page::new(&found.of, main))
}

pub(super) fn notice(context: &Context, stale: &StaleHistory) -> Markup {
    let repository = html! { bdi { (stale.repository.as_deref().unwrap_or("the repository")) } };
    html! {
        p.notice {
            span.odd { (parts::icon("odd")) } " "
            @match &stale.error {
                Some(error) => { b { "This node cannot read " (repository) "." } " " bdi { (parts::detail(error)) } },
                None => b { "This node is still reading " (repository) "." },
            }
            @match &stale.fetched_at {
                Some(at) => { " Commits and tags may be missing: the last fetch was " (context.ago(at)) "." },
                None => " Commits and tags may be missing.",
            }
        }
    }
}

fn several(text: &str, found: &Whereabouts) -> Page {
    let main = html! {
        header.head { h1 { bdi { (text) } } p.lead { "Several things match. Choose one:" } }
        ol.rows.close {
            @for one in &found.matches {
                li {
                    span.what { (one.kind.replace('_', " ")) }
                    p.fact {
                        @if one.kind() == MatchKind::PullRequest && !one.message.is_empty() {
                            (parts::link(&links::whereabouts(&one.of), &one.message)) " " bdi.soft { (one.of) }
                        } @else {
                            (parts::link(&links::whereabouts(&one.of), &one.of)) " " bdi.soft { (one.message) }
                        }
                    }
                }
            }
        }
    };
    Page::new(text, main)
}

/// The page for the URL of a pull request that has no step. Histories link to those too.
fn unfollowed(url: &str, detail: &str) -> Option<Page> {
    let name = parts::pull_request_name(url).filter(|_| links::is_web(url))?;
    let help = html! {
        p { "If the history of an artifact names it, it was replaced, removed or undone since, or the artifact was deleted." }
        p { (parts::detail(detail)) }
        p { a href=(url) { "Open it at " bdi { (links::host_of(url)) } } }
    };
    Some(Page::state(StatusCode::OK, &name, &html! { "This node knows no step of this pull request." }, &help))
}

fn nothing(text: &str, detail: &str) -> Page {
    let lead =
        html! { "No pull request, commit, spec, package, title or environment here matches " q { bdi { (text) } } "." };
    let help = html! {
        p { (parts::detail(detail)) }
        p {
            "Or search for it in the names of " a href=(Url::new(links::PACKAGES).with("search", text)) { "packages" } "."
        }
    };
    Page::state(StatusCode::NOT_FOUND, "Nothing found", &lead, &help)
}
