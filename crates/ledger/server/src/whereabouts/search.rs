//! Finds the things that a text names.

use std::cmp::Reverse;
use std::slice;
use std::sync::Arc;

use plimsoll_conventions::history::has_version;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::{Conditions, GroupFilter, ListFilter, ListOrder, REMOVED, SearchText};
use plimsoll_ledger_domain::directives::{Directive, DirectiveId};
use plimsoll_ledger_domain::packages::{Facet, Package, PackageName};
use plimsoll_ledger_domain::whereabouts::{
    CommitRef, DocumentPath, PullRequestId, PullRequestName, TagRef, pasted_url,
};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::{MatchKind, WhereMatch};
use plimsoll_server::http::error::ApiError;
use plimsoll_storage::projection::{PageRequest, Whole};

use super::asked_change::number_of;
use super::lookup::{Lookup, pull_request_of};

/// The most matches that are listed.
pub(super) const MATCHES_MAX: usize = 100;

const IDS_PER_PAGE: usize = 1_000;

/// A thing that a text names. A directive or an artifact that has pull requests stands for those pull requests.
#[derive(Debug)]
pub(super) enum Match {
    PullRequest(PullRequestId),
    Commit(CommitRef),
    Package(Box<Package>),
    Directive(Box<Directive>),
    Artifact(ArtifactId, Box<Whole>),
}

#[derive(Debug, Default)]
pub(super) struct Matches {
    pub(super) known: Vec<Match>,
    /// A pull request or commit that has no row of its own. It matches if it turns out to have a step.
    pub(super) guessed: Option<Match>,
    /// The artifact that the text names.
    pub(super) artifact: Option<(ArtifactId, Whole)>,
}

pub(super) async fn search(lookup: &Lookup<'_>, text: &str) -> Result<Matches, ApiError> {
    let mut matches = Matches::default();
    match text.split_once(':') {
        Some(("directive", id)) => matches.add_directive(lookup, id)?,
        Some(("artifact", id)) => matches.add_artifact(lookup, id).await?,
        Some(("package", id)) => matches.add_packages(lookup, id)?,
        _ => {}
    }
    if matches.known.is_empty() {
        matches.add_pull_requests(lookup, text).await?;
        if let Some(commit) = CommitRef::parse(text).filter(|_| matches.is_empty()) {
            matches.add_commits(lookup, commit).await?;
        }
        matches.add_directive(lookup, text)?;
        matches.add_artifact(lookup, text).await?;
        matches.add_packages(lookup, text)?;
    }
    if matches.is_empty() {
        matches.add_refs(lookup, text).await?;
    }
    if matches.is_empty()
        && let Some(name) = PullRequestName::bare(text)
    {
        matches.add_merges_of(lookup, name.number, false).await?;
    }
    if matches.is_empty()
        && let Some(path) = DocumentPath::parse(text.strip_prefix("artifact:").unwrap_or(text))
    {
        matches.add_documents(lookup, path).await?;
    }
    Ok(matches)
}

/// The artifacts whose ids end with a path, unless they are removed.
async fn ending_with(lookup: &Lookup<'_>, path: DocumentPath<'_>) -> Result<Vec<ArtifactId>, ApiError> {
    let conditions = Conditions { except_groups: vec![GroupFilter::new(REMOVED)], ..Conditions::NONE };
    let mut found = Vec::new();
    for separator in DocumentPath::SEPARATORS {
        let search = SearchText::new(Some(&format!("{separator}{}", path.stem)));
        let filter = Arc::new(ListFilter { conditions: conditions.clone(), search, ..ListFilter::default() });
        let mut request = PageRequest { order: ListOrder::BY_ID, after: None, limit: IDS_PER_PAGE };
        loop {
            let page = lookup.projections.list(lookup.tenant, &filter, request.clone()).await?;
            found.extend(page.items.iter().map(|row| &row.artifact).filter(|id| path.is_end_of(id.as_str())).cloned());
            request.after = page.next;
            if request.after.is_none() || found.len() >= MATCHES_MAX {
                break;
            }
        }
    }
    found.sort_unstable();
    found.truncate(MATCHES_MAX);
    Ok(found)
}

fn is_same_pull_request(one: &PullRequestId, other: &PullRequestId) -> bool {
    one == other || (one.url.is_some() && one.url == other.url)
}

