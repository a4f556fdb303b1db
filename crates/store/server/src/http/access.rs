//! Authentication and authorization. A request has an API token, or a JWT of a configured issuer. Both give a tenant and scopes.
//!
//! The secret of an API token is hashed, and the digest is looked up in a map. So the time of an answer and the node's memory can reveal
//! only digests, and no secret. Guessing is not slowed down: a secret is expected to be random.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, header};
use plimsoll_cluster::managed_tokens::KnownTokens;
use plimsoll_cluster::net::cluster_key::{ClusterKeys, OPERATOR_TOKEN_PREFIX};
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, Author, TenantId};
use plimsoll_domain::prefixes::{PrefixLimits, Prefixes};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::ManagedToken;
use plimsoll_wire::http::v1::Rights;
use plimsoll_wire::problem::Kind;
use tokio::sync::watch;
use tokio::time::sleep;

pub use super::api_token::{BearerToken, TOKENS_MAX};
use super::api_token::{GENERATED_PREFIX, SecretKind};
pub use super::caller::Caller;
use super::configured_tokens::ConfiguredTokens;
use super::error::ApiError;
use super::issuers::options::Rule;
use super::issuers::refusal::Refusal;
use super::issuers::{Issuers, RECHECK_INTERVAL};
use super::limited_writer::LimitedWriter;
use super::managed_token;
use super::namesakes::Namesake;
use super::prefix_access::Reader;
use super::scopes::{Grant, Need};
pub use super::scopes::{SECRET_BYTES_MAX, Scope, Scopes, TokenRule};

const INVALID_TOKEN: &str = "Bearer realm=\"plimsoll\", error=\"invalid_token\"";

/// The names in the metrics that a request may see.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VisibleNames {
    All,
    OfTenant(TenantId),
    None,
}

/// The API tokens and issuers of a node, and the tenants that allow anonymous reads. Clones share the tokens.
#[derive(Clone)]
pub struct Access {
    tokens: watch::Sender<ConfiguredTokens>,
    managed: watch::Receiver<KnownTokens>,
    issuers: Arc<Issuers>,
    anonymous: Option<TenantId>,
    anonymous_projections: Option<TenantId>,
    /// The artifacts that `anonymous_projections` opens.
    anonymous_prefixes: Prefixes,
    /// The kind of secrets that it takes.
    secrets: SecretKind,
}

impl Access {
    /// Knows the tokens; `anonymous` is the tenant that a read without a token sees, where that is allowed.
    pub fn new(tokens: Vec<BearerToken>, anonymous: Option<TenantId>) -> Self {
        let access = Self {
            tokens: watch::Sender::default(),
            managed: watch::Sender::default().subscribe(),
            issuers: Arc::default(),
            anonymous,
            anonymous_projections: None,
            anonymous_prefixes: Prefixes::ALL,
            secrets: SecretKind::Token,
        };
        access.set_tokens(tokens);
        access
    }

    /// The same, where reads of projections without a token see this tenant, if no tenant is open as a whole.
    pub fn with_open_projections(self, tenant: Option<TenantId>) -> Self {
        Self { anonymous_projections: tenant, ..self }
    }

    /// The same, where those reads see only these artifacts.
    pub fn with_open_prefixes(self, prefixes: Prefixes) -> Self {
        Self { anonymous_prefixes: prefixes, ..self }
    }

    /// The same, where the JWTs of these issuers count as tokens.
    pub fn with_issuers(self, issuers: Arc<Issuers>) -> Self {
        Self { issuers, ..self }
    }

    /// The same, where the managed tokens of the cluster count too.
    pub fn with_managed_tokens(self, managed: watch::Receiver<KnownTokens>) -> Self {
        Self { managed, ..self }
    }

    /// The access of the console: it takes the secrets of sessions in place of those of API tokens, and allows no write.
    pub fn of_sessions(&self) -> Self {
        Self { secrets: SecretKind::Session, ..self.clone() }
    }

    /// Replaces the tokens of the settings. Returns whether they have changed.
    pub fn set_tokens(&self, tokens: Vec<BearerToken>) -> bool {
        assert!(tokens.len() <= TOKENS_MAX, "{} tokens are known; the configuration allows fewer", tokens.len());
        self.tokens
            .send_if_modified(|known| known.replace_with(ConfiguredTokens::new(tokens, known.of_operators.clone())))
    }

