//! A directive beside the tree of all: its current text, or a frozen revision.

use http::StatusCode;
use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{Directive, DirectiveComparison, DirectiveRevision};

use super::changes;
use super::tree::{self, Selection};
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::{markdown, parts};

fn api_url(id: &str) -> Url {
    Url::new("/directives").name(id)
}

/// The tree, with its first directive: the one that was changed last would be replaced under a reader. A phone shows only the tree.
pub(crate) async fn first(context: &Context) -> Read<Page> {
    let Some(id) = tree::first_directive(context).await? else {
        let help = html! {
            p { "A directive is a text that says what work is for. This command writes the first one:" }
            p.command { (parts::command(parts::FIRST_DIRECTIVE, "this command")) }
        };
        return Ok(Page::state(StatusCode::OK, "Directives", &html! { "There are no directives yet." }, &help));
    };
    let article = current_article(context, &context.api.get(api_url(&id)).await?).await?;
    let tree = tree::around(context, Selection { directive: &id, revision: None }).await?;
    let main = html! { div.split.choose { nav.tree aria-label="Directives" { h1 { "Directives" } (tree) } (article) } };
    Ok(Page::new("Directives", main))
}

pub(crate) async fn current(context: &Context) -> Read<Page> {
    let id = context.query.get("id").unwrap_or_default();
    let mut found: Option<Directive> = context.api.find(api_url(id)).await?;
    // Texts link to each other as files do, whether or not their ids have the ending.
    if let (None, Some(stem)) = (&found, id.strip_suffix(".md")) {
        found = context.api.find(api_url(stem)).await?;
    }
    let Some(directive) = found else {
        return missing(context, id, "There is no such directive, or it was deleted.").await;
    };
    let id = &directive.summary.id;
    let article = current_article(context, &directive).await?;
    Ok(Page::new(id, beside_tree(context, Selection { directive: id, revision: None }, &article).await?))
}

pub(crate) async fn revision(context: &Context) -> Read<Page> {
    let [id, version] = ["id", "version"].map(|name| context.query.get(name).unwrap_or_default());
    let Some(mut revision) = context.api.find::<DirectiveRevision>(api_url(id).path("/revisions").id(version)).await?
    else {
        return missing(context, id, "There is no such revision.").await;
    };
    context.api.settle(&mut revision).await;
    let (name, url) = (format!("{id}, revision {}", revision.version), &revision.pr_url);
    let facts = html! {
        p { b { bdi { (name) } } " " (parts::pill(&revision.pr_state)) }
        p.soft {
            "Frozen " (context.ago(&revision.frozen_at)) " for " (parts::at_forge(url)) ". It cannot change. "
            a href=(links::whereabouts(url)) { "Where is this change?" }
        }
    };
    let text = markdown::render(revision.content.as_deref().unwrap_or_default(), &name, id);
    let article = article(&facts, &text, context.api.changes(id, &revision.version.to_string()).await);
    Ok(Page::new(&name, beside_tree(context, Selection { directive: id, revision: Some(&revision) }, &article).await?))
}

/// The page for a text that is not there, with a link to the newest revision if the directive has one.
async fn missing(context: &Context, id: &str, lead: &str) -> Read<Page> {
    let newest: Option<DirectiveRevision> = context.api.find(api_url(id).path("/revisions/latest")).await?;
    let help = html! {
        @match newest {
            Some(newest) => { "The newest is " a href=(links::revision(id, newest.version)) { "revision " (newest.version) } "." },
            None => a href=(links::DIRECTIVES) { "Look through the directives" },
        }
    };
    Ok(Page::not_found(id, lead, &help))
}

async fn current_article(context: &Context, Directive { summary, goal }: &Directive) -> Read<Markup> {
    let id = &summary.id;
    let mut open: Option<DirectiveRevision> = match summary.open_revision {
        Some(version) => context.api.find(api_url(id).path(&format!("/revisions/{version}"))).await?,
        None => None,
    };
    if let Some(open) = &mut open {
        context.api.settle(open).await;
    }
    let facts = html! {
        p { b { bdi { (id) } } }
        p.soft {
            "Changed " (context.ago(&summary.updated_at))
            @if let Some(region) = context.region_at(id, Some(&summary.updated_at)).await { " in " (region) } "."
            @if let Some(open) = open {
                " Pull request " (parts::at_forge(&open.pr_url)) " is " (open.pr_state) ", with "
                a href=(links::revision(id, open.version)) { "revision " (open.version) } "."
            }
        }
    };
    let text = markdown::render(goal, summary.title.as_ref().unwrap_or(id), id);
    Ok(article(&facts, &text, context.api.changes(id, "current").await))
}

/// The text is shown even if it cannot be compared now.
fn article(facts: &Markup, text: &Markup, comparison: Read<Option<DirectiveComparison>>) -> Markup {
    let (line, section) = match comparison {
        Ok(Some(comparison)) if comparison.hunks.is_empty() => {
            (html! { p.soft { (changes::summary(&comparison)) } }, None)
        }
        Ok(Some(comparison)) => {
            (html! { p { a href="#changes" { (changes::summary(&comparison)) } } }, Some(changes::section(&comparison)))
        }
        Ok(None) => (html! {}, None),
        Err(problem) => (html! { p.soft { "The changes cannot be shown. " (parts::detail(&problem.detail)) } }, None),
    };
    html! { article.text { header.facts { (facts) (line) } (text) @if let Some(section) = section { (section) } } }
}

async fn beside_tree(context: &Context, selection: Selection<'_>, article: &Markup) -> Read<Markup> {
    let tree = tree::around(context, selection).await?;
    Ok(html! { div.split { nav.tree aria-label="Directives" { (tree) } (article) } })
}
