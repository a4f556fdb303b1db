//! Internal crate: the formats that the ledger sends or stores, by version. They follow the rules of [`plimsoll_wire`].
//!
//! - [`blobs`]: the frames with which nodes exchange the files of packages.
//! - [`canonical`]: values that have one form in bytes.
//! - [`http`]: the JSON of the ledger's routes.
//! - [`manifest`]: what is in a package, as canonical bytes.
//! - [`peer`]: the ledger's requests between nodes.
//! - [`record`]: what the ledger keeps on its disk.
//! - [`results_file`]: what a build reports about the projects of a monorepo.

pub mod blobs;
pub mod canonical;
mod compact_values;
#[deny(missing_docs)]
pub mod http;
pub mod manifest;
pub mod peer;
pub mod record;
pub mod results_file;
