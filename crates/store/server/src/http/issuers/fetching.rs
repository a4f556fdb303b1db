//! Fetches the keys of each issuer, and keeps them in the store: a region that is cut off still accepts tokens after a restart.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderValue, Method, StatusCode, header};
use plimsoll_dial::https::Https;
use plimsoll_storage::options::WallClock;
use plimsoll_storage::projection::{NOTE_BYTES_MAX, Projections};
use serde::Deserialize;
use thiserror::Error;
use tokio::time::timeout;

use super::Issuers;
use super::issuer::Issuer;
use super::keys::KeySet;
use super::options::{IssuerOptions, KeySource, secure_url};
use crate::http::remote_server::{Dialer, Keep, Unanswered, Url};
use crate::http::secret::Secret;
use crate::tasks::supervisor::Supervisor;

/// With a minute for the fetch itself, the keys are never overdue.
const REFRESH_INTERVAL: Duration = Duration::from_mins(14);

const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Why the keys of an issuer were not fetched. The node keeps the keys that it has, and tries again.
#[derive(Debug, Error)]
enum FetchError {
    #[error("this node calls no other server")]
    NoDialer,
    #[error("ca_file: cannot read certificates: {0}")]
    CaFile(String),
    #[error("token_file: cannot use the file: {0}")]
    TokenFile(io::Error),
    #[error("the discovery document: {0}")]
    Discovery(#[from] DiscoveryError),
    #[error("the keys at {host}: {error}")]
    Keys { host: String, error: RequestError },
    #[error("the answer is no JWK set")]
    NoKeySet,
}

#[derive(Debug, Error)]
enum DiscoveryError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("it is no JSON with `issuer` and `jwks_uri`")]
    Malformed,
    #[error("it names the issuer {0:?}, and `url` must be exactly that")]
    OtherIssuer(String),
    #[error("jwks_uri: {rule}")]
    KeysUrl { rule: &'static str },
}

#[derive(Debug, Error)]
enum RequestError {
    #[error(transparent)]
    Unanswered(#[from] Unanswered),
    #[error("the server has answered {0}: it gets no `token_file` unless `keys_url` names it")]
    TokenWithheld(StatusCode),
    #[error("the server has answered {0}: check `token_file`")]
    TokenRefused(StatusCode),
    #[error("the server has answered {0}, and redirects are not followed: set `keys_url`")]
    Redirect(StatusCode),
    #[error("the server has answered {0}")]
    Status(StatusCode),
}

/// Loads the stored keys, and starts a task for each issuer. Without a dialer, as in a drill, each fetch fails.
pub fn start(issuers: &Issuers, supervisor: &mut Supervisor, store: &Projections, dialer: Option<&Dialer>) {
    for issuer in &issuers.all {
        let clock = Arc::clone(&issuers.clock);
        let fetcher = Fetcher { issuer: Arc::clone(issuer), store: store.clone(), dialer: dialer.cloned(), clock };
        if let Some(keys) = fetcher.stored().and_then(|document| KeySet::parse(&document).ok()) {
            issuer.set_keys(keys);
        }
        supervisor.spawn("issuers", fetcher, Fetcher::run);
    }
}

#[derive(Clone)]
struct Fetcher {
    issuer: Arc<Issuer>,
    store: Projections,
    dialer: Option<Dialer>,
    clock: WallClock,
}

impl Fetcher {
    async fn run(self) {
        let url = &self.issuer.options.url;
        loop {
            self.issuer.begin_fetch();
            let failure = self.refresh().await.err().map(|error| error.to_string());
            self.issuer.end_fetch(failure.clone(), (self.clock)());
            if let Some(error) = &failure {
                tracing::warn!(
                    issuer = url,
                    error,
                    kept = self.issuer.key_count(),
                    "cannot fetch the keys of an issuer"
                );
            }
            if let Some(cause) = self.issuer.why_keyless() {
                tracing::warn!(issuer = url, cause, "all tokens of an issuer are refused");
            }
            // After the timeout, the next fetch is due without a token that asks for it.
            let interval = if failure.is_none() { REFRESH_INTERVAL } else { RETRY_INTERVAL };
            let _ = timeout(interval, self.issuer.asked()).await;
        }
    }

