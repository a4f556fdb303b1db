//! Polls the deployments of a repository.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_wire::http::v1::RepositoryState;
use tokio::time::Instant;

use super::listing::Listing;
use super::polling::{TopicError, since};
use super::recorder::{RecordError, Recorder};
use super::report::{Deployment, Outcome};
use super::standing::{Standing, standing};
use super::{github, gitlab};
use crate::forge_api::forge::Forge;
use crate::forge_api::options::ForgeOptions;
use crate::repositories::followed::{Followed, WAIT_MAX};

/// Every tenth poll also reads the own list of one environment.
const TURN_EVERY: usize = 10;

#[derive(Clone)]
pub(super) struct DeploymentsPoll {
    followed: Arc<Followed>,
    options: ForgeOptions,
    polled_at: Option<UnixNanos>,
    polls: usize,
    /// When the first poll has begun, and how many of its lists are recorded. It goes on there after it has met the rate limit.
    first_poll: Option<(UnixNanos, usize)>,
}

impl DeploymentsPoll {
    pub(super) fn new(followed: &Arc<Followed>, options: &ForgeOptions) -> Self {
        Self { followed: Arc::clone(followed), options: options.clone(), polled_at: None, polls: 0, first_poll: None }
    }

    pub(super) const fn awaits_git(&self) -> bool {
        self.polls == 0
    }

    pub(super) async fn poll(&mut self, listing: &mut Listing, recorder: &Recorder<'_>) -> Result<(), TopicError> {
        let Self { followed, options, .. } = &*self;
        let forge = listing.client.account.forge;
        if followed.status().state == RepositoryState::Reading {
            return Ok(());
        }
        let (began_at, mut lists_read) = self.first_poll.unwrap_or((recorder.ledger.now(), 0));
        let since = since(self.polled_at, began_at);
        let is_deployment = |record: &Deployment| matches!(standing(followed, options, record), Standing::Deployment);
        let (mut found, mut unread) = (Vec::new(), None);
        for environment in self.lists().into_iter().skip(lists_read) {
            let list = match forge {
                Forge::Github => github::deployments::list(listing, options, environment, since, is_deployment).await,
                Forge::Gitlab => gitlab::deployments::list(listing, environment, since).await,
                Forge::Gitea => Ok(Vec::new()),
            };
            match list {
                Ok(records) => found.extend(records),
                Err(error) => {
                    unread = Some(error);
                    break;
                }
            }
            lists_read += 1;
        }
        fetch_for(followed, options, &found, WAIT_MAX).await;
        found.sort_by_key(|deployment| (deployment.at, deployment.id.number));
        // The running deployments go first, so that no older one seems to run for a moment. Environments get the order of their oldest
        // deployments. Of the other records, only the newest can be an objection.
        let (deployed, others): (Vec<_>, Vec<_>) =
            found.iter().partition(|one| one.outcome == Outcome::Succeeded && is_deployment(one));
        let mut running: BTreeMap<_, _> = deployed.iter().map(|one| (&one.environment, *one)).collect();
        let running: Vec<_> = deployed.iter().filter_map(|one| running.remove(&one.environment)).collect();
        let mut outcome = Ok(());
        for record in running.into_iter().chain(others.into_iter().rev()).chain(deployed) {
            match recorder.deployment(followed, record, standing(followed, options, record)).await {
                // The other environments still count.
                Err(error @ (RecordError::Name | RecordError::BehindStampAhead(_))) => outcome = Err(error.into()),
                recorded => recorded?,
            }
        }
        if let Some(error) = unread {
            self.first_poll = (self.polls == 0).then_some((began_at, lists_read));
            return Err(error.into());
        }
        (self.polled_at, self.first_poll) = (Some(began_at), None);
        self.polls += 1;
        outcome
    }

    /// The environments whose lists this poll reads; `None` is the list of all.
    ///
    /// That list has all news, and costs one request however many environments there are. But previews can bury an old deployment in it. So
    /// the first poll reads the list of each plain name, and later these lists take turns. A single name needs only its own list,
    /// except at GitLab, whose filter would miss another spelling of it.
    fn lists(&self) -> Vec<Option<&str>> {
        let (patterns, names): (Vec<&str>, Vec<&str>) =
            self.options.deployments.iter().map(String::as_str).partition(|name| name.contains('*'));
        let is_one_enough = (names.len(), patterns.len()) == (1, 0) && self.options.account.forge != Forge::Gitlab;
        if self.polls == 0 || is_one_enough {
            return patterns.first().map(|_| None).into_iter().chain(names.into_iter().map(Some)).collect();
        }
        let turn = names.iter().cycle().nth(self.polls / TURN_EVERY).filter(|_| self.polls.is_multiple_of(TURN_EVERY));
        [None].into_iter().chain(turn.copied().map(Some)).collect()
    }
}

/// Waits for a fetch, if one of the records cannot be judged without it.
pub(super) async fn fetch_for(followed: &Followed, options: &ForgeOptions, records: &[Deployment], wait_max: Duration) {
    if records.iter().any(|record| matches!(standing(followed, options, record), Standing::AwaitsGit)) {
        followed.fetch_missing(Instant::now() + wait_max).await;
    }
}
