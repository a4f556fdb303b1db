//! `GET /where`.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use http::request::Parts;
use plimsoll_cluster::status::Freshness;
use plimsoll_domain::id::Region;
use plimsoll_ledger_cluster::consensus::LedgerState;
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_ledger_wire::http::v1;
use plimsoll_ledger_wire::http::v1::StepKind;
use plimsoll_server::http::access::Scope;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{Query, any_text, wants_latest};
use plimsoll_server::http::freshness;
use plimsoll_server::http::mounted::Mounted;
use plimsoll_server::parameters;
use plimsoll_wire::http::v1::FreshnessState;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::lookup::Lookup;
use super::state::WhereState;
use super::{answer, comparison_route, not_found, rollout};
use crate::ledger::documented_problems::OfLedgerRead;
use crate::ledger::errors::submit_error;
use crate::ledger::node_ledger::consensus_of;
use crate::ledger::requests::{Reading, age_of, ledger_of};

pub fn router() -> OpenApiRouter<Mounted<WhereState>> {
    OpenApiRouter::new()
        .routes(routes!(get_where))
        .routes(routes!(comparison_route::get_comparison))
        .routes(routes!(rollout::environments::list_rollout_environments))
        .routes(routes!(rollout::changes::list_rollout_changes))
}

parameters! {
    struct Change in Query {
        /// A pull request as its URL, `owner/repo#7`, `#7` or `7`; a commit or 7 or more of its first digits; a tag or a branch, as
        /// `owner/repo@v1.4.2`; an artifact, or the path of its document; a directive; or the id, digest or name of a package. The prefixes `artifact:`, `directive:` and `package:` choose one kind.
        #[param(value_type = String, min_length = 1, example = "acme/web#7")]
        of: Option<String> = any_text,
        /// For an artifact: list only its `refs` in this repository.
        #[param(min_length = 1, example = "acme/web")]
        repository: Option<String> = any_text,
    }
}

/// Find out where a change is
///
/// How far a change has come: asked for, tracked, merged, validated, released, packaged, running; and what it waits for. The node answers from its own
/// data, also while it is cut off. If several things match, the answer lists them. For an artifact, `refs` has a row for each pull request.
#[utoipa::path(
    get,
    path = "/where",
    tag = "where",
    params(
        Change,
        ("Plimsoll-Consistency" = Option<String>, Header, description = "`latest` includes the latest changes of the ledger at all nodes. \
            It needs a quorum."),
    ),
    responses((status = 200, description = "The steps of the change, or several matches.", body = v1::Whereabouts), OfLedgerRead),
)]
async fn get_where(app: App, State(state): State<Arc<WhereState>>, head: Parts) -> Result<Response, ApiError> {
    let reading = begin(&app, &head).await?;
    let Query(Change { of, repository }) = Query::of(&head.uri)?;
    let text = of.as_deref().map(str::trim).filter(|text| !text.is_empty()).ok_or_else(|| {
        ApiError::bad_request("of", "must name a pull request, commit, artifact, directive or package")
    })?;
    if repository.as_deref().is_some_and(|name| RepositoryName::new(name).as_str().is_empty()) {
        return Err(ApiError::bad_request("repository", "must name a repository, such as acme/web"));
    }
    let (tenant, consensus) = (&reading.tenant, &reading.ledger);
    let environments = state.environments.of(consensus, tenant)?;
    let lookup = Lookup::new(tenant, consensus, &app.projections, &state.indexes, environments);
    // Taken first, because what arrives later may not be in the answer.
    let freshness = freshness::of_node(&app);
    let Some(mut found) = answer(&lookup, text, repository.as_deref()).await? else {
        return Err(reading.aged(not_found::explain(&lookup, text).await?));
    };
    if repository.is_some() && found.artifact.is_none() && found.matches.is_empty() {
        return Err(ApiError::bad_request("repository", "is only for an artifact, such as a spec"));
    }
    if let Some(artifact) = &mut found.artifact {
        artifact.doubt = doubt_about_refs(&freshness);
    }
    found.staleness_ms = reading.age.to_str().ok().and_then(|age| age.parse().ok());
    found.cut_off = !matches!(consensus.state(), LedgerState::Ready | LedgerState::None);
    let of_rows = found.refs.iter_mut().flat_map(|row| &mut row.steps);
    for step in found.steps.iter_mut().chain(of_rows).filter(|step| found.cut_off && step.kind() != StepKind::Tracked) {
        step.staleness_ms = found.staleness_ms;
    }
    Ok(reading.answer(&found))
}

/// Refs replicate without a quorum, so even the majority may lack a pull request that another region has linked.
fn doubt_about_refs(freshness: &Freshness) -> Option<String> {
    if freshness.state == FreshnessState::Current {
        return None;
    }
    let regions: Vec<_> =
        freshness.regions_missing.iter().chain(&freshness.regions_degraded).map(Region::as_str).collect();
    let source = if regions.is_empty() { "other nodes".to_owned() } else { regions.join(", ") };
    Some(format!("its status and links may be stale, because this node lacks recent writes from {source}"))
}

/// A cluster that has no ledger still has artifacts.
pub(super) async fn begin(app: &App, head: &Parts) -> Result<Reading, ApiError> {
    if consensus_of(app).is_none_or(|ledger| ledger.id().is_some()) {
        return Reading::begin(app, &head.headers).await;
    }
    let caller = app.authorize(&head.headers, Scope::Read)?;
    let ledger = ledger_of(app)?;
    if wants_latest(&head.headers)? {
        ledger.catch_up_with_latest().await.map_err(submit_error)?;
    }
    Ok(Reading::of(ledger, caller, age_of(ledger)))
}
