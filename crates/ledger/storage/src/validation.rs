//! The range reads of validation queues. Single rows are read through [`QueueState`](plimsoll_ledger_domain::validation::QueueState).

use std::ops::Bound;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::Row;
use plimsoll_ledger_domain::validation::{
    Colour, CommitId, LinePosition, LineVerdict, ProjectName, ProjectNumber, QueueKey, QueueName, QueueRow, Request,
    RequestNumber,
};
use plimsoll_storage::engine::{Direction, KeyRange};

use super::{AsOf, Ledger, LedgerError, layout};

impl Ledger {
    /// Changes with each event of a queue, and is `None` while one is applied. Reads between two equal values are consistent.
    pub fn queue_as_of(&self, tenant: &TenantId, queue: &QueueName) -> Option<AsOf> {
        self.changes.as_of(&layout::queue_row(tenant, queue, &QueueKey::Queue))
    }

    /// The earliest green commit at or after a position of the line.
    pub fn first_green(
        &self,
        tenant: &TenantId,
        queue: &QueueName,
        from: LinePosition,
    ) -> Result<Option<LineVerdict>, LedgerError> {
        let at = |position| Bound::Included(layout::queue_row(tenant, queue, &QueueKey::Verdict(position)));
        for row in self.queue_rows(tenant, KeyRange { start: at(from), end: at(LinePosition::new(u64::MAX)) }) {
            if let QueueRow::Verdict(found) = row?
                && found.verdict.colour == Colour::Green
            {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// The requests below a number, newest first. Their numbers may have gaps.
    pub fn requests_before(
        &self,
        tenant: &TenantId,
        queue: &QueueName,
        before: RequestNumber,
    ) -> impl Iterator<Item = Result<Request, LedgerError>> {
        let key = |number| layout::queue_row(tenant, queue, &QueueKey::Request(number));
        let range =
            KeyRange { start: Bound::Included(key(RequestNumber::default())), end: Bound::Excluded(key(before)) };
        let pick = |row| if let Row::Validation(_, QueueRow::Request(request)) = row { Some(request) } else { None };
        self.scan_rows(tenant, (range, Direction::Backward), pick)
    }

    /// Up to `limit` commits of the branch whose ids begin with these lower-case digits.
    pub fn commits_by_prefix(
        &self,
        tenant: &TenantId,
        queue: &QueueName,
        digits: &str,
        limit: usize,
    ) -> Result<Vec<CommitId>, LedgerError> {
        let mut commits = Vec::new();
        for row in self.queue_rows(tenant, KeyRange::prefix(&layout::locations(tenant, queue, digits))).take(limit) {
            if let QueueRow::Location(commit, _) = row? {
                commits.push(commit);
            }
        }
        Ok(commits)
    }

    /// The projects of a queue after a name, in the order of their names.
    pub fn projects(
        &self,
        tenant: &TenantId,
        queue: &QueueName,
        after: Option<&ProjectName>,
    ) -> impl Iterator<Item = Result<(ProjectName, ProjectNumber), LedgerError>> {
        let mut range = KeyRange::prefix(&layout::projects(tenant, queue));
        if let Some(after) = after {
            range.start = Bound::Excluded(layout::queue_row(tenant, queue, &QueueKey::Project(after.clone())));
        }
        self.scan_rows(tenant, (range, Direction::Forward), |row| match row {
            Row::Validation(_, QueueRow::Project(name, number)) => Some((name, number)),
            _ => None,
        })
    }

    /// Whether any build of a queue has had results, readable or not. A list asks once, and so saves a lookup for each request.
    pub fn has_results(&self, tenant: &TenantId, queue: &QueueName) -> Result<bool, LedgerError> {
        let first = self.queue_rows(tenant, KeyRange::prefix(&layout::results(tenant, queue))).next();
        Ok(first.transpose()?.is_some())
    }

    fn queue_rows(&self, tenant: &TenantId, range: KeyRange) -> impl Iterator<Item = Result<QueueRow, LedgerError>> {
        let pick = |row| if let Row::Validation(_, row) = row { Some(row) } else { None };
        self.scan_rows(tenant, (range, Direction::Forward), pick)
    }
}
