//! The problem documents for the ledger's errors and refusals.

use http::{HeaderName, HeaderValue, header};
use plimsoll_ledger_cluster::consensus::{LedgerState, SubmitError};
use plimsoll_ledger_domain::{Refusal, Version};
use plimsoll_server::http::error::{ApiError, ELECTION_RETRY, OPERATOR_RETRY, STORE_RETRY};
use plimsoll_wire::problem::Kind;

pub(crate) const UPLOAD_OFFSET: HeaderName = HeaderName::from_static("upload-offset");

/// The problem for a request that cannot be answered while the disk of the ledger hangs. It leaves open whether anything was stored.
pub fn disk_hangs() -> ApiError {
    ApiError::new(Kind::StorageFailed, "the disk of the ledger hangs on this node").retry_after(STORE_RETRY)
}

pub(crate) fn entity_tag(version: Version) -> HeaderValue {
    HeaderValue::try_from(format!("\"{version}\"")).expect("digits are visible ASCII")
}

/// Says where an upload goes on.
pub(crate) fn other_offset(present: u64, detail: String) -> ApiError {
    ApiError::new(Kind::OtherOffset, detail).header(UPLOAD_OFFSET, HeaderValue::from(present))
}

pub fn not_found(what: &str) -> ApiError {
    ApiError::new(Kind::NotFound, format!("there is no such {what}"))
}

pub fn submit_error(error: SubmitError) -> ApiError {
    let detail = error.to_string();
    match error {
        SubmitError::Refused(refusal) => refusal_error(refusal),
        SubmitError::Unavailable(LedgerState::None) => {
            let detail = "the cluster has no ledger yet: `plimsoll cluster init` forms one, once, at any node";
            ApiError::new(Kind::LedgerNotFormed, detail).retry_after(OPERATOR_RETRY)
        }
        SubmitError::Unavailable(_) => ApiError::new(Kind::NotReady, detail).retry_after(ELECTION_RETRY),
        SubmitError::UpgradeNeeded => ApiError::new(Kind::UpgradeNeeded, detail).retry_after(OPERATOR_RETRY),
        SubmitError::Unreadable => ApiError::new(Kind::StorageFailed, detail).retry_after(OPERATOR_RETRY),
        SubmitError::NoMajority => no_quorum(),
        SubmitError::OutcomeUnknown => outcome_unknown(),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
pub(crate) fn refusal_error(refusal: Refusal) -> ApiError {
    let detail = refusal.to_string();
    match refusal {
        Refusal::KeyReused => ApiError::new(Kind::KeyReused, detail).in_field("idempotency-key"),
        Refusal::NotThere | Refusal::Retired => ApiError::new(Kind::NotFound, detail),
        Refusal::OtherVersion { present } => {
            ApiError::new(Kind::OtherVersion, detail).header(header::ETAG, entity_tag(present))
        }
        Refusal::Unconditional { present } => {
            let detail = format!("{detail}: read it, and send If-Match: \"{present}\" to replace it");
            ApiError::new(Kind::VersionRequired, detail).header(header::ETAG, entity_tag(present))
        }
        Refusal::Merged => ApiError::new(Kind::PullRequestMerged, detail),
        Refusal::PullRequestFull => ApiError::new(Kind::PullRequestFull, detail),
        Refusal::BranchAlone => ApiError::new(Kind::InvalidField, detail).in_field("pr_branch"),
        Refusal::Finalized { manifest } => {
            let tag = HeaderValue::try_from(format!("\"{manifest}\"")).expect("a digest is ASCII");
            ApiError::new(Kind::PackageFinalized, detail).header(header::ETAG, tag)
        }
        Refusal::DuplicatePath => ApiError::new(Kind::DuplicatePath, detail).in_field("relative_path"),
        Refusal::PathInOtherCase | Refusal::PathIsFolder | Refusal::FolderIsFile => {
            ApiError::new(Kind::InvalidField, detail).in_field("relative_path")
        }
        Refusal::PackageFull => ApiError::new(Kind::PackageFull, detail),
        Refusal::BytesDropped => ApiError::new(Kind::BytesNotHere, format!("{detail}: send them")),
        Refusal::NotLater { .. } => ApiError::new(Kind::InvalidField, detail).in_field("new_expires_at"),
        Refusal::Held => ApiError::new(Kind::PackageHeld, detail),
        Refusal::UploadEnded => ApiError::new(Kind::UploadEnded, detail),
        Refusal::OtherOffset { present } => other_offset(present, detail),
        Refusal::HeadMoved => ApiError::new(Kind::SourceUnavailable, detail).retry_after(ELECTION_RETRY),
        Refusal::AlreadyBuilding | Refusal::QueueFull => {
            ApiError::new(Kind::CannotForce, detail).in_field("force_full")
        }
        Refusal::LeaseLost => ApiError::new(Kind::LeaseLost, detail),
        Refusal::NoSuchPackage => ApiError::new(Kind::NotFound, detail),
        Refusal::PackageOpen => ApiError::new(Kind::PackageOpen, detail),
        // No client asks for that, and the node draws again.
        Refusal::IdTaken | Refusal::NotDue => ApiError::new(Kind::Internal, detail),
    }
}

/// No quorum of the ledger has answered, and nothing was stored.
pub(crate) fn no_quorum() -> ApiError {
    ApiError::new(Kind::NoMajority, SubmitError::NoMajority.to_string()).retry_after(ELECTION_RETRY)
}

/// A write to the ledger may have been stored.
pub(crate) fn outcome_unknown() -> ApiError {
    let error = SubmitError::OutcomeUnknown;
    let detail = format!("{error}: send the request again, with the Idempotency-Key of this answer");
    ApiError::new(Kind::OutcomeUnknown, detail).retry_after(ELECTION_RETRY)
}

pub(crate) fn ledger_disk_is_full() -> ApiError {
    let detail = "the disk of this node is full, so it cannot follow the ledger: ask another node";
    ApiError::new(Kind::NoMajority, detail).retry_after(STORE_RETRY)
}
