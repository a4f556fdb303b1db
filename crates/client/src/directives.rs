//! Directives, their revisions, and the pull requests for which these were saved.
//!
//! They are in the ledger, which is the same on all nodes. So each request can go to any node, and a write without a
//! response is retried: it has an idempotency key, by which any node recognises the repetition.

use http::header::{HeaderName, IF_MATCH, IF_NONE_MATCH};
use http::{HeaderMap, HeaderValue, Method};
use plimsoll_ledger_wire::http::v1::{
    Directive, DirectiveComparison, DirectivePage, DirectiveRevision, DirectiveRevisions, DirectiveWritten,
    PatchDirective, PutDirective, PutPullRequestState,
};
use serde::Serialize;

use crate::attempts::Repeat;
use crate::call::{Call, Client, no_content};
use crate::endpoint::{push_query, push_segment};
use crate::error::Error;
use crate::projections::PageQuery;
use crate::unique_id;

/// How recent the data from the ledger has to be.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Consistency {
    /// The state of the responding node. The latest changes of other nodes can be missing.
    #[default]
    Local,
    /// Includes all earlier changes, of all nodes. It needs a quorum of the ledger.
    Latest,
}

impl Consistency {
    pub(crate) fn add_to(self, headers: &mut HeaderMap) {
        if self == Self::Latest {
            headers.insert(HeaderName::from_static("plimsoll-consistency"), HeaderValue::from_static("latest"));
        }
    }
}

/// The condition for a write to a directive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum VersionPrecondition {
    /// It does not exist yet, or already has this content.
    #[default]
    NotReplaced,
    /// It does not exist yet: `If-None-Match: *`.
    Absent,
    /// It has this version: `If-Match`.
    Version(u64),
    /// It exists, with any version: `If-Match: *`.
    Present,
}

/// More than the revisions of a page in practice: their texts have 9 MiB at most, as JSON up to six times that.
const REVISIONS_BYTES_MAX: usize = 64 << 20;

impl Client {
    /// A directive.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn directive(&self, id: &str, consistency: Consistency) -> Result<Directive, Error> {
        self.read(directive_path(id)?, consistency).await
    }

    /// A page of directives without their texts, the latest changes first.
    ///
    /// # Errors
    /// The retries are exhausted.
    pub async fn directives(&self, query: &PageQuery, consistency: Consistency) -> Result<DirectivePage, Error> {
        let mut path = "/directives".to_owned();
        query.push_to(&mut path);
        self.read(path, consistency).await
    }

    /// Writes a directive. If the pull request is new for it, a revision is saved.
    ///
    /// # Errors
    /// `version-required` if it has different content and you give no version; `other-version` if it has another
    /// version; or the retries are exhausted.
    pub async fn put_directive(
        &self,
        id: &str,
        directive: &PutDirective,
        precondition: VersionPrecondition,
    ) -> Result<DirectiveWritten, Error> {
        self.call_json(&self.write(Method::PUT, &directive_path(id)?, directive, precondition)).await
    }

    /// Changes some fields of a directive.
    ///
    /// # Errors
    /// As of [`Client::put_directive`], and `not-found`.
    pub async fn patch_directive(
        &self,
        id: &str,
        patch: &PatchDirective,
        precondition: VersionPrecondition,
    ) -> Result<DirectiveWritten, Error> {
        self.call_json(&self.write(Method::PATCH, &directive_path(id)?, patch, precondition)).await
    }

    /// Retires a directive. Its revisions stay.
    ///
    /// # Errors
    /// `not-found`, `other-version`, or the retries are exhausted.
    pub async fn retire_directive(&self, id: &str, precondition: VersionPrecondition) -> Result<(), Error> {
        let call = Call { method: Method::DELETE, ..Call::get(directive_path(id)?) };
        no_content(&self.call(&self.with_idempotency_key(call, precondition)).await?)
    }

    /// Revisions of a directive, newest first, with or without their texts.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn directive_revisions(
        &self,
        id: &str,
        with_content: bool,
        query: &PageQuery,
        consistency: Consistency,
    ) -> Result<DirectiveRevisions, Error> {
        let mut path = directive_path(id)? + "/revisions";
        if !with_content {
            push_query(&mut path, "content", "false");
        }
        query.push_to(&mut path);
        self.read(path, consistency).await
    }

    /// A revision of a directive: by its number, `latest`, or `latest-merged`.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn directive_revision(
        &self,
        id: &str,
        version: &str,
        consistency: Consistency,
    ) -> Result<DirectiveRevision, Error> {
        let mut path = directive_path(id)? + "/revisions/";
        push_segment(&mut path, "the version", version).map_err(Error::unsent)?;
        self.read(path, consistency).await
    }

    /// How two texts of a directive differ. Each is a revision, as [`Client::directive_revision`] names it, or `current`.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn compare_directive(
        &self,
        id: &str,
        from: &str,
        to: &str,
        consistency: Consistency,
    ) -> Result<DirectiveComparison, Error> {
        let mut path = directive_path(id)? + "/compare/";
        push_segment(&mut path, "the text", &format!("{from}...{to}")).map_err(Error::unsent)?;
        self.read(path, consistency).await
    }

    /// Reports the state of a pull request: `open`, `closed` or `merged`. A directive can name the pull request later.
    ///
    /// # Errors
    /// `pull-request-merged`, or the retry policy ended.
    pub async fn put_pull_request_state(&self, report: &PutPullRequestState) -> Result<PutPullRequestState, Error> {
        self.call_json(&self.write(Method::PUT, "/pull-requests/state", report, VersionPrecondition::NotReplaced)).await
    }

    pub(crate) async fn read<Body: serde::de::DeserializeOwned>(
        &self,
        path: String,
        consistency: Consistency,
    ) -> Result<Body, Error> {
        let mut call = Call { answer_bytes_max: REVISIONS_BYTES_MAX, ..Call::get(path) };
        consistency.add_to(&mut call.headers);
        self.call_json(&call).await
    }

    pub(crate) fn write(
        &self,
        method: Method,
        path: &str,
        body: &impl Serialize,
        precondition: VersionPrecondition,
    ) -> Call {
        self.with_idempotency_key(Call { method, ..Call::post_json(path, body, Repeat::Idempotent) }, precondition)
    }

    /// Adds a random idempotency key and the precondition to a write.
    pub(crate) fn with_idempotency_key(&self, mut call: Call, precondition: VersionPrecondition) -> Call {
        let value = |text: &str| HeaderValue::try_from(text).expect("UUIDs, numbers and quotes are visible ASCII");
        call.headers.insert(HeaderName::from_static("idempotency-key"), value(&unique_id::draw()));
        match precondition {
            VersionPrecondition::NotReplaced => {}
            VersionPrecondition::Absent => drop(call.headers.insert(IF_NONE_MATCH, value("*"))),
            VersionPrecondition::Version(version) => {
                drop(call.headers.insert(IF_MATCH, value(&format!("\"{version}\""))));
            }
            VersionPrecondition::Present => drop(call.headers.insert(IF_MATCH, value("*"))),
        }
        Call { repeat: Repeat::Idempotent, ..call }
    }
}

fn directive_path(id: &str) -> Result<String, Error> {
    let mut path = "/directives/".to_owned();
    push_segment(&mut path, "the directive's id", id).map_err(Error::unsent)?;
    Ok(path)
}
