//! The field `commit` of a report: a commit, or a tag that is stored with the commit that it has at that moment.
//!
//! The subject of a tag is `refs/tags/v1.4.2:acme/web@<commit>`, which every release reads as `acme/web@<commit>`.

use std::fmt::Display;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::packages::Subject;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::whereabouts::{CommitRef, RepositoryName, TagRef};
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_wire::problem::Kind;
use tokio::time::{Instant, timeout};

use crate::repositories::all::Repositories;
use crate::repositories::followed::Followed;

const RULE: &str = "must be 7 or more hex digits of a commit, or a tag, alone or as in acme/web@4f1c2e9";

/// How long the remote may take to list its tags. Clients wait for 10 seconds.
const TAGS_TIMEOUT: Duration = Duration::from_secs(7);

const TAGS_RETRY: Duration = Duration::from_secs(2);

pub(super) struct ReportedCommit<'a> {
    text: Subject,
    /// `None` if the text can only be a tag.
    commit: Option<CommitRef>,
    /// What follows the repository.
    name: String,
    /// The repositories that it can be in. Exactly one if it can only be a tag.
    candidates: &'a [Arc<Followed>],
}

impl<'a> ReportedCommit<'a> {
    /// `all` are the repositories that a text without a repository's name can mean.
    pub(super) fn parse(
        repositories: &'a Repositories,
        tenant: &TenantId,
        all: &'a [Arc<Followed>],
        text: &str,
    ) -> Result<Self, ApiError> {
        let text = Subject::parse(text.trim()).map_err(|rule| invalid("commit", rule))?;
        let named = |name: &RepositoryName| repositories.named(tenant, name).map(slice::from_ref);
        if let Some(commit) = CommitRef::parse(text.as_str()) {
            let otherwise = if commit.repository.is_some() { &[] } else { all };
            let candidates = commit.named().and_then(named).unwrap_or(otherwise);
            let name = text.as_str().rsplit('@').next().unwrap_or_default().to_owned();
            return Ok(Self { text, commit: Some(commit), name, candidates });
        }
        let (candidates, name) = match (TagRef::parse(text.as_str()), all) {
            (Some(TagRef { repository, tag }), _) => match named(&repository) {
                Some(one) => (one, tag),
                // The tags of packages in one repository look like `web@1.4.2`.
                None if all.len() == 1 && !repository.as_str().contains('/') => (all, text.to_string()),
                None => return Err(refused(format_args!("the repository {repository} is not followed"))),
            },
            _ if text.as_str().contains([':', ' ']) => return Err(invalid("commit", RULE)),
            (None, []) => return Err(refused("no repository is followed, so no tag is known")),
            (None, [_]) => (all, text.as_str().trim_start_matches("refs/tags/").to_owned()),
            (None, _) => return Err(refused("several repositories are followed, so a tag needs the name of its own")),
        };
        Ok(Self { text, commit: None, name, candidates })
    }

    /// What is stored. Only a tag waits for git.
    pub(super) async fn subject(&self) -> Result<Subject, ApiError> {
        let mut is_known = false;
        for followed in self.candidates {
            let Some(commit) = &self.commit else { return self.subject_of_tag(followed).await };
            let history = followed.history();
            if self.candidates.len() == 1 && history.tagged(&self.name).is_some() {
                return self.subject_of_tag(followed).await;
            }
            if history.starting_with(commit.digits()).next().is_some() {
                is_known = true;
            } else if let Some(tagged) = history.annotated(commit.digits()) {
                return subject(&self.annotation_prefix(followed), &tagged);
            }
        }
        if !is_known {
            self.candidates.iter().for_each(|followed| followed.fetch_soon());
        }
        Ok(self.text.clone())
    }

    async fn subject_of_tag(&self, followed: &Followed) -> Result<Subject, ApiError> {
        let no_tag = || refused(format_args!("{} has no tag {}", in_words(followed), self.name));
        let commit = remote_tag(followed, &self.name).await?.ok_or_else(no_tag)?;
        followed.pushed();
        subject(&self.tag_prefix(followed), &commit)
    }

    /// Whether a subject is what this text was stored as at some time, wherever its tag is now.
    pub(super) fn was_stored_as(&self, subject: &Subject) -> bool {
        let mut prefixes = self.candidates.iter().flat_map(|one| [self.tag_prefix(one), self.annotation_prefix(one)]);
        *subject == self.text || prefixes.any(|prefix| subject.as_str().starts_with(&prefix))
    }

