//! `GET /projections/{artifact_id}/conflicts` and `GET /conflicts`.
//!
//! The list sorts the names of all artifacts that may have a conflict, and reads only those of its page.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use http::HeaderMap;
use plimsoll_domain::id::{ArtifactId, Status};
use plimsoll_domain::projection::{DecidedRef, Decider, Fact, FactKey, Resolution, Transition};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_storage::projection::{Lost, PAGE_ROWS_MAX};
use plimsoll_wire::http::v1::{ArtifactConflicts, Conflict, ConflictList, Conflicts, NewTransition, ProducedRef};
use plimsoll_wire::record::v1::StoredFact;
use tokio::task::yield_now;

use super::artifact_path::{ArtifactPath, ArtifactReader};
use super::explanation::{explanation, said, stands};
use super::past::may_read_removed;
use super::projection::produced_refs;
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::documented_problems::OfListing;
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, ProjectionReader, Query, time};
use crate::http::page::{self, List, Paging};
use crate::http::prefix_access::Reader;
use crate::http::response::cacheable_json;
use crate::parameters;
use crate::projections::artifact_index::{ArtifactIndex, LIST_WAIT_MAX};
use crate::projections::lost::{self, Authors};
use crate::projections::plane::ProjectionPlane;
use crate::projections::routes::explanation::OfArtifact;

const CONFLICT_LIST: List = List::with_letter(b'C');

/// The most artifacts that one page reads. Some turn out to have no conflict any more, because they were deleted or a write was undone.
const CANDIDATES_READ_MAX: usize = 2_000;

/// List the conflicts of an artifact
///
/// Its lost decisions, and other writes that two nodes accepted independently, of which only one can count. A deleted artifact is answered
/// too if its deletion has won over a decision, until its purge is due. The setting `anon_projections` does not allow that without an API
/// token.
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
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let caller = &reader.caller;
    let items = app.requests.turns.run(caller, || conflicts_of(&app, &reader, &artifact)).await??;
    let Lost { mut decisions, is_deleted } = app.projections.lost(&caller.tenant, &artifact).await?;
    if is_deleted && !may_read_removed(&app, (caller, &headers))? {
        decisions.clear();
    }
    if is_deleted && items.is_empty() && decisions.is_empty() {
        return Err(ApiError::not_projected());
    }
    Ok(cacheable_json(&Conflicts { items, lost: lost::decisions(&decisions, Authors::for_caller(caller)) }))
}

parameters! {
    pub(super) struct Recent in Query {
        /// Only artifacts with a conflict whose later write was accepted since this time. That can be long before this node had both.
        #[param(value_type = Option<String>, format = DateTime)]
        since: Option<UnixNanos> = time,
    }
}

/// List the artifacts that have conflicts
///
/// All artifacts with a lost decision, a ref that was resolved twice, or a transition id that was used twice. The one with the newest
/// conflict comes first. A deleted artifact is listed if its deletion has won over a decision, until its purge is due. The setting
/// `anon_projections` does not allow that without an API token.
#[utoipa::path(
    get,
    path = "/conflicts",
    tag = "projections",
    params(Recent, Paging),
    responses((status = 200, description = "A page of the artifacts.", body = ConflictList), OfListing),
)]
pub(super) async fn list_conflicts(
    app: App,
    State(plane): State<Arc<ProjectionPlane>>,
    ProjectionReader(reader): ProjectionReader,
    Query((Recent { since }, paging)): Query<(Recent, Paging)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let after = paging.after(CONFLICT_LIST, Rank::parse)?;
    let sees_deleted = may_read_removed(&app, (&reader.caller, &headers))?;
    // After a start the index takes a while, and that wait needs no turn.
    plane.index.read(&app.projections, &reader.caller.tenant, LIST_WAIT_MAX, |_| ()).await?;
    let listing = Listing { app: &app, reader: &reader, sees_deleted, since, after, limit: paging.limit() };
    let page = app.requests.turns.run(&reader.caller, || listing.page(&plane.index)).await??;
    Ok(cacheable_json(&page))
}

/// One request for a page of the list.
struct Listing<'a> {
    app: &'a App,
    reader: &'a Reader,
    sees_deleted: bool,
    since: Option<UnixNanos>,
    after: Option<Rank>,
    limit: usize,
}

