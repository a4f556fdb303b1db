//! Maps errors to gRPC's status codes, by way of the problems of the HTTP API.

use std::fmt::Display;

use plimsoll_ledger_cluster::consensus::SubmitError;
use plimsoll_server::http::error::ApiError;
use plimsoll_wire::problem::Kind;
use tonic::metadata::MetadataValue;
use tonic::{Code, Response, Status};

/// The status for any error that the HTTP API knows.
pub(super) fn status(error: impl Into<ApiError>) -> Status {
    let problem = error.into().problem;
    let code = match (problem.known_kind(), problem.status) {
        // The problem would ask for an idempotency key, which `Ingest` does not need.
        (Some(Kind::OutcomeUnknown), _) => {
            return Status::unavailable(format!("{}: repeat the call", SubmitError::OutcomeUnknown));
        }
        (Some(Kind::BranchNotFound | Kind::CannotForce | Kind::OtherRunner), _) | (_, 400 | 422) => {
            Code::InvalidArgument
        }
        (_, 401) => Code::Unauthenticated,
        (_, 403) => Code::PermissionDenied,
        (_, 429 | 507) => Code::ResourceExhausted,
        (_, 502..=504) => Code::Unavailable,
        _ => Code::Internal,
    };
    Status::new(code, problem.detail)
}

/// A response to a call that may name projects. The warning lacks the name, which need not be ASCII.
pub(super) fn with_project_warning<Message>(message: Message, has_unknown_project: bool) -> Response<Message> {
    let mut response = Response::new(message);
    if has_unknown_project {
        let warning = MetadataValue::from_static("the call names a project that no results of the queue have listed");
        response.metadata_mut().insert("plimsoll-warning", warning);
    }
    response
}

/// A field breaks a rule, such as "must not be empty".
pub(super) fn invalid(field: &str, rule: impl Display) -> Status {
    Status::invalid_argument(format!("{field} {rule}"))
}

#[cfg(test)]
mod tests {
    use plimsoll_ledger_cluster::consensus::LedgerState;
    use plimsoll_ledger_domain::Refusal;

    use super::*;
    use crate::validation::error::QueueError;

    #[test]
    fn errors_that_a_retry_may_overcome_are_unavailable() {
        let of_ledger = [
            SubmitError::NoMajority,
            SubmitError::OutcomeUnknown,
            SubmitError::UpgradeNeeded,
            SubmitError::Unreadable,
            SubmitError::Unavailable(LedgerState::None),
            SubmitError::Refused(Refusal::HeadMoved),
        ];
        for error in of_ledger.map(QueueError::from).into_iter().chain([QueueError::StillFetching]) {
            let status = status(error);
            assert_eq!(status.code(), Code::Unavailable, "{status}");
        }
    }
}
