//! Authentication and authorization by API tokens. Each token belongs to one tenant.
//!
//! The one idea: a node keeps no secret, only digests of them. A presented secret is hashed and the digest compared with
//! every known one in constant time, so neither the time of an answer nor the node's memory tells anything about them.
//!
//! The console's session cookie is a second secret, derived from that of a token. Only the console accepts it.
//!
//! It does not know users, and it does not slow down guessing: a secret is expected to be a random one.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use http::{HeaderMap, HeaderValue, header};
use plimsoll_domain::id::{TenantId, TextRule};
use plimsoll_domain::ledger::Actor;
use plimsoll_wire::problem::Kind;
use subtle::{Choice, ConditionallySelectable, ConstantTimeEq};
use thiserror::Error;
use tokio::sync::watch;

use super::error::ApiError;

/// The most tokens a node knows: each request is compared with all of them, at some ten nanoseconds each.
pub const TOKENS_MAX: usize = 256;

/// The maximum length of a secret. Longer ones are not hashed.
pub const SECRET_BYTES_MAX: usize = 256;

/// A secret of fewer bytes can be guessed, even one that is random.
const SECRET_BYTES_SAFE: usize = 16;

/// The scopes that are about all tenants, with their bits. They are no [`Scope`], which is about the token's own tenant.
const BACKUP: (&str, u8) = ("backup", 8);
const METRICS: (&str, u8) = ("metrics", 16);

/// A permission that a request needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Scope {
    /// To read.
    Read = 1,
    /// To post transitions and to retire artifacts.
    Write = 2,
    /// To manage the cluster, and to delete packages.
    Admin = 4,
}

impl Scope {
    const ALL: [Self; 3] = [Self::Read, Self::Write, Self::Admin];

    /// Its name in configuration and challenges.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Admin => "admin",
        }
    }

    const fn bit(self) -> u8 {
        self as u8
    }
}

/// The permissions of a token. Scopes do not imply one another.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Scopes(u8);

impl Scopes {
    /// The default: to read and to write.
    pub const READ_WRITE: Self = Self(Scope::Read.bit() | Scope::Write.bit());

    /// The name and the bit of each scope.
    fn all() -> impl Iterator<Item = (&'static str, u8)> {
        Scope::ALL.into_iter().map(|scope| (scope.name(), scope.bit())).chain([BACKUP, METRICS])
    }

    /// Whether a scope is among them.
    #[must_use]
    pub const fn contains(self, scope: Scope) -> bool {
        self.0 & scope.bit() != 0
    }
}

impl fmt::Debug for Scopes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = Self::all().filter(|(_, bit)| self.0 & bit != 0).map(|(name, _)| name);
        formatter.debug_set().entries(names).finish()
    }
}

/// Names separated by `+`.
impl FromStr for Scopes {
    type Err = TokenRule;

    fn from_str(text: &str) -> Result<Self, TokenRule> {
        let mut bits = 0;
        for name in text.split('+') {
            let (_, bit) = Self::all().find(|(known, _)| *known == name).ok_or(TokenRule::Scopes)?;
            bits |= bit;
        }
        Ok(Self(bits))
    }
}

/// A rule that the text of a token breaks. It never repeats the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum TokenRule {
    /// It is not of the form `tenant:secret[:scopes[:name]]`.
    #[error("must be tenant:secret, tenant:secret:scopes or tenant:secret:scopes:name")]
    Form,
    /// The tenant's name breaks a rule.
    #[error("its tenant {0}")]
    Tenant(TextRule),
    /// The secret could not be sent as a bearer token (RFC 6750, section 2.1).
    #[error("its secret must be 1 to {SECRET_BYTES_MAX} characters of A-Z a-z 0-9 - . _ ~ + /, then any number of =")]
    Secret,
    /// The name of the token's holder breaks a rule.
    #[error("its name {0}")]
    Name(TextRule),
    /// A scope is unknown.
    #[error("its scopes must be read, write, admin, backup or metrics, joined by +")]
    Scopes,
}

/// Renamed.
#[deprecated(note = "is `BearerToken`")]
pub type Token = BearerToken;

