//! The table of nodes, which needs the scope `admin`.

use maud::{Markup, html};
use plimsoll_wire::http::v1::{ClusterStatus, MemberState, NodeState};

use crate::words;

pub(super) fn table(status: &ClusterStatus) -> Markup {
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
                            @if member.silent_ms.is_some() {
                                td.odd title=[&member.trouble] { "no contact" }
                            } @else {
                                td.odd[matches!(member.state(), MemberState::Suspect | MemberState::Down)] title=[&member.trouble] { (member.state) (leads(&member.node_id)) }
                            }
                            td.number data-label="Lag at most" { (member.lag_ms.map_or_else(|| "unknown".to_owned(), words::lag)) }
                            td.number data-label="Clock" { @if let Some(offset) = member.clock_offset_ms { (offset) " ms" } }
                            td.number data-label="Changes" { (member.facts.filter(|_| member.silent_ms.is_none()).map_or_else(|| "unknown".to_owned(), words::number)) }
                            td data-label="Address" { (member.http) } td data-label="Version" { (member.version) }
                        }
                    }
                }
            }
        }
    }
}
