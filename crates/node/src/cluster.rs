//! The cluster as operators see it: its members, the ledger, and the events. `plimsoll_cluster` has the protocols.

pub(crate) mod leaving;
pub(crate) mod ledger_metrics;
pub(crate) mod ledger_tasks;
pub(crate) mod member_metrics;
pub mod members_file;
pub(crate) mod own_program;
pub(crate) mod routes;
pub(crate) mod state;
