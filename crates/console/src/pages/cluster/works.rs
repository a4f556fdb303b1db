//! What works here, and what works in the regions without contact.
//!
//! Silence does not tell whether a region is down or cut off, so the second column is said with "if".

use maud::{Markup, html};
use plimsoll_wire::http::v1::{ClusterStatus, LedgerState};

use crate::context::Context;
use crate::parts;
use crate::regions::{self, Health, Region};

/// The ledger, as far as the visitor may know it.
pub(super) struct Ledger<'a> {
    /// Why this node cannot write to it.
    pub(super) trouble: Option<&'static str>,
    /// The id of its leader, if that node is in contact.
    pub(super) leader: Option<&'a str>,
    /// `None` without the scope `admin`.
    voters: Option<&'a [String]>,
    /// The voters that are silent, or cannot vote.
    absent: usize,
}

impl<'a> Ledger<'a> {
    /// `None` if this node has no ledger.
    pub(super) fn of(context: &Context, status: Option<&'a ClusterStatus>) -> Option<Self> {
        let nodes = &context.nodes;
        if context.has_only_projections() || nodes.ledger_state() == Some(LedgerState::None) {
            return None;
        }
        let ledger = status.and_then(|status| status.ledger.as_ref());
        let is_silent =
            |id: &str| nodes.members.iter().any(|member| member.node_id == id && member.silent_ms.is_some());
        let trouble = regions::ledger_trouble(nodes);
        let leader = ledger.and_then(|ledger| ledger.leader.as_deref());
        Some(Self {
            trouble,
            leader: leader.filter(|leader| trouble.is_none() && !is_silent(leader)),
            voters: ledger.map(|ledger| ledger.voters.as_slice()).filter(|voters| !voters.is_empty()),
            absent: ledger.map_or(0, |ledger| ledger.absent_voters.len()),
        })
    }

    fn here(&self, context: &Context) -> Markup {
        let votes = self.voters.map(|voters| Votes { present: voters.len() - self.absent, all: voters.len() });
        let note = html! {
            @match (votes, self.trouble) {
                (Some(votes), Some(_)) if !votes.is_quorum() => { (votes.in_contact()) ", which is no quorum." },
                (_, Some(trouble)) => { (trouble) ". " (regions::ledger_consequence(context)) },
                (Some(votes), None) if votes.present == votes.all => {
                    (votes.in_contact()) ". A write needs " (votes.all / 2 + 1) "."
                    @if let Some(leader) = self.leader {
                        " The leader is " code { (format!("{leader:.8}")) } " in " (region_of(context, leader)) "."
                    }
                },
                (Some(votes), None) => { (votes.in_contact()) @if votes.is_quorum() { ", which is a quorum" } "." },
                (None, None) => "It has a quorum.",
            }
        };
        if self.trouble.is_some() { read_only(&note) } else { writable(&note) }
    }

    fn elsewhere(&self, context: &Context, lost: &[&Region<'_>]) -> Markup {
        let is_lost = |voter: &&String| lost.iter().any(|region| region.name == region_of(context, voter));
        let votes =
            self.voters.map(|voters| Votes { present: voters.iter().filter(is_lost).count(), all: voters.len() });
        let (has, it) = if lost.len() == 1 { ("It has", "it") } else { ("They have", "they") };
        match votes {
            Some(votes) if votes.is_quorum() => {
                writable(&html! { (has) " " (votes.present) " of " (votes.all) " voters, which is a quorum." })
            }
            None if self.trouble.is_some() => {
                html! { td { "Read" p.soft { "Writes work there if that side has a quorum." } } }
            }
            _ => read_only(&html! { "Writes need a quorum, which " (it) " cannot form alone." }),
        }
    }
}

#[derive(Clone, Copy)]
struct Votes {
    present: usize,
    all: usize,
}

impl Votes {
    const fn is_quorum(self) -> bool {
        self.present * 2 > self.all
    }

    fn in_contact(self) -> String {
        match (self.present, self.all) {
            (1, 1) => "The only voter is in contact".to_owned(),
            (1, all) => format!("1 of {all} voters is in contact"),
            (present, all) => format!("{present} of {all} voters are in contact"),
        }
    }
}

pub(super) fn section(context: &Context, regions: &[Region<'_>], ledger: Option<&Ledger<'_>>) -> Markup {
    let lost: Vec<&Region<'_>> = regions.iter().filter(|region| region.health == Health::NoContact).collect();
    let names = regions::names(lost.iter().copied());
    let statuses_here = match regions::node_trouble(&context.nodes) {
        Some((_, consequence)) => limited("Limited", &html! { (consequence) }),
        None if lost.is_empty() => {
            writable(&html! { "This node answers from its own disk, and goes on if it loses the other regions." })
        }
        None => writable(&html! {
            "New changes from " (names) " may be missing. A post that needs an answer from there fails, and can be repeated."
        }),
    };
    html! {
        section {
            h2 { @if lost.is_empty() { "What works" } @else { "What still works" } }
            table.works {
                @if !lost.is_empty() {
                    thead {
                        tr {
                            td {}
                            th scope="col" { "Here, in " (context.nodes.region) }
                            th scope="col" { "In " (names) @if lost.len() == 1 { ", if it is running" } @else { ", if they reach each other" } }
                        }
                    }
                }
                tbody {
                    tr {
                        th scope="row" { b { "Statuses" } }
                        (statuses_here)
                        @if !lost.is_empty() { (writable(&html! { "Both sides merge when contact is back." })) }
                    }
                    @if let Some(ledger) = ledger {
                        tr {
                            th scope="row" { b { "Ledger" } p.soft { "Directives, packages, trunk and environments" } }
                            (ledger.here(context))
                            @if !lost.is_empty() { (ledger.elsewhere(context, &lost)) }
                        }
                    }
                }
            }
            @if ledger.is_none() && !context.has_only_projections() {
                p.soft { "This cluster has no ledger. To form one, run " code { "plimsoll cluster init" } "." }
            }
        }
    }
}

fn region_of<'a>(context: &'a Context, node_id: &str) -> &'a str {
    let member = context.nodes.members.iter().find(|member| member.node_id == node_id);
    member.map_or(&context.nodes.region, |member| &member.region)
}

fn writable(note: &Markup) -> Markup {
    html! { td { (parts::tinted_icon("green", "good")) " Read and write" p.soft { (note) } } }
}

fn read_only(note: &Markup) -> Markup {
    limited("Read only", note)
}

fn limited(verdict: &str, note: &Markup) -> Markup {
    html! { td { (parts::tinted_icon("odd", "odd")) " " b { (verdict) } p.soft { (note) } } }
}
