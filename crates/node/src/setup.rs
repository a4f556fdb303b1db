//! Makes the platform and the options of a node from its configuration, on a real machine.

mod checking;
mod real_platform;
mod real_products;

pub(crate) use real_platform::cluster_keys;
