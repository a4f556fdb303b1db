//! The HTTP server: accepts connections up to a limit, closes idle ones, and shuts down gracefully.
//!
//! Bodies have deadlines of their own, in [`super::extract`].

use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset};
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::future::Either;
use http::{HeaderValue, Request, header};
use hyper::body::{Body, Incoming};
use hyper::server::conn::http1;
use hyper::service::{HttpService, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use plimsoll_cluster::net::{Listener, Stream};
use tokio::sync::watch;
use tokio::time;

use super::crowding::Crowding;
use super::event_writer::{EventWriter, Framing, Handover};
use super::idle_connections::{Activity, MonitoredStream};
use super::middleware::Api;
use super::probes;
use crate::http::app::{App, stopped};
use crate::tasks::connections::{Connections, Slot};

/// Bytes of a connection's read buffer, which a head has to fit into: the longest URI and as much again for headers, or
/// 431.
const HEAD_BYTES_MAX: usize = 32 * 1024;

/// The back-off after a failed accept, mostly for lack of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Whether answers carry a `date`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DateHeader {
    /// They do; the HTTP library reads it from the operating system's clock itself.
    OfTheSystem,
    /// They do not: what simulated time needs.
    Absent,
}

/// What serves the connections of a node.
pub struct Server {
    pub api: Api,
    pub app: App,
    pub date_header: DateHeader,
    /// How long requests may take to finish once the node stops.
    pub grace: Duration,
}

/// Serves until the node stops and the last connection has ended, or the grace has.
///
/// The box keeps the code of a connection in this crate, which is optimised for speed. The caller's is optimised for size.
pub fn serve(listener: Box<dyn Listener>, server: Server, connections_max: usize) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut connections = Connections::new(connections_max);
        let crowding = Crowding::default();
        let serve = |stream, room| server.connection(stream, room, &crowding);
        // Only the first ever ends.
        tokio::select! {
            biased;
            () = accept("HTTP", listener, &mut connections, &server.app, serve) => {}
            () = crowding.run() => {}
        }
        let cut_off = connections.finish(server.grace).await;
        if cut_off > 0 {
            tracing::warn!(cut_off, "closed connections with unfinished requests: shutdown_grace_s is over");
        }
    })
}

/// Accepts connections while there is room for them, and closes the listener when the node stops.
pub async fn accept<Serving: Future<Output = ()> + Send + 'static>(
    protocol: &str,
    mut listener: Box<dyn Listener>,
    connections: &mut Connections,
    app: &App,
    serve: impl Fn(Box<dyn Stream>, Slot) -> Serving,
) {
    let mut stopping = app.stopping.clone();
    loop {
        // Stopping comes first: a busy listener must not keep the node from it.
        let (room, accepted) = tokio::select! {
            biased;
            () = stopped(&mut stopping) => return,
            next = async { (connections.room().await, listener.accept().await) } => next,
        };
        match accepted {
            Ok(stream) => connections.spawn(room.clone(), serve(stream, room)),
            // These concern only one connection.
            Err(error) if matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset) => {}
            Err(error) => {
                tracing::error!(protocol, %error, "cannot accept connections");
                time::sleep(ACCEPT_RETRY).await;
            }
        }
    }
}

impl Server {
    fn connection(
        &self,
        stream: Box<dyn Stream>,
        room: Slot,
        crowding: &Crowding,
    ) -> impl Future<Output = ()> + Send + use<> {
        let open = self.app.metrics.connection();
        let stopping = self.app.stopping.clone();
        let activity = Arc::new(Activity::default());
        crowding.add(&activity);
        if room.is_among_the_last() {
            crowding.make_room();
        }
        let api = self.api.on(Arc::clone(&activity));
        let asked = Arc::clone(&activity);
        let handover = Handover::default();
        let handed = handover.clone();
        let service = service_fn(move |request: Request<Incoming>| {
            let framing = Framing::of(&request);
            let (request, answering) = asked.asked(request);
            let answer = if room.is_regular() || probes::is_probe(request.uri().path()) {
                Either::Left(api.call(request))
            } else {
                let api = api.clone();
                let room = room.clone();
                Either::Right(async move {
                    if room.upgrade().await {
                        api.call(request).await
                    } else {
                        Ok(api.reject_overloaded(request, room.is_patient()).await)
                    }
                })
            };
            let room = room.clone();
            let handover = handover.clone();
            async move {
                let Ok(mut response) = answer.await;
                handover.keep_events(&mut response, framing);
                if !room.is_regular() {
                    // Free the slot for the next probe.
                    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
                }
                Ok::<_, Infallible>(response.map(|body| answering.with(body)))
            }
        });
        // The library's bound of 100 headers stands: setting one makes it fill a table for each request.
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(None)
            .max_buf_size(HEAD_BYTES_MAX)
            .auto_date_header(self.date_header == DateHeader::OfTheSystem)
            .serve_connection(TokioIo::new(MonitoredStream::new(stream, Arc::clone(&activity))), service);
        async move {
            let _open = open;
            let serving = drive(connection, &handed, &activity, stopping);
            // The connection comes first: what it has done is not lost to a deadline of the same moment.
            tokio::select! {
                biased;
                served = serving => served.unwrap_or_else(|error| tracing::debug!(%error, "a connection was interrupted")),
                () = activity.lost() => {}
            }
        }
    }
}

/// Serves the requests of a connection, and then its event stream, if one of them starts that.
async fn drive<Service, ResponseBody>(
    mut connection: http1::Connection<TokioIo<MonitoredStream>, Service>,
    handover: &Handover,
    activity: &Arc<Activity>,
    mut stopping: watch::Receiver<bool>,
) -> io::Result<()>
where
    Service: HttpService<Incoming, ResBody = ResponseBody, Error = Infallible> + Unpin,
    ResponseBody: Body<Error = axum::Error> + 'static,
{
    let served = tokio::select! {
        biased;
        served = until_handover(&mut connection, handover, activity) => served,
        () = stopped(&mut stopping) => {
            Pin::new(&mut connection).graceful_shutdown();
            until_handover(&mut connection, handover, activity).await
        }
    };
    let Some(events) = served.map_err(io::Error::other)? else { return Ok(()) };
    let stream = connection.into_parts().io.into_inner();
    // The library has dropped the response, and with it the mark that one is under way.
    let _answering = activity.answering();
    events.run(stream).await
}

/// Drives a connection until it has ended, or has written the head of an event stream.
async fn until_handover(
    connection: &mut (impl Future<Output = hyper::Result<()>> + Unpin),
    handover: &Handover,
    activity: &Activity,
) -> hyper::Result<Option<EventWriter>> {
    poll_fn(|context| {
        if let Poll::Ready(ended) = Pin::new(&mut *connection).poll(context) {
            return Poll::Ready(ended.map(|()| None));
        }
        // The library tries to write all that it has before it returns. So nothing is left, unless the client has held it up.
        match handover.take_if(|| activity.held_up_for().is_none()) {
            Some(events) => Poll::Ready(Ok(Some(events))),
            None => Poll::Pending,
        }
    })
    .await
}
