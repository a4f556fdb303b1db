//! The middleware around all routes.
//!
//! All of it stands around the router, not in layers of it: each of those costs allocations and virtual calls, on a path
//! that has some microseconds in all. Here a request gets its id, an endless URI or a request for another node is refused,
//! a panic becomes a problem, a large answer takes its memory from the budget, the answer is counted and logged, and what is
//! left of the body is read. CORS is a layer, there only where it is configured; what is answered outside of it gets its
//! headers here.
//!
//! A request that succeeds is logged at the level `debug` alone, so at the default level it costs no more than finding
//! that out.

use std::any::Any;
use std::convert::Infallible;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::Router;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt as _, stream};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, Uri, header};
use plimsoll_cluster::members::proxy::ProxiedRequest;
use plimsoll_storage::engine::BadRow;
use plimsoll_wire::problem::Kind;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tower::Service;
use tracing::Instrument;

use super::cors::{CorsHeaders, CorsOrigins};
use super::error::ApiError;
use super::extract::PREFER;
use super::freshness::Age;
use super::idle_connections::Activity;
use super::issuers::refusal::Refusal;
use super::loopback::{foreign_host, is_foreign};
use super::response::{NODE, PREFERENCE_APPLIED, REQUEST_ID};
use super::response_memory::{Recipient, WhenFull};
use super::{cors, probes, token_watch, unread_body};
use crate::http::app::App;
use crate::metrics::RequestMetrics;

const CLOSE: HeaderValue = HeaderValue::from_static("close");
/// The manual gives the log filter `plimsoll_node=debug` for logging every request.
const REQUEST_LOG: &str = "plimsoll_node::requests";

/// The prefixes of the paths whose responses have staleness headers.
const READS: [&str; 2] = ["/projections", "/writes"];

/// A read with the method `POST`.
const POSTED_READ: &str = "/projections/cursors";

/// The end of the path at which a worker waits for a build, with the method `POST`.
const POSTED_WAIT: &str = "/take";

/// The longest id a client may give its request.
const REQUEST_ID_BYTES_MAX: usize = 128;

/// The longest path with its query: an artifact id of 256 bytes, each percent-encoded, twice over, and room for the
/// rest.
const URI_BYTES_MAX: usize = 8 * 1024;

/// A request that takes longer, without having asked to wait, is worth a line in the log.
const SLOW: Duration = Duration::from_secs(1);

/// The state of the middleware.
struct Observer {
    app: App,
    /// The id of this node.
    node: HeaderValue,
    /// The first digits of every id.
    prefix: [u8; 8],
    requests: AtomicU64,
    cors: CorsHeaders,
}

impl Observer {
    /// The id a client gave, if it is one; else one of this node's.
    fn request_id<B>(&self, request: &Request<B>) -> HeaderValue {
        let given = request.headers().get(&REQUEST_ID);
        if let Some(given) = given.filter(|given| is_request_id(given.as_bytes())) {
            return given.clone();
        }
        let number = self.requests.fetch_add(1, Ordering::Relaxed);
        let mut text = [0; 24];
        text[..8].copy_from_slice(&self.prefix);
        write_hex(number, &mut text[8..]);
        HeaderValue::from_bytes(&text).expect("hex digits are allowed in a header")
    }
}

/// Nothing that a line of a log would have to quote.
fn is_request_id(text: &[u8]) -> bool {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"._:-".contains(byte);
    (1..=REQUEST_ID_BYTES_MAX).contains(&text.len()) && text.iter().all(is_plain)
}

/// The last digits of a number.
fn write_hex(number: u64, digits: &mut [u8]) {
    let mut rest = number;
    for digit in digits.iter_mut().rev() {
        *digit = b"0123456789abcdef"[usize::from((rest & 0xf) as u8)];
        rest >>= 4;
    }
}

/// What products do before the router.
#[derive(Clone, Copy)]
pub struct Shortcuts {
    /// The URI for which another spelling stands; `None` if it is no such spelling.
    pub resolve_alias: fn(&Uri) -> Result<Option<Uri>, ApiError>,
    /// Answers a `GET` from memory; `None` leaves it to the router.
    pub cached_read: fn(&App, &Uri, &HeaderMap) -> Option<Response>,
    /// Whether a request with this method and path changes the ledger, and needs nothing else of this node.
    pub writes_to_ledger: fn(&Method, &str) -> bool,
}

/// The whole API of a node: its routes, and the middleware. Cheap to clone.
#[derive(Clone)]
pub struct Api {
    router: Router,
    shortcuts: Shortcuts,
    observer: Arc<Observer>,
    /// The connection that the requests come by. Handlers find it among the extensions of a request.
    connection: Arc<Activity>,
}