    async fn refresh(&self) -> Result<(), FetchError> {
        let options = &self.issuer.options;
        let dialer = self.dialer.as_ref().ok_or(FetchError::NoDialer)?;
        let document = fetch(options, dialer).await?;
        let keys = KeySet::parse(&document).map_err(|_| FetchError::NoKeySet)?;
        if self.issuer.set_keys(keys) {
            tracing::info!(issuer = options.url, keys = self.issuer.key_count(), "the keys of an issuer have changed");
        }
        if self.stored().is_none_or(|stored| stored != document)
            && let Err(error) = self.store.set_notes(vec![(&self.note(), document.into())]).await
        {
            tracing::warn!(issuer = options.url, %error, "cannot store the keys of an issuer");
        }
        Ok(())
    }

    /// The name under which the JWK set is stored, as the issuer has sent it.
    fn note(&self) -> String {
        format!("issuer-keys {}", self.issuer.options.url)
    }

    fn stored(&self) -> Option<Vec<u8>> {
        self.store.note(&self.note()).ok().flatten()
    }
}

/// Returns the JWK set. The files are read anew each time, as Kubernetes replaces them.
async fn fetch(options: &IssuerOptions, dialer: &Dialer) -> Result<Bytes, FetchError> {
    let https = options.ca_file.as_deref().map(Https::of_the_file).transpose();
    let https = https.map_err(FetchError::CaFile)?;
    let (KeySource::Direct(configured) | KeySource::Discovery(configured)) = &options.keys;
    let client = Client {
        configured: configured.clone(),
        dialer: https.map_or_else(|| dialer.clone(), |https| dialer.trusting(https)),
        authorization: options.token_file.as_deref().map(authorization).transpose()?,
    };
    let keys_url = match &options.keys {
        KeySource::Direct(url) => url.clone(),
        KeySource::Discovery(url) => client.discover(url, &options.url).await?,
    };
    client.get(&keys_url).await.map_err(|error| FetchError::Keys { host: keys_url.server().0.to_owned(), error })
}

fn authorization(token_file: &Path) -> Result<HeaderValue, FetchError> {
    let token = Secret::read(token_file).map_err(FetchError::TokenFile)?;
    let mut value = HeaderValue::try_from(format!("Bearer {}", token.reveal())).expect("a secret is printable ASCII");
    value.set_sensitive(true);
    Ok(value)
}

struct Client {
    /// Only the server of this URL gets the token. A discovery document can name any other server.
    configured: Url,
    dialer: Dialer,
    authorization: Option<HeaderValue>,
}

impl Client {
    /// Returns the URL of the keys (OpenID Connect Discovery 1.0).
    async fn discover(&self, url: &Url, expected_issuer: &str) -> Result<Url, DiscoveryError> {
        #[derive(Deserialize)]
        struct Discovery {
            issuer: String,
            jwks_uri: String,
        }
        let document = serde_json::from_slice(&self.get(url).await?);
        let Discovery { issuer, jwks_uri } = document.map_err(|_| DiscoveryError::Malformed)?;
        if issuer != expected_issuer {
            return Err(DiscoveryError::OtherIssuer(issuer));
        }
        let keys_url = secure_url(&jwks_uri).map_err(|rule| DiscoveryError::KeysUrl { rule })?;
        if url.is_https() && !keys_url.is_https() {
            Err(DiscoveryError::KeysUrl { rule: "must be an https:// URL" })
        } else {
            Ok(keys_url)
        }
    }

    async fn get(&self, url: &Url) -> Result<Bytes, RequestError> {
        let mut request = url.request(Method::GET).header(header::ACCEPT, "application/json, application/jwk-set+json");
        let is_configured = url.server() == self.configured.server() && url.is_https() == self.configured.is_https();
        if is_configured && let Some(authorization) = &self.authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        let exchange =
            async { self.dialer.open(url).await?.send(request.body(Bytes::new())?, Keep::UpTo(NOTE_BYTES_MAX)).await };
        let answer = exchange.await?;
        match answer.status.as_u16() {
            200 => Ok(answer.body),
            401 | 403 if !is_configured => Err(RequestError::TokenWithheld(answer.status)),
            401 | 403 => Err(RequestError::TokenRefused(answer.status)),
            300..=399 => Err(RequestError::Redirect(answer.status)),
            _ => Err(RequestError::Status(answer.status)),
        }
    }
}
