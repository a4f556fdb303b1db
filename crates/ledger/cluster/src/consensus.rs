//! Raft for the ledger, built on openraft. No other module uses openraft's types.
//!
//! The Raft log carries events, not commands. The leader decides each command against its applied state and proposes the resulting event.
//! Other nodes forward their clients' commands to it, and reply once they have applied the result. An event takes effect only if it has the
//! next sequence number of its tenant, so a decision on stale state, as by a deposed leader, changes nothing.
//!
//! A **seat** is a Raft server: one log and one persisted vote under a random id. It belongs to the data, not to the node. A node that lost
//! its disk joins with a new seat, so it cannot vote twice in a term; a node that got a new node id keeps its seat. One or three seats are
//! voters, and the others are learners. A **member** is a node of the cluster, with or without a seat. In the types of `wire`, a `Ballot`
//! is a vote and a `LogPlace` is a log id.
//!
//! - `handle` is the interface and starts the tasks. `shared` has all state that they share. `seat` is the running Raft server.
//! - A write passes through `submitting`, `command_queue`, `forwarding` and `deciding`. A linearizable read uses `read_index`.
//! - `election` has pre-vote and heartbeats, which `learners` paces. `leadership` has check-quorum, and
//!   `hand_over` picks the successor of a leader that stops.
//! - `bootstrap`, `admitting`, `voters` and `quorum_recovery` change the Raft membership. `dead_voters` decides when a vote moves, and `removal`
//!   refuses changes that would cost the quorum.
//! - `rollback` and `witness` notice a seat on an older copy of its disk, and `split_brain` a second ledger.
//! - `rpc_handlers` and `raft_handlers` answer peers, `peer_status` polls them, and `snapshot_transfer` catches up a node that is behind the leader's log.
//! - `leases` has the heartbeats of validation workers, which go to the leader and not into the log.
//! - `log_store`, `state_machine`, `raft_network`, `runtime` and `translate` adapt openraft. `log_writes` watches the pace of the disk.

mod admitting;
mod append_pipeline;
mod bootstrap;
mod command_queue;
mod dead_voters;
mod deciding;
mod election;
mod error;
mod forwarding;
mod hand_over;
mod handle;
mod leadership;
mod learners;
mod leases;
mod log_store;
mod log_writes;
mod peer_status;
mod peers;
mod quorum_recovery;
mod raft_handlers;
mod raft_network;
mod read_index;
mod rejoining;
mod removal;
mod rollback;
mod rpc_handlers;
mod runtime;
mod seat;
mod shared;
mod snapshot_transfer;
mod split_brain;
mod state_machine;
mod status;
mod submitting;
mod tasks;
mod timing;
mod translate;
mod voters;
mod witness;

pub use error::{AnswerError, FormError, RecoverError, StartError, SubmitError};
pub(crate) use handle::WeakConsensus;
pub use handle::{Consensus, ConsensusOptions};
pub use leases::{LEASE_MAX, Leases, OUTPUT_BYTES_MAX};
pub use peers::{Alone, Asking, Peers};
pub(crate) use removal::{check_forget, check_leave};
pub use state_machine::Progress;
pub use status::{LedgerState, LedgerStatus};
pub use tasks::ConsensusTask;
pub use timing::Timing;

#[cfg(test)]
mod tests;
