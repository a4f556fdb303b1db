//! The changes between two commits: as a page, and as parts of the page of an environment.

use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{ComparedChange, Comparison, ComparisonSide, SideKind, StepState};

use super::{steps, whereabouts};
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::{parts, words};

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let asked = |path| {
        ["repository", "from", "to"]
            .into_iter()
            .fold(Url::new(path), |url, name| url.with_some(name, context.query.get(name)))
    };
    let compared: Comparison = context.api.get(asked("/compare").with_some("page", context.query.get("page"))).await?;
    let repository = compared.repository.as_deref();
    let title = format!("From {} to {}", name(&compared.from), name(&compared.to));
    let main = html! {
        @if let Some(stale) = &compared.stale_history { (whereabouts::notice(context, stale)) }
        header.head {
            p.soft { (parts::link(&links::environments(repository), repository.unwrap_or("Environments"))) }
            h1 { bdi { (title) } }
            p.lead { (words::count(compared.arrives, "change")) " arriving, " (words::number(compared.leaves)) " leaving." }
        }
        (rows(context, &compared))
        (parts::more(asked(links::COMPARE), compared.next.as_deref(), "More changes"))
    };
    Ok(Page::new(title, main))
}

fn name(side: &ComparisonSide) -> &str {
    side.tag.as_ref().filter(|_| side.kind() == SideKind::Commit).unwrap_or(&side.name)
}

/// The page and the API take the same query.
pub(super) fn of_commits(path: &str, repository: Option<&str>, from: &str, to: &str) -> Url {
    Url::new(path)
        .with_some("repository", repository)
        .with("from", format!("commit:{from}"))
        .with("to", format!("commit:{to}"))
}

/// What a deployment has done.
pub(super) fn outcome(compared: &Comparison) -> String {
    match (compared.arrives, compared.leaves) {
        (0, 0) => "The same changes as before.".to_owned(),
        (0, left) => format!("Removed {}.", words::count(left, "change")),
        (arrived, 0) => format!("Brought {}.", words::count(arrived, "change")),
        (arrived, left) => format!("Brought {}, and removed {}.", words::count(arrived, "change"), words::number(left)),
    }
}

pub(super) fn rows(context: &Context, compared: &Comparison) -> Markup {
    html! {
        ol.rows.close {
            @for change in &compared.items {
                li {
                    @if change.reason.is_some() { span.what.bad { "− Leaves" } } @else { span.what { "+ Arrives" } } " "
                    (context.when(Some(&change.at), None))
                    p.fact { (fact(change)) }
                }
            }
        }
    }
}

/// The same within one row.
pub(super) fn lines(compared: &Comparison) -> Markup {
    html! {
        ul.brought {
            @for change in &compared.items {
                li { @if change.reason.is_some() { span.bad { "−" } } @else { span.soft { "+" } } " " span { (fact(change)) } }
            }
        }
    }
}

/// The link to all changes, if some are left out.
pub(super) fn rest(Comparison { repository, from, to, arrives, leaves, next, .. }: &Comparison) -> Markup {
    let all = of_commits(links::COMPARE, repository.as_deref(), &from.commit, &to.commit);
    html! { @if next.is_some() { p.after { a href=(all) { "All " (words::count(arrives + leaves, "change")) } } } }
}

fn fact(change: &ComparedChange) -> Markup {
    html! {
        (parts::link(&links::whereabouts(&change.of), change.label())) " " bdi { (change.title) }
        @if let Some(cause) = change.cause() { " " span.soft { (cause) } }
        @if let Some(state) = change.validation().filter(|state| *state != StepState::Green) { " " (parts::verdict(steps::badge(state))) }
        @if let Some(doubt) = &change.doubt { " " span.odd { (parts::icon("odd")) " " (doubt) } }
    }
}
