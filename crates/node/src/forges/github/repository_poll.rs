//! Polls one repository for pull requests whose state has changed.
//!
//! One list has all of them, the latest change first, and costs no rate limit while nothing has changed. So a repository with thousands of
//! open pull requests costs as much as one with a single one. Pull requests that the first poll does not find in the list are fetched one
//! by one, and so are unchanged ones that a directive names later.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::try_join_all;
use http::{HeaderValue, header};
use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::directives::{News, PullRequestState, PullRequestUrl, Report};
use plimsoll_domain::timestamp::UnixNanos;
use serde::de::DeserializeOwned;

use super::pulls::{CHANGES, Listed};
use super::records::{NotTaken, Records};
use super::repository::Repository;
use crate::forge_api::link_header;
use crate::forge_api::rate_limited::{Found, PollError, RateLimitedClient};
use crate::http::remote_server::Answer;

/// Pull requests that have not changed for this long are fetched one by one.
const LISTED_FOR: Duration = Duration::from_secs(30 * 86_400);

/// The most pages that are read at a time: 10,000 changes.
const PAGES_MAX: usize = 100;

/// A repository that was renamed twice is still found at once.
const MOVES_MAX: usize = 3;

/// Reports changes of a tenant's pull requests to the ledger.
pub(super) struct Reporter<'a, Store> {
    pub(super) records: &'a Store,
    pub(super) tenant: &'a TenantId,
    /// What the addresses of pull requests begin with.
    pub(super) web: &'a str,
}

impl<Store: Records> Reporter<'_, Store> {
    /// Reports a pull request if it differs from the ledger, and the merge commit of any. Returns how its state differs.
    async fn report(&self, repository: &Repository, listed: &Listed) -> Result<News, PollError> {
        let Some(url) = repository.pull_request(self.web, listed.number) else { return Ok(News::Nothing) };
        let news = self.report_state(url.clone(), listed).await?;
        if let Some(commit) = listed.merge_commit().filter(|_| news != News::OtherRepository) {
            self.records.report_merge(self.tenant, url, commit).await.map_err(|NotTaken| PollError::NotTaken)?;
        }
        Ok(news)
    }

    async fn report_state(&self, url: PullRequestUrl, listed: &Listed) -> Result<News, PollError> {
        let Some(known) = self.records.pull_request(self.tenant, &url) else { return Ok(News::Nothing) };
        let updated_at = UnixNanos::from_rfc3339(&listed.updated_at);
        let report = Report { url, state: listed.state(), updated_at, repository: listed.repository() };
        let news = known.news(&report);
        let is_wanted = match news {
            News::State => true,
            // A webhook may come late that is older than this.
            News::Seen => known.is_named(),
            News::Nothing | News::Merged | News::OtherRepository => false,
        };
        if !is_wanted {
            return Ok(news);
        }
        tracing::debug!(tenant = %self.tenant, url = %report.url, known = %known.state, state = %report.state, "GitHub reports the state of a pull request");
        self.records.report(self.tenant, report, news).await.map_err(|NotTaken| PollError::NotTaken)?;
        Ok(news)
    }
}

/// The results of earlier polls of a repository.
#[derive(Debug)]
pub(super) struct RepositoryPoll {
    repository: Repository,
    /// Its path, where GitHub has given another one.
    moved_to: Option<String>,
    /// The entity tag of the first page of changes.
    tag: Option<HeaderValue>,
    /// The latest change that was seen; `None` before the first time.
    seen: Option<String>,
    /// The pull requests whose state is known as of then, among those that are open in the ledger.
    known: BTreeSet<u64>,
    /// Those that were merged or closed. If one is open in the ledger after that, a client has reported it wrongly.
    over: BTreeSet<u64>,
    /// Whether GitHub was seen to tell of another repository than the ledger has under this name.
    is_of_other: bool,
    /// Whether the merge commits of all its pull requests are wanted.
    has_queue: bool,
}

impl RepositoryPoll {
    pub(super) const fn new(repository: Repository, has_queue: bool) -> Self {
        Self {
            repository,
            moved_to: None,
            tag: None,
            seen: None,
            known: BTreeSet::new(),
            over: BTreeSet::new(),
            is_of_other: false,
            has_queue,
        }
    }

    /// Polls for changes, and reports them. `open` are the pull requests that are open in the ledger.
    pub(super) async fn ask<Store: Records>(
        &mut self,
        client: &mut RateLimitedClient,
        reporter: &Reporter<'_, Store>,
        open: &BTreeSet<u64>,
    ) -> Result<(), PollError> {
        self.known = &(&self.known & open) - &std::mem::take(&mut self.over);
        let changes = self.ask_for_changes(client, reporter, open).await;
        if matches!(changes, Err(PollError::Absent | PollError::Rejected(_))) {
            // Another one may have its name by now.
            self.moved_to = None;
        }
        changes?;
        self.ask_one_by_one(client, reporter, open).await
    }

