//! `POST /cluster/init`.

use axum::response::Response;
use plimsoll_cluster::members::init::InitError;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::{ApiError, ELECTION_RETRY};
use plimsoll_server::http::extract::{NoQuery, Operator};
use plimsoll_server::http::response::json;
use plimsoll_server::problems;
use plimsoll_wire::http::v1::{ClusterFormed, MemberName};
use plimsoll_wire::problem::Kind;

use super::members::alone;

problems! {
    OfInit: NoSuchRoute, MemberDisagrees, LedgerFormed;
}

/// Start a new cluster and its ledger
///
/// Send this once, to any node. All seeds and members have to agree within 15 seconds; otherwise nothing changes. The response comes when
/// all members accept writes, or after a minute. It is safe to repeat the request, and a cluster that is formed stays as it is.
#[utoipa::path(
    post,
    path = "/cluster/init",
    tag = "cluster",
    responses((status = 200, description = "The cluster is formed.", body = ClusterFormed), OfInit),
)]
pub(super) async fn init_cluster(app: App, _: Operator, _: NoQuery) -> Result<Response, ApiError> {
    let cluster = app.cluster.as_ref().ok_or_else(alone)?;
    let formed = cluster.init().await.map_err(|error| problem(&error))?;
    Ok(json(&ClusterFormed {
        cluster_id: formed.cluster.to_string(),
        ledger_id: formed.ledger.map(|id| id.to_string()),
        was_formed: formed.was_formed,
        members: formed.members.iter().map(MemberName::from).collect(),
    }))
}

fn problem(error: &InitError) -> ApiError {
    let detail = error.to_string();
    match error {
        InitError::NoPromise(_) => ApiError::new(Kind::MemberDisagrees, detail).retry_after(ELECTION_RETRY),
        InitError::OnlySeed
        | InitError::CopiedDirectory
        | InitError::UnfinishedRestore(_)
        | InitError::WithoutLedger(_)
        | InitError::TwoClusters { .. } => ApiError::new(Kind::BadRequest, detail),
        InitError::TwoLedgers(..) => ApiError::new(Kind::LedgerFormed, detail),
        InitError::Unfinished(_) => ApiError::not_ready(detail),
    }
}
