//! Which pull requests of the ledger a webhook is about.
//!
//! A directive keeps the URL that it was written with, but GitHub reports the new URL once a repository is renamed. The ledger stores the
//! URLs of each repository by GitHub's id of it, so a report counts for all of those URLs.

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::directives::{News, PullRequest, PullRequestUrl, Report};
use plimsoll_ledger_storage::{Ledger, LedgerError};

/// The reports to record for a report from GitHub. With `is_of_state`, the state of the pull request has changed, which
/// is recorded even if no directive has named the pull request yet.
pub(crate) fn reports(
    ledger: &Ledger,
    tenant: &TenantId,
    report: &Report,
    is_of_state: bool,
) -> Result<Vec<Report>, LedgerError> {
    let mut found = Vec::new();
    match ledger.pull_request(tenant, &report.url)? {
        Some(known) if is_of_state || known.is_named() => found.extend(compared(tenant, &known, report.clone())),
        None if is_of_state => found.push(report.clone()),
        Some(_) | None => {}
    }
    for known in under_former_names(ledger, tenant, report)? {
        let reported = compared(tenant, &known, Report { url: known.url.clone(), ..report.clone() });
        if reported.is_some() {
            tracing::info!(
                %tenant, repository = report.url.repository(), former = known.url.repository(),
                "GitHub reports a renamed repository: directives have its former name"
            );
        }
        found.extend(reported);
    }
    Ok(found)
}

/// The URLs for which a merge commit is recorded: the report's own, unless directives mean another repository by it, and the former URLs.
pub(crate) fn merged_urls(
    ledger: &Ledger,
    tenant: &TenantId,
    report: &Report,
) -> Result<Vec<PullRequestUrl>, LedgerError> {
    let is_meant = |known: &PullRequest| known.news(report) != News::OtherRepository;
    let own = ledger.pull_request(tenant, &report.url)?.as_ref().is_none_or(is_meant).then(|| report.url.clone());
    let former = under_former_names(ledger, tenant, report)?.into_iter().filter(is_meant);
    Ok(own.into_iter().chain(former.map(|known| known.url)).collect())
}

/// The same pull request as directives have named it before its repository was renamed.
fn under_former_names(ledger: &Ledger, tenant: &TenantId, report: &Report) -> Result<Vec<PullRequest>, LedgerError> {
    let (Some(id), Some(address)) = (report.repository, report.url.repository()) else { return Ok(Vec::new()) };
    let repository = ledger.repository(tenant, report.url.forge(), id)?;
    let former = repository.iter().flat_map(|repository| &repository.addresses).filter(|former| ***former != *address);
    let mut found = Vec::new();
    for url in former.filter_map(|former| report.url.moved_to(former)) {
        found.extend(ledger.pull_request(tenant, &url)?.filter(PullRequest::is_named));
    }
    Ok(found)
}

fn compared(tenant: &TenantId, known: &PullRequest, report: Report) -> Option<Report> {
    let news = known.news(&report);
    if news == News::OtherRepository {
        tracing::warn!(
            %tenant, url = %report.url,
            "another repository has this name now: directives refer to a pull request of the former repository"
        );
    }
    matches!(news, News::State | News::Seen).then_some(report)
}
