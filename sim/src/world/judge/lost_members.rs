//! A fenced node needs most members to confirm its clock. If half of them are lost for good, the manual tells the operator to remove those.

use serde_json::Value;

use super::Judge;
use crate::host::Host;
use crate::world::operator;

impl Judge {
    /// Whether a node is fenced, and at least half of the members that it knows have been replaced.
    pub(super) async fn has_fence_without_quorum(&self) -> bool {
        let running = self.hosts.iter().filter(|host| !host.has_left());
        let running_ids: Vec<String> = running.map(Host::node_id).collect();
        let is_lost = |member: &&Value| {
            member["state"] != "gone" && !running_ids.iter().any(|running| member["node_id"] == *running)
        };
        for node in self.nodes() {
            let status = self.got(node, "/cluster").await.unwrap_or_default();
            let lost = status["members"].as_array().into_iter().flatten().filter(is_lost).count();
            if status["state"] == "clock_fenced" && lost >= running_ids.len() {
                return true;
            }
        }
        false
    }

    pub(super) async fn forget_lost_members(&self) {
        for node in self.nodes() {
            for host in self.hosts.iter() {
                operator::forget(node, host, &self.weather).await;
            }
        }
    }
}
