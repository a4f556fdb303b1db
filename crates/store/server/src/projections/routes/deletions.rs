//! `POST /retirements`: deletes many artifacts with one request, each only if it still has the version that the client has read.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::{Expectation, Refusal, Token};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::error::WriteError;
use plimsoll_wire::http::v1::{ArtifactVersion, DeleteRequest, Deletions, FreshnessState};

use super::accepted_write::count_outcome;
use super::replication::{Replication, Written};
use crate::http::error::{ApiError, invalid};
use crate::http::extract::{NoQuery, from_json, read_whole, wanted_ack};
use crate::http::freshness;
use crate::http::prefix_access::Repairer;
use crate::http::response::json;
use crate::problems;
use crate::projections::plane::ProjectionPlane;

/// As many as a page of a list has.
const ARTIFACTS_MAX: usize = 1_000;

const NOT_CURRENT: &str = "this node is not current, so a deletion could hide a newer status from another member. To delete anyway, set \
                           allow_stale to true (--force on the command line)";

problems! {
    OfDeletions with JSON_BODY: ClockFenced, UnderReplicated, DiskFull;
}

/// Delete many artifacts
///
/// Deletes each of up to 1,000 artifacts that still has the given version at this node. A node that is not current answers 503, unless the
/// request allows that. After an error some artifacts may be deleted, and it is safe to repeat the request at the same node. It needs the
/// scope `write` or `projections:repair`.
#[utoipa::path(
    post,
    path = "/retirements",
    tag = "projections",
    params(
        ("Plimsoll-Ack" = Option<String>, Header, pattern = "^(regions=)?[0-9]{1,9}$",
            description = "Where the deletions must be on disk before the response, as for a post."),
    ),
    request_body(content = DeleteRequest, content_type = "application/json"),
    responses(
        (status = 200, description = "The deletions are on the disk of this node.", body = Deletions,
            headers(("Plimsoll-Copies" = u32, description = "The number of disks that are known to have the deletions."))),
        OfDeletions,
    ),
)]
pub(super) async fn delete_projections(
    State(plane): State<Arc<ProjectionPlane>>,
    request: Request,
) -> Result<Response, ApiError> {
    let (head, body) = request.into_parts();
    let repairer = plane.authorize_repair(&head.headers)?;
    NoQuery::of(&head.uri)?;
    let ack = wanted_ack(&head.headers)?;
    let text = read_whole(plane.app.requests.body_memory.of_tenant(&repairer.tenant), &head.headers, body).await?;
    let DeleteRequest { artifacts, allow_stale, .. } = from_json(&text)?;
    let artifacts = parse(artifacts, &repairer)?;

    let _permit = plane.app.requests.limits.batches.acquire_for(&repairer.tenant)?;
    let replication = Replication::begin(&plane, ack, Written::Retirement);
    plane.clock_checked().await;
    if !allow_stale && freshness::of_node(&plane.app).state != FreshnessState::Current {
        return Err(ApiError::not_ready(NOT_CURRENT));
    }
    let deletions = delete(&plane, &repairer, artifacts).await?;
    // A request that deletes nothing waits too: it may be the retry of one whose response was lost.
    let copies = replication.of_feed(plane.app.projections.own_facts_up_to(), deletions.deleted.len()).await?;
    Ok((copies, json(&deletions)).into_response())
}

fn parse(artifacts: Vec<ArtifactVersion>, repairer: &Repairer) -> Result<Vec<(ArtifactId, Expectation)>, ApiError> {
    if artifacts.len() > ARTIFACTS_MAX {
        let rule = format!("must have at most {ARTIFACTS_MAX} items, and has {}", artifacts.len());
        return Err(invalid("artifacts", rule));
    }
    let parse_one = |(index, ArtifactVersion { artifact_id, committed_version })| {
        let field = |name| format!("artifacts[{index}].{name}");
        let artifact = ArtifactId::parse(artifact_id).map_err(|rule| invalid(&field("artifact_id"), rule))?;
        repairer.check(&artifact).map_err(|error| error.in_field(field("artifact_id")))?;
        let version = Token::parse(&committed_version)
            .map_err(|_| invalid(&field("committed_version"), "must be a version that a read has returned"))?;
        Ok((artifact, Expectation::OneOf(vec![version])))
    };
    artifacts.into_iter().enumerate().map(parse_one).collect()
}

async fn delete(
    plane: &ProjectionPlane,
    repairer: &Repairer,
    artifacts: Vec<(ArtifactId, Expectation)>,
) -> Result<Deletions, ApiError> {
    let ids = Vec::from_iter(artifacts.iter().map(|(artifact, _)| artifact.clone()));
    let outcomes = plane.app.projections.retire_all(&repairer.tenant, &repairer.author, artifacts).await?;
    let mut deletions = Deletions::default();
    let mut latest = None;
    for (artifact, outcome) in ids.into_iter().zip(outcomes) {
        let (list, deleted_at) = match outcome {
            Err(WriteError::Refused(Refusal::Moved { .. })) => (&mut deletions.changed, None),
            Err(WriteError::NotProjected) => match own_deletion(plane, repairer, &artifact).await? {
                None => (&mut deletions.not_projected, None),
                earlier => (&mut deletions.deleted, earlier),
            },
            outcome => (&mut deletions.deleted, Some(count_outcome(plane, outcome)?.token.stamp.time)),
        };
        list.push(artifact.into());
        latest = latest.max(deleted_at);
    }
    Ok(Deletions { latest_retired_at: latest.map(UnixNanos::to_text), ..deletions })
}

/// The time of the deletion that hides an artifact, if this author has made it.
async fn own_deletion(
    plane: &ProjectionPlane,
    Repairer { tenant, author, .. }: &Repairer,
    artifact: &ArtifactId,
) -> Result<Option<UnixNanos>, ApiError> {
    let retirement = plane.app.projections.retirement(tenant, artifact).await?;
    let own = retirement.filter(|retirement| !retirement.is_revived && retirement.tombstone.author() == Some(author));
    Ok(own.map(|retirement| retirement.tombstone.first.time))
}
