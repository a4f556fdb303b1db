//! *Try a partition*: a panel on the console's page of the cluster, for a program that runs all nodes of a cluster itself.

use futures_util::future::BoxFuture;
use plimsoll_wire::http::v1::{HistoryEntry, NewTransition};

/// The id of the spec that the panel reads and writes.
pub const SAMPLE_ID: &str = "web/specs/gift-wrapping";

/// Its title.
pub const SAMPLE_TITLE: &str = "Gift wrapping";

/// The statuses that the panel offers. The spec begins with the first.
pub const STATUSES: [&str; 3] = ["Draft", "Accepted", "Rejected"];

/// Reaches every node of the cluster at its HTTP port, which a cut leaves open.
pub trait Trial: Send + Sync {
    /// The sample spec as each region has it.
    fn sides(&self) -> BoxFuture<'_, Result<Vec<Side>, TrialFailed>>;

    /// Carries an action out, and returns when it has taken effect.
    fn act(&self, action: Action) -> BoxFuture<'_, Result<(), TrialFailed>>;

    /// The attributes that the panel has buttons for. There are none by default.
    fn attributes(&self) -> &[Choice] {
        &[]
    }

    /// Sets one of [`Trial::attributes`] of the sample spec in a region, and returns when that has taken effect.
    fn set_attribute<'a>(
        &'a self,
        region: &'a str,
        name: &'a str,
        value: &'a str,
    ) -> BoxFuture<'a, Result<(), TrialFailed>> {
        let reason = format!("this trial cannot set {name} to {value} in {region}");
        Box::pin(std::future::ready(Err(TrialFailed::new(reason))))
    }

    /// The id of the latest transition that all regions had during the last cut. The panel explains how the later ones were merged.
    /// By default, it explains all but the first.
    fn before_cut(&self) -> Option<String> {
        None
    }
}

/// An attribute of the sample spec that visitors can set.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Choice {
    /// The name of the attribute.
    pub name: &'static str,
    /// Each of these has a button.
    pub values: &'static [&'static str],
}

impl Choice {
    /// A choice among these values.
    #[must_use]
    pub const fn new(name: &'static str, values: &'static [&'static str]) -> Self {
        Self { name, values }
    }
}

/// Why the panel cannot show the regions, or carry an action out.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{reason}")]
#[non_exhaustive]
pub struct TrialFailed {
    /// A sentence for the visitor.
    pub reason: String,
}

impl TrialFailed {
    /// A failure with this reason.
    #[must_use]
    pub const fn new(reason: String) -> Self {
        Self { reason }
    }
}

/// One region.
#[derive(Debug, Clone)]
pub struct Side {
    /// Its name.
    pub region: String,
    /// Whether it is cut off.
    pub is_cut: bool,
    /// Whether it was the last region to be cut off, and nothing was set since it is back.
    pub was_cut: bool,
    /// The latest transitions of the sample spec there, the winner first.
    pub history: Vec<HistoryEntry>,
}

/// A button of the panel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Cuts this region off, and reconnects any other.
    Cut(String),
    /// Reconnects all regions.
    Reconnect,
    /// Gives the sample spec a status.
    Set {
        /// Where the transition is posted.
        region: String,
        /// The status.
        status: ChosenStatus,
    },
}

/// One of [`STATUSES`], which a visitor has chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChosenStatus(pub &'static str);

impl ChosenStatus {
    /// The transition to post. It is a person's, because all regions post with one API token, which has no conflict with itself otherwise.
    #[must_use]
    pub fn transition(self, id: String) -> NewTransition {
        NewTransition::new(SAMPLE_ID, id, self.0).by_person()
    }
}
