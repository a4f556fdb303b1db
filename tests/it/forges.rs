//! Merges, checks and deployments from forges. Gitea is the real program; GitHub and GitLab are a `server` that follows their manuals.

mod checks;
mod comments;
mod convergence;
mod deployed;
mod deploying;
mod deployments;
mod gitea;
mod gitea_process;
mod github;
mod gitlab;
mod merges;
mod polling;
mod server;
mod team;
mod webhooks;