    /// Accepts the operator tokens of these keys, and no others. Returns whether they have changed.
    pub fn set_cluster_keys(&self, keys: &ClusterKeys) -> bool {
        let tokens = keys.all().map(BearerToken::of_operator).collect();
        self.tokens
            .send_if_modified(|known| known.replace_with(ConfiguredTokens::new(known.of_settings.clone(), tokens)))
    }

    pub fn has_cluster_key(&self) -> bool {
        !self.tokens.borrow().of_operators.is_empty()
    }

    pub fn tokens_of_settings(&self) -> Vec<BearerToken> {
        self.tokens.borrow().of_settings.clone()
    }

    /// The time by which tokens expire.
    pub fn now(&self) -> UnixNanos {
        self.issuers.now()
    }

    /// Returns at the first change of any API token after this call.
    pub fn tokens_changed(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut configured = self.tokens.subscribe();
        let mut managed = self.managed.clone();
        managed.mark_unchanged();
        async move {
            tokio::select! {
                biased;
                Ok(()) = configured.changed() => {}
                Ok(()) = managed.changed() => {}
                else => std::future::pending().await,
            }
        }
    }

    /// Returns once the token of a request has expired or lost its right, with the refusal that the request would get now. Streams end then.
    pub fn revoked(&self, headers: &HeaderMap, need: Need) -> impl Future<Output = ApiError> + Send + use<> {
        let access = self.clone();
        // A clone would keep the whole read buffer of the connection for as long as the stream lasts.
        let credentials = headers.get(header::AUTHORIZATION).map(|value| Bytes::copy_from_slice(value.as_bytes()));
        let credentials = credentials.and_then(|copy| HeaderValue::from_maybe_shared(copy).ok());
        let admitted = self.grant(headers, need).map(|grant| (grant.tenant, grant.limits)).ok();
        async move {
            // The settings that let in a request without a token do not change while the node runs.
            let Some(credentials) = credentials else { return std::future::pending().await };
            let headers = HeaderMap::from_iter([(header::AUTHORIZATION, credentials.clone())]);
            let check = || {
                let grant = access.grant(&headers, need)?;
                match &admitted {
                    Some((tenant, limits)) if *tenant == grant.tenant && *limits == grant.limits => Ok(()),
                    Some((tenant, _)) if *tenant == grant.tenant => {
                        Err(ApiError::not_ready("the prefixes of the token have changed: send the request again"))
                    }
                    _ => Err(unauthenticated("the token now belongs to another tenant", INVALID_TOKEN)),
                }
            };
            access.until_refused(&credentials, check).await
        }
    }

    /// Repeats a check whenever a token may have changed or expired, until it fails.
    pub(super) async fn until_refused(
        &self,
        credentials: &HeaderValue,
        check: impl Fn() -> Result<(), ApiError>,
    ) -> ApiError {
        loop {
            let changed = self.tokens_changed();
            if let Err(refusal) = check() {
                return refusal;
            }
            tokio::select! {
                biased;
                () = changed => {}
                () = self.may_have_expired(bearer(credentials).unwrap_or_default()) => {}
            }
        }
    }

    /// Returns when it is time to check the token of a stream again; never, if it cannot expire.
    async fn may_have_expired(&self, secret: &[u8]) {
        let expires_at =
            self.managed.borrow().set.find(&Digest::of(secret)).and_then(|entry| entry.token.as_ref()?.expires_at);
        match expires_at {
            Some(expires_at) => sleep(expires_at.since(self.now()).min(RECHECK_INTERVAL)).await,
            None => self.issuers.may_have_ended(secret).await,
        }
    }

    /// If the request has a JWT whose key is being fetched, returns the wait for that.
    pub fn awaited_keys(&self, headers: &HeaderMap) -> Option<impl Future<Output = ()> + Send + use<>> {
        self.issuers.awaited_keys(bearer(headers.get(header::AUTHORIZATION)?)?)
    }

    pub fn issuers(&self) -> &Issuers {
        &self.issuers
    }

    /// The tenants that a request can speak for.
    pub fn tenants(&self) -> BTreeSet<TenantId> {
        let tokens = self.tokens.borrow();
        let of_tokens =
            tokens.of_settings.iter().map(BearerToken::tenant).chain(self.issuers.rules().map(|rule| &rule.tenant));
        let managed = self.managed.borrow();
        let of_managed = managed.set.valid(self.now()).map(|token| &token.tenant);
        of_tokens.chain(of_managed).chain(&self.anonymous).chain(&self.anonymous_projections).cloned().collect()
    }