/// Whether the matches are only an artifact itself, or its pull requests.
pub(super) fn all_belong_to(matches: &[Match], artifact: &Whole) -> bool {
    let own: Vec<_> = artifact.refs.iter().filter_map(pull_request_of).collect();
    matches.iter().all(|found| match found {
        Match::Artifact(..) => true,
        Match::PullRequest(id) => own.iter().any(|one| is_same_pull_request(one, id)),
        Match::Commit(_) | Match::Package(_) | Match::Directive(_) => false,
    })
}

impl Matches {
    const fn is_empty(&self) -> bool {
        self.known.is_empty() && self.guessed.is_none()
    }

    async fn add_pull_requests(&mut self, lookup: &Lookup<'_>, text: &str) -> Result<(), LedgerError> {
        let url = pasted_url(text);
        let is_merge_request = text.contains('!');
        let followed = PullRequestName::numbered(text).and_then(|PullRequestName { repository, number }| {
            let repository = lookup.named(&repository)?.name.clone().unwrap_or(repository);
            Some(PullRequestName { repository, number })
        });
        let (id, urls) = match (url, followed.or_else(|| PullRequestName::parse(text))) {
            (Some(url), _) => (PullRequestId::at(url.clone()), Vec::from_iter(lookup.knows(&url)?.then_some(url))),
            (_, Some(name)) => (PullRequestId::named(name.clone(), is_merge_request), lookup.urls_of(&name)?),
            _ => {
                let Some(name) = PullRequestName::numbered(text).filter(|name| name.repository.as_str().is_empty())
                else {
                    return Ok(());
                };
                return self.add_merges_of(lookup, name.number, is_merge_request).await;
            }
        };
        if urls.is_empty() && id.name.is_some() {
            self.guessed = Some(Match::PullRequest(id));
        }
        urls.into_iter().for_each(|url| self.add_pull_request(PullRequestId::at(url)));
        Ok(())
    }

    /// A number without a name means each repository that has merged it, or for which it was reported.
    async fn add_merges_of(
        &mut self,
        lookup: &Lookup<'_>,
        number: u64,
        is_merge_request: bool,
    ) -> Result<(), LedgerError> {
        for followed in lookup.followed() {
            let Some(repository) = followed.name.clone() else { continue };
            let name = PullRequestName { repository, number };
            let is_reported = !lookup.urls_of(&name)?.is_empty();
            let id = PullRequestId::named(name, is_merge_request);
            let history = lookup.view(followed).await?.history;
            if is_reported || number_of(&id).and_then(|number| history.merge_of(number)).is_some() {
                self.add_pull_request(id);
            } else {
                lookup.miss([followed]);
            }
        }
        Ok(())
    }

    /// A directive and an artifact of the same name often have the same pull request.
    fn add_pull_request(&mut self, new: PullRequestId) {
        let is_same = |known: &Match| matches!(known, Match::PullRequest(id) if is_same_pull_request(id, &new));
        if !self.known.iter().any(is_same) {
            self.guessed.take_if(|guessed| matches!(guessed, Match::PullRequest(id) if id.name == new.name));
            self.known.push(Match::PullRequest(new));
        }
    }

    async fn add_commits(&mut self, lookup: &Lookup<'_>, wanted: CommitRef) -> Result<(), LedgerError> {
        let found = lookup.commits(&wanted, MATCHES_MAX).await?;
        self.known.extend(found.iter().map(|id| Match::Commit(wanted.completed(id))));
        if found.is_empty() {
            self.guessed = Some(Match::Commit(wanted));
        }
        Ok(())
    }

    /// A tag or a branch stands for its commit. Any text could be a tag, so only a text that looks like a tag leads to a fetch.
    async fn add_refs(&mut self, lookup: &Lookup<'_>, text: &str) -> Result<(), LedgerError> {
        let named = TagRef::parse(text).and_then(|TagRef { repository, tag }| Some((lookup.named(&repository)?, tag)));
        let (repositories, tag) = match &named {
            Some((repository, tag)) => (slice::from_ref(*repository), tag.as_str()),
            None => (lookup.followed(), text),
        };
        for repository in repositories {
            let history = lookup.view(repository).await?.history;
            let commit = history.tagged(tag).or_else(|| history.branch_head(tag));
            self.known.extend(commit.map(|commit| Match::Commit(CommitRef::new(repository.name.clone(), &commit))));
        }
        if self.known.is_empty() && (named.is_some() || (has_version(text) && !text.contains([':', '@']))) {
            lookup.miss(repositories);
        }
        Ok(())
    }

