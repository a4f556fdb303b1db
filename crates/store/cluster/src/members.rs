//! Membership: which nodes belong to the cluster, and the connections to them.
//!
//! The `roster` lists the members, and survives restarts. `admission` decides whether a node may join, `failure_detector` whether a
//! member is alive, and `reconnecting` keeps a connection to each.

pub(crate) mod admission;
pub(crate) mod clock_fence;
pub(crate) mod clock_readings;
pub(crate) mod cluster_id;
pub(crate) mod condition;
pub(crate) mod duplicate_nodes;
pub(crate) mod failure_detector;
pub mod init;
pub mod leaving;
pub(crate) mod ledger_members;
pub(crate) mod lost_members;
pub(crate) mod outage;
pub mod own_settings;
pub(crate) mod probing;
pub mod proxy;
pub(crate) mod reconnecting;
pub(crate) mod removals;
mod reverse_links;
pub(crate) mod rivals;
pub(crate) mod roster;
pub(crate) mod roster_sync;
pub(crate) mod seed_survey;
mod seeding;
pub(crate) mod standing;
pub(crate) mod versions;
