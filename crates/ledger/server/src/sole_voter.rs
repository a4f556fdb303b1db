//! A ledger of one node in memory, for tests in simulated time.

use std::sync::Arc;

use plimsoll_cluster::clock::NodeClock;
use plimsoll_domain::id::{NodeId, Region};
use plimsoll_ledger_cluster::consensus::{Alone, Consensus, ConsensusOptions, ConsensusTask};
use plimsoll_ledger_storage::{LedgerDisk, LedgerWriter};
use plimsoll_storage::engine::memory::Memory;
use tokio::task::JoinSet;

pub(crate) const NODE: NodeId = NodeId::new(1);

pub(crate) fn alone() -> Alone {
    Alone { node: NODE, region: Region::parse("eu").unwrap() }
}

/// The options of a node that forms the ledger by itself. The writer of its disk joins `tasks`.
pub(crate) fn options(engine: Memory, clock: NodeClock, tasks: &mut JoinSet<()>) -> ConsensusOptions {
    let (disk, work) = LedgerDisk::new(LedgerWriter::open(Arc::new(engine)).unwrap());
    tasks.spawn(work.run_as_task(|| async {}));
    ConsensusOptions {
        node: NODE,
        disk,
        peers: Arc::new(alone()),
        clock,
        forms_alone: true,
        voter_replacement: Default::default(),
        seed: 1,
    }
}

/// Starts the ledger. Its tasks join `tasks`.
pub(crate) async fn start(options: ConsensusOptions, tasks: &mut JoinSet<()>) -> Consensus {
    let ledger = Consensus::start(options).await.unwrap();
    for task in ConsensusTask::ALL {
        tasks.spawn(ledger.clone().run(task));
    }
    ledger
}