    fn tag_prefix(&self, followed: &Followed) -> String {
        format!("refs/tags/{}:{}@", self.name, name_of(followed))
    }

    /// The id of an annotated tag is kept too, so that a node that has not fetched it recognizes a retry.
    fn annotation_prefix(&self, followed: &Followed) -> String {
        format!("tag/{}:{}@", self.commit.as_ref().map_or("", CommitRef::digits), name_of(followed))
    }
}

/// The commit that a tag has now, in the repository itself.
pub(super) async fn remote_tag(followed: &Followed, tag: &str) -> Result<Option<CommitId>, ApiError> {
    let unavailable = |cause: &dyn Display| {
        let detail =
            format!("the tags of {} cannot be read: {cause}. Try again, or report the commit", in_words(followed));
        ApiError::new(Kind::SourceUnavailable, detail).retry_after(TAGS_RETRY)
    };
    let upstream = followed.upstream.as_ref().ok_or_else(|| unavailable(&"this node does not fetch it"))?;
    timeout(TAGS_TIMEOUT, upstream.tag(tag))
        .await
        .map_err(|_| unavailable(&format_args!("no answer within {} s", TAGS_TIMEOUT.as_secs())))?
        .map_err(|error| unavailable(&error))
}

/// A commit or a tag after the name of its repository, if that has one.
pub(super) fn in_repository(followed: &Followed, what: impl Display) -> String {
    followed.name.as_ref().map_or_else(|| what.to_string(), |name| format!("{name}@{what}"))
}

/// The repositories that an environment can run: the configured one, or else all.
pub(super) fn candidates<'a>(
    repositories: &'a Repositories,
    tenant: &TenantId,
    configured: Option<&RepositoryName>,
) -> &'a [Arc<Followed>] {
    match configured {
        Some(name) => repositories.named(tenant, name).map_or(&[], slice::from_ref),
        None => repositories.of(tenant),
    }
}

/// Why `where` cannot follow what a subject names. Until `deadline`, it waits for the fetch of a commit that may be new.
pub(super) async fn why_unlinked(
    repositories: &Repositories,
    tenant: &TenantId,
    subject: &Subject,
    deadline: Instant,
) -> Option<String> {
    // The repository itself has just named the commit of this tag.
    if subject.as_str().starts_with("refs/tags/") {
        return None;
    }
    let Some(commit) = CommitRef::at_end_of(subject.as_str()) else {
        let tagged = TagRef::parse(subject.as_str()).and_then(|tag| repositories.named(tenant, &tag.repository));
        return tagged.is_none().then(|| "the subject of the package does not end in a commit".to_owned());
    };
    let candidates: Vec<_> = repositories.of(tenant).iter().filter(|one| commit.may_be_in(one.name.as_ref())).collect();
    let is_known = || candidates.iter().any(|followed| followed.history().find(commit.digits()).is_some());
    if !is_known() {
        join_all(candidates.iter().map(|followed| followed.fetch_missing(deadline))).await;
    }
    match &commit.repository {
        _ if is_known() => None,
        Some(name) if candidates.is_empty() => Some(format!("the repository {name} is not followed")),
        None if candidates.is_empty() => Some("no repository is followed".to_owned()),
        _ => Some(format!("this node has not seen {} on a branch or tag yet", commit.short())),
    }
}

fn in_words(followed: &Followed) -> &str {
    followed.name.as_ref().map_or("the repository", RepositoryName::as_str)
}

pub(super) fn name_of(followed: &Followed) -> &str {
    followed.name.as_ref().map_or("", RepositoryName::as_str)
}

fn subject(prefix: &str, commit: &CommitId) -> Result<Subject, ApiError> {
    // A tag with `/commit/` and digits in its name would be read as a URL.
    let is_read_back =
        |subject: &Subject| CommitRef::at_end_of(subject.as_str()).is_some_and(|read| read.digits() == commit.as_str());
    Subject::parse(format!("{prefix}{commit}")).ok().filter(is_read_back).ok_or_else(|| {
        invalid("commit", format_args!("is a tag whose name is too long or too odd to store: report {commit} instead"))
    })
}

fn refused(cause: impl Display) -> ApiError {
    invalid("commit", format_args!("{RULE}: {cause}"))
}
