//! Polls the pull requests of a connected repository.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::CommitId;
use tokio::time::Instant;

use super::listing::Listing;
use super::polling::{TopicError, since};
use super::recorder::{RecordError, Recorder};
use super::report::PullRequest;
use super::{gitea, github, gitlab};
use crate::forge_api::forge::Forge;
use crate::repositories::followed::{Followed, WAIT_MAX};

/// This many merges share an entry of the ledger's log.
const MERGES_AT_ONCE: usize = 100;

/// GitLab rebases as it merges. A commit that is older than this has the title by chance.
const REBASED_WITHIN: Duration = Duration::from_secs(86_400);

#[derive(Clone)]
pub(super) struct MergesPoll {
    followed: Arc<Followed>,
    polled_at: Option<UnixNanos>,
}

impl MergesPoll {
    pub(super) fn new(followed: &Arc<Followed>) -> Self {
        Self { followed: Arc::clone(followed), polled_at: None }
    }

    pub(super) async fn poll(&mut self, listing: &mut Listing, recorder: &Recorder<'_>) -> Result<(), TopicError> {
        let now = recorder.ledger.now();
        let since = since(self.polled_at, now);
        let mut found = match listing.client.account.forge {
            Forge::Github => github::pulls::list(listing, since).await?,
            Forge::Gitlab => gitlab::merge_requests::list(listing, since).await?,
            Forge::Gitea => gitea::pulls::list(listing, since).await?,
        };
        if found.iter().any(|one| one.may_be_rebased && one.updated_at >= since) {
            self.followed.view(Instant::now() + WAIT_MAX).await.map_err(RecordError::Read)?;
        }
        for pull_request in found.iter_mut().filter(|one| one.may_be_rebased) {
            pull_request.merge_commit = self.landed(listing, recorder, pull_request).await?;
        }
        found.sort_by_key(|pull_request| pull_request.updated_at);
        for batch in found.chunks(MERGES_AT_ONCE) {
            try_join_all(batch.iter().map(|pull_request| recorder.pull_request(pull_request))).await?;
        }
        // A merge that waits for git is read again by the next poll.
        let waiting = found.iter().find(|one| one.may_be_rebased && one.merge_commit.is_none());
        self.polled_at = Some(waiting.map_or(now, |oldest| oldest.updated_at));
        Ok(())
    }

    /// The commit that a fast-forward has put on its branch: the head of the merge request, or the copy that GitLab has rebased while it
    /// merged. The API names only the head. `None` until git has been fetched since the merge.
    async fn landed(
        &self,
        listing: &mut Listing,
        recorder: &Recorder<'_>,
        pull_request: &PullRequest,
    ) -> Result<Option<CommitId>, TopicError> {
        let PullRequest { url, merge_commit: Some(head), description: Some(merge), .. } = pull_request else {
            return Ok(pull_request.merge_commit.clone());
        };
        let is_fetched = self.followed.is_fetched_after(merge.merged_at);
        let history = self.followed.history();
        let base = merge.base.as_ref().map(|base| base.as_str()).or(history.default_branch());
        let branch = base.and_then(|base| history.branches().get(base).copied());
        let is_on_branch = |commit: &CommitId| {
            history
                .find(commit.as_str())
                .zip(branch)
                .is_some_and(|(commit, branch)| history.is_ancestor(commit, branch))
        };
        let known = recorder.ledger.ledger().merge_commit(recorder.tenant, url).map_err(RecordError::Read)?;
        let known = known.map(|known| known.commit);
        if let Some(landed) = known.iter().chain([head]).find(|commit| is_on_branch(commit)) {
            return Ok(Some(landed.clone()));
        }
        let mut copy = None;
        if let Some(branch) = branch {
            copy = match gitlab::merge_requests::commit(listing, head).await? {
                Some(commit) => history.rebased_copy(branch, &commit.title, Some(&commit.authorship)),
                // An older commit may have the title too, and seem to be the only one until the copy is fetched.
                None => merge
                    .title
                    .as_ref()
                    .filter(|_| is_fetched)
                    .and_then(|title| history.rebased_copy(branch, title.as_str(), None))
                    .filter(|copy| merge.merged_at.since(history.committed_at(*copy)) <= REBASED_WITHIN),
            };
        }
        if copy.is_none() && !is_fetched && self.followed.can_be_fetched() {
            self.followed.fetch_soon();
            return Ok(None);
        }
        Ok(copy.map(|copy| history.id(copy)).or(known).or_else(|| Some(head.clone())))
    }
}
