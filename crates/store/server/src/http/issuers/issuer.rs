//! One issuer: its current keys, and the check of a token against them.

use std::sync::Arc;
use std::time::Duration;

use jsonwebtoken::dangerous::insecure_decode_claims;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{AlgorithmFamily, Header, Validation, decode, decode_header};
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::Instant;

use super::claims::Claims;
use super::keys::KeySet;
use super::options::IssuerOptions;
use super::refusal::{Refusal, quoted};
use super::{KEYS_WAIT_MAX, signatures, token_kind};
use crate::http::scopes::Grant;

/// The least time between two fetches with the same [`FetchCause`]. Anybody can send a token with an unknown key id.
const REFETCH_INTERVAL: Duration = Duration::from_secs(60);

/// A key that the issuer has withdrawn is accepted for up to this long.
const KEYS_AGE_MAX: Duration = Duration::from_mins(15);

pub(super) struct Issuer {
    pub(super) options: IssuerOptions,
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    keys: Arc<KeySet>,
    /// Whether a fetch is under way, or about to begin.
    is_fetching: bool,
    /// Why the last fetch has failed, if it has.
    failure: Option<String>,
    /// When the last fetch has ended, by a clock that goes on while the machine sleeps.
    fetched_at: Option<UnixNanos>,
    /// Since when tokens wait for a fetch that is overdue.
    overdue_since: Option<Instant>,
    /// When a token with an unknown key id has last caused a fetch.
    asked_for_unknown_key: Option<Instant>,
    /// The same for a wrong signature. Each cause has its own limit, so that a damaged token does not hold up a rotation.
    asked_for_wrong_signature: Option<Instant>,
}

/// Why a token makes the node fetch the keys.
#[derive(Clone, Copy)]
enum FetchCause {
    UnknownKey,
    WrongSignature,
}

/// A token whose signature, issuer and audience are right.
pub(super) struct Verified {
    pub(super) issuer: Arc<Issuer>,
    /// The keys that it was checked against.
    keys: Arc<KeySet>,
    pub(super) not_before: UnixNanos,
    pub(super) expires_at: UnixNanos,
    pub(super) grant: Result<Grant, Refusal>,
}

impl Verified {
    pub(super) fn has_current_keys(&self) -> bool {
        Arc::ptr_eq(&self.keys, &self.issuer.state.borrow().keys)
    }
}

impl Issuer {
    /// The first fetch is due at once.
    pub(super) fn new(options: IssuerOptions) -> Self {
        signatures::install();
        Self { options, state: watch::Sender::new(State { is_fetching: true, ..State::default() }) }
    }

    pub(super) fn verify(self: &Arc<Self>, token: &[u8]) -> Result<Verified, Refusal> {
        let keys = Arc::clone(&self.state.borrow().keys);
        let header = decode_header(token).ok().filter(|header| header.alg.family() != AlgorithmFamily::Hmac);
        let header = header.ok_or(Refusal::Algorithm)?;
        let claims = self.signed_claims(token, &header, &keys)?;
        token_kind::check(&header, &claims, self.options.token_type.as_deref())?;
        let not_before = claims.get("nbf").map_or(Some(UnixNanos::default()), time).ok_or(Refusal::Claim("nbf"))?;
        let expires_at = claims.get("exp").and_then(time).ok_or(Refusal::Claim("exp"))?;
        Ok(Verified { issuer: Arc::clone(self), keys, not_before, expires_at, grant: self.options.grant(&claims) })
    }

    /// A key or a URL in the header is never used.
    fn signed_claims(&self, token: &[u8], header: &Header, keys: &KeySet) -> Result<Claims, Refusal> {
        let mut validation = Validation::new(header.alg);
        validation.set_issuer(&[&self.options.url]);
        validation.set_audience(&self.options.audiences);
        validation.set_required_spec_claims(&["iss", "aud"]);
        // The library would read the wall clock, and not the node's.
        validation.validate_exp = false;
        for key in keys.candidates(header) {
            match decode(token, key, &validation).map_err(jsonwebtoken::errors::Error::into_kind) {
                Ok(decoded) => return Ok(decoded.claims),
                Err(ErrorKind::InvalidSignature | ErrorKind::Base64(_)) => {}
                Err(
                    ErrorKind::InvalidAudience | ErrorKind::MissingRequiredClaim(_) | ErrorKind::InvalidClaimFormat(_),
                ) => {
                    return Err(self.other_audience(token));
                }
                Err(_) => return Err(Refusal::Malformed),
            }
        }
        // Some issuers give a new key the id of the old key, so a wrong signature is a reason to fetch too.
        let is_known = header.kid.as_ref().is_some_and(|id| keys.has_id(id));
        self.ask_for_keys(if is_known { FetchCause::WrongSignature } else { FetchCause::UnknownKey });
        Err(self.no_key(header.kid.as_deref(), keys))
    }