    /// Whether a valid token or an issuer's rule writes under the name of a new token, but with other rights.
    pub fn has_clash_with(&self, token: &ManagedToken) -> bool {
        let new = managed_token::grant_of(token);
        self.tokens.borrow().of_settings.iter().any(|known| known.grant.clashes_with(&new))
            || self
                .managed
                .borrow()
                .set
                .valid(self.now())
                .any(|known| managed_token::grant_of(known).clashes_with(&new))
            || self.issuers.rules().filter_map(Rule::named_grant).any(|grant| grant.clashes_with(&new))
    }

    /// The API tokens, even revoked and expired ones, and the rules of issuers that give a name to a writer.
    pub fn namesakes(&self, tenant: &TenantId, name: &str) -> Vec<Namesake> {
        let (configured, managed) = (self.tokens.borrow(), self.managed.borrow());
        let of_tokens = configured.of_settings.iter().map(|token| token.grant.clone());
        let of_settings =
            of_tokens.chain(self.issuers.rules().filter_map(Rule::named_grant)).map(|grant| (grant, None));
        let managed = managed.set.after(None).filter_map(|entry| Some((entry.id, entry.token.as_ref()?)));
        let all = of_settings.chain(managed.map(|(id, token)| (managed_token::grant_of(token), Some((id, token)))));
        let named =
            all.filter(|(grant, _)| grant.tenant == *tenant && grant.actor.as_str() == name && grant.is_author());
        let namesake = |(grant, managed): (Grant, Option<(_, &ManagedToken)>)| Namesake {
            writable: grant.limits.write,
            managed: managed.map(|(id, token)| (id, token.clone())),
        };
        named.map(namesake).collect()
    }

    /// The limited tokens that may have written as this author. Revoked and expired ones count, because their writes stay.
    pub(crate) fn limited_writers(&self, tenant: &TenantId, author: &Author) -> Vec<LimitedWriter> {
        let (configured, managed) = (self.tokens.borrow(), self.managed.borrow());
        let managed = managed.set.after(None).filter_map(|entry| entry.token.as_ref().map(managed_token::grant_of));
        let grants = configured.of_settings.iter().map(|token| token.grant.clone()).chain(managed);
        let named = grants.filter(|grant| grant.tenant == *tenant && grant.actor.as_str() == author.as_str());
        let limited = named.filter(|grant| grant.limits.is_limited());
        let limited = limited.map(|grant| LimitedWriter::of(&grant.writable().union(&grant.repairable())));
        limited.chain(self.issuers.limited_writers(tenant, author)).collect()
    }

    pub fn admits_guests(&self) -> bool {
        self.guest().is_some()
    }

    /// The rights of requests that have no token.
    fn guest(&self) -> Option<Grant> {
        let tokens = self.tokens.borrow();
        tokens
            .of_settings
            .iter()
            .find(|token| self.secrets == SecretKind::Session && token.is_for_console_guests)
            .map(|token| token.grant.clone())
    }

    /// Authorizes a request on the data of its tenant. A request with a token is always judged by that.
    pub fn authorize(&self, headers: &HeaderMap, need: impl Into<Need>) -> Result<Caller, ApiError> {
        let need = need.into();
        match &self.anonymous {
            Some(tenant) if need.is_read() && !headers.contains_key(header::AUTHORIZATION) => {
                Ok(Caller::without_token(tenant))
            }
            _ => self.grant(headers, need).map(Caller::from),
        }
    }

    /// Authorizes a request that reads only projections.
    pub fn authorize_projections(&self, headers: &HeaderMap) -> Result<Reader, ApiError> {
        if let Some(reader) = self.anonymous_reader(headers) {
            return Ok(reader);
        }
        let Grant { tenant, limits: PrefixLimits { read, .. }, .. } = self.grant(headers, Need::READ_PROJECTIONS)?;
        Ok(Reader { caller: Caller { tenant, has_token: true }, readable: read })
    }

