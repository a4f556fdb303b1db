//! Reads the commits that have merged pull requests, and finds the forges of a tenant.

use std::collections::BTreeSet;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::directives::{MergeCommit, MergeDescription, PullRequestUrl};
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::{Row, rows};
use plimsoll_storage::engine::{Direction, KeyRange};

use super::{AsOf, Ledger, LedgerError, layout};

/// A team has one forge or two. This bounds the cost of mistyped hosts.
const FORGES_MAX: usize = 64;

impl Ledger {
    /// Changes whenever a merge of the tenant is reported or described, and is `None` meanwhile.
    pub fn merges_as_of(&self, tenant: &TenantId) -> Option<[AsOf; 2]> {
        let [merges, descriptions] = [layout::merges(tenant, ""), layout::merge_descriptions(tenant)];
        Some([self.changes.as_of(&merges)?, self.changes.as_of(&descriptions)?])
    }

    /// The commit that was reported to have merged a pull request.
    pub fn merge_commit(&self, tenant: &TenantId, url: &PullRequestUrl) -> Result<Option<MergeCommit>, LedgerError> {
        rows::merge(&self.tenant(tenant), url)
    }

    pub fn merge_description(
        &self,
        tenant: &TenantId,
        url: &PullRequestUrl,
    ) -> Result<Option<MergeDescription>, LedgerError> {
        rows::merge_description(&self.tenant(tenant), url)
    }

    /// The pull requests that have merged the base branch of a pull request since it was merged itself, oldest first.
    pub fn merges_of_base(
        &self,
        tenant: &TenantId,
        child: &MergeDescription,
    ) -> Result<Vec<MergeDescription>, LedgerError> {
        let Some(base) = &child.base else { return Ok(Vec::new()) };
        let range = KeyRange::prefix(&layout::merged_from(tenant, base.as_str(), child.url.before_number()));
        let pick = |row| if let Row::MergedFrom(_, url) = row { Some(url) } else { None };
        let mut later = Vec::new();
        for url in self.scan_rows(tenant, (range, Direction::Forward), pick) {
            later.extend(self.merge_description(tenant, &url?)?.filter(|one| one.merged_at >= child.merged_at));
        }
        later.sort_by_key(|one| one.merged_at);
        Ok(later)
    }

    /// The reported merge commits whose ids begin with these lower-case digits, each with its pull request.
    pub fn merged_by(
        &self,
        tenant: &TenantId,
        digits: &str,
    ) -> impl Iterator<Item = Result<(CommitId, PullRequestUrl), LedgerError>> {
        let pick = |row| if let Row::MergedBy(commit, url) = row { Some((commit, url)) } else { None };
        self.scan_rows(tenant, (KeyRange::prefix(&layout::merged_by(tenant, digits)), Direction::Forward), pick)
    }

    /// The forges of all known pull requests, such as `https://github.com`. It reads one row of each.
    pub fn forges(&self, tenant: &TenantId) -> Result<BTreeSet<String>, LedgerError> {
        let url = |row| match row {
            Row::PullRequest(pull_request) => Some(pull_request.url),
            Row::Merge(merge) => Some(merge.url),
            _ => None,
        };
        let mut forges = BTreeSet::new();
        for key in [layout::pull_requests, layout::merges] {
            let mut after = None;
            for _ in 0..FORGES_MAX {
                let range = KeyRange::prefix_after(&key(tenant, ""), after);
                let Some(url) = self.scan_rows(tenant, (range, Direction::Forward), url).next().transpose()? else {
                    break;
                };
                // No text has the byte 255, so this is after all addresses of the forge.
                after = Some([key(tenant, &format!("{}/", url.forge())), vec![u8::MAX]].concat());
                forges.insert(url.forge().to_owned());
            }
        }
        Ok(forges)
    }
}
