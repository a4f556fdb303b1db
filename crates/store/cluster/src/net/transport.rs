//! The traits for the network, which the simulation implements too, and their implementation with TCP.

use std::fmt;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};

pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for T {}

pub type Connecting<'a> = Pin<Box<dyn Future<Output = io::Result<Box<dyn Stream>>> + Send + 'a>>;

pub trait Listener: Send + 'static {
    /// Its own address, with the port it was given.
    ///
    /// # Errors
    /// The operating system does not report it.
    fn local_addr(&self) -> io::Result<SocketAddr>;

    /// Waits for the next connection. Cancel-safe.
    fn accept(&mut self) -> Connecting<'_>;
}

pub trait Connector: Send + Sync + 'static {
    /// Connects to `<host>:<port>`.
    fn connect<'a>(&'a self, address: &'a str) -> Connecting<'a>;

    /// The addresses behind `<host>:<port>`, in the same form. A seed may be one name for many nodes.
    fn resolve<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        Box::pin(std::future::ready(Ok(vec![address.to_owned()])))
    }
}

/// A stream that a member has opened for requests in the reverse direction.
pub(crate) struct Tunnel(pub(crate) Box<dyn Stream>);

impl fmt::Debug for Tunnel {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Tunnel")
    }
}

/// TCP, without Nagle's delay: an answer is one write, so there is nothing to wait for.
impl Listener for TcpListener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Self::local_addr(self)
    }

    fn accept(&mut self) -> Connecting<'_> {
        Box::pin(async {
            let (stream, _) = Self::accept(self).await?;
            Ok(without_delay(stream))
        })
    }
}

/// TCP, to whichever address of a name answers first.
#[derive(Debug, Clone, Copy)]
pub struct Tcp;

impl Connector for Tcp {
    fn connect<'a>(&'a self, address: &'a str) -> Connecting<'a> {
        Box::pin(async move { Ok(Box::new(plimsoll_dial::connect(address).await?) as Box<dyn Stream>) })
    }

    fn resolve<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Vec<String>>> {
        Box::pin(async move { Ok(plimsoll_dial::resolve(address).await?.iter().map(ToString::to_string).collect()) })
    }
}

fn without_delay(stream: TcpStream) -> Box<dyn Stream> {
    // This fails only if the peer has disconnected, which the first read reports.
    let _ = stream.set_nodelay(true);
    Box::new(stream)
}
