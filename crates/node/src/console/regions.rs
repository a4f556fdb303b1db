//! The health of this node and of the ledger, and how current the data of each other region is here.

use std::collections::BTreeMap;

use maud::{Markup, html};
use plimsoll_wire::http::v1::{LedgerState, MemberState, NodeList, NodeSummary};
use plimsoll_wire::problem::Kind;

use super::context::Context;
use super::{links, parts, words};

/// A region needs attention beyond this lag, like the alert `PlimsollMemberLag`.
const LAG_MS_MAX: u64 = 30_000;

/// Once contact is lost, a region with more lag than this counts as unreachable.
const SILENCE_MS_MAX: u64 = 5_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Health {
    Current,
    Behind,
    /// Some of its nodes are down.
    Degraded,
    /// All of its nodes are down, as seen from here.
    CutOff,
}

/// The other members in one region, which may be this node's own.
pub(super) struct Region<'a> {
    pub(super) name: &'a str,
    pub(super) health: Health,
    /// The greatest lag of its members; `None` if that of one is not known.
    pub(super) lag_ms: Option<u64>,
    down: usize,
    nodes: usize,
}

/// The regions by name. Members that have left do not count.
pub(super) fn of(nodes: &NodeList) -> Vec<Region<'_>> {
    let mut by_name: BTreeMap<&str, Vec<&NodeSummary>> = BTreeMap::new();
    for member in nodes.members.iter().filter(|member| member.state() != MemberState::Gone) {
        by_name.entry(&member.region).or_default().push(member);
    }
    let regions = by_name.into_iter().map(|(name, members)| {
        let down = members.iter().filter(|member| member.state == "down").count();
        let all = members.len() + usize::from(name == nodes.region);
        let lag_ms = members.iter().try_fold(0, |most, member| Some(most.max(member.lag_ms?)));
        let health = match down {
            0 if lag_ms.is_some_and(|lag| lag <= LAG_MS_MAX) => Health::Current,
            0 => Health::Behind,
            _ if down < all => Health::Degraded,
            _ => Health::CutOff,
        };
        Region { name, health, lag_ms, down, nodes: all }
    });
    regions.collect()
}

impl Region<'_> {
    /// `ap is cut off`.
    pub(super) fn headline(&self) -> String {
        let Self { name, down, nodes, .. } = self;
        match self.health {
            Health::Current => format!("{name} is up to date"),
            Health::Behind => format!("{name} lags behind"),
            Health::Degraded => format!("{name} has {down} of {nodes} nodes down"),
            Health::CutOff => format!("{name} is cut off"),
        }
    }

    /// What that means for the reader.
    pub(super) fn consequence(&self, context: &Context) -> Markup {
        html! {
            @match self.health {
                Health::CutOff => "This node cannot reach it. If it is running, it still takes transitions. ",
                Health::Degraded => "Its other nodes go on. ",
                Health::Behind | Health::Current => {},
            }
            @match self.lag_ms {
                Some(lag) => { "Its changes of the last " (context.lasting(&context.before(lag))) " may be missing here." },
                None => "Nothing has arrived from there since this node started.",
            }
        }
    }

    /// The row of a region that needs attention.
    pub(super) fn attention(&self, context: &Context) -> Markup {
        html! {
            li data-key=(self.name) {
                span.what.odd { (parts::icon("odd")) " Region" } " "
                (context.when(self.lag_ms.map(|lag| context.before(lag)).as_deref(), Some(self.name)))
                div.fact { p { a href=(links::CLUSTER) { (self.headline()) } } p { (self.consequence(context)) } }
            }
        }
    }
}

/// `This node cannot reach eu and us`, if it is more likely to be cut off itself than all other regions are.
pub(super) fn isolation(nodes: &NodeList) -> Option<String> {
    let others: Vec<_> = of(nodes).into_iter().filter(|region| region.name != nodes.region).collect();
    // A node that hears from no other is slow to declare the last one down, so silence counts too.
    let is_silent =
        |region: &Region<'_>| region.health == Health::CutOff || region.lag_ms.is_none_or(|lag| lag > SILENCE_MS_MAX);
    let has_lost_contact = nodes.ledger_state() == Some(LedgerState::NoMajority)
        || (others.len() > 1 && others.iter().any(|region| region.health == Health::CutOff));
    let names: Vec<_> = others.iter().map(|region| region.name).collect();
    (has_lost_contact && !others.is_empty() && others.iter().all(is_silent))
        .then(|| format!("This node cannot reach {}", words::list(&names)))
}

/// The sentence of the footer about the data of the other regions.
pub(super) fn freshness(nodes: &NodeList) -> String {
    let regions = of(nodes);
    let names = |is_current: bool| {
        let matching = regions.iter().filter(|region| (region.health == Health::Current) == is_current);
        words::list(&matching.map(|region| region.name).collect::<Vec<_>>())
    };
    match (names(true), names(false)) {
        (current, late) if current.is_empty() && late.is_empty() => String::new(),
        (current, late) if late.is_empty() => format!("It is up to date with {current}."),
        (_, late) => format!("It may lack changes from {late}."),
    }
}

/// Why this node refuses transitions, and what that means for the reader.
pub(super) fn node_trouble(nodes: &NodeList) -> Option<(&'static str, &'static str)> {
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
pub(super) fn ledger_trouble(nodes: &NodeList) -> Option<&'static str> {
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
pub(super) fn ledger_consequence(context: &Context) -> Markup {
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

    #[test]
    fn a_region_is_as_healthy_as_its_worst_member() {
        let members = [
            ("ap", "down", Some(9_000)),
            ("eu", "down", Some(9_000)),
            ("sa", "gone", None),
            ("us", "alive", Some(10)),
            ("us", "suspect", Some(LAG_MS_MAX)),
            ("za", "alive", Some(10)),
            ("za", "alive", Some(LAG_MS_MAX + 1)),
        ];
        let members = members.map(|(region, state, lag_ms)| NodeSummary {
            node_id: String::new(),
            region: region.to_owned(),
            state: state.to_owned(),
            http: None,
            lag_ms,
            last_seen: None,
        });
        let nodes = NodeList {
            node_id: String::new(),
            region: "eu".to_owned(),
            time: String::new(),
            refusal: None,
            ledger_state: None,
            ledger_staleness_ms: None,
            members: members.into(),
        };
        let headlines: Vec<String> = of(&nodes).iter().map(Region::headline).collect();
        assert_eq!(headlines, ["ap is cut off", "eu has 1 of 2 nodes down", "us is up to date", "za lags behind"]);
        assert_eq!(freshness(&nodes), "It may lack changes from ap, eu and za.");
    }
}
