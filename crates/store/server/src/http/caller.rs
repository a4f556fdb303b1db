//! The sender of a request, as the limits of a node know it.

use plimsoll_domain::id::TenantId;

use super::scopes::Grant;

/// The sender of a request, for limits: a tenant's clients with a token share one part of each limit, anonymous clients another.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Caller {
    /// The tenant that the request speaks for.
    pub tenant: TenantId,
    pub has_token: bool,
}

impl Caller {
    pub(crate) fn with_token(tenant: &TenantId) -> Self {
        Self { tenant: tenant.clone(), has_token: true }
    }

    pub fn without_token(tenant: &TenantId) -> Self {
        Self { tenant: tenant.clone(), has_token: false }
    }
}

impl From<Grant> for Caller {
    fn from(grant: Grant) -> Self {
        Self { tenant: grant.tenant, has_token: true }
    }
}