    /// The signature of the token is right.
    fn other_audience(&self, token: &[u8]) -> Refusal {
        let claims: Claims = insecure_decode_claims(token).unwrap_or_default();
        let seen = match claims.get("aud") {
            Some(Value::String(audience)) => quoted(audience),
            Some(other) => quoted(&other.to_string()),
            None => "missing".to_owned(),
        };
        let wanted: Vec<_> = self.options.audiences.iter().map(|audience| quoted(audience)).collect();
        Refusal::Audience { seen, wanted: wanted.join(" or ") }
    }

    /// The refusal of a token that none of the keys has signed.
    fn no_key(&self, id: Option<&str>, keys: &KeySet) -> Refusal {
        let issuer = self.options.url.clone();
        let state = self.state.borrow();
        if state.is_fetching {
            return Refusal::KeysPending(issuer);
        }
        if state.failure.is_some() {
            return Refusal::KeysUnavailable(issuer);
        }
        match id {
            Some(id) if keys.has_id(id) => Refusal::Signature,
            Some(id) => match keys.why_unusable(id) {
                Some(why) => Refusal::UnusableKey { issuer, id: quoted(id), why: why.to_string() },
                None => Refusal::Key { issuer, id: quoted(id) },
            },
            None => Refusal::Key { issuer, id: "missing".to_owned() },
        }
    }

    /// Has the keys fetched again, unless a token has just done that for the same cause.
    fn ask_for_keys(&self, cause: FetchCause) {
        self.state.send_if_modified(|state| {
            let asked_at = match cause {
                FetchCause::UnknownKey => &mut state.asked_for_unknown_key,
                FetchCause::WrongSignature => &mut state.asked_for_wrong_signature,
            };
            // A fetch that is under way counts as this one. Otherwise a request that has waited for it would ask once more.
            let may_ask = asked_at.is_none_or(|at| at.elapsed() >= REFETCH_INTERVAL);
            if may_ask {
                *asked_at = Some(Instant::now());
                state.is_fetching = true;
            }
            may_ask
        });
    }

    /// After a start or a sleep, the issuer may have withdrawn a key long ago. Tokens then wait for a fetch, but only briefly: a region
    /// that is cut off goes on with the keys that it has.
    pub(super) fn check_age_of_keys(&self, now: UnixNanos) -> Result<(), Refusal> {
        if self.state.borrow().fetched_at.is_some_and(|at| now.since(at) < KEYS_AGE_MAX) {
            return Ok(());
        }
        let mut overdue_for = Duration::ZERO;
        // Notify only when a fetch starts. A waiting request repeats this check on every wake-up, and would otherwise spin.
        self.state.send_if_modified(|state| {
            let was_fetching = state.is_fetching;
            state.is_fetching = true;
            overdue_for = state.overdue_since.get_or_insert_with(Instant::now).elapsed();
            !was_fetching
        });
        if overdue_for < KEYS_WAIT_MAX { Err(Refusal::KeysPending(self.options.url.clone())) } else { Ok(()) }
    }

    /// Waits until a token has asked for the keys.
    pub(super) async fn asked(&self) {
        drop(self.state.subscribe().wait_for(|state| state.is_fetching).await);
    }

    /// Waits until no fetch is under way.
    pub(super) async fn fetched(&self) {
        drop(self.state.subscribe().wait_for(|state| !state.is_fetching).await);
    }

    pub(super) fn begin_fetch(&self) {
        self.state.send_modify(|state| state.is_fetching = true);
    }

    pub(super) fn end_fetch(&self, failure: Option<String>, now: UnixNanos) {
        self.state.send_modify(|state| {
            state.is_fetching = false;
            state.failure = failure;
            state.fetched_at = Some(now);
            state.overdue_since = None;
        });
    }

    /// Returns whether they differ from the keys before. Then all tokens are checked again.
    pub(super) fn set_keys(&self, keys: KeySet) -> bool {
        self.state.send_if_modified(|state| {
            let has_changed = !state.keys.has_same_keys(&keys);
            if has_changed {
                state.keys = Arc::new(keys);
            }
            has_changed
        })
    }

    pub(super) fn key_count(&self) -> usize {
        self.state.borrow().keys.len()
    }

    pub(super) fn is_failing(&self) -> bool {
        self.state.borrow().failure.is_some()
    }

    /// Why the issuer has no usable key, if the last fetch has brought none.
    pub(super) fn why_keyless(&self) -> Option<String> {
        let state = self.state.borrow();
        if state.fetched_at.is_none() || state.failure.is_some() {
            return None;
        }
        state.keys.why_empty()
    }

    /// What is wrong with the keys, for operators.
    pub(super) fn trouble(&self) -> Option<String> {
        let failure = self.state.borrow().failure.clone();
        failure.map(|failure| format!("cannot fetch the keys: {failure}")).or_else(|| self.why_keyless())
    }
}

/// A time in a claim: seconds since 1970, which may have a fraction.
fn time(claim: &Value) -> Option<UnixNanos> {
    Some(UnixNanos::default().after(Duration::try_from_secs_f64(claim.as_f64()?).ok()?))
}
