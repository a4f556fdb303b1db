//! The list of the latest changes.

use maud::{Markup, html};
use plimsoll_wire::http::v1::{Activity, ActivityKind, ActivityList, ActivityState, ProjectionPage, ProjectionSummary};

use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::{parts, status};

const ROWS: usize = 12;

/// `/activity` also has the changes of the ledger, so a token that reads only projections gets the newest statuses instead.
pub(super) async fn read(context: &Context) -> Read<ActivityList> {
    if !context.rights.is_only_for_projections {
        return context.api.get(Url::new("/activity").with("limit", ROWS)).await;
    }
    let newest: ProjectionPage =
        context.api.get(Url::new("/projections").with("order", "-since").with("limit", ROWS)).await?;
    let activity = |ProjectionSummary { artifact_id, status, since, title, .. }| Activity {
        kind: ActivityKind::Artifact.to_string(),
        name: artifact_id,
        state: status,
        at: since,
        title,
        ..Activity::default()
    };
    Ok(ActivityList { items: newest.items.into_iter().map(activity).collect() })
}

pub(super) fn row(context: &Context, item: &Activity) -> Markup {
    let Activity { name, state, .. } = item;
    let (title, commit) = (item.title.as_deref().unwrap_or_default(), item.commit.as_deref().unwrap_or_default());
    let (what, fact) = match item.kind() {
        ActivityKind::Artifact => (
            "Artifact",
            html! {
                (parts::link(&links::artifact(name), item.title.as_ref().unwrap_or(name)))
                @if item.linked {
                    " was linked to "
                    @if let Some(url) = &item.pr_url { (context.pull_request(url)) } @else { "a pending pull request" }
                } @else {
                    " " (status::chip(state))
                    @if let Some(url) = &item.pr_url { " with " (context.pull_request(url)) }
                }
            },
        ),
        ActivityKind::Retirement => ("Artifact", html! { (parts::link(&links::artifact(name), name)) " was deleted" }),
        ActivityKind::Directive => (
            "Directive",
            html! {
                (parts::link(&links::directive(name), name))
                @match item.revision {
                    Some(version) => { " frozen as " a href=(links::revision(name, version)) { "revision " (version) } },
                    None if item.state() == ActivityState::Retired => " deleted",
                    None => " changed",
                }
            },
        ),
        ActivityKind::PullRequest => ("Pull request", html! { (parts::pull_request(name)) " " (parts::pill(state)) }),
        ActivityKind::Commit => {
            ("Merge", html! { (parts::commit(commit)) " " bdi { (title) } span.soft { " on " bdi { (name) } } })
        }
        ActivityKind::Validation => {
            let badge = if item.state() == ActivityState::Green { parts::Badge::Green } else { parts::Badge::Red };
            (
                "Trunk",
                html! { (parts::link(&links::queue(name), name)) " " (parts::verdict(badge)) " at " (parts::commit(commit)) },
            )
        }
        ActivityKind::Package => (
            "Package",
            html! {
                (parts::link(&links::package(item.package_id.as_deref().unwrap_or_default()), name)) " from " (parts::subject(title))
            },
        ),
        _ => ("Deployment", html! { (parts::link(&links::environment(name), name)) " runs " (parts::subject(title)) }),
    };
    html! {
        li {
            span.what { (what) } " " (context.when(Some(&item.at), item.region.as_deref()))
            p.fact { (fact) (parts::author(item.author.as_deref())) }
        }
    }
}
