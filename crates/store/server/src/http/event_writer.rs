//! Writes the body of an event stream, after the HTTP library has sent its head.
//!
//! Most connections of a node can be such streams. The library keeps 16 KiB of buffers for each, and reads further frames ahead of a slow
//! client. A stream needs neither: it takes no further request, and its frames only need their lengths in front.

use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use bytes::{Buf as _, Bytes};
use futures_util::stream;
use http::{HeaderValue, Method, Request, Version, header};
use http_body::Body as _;
use http_body_util::BodyExt as _;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::response::is_event_stream;

/// A client has nothing to send on a stream. This leaves room for a pipelined request, which gets no response.
const IGNORED_BYTES_MAX: usize = 32 << 10;

/// How the end of a body is marked.
#[derive(Clone, Copy)]
pub(super) enum Framing {
    Chunked,
    /// By the end of the connection. HTTP/1.0 has no chunks, and is what nginx speaks by default.
    UntilClose,
}

impl Framing {
    /// `None` if the response to this request is not a stream that the node writes by itself.
    pub(super) fn of<B>(request: &Request<B>) -> Option<Self> {
        let framing = if request.version() == Version::HTTP_10 { Self::UntilClose } else { Self::Chunked };
        (request.method() == Method::GET).then_some(framing)
    }
}

/// Passes the body of an event stream from the service of a connection to its task.
#[derive(Clone, Default)]
pub(super) struct Handover(Arc<Mutex<Option<EventWriter>>>);

impl Handover {
    /// Keeps the body if the response is an open-ended event stream, and leaves the library one that never yields.
    pub(super) fn keep_events(&self, response: &mut Response, framing: Option<Framing>) {
        let is_open_ended = response.body().size_hint().exact().is_none();
        let Some(framing) = framing.filter(|_| is_open_ended && is_event_stream(response)) else { return };
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        if matches!(framing, Framing::UntilClose) {
            // Otherwise the library would add `keep-alive` for a client that has asked for it.
            *response.version_mut() = Version::HTTP_10;
        }
        let silent = Body::from_stream(stream::pending::<io::Result<Bytes>>());
        let body = std::mem::replace(response.body_mut(), silent);
        *self.0.lock() = Some(EventWriter { body, framing });
    }

    pub(super) fn take_if(&self, is_head_written: impl FnOnce() -> bool) -> Option<EventWriter> {
        self.0.lock().take_if(|_| is_head_written())
    }
}

pub(super) struct EventWriter {
    body: Body,
    framing: Framing,
}

impl EventWriter {
    /// Returns when the stream or the connection has ended. It takes the next frame only when the last one is written.
    pub(super) async fn run(mut self, mut connection: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
        connection.flush().await?;
        let mut ignored = [0; 64];
        let mut ignored_bytes = 0;
        loop {
            // The body comes first, because other feeds may wait for it. If the client has gone, the next write fails.
            let frame = tokio::select! {
                biased;
                frame = self.body.frame() => frame,
                read = connection.read(&mut ignored) => {
                    let count = read?;
                    ignored_bytes += count;
                    if count == 0 || ignored_bytes > IGNORED_BYTES_MAX {
                        return Ok(());
                    }
                    continue;
                }
            };
            let Some(frame) = frame else { break };
            // After an error the last chunk is missing, so the client sees that the stream broke.
            let data = frame.map_err(io::Error::other)?.into_data().unwrap_or_default();
            if !data.is_empty() {
                write(&mut connection, self.framing, data).await?;
            }
        }
        write(&mut connection, self.framing, Bytes::new()).await?;
        connection.shutdown().await
    }
}

/// Sends a frame with one write. An empty one ends the body.
async fn write(connection: &mut (impl AsyncWrite + Unpin), framing: Framing, data: Bytes) -> io::Result<()> {
    let (length, end) = match framing {
        Framing::Chunked => (format!("{:X}\r\n", data.len()), "\r\n"),
        Framing::UntilClose => (String::new(), ""),
    };
    let mut chunk = bytes::Buf::chain(length.as_bytes(), data).chain(end.as_bytes());
    if connection.is_write_vectored() {
        connection.write_all_buf(&mut chunk).await?;
    } else {
        connection.write_all(&chunk.copy_to_bytes(chunk.remaining())).await?;
    }
    connection.flush().await
}
