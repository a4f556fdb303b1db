//! A ledger of one node in memory, for tests in simulated time.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_cluster::clock::NodeClock;
use plimsoll_cluster::consensus::{Alone, Consensus, ConsensusOptions, ConsensusTask};
use plimsoll_domain::id::{NodeId, Region};
use plimsoll_store::engine::memory::Memory;
use plimsoll_store::ledger::{LedgerDisk, LedgerWriter};
use tokio::task::JoinSet;
use tokio::time::sleep;

pub(crate) const NODE: NodeId = NodeId::new(1);

const CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) fn alone() -> Alone {
    Alone { node: NODE, region: Region::parse("eu").unwrap() }
}

/// The options of a node that forms the ledger by itself. The writer of its disk joins `tasks`.
pub(crate) fn options(engine: Memory, clock: NodeClock, tasks: &mut JoinSet<()>) -> ConsensusOptions {
    let (disk, work) = LedgerDisk::new(LedgerWriter::open(Arc::new(engine)).unwrap());
    tasks.spawn(work.run_as_task(|| async {}));
    ConsensusOptions { node: NODE, disk, peers: Arc::new(alone()), clock, forms_alone: true, seed: 1 }
}

/// Leaves out heartbeats and check-quorum. A sole voter needs neither, and they would take most of the processor time of a simulated hour.
pub(crate) async fn start(options: ConsensusOptions, tasks: &mut JoinSet<()>) -> Consensus {
    let ledger = Consensus::start(options).await.unwrap();
    for task in ConsensusTask::ALL {
        match task {
            ConsensusTask::Leadership => {}
            ConsensusTask::Election => drop(tasks.spawn(win_the_election(ledger.clone()))),
            _ => drop(tasks.spawn(ledger.clone().run(task))),
        }
    }
    ledger
}

async fn win_the_election(ledger: Consensus) {
    let elected = async {
        while !ledger.leads() {
            sleep(CHECK_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        () = ledger.clone().run(ConsensusTask::Election) => {}
        () = elected => {}
    }
}
