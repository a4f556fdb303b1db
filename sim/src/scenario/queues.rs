//! The settings of a scenario's validation queues: `[node.validation]`.

use std::ops::RangeInclusive;
use std::time::Duration;

/// The name of the table within `[node]`.
pub(super) const TABLE: &str = "validation";

/// Each key with its bounds and its default. Simulated builds take seconds, so the times are far below the product's defaults.
pub(super) const KEYS: [(&str, RangeInclusive<u32>, u32); 4] =
    [("max_concurrent", 1..=10, 2), ("deadline_s", 1..=3_600, 4), ("lease_s", 1..=3_600, 3), ("poll_s", 1..=3_600, 1)];

/// The settings that all simulated queues share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct QueueLimits {
    pub(crate) slots: u32,
    pub(crate) deadline: Duration,
    pub(crate) lease: Duration,
    pub(crate) poll: Duration,
}

impl super::Scenario {
    /// `None` if the scenario has no queues.
    pub(crate) fn queue_limits(&self) -> Option<QueueLimits> {
        let value = |key| self.settings.product.get(&format!("{TABLE}.{key}"))?.parse::<u32>().ok();
        let [slots, deadline, lease, poll] = KEYS.map(|(key, ..)| value(key));
        let seconds = |count: u32| Duration::from_secs(count.into());
        Some(QueueLimits { slots: slots?, deadline: seconds(deadline?), lease: seconds(lease?), poll: seconds(poll?) })
    }

    pub(crate) fn needs_ledger(&self) -> bool {
        self.workload.directives > 0.0 || self.queue_limits().is_some() || self.needs_init()
    }

    /// Whether pull requests are merged, packaged and deployed.
    pub(crate) fn has_releases(&self) -> bool {
        self.workload.packages > 0.0 && self.queue_limits().is_some()
    }

    /// The logs of builds are packages too.
    pub(crate) fn needs_files(&self) -> bool {
        self.workload.packages > 0.0 || self.queue_limits().is_some()
    }
}
