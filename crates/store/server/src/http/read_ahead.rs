//! Reads the body of a request before its handler begins to stream a response.
//!
//! nginx stops forwarding a request once the head of its response has arrived, so a handler that answers while it reads would wait for the
//! rest for ever. Reading ahead never fails a request. If a body is too long or too slow, or memory is short, its rest is streamed.
//! A body without a `Content-Length` is always streamed, because its client may wait for answers before it sends more.

use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use tokio::time::{Instant, timeout_at};

use super::body_memory::BodyReservation;
use super::extract::announced_bytes;
use super::scopes::Need;
use crate::http::app::{App, stopped};

/// A third of a tenant's memory for bodies, and about 200,000 lines.
const BYTES_MAX: usize = 32 << 20;

/// A client that pauses for longer gets the answers so far.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Bounds the time for which a slow client holds the memory.
const TIME_MAX: Duration = Duration::from_secs(30);

/// Returns the same request, with its body in memory if the caller may write and the body is short enough.
pub(crate) async fn read_ahead(app: &App, request: Request) -> Request {
    let length = announced_bytes(request.headers()).and_then(|bytes| usize::try_from(bytes).ok());
    let Some(length @ ..=BYTES_MAX) = length else { return request };
    let Ok((tenant, _)) = app.access.identify(request.headers(), Need::POST_TRANSITIONS) else { return request };
    let mut room = app.requests.body_memory.of_tenant(&tenant);
    if room.grow_to(length).is_err() || room.is_scarce() {
        return request;
    }
    let (head, body) = request.into_parts();
    let mut stopping = app.stopping.clone();
    Request::from_parts(head, buffered(body, room, stopped(&mut stopping)).await)
}

/// The same body, once it has ended, paused or been interrupted. It holds `room` until it is dropped.
async fn buffered(body: Body, room: BodyReservation, interruption: impl Future<Output = ()>) -> Body {
    let mut rest = body.into_data_stream().fuse();
    let deadline = Instant::now() + TIME_MAX;
    let mut arrived = Vec::new();
    let mut error = None;
    let reading = async {
        while error.is_none()
            && let Ok(Some(piece)) = timeout_at(deadline.min(Instant::now() + PAUSE_MAX), rest.next()).await
        {
            match piece {
                // Copied: a small piece would keep a whole buffer of its connection.
                Ok(piece) => arrived.extend_from_slice(&piece),
                Err(cause) => error = Some(cause),
            }
        }
    };
    tokio::select! {
        biased;
        // A node that stops does not wait for a busy client.
        () = interruption => {}
        () = reading => {}
    }
    let whole = stream::iter(pieces(Bytes::from(arrived)).map(Ok).chain(error.map(Err))).chain(rest);
    Body::from_stream(whole.inspect(move |_| {
        let _held = &room;
    }))
}

/// Handlers count on pieces of the size that a connection delivers.
fn pieces(bytes: Bytes) -> impl Iterator<Item = Bytes> {
    const PIECE_BYTES: usize = 32 << 10;
    (0..bytes.len()).step_by(PIECE_BYTES).map(move |start| bytes.slice(start..bytes.len().min(start + PIECE_BYTES)))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::future::pending;

    use super::*;
    use crate::http::body_memory::BodyMemory;

    /// The seconds spent on reading ahead, for a body with the given pause before each line.
    async fn seconds_for(pauses_s: &[u64]) -> u64 {
        let lines = stream::iter(pauses_s.to_vec()).then(|pause_s| async move {
            tokio::time::sleep(Duration::from_secs(pause_s)).await;
            Ok::<_, Infallible>("line\n")
        });
        let began = Instant::now();
        let body = buffered(Body::from_stream(lines), BodyMemory::default().of_anonymous(), pending()).await;
        let took = began.elapsed();
        assert_eq!(axum::body::to_bytes(body, usize::MAX).await.unwrap(), "line\n".repeat(pauses_s.len()));
        took.as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_is_read_ahead_until_it_ends_pauses_or_takes_too_long_and_nothing_is_lost() {
        assert_eq!(seconds_for(&[1, 1, 1]).await, 3);
        assert_eq!(seconds_for(&[1, 10, 1]).await, 1 + PAUSE_MAX.as_secs());
        assert_eq!(seconds_for(&[1; 40]).await, TIME_MAX.as_secs());
    }
}
