//! Internal crate: the routes and tasks of the ledger's products. The crate `node` starts and mounts them.
//!
//! A product's module has its state, routes, tasks, settings and metrics. [`ledger`] has the steps that all of them share, and
//! [`forge_api`] the client for the forges that [`forges`] adapts.

pub mod announcements;
pub mod directives;
pub mod environments;
#[cfg(test)]
mod fake_server;
pub mod forge_api;
pub mod forges;
pub mod git_options;
pub mod ledger;
pub mod packages;
pub mod real_setup;
pub mod reports;
pub mod repositories;
#[cfg(test)]
mod sole_voter;
pub mod validation;
pub mod whereabouts;
