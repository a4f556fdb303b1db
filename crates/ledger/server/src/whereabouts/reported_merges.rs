//! The merges that the ledger has for one repository.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;

use plimsoll_conventions::history::{Changes, History, Number, ReportedMerge, ReportedMerges, Sign};
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::whereabouts::{PullRequestId, PullRequestName};
use plimsoll_ledger_storage::{Ledger, LedgerError};

use super::asked_change::number_of;
use crate::repositories::followed::Followed;

pub(crate) struct LedgerMerges<'a> {
    ledger: &'a Ledger,
    repository: &'a Followed,
    forges: BTreeSet<String>,
    /// The ids that pull request number 1 could have at these forges. Those of the others differ only in their number.
    possible_ids: OnceCell<Vec<PullRequestId>>,
    /// A read that has failed, so that the result is incomplete.
    error: RefCell<Option<LedgerError>>,
}

/// Asks a question about the changes of a repository.
pub(crate) fn with_changes<Answer>(
    ledger: &Ledger,
    repository: &Followed,
    history: &History,
    ask: impl FnOnce(&Changes<'_, LedgerMerges<'_>>) -> Answer,
) -> Result<Answer, LedgerError> {
    let forges = ledger.forges(&repository.settings.tenant)?;
    let reports = LedgerMerges { ledger, repository, forges, possible_ids: OnceCell::new(), error: RefCell::default() };
    let answer = ask(&Changes { history, reports: &reports });
    reports.error.into_inner().map_or(Ok(answer), Err)
}

impl LedgerMerges<'_> {
    fn possible_ids(&self) -> &[PullRequestId] {
        self.possible_ids.get_or_init(|| {
            let Some(repository) = self.repository.name.clone() else { return Vec::new() };
            let name = PullRequestName { repository, number: 1 };
            self.forges.iter().flat_map(|forge| name.urls_at(forge)).map(PullRequestId::at).collect()
        })
    }

    fn checked<Value>(&self, read: Result<Value, LedgerError>) -> Option<Value> {
        read.map_err(|error| self.error.replace(Some(error))).ok()
    }
}

impl ReportedMerges for LedgerMerges<'_> {
    fn number_of(&self, commit: &CommitId) -> Option<Number> {
        let own = self.repository.name.as_ref().filter(|_| !self.forges.is_empty())?;
        let reports = self.ledger.merged_by(&self.repository.settings.tenant, commit.as_str());
        let mut ids = reports.map_while(|report| self.checked(report)).map(|(_, url)| PullRequestId::at(url));
        let number = number_of(&ids.find(|id| id.name.as_ref().is_some_and(|name| name.repository == *own))?)?;
        Some(if number.sign == Sign::Bare { Number { sign: Sign::Hash, ..number } } else { number })
    }

    fn merge_of(&self, number: Number) -> Option<ReportedMerge> {
        let tenant = &self.repository.settings.tenant;
        // At GitLab, `#7` is an issue, and has nothing to do with `!7`.
        let is_meant = |id: &&PullRequestId| number.sign != Sign::Hash || !id.is_at_gitlab();
        self.possible_ids().iter().filter(is_meant).find_map(|id| {
            let url = id.url.as_ref()?.with_number(number.value.into());
            let commit = self.checked(self.ledger.merge_commit(tenant, &url))??.commit;
            let title = self.checked(self.ledger.merge_description(tenant, &url))?.and_then(|merge| merge.title);
            Some(ReportedMerge { commit, title })
        })
    }
}
