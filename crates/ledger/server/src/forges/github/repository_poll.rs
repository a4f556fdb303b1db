//! Polls the pull requests of one of `github_repositories`.
//!
//! One list has all pull requests, the latest change first, and costs no rate limit while nothing has changed. So a repository with
//! thousands of open pull requests costs as much as one with a single one. If a directive names a pull request that the list has not shown,
//! it is fetched individually.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use http::HeaderValue;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{News, PullRequestState};

use super::pulls::{CHANGES, Listed};
use super::repository::{Repository, by_repository};
use crate::forge_api::poll_error::PollError;
use crate::forges::listing::Listing;
use crate::forges::polling::{RECENT_PAST, TopicError, before};
use crate::forges::recorder::{RecordError, Recorder};

/// The most pages of one poll: 10,000 changes.
const PAGES_MAX: usize = 100;

/// What the first poll has to find.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// The states of the pull requests that directives name.
    Directives,
    /// Those states, and the merge commits of all recent pull requests.
    AllMerges,
}

/// The results of earlier polls of a repository.
#[derive(Clone)]
pub(crate) struct RepositoryPoll {
    pub(crate) repository: Repository,
    /// Whether the configuration names the repository, and not only its owner.
    pub(crate) is_configured: bool,
    /// The prefix of the URLs of pull requests.
    web: String,
    scope: Scope,
    /// The entity tag of the first page, once all changes up to it are recorded.
    tag: Option<HeaderValue>,
    /// The time of the latest recorded change.
    seen: Option<UnixNanos>,
    /// The open pull requests of the ledger that GitHub has shown as open, or does not have. The list will show any change of them.
    confirmed: BTreeSet<u64>,
    /// Whether the log has told that another repository has taken this one's name.
    has_warned: bool,
}

impl RepositoryPoll {
    pub(super) const fn new(repository: Repository, web: String, scope: Scope, is_configured: bool) -> Self {
        Self {
            repository,
            is_configured,
            web,
            scope,
            tag: None,
            seen: None,
            confirmed: BTreeSet::new(),
            has_warned: false,
        }
    }

    pub(in crate::forges) async fn poll(
        &mut self,
        listing: &mut Listing,
        recorder: &Recorder<'_>,
    ) -> Result<(), TopicError> {
        let prefix = format!("{}{}/", self.web, self.repository);
        let open = recorder.open_pull_requests(&prefix).await.map_err(RecordError::Read)?;
        // The open pull requests of the ledger that this poll has not shown yet.
        let mut unseen = by_repository(&self.web, &open).remove(&self.repository).unwrap_or_default();
        self.confirmed.retain(|number| unseen.contains(number));

        let changes = self.read_changes(listing, recorder, &mut unseen).await;
        if matches!(changes, Err(TopicError::Forge(PollError::Absent(_) | PollError::Rejected(_)))) {
            // Another repository may have the configured name by now.
            listing.forget_rename();
        }
        changes?;

        for number in &unseen - &self.confirmed {
            match listing.fetch(&format!("/pulls/{number}"), None).await {
                Ok(Some(page)) => self.record(recorder, &[page.content], &mut unseen).await?,
                // The repository exists, but the pull request does not: its URL was mistyped.
                Ok(None) | Err(PollError::Absent(_) | PollError::Rejected(_)) => _ = self.confirmed.insert(number),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    async fn read_changes(
        &mut self,
        listing: &mut Listing,
        recorder: &Recorder<'_>,
        unseen: &mut BTreeSet<u64>,
    ) -> Result<(), TopicError> {
        let Some(mut page) = listing.fetch::<Vec<Listed>>(CHANGES, self.tag.as_ref()).await? else { return Ok(()) };
        let tag = page.tag.take();
        let latest = page.content.first().and_then(Listed::updated_at);
        let since = self.seen.unwrap_or_else(|| before(recorder.ledger.now(), RECENT_PAST));
        for pages in 1.. {
            self.record(recorder, &page.content, unseen).await?;
            let is_old = page.content.last().and_then(Listed::updated_at).is_none_or(|oldest| oldest < since);
            // The next page may show none of the missing pull requests. So the first poll stops paging once fetching them individually
            // takes no more requests than the pages have taken.
            let has_enough = self.seen.is_none() && self.scope == Scope::Directives && unseen.len() <= pages;
            let Some(next) = page.next.filter(|_| !is_old && !has_enough) else { break };
            if pages == PAGES_MAX {
                // The unread pages may have changes of any pull request.
                self.confirmed.retain(|number| !unseen.contains(number));
                break;
            }
            let Some(next) = listing.fetch(&next, None).await? else { break };
            page = next;
        }
        self.seen = latest.or(self.seen);
        self.tag = tag;
        Ok(())
    }

    /// Records a whole page at once, so that its reports share entries of the ledger's log.
    async fn record(
        &mut self,
        recorder: &Recorder<'_>,
        page: &[Listed],
        unseen: &mut BTreeSet<u64>,
    ) -> Result<(), RecordError> {
        // Directives keep their URLs when a repository is renamed, so GitHub's own URLs are not used.
        let reports =
            page.iter().filter_map(|listed| listed.report_as(self.repository.pull_request(&self.web, listed.number)?));
        let reports: Vec<_> = reports.collect();
        let news = try_join_all(reports.iter().map(|report| recorder.pull_request(report))).await?;
        if news.contains(&News::OtherRepository) && !self.has_warned {
            tracing::warn!(
                tenant = %recorder.tenant, repository = %self.repository,
                "another repository has this name now: pull requests of the former one are not polled"
            );
            self.has_warned = true;
        }
        for listed in page {
            let is_open_in_ledger = unseen.remove(&listed.number);
            if listed.state() != PullRequestState::Open {
                // If the ledger has it as open at the next poll, a client has reported it wrongly, and it is fetched again.
                self.confirmed.remove(&listed.number);
            } else if is_open_in_ledger {
                self.confirmed.insert(listed.number);
            }
        }
        Ok(())
    }
}
