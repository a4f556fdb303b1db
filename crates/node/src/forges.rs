//! Learns merges, checks and deployments from GitHub, GitLab and Gitea.
//!
//! A delivery is a hint, and a listing is the truth. Both become the same `report`, which the ledger records once and orders by the
//! forge's time. So deliveries may be lost, repeated or reordered, and a new leader polls without any state of the former one.
//!
//! - `github`, `gitlab` and `gitea` are the adapters: only they know a forge's JSON.
//! - `recorder` decides which reports count, and submits them.
//! - `webhook` is the shared part of the routes.
//! - `poller` schedules the repositories of a token, `topic` chooses what to ask, and `listing` reads pages through [`crate::forge_api`].
//! - `comments` is the only part that writes to a forge.
//! - `settings` make the `options`.

pub(crate) mod comments;
pub(crate) mod gitea;
pub mod github;
pub(crate) mod gitlab;
mod listing;
pub(crate) mod options;
pub(crate) mod poller;
mod recorder;
mod report;
pub(crate) mod settings;
mod topic;
pub(crate) mod webhook;
