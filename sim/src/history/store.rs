//! How all parts of a history name the node that has answered.

/// A store of a node: a host has another one once its disk was replaced.
pub type Store = (u8, u64);
