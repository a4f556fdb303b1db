//! The leader's tasks over a ledger in memory, with servers in memory, in paused time.

mod fake_github;
mod github_actions;
mod ingest;
mod node;
mod webhooks;