impl Api {
    /// `seed` gives the prefix of request ids, and differs at each start.
    pub fn new(router: Router, shortcuts: Shortcuts, app: App, seed: u64, origins: &CorsOrigins) -> Self {
        let mut prefix = [0; 8];
        write_hex(seed >> 32, &mut prefix);
        let node = app.projections.identity().node.to_string();
        let node = HeaderValue::try_from(node).expect("hex digits are allowed in a header");
        let cors = CorsHeaders::new(origins);
        let observer = Arc::new(Observer { app, node, prefix, requests: AtomicU64::new(0), cors });
        Self { router, shortcuts, observer, connection: Arc::default() }
    }

    /// The API for the requests of one connection.
    pub(crate) fn on(&self, connection: Arc<Activity>) -> Self {
        Self { connection, ..self.clone() }
    }

    /// Answers a request, whatever happens.
    pub fn call<B>(&self, mut request: Request<B>) -> impl Future<Output = Result<Response, Infallible>> + use<B>
    where
        B: http_body::Body<Data = Bytes> + Send + Unpin + 'static,
        B::Error: Into<axum::BoxError>,
    {
        let is_foreign = self.observer.app.requests.is_loopback_only.load(Ordering::Relaxed) && is_foreign(&request);
        let named = (self.shortcuts.resolve_alias)(request.uri());
        if let Ok(Some(uri)) = &named {
            request.uri_mut().clone_from(uri);
        }
        let context = RequestContext::of(&request, &self.observer);
        let (mut request, mut leftover) = unread_body::watch(request);
        let answer = if is_foreign {
            Answer::Refused(foreign_host())
        } else if is_too_long(&request) {
            Answer::Refused(uri_too_long())
        } else if request.headers().get(NODE).is_some_and(|wanted| wanted != self.observer.node) {
            Answer::Refused(other_node())
        } else if let Err(error) = named {
            Answer::Refused(error)
        } else if let Some(ready) = self.fast_path(&request) {
            Answer::Ready(ready)
        } else {
            let client = Client::of(&request, &self.connection);
            request.extensions_mut().insert(Arc::clone(&self.connection));
            Answer::OfTheRouter(self.route(request, &context.id).instrument(context.span()), client)
        };
        async move {
            let answered = match answer {
                Answer::Refused(refusal) => Ok(Err(refusal)),
                Answer::Ready(ready) => ready.map(|response| Ok(context.with_cors_headers(response))),
                Answer::OfTheRouter(answer, client) => {
                    let credentials = client.authorization.as_ref();
                    let access = &context.observer.app.access;
                    let answer = pin!(answer);
                    let answer =
                        token_watch::guard_body(access, credentials, client.body, || leftover.is_being_read(), answer);
                    let answered = AssertUnwindSafe(answer).catch_unwind().await;
                    answered.map(|response| client.count(&context.observer.app, response?))
                }
            };
            let response = match answered {
                Ok(Ok(response)) => response,
                Ok(Err(refusal)) => context.with_cors_headers(refusal.into_response()),
                Err(panic) => context.with_cors_headers(context.panicked(panic.as_ref())),
            };
            let mut response = context.answered(response);
            if !leftover.drain().await {
                response.headers_mut().insert(header::CONNECTION, CLOSE);
            }
            Ok(response)
        }
    }

    /// Answers a request by its route. It first waits for the key of its token, if that is being fetched.
    fn route<B>(
        &self,
        request: Request<B>,
        id: &HeaderValue,
    ) -> impl Future<Output = Result<Response, ApiError>> + use<B>
    where
        B: http_body::Body<Data = Bytes> + Send + 'static,
        B::Error: Into<axum::BoxError>,
    {
        let Some(keys) = self.observer.app.access.awaited_keys(request.headers()) else {
            return self.dispatch(request, id).right_future();
        };
        let api = self.clone();
        let id = id.clone();
        keys.then(move |()| api.dispatch(request, &id)).boxed().left_future()
    }

    /// Gives a request to the router, or to another member if this node's disk is too full for it.
    fn dispatch<B>(
        &self,
        mut request: Request<B>,
        id: &HeaderValue,
    ) -> impl Future<Output = Result<Response, ApiError>> + use<B>
    where
        B: http_body::Body<Data = Bytes> + Send + 'static,
        B::Error: Into<axum::BoxError>,
    {
        let app = &self.observer.app;
        let reader = request.headers().get(header::AUTHORIZATION).filter(|_| reads_or_waits(&request)).cloned();
        let writes_to_ledger = (self.shortcuts.writes_to_ledger)(request.method(), request.uri().path());
        let answer = match app.ledger.as_ref().filter(|ledger| writes_to_ledger && ledger.needs_proxy(app)) {
            Some(ledger) => {
                request.headers_mut().insert(REQUEST_ID, id.clone());
                ledger.proxy(app.clone(), request.map(axum::body::Body::new)).left_future()
            }
            None => self.router.clone().call(request).map(|Ok(response)| Ok(response)).right_future(),
        };
        match reader {
            Some(credentials) => token_watch::guard_read(app.clone(), credentials, answer).boxed().left_future(),
            None => answer.right_future(),
        }
    }

