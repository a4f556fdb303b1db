//! Folds the events of directives into rows.

use super::Event;
use super::directive::{Directive, Revision};
use super::pull_request::{MergeCommit, MergeDescription, PullRequest, PullRequestState, Report};
use super::pull_request_url::PullRequestUrl;
use super::repository::Repository;
use crate::event;
use crate::numbers::{RevisionNumber, Sequence};
use crate::rows::{self, Key, Row, RowChange, Rows};

/// The row changes of an event, besides those that every event makes.
pub(crate) fn fold<State: Rows>(
    state: &State,
    event: &event::Event,
    body: &Event,
) -> Result<Vec<RowChange>, State::Error> {
    Ok(match body {
        Event::Written { directive, frozen } => {
            let mut changes = written(state, directive)?;
            changes.push(RowChange::Add(Row::WrittenBy(event.sequence, directive.id.clone())));
            if let (Some(number), Some(_)) = (frozen, &directive.pull_request) {
                changes.extend(freeze(state, event, directive, *number)?);
            }
            changes
        }
        Event::Retired { directive } => written(state, directive)?,
        Event::PullRequestReported { url, state: reported } => {
            let Some(known) = rows::pull_request(state, url)? else { return Ok(Vec::new()) };
            let mut changes = update_directives(state, &known, *reported)?;
            let reported = PullRequest { state: *reported, since: event.sequence, ..known };
            changes.push(RowChange::Put(Row::PullRequest(reported)));
            changes
        }
        Event::MergeReported { url, commit } => {
            let (reported_by, reported_at) = (event.sequence, event.origin.created_at);
            let merge = MergeCommit { url: url.clone(), commit: commit.clone(), reported_by, reported_at };
            let corrected =
                rows::merge(state, url)?.map(|before| RowChange::Remove(Key::MergedBy(before.commit, before.url)));
            let rows = [Row::MergedBy(commit.clone(), url.clone()), Row::Merge(merge)];
            corrected.into_iter().chain(rows.map(RowChange::Put)).collect()
        }
        Event::MergeDescribed(description) => {
            let entry = |of: &MergeDescription| Some(Row::MergedFrom(of.head.clone()?, of.url.clone()));
            let before = rows::merge_description(state, &description.url)?.as_ref().and_then(entry);
            let corrected = before.filter(|before| Some(before) != entry(description).as_ref());
            let rows = entry(description).into_iter().chain([Row::MergeDescription(description.clone())]);
            corrected.map(|row| RowChange::Remove(row.key())).into_iter().chain(rows.map(RowChange::Put)).collect()
        }
        Event::PullRequestSeen { report, is_other_state, forgets_oldest } => {
            let (known, mut changes) = match rows::pull_request(state, &report.url)? {
                Some(known) => {
                    let changes = update_directives(state, &known, report.state)?;
                    (known, changes)
                }
                None => {
                    (new(report.url.clone(), event.sequence), enqueue_unnamed(state, &report.url, *forgets_oldest)?)
                }
            };
            changes.extend(record_address(state, report)?);
            changes.push(RowChange::Put(Row::PullRequest(PullRequest {
                state: report.state,
                since: if *is_other_state { event.sequence } else { known.since },
                updated_at: report.updated_at.or(known.updated_at),
                repository: report.repository.or(known.repository),
                ..known
            })));
            changes
        }
    })
}

const fn new(url: PullRequestUrl, since: Sequence) -> PullRequest {
    PullRequest { url, state: PullRequestState::Open, since, revisions: Vec::new(), updated_at: None, repository: None }
}

/// Updates the directives that have a revision for a pull request whose state changes.
fn update_directives<State: Rows>(
    state: &State,
    known: &PullRequest,
    reported: PullRequestState,
) -> Result<Vec<RowChange>, State::Error> {
    let mut changes = Vec::with_capacity(known.revisions.len() + 2);
    for (id, number) in known.revisions.iter().filter(|_| known.state != reported) {
        if let Some(mut directive) = rows::directive(state, id)? {
            directive.set_revision_state(*number, reported);
            changes.push(RowChange::Put(Row::Directive(directive)));
        }
    }
    Ok(changes)
}

/// Appends a pull request to the queue of unnamed ones, and may evict the oldest. If a directive has named that one meanwhile, only its
/// queue entry is removed.
fn enqueue_unnamed<State: Rows>(
    state: &State,
    url: &PullRequestUrl,
    forgets_oldest: bool,
) -> Result<Vec<RowChange>, State::Error> {
    let mut unnamed = rows::unnamed(state)?;
    let mut changes = vec![RowChange::Add(Row::UnnamedPullRequest(unnamed.next, url.clone()))];
    unnamed.next += 1;
    if forgets_oldest && let Some(oldest) = rows::unnamed_pull_request(state, unnamed.first)? {
        changes.push(RowChange::Remove(Key::UnnamedPullRequest(unnamed.first)));
        unnamed.first += 1;
        if rows::pull_request(state, &oldest)?.is_some_and(|oldest| !oldest.is_named()) {
            changes.push(RowChange::Remove(Key::PullRequest(oldest)));
        }
    }
    changes.push(RowChange::Put(Row::Unnamed(unnamed)));
    Ok(changes)
}

/// Notes the address that the repository of a pull request has.
fn record_address<State: Rows>(state: &State, report: &Report) -> Result<Option<RowChange>, State::Error> {
    let (Some(id), Some(address)) = (report.repository, report.url.repository()) else { return Ok(None) };
    let forge = report.url.forge();
    let known = rows::repository(state, forge, id)?;
    let mut repository = known.unwrap_or_else(|| Repository { forge: forge.into(), id, addresses: Vec::new() });
    Ok(repository.add_address(address).then_some(RowChange::Put(Row::Repository(repository))))
}

/// Replaces a directive's row, and removes its old index entry.
fn written<State: Rows>(state: &State, directive: &Directive) -> Result<Vec<RowChange>, State::Error> {
    let before = rows::directive(state, &directive.id)?.filter(|before| !before.is_retired);
    let outdated = before.map(|before| RowChange::Remove(Key::WrittenBy(before.written_by)));
    Ok(outdated.into_iter().chain([RowChange::Put(Row::Directive(directive.clone()))]).collect())
}

/// Stores a directive's current text as the revision for its pull request.
fn freeze<State: Rows>(
    state: &State,
    event: &event::Event,
    directive: &Directive,
    number: RevisionNumber,
) -> Result<Vec<RowChange>, State::Error> {
    let Some(url) = directive.pull_request.clone() else { return Ok(Vec::new()) };
    let revision = Revision {
        directive: directive.id.clone(),
        number,
        content: directive.goal.clone(),
        pull_request: url.clone(),
        branch: directive.branch.clone(),
        frozen_at: event.origin.created_at,
    };
    let known = rows::pull_request(state, &url)?;
    let mut pull_request = known.unwrap_or_else(|| new(url, event.sequence));
    pull_request.revisions.push((directive.id.clone(), number));
    Ok(vec![RowChange::Add(Row::Revision(revision)), RowChange::Put(Row::PullRequest(pull_request))])
}

impl Directive {
    /// Records the state of a revision's pull request.
    pub(super) fn set_revision_state(&mut self, number: RevisionNumber, state: PullRequestState) {
        self.open.retain(|open| *open != number);
        match state {
            PullRequestState::Open => {
                let place = self.open.partition_point(|open| *open < number);
                self.open.insert(place, number);
            }
            PullRequestState::Closed => {}
            PullRequestState::Merged => self.latest_merged = self.latest_merged.max(Some(number)),
        }
    }
}
