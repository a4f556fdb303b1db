//! A connection that was authenticated with a cluster key, and ends when a key is removed.
//!
//! Any removal ends all connections. Peers that have one of the remaining keys connect again at once.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Fuse, FusedFuture as _};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::watch;

use super::derived::explain;
use crate::net::transport::Stream;

pub(super) struct KeyedStream<Inner> {
    inner: Inner,
    key_removed: Fuse<BoxFuture<'static, ()>>,
}

impl<Inner: Stream> KeyedStream<Inner> {
    pub(super) fn new(inner: Inner, mut removals: watch::Receiver<()>) -> Self {
        let key_removed = async move {
            if removals.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        };
        Self { inner, key_removed: key_removed.boxed().fuse() }
    }

    /// The stream, unless a key was removed. A later removal wakes the task.
    fn open(&mut self, context: &mut Context<'_>) -> io::Result<Pin<&mut Inner>> {
        if self.key_removed.is_terminated() || self.key_removed.poll_unpin(context).is_ready() {
            return Err(io::Error::new(io::ErrorKind::ConnectionAborted, "a cluster key was removed"));
        }
        Ok(Pin::new(&mut self.inner))
    }
}

impl<Inner: Stream> AsyncRead for KeyedStream<Inner> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.open(context)?.poll_read(context, buffer).map_err(explain)
    }
}

impl<Inner: Stream> AsyncWrite for KeyedStream<Inner> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.open(context)?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.open(context)?.poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.open(context)?.poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.open(context)?.poll_shutdown(context)
    }
}
