//! Delays the messages between two hosts by the latency and jitter of the link between their regions.

use std::net::IpAddr;
use std::time::Duration;

use turmoil::Sim;

use crate::net::Weather;
use crate::scenario::{Link, Scenario};

/// The least time a message takes.
pub(super) const LATENCY_MIN: Duration = Duration::from_millis(1);

/// The network distances between hosts.
pub(super) struct Distances {
    /// Names of hosts, and the node each is near.
    pub(super) names: Vec<(String, u8)>,
    pub(super) regions: Vec<String>,
    pub(super) weather: Weather,
}

impl Distances {
    pub(super) fn region(&self, node: u8) -> &str {
        &self.regions[usize::from(node) - 1]
    }

    pub(super) fn set_all(&self, sim: &Sim<'_>, scenario: &Scenario) {
        for (at, (one, near_one)) in self.names.iter().enumerate() {
            for (other, near_other) in &self.names[at + 1..] {
                let link = scenario.links.of(self.region(*near_one), self.region(*near_other));
                self.set(sim, one, other, link);
            }
        }
    }

    /// Messages between two hosts travel so from now on.
    pub(super) fn set(&self, sim: &Sim<'_>, one: &str, other: &str, link: Link) {
        let latency = link.latency.max(LATENCY_MIN);
        sim.set_link_latency(one, other, latency);
        sim.set_link_max_message_latency(one, other, latency + link.jitter);
        let address = |name: &str| -> IpAddr { sim.lookup(name) };
        self.weather.set(address(one), address(other), link);
    }
}
