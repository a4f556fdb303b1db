//! CORS (the Fetch standard): lets web pages of the configured origins call the API.

use std::convert::Infallible;
use std::future;
use std::time::Duration;

use axum::response::Response;
use http::{HeaderName, HeaderValue, Method, Request, header};
use tower::{Layer, ServiceExt};
use tower_http::cors::{AllowOrigin, CorsLayer};

use super::extract::PREFER;
use super::freshness::{FRESHNESS, REGIONS_MISSING, STALENESS_MS};
use super::response::{NODE, REQUEST_ID};

/// Which origins' pages may call the API from a browser.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CorsOrigins {
    /// Only those of the node's own.
    None,
    /// All.
    Any,
    /// These.
    Listed(Vec<HeaderValue>),
}

/// How long a browser may remember what it is allowed.
const AGE_MAX: Duration = Duration::from_secs(3_600);

/// The CORS layer; `None` if no other origin is allowed.
pub fn layer(origins: &CorsOrigins) -> Option<CorsLayer> {
    let origins = match origins {
        CorsOrigins::None => return None,
        CorsOrigins::Any => AllowOrigin::any(),
        CorsOrigins::Listed(origins) => AllowOrigin::list(origins.iter().cloned()),
    };
    let asked = [
        header::AUTHORIZATION,
        header::CONTENT_TYPE,
        header::IF_MATCH,
        header::IF_NONE_MATCH,
        header::IF_RANGE,
        header::RANGE,
        header::CONTENT_RANGE,
        HeaderName::from_static("last-event-id"),
        HeaderName::from_static("idempotency-key"),
        HeaderName::from_static("plimsoll-ack"),
        HeaderName::from_static("plimsoll-consistency"),
        HeaderName::from_static("plimsoll-keep-order"),
        PREFER,
        NODE,
        REQUEST_ID,
    ];
    let told = [
        header::ACCEPT_RANGES,
        header::ALLOW,
        header::CONTENT_DISPOSITION,
        header::CONTENT_RANGE,
        header::ETAG,
        HeaderName::from_static("idempotency-key"),
        header::LOCATION,
        HeaderName::from_static("preference-applied"),
        FRESHNESS,
        REGIONS_MISSING,
        STALENESS_MS,
        HeaderName::from_static("repr-digest"),
        header::RETRY_AFTER,
        HeaderName::from_static("upload-length"),
        HeaderName::from_static("upload-offset"),
        header::WWW_AUTHENTICATE,
        NODE,
        REQUEST_ID,
    ];
    let layer = CorsLayer::new()
        .allow_origin(origins)
        .allow_methods([Method::GET, Method::HEAD, Method::POST, Method::PUT, Method::PATCH, Method::DELETE])
        .allow_headers(asked)
        .expose_headers(told)
        .max_age(AGE_MAX);
    Some(layer)
}

/// Adds the CORS headers for `origin` to a response that did not pass the layer.
pub(crate) async fn with_cors_headers(cors: &CorsLayer, origin: Option<HeaderValue>, response: Response) -> Response {
    let mut request = Request::new(());
    if let Some(origin) = origin {
        request.headers_mut().insert(header::ORIGIN, origin);
    }
    let mut response = Some(response);
    let answer = move |_: Request<()>| future::ready(Ok::<_, Infallible>(response.take().unwrap_or_default()));
    let Ok(response) = cors.layer(tower::service_fn(answer)).oneshot(request).await;
    response
}
