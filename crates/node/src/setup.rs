//! What the owner of a node hands to it beside its options, and how that is made from a configuration on a real machine.

mod checking;
mod real_platform;
mod real_validation;
mod validation;

pub(crate) use real_platform::cluster_keys;
pub use validation::ValidationSetup;
