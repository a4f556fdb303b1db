//! One attempt: a request to the endpoint, and the head of its answer.

use std::convert::Infallible;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _};
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode};
use http_body::Frame;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Empty, Full, LengthLimitError, Limited, StreamBody};
use hyper::body::Incoming;
use hyper_util::client::legacy::Client as Pool;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use plimsoll_wire::problem::{Problem, ProblemDocument, TYPE_PREFIX};

use crate::connect::Connector;
use crate::credential::Credential;
use crate::endpoint::Endpoint;
use crate::error::{Cause, Failure, TransportError};
use crate::lines::unless_silent;

/// The body of a request.
pub(crate) type Body = UnsyncBoxBody<Bytes, Infallible>;

/// Idle connections are dropped sooner than servers and middleboxes commonly do, which is after a minute: a request on
/// a connection that is closed under it has an unknown outcome.
const IDLE_CONNECTION_TIMEOUT: Duration = Duration::from_secs(20);

/// Larger problem documents are not read.
const PROBLEM_BYTES_MAX: usize = 64 * 1024;

const AGENT: &str = concat!("plimsoll-client/", env!("CARGO_PKG_VERSION"));

/// Sends requests to one endpoint over pooled connections.
pub(crate) struct Transport {
    url: Arc<str>,
    endpoint: Endpoint,
    pool: Pool<Connector, Body>,
    credential: Credential,
    node: Mutex<Option<HeaderValue>>,
}

impl Transport {
    pub(crate) fn new(url: &str, endpoint: Endpoint, connector: Connector, credential: Credential) -> Self {
        let pool = Pool::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_CONNECTION_TIMEOUT)
            .build(connector);
        Self { url: url.into(), endpoint, pool, credential, node: Mutex::default() }
    }

    /// The endpoint's URL, as it was given.
    pub(crate) const fn url(&self) -> &Arc<str> {
        &self.url
    }

    /// Whether the next request may have another token than the last one.
    pub(crate) const fn renews_token(&self) -> bool {
        matches!(self.credential, Credential::Renewable { .. })
    }

    /// The node that answered the last request that was free to go to any, unless a request has failed since.
    pub(crate) fn node(&self) -> Option<HeaderValue> {
        self.node.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set_node(&self, node: Option<HeaderValue>) {
        *self.node.lock().unwrap_or_else(PoisonError::into_inner) = node;
    }

    /// Sends a request; gives the answer's head whatever its status.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        mut headers: HeaderMap,
        body: Body,
    ) -> Result<Response<Incoming>, Cause> {
        if let Some(authorization) = self.credential.authorization().await? {
            headers.insert(AUTHORIZATION, authorization);
        }
        self.dispatch(method, path, headers, body).await
    }

    /// Sends a streamed body, and gives up after `silence` without progress. Also returns the counter of the chunks sent.
    pub(crate) async fn send_stream(
        &self,
        (method, path): (Method, &str),
        headers: HeaderMap,
        body: impl Stream<Item = Bytes> + Send + 'static,
        silence: Duration,
    ) -> Result<(Response<Incoming>, Arc<AtomicU64>), Cause> {
        let sent = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&sent);
        let frames = body.map(move |bytes| {
            counter.fetch_add(1, Ordering::Relaxed);
            Ok::<_, Infallible>(Frame::data(bytes))
        });
        let sending = self.send(method, path, headers, StreamBody::new(frames).boxed_unsync());
        let answer = unless_silent(silence, || sent.load(Ordering::Relaxed), sending).await;
        Ok((answer.ok_or(Cause::Timeout { after: silence })??, sent))
    }

    /// Sends a request without a body and without the API token.
    pub(crate) async fn send_anonymous(&self, method: Method, path: &str) -> Result<Response<Incoming>, Cause> {
        self.dispatch(method, path, HeaderMap::new(), empty_body()).await
    }

    async fn dispatch(
        &self,
        method: Method,
        path: &str,
        headers: HeaderMap,
        body: Body,
    ) -> Result<Response<Incoming>, Cause> {
        let mut request = Request::new(body);
        *request.method_mut() = method;
        *request.uri_mut() = self.endpoint.uri(path)?;
        *request.headers_mut() = headers;
        let headers = request.headers_mut();
        headers.insert(USER_AGENT, HeaderValue::from_static(AGENT));
        headers.entry(ACCEPT).or_insert(HeaderValue::from_static("application/json"));
        self.pool.request(request).await.map_err(|error| {
            let is_connect = error.is_connect();
            let error = TransportError::request(error);
            if is_connect || error.tls_mismatch().is_some() { Cause::Connect(error) } else { Cause::Dropped(error) }
        })
    }
}