    /// Answers the requests that other members proxy, until they stop. A node whose disk is full, or whose ledger is down, declines them.
    pub fn serve_proxied(self, mut requests: mpsc::Receiver<ProxiedRequest>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let answer = async |ProxiedRequest { request, mut reply }: ProxiedRequest| {
                let app = &self.observer.app;
                if !app.ledger.as_ref().is_some_and(|ledger| ledger.takes_proxied(app)) {
                    return drop(reply.send(None));
                }
                let answering = async {
                    let Ok(response) = self.on(Arc::default()).call(request.map(axum::body::Body::from)).await;
                    let (head, body) = response.into_parts();
                    http::Response::from_parts(head, axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default())
                };
                tokio::select! {
                    biased;
                    response = answering => drop(reply.send(Some(response))),
                    () = reply.closed() => {}
                }
            };
            stream::poll_fn(|task| requests.poll_recv(task)).for_each_concurrent(None, answer).await;
        })
    }

    /// Rejects a request beyond `connections_max`. Its body is drained if `is_patient`.
    pub(crate) async fn reject_overloaded<B>(&self, request: Request<B>, is_patient: bool) -> Response
    where
        B: http_body::Body<Data = Bytes> + Unpin,
    {
        let context = RequestContext::of(&request, &self.observer);
        let (request, leftover) = unread_body::watch(request);
        drop(request);
        let full = ApiError::new(Kind::Overloaded, "the node has no free connection: see connections_max");
        let response = context.with_cors_headers(full.retry_after(Duration::from_secs(1)).into_response());
        let response = context.answered(response);
        if is_patient {
            leftover.drain().await;
        }
        response
    }

    /// Answers a request without the router, if possible; the error is a panic.
    fn fast_path<B>(&self, request: &Request<B>) -> Option<std::thread::Result<Response>> {
        if request.method() != Method::GET {
            return None;
        }
        let read = || (self.shortcuts.cached_read)(&self.observer.app, request.uri(), request.headers());
        std::panic::catch_unwind(AssertUnwindSafe(read)).transpose()
    }
}

/// Where the answer to a request comes from.
enum Answer<F> {
    Refused(ApiError),
    Ready(std::thread::Result<Response>),
    OfTheRouter(F, Client),
}

/// What is kept of a request to watch its token, and to count the memory of its response.
struct Client {
    authorization: Option<HeaderValue>,
    body: token_watch::BodyKind,
    connection: Arc<Activity>,
    when_full: WhenFull,
}

impl Client {
    fn of<B>(request: &Request<B>, connection: &Arc<Activity>) -> Self {
        let path = request.uri().path();
        // The metrics must tell of an overload.
        let may_refuse = (request.method() == Method::GET || path == POSTED_READ) && !probes::is_probe(path);
        Self {
            authorization: request.headers().get(header::AUTHORIZATION).cloned(),
            body: token_watch::BodyKind::of(request.headers()),
            connection: Arc::clone(connection),
            when_full: if may_refuse { WhenFull::Refuse } else { WhenFull::Send },
        }
    }

    fn count(self, app: &App, response: Response) -> Result<Response, ApiError> {
        app.requests.response_memory.count(response, self.when_full, || {
            let headers = self.authorization.into_iter().map(|value| (header::AUTHORIZATION, value)).collect();
            Recipient::new(app.access.authenticate(&headers).ok(), self.connection)
        })
    }
}

/// The data of a request for its response headers, metrics and log line.
struct RequestContext {
    observer: Arc<Observer>,
    id: HeaderValue,
    method: Method,
    requests: usize,
    started: Instant,
    may_wait: bool,
    /// `None` unless the request reads projections.
    age: Option<Age>,
    /// The origin of the page that asks.
    origin: Option<HeaderValue>,
}

impl RequestContext {
    fn of<B>(request: &Request<B>, observer: &Arc<Observer>) -> Self {
        Self {
            observer: Arc::clone(observer),
            id: observer.request_id(request),
            method: request.method().clone(),
            requests: observer.app.metrics.index_of(request.method(), request.uri().path()),
            started: Instant::now(),
            may_wait: request.headers().contains_key(PREFER),
            age: is_read(request).then(|| Age::now(&observer.app)),
            origin: request.headers().get(header::ORIGIN).cloned(),
        }
    }

    fn requests(&self) -> &RequestMetrics {
        self.observer.app.metrics.at(self.requests)
    }

    fn route(&self) -> &str {
        self.requests().route()
    }

