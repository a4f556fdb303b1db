//! The writes to artifacts, by author and time, and the commands that undo and redo those that are selected.

mod latest;
mod selection;
mod times;

use http::StatusCode;
use maud::{Markup, html};
use plimsoll_domain::changelog::Change;
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::http::v1::LoggedWrite;

use self::latest::{Depth, Latest};
use self::selection::Selection;
use super::{amendments, history};
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::rights::Rights;
use crate::{parts, words};

const TITLE: &str = "Activity";

/// The address with times in place of ages. An open page and its command must not select other writes as time passes.
pub(crate) fn lasting_address(context: &Context) -> Option<Url> {
    let has_age = ["since", "until"].into_iter().filter_map(|name| context.query.trimmed(name)).any(times::is_age);
    Selection::of(context).ok().filter(|_| has_age).map(|selection| selection.address())
}

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let mut selection = match Selection::of(context) {
        Ok(selection) => selection,
        Err(text) => {
            let help = " is not a time. Enter an age such as 90m or 2d, or a time in UTC such as 2026-04-24 14:00.";
            return Ok(refused(context, &html! { bdi { (text) } (help) }));
        }
    };
    let Ok(before) = context.query.get("page").map(Timestamp::parse).transpose() else {
        return Ok(refused(context, &html! { "This address names no page. Filter again to get the first one." }));
    };
    let depth = Depth::of(&context.query);
    let mut latest = latest::read(&context.api, &selection, before, depth).await;
    for trimmed in selection.trimmed() {
        if latest.as_ref().is_ok_and(|latest| !latest.writes.is_empty()) {
            break;
        }
        selection = trimmed;
        latest = latest::read(&context.api, &selection, before, depth).await;
    }
    let latest = match latest {
        Err(problem) if matches!(problem.status, 400 | 422) => {
            return Ok(refused(context, &parts::detail(&problem.detail)));
        }
        latest => latest?,
    };
    let next = latest.next.map(|stamp| stamp.to_string());
    let main = html! {
        (head(context))
        @if !latest.is_complete {
            p.notice {
                span.odd { (parts::icon("odd")) } " " b { "Writes may be missing." } " This page searches only the latest part of the log. "
                @match depth {
                    Depth::Recent => a href=(Depth::Further.added_to(selection.address().with_some("page", before))) { "Search further" },
                    Depth::Further => { code { "plimsoll artifacts log" } " searches all of it." },
                }
            }
        }
        @if latest.writes.is_empty() {
            p.nothing {
                @if !latest.is_complete { "No write matches so far." }
                @else if selection.is_everything() { "There are no writes to show." }
                @else { "No write matches." }
            }
        } @else {
            (commands(&context.rights, &selection, &latest, before))
            ol #writes .rows.close { @for write in &latest.writes { (row(context, &selection, write)) } }
            (parts::more(depth.added_to(selection.address()), next.as_deref(), "Older writes"))
        }
    };
    Ok(Page::new(TITLE, main))
}

fn refused(context: &Context, reason: &Markup) -> Page {
    let main = html! { (head(context)) p.nothing.bad role="alert" { (reason) } };
    Page { status: StatusCode::BAD_REQUEST, ..Page::new(TITLE, main) }
}

fn head(context: &Context) -> Markup {
    let field = |name: &str, label: &str, example: Option<&str>| {
        html! {
            div data-key=(name) {
                label for=(name) { (label) }
                input id=(name) name=(name) value=[context.query.get(name)] placeholder=[example] autocomplete="off" spellcheck="false";
            }
        }
    };
    html! {
        header.head {
            h1 { (TITLE) }
            p.soft { "Every write to an artifact, by the time at which a node first accepted it. Times are in UTC." }
        }
        form.selection aria-label="Selection" action=(links::ACTIVITY) {
            (field("author", "Author", None))
            (field("since", "Since", Some("2h, or 2026-04-24 14:00")))
            (field("until", "Until", Some("now")))
            (field("prefix", "Id begins with", None))
            @if context.query.get("artifact").is_some() { (field("artifact", "Artifact", None)) }
            button.button.quiet { "Filter" }
        }
    }
}

