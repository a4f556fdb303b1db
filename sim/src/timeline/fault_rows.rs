//! The faults of a run as an operator would name them: one "ap is cut off" instead of a cut for each pair of nodes.
//!
//! A label describes all faults of one kind that are active at a time. So it does not depend on how the scenario has spelled them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Serialize;

use super::bands::micros;
use crate::faults::spans::Span;
use crate::faults::{Fault, HostNumber};

type Nodes = BTreeSet<HostNumber>;

#[derive(Debug, Serialize)]
pub(super) struct FaultRow {
    pub(super) label: String,
    /// The start and end of each period in which the label was true, in microseconds.
    pub(super) periods: Vec<[u64; 2]>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Wording {
    /// Follows the name of a node or region.
    Node(&'static str),
    /// `all` follows a name if all its links have the fault. Otherwise `some` precedes "between A and B".
    Links { all: &'static str, some: &'static str },
}

/// The rows in the order of their first period. `regions` has the region of each node.
pub(super) fn of(spans: &[Span], regions: &[String]) -> Vec<FaultRow> {
    let topology = Topology::new(regions);
    let mut periods: BTreeMap<String, Vec<[u64; 2]>> = BTreeMap::new();
    let mut add = |label: String, from: Duration, until: Duration| {
        let periods = periods.entry(label).or_default();
        match periods.last_mut() {
            Some([_, end]) if *end == micros(from) => *end = micros(until),
            _ => periods.push([micros(from), micros(until)]),
        }
    };
    let mut by_wording: BTreeMap<Wording, Vec<&Span>> = BTreeMap::new();
    for span in spans {
        match wording(span) {
            Some(Wording::Node(_)) if span.from == span.until => add(span.text.clone(), span.from, span.until),
            Some(wording) => by_wording.entry(wording).or_default().push(span),
            None => add(span.text.clone(), span.from, span.until),
        }
    }
    for (wording, spans) in by_wording {
        let changes: BTreeSet<Duration> = spans.iter().flat_map(|span| [span.from, span.until]).collect();
        for (from, until) in changes.iter().zip(changes.iter().skip(1)) {
            let active = spans.iter().copied().filter(|span| (span.from..span.until).contains(from));
            let labels = match wording {
                Wording::Node(state) => {
                    let names = topology.names(&active.map(|span| span.hosts[0]).collect());
                    names.iter().map(|name| format!("{name} {state}")).collect()
                }
                Wording::Links { all, some } => topology.link_labels(active, all, some),
            };
            for label in labels {
                add(label, *from, *until);
            }
        }
    }
    let mut rows: Vec<FaultRow> = periods.into_iter().map(|(label, periods)| FaultRow { label, periods }).collect();
    rows.sort_by_key(|row| row.periods[0]);
    rows
}

/// `None` if the fault's own text is its label.
fn wording(span: &Span) -> Option<Wording> {
    let is = |fault: Fault| span.text == fault.to_string();
    Some(match (span.kind, span.hosts.as_slice()) {
        ("cut", [_, _]) => Wording::Links { all: "is cut off", some: "cut" },
        ("sever", [_, _]) => Wording::Links { all: "is severed", some: "severed links" },
        ("one-way", [_, _]) => Wording::Links { all: "is cut off one way", some: "one-way cut" },
        ("hold", [_, _]) => Wording::Links { all: "has its packets held", some: "held packets" },
        ("link", [_, _]) => Wording::Links { all: "has degraded links", some: "degraded links" },
        ("late", [_, _]) => Wording::Links { all: "has its bytes delayed", some: "delayed bytes" },
        ("down", &[node]) if is(Fault::Wipe(node)) => Wording::Node("is wiped"),
        ("down", &[node]) if is(Fault::Restore(node)) => Wording::Node("is restored from a backup"),
        ("down", &[node]) if is(Fault::RollBack(node)) => Wording::Node("is rolled back"),
        ("down", [_]) => Wording::Node("is down"),
        ("stall", [_]) => Wording::Node("stalls"),
        ("clock", [_]) => Wording::Node("has a wrong clock"),
        ("disk", [_]) => Wording::Node("has a slow disk"),
        ("full", [_]) => Wording::Node("has a full disk"),
        ("low", [_]) => Wording::Node("is low on disk space"),
        ("sync", [_]) => Wording::Node("fails a sync"),
        ("left", [_]) => Wording::Node("has left"),
        ("version", [_]) => Wording::Node("runs an older version"),
        ("only-projections", [_]) => Wording::Node("runs only projections"),
        _ => return None,
    })
}

struct Topology<'a> {
    regions: BTreeMap<&'a str, Nodes>,
    nodes: Nodes,
}

impl<'a> Topology<'a> {
    fn new(region_of_each: &'a [String]) -> Self {
        let mut topology = Self { regions: BTreeMap::new(), nodes: Nodes::new() };
        for (node, region) in (1..=HostNumber::MAX).zip(region_of_each) {
            topology.regions.entry(region).or_default().insert(node);
            topology.nodes.insert(node);
        }
        topology
    }

    /// The name of a region stands for all its nodes.
    fn names(&self, nodes: &Nodes) -> Vec<String> {
        let mut names = Vec::new();
        for (region, members) in &self.regions {
            if members.is_subset(nodes) {
                names.push((*region).to_owned());
            } else {
                names.extend(members.intersection(nodes).map(|node| format!("n{node} ({region})")));
            }
        }
        names
    }

    fn link_labels<'s>(&self, spans: impl Iterator<Item = &'s Span>, all: &str, some: &str) -> Vec<String> {
        let both_ways = |span: &Span| [(span.hosts[0], span.hosts[1]), (span.hosts[1], span.hosts[0])];
        let faulty: BTreeSet<(HostNumber, HostNumber)> = spans.flat_map(both_ways).collect();
        let is_isolated = |side: &Nodes| {
            self.nodes.difference(side).all(|other| side.iter().all(|node| faulty.contains(&(*node, *other))))
        };
        let mut unnamed = faulty.clone();
        let mut labels = Vec::new();

        // Of two regions, neither is more cut off than the other.
        let regions = self.regions.values().filter(|_| self.regions.len() > 2).cloned();
        let nodes = self.regions.values().filter(|members| members.len() > 1).flatten();
        for side in regions.chain(nodes.map(|node| Nodes::from([*node]))).filter(is_isolated) {
            labels.push(format!("{} {all}", self.names(&side).concat()));
            unnamed.retain(|(one, other)| side.contains(one) == side.contains(other));
        }

        while let Some(&(first, _)) = unnamed.first() {
            let far: Nodes = unnamed.iter().filter(|(one, _)| *one == first).map(|(_, other)| *other).collect();
            let faces_far = |node: &HostNumber| far.iter().all(|other| unnamed.contains(&(*node, *other)));
            let near: Nodes = self.nodes.iter().copied().filter(faces_far).chain([first]).collect();
            labels.push(format!(
                "{some} between {} and {}",
                self.names(&near).join(" + "),
                self.names(&far).join(" + ")
            ));
            let crosses = |one, other| near.contains(&one) && far.contains(&other);
            unnamed.retain(|&(one, other)| !crosses(one, other) && !crosses(other, one));
        }
        labels
    }
}
