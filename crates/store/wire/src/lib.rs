//! Internal crate: every byte that leaves or outlives the process, versioned.
//!
//! Types here mirror the types of `domain` on purpose: a type of `domain` may change its shape with a rule, a type of this crate may
//! not, as disks, peers and clients have its bytes. Conversions between the two are written by hand and are total in one direction,
//! fallible in the other: input is parsed. A type of this crate needs no second mirror: it derives its format, and `compact` has the bytes
//! of the ids and names in it.
//!
//! - [`backup`]: what a backup consists of.
//! - [`http`]: JSON of the HTTP API.
//! - [`peer`]: frames between nodes.
//! - [`problem`]: problem documents (RFC 9457), the one form of every error of the HTTP API.
//! - [`record`]: values a store keeps on its disk.

pub mod backup;
pub mod compact;
#[deny(missing_docs)]
pub mod http;
pub mod peer;
#[deny(missing_docs)]
pub mod problem;
pub mod record;
