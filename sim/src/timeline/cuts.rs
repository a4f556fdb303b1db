//! Finds the messages that a cut has dropped.
//!
//! turmoil reports them as delivered, because a cut only makes the receiver hold them back until their retransmission.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use crate::faults::HostNumber;
use crate::faults::spans::Span;
use crate::record::{Host, HostIndex, Message};

pub(super) struct Cuts {
    periods: BTreeMap<(HostNumber, HostNumber), Vec<Range<Duration>>>,
    restarts: Vec<(HostIndex, Duration)>,
    /// For each host, the nodes whose links it shares: a node itself, or all nodes of its region for clients.
    gateways: Vec<Vec<HostNumber>>,
}

impl Cuts {
    /// `regions` has the region of each node.
    pub(super) fn new(spans: &[Span], hosts: &[Host], regions: &[String]) -> Self {
        let mut periods: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for span in spans {
            if let ("cut", &[one, other]) = (span.kind, span.hosts.as_slice()) {
                periods.entry((one, other)).or_default().push(span.from..span.until);
                periods.entry((other, one)).or_default().push(span.from..span.until);
            }
        }
        let gateways_of = |host: &Host| {
            let is_gateway = |(node, region): &(HostNumber, &String)| {
                host.name == format!("n{node}") || host.name == format!("clients-{region}")
            };
            (1..=HostNumber::MAX).zip(regions).filter(is_gateway).map(|(node, _)| node).collect()
        };
        let restart = |span: &Span| {
            let name = format!("n{}", span.hosts.first()?);
            Some((hosts.iter().position(|host| host.name == name)?, span.until))
        };
        let restarts = spans.iter().filter(|span| span.kind == "down").filter_map(restart).collect();
        Self { periods, restarts, gateways: hosts.iter().map(gateways_of).collect() }
    }

    pub(super) fn has_dropped(&self, message: &Message) -> bool {
        let Some(arrived) = message.arrived else { return false };
        // turmoil delivers to a host that is down when it restarts, which may be after the cut.
        let was_down =
            self.restarts.iter().any(|(host, at)| *host == message.to && (message.sent..=arrived).contains(at));
        let due = if was_down { message.sent } else { arrived };
        let gateways = |host: HostIndex| self.gateways.get(host).filter(|nodes| !nodes.is_empty());
        let (Some(senders), Some(receivers)) = (gateways(message.from), gateways(message.to)) else { return false };
        let is_cut = |link| self.periods.get(&link).is_some_and(|cuts| cuts.iter().any(|cut| cut.contains(&due)));
        senders.iter().all(|sender| receivers.iter().all(|receiver| is_cut((*sender, *receiver))))
    }
}
