//! Merges, checks and deployments from forges. Gitea is the real program; GitHub and GitLab are a `server` that follows their manuals.

mod comments;
mod convergence;
mod deployed;
mod deploying;
mod gitea;
mod gitea_process;
mod github;
mod gitlab;
mod polling;
mod server;
mod team;
mod webhooks;
