//! The lines in the files of an export.

use plimsoll_domain::id::Author;
use plimsoll_domain::projection::Fact;
use plimsoll_wire::http::v1::NewTransition;
use serde::Serialize;

/// A post, and the write from which it comes. `plimsoll artifacts import` sends only the post.
#[derive(Serialize)]
pub(super) struct TransitionLine<'a> {
    #[serde(flatten)]
    pub(super) post: NewTransition,
    #[serde(flatten)]
    pub(super) acceptance: Option<Acceptance<'a>>,
}

/// A deletion that is not undone.
#[derive(Serialize)]
pub(super) struct DeletionLine<'a> {
    artifact_id: &'a str,
    #[serde(flatten)]
    acceptance: Acceptance<'a>,
}

/// Who first sent a write, and when. The names are those of the log.
#[derive(Serialize)]
pub(super) struct Acceptance<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    author: Option<&'a str>,
    accepted_at: String,
}

impl<'a> Acceptance<'a> {
    pub(super) fn of(fact: &'a Fact) -> Self {
        Self { author: fact.author().map(Author::as_str), accepted_at: fact.first.time.to_text() }
    }
}

impl<'a> DeletionLine<'a> {
    /// Of an earlier release's undone deletion, the one before it applies again. Its author is not stored.
    pub(super) fn of(fact: &'a Fact) -> Option<Self> {
        let accepted_at = fact.deleted_at()?.time.to_text();
        let author = fact.author().filter(|_| !fact.is_undone()).map(Author::as_str);
        Some(Self { artifact_id: fact.artifact().as_str(), acceptance: Acceptance { author, accepted_at } })
    }
}
