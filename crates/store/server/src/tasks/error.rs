//! How the tasks of a node can end badly.

use thiserror::Error;

/// A node did not stop as it should.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum StopError {
    /// The writer panicked. All acknowledged writes are on the disk.
    #[error("the writer has panicked; all acknowledged writes are on the disk")]
    Writer,
    /// A task of the cluster panicked.
    #[error("a task of the cluster has panicked; all acknowledged writes are on the disk")]
    Cluster,
    /// The server panicked.
    #[error("the server has panicked")]
    Server,
}
