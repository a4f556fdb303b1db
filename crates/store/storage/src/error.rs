//! The errors of reads and writes.

use std::time::Duration;

use plimsoll_domain::clock::DriftExceeded;
use plimsoll_domain::projection::Refusal;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use thiserror::Error;

use crate::engine::{BadRow, EngineError, Plane};

/// A read failed. Nothing has changed; reads of other things may still succeed.
#[derive(Debug, Error)]
pub enum ReadError {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Record(#[from] RecordError),
    /// An index points to a fact that is missing from the log, or to another one.
    #[error("the store is damaged: the entry with sequence {sequence} is missing")]
    Dangling { sequence: u64 },
    /// The refs of an artifact are not those its projection was folded from.
    #[error("the store is damaged: the refs of artifact {artifact:?} do not match their digest")]
    RefsDoNotMatch { artifact: String },
    /// Writes came faster than the parts of the artifact could be read. Try again.
    #[error("artifact {artifact:?} changes faster than it can be read")]
    Busy { artifact: String },
    /// The store failed before what was read became durable; it must not be shown yet.
    #[error("the latest state is not on the disk yet: {0}")]
    Failed(StoreFailure),
}

impl ReadError {
    /// The damage that this error shows, if the engine has not reported it itself. An unknown schema may be that of a newer version.
    pub fn bad_row(&self) -> Option<BadRow> {
        let is_bad = matches!(self, Self::Record(error) if !matches!(error, RecordError::Unknown { .. }));
        is_bad.then(|| BadRow { plane: Plane::Projection, detail: self.to_string() })
    }
}

/// Why a store refuses writes. But for the last, it takes them again by itself once the cause is gone: within seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum StoreFailure {
    /// The engine could not commit or sync, and is to be reopened.
    #[error("the disk failed; see the node's log")]
    Disk,
    /// The disk has no room left, or less than the engine needs.
    #[error("the data disk is full")]
    DiskFull,
    /// The disk can hold no more files, however much room is left.
    #[error("the data disk has no inodes left")]
    NoInodes,
    /// The process, or the machine, has too many files and connections open.
    #[error("the node has no file descriptors left")]
    NoDescriptors,
    /// A write, a sync, or the engine's background work hangs.
    #[error("the disk, or the storage engine, hangs")]
    Stuck,
    /// The writer has ended: the store is being closed.
    #[error("the store is closed")]
    Closed,
}

impl StoreFailure {
    pub(crate) const fn of(error: &EngineError) -> Self {
        match error {
            EngineError::DiskFull => Self::DiskFull,
            EngineError::NoInodes => Self::NoInodes,
            EngineError::NoDescriptors => Self::NoDescriptors,
            EngineError::Stuck => Self::Stuck,
            EngineError::Reopening | EngineError::InUse | EngineError::Damaged { .. } | EngineError::Io(_) => {
                Self::Disk
            }
        }
    }
}

/// Why clients' writes are refused, though the store could take them. Peers' facts are merged all the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fence {
    /// This node's clock is wrong: its stamps would win or lose unfairly against those of others.
    Clock,
    /// This node was just started, and its clock is not compared with its peers' yet.
    Uncompared,
    /// This node's latest stamps lie ahead of its clock, which was ahead once: the others would refuse its facts.
    Ahead,
    /// Another node has this node's identity: the stamps of the two cannot be told apart.
    Identity,
    /// This node has left its cluster, leaves it, or was forgotten: its writes would not be replicated.
    NoMember,
}

#[derive(Debug, Error)]
pub enum WriteError {
    /// A rule of the merge refuses it. Nothing was stored.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// A time in a post lies in the future. Nothing was stored, no clock has moved. For `clock_lag`, see `Options`.
    #[error("{field} is {time}, and this node's clock shows {now}: it is {drift}")]
    AheadOfClock { field: &'static str, time: UnixNanos, now: UnixNanos, drift: DriftExceeded, clock_lag: Duration },
    /// The stamp of a replica's fact lies in the future. Nothing was stored, no clock has moved.
    #[error("the timestamp is {0}")]
    FromTheFuture(#[from] DriftExceeded),
    /// There is nothing to retire.
    #[error("this node has no artifact with that id")]
    NotProjected,
    /// The tenant is at its quota. Nothing was stored.
    #[error("the tenant is at its quota of {limit} {unit}")]
    QuotaExceeded { limit: u64, unit: &'static str },
    /// An earlier transition of the artifact was refused, and its series keeps their order. Nothing was stored.
    #[error("an earlier transition of its artifact was refused, and would come after this one when it is sent again")]
    HeldBack,
    /// A ref is unknown, and an earlier transition of the series may open it once it is accepted. Nothing was stored.
    #[error("the ref is unknown, but an earlier line of its artifact may open it: send both again")]
    AfterPostponed,
    /// The queue of writes is full. Nothing was stored; try again after the time given.
    #[error("the queue of writes is full")]
    Overloaded {
        /// When there is likely to be room.
        retry_after: Duration,
    },
    /// The data disk is full. Nothing was stored; writes are taken again once there is room.
    #[error("the data disk has less than {reserve_bytes} bytes left")]
    DiskFull {
        /// The room the store keeps for itself.
        reserve_bytes: u64,
    },
    /// Clients' writes are refused. Nothing was stored; another node will take it.
    #[error("{}", match .0 {
        Fence::Clock => "this node's clock is wrong: it differs too much from those of the other members. Writes are \
                         refused until the clocks agree",
        Fence::Uncompared => "this node has just started, and compares its clock with its peers' before it accepts \
                              writes",
        Fence::Ahead => {
            "this node's clock was ahead when it accepted writes: writes are refused until the clock reaches that time"
        }
        Fence::Identity => "another node has this node's id: writes are refused until you stop one of them and \
                            restart this one",
        Fence::NoMember => "this node is no longer a member of its cluster: writes are refused",
    })]
    Fenced(Fence),
    /// What the write depends on cannot be read. Nothing was stored.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The store refuses writes for the moment. Nothing was stored; see [`StoreFailure`] for when it does again.
    #[error("{0}: writes are refused for the moment")]
    Unavailable(StoreFailure),
    /// The store failed while it wrote. Whether the write will be there is unknown; the same write may be sent again.
    #[error("{0}: it is not known whether the write is stored; send it again")]
    Failed(#[from] StoreFailure),
}
