//! Adapters for forges. Each turns its own wire format into commands of the ledger.

pub mod github;
