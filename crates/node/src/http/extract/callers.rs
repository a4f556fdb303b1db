//! Extractors that authorize a request. They come first among the arguments of a handler, as extractors run in that order.

use axum::extract::FromRequestParts;
use http::request::Parts;
use plimsoll_domain::id::TenantId;

use crate::http::access::{Caller, Scope};
use crate::http::app::App;
use crate::http::error::ApiError;

/// A caller who may read projections, which can be open to clients without a token.
pub(crate) struct ProjectionReader(pub(crate) Caller);

impl FromRequestParts<App> for ProjectionReader {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, app: &App) -> Result<Self, ApiError> {
        app.authorize_projections(&head.headers).map(Self)
    }
}

/// A caller who may read all data of this tenant.
pub(crate) struct TenantReader(pub(crate) TenantId);

impl FromRequestParts<App> for TenantReader {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, app: &App) -> Result<Self, ApiError> {
        Ok(Self(app.authorize(&head.headers, Scope::Read)?.tenant))
    }
}

/// A caller with the scope `admin`.
pub(crate) struct Operator;

impl FromRequestParts<App> for Operator {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, app: &App) -> Result<Self, ApiError> {
        app.authorize(&head.headers, Scope::Admin).map(|_| Self)
    }
}