    fn id(&self) -> &str {
        self.id.to_str().unwrap_or_default()
    }

    fn span(&self) -> tracing::Span {
        tracing::debug_span!(target: REQUEST_LOG, "request", method = %self.method, route = self.route(), request_id = self.id())
    }

    fn panicked(&self, panic: &(dyn Any + Send)) -> Response {
        let message = panic.downcast_ref::<&str>().copied().or(panic.downcast_ref::<String>().map(String::as_str));
        let route = self.route();
        tracing::error!(method = %self.method, route, request_id = self.id(), message, "a handler panicked");
        ApiError::new(Kind::Internal, "the node failed; see its log for the id of this request").into_response()
    }

    /// An answer that was not made by the router, as pages of other origins get to read it.
    fn with_cors_headers(&self, mut response: Response) -> Response {
        self.observer.cors.add(self.origin.as_ref(), response.headers_mut());
        response
    }

    fn answered(self, mut response: Response) -> Response {
        let took = self.started.elapsed();
        let has_waited = self.may_wait && response.headers().contains_key(PREFERENCE_APPLIED);
        self.requests().answered(response.status(), if has_waited { None } else { Some(took) });
        self.log(response.status(), took);
        if let Some(refusal) = response.extensions().get::<Refusal>() {
            self.observer.app.access.issuers().record(refusal);
        }
        if let Some(row) = response.extensions().get::<BadRow>() {
            self.observer.app.projections.note_damage(row);
        }
        if let Some(age) = self.age {
            age.set_headers(took, response.headers_mut());
        }
        response.headers_mut().insert(NODE, self.observer.node.clone());
        response.headers_mut().insert(REQUEST_ID, self.id);
        if self.observer.app.is_draining() {
            // The next request is to go to another node.
            response.headers_mut().insert(header::CONNECTION, CLOSE);
        }
        response
    }

    fn log(&self, status: StatusCode, took: Duration) {
        let method = &self.method;
        let route = self.route();
        let status_code = status.as_u16();
        // A wait that timed out is no failure, nor is a probe of a node that is not ready.
        let is_answer = status == StatusCode::GATEWAY_TIMEOUT || probes::is_probe(route);
        if status.is_server_error() && !is_answer {
            tracing::warn!(%method, route, request_id = self.id(), status = status_code, ?took, "a request failed");
        } else if took > SLOW && !self.may_wait {
            tracing::warn!(%method, route, request_id = self.id(), status = status_code, ?took, "a request was slow");
        } else {
            tracing::debug!(target: REQUEST_LOG, %method, route, request_id = self.id(), status = status_code, ?took, "a request was answered");
        }
    }
}

fn is_read<B>(request: &Request<B>) -> bool {
    let path = request.uri().path();
    path == POSTED_READ || request.method() == Method::GET && READS.iter().any(|prefix| path.starts_with(prefix))
}

fn reads_or_waits<B>(request: &Request<B>) -> bool {
    request.method().is_safe() || is_read(request) || request.uri().path().ends_with(POSTED_WAIT)
}

fn is_too_long<B>(request: &Request<B>) -> bool {
    request.uri().path_and_query().is_some_and(|path| path.as_str().len() > URI_BYTES_MAX)
}

fn uri_too_long() -> ApiError {
    ApiError::new(Kind::UriTooLong, format!("the path and the query exceed {URI_BYTES_MAX} bytes"))
}

/// The connection is closed, because some load balancers pick a node only for each new connection.
fn other_node() -> ApiError {
    let detail = "the request has reached another node than the one that it is for, which may be down";
    ApiError::new(Kind::OtherNode, detail).header(header::CONNECTION, CLOSE)
}

/// Says what a request that matches no route probably meant.
pub type RouteHint = fn(&Method, &Uri) -> Option<String>;

/// Adds CORS, and the problems for an unknown path or method.
pub fn with_fallbacks(routes: Router, origins: &CorsOrigins, hint: RouteHint) -> Router {
    let fallback = move |method: Method, uri: Uri| std::future::ready(no_such_route(&uri, hint(&method, &uri)));
    let router = routes.fallback(fallback).method_not_allowed_fallback(method_not_allowed);
    match cors::layer(origins) {
        Some(cors) => router.layer(cors),
        None => router,
    }
}

/// Answers where no route is.
fn no_such_route(uri: &Uri, hint: Option<String>) -> ApiError {
    let hint = hint.map(|hint| format!(". {hint}")).unwrap_or_default();
    ApiError::new(Kind::NoSuchRoute, format!("there is no {} here{hint}", uri.path()))
}

/// Answers where a route takes other methods; the router adds which.
pub async fn method_not_allowed(method: Method) -> ApiError {
    ApiError::new(Kind::MethodNotAllowed, format!("the route does not take {method}; see the header allow"))
}
