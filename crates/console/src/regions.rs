//! The health of this node and of the ledger, and how current the data of each other region is here.

use std::collections::BTreeMap;
use std::time::Duration;

use maud::{Markup, html};
use plimsoll_wire::http::v1::{LedgerState, MemberState, NodeList, NodeSummary};
use plimsoll_wire::problem::Kind;

use crate::context::Context;
use crate::{links, parts, words};

/// News that comes through a relay can be three heartbeats old, plus the time on its way.
const LAG_HEARTBEATS_MAX: u64 = 3;
const LAG_MARGIN_MS: u64 = 2_000;

/// The worst comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Health {
    /// All its nodes are silent.
    NoContact,
    Behind,
    PartlySilent,
    UpToDate,
}

/// The other members in one region, which may be this node's own.
pub(crate) struct Region<'a> {
    pub(crate) name: &'a str,
    pub(crate) health: Health,
    pub(crate) members: Vec<&'a NodeSummary>,
}

/// The regions by name. Members that have left do not count.
pub(crate) fn of(nodes: &NodeList) -> Vec<Region<'_>> {
    let mut by_name: BTreeMap<&str, Vec<&NodeSummary>> = BTreeMap::new();
    for member in nodes.members.iter().filter(|member| member.state() != MemberState::Gone) {
        by_name.entry(&member.region).or_default().push(member);
    }
    by_name.into_iter().map(|(name, members)| Region::new(nodes, name, members)).collect()
}

impl<'a> Region<'a> {
    fn new(nodes: &NodeList, name: &'a str, members: Vec<&'a NodeSummary>) -> Self {
        let region = Self { name, health: Health::UpToDate, members };
        let lag_ms_max = nodes.heartbeat_ms.unwrap_or_default() * LAG_HEARTBEATS_MAX + LAG_MARGIN_MS;
        let is_other_region = name != nodes.region;
        let health = if region.count_silent() == region.members.len() && is_other_region {
            Health::NoContact
        } else if region.lag_ms().map_or(is_other_region, |lag| lag > lag_ms_max) {
            Health::Behind
        } else if region.count_silent() > 0 {
            Health::PartlySilent
        } else {
            Health::UpToDate
        };
        Self { health, ..region }
    }

    pub(crate) fn count_silent(&self) -> usize {
        self.members.iter().filter(|member| member.silent_ms.is_some()).count()
    }

    /// The greatest lag of the members that are in contact; `None` if none of them has sent data yet.
    pub(crate) fn lag_ms(&self) -> Option<u64> {
        self.members.iter().filter(|member| member.silent_ms.is_none()).filter_map(|member| member.lag_ms).max()
    }

    /// The greatest lag of all members, if each has one.
    fn staleness_ms(&self) -> Option<u64> {
        self.members.iter().try_fold(0, |most, member| Some(most.max(member.lag_ms?)))
    }

    /// For how long all its silent members have been silent.
    pub(crate) fn silent_ms(&self) -> u64 {
        self.members.iter().filter_map(|member| member.silent_ms).min().unwrap_or_default()
    }

    /// `No contact with ap for 4 s`.
    pub(crate) fn headline(&self, context: &Context) -> Markup {
        let name = html! { bdi { (self.name) } };
        html! {
            @match (self.health, self.lag_ms(), self.count_silent()) {
                (Health::NoContact, ..) => (no_contact(context, &name, self.silent_ms())),
                (Health::Behind, Some(lag), _) => { (name) " is " (words::age(Duration::from_millis(lag))) " behind" },
                (Health::Behind, None, _) => { (name) " has sent no data yet" },
                (Health::PartlySilent, _, 1) => { "One node in " (name) " is silent" },
                (Health::PartlySilent, _, silent) => { (silent) " nodes in " (name) " are silent" },
                (Health::UpToDate, ..) => { (name) " is up to date" },
            }
        }
    }

    /// What that means for the reader.
    pub(crate) fn consequence(&self, context: &Context) -> Markup {
        html! {
            @match self.health {
                Health::NoContact => "If it is running, it still takes statuses. ",
                Health::PartlySilent => "Its other nodes go on. ",
                Health::Behind | Health::UpToDate => {},
            }
            @match self.staleness_ms() {
                Some(lag) => { "Its changes of the last " (context.lasting(&context.before(lag))) " may be missing here." },
                None => "Some of its changes may be missing here.",
            }
        }
    }

    /// The row of a region that needs attention.
    pub(crate) fn attention(&self, context: &Context) -> Markup {
        html! {
            li data-key=(self.name) {
                span.what.odd { (parts::icon("odd")) " Region" } " "
                (context.when(self.staleness_ms().map(|lag| context.before(lag)).as_deref(), Some(self.name)))
                div.fact { p { a href=(links::CLUSTER) { (self.headline(context)) } } p { (self.consequence(context)) } }
            }
        }
    }
}

fn no_contact(context: &Context, with: &Markup, silent_ms: u64) -> Markup {
    html! { "No contact with " (with) " for " (context.lasting(&context.before(silent_ms))) }
}

/// `ap and us`.
pub(crate) fn names<'a>(regions: impl IntoIterator<Item = &'a Region<'a>>) -> String {
    words::list(&regions.into_iter().map(|region| region.name).collect::<Vec<_>>())
}

