//! Responses and headers that several routes share.

use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http::{HeaderName, HeaderValue, header};
use serde::Serialize;

/// A client may cache the response, but has to revalidate it each time.
pub const CACHE_CONTROL: HeaderValue = HeaderValue::from_static("private, no-cache");
pub const APPLICATION_JSON: HeaderValue = HeaderValue::from_static("application/json");
pub(crate) const PREFERENCE_APPLIED: HeaderName = HeaderName::from_static("preference-applied");
/// Identifies a request, in its response and in the log.
pub(crate) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// The id of the node that has responded. In a request, the only node that may serve it.
pub const NODE: HeaderName = HeaderName::from_static("plimsoll-node");
/// The number of disks that are known to have a write.
pub(crate) const COPIES: HeaderName = HeaderName::from_static("plimsoll-copies");
/// How long an event stream may be silent: below the idle timeout of proxies (60 s and less).
pub const HEARTBEAT: Duration = Duration::from_secs(15);

pub fn json(body: &impl Serialize) -> Response {
    let body = serde_json::to_vec(body).expect("texts and numbers are JSON");
    ([(header::CONTENT_TYPE, APPLICATION_JSON)], body).into_response()
}

pub fn cacheable_json(body: &impl Serialize) -> Response {
    ([(header::CACHE_CONTROL, CACHE_CONTROL)], json(body)).into_response()
}

/// A token in double quotes.
pub(crate) fn entity_tag(token: &str) -> HeaderValue {
    let mut quoted = Vec::with_capacity(token.len() + 2);
    quoted.push(b'"');
    quoted.extend_from_slice(token.as_bytes());
    quoted.push(b'"');
    HeaderValue::from_maybe_shared(Bytes::from(quoted)).expect("a token is visible ASCII")
}

/// A stream of server-sent events.
pub fn event_stream(events: Body) -> Response {
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("text/event-stream")),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
        // Otherwise nginx buffers the response.
        (HeaderName::from_static("x-accel-buffering"), HeaderValue::from_static("no")),
    ];
    (headers, events).into_response()
}

pub(super) fn is_event_stream(response: &Response) -> bool {
    response.headers().get(header::CONTENT_TYPE).is_some_and(|value| value == "text/event-stream")
}
