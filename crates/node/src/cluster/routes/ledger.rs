//! The routes under `/cluster/ledger`, with which an operator forms, recovers and verifies the ledger.

use axum::response::{IntoResponse, Response};
use http::StatusCode;
use plimsoll_ledger_cluster::consensus::{FormError, LedgerState, RecoverError, SubmitError};
use plimsoll_ledger_server::ledger::documented_problems::OfLedgerRead;
use plimsoll_ledger_server::ledger::errors::submit_error;
use plimsoll_ledger_server::ledger::requests::{ledger_of, unless_disk_hangs};
use plimsoll_ledger_wire::http::v1::{LedgerFormed, LedgerVerification};
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::{ApiError, ELECTION_RETRY, OPERATOR_RETRY};
use plimsoll_server::http::extract::{NoQuery, Operator};
use plimsoll_server::http::response::json;
use plimsoll_server::problems;
use plimsoll_wire::problem::Kind;

problems! {
    OfForming: LedgerFormed, MemberDisagrees, ProductUnavailable;
    OfRecovery: LedgerFormed, MemberDisagrees, LedgerNotFormed, ProductUnavailable;
}

/// Form the ledger of the cluster
///
/// Do this once, at any node. All members have to agree; otherwise nothing changes. The response comes when the voters have joined, which
/// can take some seconds. A single node has a ledger from the start, and nodes that join it share that ledger.
#[utoipa::path(
    post,
    path = "/cluster/ledger",
    tag = "cluster",
    responses((status = 201, description = "The ledger is formed.", body = LedgerFormed), OfForming),
)]
pub(super) async fn post_ledger(app: App, _: Operator, _: NoQuery) -> Result<Response, ApiError> {
    let ledger = ledger_of(&app)?;
    if app.cluster.as_ref().is_some_and(|cluster| !cluster.is_ready() || !cluster.knows_members()) {
        let detail = "the node has not reached all members yet, and all have to agree";
        return Err(ApiError::new(Kind::NotReady, detail).retry_after(ELECTION_RETRY));
    }
    let id = unless_disk_hangs(ledger, ledger.form()).await?.map_err(form_error)?.to_string();
    Ok((StatusCode::CREATED, json(&LedgerFormed { id })).into_response())
}

fn form_error(error: FormError) -> ApiError {
    let detail = error.to_string();
    match error {
        FormError::There(_) => ApiError::new(Kind::LedgerFormed, detail),
        FormError::NotAgreed(_) => ApiError::new(Kind::MemberDisagrees, detail).retry_after(ELECTION_RETRY),
        FormError::NotJoined(_) => ApiError::new(Kind::NotReady, detail).retry_after(ELECTION_RETRY),
        FormError::Start(error) => {
            tracing::error!(%error, "cannot form the ledger");
            ApiError::new(Kind::StorageFailed, "this node cannot form the ledger; see its log")
        }
    }
}

/// Continue a ledger whose quorum is lost for good
///
/// Starts a new ledger with the data of this node, and the remaining members join it. Use this only if a majority of the voters will never
/// come back: data that only they had is lost.
#[utoipa::path(
    post,
    path = "/cluster/ledger/recovery",
    tag = "cluster",
    responses((status = 201, description = "The new ledger.", body = LedgerFormed), OfRecovery),
)]
pub(super) async fn post_recovery(app: App, _: Operator, _: NoQuery) -> Result<Response, ApiError> {
    let ledger = ledger_of(&app)?;
    let id = unless_disk_hangs(ledger, ledger.recover()).await?.map_err(recover_error)?.to_string();
    Ok((StatusCode::CREATED, json(&LedgerFormed { id })).into_response())
}

fn recover_error(error: RecoverError) -> ApiError {
    let detail = error.to_string();
    match error {
        RecoverError::None => submit_error(SubmitError::Unavailable(LedgerState::None)),
        RecoverError::Unfit => ApiError::new(Kind::NotReady, detail).retry_after(OPERATOR_RETRY),
        RecoverError::HasMajority => ApiError::new(Kind::LedgerFormed, detail),
        RecoverError::Elsewhere(_) | RecoverError::Unanswered(_) => ApiError::new(Kind::MemberDisagrees, detail),
        RecoverError::Start(error) => {
            tracing::error!(%error, "cannot recover the ledger");
            ApiError::new(Kind::StorageFailed, "this node cannot recover the ledger; see its log")
        }
    }
}

/// Check the ledger against its events
///
/// Replays all events, and compares the result with the state on this node. This takes some seconds for a million events.
#[utoipa::path(
    get,
    path = "/cluster/ledger/verification",
    tag = "cluster",
    responses((status = 200, description = "The result.", body = LedgerVerification), OfLedgerRead),
)]
pub(super) async fn get_verification(app: App, _: Operator, _: NoQuery) -> Result<Response, ApiError> {
    let ledger = ledger_of(&app)?;
    let verified = unless_disk_hangs(ledger, ledger.verify()).await??;
    Ok(json(&LedgerVerification {
        is_sound: verified.kept == verified.folded,
        events: verified.events,
        digest: verified.kept.to_string(),
        folded_digest: verified.folded.to_string(),
    }))
}
