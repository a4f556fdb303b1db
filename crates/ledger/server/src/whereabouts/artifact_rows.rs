//! The answer for an artifact: a row for each of its refs. Each pull request is followed on its own, in its own repository.

use std::collections::BTreeSet;

use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::ProducedRef;
use plimsoll_ledger_domain::whereabouts::{PullRequestId, RepositoryName};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::{StepKind, StepState, WhereArtifact, WhereRef, Whereabouts};
use plimsoll_storage::projection::Whole;
use plimsoll_wire::http::v1::RefKind;
use tokio::task::yield_now;

use super::answer_builder::AnswerBuilder;
use super::asked_change::AskedChange;
use super::deployment_steps::add_steps_from_merge;
use super::lookup::{Lookup, pull_request_of};
use super::origin_steps::{add_artifact, how_to_link, how_to_remove};
use super::row_summary;

/// The most rows. Each costs as much as the answer for one pull request.
const ROWS_MAX: usize = 100;

/// A ref, with the name under which its repository is followed.
struct Linked<'a> {
    produced: &'a ProducedRef,
    repository: RepositoryName,
    pull_request: Option<PullRequestId>,
}

/// Fills in `artifact` and `refs`: all refs, or those in one repository.
pub(super) async fn add(
    lookup: &Lookup<'_>,
    id: &ArtifactId,
    artifact: &Whole,
    repository: Option<&str>,
    answer: &mut Whereabouts,
) -> Result<(), LedgerError> {
    let repository = repository.map(|name| full_name(lookup, name));
    let links = links_of(lookup, artifact, repository.as_ref());
    let mut rows = Vec::new();
    let mut reverted = Vec::new();
    for link in links.iter().take(ROWS_MAX) {
        let mut row = link.to_row(lookup);
        if let Some(pull_request) = &link.pull_request {
            let change = AskedChange::of_pull_request(lookup, pull_request.clone())?;
            let mut builder = AnswerBuilder::default();
            // A pull request waits for its merge only if an earlier step shows that it exists.
            add_artifact(id, artifact, &mut builder);
            row.followed |= add_steps_from_merge(lookup, &change, &mut builder).await?;
            let is_reverted = builder.is_reverted;
            let own = builder.finish(row.name.clone(), None).unwrap_or_default();
            if is_reverted {
                reverted.push(row.name.clone());
            }
            row.counts = own.steps.iter().all(|step| step.state() != StepState::Closed);
            row.message = row_summary::progress(&own, is_reverted);
            row.title = own.title;
            row.waiting_for = own.waiting_for;
            row.steps = own.steps.into_iter().filter(|step| step.kind() != StepKind::Tracked).collect();
            answer.stale_history = answer.stale_history.take().or(own.stale_history);
            yield_now().await;
        }
        if !row.counts {
            row.message.push_str("; does not count");
        } else if !row.followed {
            row.message.push_str("; its repository is not followed");
        }
        rows.push(row);
    }
    let unlisted = links[rows.len()..].iter().filter(|link| link.kind() != RefKind::Issue).count();
    let waiting_for = if unlisted > 0 || rows.iter().any(|row| row.counts) {
        let advice = if reverted.is_empty() { String::new() } else { format!(". {}", how_to_remove(id)) };
        row_summary::waiting_for(&rows, &reverted, unlisted).map(|obstacles| obstacles + &advice)
    } else {
        let place = repository.map(|name| format!(" in {name}")).unwrap_or_default();
        let lack = if rows.is_empty() { "none is linked" } else { "issues and closed pull requests do not count" };
        Some(format!("a pull request{place}: {lack}. {}", how_to_link(id)))
    };
    answer.artifact = Some(WhereArtifact {
        artifact_id: id.to_string(),
        title: artifact.metadata.title.as_ref().map(ToString::to_string),
        status: artifact.winner.status.to_string(),
        since: artifact.winner.since().to_text(),
        truncated: unlisted > 0,
        waiting_for,
        doubt: None,
    });
    answer.refs = rows;
    Ok(())
}

/// The refs in the order of their rows. A pull request that two writers have linked is listed once.
fn links_of<'a>(lookup: &Lookup<'_>, artifact: &'a Whole, wanted: Option<&RepositoryName>) -> Vec<Linked<'a>> {
    let mut seen = BTreeSet::new();
    let mut links = Vec::new();
    for produced in &artifact.refs {
        let repository = full_name(lookup, &produced.key.target_repo);
        if wanted.is_some_and(|wanted| *wanted != repository) {
            continue;
        }
        let link = Linked { produced, repository, pull_request: pull_request_of(produced) };
        let url = link.pull_request.as_ref().and_then(|id| id.url.as_ref());
        if url.is_none_or(|url| seen.insert((link.repository.clone(), link.number(), url.to_string()))) {
            links.push(link);
        }
    }
    links.sort_by_cached_key(|link| (link.kind(), link.repository.clone(), link.number()));
    links
}

/// `acme/web` for `web` or for a URL, if that repository is followed.
fn full_name(lookup: &Lookup<'_>, text: &str) -> RepositoryName {
    let name = RepositoryName::new(text);
    lookup.named(&name).and_then(|followed| followed.name.clone()).unwrap_or(name)
}

impl Linked<'_> {
    const fn kind(&self) -> RefKind {
        match (&self.produced.resolution, &self.pull_request) {
            (None, _) => RefKind::Pending,
            (Some(_), Some(_)) => RefKind::PullRequest,
            (Some(_), None) => RefKind::Issue,
        }
    }

    fn number(&self) -> Option<u64> {
        self.produced.resolution.as_ref().map(|resolution| resolution.number)
    }

    /// Its row without steps.
    fn to_row(&self, lookup: &Lookup<'_>) -> WhereRef {
        let repository = self.repository.to_string();
        WhereRef {
            kind: self.kind().to_string(),
            name: self.number().map_or_else(|| repository.clone(), |number| format!("{repository}#{number}")),
            repository,
            url: self.produced.resolution.as_ref().map(|resolution| resolution.url.to_string()),
            counts: self.kind() != RefKind::Issue,
            followed: lookup.named(&self.repository).is_some(),
            message: self.kind().to_string(),
            ..WhereRef::default()
        }
    }
}
