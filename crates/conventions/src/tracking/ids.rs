//! The ids of transitions: `track-`, twelve digits of the commit, and a digest of the content.
//!
//! Stores keep these ids. With another formula, a run would post the whole history a second time.

use std::collections::BTreeMap;

use plimsoll_domain::command_ids::{MOVED_REF_PREFIX, MOVED_STATUS_PREFIX, TRACK_PREFIX};
use plimsoll_domain::projection::{RefKey, RefMark, Resolution};
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::{Value, json};

use super::commits::Line;
use super::stored::StatusTransition;

/// Enough for a reader of a history to find the commit.
const COMMIT_DIGITS: usize = 12;

/// 128 bits.
const DIGEST_DIGITS: usize = 32;

/// Why the status of a commit is posted. Each reason has an id of its own, because a repeat never moves a transition forward.
#[derive(Debug, Clone, Copy)]
pub(super) enum Reason<'a> {
    /// The commit has changed the status.
    Change,
    /// The commit stands earlier than its date, as when that was in the future at its first post.
    OwnDate,
    /// The commit has moved the file back to a name that the store had as removed or retired.
    Move,
    /// It comes just after the transition with this id.
    Overrides(&'a str),
}

impl<'a> Reason<'a> {
    /// These texts are part of stored ids.
    const fn hashed(self) -> &'a str {
        match self {
            Self::Change => "",
            Self::OwnDate => "its own date",
            Self::Move => "the move",
            Self::Overrides(id) => id,
        }
    }
}

/// The status counts too: another `--field` or a later release may read another one from the same commit, and a node refuses a known id
/// with other content.
pub(super) fn of_status(artifact: &str, commit: &str, status: &str, reason: Reason<'_>) -> String {
    derive(commit, &[artifact, commit, status, reason.hashed()])
}

/// The time counts too, so that a title can come back after another.
pub(super) fn of_metadata(artifact: &str, commit: &str, [title, url]: [Option<&str>; 2], time: UnixNanos) -> String {
    derive(commit, &[artifact, commit, title.unwrap_or_default(), url.unwrap_or_default(), &time.to_text()])
}

pub(super) fn of_attributes(
    artifact: &str,
    commit: &str,
    attributes: &BTreeMap<String, Value>,
    time: UnixNanos,
) -> String {
    derive(commit, &[artifact, commit, &json!(attributes).to_string(), &time.to_text()])
}

pub(super) fn of_moved_mark(artifact: &str, key: &RefKey, mark: RefMark, time: UnixNanos) -> String {
    let mark = match mark {
        RefMark::Removed => "removed",
        RefMark::Restored => "restored",
    };
    let digest = digest(&[artifact, mark, &key.target_repo, &key.idempotency_key, &time.to_text()]);
    format!("{MOVED_REF_PREFIX}{digest}")
}

pub(super) fn of_moved_attribute(artifact: &str, name: &str, value: &Value, time: UnixNanos) -> String {
    format!("{MOVED_REF_PREFIX}{}", digest(&[artifact, name, &value.to_string(), &time.to_text()]))
}

pub(super) fn of_moved_title(artifact: &str, title: &Value, time: UnixNanos) -> String {
    format!("{MOVED_REF_PREFIX}{}", digest(&[artifact, &title.to_string(), &time.to_text()]))
}

pub(super) fn of_moved_status(artifact: &str, status: &str, time: UnixNanos) -> String {
    format!("{MOVED_STATUS_PREFIX}{}", digest(&[artifact, status, &time.to_text()]))
}

/// The winner counts, because it gives the copy its time. The last part keeps it apart from an earlier release's copy, which has a status.
pub(super) fn of_moved_ref(winner: &StatusTransition, key: &RefKey, resolution: Option<&Resolution>) -> String {
    let resolution = resolution.map(|Resolution { number, url, created_at }| format!("{number} {url} {created_at}"));
    let resolution = resolution.unwrap_or_default();
    let digest = digest(&[&winner.artifact, &winner.id, &key.target_repo, &key.idempotency_key, &resolution, "ref"]);
    format!("{MOVED_REF_PREFIX}{digest}")
}

/// The idempotency key for the copy of a ref whose own key is taken.
pub(super) fn key_of_moved_ref(resolution: &Resolution) -> String {
    format!("moved-{}", digest(&[&resolution.number.to_string(), &resolution.url]))
}

fn derive(commit: &str, parts: &[&str]) -> String {
    format!("{TRACK_PREFIX}{commit:.COMMIT_DIGITS$}-{}", digest(parts))
}

pub(super) fn digest(parts: &[&str]) -> String {
    blake3::hash(parts.join("\0").as_bytes()).to_hex()[..DIGEST_DIGITS].to_owned()
}

/// The first digits of the commit in an id of `track`.
pub(super) fn commit_digits(id: &str) -> Option<&str> {
    id.strip_prefix(TRACK_PREFIX)?.get(..COMMIT_DIGITS)
}

/// Whether a run has read this status from a commit of this line. An override is no reading: it may be newer than all its commits.
pub(super) fn is_reading_of(line: &Line, StatusTransition { artifact, id, status, .. }: &StatusTransition) -> bool {
    let Some(commit) = commit_digits(id).and_then(|digits| line.find(digits)) else { return false };
    [Reason::Change, Reason::OwnDate].into_iter().any(|reason| of_status(artifact, commit, status, reason) == *id)
}
