//! API tokens: secrets that an operator configures. Each belongs to one tenant.
//!
//! A node keeps only their digests. The console's session cookie is a second secret, derived from that of a token.

use std::fmt;
use std::str::FromStr;

use plimsoll_cluster::net::cluster_key::ClusterKey;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_domain::prefixes::PrefixLimits;

use super::prefix_access::{PrefixError, PrefixLists};
use super::scopes::{Grant, SECRET_BYTES_MAX, Scopes, TokenRule};

/// The most tokens in the settings of a node. A cluster can have many more managed tokens.
pub const TOKENS_MAX: usize = 256;

/// A secret of fewer bytes can be guessed, even one that is random.
pub const SECRET_BYTES_SAFE: usize = 16;

/// The secrets in the manual's example of a configuration file begin with this.
const PLACEHOLDER_PREFIX: &str = "replace-this";

/// The Debian package begins the secrets that it generates with this.
pub(super) const GENERATED_PREFIX: &str = "plimsoll_local_";

/// Each token has two secrets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SecretKind {
    Token,
    /// That of its console sessions.
    Session,
}

/// A token as a node knows it: without its secret.
#[derive(Clone, PartialEq, Eq)]
pub struct BearerToken {
    pub(super) grant: Grant,
    pub(super) digest: Digest,
    /// The digest of the secret of its console sessions.
    pub(super) session_digest: Digest,
    safe: bool,
    is_generated: bool,
    pub(super) is_for_console_guests: bool,
}

impl fmt::Debug for BearerToken {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Token")
            .field("tenant", &self.grant.tenant)
            .field("scopes", &self.grant.scopes)
            .finish_non_exhaustive()
    }
}

impl BearerToken {
    /// A token of a tenant.
    ///
    /// # Errors
    /// The first rule that is broken.
    pub fn new(tenant: &str, secret: &str, scopes: Scopes) -> Result<Self, TokenRule> {
        let tenant = TenantId::parse(tenant).map_err(TokenRule::Tenant)?;
        if !is_bearer(secret.as_bytes()) {
            return Err(TokenRule::Secret);
        }
        let digest = Digest::of(secret.as_bytes());
        let actor = Actor::parse(tenant.as_str()).map_err(TokenRule::Name)?;
        let session_digest = Digest::of(session_secret(secret).as_bytes());
        let safe = secret.len() >= SECRET_BYTES_SAFE && !secret.starts_with(PLACEHOLDER_PREFIX);
        let is_generated = secret.starts_with(GENERATED_PREFIX);
        Ok(Self {
            grant: Grant::new(tenant, actor, scopes, PrefixLimits::NONE),
            digest,
            session_digest,
            safe,
            is_generated,
            is_for_console_guests: false,
        })
    }

    /// Its scopes open no data of its tenant, which only names it in the limits of requests.
    pub(super) fn of_operator(key: &ClusterKey) -> Self {
        Self::new("operator", &key.operator_token(), Scopes::OPERATOR).expect("the name and the secret are plain ASCII")
    }

    /// Makes the console show what this token may read to visitors who have not signed in. That is for a token that is public anyway.
    #[must_use]
    pub fn for_console_guests(self) -> Self {
        Self { is_for_console_guests: true, ..self }
    }

    /// Sets the name of the token's holder. The default is the name of the tenant.
    ///
    /// # Errors
    /// The name breaks a rule.
    pub fn named(mut self, name: &str) -> Result<Self, TokenRule> {
        self.grant.actor = Actor::parse(name).map_err(TokenRule::Name)?;
        Ok(self)
    }

    /// Limits it to prefixes.
    #[doc(hidden)]
    pub fn limited(self, lists: PrefixLists<String>) -> Result<Self, PrefixError> {
        let Grant { tenant, actor, scopes, .. } = self.grant;
        Ok(Self { grant: Grant::new(tenant, actor, scopes, lists.into_limits(scopes)?), ..self })
    }

    #[doc(hidden)]
    pub const fn limits(&self) -> &PrefixLimits {
        &self.grant.limits
    }

    /// The tenant it speaks for.
    #[must_use]
    pub const fn tenant(&self) -> &TenantId {
        &self.grant.tenant
    }

    #[doc(hidden)]
    pub const fn scopes(&self) -> Scopes {
        self.grant.scopes
    }

    /// The name of its holder.
    #[must_use]
    pub fn name(&self) -> &str {
        self.grant.actor.as_str()
    }

    /// Whether the Debian package has generated it.
    #[doc(hidden)]
    pub const fn is_generated(&self) -> bool {
        self.is_generated
    }

    /// A hash of its secret and its rights, with which members compare their tokens. It is the same in all releases.
    #[doc(hidden)]
    pub fn fingerprint(&self) -> [u8; 32] {
        let Grant { tenant, actor, scopes, limits, .. } = &self.grant;
        let mut text = format!("{}:{tenant}:{}:{actor}", self.digest, scopes.bits());
        if limits.is_limited() {
            text.push_str(&serde_json::json!([limits.read.to_texts(), limits.write.to_texts()]).to_string());
        }
        blake3::hash(text.as_bytes()).into()
    }