/// A command is left out if the page shows that it would change nothing.
fn commands(rights: &Rights, selection: &Selection<'_>, latest: &Latest, before: Option<Timestamp>) -> Markup {
    let Rights { repairable, readable, .. } = rights;
    let prefix = selection.prefix.unwrap_or_default();
    if repairable.below(prefix).is_empty() || selection.artifact.is_some_and(|id| !repairable.covers(id)) {
        return html! {};
    }
    if selection.is_everything() {
        return html! { p.nothing.soft { "Filter the writes to get the command that undoes them." } };
    }
    // The page also lists the writes of others that the author has changed, but no command selects those.
    let selected = Vec::from_iter(latest.writes.iter().filter(|write| {
        repairable.covers(&write.artifact_id)
            && UnixNanos::from_rfc3339(&write.accepted_at)
                .is_some_and(|time| selection.includes(write.author.as_deref(), time))
    }));
    let undone = selected.iter().filter(|write| write.amendments.undone.is_some()).count();
    let shows_all = latest.is_complete && latest.next.is_none() && before.is_none();
    let lists_others = selection.artifact.is_none() && readable.below(prefix) != repairable.below(prefix);
    let command = |verb: &str, heading: &str| {
        let command = selection.command(verb);
        html! {
            li id=(verb) {
                h2.what { (heading) } p.fact.command { (parts::command(command.text(), &format!("the command {verb}"))) }
                @if let Some(prefixes) = repairable.listed().filter(|_| lists_others) {
                    p.fact.soft.after { "With your token, it changes only the artifacts whose ids begin with " (parts::prefixes(prefixes)) "." }
                }
            }
        }
    };
    html! {
        ol.rows {
            @if undone < selected.len() || !shows_all { (command("undo", "Undo them")) }
            @if undone > 0 { (command("redo", "Bring them back")) }
        }
    }
}

fn row(context: &Context, selection: &Selection<'_>, write: &LoggedWrite) -> Markup {
    let change = history::change_of(write);
    let (what, content) = match write.transition_id {
        Some(_) => (kind_of(&change), history::description(context, &change)),
        None => ("Deletion", html! { "Deleted" }),
    };
    let since_then = Selection { since: Some(change.posted_at), ..*selection };
    let occurred_at = write.occurred_at.as_deref().and_then(UnixNanos::from_rfc3339);
    html! {
        li data-key=(write.stamp) {
            span.what { (what) } " "
            span.when { a href=(since_then.address()) { (context.ago(&write.accepted_at)) } } " "
            (context.region_column(context.region_of(&write.stamp)))
            p.fact {
                (parts::link(&links::artifact(&write.artifact_id), &write.artifact_id)) " "
                (amendments::struck_if_undone(&content, &write.amendments))
                @if let Some(time) = occurred_at { span.soft title=(words::exact(time)) { " dated " (words::date(time)) } }
                @if let Some(author) = &write.author {
                    span.soft { " by " (parts::link(&Selection { author: Some(author), ..*selection }.address(), author)) }
                }
                @if write.hidden { " " span.pill.closed { "hidden by a deletion" } }
                @if write.lost { (history::lost_note()) }
                (amendments::notes(context, &write.amendments))
            }
        }
    }
}

fn kind_of(change: &Change<'_>) -> &'static str {
    let has_refs = [&change.refs, &change.removed_refs, &change.restored_refs].iter().any(|refs| !refs.is_empty());
    if change.status.is_some() {
        "Status"
    } else if has_refs {
        "Pull request"
    } else if change.title.is_some() || change.url.is_some() {
        "Document"
    } else if !change.attributes.is_empty() {
        "Attributes"
    } else {
        "Write"
    }
}
