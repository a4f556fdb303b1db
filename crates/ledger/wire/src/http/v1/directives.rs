//! Directives, their revisions, and the pull requests these were frozen for.

use plimsoll_ledger_domain::directives::WriteDraft;
use plimsoll_wire::typed_fields;
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

use super::states::PullRequestState;

/// The content of a directive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PutDirective {
    /// The title for lists: 1 to 256 bytes, no control characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 256, example = "Log in with a passkey")]
    pub title: Option<String>,
    /// The text, in Markdown: 1 byte to 1 MiB. Line ends are stored as LF.
    #[schema(min_length = 1, max_length = 1_048_576, example = "People log in without a password.")]
    pub goal: String,
    /// The pull request that was opened for it: an `http` or `https` URL. A new one saves a revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 2048, example = "https://forge.example/acme/web/pull/7")]
    pub pr_url: Option<String>,
    /// The branch of the pull request: 1 to 255 bytes, no control characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 255, example = "passkeys")]
    pub pr_branch: Option<String>,
}

impl From<PutDirective> for WriteDraft {
    fn from(put: PutDirective) -> Self {
        Self {
            title: put.title.map(Some),
            goal: Some(Some(put.goal)),
            pr_url: put.pr_url.map(Some),
            pr_branch: put.pr_branch.map(Some),
        }
    }
}

/// Some fields of a directive, as a merge patch (RFC 7396): `null` removes a field.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchDirective {
    /// As in `PutDirective`.
    #[serde(default, deserialize_with = "named", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, min_length = 1, max_length = 256)]
    pub title: Option<Option<String>>,
    /// As in `PutDirective`. It cannot be removed.
    #[serde(default, deserialize_with = "named", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, min_length = 1, max_length = 1_048_576)]
    pub goal: Option<Option<String>>,
    /// As in `PutDirective`.
    #[serde(default, deserialize_with = "named", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, max_length = 2048)]
    pub pr_url: Option<Option<String>>,
    /// As in `PutDirective`. It is removed with the pull request.
    #[serde(default, deserialize_with = "named", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    pub pr_branch: Option<Option<String>>,
}

/// Tells a field that is `null` from one that is not there.
fn named<'de, From: Deserializer<'de>>(from: From) -> Result<Option<Option<String>>, From::Error> {
    Option::deserialize(from).map(Some)
}

impl From<PatchDirective> for WriteDraft {
    fn from(PatchDirective { title, goal, pr_url, pr_branch }: PatchDirective) -> Self {
        Self { title, goal, pr_url, pr_branch }
    }
}

/// A directive without its text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DirectiveSummary {
    /// Its id.
    pub id: String,
    /// Its title.
    #[schema(required = true)]
    pub title: Option<String>,
    /// The pull request that was opened for it, as a normalized URL.
    #[schema(required = true)]
    pub pr_url: Option<String>,
    /// The branch of the pull request.
    #[schema(required = true)]
    pub pr_branch: Option<String>,
    /// The version, which grows with each change. The `ETag` has it too.
    #[schema(minimum = 1)]
    pub version: u64,
    /// The latest revision whose pull request is open.
    #[schema(required = true)]
    pub open_revision: Option<u64>,
    /// The latest revision whose pull request was merged.
    #[schema(required = true)]
    pub latest_merged_revision: Option<u64>,
    /// The time at which it was created.
    #[schema(format = DateTime)]
    pub created_at: String,
    /// The time of its last change.
    #[schema(format = DateTime)]
    pub updated_at: String,
}

/// A directive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Directive {
    /// All fields except the text.
    #[serde(flatten)]
    pub summary: DirectiveSummary,
    /// The text, in Markdown.
    pub goal: String,
}

/// The result of a write to a directive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DirectiveWritten {
    /// The directive after the write.
    #[serde(flatten)]
    pub summary: DirectiveSummary,
    /// The revision that this write saved, if it did.
    #[schema(required = true)]
    pub frozen_revision: Option<u64>,
}

/// A page of directives, the latest changes first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DirectivePage {
    /// The directives of this page.
    pub items: Vec<DirectiveSummary>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// The text of a directive at the time when a pull request was opened for it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DirectiveRevision {
    /// The id of the revision: the id of the directive, `@`, and the version.
    #[schema(example = "login@3")]
    pub id: String,
    /// The directive.
    pub directive_id: String,
    /// The text, in Markdown; omitted with `content=false`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<String>,
    /// The pull request.
    pub pr_url: String,
    /// The branch of the pull request.
    #[schema(required = true)]
    pub pr_branch: Option<String>,
    /// The state of the pull request: `open`, `closed` or `merged`.
    #[schema(value_type = PullRequestState)]
    pub pr_state: String,
    /// Its number among the revisions of the directive: 1, 2, 3, with a gap after a restore.
    #[schema(minimum = 1)]
    pub version: u64,
    /// The time at which it was saved.
    #[schema(format = DateTime)]
    pub frozen_at: String,
}

/// Revisions of a directive, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DirectiveRevisions {
    /// The revisions.
    pub revisions: Vec<DirectiveRevision>,
    /// The start of the next page; omitted on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// The differences between two texts of a directive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DirectiveComparison {
    /// The first text: the number of a revision, or `current`.
    pub from: String,
    /// The second text, named in the same way.
    pub to: String,
    /// The differences, with the lines around them.
    pub hunks: Vec<Hunk>,
    /// Whether `hunks` is incomplete, because it would have more than 20,000 lines. `unified` is always complete.
    #[serde(default)]
    pub is_cut: bool,
    /// The same as a unified diff.
    pub unified: String,
}

/// A place where two texts differ.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Hunk {
    /// The number of its first line in the first text.
    pub from_line: u64,
    /// The number of its first line in the second text.
    pub to_line: u64,
    /// The lines.
    pub lines: Vec<HunkLine>,
}

/// A line of a [`Hunk`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HunkLine {
    /// `same` in both texts, `removed` from the first, or `added` in the second.
    pub change: String,
    /// The text of the line, in parts.
    pub parts: Vec<LinePart>,
}

/// A part of a line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinePart {
    /// The text.
    pub text: String,
    /// Whether it differs from the line on the other side.
    pub changed: bool,
}

/// The state of a pull request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PutPullRequestState {
    /// Its URL.
    #[schema(max_length = 2048, example = "https://forge.example/acme/web/pull/7")]
    pub pr_url: String,
    /// `open`, `closed` or `merged`. A merged pull request stays merged.
    #[schema(value_type = PullRequestState, example = "merged")]
    pub pr_state: String,
    /// With `merged`: the full id of the merge commit, of the squashed commit, or of the last commit of a rebase.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 40, example = "4f1c2e9d8b7a6c5e4f3a2b1c0d9e8f7a6b5c4d3e")]
    pub merge_commit: Option<String>,
}

typed_fields! {
    DirectiveRevision.pr_state: PullRequestState;
    PutPullRequestState.pr_state: PullRequestState;
}
