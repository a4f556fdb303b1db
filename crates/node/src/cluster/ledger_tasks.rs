//! A node's part in the ledger, and the writer of its copy: a thread, or a task, where time is simulated.

use std::sync::Arc;
use std::{io, thread};

use plimsoll_cluster::clock::NodeClock;
use plimsoll_cluster::cluster::{Cluster, VoterReplacement};
use plimsoll_domain::id::{LedgerId, NodeId, Region, SeatId};
use plimsoll_ledger_cluster::consensus::{self, Alone, Consensus, ConsensusOptions, ConsensusTask};
use plimsoll_ledger_cluster::ledger_member::LedgerMember;
use plimsoll_ledger_storage::{LedgerDisk, LedgerError, LedgerWriter};
use plimsoll_server::tasks::health::LEDGER;
use plimsoll_server::tasks::supervisor::Supervisor;
use thiserror::Error;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use crate::platform::{LedgerStorage, Platform, Writing};

/// The Raft server and the writer of the ledger. They end when the last handle to the ledger is dropped.
#[derive(Debug)]
pub(crate) struct LedgerTasks {
    consensus: Consensus,
    /// Closed when the writer is done.
    written: oneshot::Receiver<()>,
    _tasks: JoinSet<()>,
}

/// The node cannot take part in the ledger.
#[derive(Debug, Error)]
enum StartError {
    #[error(transparent)]
    Copy(#[from] LedgerError),
    #[error(transparent)]
    Consensus(#[from] consensus::StartError),
    #[error("cannot start a thread: {0}")]
    Thread(#[from] io::Error),
}

/// The nodes that share the ledger.
pub(crate) enum Peers<'a> {
    /// The members of its cluster.
    Members(&'a Cluster, &'a LedgerMember),
    /// No other node.
    Alone {
        node: NodeId,
        region: Region,
        /// Whether its data belongs to a cluster although it runs alone: then it forms no ledger.
        lacks_peer_port: bool,
        /// Stamps events.
        clock: NodeClock,
    },
}

impl Peers<'_> {
    pub(crate) fn alone(node: NodeId, region: &Region, clock: &NodeClock, lacks_peer_port: bool) -> Self {
        Self::Alone { node, region: region.clone(), lacks_peer_port, clock: clock.clone() }
    }
}

/// Starts a node's part in the ledger, over an engine of its own. Where there is none, or it cannot be used, the node does all else.
pub(crate) async fn start(
    platform: &mut Platform,
    peers: Peers<'_>,
    supervisor: &mut Supervisor,
    seed: u64,
) -> Option<(Consensus, LedgerTasks)> {
    let Some(storage) = platform.ledger.take() else {
        if let Peers::Members(_, member) = peers {
            member.run_without_ledger();
        }
        return None;
    };
    let started = try_to_start(storage, platform, peers, seed).await;
    let tasks =
        started.inspect_err(|error| tracing::error!(%error, "this node cannot take part in the ledger")).ok()?;
    for task in ConsensusTask::ALL {
        supervisor.spawn(LEDGER, tasks.consensus.clone(), move |consensus| consensus.run(task));
    }
    Some((tasks.consensus.clone(), tasks))
}

async fn try_to_start(
    storage: LedgerStorage,
    platform: &Platform,
    peers: Peers<'_>,
    seed: u64,
) -> Result<LedgerTasks, StartError> {
    let LedgerStorage { engine, log_kept } = storage;
    let mut writer = LedgerWriter::open(engine)?;
    if platform.is_restored {
        let former = writer.ledger().seat()?;
        writer.renew_seat(SeatId::new(!seed), LedgerId::new(seed.rotate_left(32)))?;
        if let (Some(former), Some(present)) = (former, writer.ledger().seat()?) {
            let message = "a backup was restored, so this node rejoins the ledger as a new member: start it without --restored from now on";
            tracing::warn!(former = %former.ledger, ledger = %present.ledger, "{message}");
        }
    }
    let (disk, work) = LedgerDisk::with_room(writer, Arc::clone(&platform.free_bytes));
    let disk = disk.keeping(log_kept);
    let (done, written) = oneshot::channel::<()>();
    let mut tasks = JoinSet::new();
    match platform.writing.clone() {
        Writing::Threads => {
            let run = move || {
                work.run();
                drop(done);
            };
            thread::Builder::new().name("plimsoll-ledger".to_owned()).spawn(run)?;
        }
        Writing::Tasks(sync) => {
            tasks.spawn(async move {
                work.run_as_task(|| sync()).await;
                drop(done);
            });
        }
    }
    let consensus = match peers {
        Peers::Members(cluster, member) => member.start(cluster.for_ledger(), disk, seed).await?,
        Peers::Alone { node, region, lacks_peer_port, clock } => {
            let peers = Arc::new(Alone { node, region });
            let options = ConsensusOptions {
                node,
                disk,
                peers,
                clock,
                forms_alone: !lacks_peer_port,
                voter_replacement: VoterReplacement::Never,
                seed,
            };
            Consensus::start(options).await?
        }
    };
    Ok(LedgerTasks { consensus, written, _tasks: tasks })
}

impl LedgerTasks {
    /// Stops the Raft server. Returns a future that waits for the writer, which ends when the last handle to the ledger is dropped.
    pub(crate) async fn stop(self) -> impl Future<Output = ()> {
        let Self { consensus, written, _tasks: tasks } = self;
        consensus.stop().await;
        async move {
            // The channel is closed, and never sent to.
            drop(written.await);
            drop(tasks);
        }
    }
}
