//! Connects what was asked for with its pull request and its commit.

use plimsoll_domain::ledger::directives::{MergeCommit, PullRequest};
use plimsoll_domain::ledger::packages::Package;
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::whereabouts::{CommitRef, PullRequestId, PullRequestName, RepositoryName, mentions};
use plimsoll_store::ledger::LedgerError;

use super::lookup::Lookup;
use super::search;

/// The change that an answer is about.
#[derive(Debug, Default)]
pub(super) struct Change {
    pub(super) pull_request: Option<PullRequestId>,
    /// The ledger's record of that pull request.
    pub(super) record: Option<PullRequest>,
    /// The reported merge of that pull request.
    pub(super) merge: Option<MergeCommit>,
    /// The commit that was asked for, by itself or by its package. Then only this commit counts: a script that waits for it must not be told
    /// about another merge of the same pull request.
    pub(super) asked_commit: Option<CommitRef>,
    /// The package that was asked for.
    pub(super) package: Option<Package>,
}

impl Change {
    pub(super) fn of_pull_request(lookup: &Lookup<'_>, mut id: PullRequestId) -> Result<Self, LedgerError> {
        if let (Some(name), None) = (&id.name, &id.url) {
            id.url = only(lookup.urls_of(name)?);
        }
        let (ledger, tenant) = (lookup.ledger(), lookup.tenant);
        let (record, merge) = match &id.url {
            Some(url) => (ledger.pull_request(tenant, url)?, ledger.merge_commit(tenant, url)?),
            None => (None, None),
        };
        Ok(Self { pull_request: Some(id), record, merge, ..Self::default() })
    }

    pub(super) async fn of_commit(lookup: &Lookup<'_>, commit: CommitRef) -> Result<Self, LedgerError> {
        let change = match CommitId::parse(commit.digits()) {
            Ok(id) => Self::that_merged(lookup, &commit, &id).await?,
            Err(_) => Self::default(),
        };
        Ok(Self { asked_commit: Some(commit), ..change })
    }

    pub(super) async fn of_package(lookup: &Lookup<'_>, package: &Package) -> Result<Self, LedgerError> {
        let change = match CommitRef::at_end_of(package.subject.as_str()) {
            Some(built) => {
                let whole =
                    only(search::commits(lookup, &built)?).map(|id| CommitRef::new(built.repository.clone(), &id));
                Self::of_commit(lookup, whole.unwrap_or(built)).await?
            }
            None => Self::default(),
        };
        Ok(Self { package: Some(package.clone()), ..change })
    }

    /// The commit that was asked for, or else the one that was reported.
    pub(super) fn commit(&self) -> Option<CommitRef> {
        let reported = || Some(CommitRef::new(self.repository().cloned(), &self.merge.as_ref()?.commit));
        self.asked_commit.clone().or_else(reported)
    }

    /// The repository of its pull request.
    pub(super) fn repository(&self) -> Option<&RepositoryName> {
        Some(&self.pull_request.as_ref()?.name.as_ref()?.repository)
    }

    /// Whether its pull request is known to be in this repository.
    pub(super) fn is_of(&self, repository: Option<&RepositoryName>) -> bool {
        repository.is_some() && repository == self.repository()
    }

    /// The pull request that has brought a commit onto a branch: by a report, or else by a title.
    async fn that_merged(lookup: &Lookup<'_>, asked: &CommitRef, commit: &CommitId) -> Result<Self, LedgerError> {
        let mut merged_by = None;
        for (queue, repository) in lookup.queues().into_iter().filter(|(_, one)| asked.may_be_in(one.as_ref())) {
            let on_line = queue.read(|state| state.location(commit)?.map_or(Ok(None), |at| state.commit(at.position)));
            if let Some(on_line) = on_line.await? {
                merged_by = Some((on_line, repository));
                break;
            }
        }
        for id in [Some(commit), merged_by.as_ref().map(|(on_line, _)| &on_line.id)].into_iter().flatten() {
            for reported in lookup.ledger().merged_by(lookup.tenant, id.as_str()) {
                let pull_request = PullRequestId::at(reported?.1);
                if asked.may_be_in(pull_request.name.as_ref().map(|name| &name.repository)) {
                    return Self::of_pull_request(lookup, pull_request);
                }
            }
        }
        let Some((on_line, Some(repository))) = merged_by else { return Ok(Self::default()) };
        let Some(mention) = mentions(on_line.title.as_str()).next() else { return Ok(Self::default()) };
        let name = PullRequestName { repository, number: mention.number };
        let change = Self::of_pull_request(lookup, PullRequestId::named(name, mention.is_merge_request))?;
        Ok(if change.pull_request.as_ref().is_some_and(|id| id.is_meant_by(mention)) {
            change
        } else {
            Self::default()
        })
    }
}

fn only<Item>(items: impl IntoIterator<Item = Item>) -> Option<Item> {
    let mut items = items.into_iter();
    items.next().filter(|_| items.next().is_none())
}