pub(crate) fn empty_body() -> Body {
    Empty::new().boxed_unsync()
}

pub(crate) fn whole_body(bytes: Bytes) -> Body {
    Full::new(bytes).boxed_unsync()
}

/// Reads a whole body, up to a bound.
pub(crate) async fn read_body(body: Incoming, limit_bytes: usize) -> Result<Bytes, Cause> {
    match Limited::new(body, limit_bytes).collect().await {
        Ok(collected) => Ok(collected.to_bytes()),
        Err(error) => Err(match error.downcast::<hyper::Error>() {
            Ok(error) => Cause::Dropped(TransportError::body(*error)),
            Err(error) if error.is::<LengthLimitError>() => Cause::AnswerTooLarge { limit_bytes },
            Err(_) => Cause::Dropped(TransportError::ended()),
        }),
    }
}

/// Fails for a page that a proxy sends with a status of success, such as a login form or a maintenance notice.
pub(crate) fn refuse_web_page(answer: &Response<Incoming>) -> Result<(), Cause> {
    let is_page = answer.headers().get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(b"text/html"));
    if is_page && answer.status() == StatusCode::OK {
        return Err(Cause::UnexpectedAnswer { status: answer.status(), what: "a web page" });
    }
    Ok(())
}

/// Reads an answer that is not a success.
pub(crate) async fn read_refusal(answer: Response<Incoming>) -> Failure {
    let status = answer.status();
    let retry_after = retry_after(answer.headers());
    let unexpected = |what| Cause::UnexpectedAnswer { status, what };
    let mut retired_version = None;
    let cause = match read_body(answer.into_body(), PROBLEM_BYTES_MAX).await {
        Ok(_) if !(status.is_client_error() || status.is_server_error()) => unexpected("neither success nor problem"),
        Ok(bytes) => match serde_json::from_slice::<ProblemDocument>(&bytes) {
            Ok(document) if !document.problem.kind.starts_with(TYPE_PREFIX) => {
                unexpected("a problem of another program")
            }
            Ok(document) => {
                retired_version = document.retired_version.map(Into::into);
                Cause::Problem(Box::new(Problem { status: status.as_u16(), ..document.problem }))
            }
            Err(_) => unexpected("not a problem document"),
        },
        // The status stands although its explanation is lost.
        Err(_) => unexpected("the problem document cannot be read"),
    };
    Failure { cause, retry_after, retired_version }
}

/// `Retry-After` in seconds. Its other form, a date, is ignored: it would need a wall clock that agrees with the node's.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let seconds = headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse().ok()?;
    Some(Duration::from_secs(seconds))
}

/// A header's value from an argument.
pub(crate) fn header_value(argument: &'static str, value: &str) -> Result<HeaderValue, Cause> {
    HeaderValue::from_str(value)
        .map_err(|_| Cause::InvalidArgument { argument, rule: "it holds a character that no header may" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_read_in_seconds_only() {
        let read = |value| {
            let mut headers = HeaderMap::new();
            headers.insert(RETRY_AFTER, HeaderValue::from_static(value));
            retry_after(&headers)
        };
        assert_eq!(read("7"), Some(Duration::from_secs(7)));
        assert_eq!(read("Wed, 21 Oct 2026 07:28:00 GMT"), None);
        assert_eq!(read("-1"), None);
        assert_eq!(retry_after(&HeaderMap::new()), None);
    }
}
