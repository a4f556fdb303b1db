//! The seam to the network: where connections come from.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http::Uri;
use http::uri::Scheme;
use hyper_util::client::legacy::connect::{Connected, Connection as PooledConnection};
use hyper_util::rt::TokioIo;
use plimsoll_dial::https::{Https, Mismatch};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A connection: bytes both ways.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Connection for S {}

/// A connection on its way.
pub type Connecting = Pin<Box<dyn Future<Output = io::Result<Box<dyn Connection>>> + Send>>;

/// Opens connections to a host and a port. Functions of that shape are connectors too, so a simulation passes its own.
///
/// A connector is given [`connect_timeout`](crate::Builder::connect_timeout); it need not have a timeout of its own.
pub trait Connect: Send + Sync + 'static {
    /// Opens a connection. `host` is a name or an address, an IPv6 address without brackets.
    fn connect(&self, host: &str, port: u16) -> Connecting;
}

impl<F: Fn(&str, u16) -> Connecting + Send + Sync + 'static> Connect for F {
    fn connect(&self, host: &str, port: u16) -> Connecting {
        self(host, port)
    }
}

/// Connects by TCP, to whichever address of a name answers first.
#[derive(Debug, Clone, Copy, Default)]
pub struct Tcp;

impl Connect for Tcp {
    fn connect(&self, host: &str, port: u16) -> Connecting {
        let host = host.to_owned();
        Box::pin(async move {
            let stream = plimsoll_dial::connect((host, port)).await?;
            Ok(Box::new(stream) as Box<dyn Connection>)
        })
    }
}

/// A [`Connect`] as the service the connection pool asks for.
#[derive(Clone)]
pub(crate) struct Connector {
    connect: Arc<dyn Connect>,
    https: Option<Https>,
    timeout: Duration,
}

impl Connector {
    pub(crate) fn new(connect: Arc<dyn Connect>, https: Option<Https>, timeout: Duration) -> Self {
        Self { connect, https, timeout }
    }
}

/// The port of a URL that names none.
const HTTP_PORT: u16 = 80;
const HTTPS_PORT: u16 = 443;

impl tower::Service<Uri> for Connector {
    type Response = Pooled;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Pooled>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let host = uri.host().unwrap_or_default();
        let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        let https = self.https.clone().filter(|_| uri.scheme() == Some(&Scheme::HTTPS));
        let usual = if https.is_some() { HTTPS_PORT } else { HTTP_PORT };
        let (connect, port) = (Arc::clone(&self.connect), uri.port_u16().unwrap_or(usual));
        let (timeout, host) = (self.timeout, host.to_owned());
        Box::pin(async move {
            let connecting = async {
                let Some(https) = https else {
                    let plain = Plain { connection: connect.connect(&host, port).await?, has_read: false };
                    return io::Result::Ok(Box::new(plain) as Box<dyn Connection>);
                };
                let secured = https.connect((&host, port), |host, port| connect.connect(host, port)).await?;
                Ok(Box::new(secured) as Box<dyn Connection>)
            };
            match plimsoll_dial::within(timeout, connecting).await {
                Ok(connection) => Ok(TokioIo::new(connection?)),
                Err(_) => Err(io::Error::new(io::ErrorKind::TimedOut, format!("not connected within {timeout:?}"))),
            }
        })
    }
}

/// The first bytes of a TLS alert: the type of the record, and the major version.
const TLS_ALERT: [u8; 2] = [21, 3];

/// A connection without TLS, which fails if the server begins with a TLS alert.
///
/// Unlike any other malformed response, that alert proves that the request was not applied.
struct Plain {
    connection: Box<dyn Connection>,
    has_read: bool,
}

impl AsyncRead for Plain {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let start = buffer.filled().len();
        ready!(Pin::new(&mut self.connection).poll_read(context, buffer))?;
        if !self.has_read && buffer.filled()[start..].starts_with(&TLS_ALERT) {
            buffer.set_filled(start);
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, Mismatch::ServerUsesTls)));
        }
        self.has_read = true;
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Plain {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(context)
    }
}

/// A connection as the pool keeps it.
type Pooled = TokioIo<Box<dyn Connection>>;

#[doc(hidden)]
impl PooledConnection for Box<dyn Connection> {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}
