//! The search in ids, titles, statuses and the names of environments, for a text that names no change.

use maud::html;
use plimsoll_ledger_wire::http::v1::{RolloutChangeList, RolloutEnvironmentList};

use super::{artifact, artifacts, cards};
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::{parts, words};

const ROWS: usize = 24;

/// `None` if nothing matches. Without a ledger, only artifacts can.
pub(super) async fn page(context: &Context, text: &str) -> Read<Option<Page>> {
    let matching = |url: Url| url.with("search", text).with("limit", ROWS);
    let environments = context.api.get::<RolloutEnvironmentList>(matching(cards::api_url())).await;
    let environments = environments.map(|list| list.items).unwrap_or_default();
    let changes = context.api.get::<RolloutChangeList>(matching(Url::new("/rollout/changes"))).await;
    let changes = changes.map(|list| list.items).unwrap_or_default();
    let documents = artifacts::matching(context, text).await?;
    let groups = artifacts::named_groups(context, text).await?;
    if environments.is_empty() && changes.is_empty() {
        let named = documents.iter().find(|document| document.artifact_id == text);
        return match (named, &documents[..]) {
            (None, _) if !groups.is_empty() => artifacts::search(context, text).await.map(Some),
            (Some(only), _) | (None, [only]) => artifact::page(context, &only.artifact_id).await.map(Some),
            (None, []) => Ok(None),
            (None, _) => artifacts::search(context, text).await.map(Some),
        };
    }
    let main = html! {
        header.head {
            h1 { "Results for " q { bdi { (text) } } }
            @if environments.len().max(changes.len()) == ROWS { p.lead { "These are the first matches. A longer text finds fewer." } }
        }
        (groups.links_to_all())
        @if !documents.is_empty() {
            section {
                h2 { "Artifacts" }
                ol.rows.close {
                    @for document in documents.iter().take(ROWS) {
                        li {
                            span.what { (parts::wrapping(&document.status)) } " " (context.when(Some(&document.since), None))
                            p.fact { (parts::named_artifact(&document.artifact_id, document.title.as_deref())) }
                        }
                    }
                }
                @if documents.len() > ROWS { p.more { a href=(Url::new(links::ARTIFACTS).with("search", text)) { "All matching artifacts" } } }
            }
        }
        @if !environments.is_empty() { (cards::list(context, &environments)) }
        @if !changes.is_empty() {
            section {
                h2 { "Changes" }
                ol.rows.close {
                    @for change in &changes {
                        @let running: Vec<_> = change.running.iter().map(|one| &*one.environment).collect();
                        li {
                            span.what { (change.label) } " " (context.when(Some(&change.at), None))
                            p.fact {
                                (parts::link(&links::whereabouts(&change.of), &change.title))
                                @if !running.is_empty() { span.soft { " running in " bdi { (words::list(&running)) } } }
                            }
                        }
                    }
                }
            }
        }
    };
    Ok(Some(Page::new(text, main)))
}
