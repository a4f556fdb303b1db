//! `GET /projections/{artifact_id}/cursor`: the answer that is asked for most, from memory in most cases.
//!
//! A long poll reads, waits for a notification about the artifact, and reads again. It subscribes before each read, so that it misses no
//! change.
//!
//! The router calls `get_cursor`. A request that cannot wait skips the router by `fast_path`, if its version is in memory. Both ways have the
//! access check of `ArtifactReader`, and get their response from `Question::respond`.

use std::pin::pin;

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use plimsoll_domain::id::{ArtifactId, TenantId, TransitionId};
use plimsoll_storage::Cursor;
use plimsoll_storage::error::{ReadError, StoreFailure};
use plimsoll_storage::projection::{CursorEntry, Presence};
use plimsoll_wire::http::v1;
use plimsoll_wire::problem::Kind;
use tokio::time::Instant;

use super::accepted_write::updated_at;
use super::artifact_path::{ArtifactPath, ArtifactReader};
use super::position::AtLeast;
use crate::http::access::Caller;
use crate::http::app::{App, stopped};
use crate::http::error::ApiError;
use crate::http::extract::{
    PREFER, Query, RateLimit, Wait, check_none_match, matches_none, newer_than, preferred_wait, segment_text,
};
use crate::http::prefix_access::Reader;
use crate::http::response::{APPLICATION_JSON, CACHE_CONTROL, PREFERENCE_APPLIED, entity_tag};
use crate::parameters;
use crate::problems;

/// The headers of a response, with those for staleness and CORS that the middleware adds.
const HEADERS: usize = 12;

parameters! {
    pub(super) struct Contains in Query {
        /// A transition that must be visible on this node, even if it does not decide the status.
        #[param(value_type = Option<String>, min_length = 1, max_length = 128, pattern = "^[ -~]+$")]
        contains: Option<TransitionId> = TransitionId::parse,
    }
}

problems! {
    pub(super) OfCursor: NoSuchRoute, NotProjected, InvalidField, PositionGone, NotYetReplicated;
}

/// Read the version of an artifact, or wait for a change
///
/// The version changes whenever the artifact does. With `If-None-Match`, the response is 304 if the version is still the same; with
/// `Prefer: wait=N` too, it comes when the version changes, or after N seconds. With `contains`, the response comes when that transition is
/// visible on this node: immediately or not at all without `Prefer`, within N seconds with it. With `contains` and `If-None-Match`, the
/// node waits for the transition, and the version then decides between 200 and 304. A node that is behind the version of a waiting client
/// treats the artifact as unchanged.
///
/// If the id of an artifact is also a route, such as `changes`, percent-encode one of its letters.
#[utoipa::path(
    get,
    path = "/projections/{artifact_id}/cursor",
    tag = "projections",
    params(
        ArtifactPath,
        Contains,
        AtLeast,
        ("If-None-Match" = Option<String>, Header, pattern = "^(\\*|(W/)?\"[!#-~]*\"( *, *(W/)?\"[!#-~]*\")*)$",
            description = "The version that the client already has, in double quotes."),
        ("Prefer" = Option<String>, Header, description = "`wait=N`: the longest time to wait, in seconds, at most 50.",
            example = "wait=30"),
    ),
    responses(
        (status = 200, description = "The version.", body = v1::Cursor, headers(
            ("ETag" = String, description = "The version, in double quotes."),
            ("Preference-Applied" = String, description = "The granted wait, if one was requested."),
        )),
        (status = 304, description = "The client already has the current version.", headers(
            ("ETag" = String, description = "The version, in double quotes."),
            ("Preference-Applied" = String, description = "The granted wait, if one was requested."),
        )),
        OfCursor,
    ),
)]
pub(super) async fn get_cursor(
    app: App,
    ArtifactReader(Reader { caller, .. }, artifact): ArtifactReader,
    Query((Contains { contains }, at_least)): Query<(Contains, AtLeast)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    check_none_match(&headers)?;
    let wait = preferred_wait(&headers);
    let question =
        Question { app: &app, caller, artifact, contains, headers: &headers, deadline: wait.map(Wait::deadline) };
    let response = match at_least.reach(&app, &question.caller, question.deadline).await {
        Ok(()) => question.answer().await,
        Err(error) => Err(error),
    };
    Ok((wait.map(|wait| [(PREFERENCE_APPLIED, wait.applied())]), response).into_response())
}

