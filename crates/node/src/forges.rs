//! Learns merges, checks and deployments from GitHub, GitLab and Gitea.
//!
//! A delivery is a hint, and a listing is the truth. Both become the same `report`, which the ledger records once and orders by the
//! forge's time. So deliveries may be lost, repeated or reordered, and a new leader polls without any state of the former one.
//!
//! - `github`, `gitlab` and `gitea` are the adapters: only they know a forge's JSON.
//! - `recorder` decides which reports count, and submits them.
//! - `webhook` is the shared part of the routes, with `secret` and `signature`.
//! - `poller` schedules the repositories of a token, `topic` chooses what to ask, and `listing` reads pages through `client`.
//! - `comments` is the only part that writes to a forge.
//! - `settings` and `table` make the `options`.

pub(crate) mod client;
pub(crate) mod comments;
mod forge;
pub(crate) mod gitea;
pub mod github;
pub(crate) mod gitlab;
mod listing;
pub(crate) mod options;
pub(crate) mod poller;
mod recorder;
mod report;
mod secret;
pub(crate) mod settings;
pub(crate) mod signature;
pub(crate) mod table;
mod topic;
pub(crate) mod webhook;
