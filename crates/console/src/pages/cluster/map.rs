//! The picture of the cluster: this node's region, and a wire to each other region.

use maud::{Markup, html};
use plimsoll_wire::http::v1::NodeSummary;

use crate::context::Context;
use crate::regions::{self, Health, Region};
use crate::{parts, words};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Presence {
    ThisNode,
    InContact,
    NoContact,
}

/// `leader` is the id of the node that leads the ledger, if the visitor may know it.
pub(super) fn figure(context: &Context, regions: &[Region<'_>], leader: Option<&str>) -> Markup {
    let nodes = &context.nodes;
    let (own, others): (Vec<&Region<'_>>, Vec<_>) = regions.iter().partition(|region| region.name == nodes.region);
    let has_silent = regions.iter().any(|region| region.count_silent() > 0);
    html! {
        figure.map {
            div.region.own {
                h2 { bdi { (nodes.region) } }
                p {
                    @match regions::node_trouble(nodes) {
                        Some((trouble, _)) => { (parts::tinted_icon("odd", "odd")) " " b { (trouble) } },
                        None => span.soft { "This region" },
                    }
                }
                p.nodes {
                    (node(&nodes.node_id, Presence::ThisNode, leader))
                    @for member in own.iter().flat_map(|region| &region.members) { (member_node(member, leader)) }
                }
            }
            @if !others.is_empty() {
                (wires(&others))
                ol { @for region in &others { (card(context, region, leader)) } }
            }
            figcaption {
                span { (dot(Presence::ThisNode, false, None)) " This node" }
                @if leader.is_some() { span { (dot(Presence::InContact, true, None)) " Leads the ledger" } }
                @if !regions.is_empty() { span { (dot(Presence::InContact, false, None)) " In contact" } }
                @if has_silent { span { (dot(Presence::NoContact, false, None)) " No contact" } }
                @if !regions.is_empty() { span.apart { "This node knows only its own links." } }
            }
        }
    }
}

const fn class_of(health: Health) -> Option<&'static str> {
    match health {
        Health::NoContact => Some("lost"),
        Health::Behind => Some("slow"),
        Health::PartlySilent | Health::UpToDate => None,
    }
}

/// Each region is two units high. Broken wires are drawn first, so that the others cover the stretch that all share.
fn wires(regions: &[&Region<'_>]) -> Markup {
    let middle = regions.len();
    let mut wires: Vec<(Health, usize)> =
        regions.iter().enumerate().map(|(index, region)| (region.health, 2 * index + 1)).collect();
    wires.sort_unstable();
    html! {
        svg.wires viewBox={ "0 0 8 " (2 * middle) } preserveAspectRatio="none" aria-hidden="true" {
            @for (health, y) in wires {
                path class=[class_of(health)] d=(format!("M0 {middle}C2 {middle} 2 {y} 4 {y}H8")) {}
            }
        }
    }
}

fn card(context: &Context, region: &Region<'_>, leader: Option<&str>) -> Markup {
    html! {
        li class=[class_of(region.health)] data-key=(region.name) {
            div.region {
                h2 { bdi { (region.name) } }
                p {
                    @match region.health {
                        Health::NoContact => { (parts::tinted_icon("odd", "odd")) " " b { "No contact" } },
                        Health::Behind => { (parts::tinted_icon("building", "odd")) " " b { "Behind" } },
                        Health::PartlySilent => {
                            (parts::tinted_icon("odd", "odd")) " " b { (words::count(region.count_silent(), "node")) " silent" }
                        },
                        Health::UpToDate => { (parts::tinted_icon("green", "good")) " Up to date" },
                    }
                }
                p.nodes { @for member in &region.members { (member_node(member, leader)) } }
            }
            p.lag {
                @match (region.health, region.lag_ms()) {
                    (Health::NoContact, _) => {
                        (parts::icon("broken")) " silent for " (context.lasting(&context.before(region.silent_ms())))
                    },
                    (_, Some(lag)) => { "lag ≤ " (words::lag(lag)) },
                    (_, None) => "lag unknown",
                }
            }
        }
    }
}

fn member_node(member: &NodeSummary, leader: Option<&str>) -> Markup {
    let presence = if member.silent_ms.is_some() { Presence::NoContact } else { Presence::InContact };
    node(&member.node_id, presence, leader)
}

fn node(id: &str, presence: Presence, leader: Option<&str>) -> Markup {
    let leads = leader == Some(id);
    let state = match (presence, leads) {
        (Presence::ThisNode, true) => "this node, leads the ledger",
        (Presence::ThisNode, false) => "this node",
        (Presence::InContact, true) => "leads the ledger",
        (Presence::InContact, false) => "in contact",
        (Presence::NoContact, _) => "no contact",
    };
    dot(presence, leads, Some(&format!("{id:.8}: {state}")))
}

/// Without a title, it is part of the legend.
fn dot(presence: Presence, leads: bool, title: Option<&str>) -> Markup {
    let class = match presence {
        Presence::ThisNode => "node self",
        Presence::InContact => "node",
        Presence::NoContact => "node lost",
    };
    html! {
        svg class=(class) viewBox="0 0 28 28" role=[title.map(|_| "img")] aria-hidden=[title.is_none().then_some("true")] {
            @if let Some(title) = title { title { (title) } }
            circle cx="14" cy="14" r="13" {}
            @if presence != Presence::NoContact {
                use href=(if leads { "#leader" } else { "#node" }) x="6" y="6" width="16" height="16" {}
            }
        }
    }
}
