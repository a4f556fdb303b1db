//! The search in titles and in the names of environments, for a text that names no change.

use maud::html;
use plimsoll_wire::http::v1::{RolloutChangeList, RolloutEnvironmentList};

use super::cards;
use crate::console::context::Context;
use crate::console::links::{self, Url};
use crate::console::page::Page;
use crate::console::{parts, words};

const ROWS: usize = 24;

/// `None` if nothing matches, as in a cluster without a ledger.
pub(super) async fn page(context: &Context, text: &str) -> Option<Page> {
    let matching = |url: Url| url.with("search", text).with("limit", ROWS);
    let environments = context.api.get::<RolloutEnvironmentList>(matching(cards::api_url())).await.ok()?.items;
    let changes = context.api.get::<RolloutChangeList>(matching(Url::new("/rollout/changes"))).await.ok()?.items;
    if environments.is_empty() && changes.is_empty() {
        return None;
    }
    let main = html! {
        header.head {
            h1 { "Results for " q { bdi { (text) } } }
            @if environments.len().max(changes.len()) == ROWS { p.lead { "These are the first matches. A longer text finds fewer." } }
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
    Some(Page::new(text, main))
}
