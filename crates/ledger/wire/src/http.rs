//! The JSON of the ledger's routes, by version.

pub mod v1;
