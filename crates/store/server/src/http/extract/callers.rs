//! Extractors that authorize a request. They come first among the arguments of a handler, as extractors run in that order.

use axum::extract::FromRequestParts;
use http::request::Parts;
use plimsoll_domain::id::TenantId;

use crate::http::access::Scope;
use crate::http::error::ApiError;
use crate::http::mounted::Mounted;
use crate::http::prefix_access::Reader;
use crate::http::scopes::Need;

/// A caller who may read projections, which can be open to clients without a token. The handler must leave out what it may not read.
pub(crate) struct ProjectionReader(pub(crate) Reader);

impl<Product: Send + Sync> FromRequestParts<Mounted<Product>> for ProjectionReader {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, Mounted { app, .. }: &Mounted<Product>) -> Result<Self, ApiError> {
        let reader = app.authorize_projections(&head.headers)?;
        app.require_cluster()?;
        Ok(Self(reader))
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
