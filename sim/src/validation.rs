//! The world around two validation queues: repositories, developers, a CI system for one queue, and workers for the other.
//!
//! It outlives the nodes, and records what really happened, so that the promise *green* need not trust the ledger. Each queue has its own
//! random numbers, and its parts misbehave only while the scenario's faults last. A scenario without queues has none of this.

mod ci_system;
mod developer;
mod git_server;
mod queue;
mod releaser;
mod worker;

use std::sync::Arc;

use futures_util::future::join_all;
use plimsoll_node::validation::QueueSetup;

use self::ci_system::CiSystem;
use self::git_server::GitServer;
pub(crate) use self::queue::SimulatedQueue;
pub(crate) use self::releaser::PULL_REQUESTS;
use crate::net::Weather;
use crate::plan::Plan;

/// The queues of a run. Clones share them.
#[derive(Clone)]
pub(crate) struct Queues {
    with_ci: Arc<SimulatedQueue>,
    with_workers: Arc<SimulatedQueue>,
}

impl Queues {
    /// `None` if the scenario has no queues.
    pub(crate) fn of(plan: &Arc<Plan>, weather: &Weather) -> Option<Self> {
        let limits = plan.scenario.queue_limits()?;
        let queue = |name, repository| Arc::new(SimulatedQueue::new(name, repository, limits, plan, weather));
        Some(Self { with_ci: queue("ci/main", "acme/web"), with_workers: queue("workers/main", "acme/api") })
    }

    pub(crate) fn all(&self) -> [&SimulatedQueue; 2] {
        [&self.with_ci, &self.with_workers]
    }

    /// Makes the git servers and the CI system. All nodes have to share the result of one call.
    pub(crate) fn setups(&self) -> Vec<QueueSetup> {
        let Self { with_ci, with_workers } = self;
        let server = |queue| Arc::new(GitServer::new(queue));
        vec![
            QueueSetup::new(with_ci.settings(), server(with_ci), Some(Arc::new(CiSystem::new(with_ci)))),
            QueueSetup::new(with_workers.settings(), server(with_workers), None),
        ]
    }

    /// Runs the developers and the workers. It never returns: builds go on while the judge waits.
    pub(crate) async fn run(self) {
        // Spare workers take over from silent ones, and would use a slot too many.
        let workers = (1..=self.with_workers.limits.slots + 2).map(|number| worker::run(&self.with_workers, number));
        tokio::join!(join_all(self.all().map(developer::run)), join_all(workers), releaser::run(&self.with_ci));
    }
}