/// A token as a node knows it: without its secret.
#[derive(Clone, PartialEq, Eq)]
pub struct BearerToken {
    tenant: TenantId,
    /// The holder, whom the ledger records as the author of changes.
    actor: Actor,
    scopes: Scopes,
    digest: [u8; blake3::OUT_LEN],
    /// The digest of the secret of its console sessions.
    session_digest: [u8; blake3::OUT_LEN],
    safe: bool,
    is_for_console_guests: bool,
}

impl fmt::Debug for BearerToken {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Token")
            .field("tenant", &self.tenant)
            .field("scopes", &self.scopes)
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
        let digest = blake3::hash(secret.as_bytes()).into();
        let actor = Actor::parse(tenant.as_str()).map_err(TokenRule::Name)?;
        let session_digest = blake3::hash(session_secret(secret).as_bytes()).into();
        let safe = secret.len() >= SECRET_BYTES_SAFE;
        Ok(Self { tenant, actor, scopes, digest, session_digest, safe, is_for_console_guests: false })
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
    pub fn named(self, name: &str) -> Result<Self, TokenRule> {
        Ok(Self { actor: Actor::parse(name).map_err(TokenRule::Name)?, ..self })
    }

    /// The tenant it speaks for.
    #[must_use]
    pub const fn tenant(&self) -> &TenantId {
        &self.tenant
    }

    /// Whether it has a scope that is about its own tenant.
    fn is_of_its_tenant(&self) -> bool {
        Scope::ALL.into_iter().any(|scope| self.scopes.contains(scope))
    }

    /// Whether another token has the same secret.
    #[must_use]
    pub fn has_secret_of(&self, other: &Self) -> bool {
        self.digest == other.digest
    }

    /// Whether the secret is long enough not to be guessed, if it is random.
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
        let parts: Vec<&str> = text.split(':').collect();
        match parts[..] {
            [tenant, secret] => Self::new(tenant, secret, Scopes::READ_WRITE),
            [tenant, secret, scopes] => Self::new(tenant, secret, scopes.parse()?),
            [tenant, secret, scopes, name] => Self::new(tenant, secret, scopes.parse()?)?.named(name),
            _ => Err(TokenRule::Form),
        }
    }
}

/// The tenant of the tokens, if they all have the same one. Those only for backups or metrics count if there is no other.
pub(crate) fn only_tenant(tokens: &[BearerToken]) -> Option<&TenantId> {
    let has_others = tokens.iter().any(BearerToken::is_of_its_tenant);
    let mut tenants = tokens.iter().filter(|token| token.is_of_its_tenant() == has_others).map(BearerToken::tenant);
    tenants.next().filter(|first| tenants.all(|tenant| tenant == *first))
}

/// The secret of the console sessions of a token. It is the same at all nodes, and the token cannot be recovered from it.
pub(crate) fn session_secret(token_secret: &str) -> String {
    blake3::Hash::from(blake3::derive_key("plimsoll console session 1", token_secret.as_bytes())).to_hex().to_string()
}

/// Whether bytes are a `b64token` of RFC 6750, of a length that is hashed.
fn is_bearer(secret: &[u8]) -> bool {
    let body = secret.iter().rposition(|byte| *byte != b'=').map_or(0, |last| last + 1);
    let allowed = |byte: &u8| byte.is_ascii_alphanumeric() || b"-._~+/".contains(byte);
    (1..=SECRET_BYTES_MAX).contains(&secret.len()) && body > 0 && secret[..body].iter().all(allowed)
}

/// The sender of a request, for limits: a tenant's clients with a token share one part of each limit, anonymous clients another.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Caller {
    /// The tenant that the request speaks for.
    pub(crate) tenant: TenantId,
    pub(crate) has_token: bool,
}

impl Caller {
    pub(crate) fn with_token(tenant: &TenantId) -> Self {
        Self { tenant: tenant.clone(), has_token: true }
    }

    pub(crate) fn without_token(tenant: &TenantId) -> Self {
        Self { tenant: tenant.clone(), has_token: false }
    }
}

/// The API tokens of a node, and the tenants that allow anonymous reads. Clones share the tokens.
#[derive(Debug, Clone)]
pub(crate) struct Access {
    tokens: watch::Sender<Vec<BearerToken>>,
    anonymous: Option<TenantId>,
    anonymous_projections: Option<TenantId>,
    /// Whether it takes the secrets of sessions in place of those of tokens.
    is_of_sessions: bool,
}

