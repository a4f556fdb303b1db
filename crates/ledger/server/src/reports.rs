//! What all reports from other systems share: the `backlog` of those that wait for a quorum, the health of their `sources`, and `metrics`.
//! `fields` parses their times and links.

pub(crate) mod backlog;
mod backlog_store;
pub(crate) mod fields;
pub mod metrics;
pub(crate) mod sources;
pub mod state;

use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_domain::{Command, Decision, decide};

/// Whether a command may change anything, as far as the local replica knows. So a poll that sees known facts costs no consensus.
pub(crate) fn is_news(ledger: &Consensus, command: &Command) -> bool {
    !matches!(decide(&ledger.ledger().tenant(&command.tenant), command, ledger.now()), Ok(Decision::Done { .. }))
}
