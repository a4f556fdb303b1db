//! Reads of the ledger whose responses have an entity tag, so that a client that polls gets 304.

use std::ops::Deref;

use axum::extract::FromRequestParts;
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{matches_none, optional_header};
use plimsoll_server::http::freshness::STALENESS_MS;
use plimsoll_server::http::mounted::Mounted;
use plimsoll_server::http::response::CACHE_CONTROL;
use utoipa::IntoParams;
use utoipa::openapi::ObjectBuilder;
use utoipa::openapi::path::{Parameter, ParameterIn};

use crate::ledger::requests::{Reading, to_json};

pub(crate) struct TaggedReading {
    reading: Reading,
    headers: HeaderMap,
}

impl TaggedReading {
    /// JSON with a digest of it as its entity tag, or 304 if the client has that.
    pub(crate) fn tagged(&self, body: &impl serde::Serialize) -> Result<Response, ApiError> {
        let json = to_json(body);
        let digest = blake3::hash(&json).to_hex();
        self.with_tag(&digest[..32], json)
    }

    /// The same with an entity tag of letters and digits.
    pub(crate) fn with_tag(&self, tag: &str, json: Vec<u8>) -> Result<Response, ApiError> {
        let etag = [(header::ETAG, HeaderValue::try_from(format!("\"{tag}\"")).expect("the tag is visible ASCII"))];
        if matches_none(&self.headers, tag)? {
            let headers = [(header::CACHE_CONTROL, CACHE_CONTROL), (STALENESS_MS, self.age.clone())];
            return Ok((StatusCode::NOT_MODIFIED, etag, headers).into_response());
        }
        Ok((etag, self.answer_ready(json)).into_response())
    }
}

impl Deref for TaggedReading {
    type Target = Reading;

    fn deref(&self) -> &Reading {
        &self.reading
    }
}

impl<Product: Send + Sync> FromRequestParts<Mounted<Product>> for TaggedReading {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, Mounted { app, .. }: &Mounted<Product>) -> Result<Self, ApiError> {
        Ok(Self { reading: Reading::begin(app, &head.headers).await?, headers: head.headers.clone() })
    }
}

impl IntoParams for TaggedReading {
    fn into_params(place: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let known = optional_header("If-None-Match", "The `ETag` of an earlier response.", ObjectBuilder::new());
        Reading::into_params(place).into_iter().chain([known]).collect()
    }
}
