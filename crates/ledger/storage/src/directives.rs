//! Lists directives, their revisions, and open pull requests.

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::directives::{
    Directive, DirectiveId, PullRequest, PullRequestState, PullRequestUrl, Repository, RepositoryId, Revision,
};
use plimsoll_ledger_domain::{Key, RevisionNumber, Row, Sequence, epochs, rows};
use plimsoll_ledger_wire::record::decode_row;
use plimsoll_storage::engine::{Direction, KeyRange, Table};

use super::{Ledger, LedgerError, layout};

/// Some directives, the one written last first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectivePage {
    pub directives: Vec<Directive>,
    /// Where the next page begins; `None` at the end.
    pub next: Option<Sequence>,
}

/// Some revisions, the latest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RevisionPage {
    pub revisions: Vec<Revision>,
    /// Where the next page begins; `None` at the end.
    pub next: Option<RevisionNumber>,
}

/// Some pull requests of directives that are open, in the order of their addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenPullRequestPage {
    pub open: Vec<PullRequestUrl>,
    /// The last one that was looked at, after which the next page begins; `None` at the end.
    pub next: Option<PullRequestUrl>,
}

impl Ledger {
    /// A directive, which may be retired.
    pub fn directive(&self, tenant: &TenantId, id: &DirectiveId) -> Result<Option<Directive>, LedgerError> {
        rows::directive(&self.tenant(tenant), id)
    }

    pub fn revision(
        &self,
        tenant: &TenantId,
        id: &DirectiveId,
        number: RevisionNumber,
    ) -> Result<Option<Revision>, LedgerError> {
        rows::revision(&self.tenant(tenant), id, number)
    }

    /// A pull request that a directive was frozen for, or that was reported.
    pub fn pull_request(&self, tenant: &TenantId, url: &PullRequestUrl) -> Result<Option<PullRequest>, LedgerError> {
        rows::pull_request(&self.tenant(tenant), url)
    }

    /// A repository, with the addresses under which its pull requests were reported.
    pub fn repository(
        &self,
        tenant: &TenantId,
        forge: &str,
        id: RepositoryId,
    ) -> Result<Option<Repository>, LedgerError> {
        rows::repository(&self.tenant(tenant), forge, id)
    }

    /// Directives that were written before an event, those written last first. Retired ones are left out.
    pub fn directives(
        &self,
        tenant: &TenantId,
        before: Option<Sequence>,
        limit: usize,
    ) -> Result<DirectivePage, LedgerError> {
        let before = before.map(|before| layout::row(tenant, &Key::WrittenBy(before)));
        let range = KeyRange::prefix_before(&layout::written(tenant), before);
        let mut page = DirectivePage { directives: Vec::new(), next: None };
        for row in self.engine().scan(Table::LedgerState, range, Direction::Backward) {
            let (_, value) = row?;
            let Row::WrittenBy(event, id) = decode_row(&value)? else { continue };
            if page.directives.len() == limit {
                page.next = Some(event.next());
                break;
            }
            // It may have been written again since this scan began.
            page.directives.extend(self.directive(tenant, &id)?.filter(|directive| !directive.is_retired));
        }
        Ok(page)
    }

    /// Revisions of a directive before one, the latest first.
    pub fn revisions(
        &self,
        tenant: &TenantId,
        id: &DirectiveId,
        before: Option<RevisionNumber>,
        limit: usize,
    ) -> Result<RevisionPage, LedgerError> {
        let before = before.map(|before| layout::row(tenant, &Key::Revision(id.clone(), before)));
        let range = KeyRange::prefix_before(&layout::revisions(tenant, id), before);
        let mut page = RevisionPage { revisions: Vec::new(), next: None };
        for row in self.engine().scan(Table::LedgerState, range, Direction::Backward) {
            let (_, value) = row?;
            let Row::Revision(revision) = decode_row(&value)? else { continue };
            if page.revisions.len() == limit {
                page.next = Some(revision.number.next());
                break;
            }
            page.revisions.push(revision);
        }
        Ok(page)
    }

    /// How many revisions a directive has. That is the number of the latest, unless an epoch has left a gap before it.
    pub fn revision_count(&self, tenant: &TenantId, directive: &Directive) -> Result<u64, LedgerError> {
        let latest = directive.revisions.number();
        if epochs(&self.tenant(tenant))?.0.first().is_none_or(|epoch| latest <= epoch.floor) {
            return Ok(latest);
        }
        let range = KeyRange::prefix(&layout::revisions(tenant, &directive.id));
        Ok(self
            .engine()
            .scan(Table::LedgerState, range, Direction::Forward)
            .try_fold(0, |count, row| row.map(|_| count + 1))?)
    }

    /// The latest revision before one whose pull request was merged, among the `looked_at_max` before it.
    pub fn merged_before(
        &self,
        tenant: &TenantId,
        id: &DirectiveId,
        before: RevisionNumber,
        looked_at_max: usize,
    ) -> Result<Option<Revision>, LedgerError> {
        let before = layout::row(tenant, &Key::Revision(id.clone(), before));
        let range = KeyRange::prefix_before(&layout::revisions(tenant, id), before);
        let pick = |row| if let Row::Revision(revision) = row { Some(revision) } else { None };
        for revision in self.scan_rows(tenant, (range, Direction::Backward), pick).take(looked_at_max) {
            let revision = revision?;
            let pull_request = self.pull_request(tenant, &revision.pull_request)?;
            if pull_request.is_some_and(|pull_request| pull_request.state == PullRequestState::Merged) {
                return Ok(Some(revision));
            }
        }
        Ok(None)
    }

    /// The open ones of directives among the next `looked_at_max` pull requests whose addresses begin with `start`.
    pub fn open_pull_requests(
        &self,
        tenant: &TenantId,
        start: &str,
        after: Option<&PullRequestUrl>,
        looked_at_max: usize,
    ) -> Result<OpenPullRequestPage, LedgerError> {
        let after = after.map(|after| layout::row(tenant, &Key::PullRequest(after.clone())));
        let range = KeyRange::prefix_after(&layout::pull_requests(tenant, start), after);
        let mut page = OpenPullRequestPage { open: Vec::new(), next: None };
        let mut last = None;
        for (place, row) in self.engine().scan(Table::LedgerState, range, Direction::Forward).enumerate() {
            if place == looked_at_max {
                page.next = last;
                break;
            }
            let (_, value) = row?;
            let Row::PullRequest(pull_request) = decode_row(&value)? else { continue };
            if pull_request.state == PullRequestState::Open && pull_request.is_named() {
                page.open.push(pull_request.url.clone());
            }
            last = Some(pull_request.url);
        }
        Ok(page)
    }
}
