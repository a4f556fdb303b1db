//! The tasks of a ledger of one node, for tests in simulated time.

use std::time::Duration;

use plimsoll_cluster::consensus::{Consensus, ConsensusTask};
use tokio::task::JoinSet;
use tokio::time::sleep;

const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Leaves out heartbeats and check-quorum. A sole voter needs neither, and they would take most of the processor time of a simulated hour.
pub(crate) fn spawn_tasks(ledger: &Consensus, tasks: &mut JoinSet<()>) {
    for task in ConsensusTask::ALL {
        match task {
            ConsensusTask::Leadership => {}
            ConsensusTask::Election => drop(tasks.spawn(win_the_election(ledger.clone()))),
            _ => drop(tasks.spawn(ledger.clone().run(task))),
        }
    }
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