/// Whether this node is more likely to be cut off itself than all other regions are. That takes two other regions.
pub(crate) fn is_isolated(nodes: &NodeList) -> bool {
    let others: Vec<_> = of(nodes).into_iter().filter(|region| region.name != nodes.region).collect();
    others.len() > 1 && others.iter().all(|region| region.health == Health::NoContact)
}

/// The worst that is to say about the regions; `None` if all are up to date.
pub(crate) fn headline(context: &Context) -> Option<Markup> {
    let regions = of(&context.nodes);
    let lost: Vec<&Region<'_>> = regions.iter().filter(|region| region.health == Health::NoContact).collect();
    if let Some(silent_ms) = lost.iter().map(|region| region.silent_ms()).min() {
        let with = html! { @if is_isolated(&context.nodes) { "any other region" } @else { bdi { (names(lost)) } } };
        return Some(no_contact(context, &with, silent_ms));
    }
    let troubled = regions.iter().filter(|region| region.health != Health::UpToDate);
    match troubled.min_by_key(|region| region.health) {
        Some(region) => Some(region.headline(context)),
        None if context.is_current() => None,
        // For example, the writes of a member that has left are not all here yet.
        None => Some(html! { "This node may lack some writes of other nodes" }),
    }
}

/// The sentence of the footer about the other regions.
pub(crate) fn freshness(context: &Context) -> Markup {
    let regions = of(&context.nodes);
    html! {
        @if let Some(headline) = headline(context) {
            a.odd href=(links::CLUSTER) { (headline) } "."
        } @else if !regions.is_empty() {
            "It is up to date with " (names(&regions)) "."
        }
    }
}

/// Why this node refuses transitions, and what that means for the reader.
pub(crate) fn node_trouble(nodes: &NodeList) -> Option<(&'static str, &'static str)> {
    let refusal = nodes.refusal.as_deref()?;
    Some(match Kind::from_name(refusal) {
        Some(Kind::DiskFull) => {
            ("This node's disk is full", "It refuses writes, and falls behind the other nodes until there is room.")
        }
        Some(Kind::ClockFenced) => {
            ("This node's clock is wrong", "It refuses transitions, and the ages on this page may be wrong.")
        }
        Some(Kind::NotReady) => ("This node is not ready", "Changes may be missing here. If this lasts, see its log."),
        Some(Kind::Overloaded) => ("This node has run out of file descriptors", "It refuses transitions."),
        _ => ("This node's store has failed", "It refuses transitions, and changes may be missing here. See its log."),
    })
}

/// Why this node cannot serve the ledger. A cluster without a ledger is not in trouble.
pub(crate) fn ledger_trouble(nodes: &NodeList) -> Option<&'static str> {
    match nodes.ledger_state() {
        Some(LedgerState::Ready | LedgerState::None) => None,
        Some(LedgerState::NoMajority) => Some("This node has no quorum of the ledger"),
        Some(LedgerState::Forming) => Some("This node is still joining the ledger"),
        Some(LedgerState::UpgradeNeeded) => Some("This node needs an upgrade to follow the ledger"),
        Some(LedgerState::Diverged) => Some("This node's ledger differs from that of the others"),
        _ => Some("This node's copy of the ledger has failed"),
    }
}

/// What that trouble means for the reader.
pub(crate) fn ledger_consequence(context: &Context) -> Markup {
    html! {
        "Directives, packages and the trunk cannot be changed through it, deployments are refused or stay pending, and "
        @match context.nodes.ledger_staleness_ms {
            Some(staleness) => { "changes of the last " (context.lasting(&context.before(staleness))) " may be missing here." },
            None => "the latest changes may be missing here.",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This node is in eu. Each member has a region, a lag and a silence.
    fn nodes(members: &[(&str, Option<u64>, Option<u64>)]) -> NodeList {
        let members = members.iter().map(|(region, lag_ms, silent_ms)| NodeSummary {
            node_id: String::new(),
            region: (*region).to_owned(),
            state: "alive".to_owned(),
            http: None,
            lag_ms: *lag_ms,
            last_seen: None,
            silent_ms: *silent_ms,
        });
        NodeList {
            node_id: String::new(),
            region: "eu".to_owned(),
            time: String::new(),
            refusal: None,
            ledger_state: None,
            ledger_staleness_ms: None,
            heartbeat_ms: Some(4_000),
            members: members.collect(),
        }
    }

    #[test]
    fn silence_comes_before_lag_and_the_lag_of_a_silent_node_does_not_count() {
        let nodes = nodes(&[
            ("ap", Some(10), Some(2_000)),
            ("eu", Some(60_000), Some(60_000)),
            ("sa", None, None),
            ("us", Some(14_000), None),
            ("us", None, None),
            ("za", Some(10), Some(2_000)),
            ("za", Some(14_001), None),
        ]);
        let healths: Vec<Health> = of(&nodes).iter().map(|region| region.health).collect();
        assert_eq!(
            healths,
            [Health::NoContact, Health::PartlySilent, Health::Behind, Health::UpToDate, Health::Behind]
        );
    }

    #[test]
    fn a_node_takes_itself_for_cut_off_only_if_two_or_more_regions_are_silent_and_none_answers() {
        let (silent, answering) = (|region| (region, None, Some(2_000)), |region| (region, Some(1), None));
        assert!(is_isolated(&nodes(&[silent("ap"), silent("us"), answering("eu")])));
        assert!(!is_isolated(&nodes(&[silent("ap")])));
        assert!(!is_isolated(&nodes(&[silent("ap"), silent("us"), answering("us")])));
    }
}
