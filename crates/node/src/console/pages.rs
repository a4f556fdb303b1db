//! The templates of the pages. Each reads what it shows from the API, and then writes its HTML.

pub(super) mod artifact;
pub(super) mod artifacts;
pub(super) mod build;
mod builds;
mod cards;
mod changes;
pub(super) mod cluster;
pub(super) mod comparison;
pub(super) mod directive;
pub(super) mod environment;
pub(super) mod environments;
pub(super) mod home;
mod lately;
pub(super) mod package;
pub(super) mod packages;
pub(super) mod replicas;
mod search;
mod stays;
mod steps;
pub(super) mod tree;
pub(super) mod trunk;
mod waiting;
pub(super) mod whereabouts;
