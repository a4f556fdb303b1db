//! Counts the copies of files on the disks of the nodes that run, while the dead members are still listed (*Untended*).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_domain::digest::Digest;
use tokio::time::sleep;

use super::Judge;
use crate::workload::now;

/// The default of `blob_copies`.
const COPIES: usize = 3;

/// A node looks for new files once a minute.
const COPIED_WITHIN: Duration = Duration::from_secs(90);

const PAUSE: Duration = Duration::from_secs(1);

impl Judge {
    pub(super) async fn count_copies(&self) {
        let until = now() + COPIED_WITHIN;
        loop {
            let short = self.files_short_of_copies();
            if short.is_empty() {
                return;
            }
            if now() >= until {
                if !self.has_lost_ledger().await {
                    self.find(|found| found.files_short_of_copies = short);
                }
                return;
            }
            sleep(PAUSE).await;
        }
    }

    /// Only the ledger knows which files exist. If most of its voters have died at once, new nodes never receive it.
    async fn has_lost_ledger(&self) -> bool {
        let Ok(statuses) = self.of_each(async |node| self.got(node, "/cluster").await).await else { return false };
        if statuses.iter().any(|status| !status["ledger"]["leader"].is_null()) {
            return false;
        }
        let running = BTreeSet::from_iter(statuses.iter().filter_map(|status| status["node_id"].as_str()));
        let known_voters = statuses.iter().filter_map(|status| status["ledger"]["voters"].as_array()).flatten();
        let voters = BTreeSet::from_iter(known_voters.filter_map(|voter| voter.as_str()));
        voters.is_disjoint(&running) || voters.difference(&running).count() >= 2
    }

    /// A file without any copy is a matter of *whole*.
    fn files_short_of_copies(&self) -> Vec<String> {
        let running = Vec::from_iter(self.hosts.iter().filter(|host| !host.has_left()));
        let mut copies: BTreeMap<String, usize> = BTreeMap::new();
        for files in running.iter().filter_map(|host| host.files()) {
            for name in files.names().expect("the simulation can read its own folder") {
                *copies.entry(name).or_default() += 1;
            }
        }
        let seen = self.history.seen();
        let texts = seen.packages.closed.iter().flat_map(|package| package.files.values());
        let digests = BTreeSet::from_iter(texts.map(|text| Digest::of(text.as_bytes()).to_string()));
        copies.retain(|name, count| {
            *count < COPIES.min(running.len()) && digests.iter().any(|digest| digest.ends_with(name))
        });
        copies.iter().map(|(name, count)| format!("the file {name} is on only {count} of the running nodes")).collect()
    }
}