    /// `None` if the request has a token, or needs one.
    fn anonymous_reader(&self, headers: &HeaderMap) -> Option<Reader> {
        let (tenant, readable) = match (&self.anonymous, &self.anonymous_projections) {
            _ if headers.contains_key(header::AUTHORIZATION) => return None,
            (Some(tenant), _) => (tenant, Prefixes::ALL),
            (None, tenant) => (tenant.as_ref()?, self.anonymous_prefixes.clone()),
        };
        Some(Reader { caller: Caller::without_token(tenant), readable })
    }

    /// The sender of a request, and what it may do.
    pub fn rights(&self, headers: &HeaderMap, time: String) -> Result<(Caller, Rights), ApiError> {
        let texts = |artifacts: Prefixes| artifacts.to_texts().unwrap_or_else(|| vec![String::new()]);
        if let Some(Reader { caller, readable }) = self.anonymous_reader(headers) {
            let scopes = if self.anonymous.is_some() { Scopes::READ } else { Scopes::READ_PROJECTIONS };
            let rights = Rights {
                tenant: caller.tenant.to_string(),
                author: None,
                scopes: scopes.names(),
                read_prefixes: texts(readable),
                write_prefixes: Vec::new(),
                repair_prefixes: Vec::new(),
                time,
            };
            return Ok((caller, rights));
        }
        let grant = self.any_grant(headers)?;
        let rights = Rights {
            tenant: grant.tenant.to_string(),
            author: Some(grant.actor.to_string()),
            scopes: grant.scopes.names(),
            read_prefixes: texts(grant.readable()),
            write_prefixes: texts(grant.writable()),
            repair_prefixes: texts(grant.repairable()),
            time,
        };
        Ok((grant.into(), rights))
    }

    /// Returns the tenant and the holder of the request's token, if the token has a scope that is needed.
    pub fn identify(&self, headers: &HeaderMap, need: impl Into<Need>) -> Result<(TenantId, Actor), ApiError> {
        self.grant(headers, need.into()).map(|grant| (grant.tenant, grant.actor))
    }

    /// Finds the sender of a request, whatever the scopes of its token.
    pub fn authenticate(&self, headers: &HeaderMap) -> Result<Caller, ApiError> {
        self.any_grant(headers).map(Caller::from)
    }

    /// Whether a request has the operator token.
    pub(super) fn is_operator(&self, headers: &HeaderMap) -> bool {
        self.any_grant(headers).is_ok_and(|grant| grant.scopes == Scopes::OPERATOR)
    }

    /// Authorizes a request that reads the data of all tenants.
    pub fn authorize_backup(&self, headers: &HeaderMap) -> Result<Caller, ApiError> {
        self.grant(headers, Need::BACKUP).map(Caller::from)
    }

    /// Authorizes a request for the metrics. Those without names are open while no token and no rule has the scope `metrics`, and no
    /// managed token has ever had it.
    pub fn authorize_metrics(&self, headers: &HeaderMap) -> Result<VisibleNames, ApiError> {
        if !self.has_open_metrics() {
            return self.grant(headers, Need::METRICS).map(|_| VisibleNames::All);
        }
        Ok(self
            .grant(headers, Scope::Read.into())
            .map_or(VisibleNames::None, |grant| VisibleNames::OfTenant(grant.tenant)))
    }

    fn has_open_metrics(&self) -> bool {
        let tokens = self.tokens.borrow();
        let of_managed = Scopes::from_bits(self.managed.borrow().set.scopes_ever_granted());
        let scopes = tokens
            .of_settings
            .iter()
            .map(|token| token.grant.scopes)
            .chain(self.issuers.rules().map(|rule| rule.scopes));
        !scopes.chain([of_managed]).any(|scopes| scopes.allow(Need::METRICS))
    }

    pub(crate) fn grant(&self, headers: &HeaderMap, need: Need) -> Result<Grant, ApiError> {
        let grant = self.any_grant(headers)?;
        let scopes = match self.secrets {
            SecretKind::Token => grant.scopes,
            SecretKind::Session => grant.scopes.in_console(),
        };
        if scopes.allow(need) { Ok(grant) } else { Err(forbidden(need, &grant)) }
    }

    fn any_grant(&self, headers: &HeaderMap) -> Result<Grant, ApiError> {
        let Some(authorization) = headers.get(header::AUTHORIZATION) else {
            let detail = "send a token: Authorization: Bearer <token>";
            return self.guest().ok_or_else(|| unauthenticated(detail, "Bearer realm=\"plimsoll\""));
        };
        self.grant_of(authorization)
    }

