//! The merges that the ledger has for one repository.

use std::cell::RefCell;
use std::collections::BTreeSet;

use plimsoll_domain::history::{Changes, History, Number, ReportedMerges, Sign};
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::whereabouts::{PullRequestId, PullRequestName};
use plimsoll_store::ledger::{Ledger, LedgerError};

use super::asked_change::number_of;
use crate::repositories::followed::Followed;

pub(crate) struct LedgerMerges<'a> {
    ledger: &'a Ledger,
    repository: &'a Followed,
    forges: BTreeSet<String>,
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
    let reports = LedgerMerges { ledger, repository, forges, error: RefCell::default() };
    let answer = ask(&Changes { history, reports: &reports });
    reports.error.into_inner().map_or(Ok(answer), Err)
}

impl LedgerMerges<'_> {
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

    fn commit_of(&self, number: Number) -> Option<CommitId> {
        let name = PullRequestName { repository: self.repository.name.clone()?, number: number.value.into() };
        let mut urls = self.forges.iter().flat_map(|forge| name.urls_at(forge));
        urls.find_map(|url| {
            Some(self.checked(self.ledger.merge_commit(&self.repository.settings.tenant, &url))??.commit)
        })
    }
}
