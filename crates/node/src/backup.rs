//! The node's side of backups: the routes that `plimsoll backup` reads, and the restore into a data directory.

pub(crate) mod empty_ledger;
pub(crate) mod last_backup;
mod restamping;
pub mod restore;
pub(crate) mod restore_marks;
pub(crate) mod routes;
pub(crate) mod tokens;