    async fn ask_for_changes<Store: Records>(
        &mut self,
        client: &mut RateLimitedClient,
        reporter: &Reporter<'_, Store>,
        open: &BTreeSet<u64>,
    ) -> Result<(), PollError> {
        let tag = self.tag.clone();
        let Some(mut answer) = self.get(client, CHANGES, tag.as_ref()).await? else { return Ok(()) };
        let tag = answer.headers.get(header::ETAG).cloned();
        let since = self.seen.clone().unwrap_or_else(|| client.time_before(LISTED_FOR));
        let (mut latest, mut shown, mut pages) = (None, BTreeSet::new(), 1);
        loop {
            let page: Vec<Listed> = read(&answer)?;
            self.report(reporter, &page).await?;
            shown.extend(page.iter().map(|listed| listed.number));
            latest = latest.or_else(|| page.first().map(|first| first.updated_at.clone()));
            if page.last().is_none_or(|last| last.updated_at < since) {
                break;
            }
            // The first time, a page that may show none of them is dearer than to ask for each.
            if self.seen.is_none() && !self.has_queue && open.difference(&shown).count() <= pages {
                break;
            }
            if pages == PAGES_MAX {
                self.known.clear();
                break;
            }
            let Some(page) = link_header::next_query(&answer.headers) else { break };
            let Some(next) = self.get(client, &format!("/pulls?{page}"), None).await? else { break };
            answer = next;
            pages += 1;
        }
        self.known.extend(shown.intersection(open));
        self.seen = latest.or_else(|| self.seen.take());
        self.tag = tag;
        Ok(())
    }

    /// Asks for those that no list has shown, as far as there are requests to spare.
    async fn ask_one_by_one<Store: Records>(
        &mut self,
        client: &mut RateLimitedClient,
        reporter: &Reporter<'_, Store>,
        open: &BTreeSet<u64>,
    ) -> Result<(), PollError> {
        let unknown: Vec<u64> = open.difference(&self.known).copied().collect();
        for number in unknown {
            if !client.has_plenty() {
                break;
            }
            match self.get(client, &format!("/pulls/{number}"), None).await {
                Ok(Some(answer)) => self.report(reporter, &[read(&answer)?]).await?,
                // The repository exists, but the pull request does not: its URL was mistyped.
                Ok(None) | Err(PollError::Absent | PollError::Rejected(_)) => {}
                Err(error) => return Err(error),
            }
            self.known.insert(number);
        }
        Ok(())
    }

    /// Tells the ledger of a page at once: the reports share entries of its log.
    async fn report<Store: Records>(
        &mut self,
        reporter: &Reporter<'_, Store>,
        page: &[Listed],
    ) -> Result<(), PollError> {
        let over = page.iter().filter(|listed| listed.state() != PullRequestState::Open);
        self.over.extend(over.map(|listed| listed.number));
        let told = try_join_all(page.iter().map(|listed| reporter.report(&self.repository, listed))).await?;
        if told.contains(&News::OtherRepository) && !self.is_of_other {
            let (tenant, repository) = (reporter.tenant, &self.repository);
            tracing::warn!(%tenant, %repository, "another repository has this name now: pull requests of the former one are not polled");
            self.is_of_other = true;
        }
        Ok(())
    }

    /// Asks for something of the repository, wherever it is by now; `None` where it has not changed.
    async fn get(
        &mut self,
        client: &mut RateLimitedClient,
        what: &str,
        known: Option<&HeaderValue>,
    ) -> Result<Option<Answer>, PollError> {
        for _ in 0..=MOVES_MAX {
            let path = match &self.moved_to {
                Some(path) => format!("{path}{what}"),
                None => format!("{}/repos/{}{what}", client.address().path(), self.repository),
            };
            match client.get(&path, known).await? {
                Found::Content(answer) => return Ok(Some(answer)),
                Found::Unchanged => return Ok(None),
                Found::Moved(to) => {
                    let path = to.split('?').next().unwrap_or_default();
                    let (repository, _) = path.rsplit_once("/pulls").ok_or(PollError::Absent)?;
                    self.moved_to = Some(repository.to_owned());
                }
            }
        }
        Err(PollError::Absent)
    }
}

fn read<T: DeserializeOwned>(answer: &Answer) -> Result<T, PollError> {
    serde_json::from_slice(&answer.body)
        .map_err(|error| PollError::Failed(format!("its answer cannot be read: {error}")))
}
