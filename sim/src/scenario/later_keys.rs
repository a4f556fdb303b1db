//! The parts of a scenario for which its released types have no field. They are kept among the settings.

use plimsoll_client::Ack;

/// `tokens` of `[workload]`.
pub(super) const TOKEN_RATE: &str = "workload.tokens";

/// `repairs` of `[workload]`.
pub(super) const REPAIR_RATE: &str = "workload.repairs";

/// `ack` of `[workload]`.
pub(super) const ACK: &str = "workload.ack";

/// `small_batches` of `[node]`.
pub(super) const SMALL_BATCHES: &str = "small_batches";

/// `members_max` of `[node]`.
pub(super) const MEMBERS_MAX: &str = "members_max";

/// The assertions on `ledger_outage`, one to a line.
pub(super) const LEDGER_ASSERTIONS: &str = "assert.ledger_outage";

impl super::Scenario {
    /// Whether empty nodes wait for `cluster init`.
    pub(crate) fn needs_init(&self) -> bool {
        self.settings.product.get("bootstrap").is_some_and(|value| value == "false")
    }

    /// The `Plimsoll-Ack` of the users' posts.
    pub(crate) fn ack(&self) -> Option<Ack> {
        self.settings.product.get(ACK)?.parse().ok()
    }

    /// How many disks have a user's post when it is acknowledged.
    pub(crate) fn acknowledged_disks(&self) -> u8 {
        match self.ack() {
            Some(Ack::Members(count) | Ack::Regions(count)) => u8::try_from(count.get()).unwrap_or(u8::MAX),
            _ => 1,
        }
    }

    pub(crate) fn ledger_assertions(&self) -> impl Iterator<Item = &str> {
        self.settings.product.get(LEDGER_ASSERTIONS).into_iter().flat_map(|lines| lines.lines())
    }

    /// How many assertions it has, including those on `ledger_outage`.
    #[must_use]
    pub fn assertion_count(&self) -> usize {
        self.assertions.len() + self.ledger_assertions().count()
    }

    /// The fraction of seeds in which the nodes work in tiny batches.
    pub(crate) fn small_batches(&self) -> f64 {
        self.settings.product.get(SMALL_BATCHES).and_then(|fraction| fraction.parse().ok()).unwrap_or_default()
    }

    /// A lower limit for the nodes' lists of members. With it, the run is judged as one in which nobody forgets a member.
    pub(crate) fn members_max(&self) -> Option<usize> {
        self.settings.product.get(MEMBERS_MAX)?.parse().ok()
    }

    /// How many actions the repairer of each node begins in a second.
    pub(crate) fn repair_rate(&self) -> f64 {
        self.settings.product.get(REPAIR_RATE).and_then(|rate| rate.parse().ok()).unwrap_or_default()
    }

    /// How many tokens are created or revoked at each node in a second.
    pub(crate) fn token_rate(&self) -> f64 {
        self.settings.product.get(TOKEN_RATE).and_then(|rate| rate.parse().ok()).unwrap_or_default()
    }
}
