//! Polls the deployments of a repository, and tells which of a forge's records are deployments.
//!
//! GitHub makes a record for every job that names an environment, also for a job that only needs its secrets. A record that may be either
//! changes no environment. It becomes an objection, which answers show as a doubt.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::history::{has_version, matches_pattern};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::RepositoryState;
use tokio::time::Instant;

use super::listing::Listing;
use super::polling::{TopicError, since};
use super::recorder::{RecordError, Recorder};
use super::report::{Deployment, Maker, Outcome};
use super::{github, gitlab};
use crate::forge_api::forge::Forge;
use crate::forge_api::options::ForgeOptions;
use crate::repositories::followed::{Followed, WAIT_MAX};

/// Every tenth poll also reads the own list of one environment.
const TURN_EVERY: usize = 10;

/// A run that these events start has the head of the default branch as its commit, or a commit that is not merged yet. It mostly tests or
/// plans.
const EVENTS_OF_OTHER_JOBS: [&str; 4] = ["schedule", "pull_request_target", "issue_comment", "merge_group"];

/// The first word in the name of a branch that teams release from: `release/1.2`, `7-1-stable`, `REL_16_STABLE`.
const RELEASE_WORDS: [&str; 8] = ["release", "releases", "rel", "stable", "maint", "maintenance", "develop", "lts"];

/// What a forge's record is.
pub(super) enum Standing {
    Deployment,
    /// It may be a deployment. The text says what it is.
    Unclear(String),
    /// `deployed_by` names other workflows and tasks.
    Other,
    /// Git has not been fetched since the record was made.
    AwaitsGit,
}

impl Standing {
    pub(super) fn off_the_branches(record: &Deployment) -> Self {
        Self::Unclear(format!("a job may have deployed {} since, which is on no shown branch", record.commit.short()))
    }
}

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
        if forge == Forge::Github && followed.status().state == RepositoryState::Reading {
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
            self.first_poll = Some((began_at, lists_read)).filter(|_| self.polls == 0);
            return Err(error.into());
        }
        (self.polled_at, self.first_poll) = (Some(began_at), None);
        self.polls += 1;
        outcome
    }

    /// The environments whose lists this poll reads; `None` is the list of all.
    ///
    /// That list has all news, and costs one request however many environments there are. But previews can bury an old deployment in it. So
    /// the first poll reads the list of each plain name, and later these lists take turns.
    fn lists(&self) -> Vec<Option<&str>> {
        let (patterns, names): (Vec<&str>, Vec<&str>) =
            self.options.deployments.iter().map(String::as_str).partition(|name| name.contains('*'));
        if self.polls == 0 || (names.len(), patterns.len()) == (1, 0) {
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

pub(super) fn standing(followed: &Followed, options: &ForgeOptions, record: &Deployment) -> Standing {
    let Some(Maker { task, workflow }) = &record.maker else { return Standing::Deployment };
    if !options.deployed_by.is_empty() {
        let file = workflow.as_ref().and_then(|workflow| workflow.file.as_ref());
        let is_named = options.deployed_by.iter().any(|name| name == task || Some(name) == file);
        return if is_named { Standing::Deployment } else { Standing::Other };
    }
    let commit = record.commit.short();
    if task != "deploy" {
        return Standing::Unclear(format!("the task {task} may have deployed {commit} since"));
    }
    if let Some(workflow) = workflow.as_ref().filter(|workflow| EVENTS_OF_OTHER_JOBS.contains(&&*workflow.event)) {
        return Standing::Unclear(format!("a job for the event {} may have deployed {commit} since", workflow.event));
    }
    let is_fetched = followed.is_fetched_after(record.at);
    let history = followed.history();
    let vertex = history.find(record.commit.as_str());
    let is_for_pull_request = workflow.as_ref().is_some_and(|workflow| workflow.event == "pull_request");
    let is_deployed = |branch: &str| {
        let is_shown = followed.settings.branches.iter().any(|pattern| matches_pattern(pattern, branch));
        history.default_branch() == Some(branch)
            || branch.eq_ignore_ascii_case(&record.environment)
            || (!is_for_pull_request && (is_shown || is_named_for_releases(branch)))
    };
    // Only first parents count: the head of a pull request was never deployable, also after its merge.
    let is_deployable = vertex.is_some_and(|vertex| {
        let mut deployed = history.branches().iter().filter(|(name, _)| is_deployed(name));
        history.is_tagged(vertex) || deployed.any(|(_, head)| history.distance(vertex, *head).is_some())
    });
    // Without any history nothing speaks against the record, and answers say that git cannot be read.
    let is_without_git = !followed.can_be_fetched() && history.branches().is_empty();
    if is_deployable || is_without_git {
        Standing::Deployment
    } else if is_fetched || !followed.can_be_fetched() {
        Standing::off_the_branches(record)
    } else {
        Standing::AwaitsGit
    }
}

/// `release/1.2` and `v1.2.x` are, and `fix-search-results` and `bump-serde-1.0.2` are not.
fn is_named_for_releases(branch: &str) -> bool {
    let branch = branch.to_ascii_lowercase();
    let mut words =
        branch.split(|letter: char| !letter.is_alphabetic()).filter(|word| !matches!(*word, "" | "v" | "x"));
    match words.next() {
        Some(first) => RELEASE_WORDS.contains(&first),
        None => has_version(&branch) || branch.ends_with('x'),
    }
}

#[cfg(test)]
mod tests {
    use super::is_named_for_releases;

    #[test]
    fn a_word_or_a_version_within_the_name_of_a_topic_makes_no_release_branch() {
        for branch in ["release/1.2", "release-2", "7-1-stable", "REL_16_STABLE", "v1.2.x", "2.x", "3.14", "develop"] {
            assert!(is_named_for_releases(branch), "{branch}");
        }
        for branch in ["fix-search-results", "developer-docs", "unstable-test", "bump-serde-1.0.2", "1234", "12-fix"] {
            assert!(!is_named_for_releases(branch), "{branch}");
        }
    }
}
