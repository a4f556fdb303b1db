//! Tells pull requests and webhooks what a deployment has changed.
//!
//! The ledger is the outbox. At the leader, an `announcer` for each consumer reads the deployments after its cursor, and advances the
//! cursor after the effect. So the next leader repeats at most one deployment, which has to be harmless.
//!
//! - `rollout` finds the commits before and after a deployment.
//! - `commenter` keeps one comment on each pull request, with the text of `comment`.
//! - `webhook_event` makes `environment.deployed`.

pub(crate) mod announcer;
mod comment;
mod commenter;
mod rollout;
mod webhook_event;
