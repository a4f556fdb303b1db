//! Rows of pull requests, and of the repositories that they are in.

use std::borrow::Cow;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{
    DirectiveId, MergeCommit, MergeDescription, PullRequest, PullRequestUrl, Repository, RepositoryId,
};
use plimsoll_ledger_domain::validation::{CommitId, Label};
use plimsoll_ledger_domain::{RevisionNumber, Sequence};
use plimsoll_wire::record::RecordError;
use serde::{Deserialize, Serialize};

use super::{RowV1, StateV1, TextV1, address};
use crate::record::form::{Form, Recorded, read, structs};

structs! {
    MergeCommit as MergeCommitV1 { url: PullRequestUrl, commit: CommitId, reported_by: Sequence, reported_at: UnixNanos }
    MergeDescription as MergeDescriptionV1 {
        url: PullRequestUrl,
        merged_at: UnixNanos,
        title: Option<Label>,
        base: Option<Label>,
        head: Option<Label>,
        head_commit: Option<CommitId>
    }
}

/// Written only if [`RowV1::PullRequest`], which older versions read, cannot hold it.
#[derive(Serialize, Deserialize)]
pub(super) struct SeenPullRequestV1<'a> {
    pub(super) url: TextV1<'a>,
    pub(super) state: StateV1,
    pub(super) since: u64,
    pub(super) revisions: Vec<(TextV1<'a>, u64)>,
    pub(super) updated_at: Option<u64>,
    pub(super) repository: Option<u64>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct RepositoryV1<'a> {
    forge: TextV1<'a>,
    id: u64,
    addresses: Vec<TextV1<'a>>,
}

impl<'a> From<&'a PullRequest> for RowV1<'a> {
    fn from(pull_request: &'a PullRequest) -> Self {
        let PullRequest { url, state, since, revisions, updated_at, repository } = pull_request;
        let (url, state, since) = (Cow::Borrowed(url.as_str()), (*state).into(), since.number());
        let revisions = revisions.iter().map(|(id, number)| (Cow::Borrowed(id.as_str()), number.number())).collect();
        if updated_at.is_none() && repository.is_none() {
            return Self::PullRequest { url, state, since, revisions };
        }
        let (updated_at, repository) = (updated_at.map(UnixNanos::get), repository.map(RepositoryId::number));
        Self::SeenPullRequest(SeenPullRequestV1 { url, state, since, revisions, updated_at, repository })
    }
}

impl TryFrom<SeenPullRequestV1<'_>> for PullRequest {
    type Error = RecordError;

    fn try_from(seen: SeenPullRequestV1<'_>) -> Result<Self, RecordError> {
        let revision = |(directive, number): (TextV1<'_>, u64)| {
            Ok::<_, RecordError>((DirectiveId::parse(directive.into_owned())?, RevisionNumber::new(number)))
        };
        Ok(Self {
            url: address(&seen.url)?,
            state: seen.state.into(),
            since: Sequence::new(seen.since),
            revisions: seen.revisions.into_iter().map(revision).collect::<Result<_, _>>()?,
            updated_at: seen.updated_at.map(UnixNanos::new),
            repository: seen.repository.map(RepositoryId::new),
        })
    }
}

impl<'a> From<&'a Repository> for RepositoryV1<'a> {
    fn from(Repository { forge, id, addresses }: &'a Repository) -> Self {
        let addresses = addresses.iter().map(|address| Cow::Borrowed(&**address)).collect();
        Self { forge: Cow::Borrowed(forge), id: id.number(), addresses }
    }
}

impl From<RepositoryV1<'_>> for Repository {
    fn from(RepositoryV1 { forge, id, addresses }: RepositoryV1<'_>) -> Self {
        let addresses = addresses.into_iter().map(Into::into).collect();
        Self { forge: forge.into(), id: RepositoryId::new(id), addresses }
    }
}
