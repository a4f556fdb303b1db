//! The templates of the pages. Each reads what it shows from the API, and then writes its HTML.

pub(super) mod artifact;
pub(super) mod artifacts;
mod builds;
mod changes;
pub(super) mod cluster;
pub(super) mod directive;
pub(super) mod home;
mod lately;
pub(super) mod package;
pub(super) mod packages;
pub(super) mod replicas;
mod steps;
pub(super) mod tree;
pub(super) mod trunk;
mod waiting;
pub(super) mod whereabouts;
