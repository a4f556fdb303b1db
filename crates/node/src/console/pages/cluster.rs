//! The regions, which every reader sees, and the nodes, which need the scope `admin`.

use std::time::Duration;

use maud::{Markup, html};
use plimsoll_wire::http::v1::{ClusterMember, ClusterStatus, LedgerState, MemberState, NodeState};

use crate::console::api::Read;
use crate::console::context::Context;
use crate::console::links::{self, Url};
use crate::console::page::Page;
use crate::console::regions::{self, Health, Region};
use crate::console::{parts, words};

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let status = match context.api.get::<ClusterStatus>(Url::new("/cluster")).await {
        Err(problem) if matches!(problem.status, 401 | 403) => None,
        status => Some(status?),
    };
    let regions = regions::of(&context.nodes);
    let troubles: Vec<String> =
        regions.iter().filter(|region| region.health != Health::Current).map(Region::headline).collect();
    let trouble = status.as_ref().and_then(|status| status.trouble.as_deref());
    let main = html! {
        header.head {
            h1 { "Cluster" }
            p.lead {
                @if regions.is_empty() {
                    "This node is alone. It is a complete store; to add regions, start more nodes with " code { "--seed" } "."
                } @else if let Some(isolation) = regions::isolation(&context.nodes) {
                    (isolation) "."
                } @else if troubles.is_empty() {
                    "All regions are up to date."
                } @else {
                    (troubles.join(". ")) "."
                }
            }
        }
        ol.rows {
            li #this-node {
                h2.what { (context.nodes.region) } " " span.when { "now" }
                div.fact {
                    @match regions::node_trouble(&context.nodes) {
                        Some((trouble, consequence)) => { p.odd { b { (trouble) } } p { (consequence) } },
                        None => p { "This node." },
                    }
                    @if let Some(trouble) = trouble { p.odd { (words::sentence(trouble)) } }
                }
            }
            @for region in &regions { (region_row(context, region)) }
            (ledger_row(context, status.as_ref()))
        }
        section {
            h2 { "Nodes" }
            @match &status {
                Some(status) => (table(status)),
                None => p.nothing {
                    "This list needs a token with the scope " code { "admin" } ". "
                    a href=(Url::new(links::SIGN_IN).with("next", links::CLUSTER)) { "Sign in with such a token" }
                },
            }
        }
    };
    Ok(Page::new("Cluster", main))
}

fn region_row(context: &Context, region: &Region<'_>) -> Markup {
    let is_unreachable = region.name != context.nodes.region && regions::isolation(&context.nodes).is_some();
    let is_current = region.health == Health::Current && !is_unreachable;
    let headline = if is_unreachable { "Not reachable from here".to_owned() } else { region.headline() };
    html! {
        li data-key=(region.name) {
            h2.what.odd[!is_current] { @if !is_current { (parts::icon("odd")) " " } (region.name) } " "
            @if let Some(lag) = region.lag_ms { span.when { @if is_current { "within " (duration(lag)) } @else { (duration(lag)) " behind" } } }
            div.fact {
                @if is_current { p { "Up to date." } } @else { p { b { (headline) } } p { (region.consequence(context)) } }
            }
        }
    }
}

fn ledger_row(context: &Context, status: Option<&ClusterStatus>) -> Markup {
    let trouble = regions::ledger_trouble(&context.nodes);
    let is_isolated = regions::isolation(&context.nodes).is_some();
    let is_lost =
        |member: &ClusterMember| !is_reached(member) || (is_isolated && member.region != context.nodes.region);
    let votes = status.and_then(|status| {
        let voters = &status.ledger.as_ref()?.voters;
        let is_down =
            |voter: &&String| status.members.iter().any(|member| member.node_id == **voter && is_lost(member));
        Some((voters.len() - voters.iter().filter(is_down).count(), voters.len()))
    });
    html! {
        li #ledger {
            h2.what.odd[trouble.is_some()] { @if trouble.is_some() { (parts::icon("odd")) " " } "Ledger" }
            div.fact {
                @if let Some(trouble) = trouble {
                    p { b { (trouble) } }
                    p { (regions::ledger_consequence(context)) }
                } @else if context.nodes.ledger_state() == Some(LedgerState::None) {
                    p { "This cluster has no ledger. Run " code { "plimsoll ledger init" } "." }
                } @else {
                    p { "It has a quorum, so directives, packages, the trunk and environments can be changed." }
                }
                @if let Some((reached, voters @ 2..)) = votes { p.soft { (reached) " of " (voters) " voters are reachable from here." } }
            }
        }
    }
}

fn is_reached(member: &ClusterMember) -> bool {
    matches!(member.state(), MemberState::Alive | MemberState::Suspect)
}

fn table(status: &ClusterStatus) -> Markup {
    let leader = status.ledger.as_ref().and_then(|ledger| ledger.leader.as_ref());
    let node = |id: &String, region: &str| html! { th scope="row" { code { (format!("{id:.8}")) } } td { (region) } };
    let leads = |id: &String| if leader == Some(id) { ", leads" } else { "" };
    html! {
        div.wide tabindex="0" role="region" aria-label="Nodes" {
            table.stacks {
                thead {
                    tr {
                        @for name in ["Node", "Region", "State"] { th scope="col" { (name) } }
                        @for name in ["Lag at most", "Clock", "Changes"] { th.number scope="col" { (name) } }
                        @for name in ["Address", "Version"] { th scope="col" { (name) } }
                    }
                }
                tbody {
                    tr {
                        (node(&status.node_id, &status.region))
                        td.odd[status.state() != NodeState::Ready] { (status.state.replace('_', " ")) (leads(&status.node_id)) }
                        td {} td {} td.number data-label="Changes" { (words::number(status.facts)) }
                        td.soft data-label="Address" { "this node" } td data-label="Version" { (status.version) }
                    }
                    @for member in &status.members {
                        tr data-key=(member.node_id) {
                            (node(&member.node_id, &member.region))
                            td.odd[matches!(member.state(), MemberState::Suspect | MemberState::Down)] title=[&member.trouble] { (member.state) (leads(&member.node_id)) }
                            td.number data-label="Lag at most" { (member.lag_ms.map_or_else(|| "unknown".to_owned(), duration)) }
                            td.number data-label="Clock" { @if let Some(offset) = member.clock_offset_ms { (offset) " ms" } }
                            td.number data-label="Changes" { (member.facts.filter(|_| is_reached(member)).map_or_else(|| "unknown".to_owned(), words::number)) }
                            td data-label="Address" { (member.http) } td data-label="Version" { (member.version) }
                        }
                    }
                }
            }
        }
    }
}

/// `0.2 s`, and coarser from ten seconds on.
fn duration(millis: u64) -> String {
    if millis < 10_000 {
        format!("{}.{} s", millis / 1_000, millis % 1_000 / 100)
    } else {
        words::age(Duration::from_millis(millis))
    }
}