    fn add_directive(&mut self, lookup: &Lookup<'_>, id: &str) -> Result<(), LedgerError> {
        let Ok(id) = DirectiveId::parse(id) else { return Ok(()) };
        let Some(directive) = lookup.ledger().directive(lookup.tenant, &id)? else { return Ok(()) };
        let revisions = lookup.ledger().revisions(lookup.tenant, &id, None, MATCHES_MAX)?.revisions;
        if revisions.is_empty() && !directive.is_retired {
            self.known.push(Match::Directive(Box::new(directive)));
        }
        revisions.into_iter().for_each(|revision| self.add_pull_request(PullRequestId::at(revision.pull_request)));
        Ok(())
    }

    async fn add_artifact(&mut self, lookup: &Lookup<'_>, id: &str) -> Result<(), ApiError> {
        let Ok(id) = ArtifactId::parse(id) else { return Ok(()) };
        let Some(artifact) = lookup.artifact(&id).await? else { return Ok(()) };
        let mut pull_requests: Vec<PullRequestId> = artifact.refs.iter().filter_map(pull_request_of).collect();
        if pull_requests.is_empty() {
            self.known.push(Match::Artifact(id.clone(), Box::new(artifact.clone())));
        }
        self.artifact = Some((id, artifact));
        pull_requests.sort_by_key(|id| Reverse(id.name.as_ref().map(|name| name.number)));
        pull_requests.into_iter().take(MATCHES_MAX).for_each(|id| self.add_pull_request(id));
        Ok(())
    }

    /// Finds the artifact of a document: the one with its path as the id, or else those that were tracked with a prefix.
    async fn add_documents(&mut self, lookup: &Lookup<'_>, path: DocumentPath<'_>) -> Result<(), ApiError> {
        self.add_artifact(lookup, path.stem).await?;
        if !self.is_empty() {
            return Ok(());
        }
        let ids = ending_with(lookup, path).await?;
        if let [only] = &ids[..] {
            return self.add_artifact(lookup, only.as_str()).await;
        }
        for id in ids {
            let artifact = lookup.artifact(&id).await?;
            self.known.extend(artifact.map(|artifact| Match::Artifact(id, Box::new(artifact))));
        }
        Ok(())
    }

    /// Finds packages by id, by digest, or by name.
    fn add_packages(&mut self, lookup: &Lookup<'_>, text: &str) -> Result<(), LedgerError> {
        let (ledger, tenant) = (lookup.ledger(), lookup.tenant);
        let id = match text.to_ascii_lowercase().parse::<Digest>() {
            Ok(digest) => ledger.package_by_manifest(tenant, &digest)?,
            Err(_) => text.to_ascii_lowercase().parse().ok(),
        };
        let packages = match (id.map(|id| ledger.package(tenant, id)).transpose()?.flatten(), PackageName::parse(text))
        {
            (Some(package), _) => vec![package],
            (None, Ok(name)) => ledger.packages(tenant, &[Facet::name(&name)], None, MATCHES_MAX)?.packages,
            (None, Err(_)) => Vec::new(),
        };
        self.known.extend(packages.into_iter().map(|package| Match::Package(Box::new(package))));
        Ok(())
    }
}

impl Match {
    pub(super) fn to_json(&self) -> WhereMatch {
        let (kind, of, message) = match self {
            Self::PullRequest(PullRequestId { name, url, .. }) => {
                let name = name.as_ref().map(ToString::to_string);
                let url = url.as_ref().map(ToString::to_string);
                (MatchKind::PullRequest, url.or_else(|| name.clone()).unwrap_or_default(), name.unwrap_or_default())
            }
            Self::Commit(commit) => (MatchKind::Commit, commit.to_string(), String::new()),
            Self::Package(package) => {
                let message = format!("{} of {}, {:.19}Z", package.name, package.subject, package.created_at.to_text());
                (MatchKind::Package, format!("package:{}", package.id), message)
            }
            Self::Directive(directive) => {
                let title = directive.title.as_ref().map(ToString::to_string);
                (MatchKind::Directive, format!("directive:{}", directive.id), title.unwrap_or_default())
            }
            Self::Artifact(id, artifact) => {
                (MatchKind::Artifact, format!("artifact:{id}"), artifact.winner.status.to_string())
            }
        };
        WhereMatch { kind: kind.to_string(), of, message }
    }
}
