//! The templates of the pages. Each reads what it shows from the API, and then writes its HTML.

pub(crate) mod artifact;
pub(crate) mod artifacts;
mod attributes;
pub(crate) mod build;
mod builds;
mod cards;
mod changes;
pub(crate) mod cluster;
pub(crate) mod comparison;
pub(crate) mod directive;
pub(crate) mod environment;
pub(crate) mod environments;
mod history;
pub(crate) mod home;
mod lately;
pub(crate) mod package;
pub(crate) mod packages;
pub(crate) mod replicas;
mod search;
mod spec;
mod stays;
mod steps;
pub(crate) mod tree;
pub(crate) mod trunk;
mod waiting;
pub(crate) mod whereabouts;
