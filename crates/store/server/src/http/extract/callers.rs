//! Extractors that authorize a request. They come first among the arguments of a handler, as extractors run in that order.

use axum::extract::FromRequestParts;
use http::HeaderMap;
use http::request::Parts;
use plimsoll_domain::id::TenantId;

use crate::http::access::Scope;
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::mounted::Mounted;
use crate::http::prefix_access::Reader;
use crate::http::scopes::Need;

/// A caller who may read projections, which can be open to clients without a token. The handler must leave out what it may not read.
pub(crate) struct ProjectionReader(pub(crate) Reader);

/// When a request counts against the rate limit of its caller.
#[derive(Clone, Copy)]
pub(crate) enum RateLimit {
    Now,
    /// The request may still be passed to the router, which would count it again.
    Later,
}

impl ProjectionReader {
    pub(crate) fn authorize(app: &App, headers: &HeaderMap, rate_limit: RateLimit) -> Result<Self, ApiError> {
        let reader = match rate_limit {
            RateLimit::Now => app.authorize_projections(headers)?,
            RateLimit::Later => app.access.authorize_projections(headers)?,
        };
        app.require_cluster()?;
        Ok(Self(reader))
    }
}

impl<Product: Send + Sync> FromRequestParts<Mounted<Product>> for ProjectionReader {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, Mounted { app, .. }: &Mounted<Product>) -> Result<Self, ApiError> {
        Self::authorize(app, &head.headers, RateLimit::Now)
    }
}

/// A caller who may read all data of this tenant.
pub struct TenantReader(pub TenantId);

impl<Product: Send + Sync> FromRequestParts<Mounted<Product>> for TenantReader {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, Mounted { app, .. }: &Mounted<Product>) -> Result<Self, ApiError> {
        let caller = app.authorize(&head.headers, Scope::Read)?;
        app.require_cluster()?;
        Ok(Self(caller.tenant))
    }
}

/// A caller with the scope `admin`, or with the operator token.
pub struct Operator {
    /// `None` for the operator token, which sees the state of all tenants.
    pub tenant: Option<TenantId>,
}

impl Operator {
    pub fn may_see(&self, tenant: &str) -> bool {
        self.tenant.as_ref().is_none_or(|own| own.as_str() == tenant)
    }
}

impl<Product: Send + Sync> FromRequestParts<Mounted<Product>> for Operator {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, Mounted { app, .. }: &Mounted<Product>) -> Result<Self, ApiError> {
        let caller = app.authorize(&head.headers, Need::MANAGE_CLUSTER)?;
        let tenant = if app.access.is_operator(&head.headers) { None } else { Some(caller.tenant) };
        Ok(Self { tenant })
    }
}
