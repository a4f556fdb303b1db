//! CORS (the Fetch standard): lets web pages of the configured origins call the API.

use std::time::Duration;

use http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use tower_http::cors::{AllowOrigin, CorsLayer};

use super::extract::PREFER;
use super::freshness::{FRESHNESS, REGIONS_DEGRADED, REGIONS_MISSING, STALENESS_MS};
use super::response::{COPIES, NODE, REQUEST_ID};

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
pub(crate) fn layer(origins: &CorsOrigins) -> Option<CorsLayer> {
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
    let layer = CorsLayer::new()
        .allow_origin(origins)
        .allow_methods([Method::GET, Method::HEAD, Method::POST, Method::PUT, Method::PATCH, Method::DELETE])
        .allow_headers(asked)
        .expose_headers(exposed())
        .max_age(AGE_MAX);
    Some(layer)
}

/// The headers of responses that a page may read.
fn exposed() -> [HeaderName; 20] {
    [
        header::ACCEPT_RANGES,
        header::ALLOW,
        header::CONTENT_DISPOSITION,
        header::CONTENT_RANGE,
        header::ETAG,
        HeaderName::from_static("idempotency-key"),
        header::LOCATION,
        HeaderName::from_static("preference-applied"),
        COPIES,
        FRESHNESS,
        REGIONS_DEGRADED,
        REGIONS_MISSING,
        STALENESS_MS,
        HeaderName::from_static("repr-digest"),
        header::RETRY_AFTER,
        HeaderName::from_static("upload-length"),
        HeaderName::from_static("upload-offset"),
        header::WWW_AUTHENTICATE,
        NODE,
        REQUEST_ID,
    ]
}

/// The headers that [`layer`] would add, for responses that do not pass the router. Only a page that may read a response is told which
/// headers it may read.
pub(crate) struct CorsHeaders {
    origins: CorsOrigins,
    exposed: HeaderValue,
}

impl CorsHeaders {
    pub(crate) fn new(origins: &CorsOrigins) -> Self {
        let exposed = HeaderValue::try_from(exposed().join(",")).expect("names of headers are visible ASCII");
        Self { origins: origins.clone(), exposed }
    }

    /// `origin` is the header of the request.
    pub(crate) fn add(&self, origin: Option<&HeaderValue>, headers: &mut HeaderMap) {
        match &self.origins {
            CorsOrigins::None => return,
            CorsOrigins::Any => {
                headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
            }
            CorsOrigins::Listed(allowed) => {
                headers.append(header::VARY, HeaderValue::from_static("origin"));
                let Some(origin) = origin.filter(|origin| allowed.contains(origin)) else { return };
                headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
            }
        }
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, self.exposed.clone());
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use http::{Request, Response};
    use tower::{Layer as _, ServiceExt as _};

    use super::*;

    #[tokio::test]
    async fn responses_outside_the_router_get_the_same_headers_as_from_the_layer() {
        let allowed = HeaderValue::from_static("https://a.example");
        for origins in [CorsOrigins::Any, CorsOrigins::Listed(vec![allowed.clone()])] {
            for origin in [None, Some(allowed.clone()), Some(HeaderValue::from_static("https://b.example"))] {
                let mut request = Request::new(());
                request.headers_mut().extend(origin.clone().map(|origin| (header::ORIGIN, origin)));
                let service = tower::service_fn(async |_| Ok::<_, Infallible>(Response::new(())));
                let Ok(mut of_layer) = layer(&origins).unwrap().layer(service).oneshot(request).await;
                if !of_layer.headers().contains_key(header::ACCESS_CONTROL_ALLOW_ORIGIN) {
                    of_layer.headers_mut().remove(header::ACCESS_CONTROL_EXPOSE_HEADERS);
                }
                let mut headers = HeaderMap::new();
                CorsHeaders::new(&origins).add(origin.as_ref(), &mut headers);
                assert_eq!(&headers, of_layer.headers(), "{origins:?} {origin:?}");
            }
        }
    }
}
