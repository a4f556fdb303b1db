//! The parts of a poll. Each chooses what to ask the forge, and records the answers in an order that never shows the past as the present.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::checks::ChecksPoll;
use super::deployments::DeploymentsPoll;
use super::github::GithubOptions;
use super::github::repository_poll::RepositoryPoll;
use super::listing::Listing;
use super::merges::MergesPoll;
use super::polling::TopicError;
use super::recorder::Recorder;
use crate::forge_api::options::ForgeOptions;
use crate::forge_api::poll_error::PollError;
use crate::repositories::followed::Followed;

/// The pause for a listed repository that the token cannot see, or that is gone. A directive may name any repository.
const ABSENT_PAUSE: Duration = Duration::from_secs(3_600);

/// The pause for a listed repository while the ledger accepts no reports.
const UNRECORDED_PAUSE: Duration = Duration::from_secs(5);

/// A part of a poll that succeeds or fails by itself: a token may have the permission for only some.
#[derive(Clone)]
pub(super) enum Topic {
    /// The pull requests of one of `github_repositories`. The other topics are those of a connected repository.
    Listed(RepositoryPoll),
    PullRequests(MergesPoll),
    Checks(ChecksPoll),
    Deployments(DeploymentsPoll),
}

impl Topic {
    /// The topics of a connected repository.
    pub(super) fn of_connected(followed: &Arc<Followed>, options: &ForgeOptions, github: &GithubOptions) -> Vec<Self> {
        let mut topics = Vec::new();
        if !github.covers(&followed.settings.tenant, options) {
            topics.push(Self::PullRequests(MergesPoll::new(followed)));
        }
        if !options.deployments.is_empty() {
            topics.push(Self::Deployments(DeploymentsPoll::new(followed, options)));
        }
        let queues = followed.queues.iter().filter(|queue| !queue.settings.checks.is_empty());
        topics.extend(queues.map(|queue| Self::Checks(ChecksPoll::new(queue))));
        topics
    }

    /// Whether polling is waiting for the first fetch from git.
    pub(super) const fn awaits_git(&self) -> bool {
        match self {
            Self::Checks(checks) => checks.awaits_git(),
            Self::Deployments(deployments) => deployments.awaits_git(),
            Self::Listed(_) | Self::PullRequests(_) => false,
        }
    }

    pub(super) async fn poll(&mut self, listing: &mut Listing, recorder: &Recorder<'_>) -> Result<(), TopicError> {
        listing.evict_unused_pages();
        // A connected repository follows its name, as git does. Directives mean the repository that once had the name.
        if !matches!(self, Self::Listed(_)) {
            listing.forget_rename();
        }
        match self {
            Self::Listed(repository) => repository.poll(listing, recorder).await,
            Self::PullRequests(merges) => merges.poll(listing, recorder).await,
            Self::Checks(checks) => checks.poll(listing, recorder).await,
            Self::Deployments(deployments) => deployments.poll(listing, recorder).await,
        }
    }

    /// The time until the next poll after an error.
    pub(super) fn pause_after(&self, error: &TopicError, back_off: Duration, interval: Duration) -> Duration {
        match (self, error) {
            (Self::Listed(_), TopicError::Forge(PollError::Absent(_) | PollError::Rejected(_))) => ABSENT_PAUSE,
            (Self::Listed(_), TopicError::Record(_)) => UNRECORDED_PAUSE,
            (Self::Listed(_), TopicError::Forge(_)) => back_off,
            _ => back_off.max(interval),
        }
    }
}

impl fmt::Display for Topic {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Listed(poll) => write!(formatter, "pull requests of {}", poll.repository),
            Self::PullRequests(_) => formatter.write_str("pull requests"),
            Self::Checks(_) => formatter.write_str("checks"),
            Self::Deployments(_) => formatter.write_str("deployments"),
        }
    }
}
