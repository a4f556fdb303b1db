//! Connects what was asked for with its pull request and its commit.

use plimsoll_conventions::history::{Number, ReportedMerge, Sign};
use plimsoll_ledger_domain::directives::{MergeCommit, MergeDescription, PullRequest};
use plimsoll_ledger_domain::packages::Package;
use plimsoll_ledger_domain::validation::{CommitId, Label};
use plimsoll_ledger_domain::whereabouts::{CommitRef, PullRequestId, PullRequestName, RepositoryName, TagRef};
use plimsoll_ledger_storage::LedgerError;

use super::lookup::Lookup;
use crate::packages::package_index::Source;
use crate::repositories::all::only;
use crate::repositories::followed::Followed;

/// The change that an answer is about.
#[derive(Debug, Default)]
pub(super) struct AskedChange {
    pub(super) pull_request: Option<PullRequestId>,
    /// The ledger's record of that pull request.
    pub(super) record: Option<PullRequest>,
    /// The reported merge of that pull request.
    pub(super) merge: Option<MergeCommit>,
    /// Its title and branches at the forge.
    pub(super) description: Option<MergeDescription>,
    /// The commit that was asked for, by itself or by its package. Then only that commit is followed, and not the whole pull request.
    pub(super) asked_commit: Option<CommitRef>,
    /// The package that was asked for.
    pub(super) package: Option<Package>,
}

impl AskedChange {
    pub(super) fn of_pull_request(lookup: &Lookup<'_>, mut id: PullRequestId) -> Result<Self, LedgerError> {
        if let (Some(name), None) = (&id.name, &id.url) {
            id.url = only(lookup.urls_of(name)?);
        }
        let (ledger, tenant) = (lookup.ledger(), lookup.tenant);
        let Some(url) = &id.url else { return Ok(Self { pull_request: Some(id), ..Self::default() }) };
        Ok(Self {
            record: ledger.pull_request(tenant, url)?,
            merge: ledger.merge_commit(tenant, url)?,
            description: ledger.merge_description(tenant, url)?,
            pull_request: Some(id),
            ..Self::default()
        })
    }

    pub(super) async fn of_commit(lookup: &Lookup<'_>, commit: CommitRef) -> Result<Self, LedgerError> {
        let change = match CommitId::parse(commit.digits()) {
            Ok(id) => Self::that_merged(lookup, &commit, &id).await?,
            Err(_) => Self::default(),
        };
        Ok(Self { asked_commit: Some(commit), ..change })
    }

    pub(super) async fn of_package(lookup: &Lookup<'_>, package: &Package) -> Result<Self, LedgerError> {
        let built = match Source::of(package.subject.as_str()) {
            Some(Source::Commit(built)) => {
                Some(only(lookup.commits(&built, 2).await?).map_or(built.clone(), |id| built.completed(&id)))
            }
            Some(Source::Tag(TagRef { repository, tag })) => match lookup.named(&repository) {
                Some(followed) => {
                    let history = lookup.view(followed).await?.history;
                    history.tagged(&tag).map(|id| CommitRef::new(followed.name.clone(), &id))
                }
                None => None,
            },
            None => None,
        };
        let change = match built {
            Some(built) => Self::of_commit(lookup, built).await?,
            None => Self::default(),
        };
        Ok(Self { package: Some(package.clone()), ..change })
    }

    /// The commit that was asked for, or else the merge commit that was reported.
    pub(super) fn commit(&self) -> Option<CommitRef> {
        let reported = || Some(CommitRef::new(self.repository().cloned(), &self.merge.as_ref()?.commit));
        self.asked_commit.clone().or_else(reported)
    }

    pub(super) fn reported_merge(&self) -> Option<ReportedMerge> {
        Some(ReportedMerge { commit: self.merge.as_ref()?.commit.clone(), title: self.title().cloned() })
    }

    /// The title of its pull request at the forge.
    pub(super) fn title(&self) -> Option<&Label> {
        self.description.as_ref()?.title.as_ref()
    }

    /// The repository of its pull request.
    pub(super) fn repository(&self) -> Option<&RepositoryName> {
        Some(&self.pull_request.as_ref()?.name.as_ref()?.repository)
    }

    /// The repository of its pull request, if it is followed.
    pub(super) fn followed<'a>(&self, lookup: &Lookup<'a>) -> Option<&'a Followed> {
        Some(lookup.named(self.repository()?)?)
    }

    /// The innermost pull request that has brought a commit in: according to a report, or else to a commit message.
    async fn that_merged(lookup: &Lookup<'_>, asked: &CommitRef, commit: &CommitId) -> Result<Self, LedgerError> {
        if let Some(reported) = reported_with(lookup, asked, commit)? {
            return Self::of_pull_request(lookup, reported);
        }
        for repository in lookup.that_may_have(asked) {
            let history = lookup.view(repository).await?.history;
            for merge in history.find(commit.as_str()).into_iter().flat_map(|found| history.with_merges(found)) {
                let named = || {
                    let Number { value, sign } = history.merged_with(merge)?;
                    let name = PullRequestName { repository: repository.name.clone()?, number: value.into() };
                    Some(PullRequestId::named(name, sign == Sign::Bang))
                };
                if let Some(id) = reported_with(lookup, asked, &history.id(merge))?.or_else(named) {
                    let change = Self::of_pull_request(lookup, id.clone())?;
                    // At GitLab, `Log in (#7)` names an issue, and not the merge request !7.
                    let is_issue =
                        !id.is_at_gitlab() && change.pull_request.as_ref().is_some_and(PullRequestId::is_at_gitlab);
                    // In a fork, `Log in (#7)` may have come from upstream.
                    let is_its_merge = change.reported_merge().zip(number_of(&id)).is_none_or(|(reported, number)| {
                        let real = history.merge_with_report(number, Some(&reported));
                        real.is_some_and(|real| history.is_same_merge(real, merge))
                    });
                    if !is_issue && is_its_merge {
                        return Ok(change);
                    }
                }
            }
        }
        Ok(Self::default())
    }
}

/// The number of a pull request as a commit message would have it.
pub(super) fn number_of(id: &PullRequestId) -> Option<Number> {
    let value = id.name.as_ref()?.number.try_into().ok()?;
    Some(Number { value, sign: if id.is_at_gitlab() { Sign::Bang } else { Sign::Bare } })
}

fn reported_with(
    lookup: &Lookup<'_>,
    asked: &CommitRef,
    merge: &CommitId,
) -> Result<Option<PullRequestId>, LedgerError> {
    for reported in lookup.ledger().merged_by(lookup.tenant, merge.as_str()) {
        let pull_request = PullRequestId::at(reported?.1);
        if asked.may_be_in(pull_request.name.as_ref().map(|name| &name.repository)) {
            return Ok(Some(pull_request));
        }
    }
    Ok(None)
}