struct Question<'a> {
    app: &'a App,
    caller: Caller,
    artifact: ArtifactId,
    contains: Option<TransitionId>,
    headers: &'a HeaderMap,
    /// `None` if the client does not wait.
    deadline: Option<Instant>,
}

/// A condition that is not met yet, with the response for a timeout.
enum Unmet {
    Unchanged(Response),
    NotYetReplicated,
}

impl Unmet {
    fn answer(self) -> Result<Response, ApiError> {
        match self {
            Self::Unchanged(response) => Ok(response),
            Self::NotYetReplicated => {
                Err(ApiError::new(Kind::NotYetReplicated, "the transition is not visible on this node yet"))
            }
        }
    }

    fn answer_of_stopping_node(self) -> Result<Response, ApiError> {
        match self {
            Self::Unchanged(response) => Ok(response),
            Self::NotYetReplicated => Err(ApiError::stopping()),
        }
    }
}

impl Question<'_> {
    async fn look(&self) -> Result<Result<Response, Unmet>, ApiError> {
        let projections = &self.app.projections;
        if let Some(transition) = &self.contains
            && !projections.contains(&self.caller.tenant, &self.artifact, transition).await?
        {
            return Ok(Err(Unmet::NotYetReplicated));
        }
        self.respond(projections.version(&self.caller.tenant, &self.artifact).await?)
    }

    /// The response to the request, if the artifact has this version.
    fn respond(&self, entry: Option<CursorEntry>) -> Result<Result<Response, Unmet>, ApiError> {
        // An older version is no change. Answering with it would make the client ask again at once.
        if self.deadline.is_some() && self.contains.is_none() {
            let known = entry.filter(|entry| entry.presence != Presence::Incomplete);
            if let Some(theirs) = newer_than(self.headers, known.map(|entry| entry.token))? {
                return Ok(Err(Unmet::Unchanged(not_modified(&theirs.to_text()))));
            }
        }
        let cursor = entry.and_then(|entry| entry.cursor(self.artifact.clone())).ok_or_else(|| absent(entry))?;
        if !matches_none(self.headers, &cursor.text)? {
            return Ok(Ok(cursor_response(&cursor)));
        }
        let unchanged = not_modified(&cursor.text);
        Ok(if self.contains.is_some() { Ok(unchanged) } else { Err(Unmet::Unchanged(unchanged)) })
    }

    async fn answer(&self) -> Result<Response, ApiError> {
        match (self.look().await?, self.deadline) {
            (Ok(response), _) => Ok(response),
            (Err(unmet), None) => unmet.answer(),
            (Err(_), Some(deadline)) => self.wait(deadline).await,
        }
    }

    async fn wait(&self, deadline: Instant) -> Result<Response, ApiError> {
        let _permit = self.app.requests.limits.waits.acquire_as(&self.caller)?;
        let _counted = self.app.metrics.waiter();
        let mut stopping = self.app.stopping.clone();
        let bell = self.app.projections.notifier(&self.caller.tenant, &self.artifact);
        loop {
            let mut rung = pin!(bell.notified());
            rung.as_mut().enable();
            let unmet = match self.look().await? {
                Ok(response) => return Ok(response),
                Err(unmet) => unmet,
            };
            // No change can come, so the client had better ask another node.
            if let Some(failure) = self.app.projections.failure().filter(|failure| *failure != StoreFailure::Closed) {
                return Err(ReadError::Failed(failure).into());
            }
            // Stopping first: a node that stops must not be held up by an artifact that changes all the time.
            tokio::select! {
                biased;
                () = stopped(&mut stopping) => return unmet.answer_of_stopping_node(),
                () = rung => {}
                () = tokio::time::sleep_until(deadline) => return unmet.answer(),
            }
        }
    }
}