    pub(super) fn grant_of(&self, authorization: &HeaderValue) -> Result<Grant, ApiError> {
        let Some(token) = bearer(authorization) else {
            let detail = "the header Authorization must be: Bearer <token>";
            return Err(unauthenticated(detail, "Bearer realm=\"plimsoll\", error=\"invalid_request\""));
        };
        Ok(self.check_api_token(token).unwrap_or_else(|| self.issuers.verify(token))?)
    }

    /// `None` if the secret may be a JWT.
    fn check_api_token(&self, secret: &[u8]) -> Option<Result<Grant, Refusal>> {
        if secret.len() > SECRET_BYTES_MAX {
            return None;
        }
        let digest = Digest::of(secret);
        if let Some(grant) = self.tokens.borrow().find(self.secrets, digest) {
            return Some(Ok(grant));
        }
        let managed = self.managed.borrow();
        if let Some(verdict) = managed_token::check(&managed, self.secrets, &digest, || self.now()) {
            return Some(verdict);
        }
        let has_prefix = |prefix: &str| secret.starts_with(prefix.as_bytes());
        if has_prefix(OPERATOR_TOKEN_PREFIX) {
            return Some(Err(Refusal::OtherClusterKey));
        }
        let may_be_managed = has_prefix(managed_token::PREFIX) && !has_prefix(GENERATED_PREFIX);
        (may_be_managed && managed.is_catching_up).then_some(Err(Refusal::TokensPending))
    }
}

/// The token of an `Authorization` header of the `Bearer` scheme.
fn bearer(authorization: &HeaderValue) -> Option<&[u8]> {
    let (scheme, rest) = authorization.as_bytes().split_at_checked(7)?;
    scheme.eq_ignore_ascii_case(b"bearer ").then(|| rest.trim_ascii())
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        let error = match refusal {
            Refusal::NoRule { .. } | Refusal::NoAuthor(_) | Refusal::NoPrefix { .. } => {
                Self::new(Kind::Forbidden, refusal.to_string())
            }
            // The token may be valid, and another node may know that.
            Refusal::KeysPending(_) | Refusal::KeysUnavailable(_) | Refusal::TokensPending => {
                Self::not_ready(refusal.to_string())
            }
            // A 401 would be final, and a crash can still lose the revocation.
            Refusal::BeingRevoked(_) => Self::not_ready(refusal.to_string()),
            _ => unauthenticated(refusal.to_string(), INVALID_TOKEN),
        };
        error.because_of(refusal)
    }
}

fn unauthenticated(detail: impl Into<String>, challenge: &'static str) -> ApiError {
    ApiError::new(Kind::Unauthenticated, detail).header(header::WWW_AUTHENTICATE, HeaderValue::from_static(challenge))
}

fn forbidden(need: Need, grant: &Grant) -> ApiError {
    let names: Vec<_> = need.names().collect();
    // The scopes of a challenge are needed all together, so it names only the first.
    let challenge = format!("Bearer realm=\"plimsoll\", error=\"insufficient_scope\", scope=\"{}\"", names[0]);
    ApiError::new(
        Kind::Forbidden,
        format!("the token lacks the scope `{}`{}", names.join("` or `"), grant.note_on_rules()),
    )
    .header(header::WWW_AUTHENTICATE, HeaderValue::try_from(challenge).expect("the names of scopes are ASCII"))
}

#[cfg(test)]
mod tests {
    use super::*;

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
            let answers =
                [Scope::Read, Scope::Write, Scope::Admin].map(|scope| ask(&access, Some(authorization), scope));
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
            access
                .authorize_projections(&headers)
                .map(|Reader { caller, .. }| (caller.tenant.into(), caller.has_token))
                .ok()
        };
        assert_eq!(ask("Bearer one"), Some(("a".to_owned(), true)));
        assert_eq!(ask("Bearer wrong"), None);
        let caller = access.authorize_projections(&HeaderMap::new()).unwrap().caller;
        assert_eq!((caller.tenant.as_str(), caller.has_token), ("public", false));
    }

    #[test]
    fn an_endless_secret_is_refused_unhashed() {
        let access = access("a:one", None);
        let long = format!("Bearer {}", "x".repeat(SECRET_BYTES_MAX + 1));
        assert_eq!(ask(&access, Some(&long), Scope::Read), Err(401));
    }
}
