//! The parts of a scenario in which operators call `cluster init` and manage API tokens.

/// The released `Workload` gets no new field, so `tokens` of `[workload]` is kept among the settings, under this key.
pub(super) const TOKEN_RATE: &str = "workload.tokens";

impl super::Scenario {
    /// Whether empty nodes wait for `cluster init`.
    pub(crate) fn needs_init(&self) -> bool {
        self.settings.product.get("bootstrap").is_some_and(|value| value == "false")
    }

    /// How many tokens are created or revoked at each node in a second.
    pub(crate) fn token_rate(&self) -> f64 {
        self.settings.product.get(TOKEN_RATE).and_then(|rate| rate.parse().ok()).unwrap_or_default()
    }
}