/// Answers the most common request without the router: one for a cursor that is in memory, with no query and no wait.
///
/// Returns `None` for all others, and for problems. The router then answers, so only a request that is answered here counts against the rate
/// limit here.
pub fn fast_path(app: &App, uri: &Uri, headers: &HeaderMap) -> Option<Response> {
    let segment = uri.path().strip_prefix("/projections/")?.strip_suffix("/cursor")?;
    // `respond` refuses a malformed `If-None-Match`, but does not read a second line of it if the first one matches.
    let has_several_lines = headers.get_all(header::IF_NONE_MATCH).iter().nth(1).is_some();
    // With one more segment it is another route.
    if segment.contains('/') || uri.query().is_some() || headers.contains_key(PREFER) || has_several_lines {
        return None;
    }
    let artifact = ArtifactId::parse(&*segment_text(segment)?).ok()?;
    let ArtifactReader(Reader { caller, .. }, artifact) =
        ArtifactReader::authorize(app, headers, RateLimit::Later, || Ok(artifact)).ok()?;
    let entry = app.projections.cached_version(&caller.tenant, &artifact)?;
    let question = Question { app, caller, artifact, contains: None, headers, deadline: None };
    let response = question.respond(Some(entry)).ok()?.or_else(Unmet::answer).ok()?;
    app.rate_limits.check(&question.caller).ok()?;
    Some(response)
}

fn cursor_response(cursor: &Cursor) -> Response {
    /// Two texts of a token, three names, punctuation.
    const FIXED_BYTES: usize = 160;
    let artifact_id = cursor.artifact.as_str();
    let mut json = Vec::with_capacity(FIXED_BYTES + artifact_id.len());
    json.extend_from_slice(b"{\"artifact_id\":");
    serde_json::to_writer(&mut json, artifact_id).expect("a text is JSON, and memory takes all of it");
    json.extend_from_slice(b",\"committed_version\":");
    let quoted = json.len()..json.len() + cursor.text.len() + 2;
    json.push(b'"');
    json.extend_from_slice(cursor.text.as_bytes());
    json.extend_from_slice(b"\",\"updated_at\":\"");
    json.extend_from_slice(updated_at(&cursor.text).as_bytes());
    json.extend_from_slice(b"\"}");
    let json = Bytes::from(json);
    // The token in double quotes stands in the body.
    let entity_tag = HeaderValue::from_maybe_shared(json.slice(quoted)).expect("a token is visible ASCII");
    let mut response = Response::new(Body::from(json));
    let headers = response.headers_mut();
    headers.reserve(HEADERS);
    headers.insert(header::CONTENT_TYPE, APPLICATION_JSON);
    headers.insert(header::ETAG, entity_tag);
    headers.insert(header::CACHE_CONTROL, CACHE_CONTROL);
    response
}

/// 404 for an artifact with this entry, or none.
fn absent(entry: Option<CursorEntry>) -> ApiError {
    entry.and_then(CursorEntry::retired_version).map_or_else(ApiError::not_projected, ApiError::retired)
}

/// The problem for an artifact that a read has not found.
pub(super) async fn not_found(app: &App, tenant: &TenantId, artifact: &ArtifactId) -> ApiError {
    app.projections.version(tenant, artifact).await.map_or_else(ApiError::from, absent)
}

/// 304: the client has the state that `token` names.
pub(super) fn not_modified(token: &str) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NOT_MODIFIED;
    let headers = response.headers_mut();
    headers.reserve(HEADERS);
    headers.insert(header::ETAG, entity_tag(token));
    headers.insert(header::CACHE_CONTROL, CACHE_CONTROL);
    response
}
