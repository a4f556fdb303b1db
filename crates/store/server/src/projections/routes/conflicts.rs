//! `GET /projections/{artifact_id}/conflicts` and `GET /conflicts`.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use plimsoll_domain::id::{ArtifactId, Status};
use plimsoll_domain::projection::{DecidedRef, Decider, Fact, FactKey, Resolution, Transition};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::PAGE_ROWS_MAX;
use plimsoll_wire::http::v1::{ArtifactConflicts, Conflict, ConflictList, Conflicts, NewTransition, ProducedRef};
use plimsoll_wire::record::v1::StoredFact;
use tokio::task::yield_now;

use super::artifact_path::{ArtifactPath, ArtifactReader};
use super::explanation::{explanation, said, stands};
use super::projection::produced_refs;
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::documented_problems::OfListing;
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, ProjectionReader, Query, time};
use crate::http::page::Limit;
use crate::http::prefix_access::Reader;
use crate::http::response::cacheable_json;
use crate::parameters;
use crate::projections::artifact_index::{ArtifactIndex, LIST_WAIT_MAX};
use crate::projections::plane::ProjectionPlane;
use crate::projections::routes::explanation::OfArtifact;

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
    ArtifactReader(reader, artifact): ArtifactReader,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let items = app.requests.turns.run(&reader.caller, || conflicts_of(&app, &reader, &artifact)).await??;
    if items.is_empty() && app.projections.cursor(&reader.caller.tenant, &artifact).await?.is_none() {
        return Err(ApiError::not_projected());
    }
    Ok(cacheable_json(&Conflicts { items, lost: Vec::new() }))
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
    State(plane): State<Arc<ProjectionPlane>>,
    ProjectionReader(reader): ProjectionReader,
    Query(Recent { since, limit }): Query<Recent>,
) -> Result<Response, ApiError> {
    // After a start the index takes a while, and that wait needs no turn.
    plane.index.read(&app.projections, &reader.caller.tenant, LIST_WAIT_MAX, |_| ()).await?;
    let read = || recent_conflicts(&app, &plane.index, &reader, since, Limit::or_default(limit));
    let items = app.requests.turns.run(&reader.caller, read).await??;
    Ok(cacheable_json(&ConflictList { items, next: None }))
}

async fn recent_conflicts(
    app: &App,
    index: &ArtifactIndex,
    reader: &Reader,
    since: Option<UnixNanos>,
    limit: usize,
) -> Result<Vec<ArtifactConflicts>, ApiError> {
    let tenant = &reader.caller.tenant;
    let of_refs = index.read(&app.projections, tenant, LIST_WAIT_MAX, |index| index.conflicts.clone());
    let mut candidates = of_refs.await?;
    candidates.extend(app.projections.artifacts_with_reuses(tenant, REUSES_READ_MAX)?);
    candidates.retain(|stamp, artifact| Some(stamp.time) >= since && reader.readable.covers(artifact.as_str()));
    let mut items = Vec::new();
    let mut seen = BTreeSet::new();
    for artifact in candidates.into_values().rev().filter(|artifact| seen.insert(artifact.clone())) {
        if app.projections.cursor(tenant, &artifact).await?.is_none() {
            continue;
        }
        let conflicts = conflicts_of(app, reader, &artifact).await?;
        if !conflicts.is_empty() {
            items.push(ArtifactConflicts { artifact_id: artifact.into(), conflicts, lost: Vec::new(), deleted: false });
        }
        if items.len() == limit {
            break;
        }
        yield_now().await;
    }
    Ok(items)
}

async fn conflicts_of(app: &App, reader: &Reader, artifact: &ArtifactId) -> Result<Vec<Conflict>, ApiError> {
    let Reader { caller, readable } = reader;
    let tenant = &caller.tenant;
    let explained = explanation(app, tenant, artifact, PAGE_ROWS_MAX).await?;
    let mut refs = explained.map(|(_, explanation)| explanation.refs).unwrap_or_default();
    let mut reused = Vec::new();
    for lost in app.projections.reused(tenant, artifact).await? {
        let (Some(transition), Some(by)) = (lost.transition(), Decider::of(&lost)) else { continue };
        let standing = app.projections.facts_by_key(&[FactKey::of(tenant, &lost)])?.pop().flatten();
        // In a conflict that an earlier release has stored, the two contents of an id can belong to two artifacts.
        let is_readable = |fact: &Fact| readable.covers(fact.artifact().as_str());
        let is_hidden = |stored: &StoredFact| stored.fact.is_undone() || !is_readable(&stored.fact);
        if !is_readable(&lost) || standing.as_ref().is_some_and(is_hidden) {
            continue;
        }
        if standing.is_some_and(|stored| stored.fact.transition().is_some_and(|own| own.merge(transition).is_some())) {
            add_disputes(&mut refs, transition, &by);
        } else {
            reused.push(Conflict::IdUsedTwice { lost: content(transition), lost_by: said(&by, caller) });
        }
    }
    Ok(refs.iter().flat_map(|decided| disputes(decided, caller)).chain(reused).collect())
}

/// Adds the resolutions of a callback that lost to another one under the same transition id: the history has only the winner.
fn add_disputes(refs: &mut [DecidedRef], lost: &Transition, by: &Decider) {
    for decided in refs {
        let is_other =
            |resolution: &&Resolution| decided.resolution.as_ref().is_some_and(|own| !own.agrees_with(resolution));
        let other = lost.resolution_of(&decided.key).filter(is_other);
        decided.disputed.extend(other.map(|resolution| (by.clone(), resolution.clone())));
    }
}

fn disputes(decided: &DecidedRef, caller: &Caller) -> Vec<Conflict> {
    let conflict = |(by, resolution): &(Decider, Resolution)| Conflict::ResolvedTwice {
        stands: stands(decided),
        stands_by: said(&decided.by, caller),
        lost: ProducedRef::from_parts(&decided.key, Some(resolution)),
        lost_by: said(by, caller),
    };
    decided.disputed.iter().map(conflict).collect()
}

fn content(transition: &Transition) -> NewTransition {
    // Clients of 0.1.9 need a status here, and refuse all further fields.
    let status = transition.status.as_ref().map_or("(callback)", Status::as_str);
    NewTransition::new(transition.artifact.as_str(), transition.id.as_str(), status)
        .with_refs(produced_refs(transition.refs()))
}