/// Where an artifact stands in the list.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    newest_conflict: Reverse<Timestamp>,
    artifact: ArtifactId,
}

/// What a page has to read to find an artifact's conflicts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Needed {
    Head,
    History,
}

impl Listing<'_> {
    async fn page(&self, index: &ArtifactIndex) -> Result<ConflictList, ApiError> {
        let candidates = self.candidates(index).await?;
        let mut items = Vec::new();
        for (read, (rank, needed)) in (1..).zip(&candidates) {
            items.extend(self.item(&rank.artifact, *needed).await?);
            if read < candidates.len() && (items.len() == self.limit || read == CANDIDATES_READ_MAX) {
                return Ok(ConflictList { items, next: Some(page::encode(CONFLICT_LIST, &rank.to_text())) });
            }
            yield_now().await;
        }
        Ok(ConflictList { items, next: None })
    }

    /// The artifacts that may have a conflict, in their order, from the start of the page on.
    async fn candidates(&self, index: &ArtifactIndex) -> Result<Vec<(Rank, Needed)>, ApiError> {
        let Reader { caller: Caller { tenant, .. }, readable } = self.reader;
        let projections = &self.app.projections;
        let disputed = index.read(projections, tenant, LIST_WAIT_MAX, |index| index.disputed.clone()).await?;
        let reused = projections.artifacts_with_reuses(tenant).await?;
        let mut with_lost = projections.artifacts_with_lost_decisions(tenant, readable).await?;
        with_lost.retain(|(_, conflict)| self.sees_deleted || conflict.deleted_at.is_none());

        let in_history = disputed.into_iter().chain(reused).map(|(artifact, stamp)| (artifact, stamp, Needed::History));
        let in_head = with_lost.into_iter().map(|(artifact, conflict)| (artifact, conflict.since, Needed::Head));
        let mut by_artifact = BTreeMap::new();
        for (artifact, stamp, needed) in in_history.chain(in_head) {
            let (newest, most_needed) = by_artifact.entry(artifact).or_insert((stamp, needed));
            *newest = stamp.max(*newest);
            *most_needed = needed.max(*most_needed);
        }
        by_artifact
            .retain(|artifact, (newest, _)| Some(newest.time) >= self.since && readable.covers(artifact.as_str()));
        let ranked = |(artifact, (newest, needed))| (Rank { newest_conflict: Reverse(newest), artifact }, needed);
        let mut candidates = Vec::from_iter(by_artifact.into_iter().map(ranked));
        candidates.retain(|(rank, _)| Some(rank) > self.after.as_ref());
        candidates.sort_unstable();
        Ok(candidates)
    }

    /// `None` if the artifact has no conflict that the reader may see.
    async fn item(&self, artifact: &ArtifactId, needed: Needed) -> Result<Option<ArtifactConflicts>, ApiError> {
        let caller = &self.reader.caller;
        let Lost { decisions, is_deleted } = self.app.projections.lost(&caller.tenant, artifact).await?;
        if is_deleted && (decisions.is_empty() || !self.sees_deleted) {
            return Ok(None);
        }
        let conflicts = match needed {
            Needed::Head => Vec::new(),
            Needed::History => conflicts_of(self.app, self.reader, artifact).await?,
        };
        Ok((!conflicts.is_empty() || !decisions.is_empty()).then(|| ArtifactConflicts {
            artifact_id: artifact.to_string(),
            conflicts,
            lost: lost::decisions(&decisions, Authors::for_caller(caller)),
            deleted: is_deleted,
        }))
    }
}

impl Rank {
    fn to_text(&self) -> String {
        format!("{} {}", self.newest_conflict.0, self.artifact)
    }

    fn parse(text: &str) -> Option<Self> {
        let (stamp, artifact) = text.split_once(' ')?;
        Some(Self {
            newest_conflict: Reverse(Timestamp::parse(stamp).ok()?),
            artifact: ArtifactId::parse(artifact).ok()?,
        })
    }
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
    // The OpenAPI document promises this status for a callback.
    let status = transition.status.as_ref().map_or("(callback)", Status::as_str);
    NewTransition::new(transition.artifact.as_str(), transition.id.as_str(), status)
        .with_refs(produced_refs(transition.refs()))
}