impl Access {
    /// Knows the tokens; `anonymous` is the tenant that a read without a token sees, where that is allowed.
    pub(crate) fn new(tokens: Vec<BearerToken>, anonymous: Option<TenantId>) -> Self {
        let access =
            Self { tokens: watch::Sender::default(), anonymous, anonymous_projections: None, is_of_sessions: false };
        access.set_tokens(tokens);
        access
    }

    /// The same, where reads of projections without a token see this tenant, if no tenant is open as a whole.
    pub(crate) fn with_open_projections(self, tenant: Option<TenantId>) -> Self {
        Self { anonymous_projections: tenant, ..self }
    }

    /// The access of the console: it takes the secrets of sessions in place of those of tokens, and allows no write.
    pub(crate) fn of_sessions(&self) -> Self {
        Self { is_of_sessions: true, ..self.clone() }
    }

    /// Replaces the tokens. Returns whether they have changed.
    pub(crate) fn set_tokens(&self, tokens: Vec<BearerToken>) -> bool {
        assert!(tokens.len() <= TOKENS_MAX, "{} tokens are known; the configuration allows fewer", tokens.len());
        self.tokens.send_if_modified(|known| std::mem::replace(known, tokens) != *known)
    }

    /// Returns once the credentials of a request have lost the right to read. Streams end then.
    pub(crate) fn revoked(&self, headers: &HeaderMap) -> impl Future<Output = ()> + Send + use<> {
        let credentials = headers.get(header::AUTHORIZATION).map(|value| (header::AUTHORIZATION, value.clone()));
        let (access, headers) = (self.clone(), HeaderMap::from_iter(credentials));
        let mut changes = self.tokens.subscribe();
        let admitted = access.authorize_projections(&headers).ok();
        async move {
            while admitted.is_some() && access.authorize_projections(&headers).ok() == admitted {
                changes.changed().await.expect("`access` is a sender");
            }
        }
    }

    /// The tenants that a request can speak for.
    pub(crate) fn tenants(&self) -> BTreeSet<TenantId> {
        let tokens = self.tokens.borrow();
        let of_tokens = tokens.iter().map(BearerToken::tenant);
        of_tokens.chain(&self.anonymous).chain(&self.anonymous_projections).cloned().collect()
    }

    pub(crate) fn admits_guests(&self) -> bool {
        self.guest().is_some()
    }

    /// The token of requests that have none.
    fn guest(&self) -> Option<BearerToken> {
        self.tokens.borrow().iter().find(|token| self.is_of_sessions && token.is_for_console_guests).cloned()
    }

    /// Authorizes a request for `scope`, on all data of its tenant.
    pub(crate) fn authorize(&self, headers: &HeaderMap, scope: Scope) -> Result<Caller, ApiError> {
        let open = self.anonymous.as_ref().filter(|_| scope == Scope::Read);
        self.unless_open(open, headers, scope)
    }

    /// Authorizes a request that reads only projections.
    pub(crate) fn authorize_projections(&self, headers: &HeaderMap) -> Result<Caller, ApiError> {
        let open = self.anonymous.as_ref().or(self.anonymous_projections.as_ref());
        self.unless_open(open, headers, Scope::Read)
    }

    /// A request with a token is always judged by that.
    fn unless_open(&self, open: Option<&TenantId>, headers: &HeaderMap, scope: Scope) -> Result<Caller, ApiError> {
        match open {
            Some(tenant) if !headers.contains_key(header::AUTHORIZATION) => Ok(Caller::without_token(tenant)),
            _ => self.token(headers, scope).map(|token| Caller::with_token(&token.tenant)),
        }
    }

    /// Returns the tenant and the holder of the request's token, if the token has `scope`.
    pub(crate) fn identify(&self, headers: &HeaderMap, scope: Scope) -> Result<(TenantId, Actor), ApiError> {
        self.token(headers, scope).map(|token| (token.tenant, token.actor))
    }

    /// Authorizes a request that any token may make.
    pub(crate) fn authenticate(&self, headers: &HeaderMap) -> Result<Caller, ApiError> {
        self.known_token(headers).map(|token| Caller::with_token(&token.tenant))
    }

    /// Authorizes a request that reads the data of all tenants.
    pub(crate) fn authorize_backup(&self, headers: &HeaderMap) -> Result<Caller, ApiError> {
        self.token_with(headers, BACKUP).map(|token| Caller::with_token(&token.tenant))
    }

