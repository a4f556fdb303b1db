//! Drains the part of a request body that its handler did not read.
//!
//! The one idea: a client that is still sending when its connection is closed sees a broken pipe, and not the answer. So
//! what a handler did not read is read on for a while, and thrown away, before the answer goes out. It is the one place
//! that does so: a handler that refuses a request just drops the body, which then comes back here.
//!
//! If a part stays unread all the same, the HTTP library closes the connection, and the answer has to say so. That happens beyond the
//! bounds here, and when a client asks first, with `Expect: 100-continue`, and was not told to go on.
//!
//! A body that an answer still reads from while it is sent, as that of a batch does, is left alone.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf, Bytes};
use http::{Request, header};
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use tokio::sync::oneshot::{self, error::TryRecvError};
use tokio::time;

/// The most bytes to drain: several times the size limit of a usual body.
const DRAIN_BYTES_MAX: usize = 8 << 20;

/// How long that may take.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(2);

/// A body that comes back where it is dropped before its end.
pub(crate) struct Watched<B> {
    /// `None` once it has gone back.
    body: Option<B>,
    is_awaited: bool,
    /// `None` once the body has ended.
    back: Option<oneshot::Sender<Unread<B>>>,
}

enum Unread<B> {
    Arriving(B),
    /// The client waits for `100 Continue`.
    Withheld,
}

/// Where a body comes back to, if it does.
pub(crate) struct Leftover<B> {
    /// `None` once the handler is done with the body.
    awaited: Option<oneshot::Receiver<Unread<B>>>,
    returned: Option<Unread<B>>,
}

pub(crate) fn watch<B: Body + Unpin>(request: Request<B>) -> (Request<Watched<B>>, Leftover<B>) {
    let (head, body) = request.into_parts();
    let (back, awaited) = (!body.is_end_stream()).then(oneshot::channel).unzip();
    let is_awaited = head.headers.contains_key(header::EXPECT);
    let watched = Watched { body: Some(body), is_awaited, back };
    (Request::from_parts(head, watched), Leftover { awaited, returned: None })
}

impl<B: Body<Data = Bytes> + Unpin> Body for Watched<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let frame = Pin::new(body).poll_frame(context);
        // The first read sends `100 Continue`.
        self.is_awaited = false;
        if matches!(frame, Poll::Ready(None | Some(Err(_)))) {
            self.back = None;
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map(Body::size_hint).unwrap_or_default()
    }
}

impl<B> Drop for Watched<B> {
    fn drop(&mut self) {
        if let (Some(back), Some(body)) = (self.back.take(), self.body.take()) {
            // The receiver is gone if the response was streamed while the body was read.
            let _ = back.send(if self.is_awaited { Unread::Withheld } else { Unread::Arriving(body) });
        }
    }
}

impl<B: Body + Unpin> Leftover<B> {
    /// Whether the handler may still read from the body.
    pub(crate) fn is_being_read(&mut self) -> bool {
        match self.awaited.as_mut().map(oneshot::Receiver::try_recv) {
            Some(Err(TryRecvError::Empty)) => return true,
            Some(Ok(unread)) => self.returned = Some(unread),
            Some(Err(TryRecvError::Closed)) | None => {}
        }
        self.awaited = None;
        false
    }

    /// Reads on what has come back, within its bounds. Returns whether the connection can take another request.
    pub(crate) async fn drain(mut self) -> bool {
        if self.is_being_read() {
            return true;
        }
        match self.returned {
            None => true,
            Some(Unread::Withheld) => false,
            // Past the deadline, the client has had its chance.
            Some(Unread::Arriving(body)) => time::timeout(DRAIN_TIME_MAX, drain(body)).await.unwrap_or(false),
        }
    }
}

/// Returns whether the body has ended.
async fn drain<B: Body + Unpin>(mut body: B) -> bool {
    let mut drained = 0;
    while drained <= DRAIN_BYTES_MAX {
        match body.frame().await {
            Some(Ok(frame)) => drained += frame.data_ref().map_or(0, Buf::remaining),
            Some(Err(_)) => return false,
            None => return true,
        }
    }
    false
}
