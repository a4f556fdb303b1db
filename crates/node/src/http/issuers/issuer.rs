//! One issuer: its current keys, and the check of a token against them.

use std::sync::Arc;
use std::time::Duration;

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{AlgorithmFamily, Validation, decode, decode_header};
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::Instant;

use super::keys::KeySet;
use super::options::{Claims, IssuerOptions};
use super::refusal::Refusal;
use super::signatures;
use crate::http::scopes::Grant;

/// The least time between two fetches that tokens cause. Anybody can send a token with an unknown key id.
const REFETCH_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct Issuer {
    pub(super) options: IssuerOptions,
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    keys: Arc<KeySet>,
    /// Whether a fetch is under way, or about to begin.
    is_fetching: bool,
    /// Whether the last fetch has failed.
    is_failing: bool,
    /// When a token has last caused a fetch.
    asked_at: Option<Instant>,
}

/// A token whose signature, issuer and audience are right.
pub(super) struct Verified {
    issuer: Arc<Issuer>,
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
        let claims = self.signed_claims(token, &keys)?;
        let not_before = claims.get("nbf").map_or(Some(UnixNanos::default()), time).ok_or(Refusal::Claim("nbf"))?;
        let expires_at = claims.get("exp").and_then(time).ok_or(Refusal::Claim("exp"))?;
        Ok(Verified { issuer: Arc::clone(self), keys, not_before, expires_at, grant: self.options.grant(&claims) })
    }

    /// Of the header, only the algorithm and the key id count. A key or a URL in it is never used.
    fn signed_claims(&self, token: &[u8], keys: &KeySet) -> Result<Claims, Refusal> {
        let header = decode_header(token).ok().filter(|header| header.alg.family() != AlgorithmFamily::Hmac);
        let header = header.ok_or(Refusal::Algorithm)?;
        let mut validation = Validation::new(header.alg);
        validation.set_issuer(&[&self.options.url]);
        validation.set_audience(&[&self.options.audience]);
        validation.set_required_spec_claims(&["iss", "aud"]);
        // The library would read the wall clock, and not the node's.
        validation.validate_exp = false;
        for key in keys.candidates(&header) {
            match decode(token, key, &validation).map_err(jsonwebtoken::errors::Error::into_kind) {
                Ok(decoded) => return Ok(decoded.claims),
                Err(ErrorKind::InvalidSignature | ErrorKind::Base64(_)) => {}
                Err(
                    ErrorKind::InvalidAudience | ErrorKind::MissingRequiredClaim(_) | ErrorKind::InvalidClaimFormat(_),
                ) => {
                    return Err(Refusal::Audience(self.options.audience.clone()));
                }
                Err(_) => return Err(Refusal::Malformed),
            }
        }
        if header.kid.is_some_and(|id| keys.has_id(&id)) { Err(Refusal::Signature) } else { Err(self.ask_for_keys()) }
    }

    /// Has the keys fetched again, unless a token has just caused that. Returns the refusal of a token whose key is unknown.
    fn ask_for_keys(&self) -> Refusal {
        self.state.send_if_modified(|state| {
            // A fetch that is under way counts as this one. Otherwise a request that has waited for it would ask once more.
            let may_ask = state.asked_at.is_none_or(|at| at.elapsed() >= REFETCH_INTERVAL);
            if may_ask {
                (state.is_fetching, state.asked_at) = (true, Some(Instant::now()));
            }
            may_ask
        });
        let url = self.options.url.clone();
        match *self.state.borrow() {
            State { is_fetching: true, .. } => Refusal::KeysPending(url),
            State { is_failing: true, .. } => Refusal::KeysUnavailable(url),
            State { .. } => Refusal::Key(url),
        }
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

    pub(super) fn end_fetch(&self, has_failed: bool) {
        self.state.send_modify(|state| (state.is_fetching, state.is_failing) = (false, has_failed));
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
        self.state.borrow().is_failing
    }
}

/// A time in a claim: seconds since 1970, which may have a fraction.
fn time(claim: &Value) -> Option<UnixNanos> {
    Some(UnixNanos::default().after(Duration::try_from_secs_f64(claim.as_f64()?).ok()?))
}
