//! `POST /projections/transitions`.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use plimsoll_cluster::projection::acknowledging::Ack;
use plimsoll_domain::projection::Submission;
use plimsoll_wire::http::v1::{Accepted, NewTransition};

use super::replication::{Replication, Written};
use super::{accepted_write, submitting};
use crate::http::error::ApiError;
use crate::http::extract::{NoQuery, expectation, explain_if_match, read_whole, submission, wanted_ack};
use crate::http::prefix_access::Poster;
use crate::http::response::{entity_tag, json};
use crate::problems;
use crate::projections::plane::ProjectionPlane;

problems! {
    OfTransition with JSON_BODY: UnknownPendingRef, TransitionConflict, ResolvedRefConflict, ProjectionMoved,
        ClockFenced, AheadOfClock, UnverifiableRef, UnderReplicated, DiskFull, QuotaExceeded;
}

/// Post a transition
///
/// Sets the status of an artifact, and adds its pull requests and issues. The response comes when the transition is on the disk of this
/// node, and by default on that of a second member of its region, if one confirms it in time.
///
/// A retry has the same `transition_id` and the same content: it changes nothing and gets 200, also at another node. The order of
/// `produced_refs` does not matter.
///
/// With `occurred_at`, the order of the posts does not matter either: the transition that happened last gives the status. A repeat with an
/// earlier time moves its transition back to that time.
///
/// A callback resolves refs and leaves the status as it is. It has a new `transition_id` and no `status`, or it is an earlier transition
/// again, with pending refs now resolved. A post without a status can also open refs.
///
/// The `title` and the `url` of an artifact each come from the transition that happened last and has one. A transition can have them
/// without a status. It is then accepted for an unknown or deleted artifact too, and does not make it exist.
#[utoipa::path(
    post,
    path = "/projections/transitions",
    tag = "transitions",
    params(
        ("If-Match" = Option<String>, Header, pattern = "^(\\*|(W/)?\"[!#-~]*\"( *, *(W/)?\"[!#-~]*\")*)$",
            description = "Accept only if the artifact has one of these versions on this node, each in double quotes, or exists here, for `*`."),
        ("If-None-Match" = Option<String>, Header, pattern = "^\\*$",
            description = "Only `*` is supported: accept only if this node does not have the artifact."),
        ("Plimsoll-Ack" = Option<String>, Header, pattern = "^(regions=)?[0-9]{1,9}$",
            description = "Where the transition must be on disk before the response: at `2` members, or in `regions=2`. With `1`, this node is enough. \
            By default, the node waits briefly for a second member of its region."),
    ),
    request_body(content = NewTransition, content_type = "application/json", description = "At most 1 MiB."),
    responses(
        (status = 201, description = "The transition is accepted, and on the disk of this node.", body = Accepted,
            headers(("ETag" = String, description = "The version of the artifact, in double quotes."),
                ("Plimsoll-Copies" = u32, description = "The number of disks that are known to have the write."))),
        (status = 200, description = "The transition was accepted before. Only an earlier `occurred_at` changes anything.", body = Accepted,
            headers(("ETag" = String, description = "The version of the artifact, in double quotes."),
                ("Plimsoll-Copies" = u32, description = "The number of disks that are known to have the write."))),
        OfTransition,
    ),
)]
pub(super) async fn post_transition(
    State(plane): State<Arc<ProjectionPlane>>,
    request: Request,
) -> Result<Response, ApiError> {
    let if_match = request.headers().get(header::IF_MATCH).cloned();
    let (poster, ack, post) = read(&plane, request).await.inspect_err(|error| plane.writes.refused(&error.problem))?;
    let artifact = post.transition.artifact.clone();
    let transition = post.transition.id.clone();
    let replication = Replication::begin(&plane, ack, Written::Transition);
    let outcome =
        submitting::submit(&plane, &poster, post).await.inspect_err(|error| plane.writes.refused(&error.problem))?;
    let accepted =
        accepted_write::count_outcome(&plane, outcome).map_err(|error| explain_if_match(error, if_match.as_ref()))?;
    let copies = replication.of_write(&accepted, || accepted.key(&poster.tenant, &artifact, &transition)).await?;
    let body = accepted_write::body(&artifact, &transition, &accepted);
    let entity_tag = entity_tag(&body.committed_version);
    let status = StatusCode::from_u16(accepted_write::status(&accepted)).expect("200 and 201 are statuses");
    Ok((status, copies, [(header::ETAG, entity_tag)], json(&body)).into_response())
}

async fn read(plane: &ProjectionPlane, request: Request) -> Result<(Poster, Option<Ack>, Submission), ApiError> {
    let (head, body) = request.into_parts();
    let poster = plane.authorize_posts(&head.headers)?;
    NoQuery::of(&head.uri)?;
    let ack = wanted_ack(&head.headers)?;
    let expectation = expectation(&head.headers)?;
    let text = read_whole(plane.app.requests.body_memory.of_tenant(&poster.tenant), &head.headers, body).await?;
    let post = poster.admit(Submission { expectation, ..submission(&text)? })?;
    Ok((poster, ack, post))
}
