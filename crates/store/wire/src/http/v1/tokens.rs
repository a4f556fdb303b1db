//! The JSON of the routes below `/tokens`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::cluster::MemberName;
use super::states::{TokenSource, TokenState};
use crate::typed_fields;

/// An API token to create.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct NewToken {
    /// The author of the changes that are made with it: 1 to 64 bytes. A token that writes needs a new name, unless `rotate` is set.
    #[schema(example = "smugglr")]
    pub name: String,
    /// The tenant whose data it opens.
    #[schema(example = "acme")]
    pub tenant: String,
    /// At least one of `read`, `write`, `admin`, `backup`, `metrics`, `projections:read`, `projections:write`, `projections:repair` and
    /// `tokens`.
    #[schema(example = json!(["projections:write"]))]
    pub scopes: Vec<String>,
    /// Its lifetime in seconds, from 1 second to 100 years. Without it, the token does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_in_s: Option<u64>,
    /// Limits reading and writing to the artifacts whose ids begin with one of these 1 to 64 texts. Only the scopes `projections:read`,
    /// `projections:write` and `projections:repair` can be limited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefixes: Option<Vec<String>>,
    /// Limits only writing and repairing. Each must begin with one of `prefixes`, if the token has those.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_prefixes: Option<Vec<String>>,
    /// Accepts prefixes that look like mistakes: those that contain `*` or `,`, and those that do not end with a separator such as `/`.
    /// The prefix `web` also covers `web-payroll/`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub literal_prefixes: bool,
    /// Accepts a new tenant whose name looks like a typing error for that of an existing one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub new_tenant: bool,
    /// Gives a new secret to the writer that has this name already. The earlier tokens stay valid until you revoke them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rotate: bool,
}

impl NewToken {
    /// A token that does not expire.
    #[must_use]
    pub fn new(name: impl Into<String>, tenant: impl Into<String>, scopes: Vec<String>) -> Self {
        Self {
            name: name.into(),
            tenant: tenant.into(),
            scopes,
            expires_in_s: None,
            prefixes: None,
            write_prefixes: None,
            literal_prefixes: false,
            new_tenant: false,
            rotate: false,
        }
    }
}

/// An API token, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ApiToken {
    /// 16 hex digits; `null` unless the token is managed.
    #[schema(required = true)]
    pub id: Option<String>,
    /// The author of the changes that are made with it.
    pub name: String,
    /// The tenant whose data it opens.
    pub tenant: String,
    /// What it may do.
    pub scopes: Vec<String>,
    /// If present, it can read only the artifacts whose ids begin with one of these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_prefixes: Option<Vec<String>>,
    /// The same for writing and repairing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_prefixes: Option<Vec<String>>,
    /// `managed` if the cluster stores it, `settings` if it is in the settings of this node, or `local` if the Debian package has
    /// generated it for this node alone.
    #[schema(value_type = TokenSource)]
    pub source: String,
    /// `valid`, `expired` or `revoked`.
    #[schema(value_type = TokenState)]
    pub state: String,
    /// The name of the token that has created it; `null` unless it is managed.
    #[schema(required = true)]
    pub created_by: Option<String>,
    /// When it was created, RFC 3339; `null` unless it is managed.
    #[schema(required = true)]
    pub created_at: Option<String>,
    /// When it expires, RFC 3339; `null` if it never does.
    #[schema(required = true)]
    pub expires_at: Option<String>,
}

/// What the sender of a request may do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rights {
    /// The tenant whose data it can access.
    pub tenant: String,
    /// The name that its writes get; `null` without a token.
    #[schema(required = true)]
    pub author: Option<String>,
    /// Its scopes.
    pub scopes: Vec<String>,
    /// It can read the artifacts whose ids begin with one of these. The list is `[""]` if it can read all, and empty if it can read none.
    pub read_prefixes: Vec<String>,
    /// The same for posting transitions.
    pub write_prefixes: Vec<String>,
    /// The same for deleting and undeleting artifacts, and for undoing and redoing writes. Releases before 0.2.0 leave it out.
    #[serde(default)]
    pub repair_prefixes: Vec<String>,
    /// The time by the node's clock. A page whose token can only write dates its edits by it.
    #[schema(format = DateTime)]
    pub time: String,
}

/// A new API token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CreatedToken {
    /// What clients send as their bearer token. No node keeps it, so it cannot be shown again.
    pub secret: String,
    /// The token.
    pub token: ApiToken,
    /// The members that have not confirmed it. They accept it once they are in contact again.
    pub unconfirmed: Vec<MemberName>,
}

impl std::fmt::Debug for CreatedToken {
    /// Without the secret.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("CreatedToken").field("token", &self.token).finish_non_exhaustive()
    }
}

/// The result of a revocation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RevokedToken {
    /// `null` if no member that answers knows the token. The revocation applies if the token arrives later.
    #[schema(required = true)]
    pub token: Option<ApiToken>,
    /// The members that have not confirmed the revocation. They may still accept the token.
    pub unconfirmed: Vec<MemberName>,
}

/// A page of API tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TokenPage {
    /// The tokens in the settings of this node, and then the managed tokens by id.
    pub items: Vec<ApiToken>,
    /// The `page` of the next request; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

typed_fields! {
    ApiToken.source: TokenSource;
    ApiToken.state: TokenState;
}
