//! A team's own CI that reports verdicts and deployments, while a test does something to the nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use plimsoll_tests::cli;
use plimsoll_tests::cluster::{Cluster, until};
use plimsoll_tests::trunk::Trunk;
use serde_json::Value;

use super::load::{repeating, urls_from};

const PAUSE: Duration = Duration::from_secs(1);

const RESULTS: &str = r#"{"projects": [{"name": "cart", "degree": 0}, {"name": "search", "degree": 1}]}"#;

/// The commits whose reports were acknowledged.
#[derive(Default)]
pub(super) struct Reports {
    verdicts: BTreeSet<String>,
    deployments: BTreeSet<String>,
}

impl Reports {
    /// Makes the branch `release`, and returns the configuration of its queue.
    pub(super) fn queue(trunk: &Trunk) -> String {
        trunk.git(&["branch", "release"]);
        trunk.write("results.json", RESULTS);
        trunk.queue_table("release", "repository = 'acme/web'\nrunner = 'external'\npoll_s = 1")
    }

    /// Releases the head of `main` again and again while something happens.
    pub(super) fn meanwhile(&mut self, cluster: &Cluster, trunk: &Trunk, happens: impl FnOnce()) {
        let results = trunk.path("results.json");
        let release = |first| {
            trunk.git(&["branch", "--force", "release", "main"]);
            let commit = trunk.git(&["rev-parse", "release"]);
            let is_acknowledged = |arguments: &[&str]| cli::run(&urls_from(cluster, first), arguments).code == 0;
            if is_acknowledged(&["deployed", "--to", "production", "--or-later", &format!("acme/web@{commit}")]) {
                self.deployments.insert(commit.clone());
            }
            if is_acknowledged(&[
                "validation",
                "report",
                "web/release",
                "red",
                "--commit",
                &commit,
                "--results",
                cli::text(&results),
            ]) {
                self.verdicts.insert(commit);
            }
        };
        repeating(cluster, PAUSE, release, happens);
    }

    /// Every node has all of them. Returns how many there are.
    pub(super) fn check(&self, cluster: &Cluster) -> usize {
        assert!(!self.verdicts.is_empty() && !self.deployments.is_empty(), "nothing could be reported");
        until("all backlogs are empty", || {
            cluster.numbers().all(|number| cluster.status(number)["backlog"]["reports"].as_u64().unwrap_or(0) == 0)
        });
        for (path, acknowledged) in [
            ("/validation/queues/web%2Frelease/requests", &self.verdicts),
            ("/environments/production/history", &self.deployments),
        ] {
            let has_all = |number| {
                let commit = |item: Value| item["commit"].as_str().unwrap().replace("acme/web@", "");
                acknowledged.is_subset(&cluster.list(number, path).into_iter().map(commit).collect())
            };
            until(&format!("{path} has all that was acknowledged"), || cluster.numbers().all(has_all));
        }
        self.verdicts.len() + self.deployments.len()
    }
}
