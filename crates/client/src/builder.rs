//! Configures and builds a client.

use std::fmt::Display;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt as _, TryFutureExt as _};
use plimsoll_domain::split_mix::SplitMix64;

use crate::call::Client;
use crate::connect::{Connect, Connector, Tcp};
use crate::credential::{Credential, Token};
use crate::endpoint::Endpoint;
use crate::endpoint_choice::{ENDPOINTS_MAX, EndpointOrder};
use crate::endpoint_pool::{EndpointPool, Observers, Switch};
use crate::error::ConfigError;
use crate::retry::{AttemptsLimit, Retry, RetryPolicy};
use crate::transport::Transport;
use plimsoll_dial::https::Https;

const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT_DEFAULT: Duration = Duration::from_secs(3);

/// The configuration of a [`Client`]. Only the URLs have no default.
pub struct Builder {
    urls: Vec<String>,
    endpoint_order: EndpointOrder,
    token: Option<Token>,
    timeout: Duration,
    connect_timeout: Duration,
    retry: RetryPolicy,
    attempts_limit: AttemptsLimit,
    seed: Option<u64>,
    connect: Arc<dyn Connect>,
    read_your_writes: Option<Duration>,
    observers: Observers,
}

impl Client {
    /// Begins a client of the node at `url`, such as `http://127.0.0.1:7171`.
    pub fn builder(url: impl Into<String>) -> Builder {
        Builder::new(vec![url.into()])
    }

    /// Begins a client of several nodes of one store: 1 to 16 different URLs. It uses the nearest one, and the first of those that
    /// are about equally near.
    pub fn builder_of(urls: impl IntoIterator<Item = impl Into<String>>) -> Builder {
        Builder::new(urls.into_iter().map(Into::into).collect())
    }
}

impl Builder {
    fn new(urls: Vec<String>) -> Self {
        Self {
            urls,
            endpoint_order: EndpointOrder::default(),
            token: None,
            timeout: TIMEOUT_DEFAULT,
            connect_timeout: CONNECT_TIMEOUT_DEFAULT,
            retry: RetryPolicy::default(),
            attempts_limit: AttemptsLimit::Always,
            seed: None,
            connect: Arc::new(Tcp),
            read_your_writes: None,
            observers: Observers::default(),
        }
    }

    /// Which of several endpoints the client prefers. The default is the nearest.
    #[must_use]
    pub const fn endpoint_order(mut self, order: EndpointOrder) -> Self {
        self.endpoint_order = order;
        self
    }

    /// The API token or the JWT, which is sent as `Authorization: Bearer`. The default is none.
    #[must_use]
    pub fn token(mut self, secret: impl Into<String>) -> Self {
        self.token = Some(Token::Fixed(secret.into()));
        self
    }

    /// A function that returns the current token, for tokens that expire. It replaces [`Self::token`].
    ///
    /// It is called for each attempt of a request and each connection of a stream, also concurrently, so it should cache a token that is
    /// costly to fetch. Streams and batches that a node ends at the expiry continue with the next token. A token can also expire on its
    /// way: after `unauthenticated`, the request is sent once more, whatever the [retry policy](Self::retry).
    ///
    /// If the function fails, or takes more than half of the [timeout](Self::timeout), the attempt counts as a failed connection and is
    /// retried: see [`Cause::lacks_token`](crate::Cause::lacks_token). The error has the text of the function's error, so keep secrets out
    /// of that.
    ///
    /// ```no_run
    /// let client = plimsoll_client::Client::builder("http://127.0.0.1:7171")
    ///     .token_source(|| async { std::fs::read_to_string("/var/run/secrets/plimsoll/token") })
    ///     .build();
    /// ```
    #[must_use]
    pub fn token_source<Fetch, Reason>(mut self, source: impl Fn() -> Fetch + Send + Sync + 'static) -> Self
    where
        Fetch: Future<Output = Result<String, Reason>> + Send + 'static,
        Reason: Display,
    {
        let source = move || source().map_err(|reason| format!("{reason:#}")).boxed();
        self.token = Some(Token::Source(Arc::new(source)));
        self
    }

    /// The timeout of one attempt, from its start to the end of the response. The default is 10 s. If a request asks
    /// the node to wait, that time is added. For a stream, it is the longest time without data.
    #[must_use]
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// The timeout for a connection, without the lookup of its name. The default is 3 s. Keep it below `timeout`: the outcome of a write is unknown
    /// after a missing response, but not after a failed connection.
    #[must_use]
    pub const fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = timeout;
        self
    }

    /// Reads of an artifact include this client's own posts to it, on any node.
    ///
    /// [`Client::cursor`], [`Client::projection`] and [`Client::history`] wait for the last transition that this client
    /// posted to the artifact; the client remembers the last 1,024 artifacts. `wait` is the longest time for this, in
    /// whole seconds, at most 60. After that, the read fails with
    /// [`Kind::NotYetReplicated`](crate::wire::problem::Kind::NotYetReplicated). The latter two need an additional
    /// round trip. A cursor query that names a transition waits only for that one. Lists and [`Client::cursors`] do not
    /// wait.
    #[must_use]
    pub const fn read_your_writes(mut self, wait: Duration) -> Self {
        self.read_your_writes = Some(wait);
        self
    }

