//! Detects idle and half-closed connections.
//!
//! The one idea: whatever a live connection is for, a request's head comes in or the node writes now and then. An answer
//! is written, a stream of events has a heartbeat, a wait ends within a minute, a batch is answered while it comes in. So
//! one count of both tells idle connections, heads that never end, and clients that do not read, all three, at the cost
//! of an addition; the HTTP library's own timeout sets a timer for each request, and knows only heads.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http::Request;
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt as _;
use parking_lot::Mutex;
use plimsoll_cluster::net::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::Notify;
use tokio::time::{self, Instant, Sleep};

/// How long a new connection may take to send the head of its first request.
const FIRST_HEAD_MAX: Duration = Duration::from_secs(10);

/// How often the signs are looked at.
const LOOK: Duration = Duration::from_secs(15);

/// Looks without a sign after which a connection is given up, 105 to 120 seconds after the last one. More than any
/// answer is silent (the longest is that of a batch whose line comes after 30 seconds and waits 60 more for its tenant's
/// rate), and more than the 60 seconds after which common load balancers close what is idle: closing first, the node
/// would now and then meet a request on its way.
const SILENT_LOOKS_MAX: u32 = 8;

/// A client that has closed its sending side still gets the answer to what it sent, if there is no longer pause in it. One that has gone
/// altogether looks the same.
const HALF_CLOSED_MAX: Duration = Duration::from_secs(10);

/// How often it is looked whether the answer is out, and how long ago its last write has to be then.
const HALF_CLOSED_LOOK: Duration = Duration::from_millis(100);

/// The recent activity of one connection.
#[derive(Debug, Default)]
pub struct Activity {
    asked: AtomicBool,
    /// The handler has taken up all that has come of the request's body, and waits for more.
    awaits_body: AtomicBool,
    is_answering: AtomicBool,
    /// Heads that came and writes that were made.
    signs: AtomicU64,
    /// Since when the client has not taken what the node has to write.
    held_up: Mutex<Option<Instant>>,
    closing: Notify,
}

impl Activity {
    /// The head of a request has come.
    pub(crate) fn asked<B: Body>(self: &Arc<Self>, request: Request<B>) -> (Request<RequestBody<B>>, Answering) {
        self.asked.store(true, Ordering::Relaxed);
        self.sign();
        (request.map(|body| RequestBody { body, activity: Arc::clone(self) }), self.answering())
    }

    pub(crate) fn answering(self: &Arc<Self>) -> Answering {
        self.is_answering.store(true, Ordering::Relaxed);
        Answering(Arc::clone(self))
    }

    fn sign(&self) {
        self.signs.fetch_add(1, Ordering::Relaxed);
    }

    /// The number of signs so far, if the connection waits for its next request.
    pub(crate) fn signs_if_idle(&self) -> Option<u64> {
        let is_between_requests = self.asked.load(Ordering::Relaxed) && !self.is_answering.load(Ordering::Relaxed);
        (is_between_requests && self.held_up_for().is_none()).then(|| self.signs.load(Ordering::Relaxed))
    }

    /// For how long a write has been waiting for the client, if one is.
    pub(crate) fn held_up_for(&self) -> Option<Duration> {
        self.held_up.lock().map(|since| since.elapsed())
    }

    /// Closes the connection, and drops the output that is not written yet.
    pub(crate) fn close(&self) {
        self.closing.notify_one();
    }

    /// Ends when the connection is to be given up.
    pub(crate) async fn lost(&self) {
        // The order does not matter: both have the same effect.
        tokio::select! {
            biased;
            () = self.closing.notified() => {}
            () = self.silent() => {}
        }
    }

    async fn silent(&self) {
        time::sleep(FIRST_HEAD_MAX).await;
        if !self.asked.load(Ordering::Relaxed) {
            return;
        }
        let mut seen = 0;
        let mut silent = 0;
        while silent < SILENT_LOOKS_MAX {
            time::sleep(LOOK).await;
            let signs = self.signs.load(Ordering::Relaxed);
            silent = if signs == seen { silent + 1 } else { 0 };
            seen = signs;
        }
    }
}

/// The body of a request. It is noted whether more of it is waited for.
pub(crate) struct RequestBody<B> {
    body: B,
    activity: Arc<Activity>,
}

impl<B: Body + Unpin> Body for RequestBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        let frame = Pin::new(&mut self.body).poll_frame(context);
        self.activity.awaits_body.store(frame.is_pending(), Ordering::Relaxed);
        if frame.is_ready() {
            // A large file comes in for long before there is an answer.
            self.activity.sign();
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl<B> Drop for RequestBody<B> {
    fn drop(&mut self) {
        self.activity.awaits_body.store(false, Ordering::Relaxed);
    }
}

/// A request whose answer is not out yet.
pub(crate) struct Answering(Arc<Activity>);

impl Answering {
    /// It is out with the end of this body.
    pub(crate) fn with<B: Body>(self, body: B) -> impl Body<Data = B::Data, Error = B::Error> {
        // The closure owns `self`, so it is dropped with the body.
        body.inspect_frame(move |_| {
            let _held = &self;
        })
    }
}

impl Drop for Answering {
    fn drop(&mut self) {
        self.0.is_answering.store(false, Ordering::Relaxed);
    }
}

/// A stream that counts writes, and delays the end of input until the pending response is sent.
pub(crate) struct MonitoredStream {
    stream: Box<dyn Stream>,
    activity: Arc<Activity>,
    written: Option<Instant>,
    /// The client does not take what is written, for the moment.
    is_held_up: bool,
    /// Since when the client sends nothing any more, and when to look again.
    half_closed: Option<(Instant, Pin<Box<Sleep>>)>,
}

impl MonitoredStream {
    pub(crate) fn new(stream: Box<dyn Stream>, activity: Arc<Activity>) -> Self {
        Self { stream, activity, written: None, is_held_up: false, half_closed: None }
    }

    /// Ready once the end of input may be reported.
    fn poll_end(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Self { activity, written, is_held_up, half_closed, .. } = self;
        let look_again = || Box::pin(time::sleep(HALF_CLOSED_LOOK));
        let (since, look) = half_closed.get_or_insert_with(|| (Instant::now(), look_again()));
        loop {
            let silence = written.map_or(*since, |written| written.max(*since)).elapsed();
            let is_writing = *is_held_up || written.is_some_and(|written| written.elapsed() < HALF_CLOSED_LOOK);
            let is_out = !is_writing && !activity.is_answering.load(Ordering::Relaxed);
            if is_out || silence >= HALF_CLOSED_MAX {
                return Poll::Ready(());
            }
            ready!(look.as_mut().poll(context));
            *look = look_again();
            // Of a request without its end there is nothing to answer. That is known only now: the HTTP library sees the end of the stream
            // before the handler takes up what came last.
            if activity.awaits_body.load(Ordering::Relaxed) {
                return Poll::Ready(());
            }
        }
    }

    fn count(&mut self, written: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if self.is_held_up != written.is_pending() {
            self.is_held_up = written.is_pending();
            *self.activity.held_up.lock() = self.is_held_up.then(Instant::now);
        }
        if written.is_ready() {
            self.activity.sign();
            self.written = Some(Instant::now());
        }
        written
    }
}

impl AsyncRead for MonitoredStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        if buffer.filled().len() == before && buffer.remaining() > 0 {
            ready!(self.poll_end(context));
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for MonitoredStream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.count(written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.count(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
