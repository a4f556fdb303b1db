//! The parameters and entity tags that the reads of queues and environments have in common.

use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use http::{HeaderValue, StatusCode, header};
use utoipa::IntoParams;

use super::error::ApiError;
use super::extract::matches_none;
use super::freshness::STALENESS_MS;
use super::ledger::{Reading, to_json};
use super::response::CACHE_CONTROL;

#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it only describes the API")]
pub(crate) struct PageParameters {
    /// The maximum number of items. The default is 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u32>,
    /// The `next` of the previous page.
    page: Option<String>,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
#[expect(dead_code, reason = "it only describes the API")]
pub(crate) struct ReadHeaders {
    /// `latest` includes the latest changes of all nodes. Without it, the newest ones can be missing.
    #[param(rename = "Plimsoll-Consistency")]
    consistency: Option<String>,
    /// The `ETag` of an earlier response.
    #[param(rename = "If-None-Match")]
    known: Option<String>,
}

/// JSON with a digest of it as its entity tag, or 304 if the client has that.
pub(crate) fn tagged(reading: &Reading<'_>, head: &Parts, body: &impl serde::Serialize) -> Result<Response, ApiError> {
    let json = to_json(body);
    let digest = blake3::hash(&json).to_hex();
    with_tag(reading, head, &digest[..32], json)
}

/// The same with an entity tag of letters and digits.
pub(crate) fn with_tag(reading: &Reading<'_>, head: &Parts, tag: &str, json: Vec<u8>) -> Result<Response, ApiError> {
    let etag = [(header::ETAG, HeaderValue::try_from(format!("\"{tag}\"")).expect("the tag is visible ASCII"))];
    if matches_none(&head.headers, tag)? {
        let headers = [(header::CACHE_CONTROL, CACHE_CONTROL), (STALENESS_MS, reading.age.clone())];
        return Ok((StatusCode::NOT_MODIFIED, etag, headers).into_response());
    }
    Ok((etag, reading.answer_ready(json)).into_response())
}
