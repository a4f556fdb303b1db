//! Short-lived tokens: JWTs that an OpenID Connect issuer has signed.
//!
//! A node checks a token locally, against the `keys` that [`fetching`] has brought from the configured addresses. The rules in
//! [`options`] then turn its claims into a tenant, scopes and an author. A signature costs more than a whole read of a cursor, so tokens
//! that have passed are remembered. Their expiry, and whether the keys have changed, is still checked for each request.

mod claims;
pub mod fetching;
mod issuer;
mod keys;
pub mod options;
mod prefix_template;
pub mod refusal;
mod refusal_log;
mod shared;
mod signatures;
mod token_kind;

use std::sync::Arc;
use std::time::Duration;

use jsonwebtoken::dangerous::insecure_decode_claims;
use plimsoll_domain::id::{Author, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::options::WallClock;
use plimsoll_wire::http::v1::{IssuerStatus, RefusedTokens};
use quick_cache::sync::Cache;
use tokio::time::{sleep, timeout};

use self::claims::Claims;
use self::issuer::{Issuer, Verified};
use self::options::{IssuerOptions, Rule};
use self::refusal::Refusal;
use self::refusal_log::{Disclosure, RefusalLog};
use super::limited_writer::LimitedWriter;
use super::scopes::Grant;
use crate::metrics::text_format::{escaped, gauge};

/// Tokens that list many groups have several kilobytes.
const TOKEN_BYTES_MAX: usize = 16 << 10;

/// How many tokens are remembered. Others are checked again.
const REMEMBERED_MAX: usize = 4_096;

/// A token counts this long before its `nbf`. Otherwise a fresh token would fail whenever the issuer's clock is a little ahead.
const NOT_BEFORE_LEEWAY: Duration = Duration::from_secs(60);

/// How long a request waits while the key of its token is fetched.
const KEYS_WAIT_MAX: Duration = Duration::from_secs(5);

/// How soon a stream notices that the key of its token was withdrawn, or that the node's clock was set.
pub(super) const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The issuers that a node trusts.
pub struct Issuers {
    all: Vec<Arc<Issuer>>,
    /// The latest that the time can be. After a sleep, the node's own time lags until other members confirm the step.
    clock: WallClock,
    remembered: Cache<Box<[u8]>, Arc<Verified>>,
    refusals: RefusalLog,
}

impl Default for Issuers {
    fn default() -> Self {
        Self::new(Vec::new(), Arc::new(UnixNanos::default))
    }
}

impl Issuers {
    /// They have no keys until [`fetching::start`] is called.
    pub fn new(options: Vec<IssuerOptions>, clock: WallClock) -> Self {
        let remembered = Cache::new(if options.is_empty() { 1 } else { REMEMBERED_MAX });
        let all = options.into_iter().map(|options| Arc::new(Issuer::new(options))).collect();
        Self { all, clock, remembered, refusals: RefusalLog::default() }
    }

    pub(crate) fn rules(&self) -> impl Iterator<Item = &Rule> {
        self.all.iter().flat_map(|issuer| &issuer.options.rules)
    }

    pub(super) fn limited_writers(&self, tenant: &TenantId, author: &Author) -> Vec<LimitedWriter> {
        self.all.iter().flat_map(|issuer| issuer.options.limited_writers(tenant, author.as_str())).collect()
    }

    pub(super) fn now(&self) -> UnixNanos {
        (self.clock)()
    }

    /// Checks a token. If it names an unknown key, that may start a fetch.
    pub fn verify(&self, token: &[u8]) -> Result<Grant, Refusal> {
        let verified = self.verified(token)?;
        let now = (self.clock)();
        if now >= verified.expires_at {
            return Err(Refusal::Expired { at: verified.expires_at, now });
        }
        if now.after(NOT_BEFORE_LEEWAY) < verified.not_before {
            return Err(Refusal::NotYetValid { until: verified.not_before, now });
        }
        verified.grant.clone()
    }

    /// All checks but those of the time.
    fn verified(&self, token: &[u8]) -> Result<Arc<Verified>, Refusal> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(Refusal::TooLong(TOKEN_BYTES_MAX));
        }
        if let Some(verified) = self.remembered.get(token).filter(|verified| verified.has_current_keys()) {
            verified.issuer.check_age_of_keys((self.clock)())?;
            return Ok(verified);
        }
        let issuer = self.issuer_of(token)?;
        let verified = Arc::new(issuer.verify(token)?);
        issuer.check_age_of_keys((self.clock)())?;
        // Anybody can get tokens of a public issuer. They must not push out those that a rule matches.
        if verified.grant.is_ok() {
            self.remembered.insert(token.into(), Arc::clone(&verified));
        }
        Ok(verified)
    }

    /// The claim is not verified yet. It only chooses among the configured issuers.
    fn issuer_of(&self, token: &[u8]) -> Result<&Arc<Issuer>, Refusal> {
        let claims: Claims = insecure_decode_claims(token).map_err(|_| Refusal::Unknown)?;
        let name = claims.get("iss").and_then(|name| name.as_str()).ok_or(Refusal::Claim("iss"))?;
        self.all.iter().find(|issuer| issuer.options.url == name).ok_or_else(|| Refusal::Issuer(name.to_owned()))
    }

    /// If the key of a token is being fetched, returns the wait for that. So the first token after a rotation passes, too.
    pub(crate) fn awaited_keys(&self, token: &[u8]) -> Option<impl Future<Output = ()> + Send + use<>> {
        if self.all.is_empty() || !matches!(self.verified(token), Err(Refusal::KeysPending(_))) {
            return None;
        }
        let issuer = Arc::clone(self.issuer_of(token).ok()?);
        Some(async move {
            // After the timeout, the request is refused for now.
            let _ = timeout(KEYS_WAIT_MAX, issuer.fetched()).await;
        })
    }

    /// Returns when it is time to check the token of a stream again; never, if it is no JWT.
    pub(crate) async fn may_have_ended(&self, token: &[u8]) {
        let left = match self.verified(token) {
            Ok(verified) => verified.expires_at.since((self.clock)()),
            Err(Refusal::Unknown) => return std::future::pending().await,
            Err(_) => RECHECK_INTERVAL,
        };
        sleep(left.min(RECHECK_INTERVAL)).await;
    }

    /// Call it once for each request that was refused for its token.
    pub fn record(&self, refusal: &Refusal) {
        self.refusals.record(refusal, (self.clock)());
    }

    /// Says whether the keys of any issuer are missing or may be outdated. Anybody can read this, so it has neither a URL nor a cause.
    pub fn trouble(&self) -> Option<String> {
        if self.all.iter().any(|issuer| issuer.is_failing()) {
            return Some("cannot fetch the keys of an issuer: see the log".to_owned());
        }
        let is_any_keyless = self.all.iter().any(|issuer| issuer.why_keyless().is_some());
        is_any_keyless.then(|| "an issuer has no usable key: see the log".to_owned())
    }

    /// The issuers that have a rule for a tenant that the caller may see.
    pub fn status(&self, may_see: impl Fn(&str) -> bool) -> Vec<IssuerStatus> {
        let own =
            self.all.iter().filter(|issuer| issuer.options.rules.iter().any(|rule| may_see(rule.tenant.as_str())));
        let described = own.map(|issuer| IssuerStatus {
            url: issuer.options.url.clone(),
            keys: issuer.key_count() as u64,
            trouble: issuer.trouble(),
        });
        described.collect()
    }

    /// The refusals of the last hour, as an operator of these tenants may see them.
    pub fn recent_refusals(&self, may_see: impl Fn(&str) -> bool) -> Vec<RefusedTokens> {
        let has_all_rules = self.rules().all(|rule| may_see(rule.tenant.as_str()));
        let disclosure = if has_all_rules { Disclosure::Causes } else { Disclosure::ReasonsOnly };
        self.refusals.recent((self.clock)(), disclosure)
    }

    pub fn render_metrics(&self, text: &mut String) {
        let label = |issuer: &Issuer| format!("issuer=\"{}\"", escaped(&issuer.options.url));
        let all: Vec<_> = self.all.iter().map(|issuer| (label(issuer), issuer)).collect();
        gauge(text, "plimsoll_issuer_keys", "The keys of an issuer with which the node can check tokens.")
            .each(&all, |issuer| Some(issuer.key_count()));
        gauge(
            text,
            "plimsoll_issuer_failing",
            "1 if the last fetch of an issuer's keys failed, or brought no usable key.",
        )
        .each(&all, |issuer| Some(u8::from(issuer.trouble().is_some())));
        self.refusals.render_metrics(text);
    }
}
