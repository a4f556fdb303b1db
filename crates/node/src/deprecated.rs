//! Modules that are kept only for programs written against earlier releases.

/// The former name of [`crate::platform`]. An environment is now only a place where builds are deployed.
#[deprecated(note = "renamed to `platform`")]
pub mod environment {
    pub use crate::platform::{Platform as Environment, *};
}

/// Was for nodes that had to rejoin with an empty store.
#[deprecated(note = "use `members_file`")]
pub mod afresh {
    #![expect(deprecated, reason = "its items refer to each other")]

    use std::io;
    use std::path::{Path, PathBuf};

    use plimsoll_domain::timestamp::UnixNanos;
    use plimsoll_store::directory::DirectoryError;
    use plimsoll_store::error::{ReadError, WriteError};
    use plimsoll_wire::record::RecordError;
    use thiserror::Error;

    pub use crate::cluster::members_file::{
        RosterEntry, UnreadableMembers, read as members_left, remove as take_members,
    };
    use crate::node::RunningNode;

    /// Data that was set aside.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct Parked {
        /// Where it is.
        pub folder: PathBuf,
        /// How many facts were exported that may be nowhere else.
        pub exported: u64,
    }

    /// Data cannot be set aside.
    #[derive(Debug, Error)]
    pub enum ParkError {
        /// A file cannot be written.
        #[error("{} cannot be written: {source}", path.display())]
        Export {
            /// The file, or the folder.
            path: PathBuf,
            /// What the operating system said.
            #[source]
            source: io::Error,
        },
        /// It cannot be read.
        #[error(transparent)]
        Read(#[from] ReadError),
        /// What was accepted last did not come to the disk.
        #[error(transparent)]
        Write(#[from] WriteError),
        /// It cannot be read.
        #[error(transparent)]
        Record(#[from] RecordError),
        /// The directory cannot be emptied.
        #[error(transparent)]
        Directory(#[from] DirectoryError),
    }

    /// Was for nodes that had fallen behind. There are none any more.
    ///
    /// # Errors
    /// None.
    ///
    /// # Panics
    /// Always: the node has not fallen behind.
    #[deprecated(note = "no node has to start afresh any more")]
    #[expect(clippy::unused_async, reason = "programs wait for it")]
    pub async fn park(_node: RunningNode, _data_dir: &Path, _now: UnixNanos) -> Result<Parked, ParkError> {
        panic!("the node has not fallen behind");
    }
}