    /// Authorizes a request for the metrics. They are open while no token has their scope.
    pub(crate) fn authorize_metrics(&self, headers: &HeaderMap) -> Result<(), ApiError> {
        if self.has_open_metrics() { Ok(()) } else { self.token_with(headers, METRICS).map(drop) }
    }

    pub(crate) fn has_open_metrics(&self) -> bool {
        self.tokens.borrow().iter().all(|token| token.scopes.0 & METRICS.1 == 0)
    }

    fn token(&self, headers: &HeaderMap, scope: Scope) -> Result<BearerToken, ApiError> {
        self.token_with(headers, (scope.name(), scope.bit()))
    }

    fn token_with(&self, headers: &HeaderMap, (name, bit): (&'static str, u8)) -> Result<BearerToken, ApiError> {
        let token = self.known_token(headers)?;
        let is_allowed = token.scopes.0 & bit != 0 && !(self.is_of_sessions && bit == Scope::Write.bit());
        if is_allowed { Ok(token) } else { Err(forbidden(name)) }
    }

    fn known_token(&self, headers: &HeaderMap) -> Result<BearerToken, ApiError> {
        let Some(authorization) = headers.get(header::AUTHORIZATION) else {
            let detail = "send a token: Authorization: Bearer <token>";
            return self.guest().ok_or_else(|| unauthenticated(detail, "Bearer realm=\"plimsoll\""));
        };
        let Some(secret) = bearer(authorization) else {
            let detail = "the header Authorization must be: Bearer <token>";
            return Err(unauthenticated(detail, "Bearer realm=\"plimsoll\", error=\"invalid_request\""));
        };
        self.find(secret).ok_or_else(|| {
            unauthenticated("this node does not know the token", "Bearer realm=\"plimsoll\", error=\"invalid_token\"")
        })
    }

    /// Compares with every token, whether or not one was found already.
    fn find(&self, secret: &[u8]) -> Option<BearerToken> {
        let (digest, tokens) = (blake3::hash(secret), self.tokens.borrow());
        let mut found = 0_u32;
        for (place, token) in (1_u32..).zip(tokens.iter()) {
            let known = if self.is_of_sessions { &token.session_digest } else { &token.digest };
            let equal: Choice = digest.as_bytes().ct_eq(known);
            found.conditional_assign(&place, equal);
        }
        tokens.get(usize::try_from(found).ok()?.checked_sub(1)?).cloned()
    }
}

/// The secret of an `Authorization` header of the `Bearer` scheme. One that is too long for a token matches no token.
fn bearer(authorization: &HeaderValue) -> Option<&[u8]> {
    let (scheme, rest) = authorization.as_bytes().split_at_checked(7)?;
    if !scheme.eq_ignore_ascii_case(b"bearer ") {
        return None;
    }
    let secret = rest.trim_ascii();
    Some(if secret.len() <= SECRET_BYTES_MAX { secret } else { b"" })
}

fn unauthenticated(detail: &'static str, challenge: &'static str) -> ApiError {
    ApiError::new(Kind::Unauthenticated, detail).header(header::WWW_AUTHENTICATE, HeaderValue::from_static(challenge))
}

fn forbidden(scope: &'static str) -> ApiError {
    let challenge = format!("Bearer realm=\"plimsoll\", error=\"insufficient_scope\", scope=\"{scope}\"");
    ApiError::new(Kind::Forbidden, format!("the token lacks the scope `{scope}`"))
        .header(header::WWW_AUTHENTICATE, HeaderValue::try_from(challenge).expect("the names of scopes are ASCII"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_for_backups_or_metrics_is_no_second_tenant() {
        let only = |tokens: &[&str]| {
            only_tenant(&Vec::from_iter(tokens.iter().map(|text| text.parse().unwrap()))).map(TenantId::to_string)
        };
        assert_eq!(only(&["operators:a:backup+metrics", "acme:b"]).unwrap(), "acme");
        assert_eq!(only(&["operators:a:backup"]).unwrap(), "operators");
        assert_eq!(only(&["operators:a:admin", "acme:b"]), None);
    }

    fn access(tokens: &str, anonymous: Option<&str>) -> Access {
        let tokens = tokens.split(',').filter(|text| !text.is_empty()).map(|text| text.parse().unwrap()).collect();
        Access::new(tokens, anonymous.map(|tenant| TenantId::parse(tenant).unwrap()))
    }

    fn ask(access: &Access, authorization: Option<&str>, scope: Scope) -> Result<String, u16> {
        let mut headers = HeaderMap::new();
        if let Some(authorization) = authorization {
            headers.insert(header::AUTHORIZATION, authorization.parse().unwrap());
        }
        access.authorize(&headers, scope).map(|caller| caller.tenant.into()).map_err(|error| error.problem.status)
    }

    #[test]
    fn a_missing_bearer_scheme_gets_a_hint() {
        let access = access("a:one", None);
        let detail = |authorization: &'static str| {
            let headers = HeaderMap::from_iter([(header::AUTHORIZATION, HeaderValue::from_static(authorization))]);
            access.authorize(&headers, Scope::Read).unwrap_err().problem.detail
        };
        for authorization in ["one", "Basic one", "Token one"] {
            assert!(detail(authorization).contains("Bearer <token>"), "{authorization}");
        }
        assert!(detail("Bearer two").contains("does not know"));
    }

    #[test]
    fn a_token_is_authorised_for_its_tenant_and_scopes_only() {
        let access = access("a:one,a:two:read,b:three:write,b:four:read+admin", None);
        let cases = [
            ("Bearer one", [Ok("a"), Ok("a"), Err(403)]),
            ("bearer two", [Ok("a"), Err(403), Err(403)]),
            ("BEARER  three ", [Err(403), Ok("b"), Err(403)]),
            ("Bearer four", [Ok("b"), Err(403), Ok("b")]),
            ("Bearer five", [Err(401); 3]),
            ("Bearer ", [Err(401); 3]),
            ("Bearer", [Err(401); 3]),
            ("Basic one", [Err(401); 3]),
            ("one", [Err(401); 3]),
        ];
        for (authorization, expected) in cases {
            let answers = Scope::ALL.map(|scope| ask(&access, Some(authorization), scope));
            assert_eq!(answers, expected.map(|answer| answer.map(str::to_owned)), "{authorization}");
        }
        assert_eq!(ask(&access, None, Scope::Read), Err(401));
    }

    #[test]
    fn without_a_token_one_may_at_most_read() {
        let access = access("a:one", Some("public"));
        assert_eq!(ask(&access, None, Scope::Read), Ok("public".to_owned()));
        assert_eq!(ask(&access, None, Scope::Write), Err(401));
        assert_eq!(ask(&access, None, Scope::Admin), Err(401));
        assert_eq!(ask(&access, Some("Bearer wrong"), Scope::Read), Err(401), "a wrong token is not no token");
        assert_eq!(ask(&access, Some("Bearer one"), Scope::Read), Ok("a".to_owned()));
    }

    #[test]
    fn without_a_token_one_may_see_projections_alone() {
        let access = access("a:one", None).with_open_projections(Some(TenantId::parse("public").unwrap()));
        assert_eq!(ask(&access, None, Scope::Read), Err(401));
        let ask = |authorization: &'static str| {
            let headers = HeaderMap::from_iter([(header::AUTHORIZATION, HeaderValue::from_static(authorization))]);
            access.authorize_projections(&headers).map(|caller| (caller.tenant.into(), caller.has_token)).ok()
        };
        assert_eq!(ask("Bearer one"), Some(("a".to_owned(), true)));
        assert_eq!(ask("Bearer wrong"), None);
        let caller = access.authorize_projections(&HeaderMap::new()).unwrap();
        assert_eq!((caller.tenant.as_str(), caller.has_token), ("public", false));
    }

    #[test]
    fn an_endless_secret_is_refused_unhashed() {
        let access = access("a:one", None);
        let long = format!("Bearer {}", "x".repeat(SECRET_BYTES_MAX + 1));
        assert_eq!(ask(&access, Some(&long), Scope::Read), Err(401));
    }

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
    fn a_token_does_not_show_its_secret() {
        let token: BearerToken = "a:hush".parse().unwrap();
        assert_eq!(format!("{token:?}"), r#"Token { tenant: "a", scopes: {"read", "write"}, .. }"#);
        assert!(!token.is_safe());
    }
}
