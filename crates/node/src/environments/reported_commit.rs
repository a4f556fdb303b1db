//! The field `commit` of a report: a commit, or a tag that is stored with the commit that it has at that moment.
//!
//! The subject of a tag is `refs/tags/v1.4.2:acme/web@<commit>`, which every release reads as `acme/web@<commit>`.

use std::fmt::Display;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::ledger::environments::Event;
use plimsoll_domain::ledger::packages::Subject;
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::ledger::{CommandId, EventBody, Key, Row, Rows as _};
use plimsoll_domain::whereabouts::{CommitRef, RepositoryName, TagRef};
use plimsoll_store::ledger::LedgerError;
use plimsoll_wire::problem::Kind;
use tokio::time::timeout;

use crate::http::error::{ApiError, invalid};
use crate::http::ledger::Writing;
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
    pub(super) fn parse(repositories: &'a Repositories, writing: &Writing, text: &str) -> Result<Self, ApiError> {
        let text = Subject::parse(text.trim()).map_err(|rule| invalid("commit", rule))?;
        let all = repositories.of(&writing.tenant);
        let named = |name: &RepositoryName| repositories.named(&writing.tenant, name).map(slice::from_ref);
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
    pub(super) async fn subject(&self, writing: &Writing) -> Result<Subject, ApiError> {
        let mut is_known = false;
        for followed in self.candidates {
            let Some(commit) = &self.commit else { return self.subject_of_tag(followed, writing).await };
            let history = followed.history();
            if self.candidates.len() == 1 && history.tagged(&self.name).is_some() {
                return self.subject_of_tag(followed, writing).await;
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

    async fn subject_of_tag(&self, followed: &Followed, writing: &Writing) -> Result<Subject, ApiError> {
        if let Some(first) = self.first_subject(writing).await? {
            return Ok(first);
        }
        let repository = followed.name.as_ref().map_or("the repository", RepositoryName::as_str);
        let unavailable = |cause: &dyn Display| {
            let detail = format!("the tags of {repository} cannot be read: {cause}. Try again, or report the commit");
            ApiError::new(Kind::SourceUnavailable, detail).retry_after(TAGS_RETRY)
        };
        let upstream = followed.upstream.as_ref().ok_or_else(|| unavailable(&"this node does not fetch it"))?;
        let commit = timeout(TAGS_TIMEOUT, upstream.tag(&self.name))
            .await
            .map_err(|_| unavailable(&format_args!("no answer within {} s", TAGS_TIMEOUT.as_secs())))?
            .map_err(|error| unavailable(&error))?
            .ok_or_else(|| refused(format_args!("{repository} has no tag {}", self.name)))?;
        followed.pushed();
        subject(&self.tag_prefix(followed), &commit)
    }

    /// What was stored when this text was reported with the same idempotency key, wherever the tag is now.
    pub(super) async fn first_subject(&self, writing: &Writing) -> Result<Option<Subject>, ApiError> {
        if matches!(writing.id, CommandId::Drawn(_)) {
            return Ok(None);
        }
        // Another node may have given the first answer.
        writing.ledger.catch_up_with_latest().await?;
        let (ledger, tenant) = (writing.ledger.ledger(), &writing.tenant);
        let Some(Row::Answer(.., answer)) = ledger.tenant(tenant).row(&Key::Answer(writing.id.clone()))? else {
            return Ok(None);
        };
        let event = ledger.event(tenant, answer.by)?.map(|event| event.event()).transpose();
        let body = event.map_err(LedgerError::from)?.map(|event| event.body);
        let Some(EventBody::Environments(Event::Deployed(environment))) = body else { return Ok(None) };
        let first = environment.current.subject;
        let mut prefixes = self.candidates.iter().flat_map(|one| [self.tag_prefix(one), self.annotation_prefix(one)]);
        let is_same = first == self.text || prefixes.any(|prefix| first.as_str().starts_with(&prefix));
        Ok(is_same.then_some(first))
    }

    fn tag_prefix(&self, followed: &Followed) -> String {
        format!("refs/tags/{}:{}@", self.name, name_of(followed))
    }

    /// The id of an annotated tag is kept too, so that a node that has not fetched it recognizes a retry.
    fn annotation_prefix(&self, followed: &Followed) -> String {
        format!("tag/{}:{}@", self.commit.as_ref().map_or("", CommitRef::digits), name_of(followed))
    }
}

fn name_of(followed: &Followed) -> &str {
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
