//! The world around two validation queues: repositories, developers, a CI system for one queue, and workers for the other.
//!
//! It outlives the nodes, and records what really happened, so that the promise *green* need not trust the ledger. Each queue has its own
//! random numbers, and its parts misbehave only while the scenario's faults last. A scenario without queues has none of this.

mod ci_system;
mod deploy_job;
mod developer;
mod git_link;
mod git_server;
mod queue;
mod releaser;
mod worker;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_node::repositories::{RepositorySettings, RepositorySetup};
use plimsoll_node::validation::QueueSetup;

use self::ci_system::CiSystem;
pub(crate) use self::deploy_job::REPORTED_ENVIRONMENT;
pub(crate) use self::git_link::GitLink;
use self::git_server::GitServer;
pub(crate) use self::queue::SimulatedQueue;
pub(crate) use self::releaser::PULL_REQUESTS;
use crate::net::Weather;
use crate::plan::Plan;

/// The repository whose pull requests are released.
const RELEASED_REPOSITORY: &str = "acme/web";

/// How often each node fetches it.
const FETCH_EVERY: Duration = Duration::from_secs(2);

/// The queues of a run. Clones share them.
#[derive(Clone)]
pub(crate) struct Queues {
    with_ci: Arc<SimulatedQueue>,
    with_workers: Arc<SimulatedQueue>,
    /// By node. There are none in a scenario without releases.
    git_links: BTreeMap<u8, Arc<GitLink>>,
}

impl Queues {
    /// `None` if the scenario has no queues.
    pub(crate) fn of(plan: &Arc<Plan>, weather: &Weather) -> Option<Self> {
        let limits = plan.scenario.settings.queues?;
        let queue = |name, repository| Arc::new(SimulatedQueue::new(name, repository, limits, plan, weather));
        let (with_ci, with_workers) = (queue("ci/main", RELEASED_REPOSITORY), queue("workers/main", "acme/api"));
        let following = (1..=plan.scenario.nodes()).filter(|_| plan.scenario.has_releases());
        let git_links = following.map(|node| (node, Arc::new(GitLink::new(&with_ci)))).collect();
        Some(Self { with_ci, with_workers, git_links })
    }

    pub(crate) fn all(&self) -> [&SimulatedQueue; 2] {
        [&self.with_ci, &self.with_workers]
    }

    /// The queue whose commits are released.
    pub(crate) fn released(&self) -> &SimulatedQueue {
        &self.with_ci
    }

    /// Makes the git servers and the CI system. All nodes have to share the result of one call.
    pub(crate) fn setups(&self) -> Vec<QueueSetup> {
        let Self { with_ci, with_workers, .. } = self;
        let server = |queue| Arc::new(GitServer::new(queue));
        vec![
            QueueSetup::new(with_ci.settings(), server(with_ci), Some(Arc::new(CiSystem::new(with_ci)))),
            QueueSetup::new(with_workers.settings(), server(with_workers), None),
        ]
    }

    pub(crate) fn git_link(&self, node: u8) -> Option<&Arc<GitLink>> {
        self.git_links.get(&node)
    }

    /// The repository that a node follows, in a scenario with releases.
    pub(crate) fn repository_of(&self, node: u8) -> Option<RepositorySetup> {
        let link = Arc::clone(self.git_link(node)?);
        let mut settings = RepositorySettings::new(self.with_ci.settings().tenant);
        settings.name = Some(RELEASED_REPOSITORY.to_owned());
        settings.poll = Some(FETCH_EVERY);
        Some(RepositorySetup::new(settings, Some(link)))
    }

    /// Runs the developers and the workers. It never returns: builds go on while the judge waits.
    pub(crate) async fn run(self) {
        // Spare workers take over from silent ones, and would use a slot too many.
        let workers = (1..=self.with_workers.limits.slots + 2).map(|number| worker::run(&self.with_workers, number));
        tokio::join!(join_all(self.all().map(developer::run)), join_all(workers), releaser::run(&self.with_ci));
    }
}
