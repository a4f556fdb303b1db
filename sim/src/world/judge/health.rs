//! A cluster that has healed reports no problem (*Quiet*).
//!
//! It is judged where a node hears of some members only through its neighbours: with several regions, and several nodes in one of them.

use std::time::Duration;

use serde_json::Value;
use tokio::time::sleep;

use super::{Judge, text};
use crate::host::Host;
use crate::workload::now;

/// A tunnel is given up after 30 s, and a member's report comes every few seconds.
const QUIET_WITHIN: Duration = Duration::from_secs(60);

/// Part of the report of a node whose neighbours do not confirm its writes in time.
const ANSWERING_ALONE: &str = "writes with one copy";

/// One way. A round trip and a sync must fit into the 100 ms that a node gives its neighbour.
const QUICK_LINK_MAX: Duration = Duration::from_millis(25);

const PAUSE: Duration = Duration::from_secs(1);

impl Judge {
    pub(super) async fn judge_health(&self) {
        let regions = &self.plan.scenario.regions;
        let has_relays = regions.len() > 1 && regions.iter().any(|region| region.nodes > 1);
        if !has_relays || regions.iter().any(|region| region.is_unreachable || region.is_apart) {
            return;
        }
        let until = now() + QUIET_WITHIN;
        loop {
            let problems = match self.of_each(|node| self.problems_at(node)).await {
                Ok(problems) => problems.concat(),
                Err(error) => vec![format!("{error:#}")],
            };
            if problems.is_empty() || now() >= until {
                return self.find(|found| found.false_alarms = problems);
            }
            sleep(PAUSE).await;
        }
    }

    /// What `plimsoll status` would report about the nodes that run. A member whose disk was wiped is a real problem.
    async fn problems_at(&self, node: u8) -> anyhow::Result<Vec<String>> {
        let status = self.got(node, "/cluster?probe=wait").await?;
        let running = Vec::from_iter(self.hosts.iter().filter(|host| !host.has_left()).map(Host::node_id));
        let members = status["members"].as_array().into_iter().flatten();
        let members = members.filter(|member| running.contains(&text(member, "node_id")));
        let unhealthy = members.filter(|member| !is_healthy(member, &status));
        let mut problems = Vec::from_iter(unhealthy.map(|member| format!("n{node} reports a problem with {member}")));
        let is_true = |trouble: &&str| trouble.contains(ANSWERING_ALONE) && self.may_lack_quick_neighbour(node);
        let trouble = status["trouble"].as_str().filter(|trouble| !is_true(trouble));
        problems.extend(trouble.map(|trouble| format!("n{node} reports: {trouble}")));
        Ok(problems)
    }

    /// Whether the scenario gives a node neighbours that stay dead or slow when all faults are repaired.
    fn may_lack_quick_neighbour(&self, node: u8) -> bool {
        let scenario = &self.plan.scenario;
        let (region, link) = (scenario.region_of(node), scenario.links.within);
        let is_slow = link.latency + link.jitter > QUICK_LINK_MAX || link.loss > 0.0 || link.bandwidth.is_some();
        if region.nodes == 1 { region.dead > 0 } else { is_slow }
    }
}

fn is_healthy(member: &Value, status: &Value) -> bool {
    let is_in_contact = member["state"] == "alive" && member["connected"] == true && member["silent_ms"].is_null();
    is_in_contact && member["trouble"].is_null() && member["digest"] == status["digest"]
}
