//! Environments: which package or commit runs where. The rules are in `plimsoll_ledger_domain::environments`.
//!
//! - `routes` reads and deletes them, and `deploying` takes reports. `reported_commit` and `reported_image` find the commit of one.
//! - `view` is what all readers use: the ledger, with the reports that wait in this node's backlog. It keeps their list in `kept_list`.
//! - `settings` reads `[[environments]]`. They give an `order`, and a `version_url` to poll.

mod deploying;
mod displacement;
pub mod kept_list;
pub(crate) mod order;
mod reported_commit;
mod reported_image;
pub mod routes;
pub mod settings;
pub mod state;
pub(crate) mod version_url;
pub(crate) mod view;
