//! `GET /projections/{artifact_id}/conflicts` and `GET /conflicts`.

use std::collections::BTreeSet;

use axum::response::Response;
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{Body, DecidedRef, Decider, Fact, Resolution};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::{ArtifactConflicts, Conflict, ConflictList, Conflicts, ProducedRef, Said};
use tokio::task::yield_now;

use super::artifact_path::ArtifactPath;
use super::explanation::{explanation, said, stands};
use crate::app::App;
use crate::http::access::Caller;
use crate::http::documented_problems::{OfArtifact, OfListing};
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, ProjectionReader, Query, parameters, time};
use crate::http::page::Limit;
use crate::http::response::cacheable_json;
use crate::projections::artifact_index::LIST_WAIT_MAX;
use crate::projections::export::posted;

/// How many reused transition ids of all tenants are read for a list.
const REUSES_READ_MAX: usize = 1_000;

/// List the conflicts of an artifact
///
/// Writes that two nodes accepted independently, and of which only one can count.
#[utoipa::path(
    get,
    path = "/projections/{artifact_id}/conflicts",
    tag = "projections",
    params(ArtifactPath),
    responses((status = 200, description = "The conflicts.", body = Conflicts), OfArtifact),
)]
pub(super) async fn get_conflicts(
    app: App,
    ProjectionReader(Caller { tenant, .. }): ProjectionReader,
    ArtifactPath { artifact_id: artifact }: ArtifactPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let items = conflicts_of(&app, &tenant, &artifact).await?;
    if items.is_empty() && app.projections.cursor(&tenant, &artifact).await?.is_none() {
        return Err(ApiError::not_projected());
    }
    Ok(cacheable_json(&Conflicts { items }))
}

parameters! {
    pub(super) struct Recent in Query {
        /// Only artifacts that have got a conflict since this time.
        #[param(value_type = Option<String>, format = DateTime)]
        since: Option<UnixNanos> = time,
        /// The maximum number of artifacts. The default is 100.
        #[param(value_type = Option<u32>, minimum = 1, maximum = 1000)]
        limit: Option<Limit> = Limit::parse,
    }
}

/// List the artifacts that have conflicts
///
/// The one with the newest conflict comes first. The list is made from the newest 1,000 conflicts of refs, and from 1,000 of the
/// reused transition ids of all tenants.
#[utoipa::path(
    get,
    path = "/conflicts",
    tag = "projections",
    params(Recent),
    responses((status = 200, description = "The artifacts.", body = ConflictList), OfListing),
)]
pub(super) async fn list_conflicts(
    app: App,
    ProjectionReader(Caller { tenant, .. }): ProjectionReader,
    Query(Recent { since, limit }): Query<Recent>,
) -> Result<Response, ApiError> {
    let limit = Limit::or_default(limit);
    let of_refs =
        app.indexes.artifacts.read(&app.projections, &tenant, LIST_WAIT_MAX, |index| index.conflicts().clone());
    let mut candidates = of_refs.await?;
    candidates.extend(app.projections.artifacts_with_reuses(&tenant, REUSES_READ_MAX)?);
    candidates.retain(|stamp, _| Some(stamp.time) >= since);
    let (mut items, mut seen) = (Vec::new(), BTreeSet::new());
    for artifact in candidates.into_values().rev().filter(|artifact| seen.insert(artifact.clone())) {
        if app.projections.cursor(&tenant, &artifact).await?.is_none() {
            continue;
        }
        let conflicts = conflicts_of(&app, &tenant, &artifact).await?;
        if !conflicts.is_empty() {
            items.push(ArtifactConflicts { artifact_id: artifact.into(), conflicts });
        }
        if items.len() == limit {
            break;
        }
        yield_now().await;
    }
    Ok(cacheable_json(&ConflictList { items }))
}

async fn conflicts_of(app: &App, tenant: &TenantId, artifact: &ArtifactId) -> Result<Vec<Conflict>, ApiError> {
    let reused = app.projections.reused(tenant, artifact).await?;
    let refs = explanation(app, tenant, artifact).await?.map(|(_, explanation)| explanation.refs).unwrap_or_default();
    Ok(refs.iter().flat_map(disputes).chain(reused.iter().filter_map(lost)).collect())
}

fn disputes(decided: &DecidedRef) -> Vec<Conflict> {
    let conflict = |(by, resolution): &(Decider, Resolution)| Conflict::ResolvedTwice {
        stands: stands(decided),
        stands_by: said(&decided.by),
        lost: ProducedRef::from_parts(&decided.key, Some(resolution)),
        lost_by: said(by),
    };
    decided.disputed.iter().map(conflict).collect()
}

fn lost(fact: &Fact) -> Option<Conflict> {
    let Body::Transition(transition) = &fact.body else { return None };
    let lost = posted(transition);
    let by = Said { transition_id: lost.transition_id.clone(), stamp: fact.first.to_string() };
    Some(Conflict::IdUsedTwice { lost, lost_by: by })
}
