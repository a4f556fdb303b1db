//! The management of API tokens. The kernel checks them, and `plimsoll_cluster` stores and replicates them.
//!
//! - [`routes`] creates, lists and revokes them.
//! - `view` describes them for clients.

pub(crate) mod routes;
mod view;
