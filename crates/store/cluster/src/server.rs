//! The peer port: accepts connections, requires the `hello` handshake, and routes requests to their handlers.

mod facts;
mod handshake;
mod members;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use http::{HeaderValue, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use plimsoll_domain::id::NodeId;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use self::handshake::Caller;
use crate::context::{Context, is_set};
use crate::ledger::Members;
use crate::members::duplicate_nodes::superseded;
use crate::members::{clock_readings, cluster_id, proxy};
use crate::net::endpoint::Endpoint;
use crate::net::link::{Body, REQUEST_WINDOW, whole};
use crate::net::request::{GREETING_TIME_MAX, Refused, empty_response};
use crate::net::transport::{Listener, Stream};
use crate::projection::feed_out;

/// Connections at a time; more wait to be accepted.
const CONNECTIONS_MAX: usize = 1_024;

/// How often an idle connection is pinged.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(60);

/// Concurrent requests on one connection.
const REQUESTS_MAX: u32 = 1_024;

/// The back-off after `accept` fails, as when file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(crate) async fn serve(context: Arc<Context>, mut listener: Box<dyn Listener>) {
    let room = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut tasks = tokio::task::JoinSet::new();
    loop {
        let permit = Arc::clone(&room).acquire_owned().await.expect("the semaphore is never closed");
        let stream = match listener.accept().await {
            Ok(stream) => stream,
            Err(error) => {
                tracing::warn!(%error, "cannot accept connections on the peer port");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        while tasks.try_join_next().is_some() {}
        let context = Arc::clone(&context);
        tasks.spawn(async move {
            let mut cut = context.cut.subscribe();
            tokio::select! {
                biased;
                () = is_set(&mut cut) => {}
                () = connection(Arc::clone(&context), stream) => {}
            }
            drop(permit);
        });
    }
}

async fn connection(context: Arc<Context>, stream: Box<dyn Stream>) {
    let stream = match timeout(GREETING_TIME_MAX, context.dialer.security.accept(stream)).await {
        Ok(Ok(stream)) => stream,
        // A check of whether the port is open, such as that of `reconnecting`.
        Ok(Err(error)) if error.kind() == std::io::ErrorKind::UnexpectedEof => return,
        Ok(Err(error)) => {
            context.counters.callers_refused.add(1);
            return tracing::warn!(%error, "refused a connection to the peer port: it was not authenticated");
        }
        Err(_) => return,
    };
    serve_stream(context, stream, || {}).await;
}

/// Serves an authenticated stream until it closes, or the calling process is superseded.
pub(crate) async fn serve_stream(context: Arc<Context>, stream: Box<dyn Stream>, on_admission: impl FnOnce()) {
    let caller = Arc::new(Caller::new(Arc::clone(&context)));
    let answering = {
        let context = Arc::clone(&context);
        let caller = Arc::clone(&caller);
        service_fn(move |request| {
            let context = Arc::clone(&context);
            let caller = Arc::clone(&caller);
            async move { Ok::<_, Infallible>(answer(context, caller, request).await) }
        })
    };
    let serving = http2::Builder::new(TokioExecutor::new())
        .initial_stream_window_size(REQUEST_WINDOW)
        .initial_connection_window_size(REQUEST_WINDOW)
        .max_concurrent_streams(REQUESTS_MAX)
        .max_header_list_size(8 << 10)
        // The header would read the system's clock, which makes simulations nondeterministic.
        .auto_date_header(false)
        .timer(TokioTimer::new())
        .keep_alive_interval(KEEP_ALIVE_INTERVAL)
        .serve_connection(TokioIo::new(stream), answering);
    let over = async {
        match timeout(GREETING_TIME_MAX, caller.identity.wait()).await {
            Ok((node, generation)) => {
                on_admission();
                superseded(&context, *node, *generation).await;
            }
            Err(_) => context.counters.callers_refused.add(1),
        }
    };
    tokio::select! {
        biased;
        () = over => {}
        served = serving => if let Err(error) = served {
            tracing::debug!(%error, "a connection to the peer port has ended");
        },
    }
}

async fn answer(context: Arc<Context>, caller: Arc<Caller>, request: Request<Incoming>) -> Response<Body> {
    if request.method() == Method::CONNECT {
        return handshake::accept_tunnel(&context, &caller, request);
    }
    if caller.identity.get().is_some() && proxy::is_proxied(&request) {
        return proxy::answer(&context, request).await;
    }
    let Some(endpoint) = Endpoint::of_path(request.uri().path()) else {
        let is_admitted = caller.identity.get().is_some();
        return empty_response(if is_admitted { StatusCode::NOT_FOUND } else { StatusCode::FORBIDDEN });
    };
    let answered = match caller.identity.get() {
        Some((peer, _)) => route(&context, *peer, endpoint, request).await,
        None if endpoint == Endpoint::Hello => handshake::hello(&context, &caller, request).await,
        None => Err(Refused::Status(StatusCode::FORBIDDEN)),
    };
    let mut response = match answered {
        Ok(body) => Response::new(body),
        Err(refused) => return refused.into_response(endpoint),
    };
    // A refused caller must not adopt this cluster's id.
    if endpoint.carries_cluster_id() && caller.is_welcome.load(Ordering::Relaxed) {
        let claim = HeaderValue::try_from(context.identity.claim().to_string());
        response.headers_mut().insert(cluster_id::HEADER, claim.expect("it is of letters and digits"));
    }
    response
}

/// Passes a request of an admitted peer to its handler.
async fn route(
    context: &Arc<Context>,
    peer: NodeId,
    endpoint: Endpoint,
    request: Request<Incoming>,
) -> Result<Body, Refused> {
    let (head, body) = request.into_parts();
    if endpoint != Endpoint::Hello
        && let Some(claim) = cluster_id::claim_in(&head.headers)
    {
        context.identity.merge(claim);
    }
    match endpoint {
        Endpoint::Hello => Err(Refused::Status(StatusCode::CONFLICT)),
        Endpoint::Roster => members::roster(context, body).await,
        Endpoint::RosterChanges => members::roster_changes(context, peer, body).await,
        Endpoint::Connected => members::connected(context, body).await,
        Endpoint::Departed => members::departed(context, body).await,
        Endpoint::Absent => Ok(members::absent(context)),
        Endpoint::Swim => members::swim(context, peer, body).await,
        Endpoint::Time => Ok(whole(clock_readings::answer(context))),
        Endpoint::Report => members::report(context, body).await,
        Endpoint::Init => members::init(context, body).await,
        Endpoint::GetTokens => members::get_tokens(context, body).await,
        Endpoint::PutTokens => members::put_tokens(context, body).await,

        Endpoint::Feed => facts::follow(Arc::clone(context), peer, body).await,
        Endpoint::Differ => facts::differ(context, body).await,
        Endpoint::Refs => facts::refs(context, body).await,
        Endpoint::Fetch => facts::fetch(context, peer, body).await,
        Endpoint::Tip => Ok(whole(feed_out::tip(context)?)),
        Endpoint::Token => facts::token(context, body).await,
        Endpoint::Held => facts::held(context, body).await,
        Endpoint::Covered => facts::covered(context, body).await,
        Endpoint::Compaction => facts::compact(context, peer, body).await,

        Endpoint::Ledger
        | Endpoint::LedgerTo(_)
        | Endpoint::LedgerFrom(_)
        | Endpoint::Echo
        | Endpoint::Blob
        | Endpoint::Hashes
        | Endpoint::Has
        | Endpoint::Copy
        | Endpoint::Keep => context.ledger.answer(&Members::of(context), peer, endpoint, body).await,
    }
}