    /// Whether another token has the same secret.
    #[must_use]
    pub fn has_secret_of(&self, other: &Self) -> bool {
        self.digest == other.digest
    }

    /// Whether another token was given the same name, and writes with other rights. Tokens without a name all have that of their tenant.
    #[doc(hidden)]
    pub fn clashes_with(&self, other: &Self) -> bool {
        self.name() != self.tenant().as_str() && self.grant.clashes_with(&other.grant)
    }

    /// Whether the secret is long enough not to be guessed, if it is random, and is not copied from the manual.
    #[must_use]
    pub const fn is_safe(&self) -> bool {
        self.safe
    }
}

/// `tenant:secret`, `tenant:secret:scopes` or `tenant:secret:scopes:name`. There is no way to quote: neither `:` nor `,` can be part of a secret,
/// because no bearer token has them.
impl FromStr for BearerToken {
    type Err = TokenRule;

    fn from_str(text: &str) -> Result<Self, TokenRule> {
        let mut parts = text.splitn(3, ':');
        let (Some(tenant), Some(secret)) = (parts.next(), parts.next()) else { return Err(TokenRule::Form) };
        match parts.next().map(split_off_name) {
            None => Self::new(tenant, secret, Scopes::READ_WRITE),
            Some((scopes, None)) => Self::new(tenant, secret, scopes.parse()?),
            Some((_, Some(name))) if name.contains(':') => Err(TokenRule::Form),
            Some((scopes, Some(name))) => Self::new(tenant, secret, scopes.parse()?)?.named(name),
        }
    }
}

/// Splits `scopes:name` at the first colon that is not within a scope: `read+projections:write:ci` has the name `ci`.
fn split_off_name(text: &str) -> (&str, Option<&str>) {
    let mut colons = text.match_indices(':').map(|(at, _)| (&text[..at], &text[at + 1..]));
    colons
        .find(|(scopes, _)| !scopes.ends_with("projections"))
        .map_or((text, None), |(scopes, name)| (scopes, Some(name)))
}

/// The secret of the console sessions of a token. It is the same at all nodes, and the token cannot be recovered from it.
pub fn session_secret(token_secret: &str) -> String {
    blake3::Hash::from(blake3::derive_key("plimsoll console session 1", token_secret.as_bytes())).to_hex().to_string()
}

/// Whether bytes are a `b64token` of RFC 6750, of a length that is hashed.
fn is_bearer(secret: &[u8]) -> bool {
    let body = secret.iter().rposition(|byte| *byte != b'=').map_or(0, |last| last + 1);
    let allowed = |byte: &u8| byte.is_ascii_alphanumeric() || b"-._~+/".contains(byte);
    (1..=SECRET_BYTES_MAX).contains(&secret.len()) && body > 0 && secret[..body].iter().all(allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_parsed_by_its_grammar() {
        for text in ["a:s", "a:s:read", "a:s:read+write+admin", "a:s:read:ci at night", "a.b_c-1:AZaz09-._~+/==:admin"]
        {
            assert!(text.parse::<BearerToken>().is_ok(), "{text}");
        }
        let cases = [
            ("", TokenRule::Form),
            ("a", TokenRule::Form),
            ("a:s:read:write:admin", TokenRule::Form),
            ("a:", TokenRule::Secret),
            ("a:==", TokenRule::Secret),
            ("a:s=s", TokenRule::Secret),
            ("a:s s", TokenRule::Secret),
            ("a:s:", TokenRule::Scopes),
            ("a:s:Read", TokenRule::Scopes),
            ("a:s:read+", TokenRule::Scopes),
        ];
        for (text, rule) in cases {
            assert_eq!(text.parse::<BearerToken>(), Err(rule), "{text}");
        }
        assert!(matches!("a:s:read:".parse::<BearerToken>(), Err(TokenRule::Name(_))));
        assert!(matches!(":s".parse::<BearerToken>(), Err(TokenRule::Tenant(_))));
        assert!(matches!("A:s".parse::<BearerToken>(), Err(TokenRule::Tenant(_))));
    }

    #[test]
    fn the_colon_of_a_scope_does_not_begin_the_name() {
        let parsed = |text: &str| {
            text.parse::<BearerToken>().map(|token| format!("{:?} {}", token.grant.scopes, token.grant.actor))
        };
        assert_eq!(parsed("a:s:projections:read").unwrap(), r#"{"projections:read"} a"#);
        assert_eq!(parsed("a:s:projections:write:read").unwrap(), r#"{"projections:write"} read"#);
        assert_eq!(parsed("a:s:read:projections").unwrap(), r#"{"read"} projections"#);
        let both = parsed("a:s:projections:read+projections:write:ci");
        assert_eq!(both.unwrap(), r#"{"projections:read", "projections:write"} ci"#);
        for text in ["a:s:projections", "a:s:projections:admin", "a:s:projections:ci"] {
            assert_eq!(parsed(text), Err(TokenRule::Scopes), "{text}");
        }
    }

    #[test]
    fn a_token_does_not_show_its_secret() {
        let token: BearerToken = "a:hush".parse().unwrap();
        assert_eq!(format!("{token:?}"), r#"Token { tenant: "a", scopes: {"read", "write"}, .. }"#);
        assert!(!token.is_safe());
    }
}
