//! The cluster as this node sees it: a headline, a picture of the regions, what works, and the nodes.

mod map;
mod nodes;
mod trial;
mod works;

use maud::{Markup, html};
use plimsoll_wire::http::v1::ClusterStatus;

use self::works::Ledger;
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::regions::{self, Health, Region};
use crate::{parts, words};

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let status = match context.api.get::<ClusterStatus>(Url::new("/cluster")).await {
        Err(problem) if matches!(problem.status, 401 | 403) => None,
        status => Some(status?),
    };
    let regions = regions::of(&context.nodes);
    let ledger = Ledger::of(context, status.as_ref());
    let main = html! {
        header.head {
            p.soft { "Cluster, as this node in " (context.nodes.region) " sees it" }
            h1.health { (headline(context, &regions)) }
            p.lead { (lead(context, &regions, ledger.as_ref())) }
            @if let Some(trouble) = status.as_ref().and_then(|status| status.trouble.as_ref()) { p.odd { (words::sentence(trouble)) } }
            @for member in status.iter().flat_map(|status| &status.members) {
                @for problem in member.problems_of_settings() { p.odd { bdi { (member.name()) } " " (problem) "." } }
            }
        }
        (map::figure(context, &regions, ledger.as_ref().and_then(|ledger| ledger.leader)))
        @if status.is_some() { (trial::panel(context).await) }
        @if !regions.is_empty() || ledger.as_ref().is_some_and(|ledger| ledger.trouble.is_some()) {
            (works::section(context, &regions, ledger.as_ref()))
        }
        section {
            h2 { "Nodes" }
            @match &status {
                Some(status) => (nodes::table(status)),
                None => p.nothing {
                    "This list needs a token with the scope " code { "admin" } ". "
                    a href=(Url::new(links::SIGN_IN).with("next", links::CLUSTER)) { "Sign in with such a token" }
                },
            }
        }
    };
    Ok(Page::new("Cluster", main))
}

/// The headline and the picture, for the first page. A single node needs no picture.
pub(super) fn summary(context: &Context) -> Markup {
    let regions = regions::of(&context.nodes);
    html! {
        header {
            h2 { "Regions" }
            a href=(links::CLUSTER) { (headline(context, &regions)) }
        }
        @if !regions.is_empty() { (map::figure(context, &regions, None)) }
    }
}

fn headline(context: &Context, regions: &[Region<'_>]) -> Markup {
    let own_trouble = regions::node_trouble(&context.nodes).map(|(trouble, _)| html! { (trouble) });
    html! {
        @if let Some(trouble) = own_trouble.or_else(|| regions::headline(context)) {
            (parts::tinted_icon("odd", "odd")) span { (trouble) }
        } @else {
            (parts::tinted_icon("green", "good"))
            span {
                @match regions {
                    [] => "This is the only node",
                    [only] if only.name == context.nodes.region => "In contact with all nodes",
                    _ => "In contact with all regions",
                }
            }
        }
    }
}

fn lead(context: &Context, regions: &[Region<'_>], ledger: Option<&Ledger<'_>>) -> Markup {
    if let Some((_, consequence)) = regions::node_trouble(&context.nodes) {
        return html! { (consequence) };
    }
    let mut troubled: Vec<&Region<'_>> = regions.iter().filter(|region| region.health != Health::UpToDate).collect();
    troubled.sort_by_key(|region| region.health);
    let Some(worst) = troubled.first() else { return calm_lead(regions) };
    let lost = troubled.iter().take_while(|region| region.health == Health::NoContact).count();
    let is_read_only = ledger.is_some_and(|ledger| ledger.trouble.is_some());
    // The headline has all regions without contact, or else the worst.
    let further = &troubled[lost.max(1)..];
    html! {
        @if regions::is_isolated(&context.nodes) {
            bdi { (context.nodes.region) } " is probably cut off. It still takes statuses, and they merge when contact is back."
        } @else {
            @if ledger.is_some() && !is_read_only { "Statuses and the ledger still work here. " } @else { "Statuses still work here. " }
            @match lost {
                0 => (worst.consequence(context)),
                1 => { "If " bdi { (worst.name) } " is running, it takes statuses too, and both sides merge when contact is back." },
                _ => "If those regions are running, they take statuses too, and all merge when contact is back.",
            }
        }
        @if is_read_only { " The ledger is read-only here." }
        @for region in further { " " (region.headline(context)) "." }
    }
}

fn calm_lead(regions: &[Region<'_>]) -> Markup {
    html! {
        @match regions.iter().filter_map(Region::lag_ms).max() {
            None if !regions.is_empty() => "The other nodes have just joined, and have sent no data yet.",
            None => { "It is a complete store. To add regions, start more nodes with " code { "--seed" } "." },
            Some(lag) => {
                "This node has every change that " bdi { (regions::names(regions)) } " had " (words::lag(lag)) " ago. "
                "Each region holds all statuses, and takes new ones even if it is cut off."
            },
        }
    }
}
