//! The gRPC server: accepts HTTP/2 connections up to a limit, closes idle ones, and shuts down gracefully.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use plimsoll_cluster::net::{Listener, Stream};
use plimsoll_server::http::app::stopped;
use plimsoll_server::http::https::{Https, HttpsListener, Protocol};
use plimsoll_server::http::server::accept;
use plimsoll_server::tasks::connections::Connections;
use plimsoll_storage::options::WallClock;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::router::{CALL_TIME_MAX, Router};
use crate::validation::state::Validation;

/// A client sends all its calls over one connection. Further clients wait in the backlog of the listener.
pub const CONNECTIONS_MAX: usize = 256;

/// The concurrent calls of one connection. Clients queue further ones.
const STREAMS_MAX: u32 = 32;

/// The unread bytes of one connection: HTTP/2's default, as requests are small.
const WINDOW_BYTES: u32 = 65_535;

/// How long a connection may be without a call: at first, and after a call. The HTTP server has the same limits.
pub const FIRST_CALL_MAX: Duration = Duration::from_secs(10);
pub const IDLE_MAX: Duration = Duration::from_secs(120);

/// The time for a `GOAWAY` on a connection that was never used. Its client may not speak HTTP/2 at all.
const UNUSED_CLOSING_MAX: Duration = Duration::from_secs(1);

/// A server that listens, and does not accept connections yet.
pub struct GrpcServer {
    pub local_addr: SocketAddr,
    listener: Box<dyn Listener>,
    clock: WallClock,
}

impl GrpcServer {
    /// Clients connect over TLS if there is a certificate.
    pub fn new(listener: Box<dyn Listener>, https: Option<Arc<Https>>, clock: WallClock) -> io::Result<Self> {
        let local_addr = listener.local_addr()?;
        let listener = match https {
            Some(https) => Box::new(HttpsListener { listener, https, protocol: Protocol::Http2 }),
            None => listener,
        };
        Ok(Self { local_addr, listener, clock })
    }

    /// Serves until the node stops, and then waits up to `grace` for open calls.
    pub async fn serve(self, validation: Arc<Validation>, grace: Duration) {
        let app = validation.app.clone();
        let router = Router::new(validation, self.clock);
        let mut connections = Connections::without_probes(CONNECTIONS_MAX);
        let serve = |stream, _| serve_connection(stream, router.clone(), app.stopping.clone());
        accept("gRPC", self.listener, &mut connections, &app, serve).await;
        let cut_off = connections.finish(grace).await;
        if cut_off > 0 {
            tracing::warn!(cut_off, "closed gRPC connections with unfinished calls: shutdown_grace_s is over");
        }
    }
}

async fn serve_connection(stream: Box<dyn Stream>, router: Router, mut stopping: watch::Receiver<bool>) {
    let called = Notify::new();
    let service = service_fn(|request| {
        called.notify_one();
        router.clone().call(request).map(Ok::<_, Infallible>).boxed()
    });
    // Hyper runs each call as a task, which ends when its stream or its connection is closed.
    let connection = http2::Builder::new(TokioExecutor::new())
        .max_concurrent_streams(STREAMS_MAX)
        .initial_connection_window_size(WINDOW_BYTES)
        .initial_stream_window_size(WINDOW_BYTES)
        .serve_connection(TokioIo::new(stream), service);
    let mut connection = pin!(connection);
    let mut idle_max = FIRST_CALL_MAX;
    let mut closing_max = UNUSED_CLOSING_MAX;
    loop {
        // A call that has arrived is noticed before the connection is closed, so that it has time to finish.
        tokio::select! {
            biased;
            served = connection.as_mut() => return report(served),
            () = called.notified() => (idle_max, closing_max) = (IDLE_MAX, CALL_TIME_MAX),
            () = stopped(&mut stopping) => break,
            () = sleep(idle_max) => break,
        }
    }
    connection.as_mut().graceful_shutdown();
    if let Ok(served) = timeout(closing_max, connection).await {
        report(served);
    }
}

fn report(served: hyper::Result<()>) {
    if let Err(error) = served {
        tracing::debug!(%error, "a gRPC connection was interrupted");
    }
}
