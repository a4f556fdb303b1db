//! `DELETE /projections/{artifact_id}` and `GET /retirements`.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use http::{HeaderMap, StatusCode};
use plimsoll_cluster::projection::acknowledging::Ack;
use plimsoll_domain::id::{ArtifactId, Author, TenantId};
use plimsoll_domain::projection::{Expectation, FactKey};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::error::WriteError;
use plimsoll_storage::projection::Retirement;
use plimsoll_wire::http::v1::{self, RetirementPage};

use super::accepted_write;
use super::artifact_path::ArtifactPath;
use super::past::authorize_removed;
use super::replication::{Replication, Written};
use super::writes::author_named;
use crate::http::app::App;
use crate::http::documented_problems::OfListing;
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, ProjectionReader, Query, expectation, explain_if_match, path, time, wanted_ack};
use crate::http::page::{self, List, Paging};
use crate::http::prefix_access::{Reader, Repairer};
use crate::http::response::cacheable_json;
use crate::parameters;
use crate::problems;
use crate::projections::plane::ProjectionPlane;

const RETIREMENTS_LIST: List = List::with_letter(b'b');

problems! {
    OfRetirement: NoSuchRoute, NotProjected, ProjectionMoved, InvalidField, ClockFenced, UnderReplicated, DiskFull;
}

/// Delete an artifact
///
/// A deletion hides all transitions that happened before it, even if they arrive later. A later transition brings the artifact back. Each request adds
/// another deletion: send `If-Match` if a retry must not delete newer transitions.
///
/// An artifact that is already deleted gets 404. That response too waits for the copies of the deletion. An artifact that only looks deleted,
/// because its statuses are undone, can be deleted. It needs the scope `write` or `projections:repair`.
#[utoipa::path(
    delete,
    path = "/projections/{artifact_id}",
    tag = "projections",
    params(
        ArtifactPath,
        ("If-Match" = Option<String>, Header, pattern = "^(\\*|(W/)?\"[!#-~]*\"( *, *(W/)?\"[!#-~]*\")*)$",
            description = "Delete the artifact only if it has one of these versions on this node, each in double quotes."),
        ("Plimsoll-Ack" = Option<String>, Header, pattern = "^(regions=)?[0-9]{1,9}$",
            description = "Where the deletion must be on disk before the response: at `2` members, or in `regions=2`. With `1`, this node is enough. \
            By default, the node waits briefly for a second member of its region."),
    ),
    responses(
        (status = 204, description = "The artifact is deleted, and the deletion is on the disk of this node.",
            headers(("Plimsoll-Copies" = u32, description = "The number of disks that are known to have the write."))),
        OfRetirement,
    ),
)]
pub(super) async fn delete_projection(
    State(plane): State<Arc<ProjectionPlane>>,
    head: Parts,
) -> Result<Response, ApiError> {
    let read = read(&plane, &head).inspect_err(|error| plane.writes.refused(&error.problem))?;
    let Intent { tenant, author, artifact, expectation, ack } = read;
    let replication = Replication::begin(&plane, ack, Written::Retirement);
    plane.clock_checked().await;
    let outcome = plane.app.projections.retire(&tenant, artifact.clone(), expectation, author).await;
    // A client that repeats a retirement after a 504 or a lost response takes the 404 for a success.
    let may_be_repeat = !ack.is_some_and(Ack::is_local) && matches!(outcome, Err(WriteError::NotProjected));
    if may_be_repeat && let Some(retirement) = plane.app.projections.retirement(&tenant, &artifact).await? {
        replication.of_fact(FactKey::of(&tenant, &retirement.tombstone)).await?;
    }
    let if_match = head.headers.get(http::header::IF_MATCH);
    let accepted = accepted_write::count_outcome(&plane, outcome).map_err(|error| explain_if_match(error, if_match))?;
    let copies = replication.of_write(&accepted, || accepted.deletion_key(&tenant, &artifact)).await?;
    Ok((StatusCode::NO_CONTENT, copies, ()).into_response())
}

/// A request that was read, and may be put to the store.
struct Intent {
    tenant: TenantId,
    author: Author,
    artifact: ArtifactId,
    expectation: Expectation,
    ack: Option<Ack>,
}

fn read(plane: &ProjectionPlane, head: &Parts) -> Result<Intent, ApiError> {
    let repairer = plane.authorize_repair(&head.headers)?;
    let ArtifactPath { artifact_id: artifact } = path(head)?;
    repairer.check(&artifact)?;
    let Repairer { tenant, author, .. } = repairer;
    NoQuery::of(&head.uri)?;
    Ok(Intent { tenant, author, artifact, expectation: expectation(&head.headers)?, ack: wanted_ack(&head.headers)? })
}

parameters! {
    pub(super) struct Filters in Query {
        /// Only artifacts that were deleted at this time or later.
        #[param(value_type = Option<String>, format = DateTime)]
        since: Option<UnixNanos> = time,
        /// Only artifacts that the API token with this name has deleted.
        #[param(value_type = Option<String>, min_length = 1)]
        author: Option<Author> = author_named,
    }
}

/// List deletions
///
/// The latest deletion of each artifact that is not undone, even of one that has come back, sorted by the bytes of their ids. A page can have fewer than
/// `limit` items, or none, and still have a next one.
#[utoipa::path(
    get,
    path = "/retirements",
    tag = "projections",
    params(Filters, Paging),
    responses((status = 200, description = "A page of the list.", body = RetirementPage), OfListing),
)]
pub(super) async fn list_retirements(
    app: App,
    ProjectionReader(Reader { caller, readable }): ProjectionReader,
    Query((Filters { since, author }, paging)): Query<(Filters, Paging)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    authorize_removed(&app, (&caller, &headers))?;
    let after = paging.after(RETIREMENTS_LIST, |name| ArtifactId::parse(name).ok())?;
    let read = || {
        app.projections.retirements(
            (&caller.tenant, &readable),
            since.unwrap_or_default(),
            after.as_ref(),
            paging.limit(),
        )
    };
    let page = app.requests.turns.run(&caller, read).await??;
    let is_wanted = |one: &&Retirement| author.is_none() || one.tombstone.author() == author.as_ref();
    Ok(cacheable_json(&RetirementPage {
        items: page.items.iter().filter(is_wanted).map(retirement).collect(),
        next: page.next.map(|artifact| page::encode(RETIREMENTS_LIST, artifact.as_str())),
    }))
}

pub(super) fn retirement(Retirement { tombstone, is_revived, is_purged }: &Retirement) -> v1::Retirement {
    v1::Retirement {
        revived: *is_revived,
        purged: *is_purged,
        artifact_id: tombstone.artifact().to_string(),
        retired_at: tombstone.first.time.to_text(),
        stamp: tombstone.first.to_string(),
        author: tombstone.author().map(Author::to_string),
    }
}