    /// A function that is called each time the client switches to another node. It must not block.
    #[must_use]
    pub fn on_switch(mut self, observer: impl Fn(&Switch) + Send + Sync + 'static) -> Self {
        self.observers.switch = Some(Arc::new(observer));
        self
    }

    /// A function that is called each time a failed request is retried, for example to show why a program waits. It
    /// must not block.
    #[must_use]
    pub fn on_retry(mut self, observer: impl Fn(&Retry) + Send + Sync + 'static) -> Self {
        self.observers.retry = Some(Arc::new(observer));
        self
    }

    /// The limits for retries.
    #[must_use]
    pub const fn retry(mut self, policy: RetryPolicy) -> Self {
        self.retry = policy;
        self
    }

    /// Retries until the policy's budget is spent, however many attempts that takes, once a server has accepted a connection of this client. So a request
    /// outlasts a restart behind a reverse proxy, and still fails soon at a wrong address. [`RetryPolicy::never`] stays as it is.
    #[must_use]
    pub const fn retry_for_whole_budget(mut self) -> Self {
        self.attempts_limit = AttemptsLimit::UntilConnected;
        self
    }

    /// The seed for the jitter of delays: the same seed gives the same delays. The default is a new seed in each
    /// process; a simulation has to set it.
    #[must_use]
    pub const fn seed(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    /// The source of connections. The default is [`Tcp`].
    #[must_use]
    pub fn connect(mut self, connect: impl Connect) -> Self {
        self.connect = Arc::new(connect);
        self
    }

    /// Creates the client. It connects with the first request.
    ///
    /// # Errors
    /// The configuration is invalid: see [`ConfigError`].
    pub fn build(self) -> Result<Client, ConfigError> {
        if self.timeout.is_zero() || self.connect_timeout.is_zero() {
            return Err(ConfigError::ZeroTimeout);
        }
        let endpoints = endpoints(&self.urls)?;
        let credential = Credential::new(self.token, self.timeout)?;
        let seed = self.seed.unwrap_or_else(|| RandomState::new().hash_one(()));
        let secured = endpoints.iter().find(|(_, endpoint)| endpoint.is_secured());
        let https = secured.map(|(url, _)| {
            Https::of_the_system().map_err(|why| ConfigError::NoAuthorities { url: (*url).to_owned(), why })
        });
        let connector = Connector::new(self.connect, https.transpose()?, self.connect_timeout);
        let transport =
            |(url, endpoint)| Arc::new(Transport::new(url, endpoint, connector.clone(), credential.clone()));
        let transports = endpoints.into_iter().map(transport).collect();
        let pool = EndpointPool::new(transports, self.endpoint_order, self.timeout, self.observers);
        Ok(Client::new(
            pool,
            self.timeout,
            self.retry,
            self.attempts_limit,
            SplitMix64::new(seed),
            self.read_your_writes,
        ))
    }
}

/// The endpoints with their URLs.
fn endpoints(urls: &[String]) -> Result<Vec<(&str, Endpoint)>, ConfigError> {
    if !(1..=ENDPOINTS_MAX).contains(&urls.len()) {
        return Err(ConfigError::UrlCount { given: urls.len() });
    }
    let mut endpoints: Vec<(&str, Endpoint)> = Vec::with_capacity(urls.len());
    for url in urls {
        let url = url.trim();
        let endpoint = Endpoint::parse(url)?;
        if endpoints.iter().any(|(_, other)| *other == endpoint) {
            return Err(ConfigError::RepeatedUrl { url: url.to_owned() });
        }
        endpoints.push((url, endpoint));
    }
    Ok(endpoints)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(builder: Builder) -> ConfigError {
        builder.build().err().expect("refused")
    }

    #[test]
    fn an_invalid_token_or_a_zero_timeout_is_refused_by_the_builder() {
        let builder = || Client::builder("http://127.0.0.1:7171");
        assert_eq!(refusal(builder().token("two words")), ConfigError::InvalidToken);
        assert_eq!(refusal(builder().token("")), ConfigError::InvalidToken);
        assert_eq!(refusal(builder().timeout(Duration::ZERO)), ConfigError::ZeroTimeout);
    }

    #[test]
    fn a_client_has_one_to_sixteen_different_endpoints() {
        let numbered = |count: usize| (0..count).map(|number| format!("http://node-{number}:7171"));
        assert_eq!(refusal(Client::builder_of(numbered(0))), ConfigError::UrlCount { given: 0 });
        assert_eq!(refusal(Client::builder_of(numbered(17))), ConfigError::UrlCount { given: 17 });
        assert_eq!(Client::builder_of(numbered(16)).build().unwrap().urls().count(), 16);
        let client = Client::builder_of(["http://a", " http://b/ "]).build().unwrap();
        assert_eq!(client.urls().collect::<Vec<_>>(), ["http://a", "http://b/"]);
        for (url, same) in [("http://a:1", "http://a:1/"), ("http://a/b", "http://A/b/")] {
            let refused = refusal(Client::builder_of([url, same]));
            assert_eq!(refused, ConfigError::RepeatedUrl { url: same.to_owned() });
        }
    }
}
