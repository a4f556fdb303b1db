//! Mutual TLS for the peer port.
//!
//! The cluster's CA decides who may connect. Both ends present a certificate that it has signed, and the client checks the server's
//! name against the dialled host. Which member is calling is established afterwards, by the `hello` handshake.
//!
//! With a [cluster key](crate::net::cluster_key), the CA and the node's certificate are derived from it. Otherwise they are files in one
//! directory:
//!
//! - `ca.pem`: the CA's certificate. During a rotation it holds two, and both are trusted.
//! - `node.pem`: the node's certificate, followed by any intermediates.
//! - `node.key`: its private key.
//!
//! [`Tls`] holds the loaded files. After a reload, new connections use the new ones. [`issue`] creates CAs and certificates, and
//! [`describe`] inspects a directory.
//!
//! Only TLS 1.3 is allowed, with HTTP/2 by ALPN. Sessions are not resumed, so each connection is checked against the current
//! certificates and time. As in RFC 5280, a handshake ignores the dates of a trust anchor; instead [`issue`] creates no certificate
//! that outlives its CA.
//!
//! There are no revocation lists. To lock out a node before its certificate expires, replace the CA.

mod certificate;
mod credentials;
mod derived;
mod description;
mod error;
mod files;
pub mod issue;
mod keyed_stream;
#[cfg(test)]
mod tests;

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use plimsoll_storage::options::WallClock;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

pub use certificate::{Certificate, Severity, warning_of};
pub use credentials::Credentials;
pub(crate) use derived::KeyMismatch;
pub use description::{Described, Description, describe};
pub use error::TlsError;
pub use files::{CA_FILE, CA_KEY_FILE, FILE_BYTES_MAX, NODE_FILE, NODE_KEY_FILE};

use files::Files;
use keyed_stream::KeyedStream;

use crate::net::cluster_key::ClusterKeys;
use crate::net::transport::Stream;

/// The one protocol that is spoken inside: HTTP/2.
const ALPN: &[u8] = b"h2";

/// The current credentials. Clones share them.
///
/// It starts no task and sets no timer: its owner calls [`Tls::reload`].
#[derive(Clone)]
pub struct Tls {
    shared: Arc<Shared>,
}

struct Shared {
    source: Source,
    wall_clock: WallClock,
    current: Mutex<Arc<Credentials>>,
}

#[derive(Debug)]
enum Source {
    Directory(PathBuf),
    Keys {
        keys: Mutex<ClusterKeys>,
        /// Signals each removal of a key.
        removals: watch::Sender<()>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reloaded {
    /// The files are, byte for byte, those in use.
    Unchanged,
    /// They differ, are good, and are in use for every connection from now on.
    Changed,
}

impl fmt::Debug for Tls {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Tls")
            .field("source", &self.shared.source)
            .field("current", &self.current())
            .finish_non_exhaustive()
    }
}

impl Tls {
    /// Reads a directory. `wall_clock` is asked for the time whenever a certificate is checked, now and later.
    ///
    /// Reads three small files, and waits for the disk while it does.
    ///
    /// # Errors
    /// [`TlsError`], as [`Credentials::load`] gives it.
    pub fn open(directory: &Path, wall_clock: WallClock) -> Result<Self, TlsError> {
        let credentials = Credentials::load(directory, Arc::clone(&wall_clock))?;
        let current = Mutex::new(Arc::new(credentials));
        Ok(Self {
            shared: Arc::new(Shared { source: Source::Directory(directory.to_path_buf()), wall_clock, current }),
        })
    }

    /// Derives the credentials from cluster keys.
    ///
    /// # Errors
    /// The operating system gives no random numbers.
    pub fn of_keys(keys: ClusterKeys, wall_clock: WallClock) -> Result<Self, TlsError> {
        let current = Mutex::new(derive(&keys, &wall_clock)?);
        let source = Source::Keys { keys: Mutex::new(keys), removals: watch::Sender::default() };
        Ok(Self { shared: Arc::new(Shared { source, wall_clock, current }) })
    }

    /// Whether the credentials come from cluster keys, and so never expire.
    pub(crate) fn is_derived(&self) -> bool {
        matches!(self.shared.source, Source::Keys { .. })
    }

    pub(crate) fn has_several_keys(&self) -> bool {
        self.is_derived() && self.current().authorities().len() > 1
    }

    /// Replaces the cluster keys, and closes all connections if one is removed. Credentials from a directory stay as they are.
    pub(crate) fn use_keys(&self, new_keys: &ClusterKeys) -> Result<(), TlsError> {
        let Source::Keys { keys, removals } = &self.shared.source else { return Ok(()) };
        let mut keys = keys.lock();
        if *keys == *new_keys {
            return Ok(());
        }
        *self.lock() = derive(new_keys, &self.shared.wall_clock)?;
        if !new_keys.includes(&keys) {
            removals.send_replace(());
        }
        keys.clone_from(new_keys);
        Ok(())
    }

    /// Runs [`Tls::accept`] or [`Tls::connect`], and ties the connection to the cluster keys, if there are any.
    pub(crate) async fn establish(
        &self,
        handshake: impl Future<Output = io::Result<impl Stream>>,
    ) -> io::Result<Box<dyn Stream>> {
        let Source::Keys { removals, .. } = &self.shared.source else { return Ok(Box::new(handshake.await?)) };
        // Before the handshake reads the credentials, so that no removal is missed.
        let removals = removals.subscribe();
        Ok(Box::new(KeyedStream::new(handshake.await.map_err(derived::explain)?, removals)))
    }

    /// The credentials that the next connection will use.
    pub fn current(&self) -> Arc<Credentials> {
        Arc::clone(&self.lock())
    }

    /// Reloads the files if they have changed. Open connections are not affected.
    ///
    /// Three files cannot be replaced atomically, so a reload may see a key that does not match. Log the error, and try again
    /// later.
    ///
    /// # Errors
    /// [`TlsError`], as [`Credentials::load`] gives it. What was in use stays in use.
    pub fn reload(&self) -> Result<Reloaded, TlsError> {
        let Source::Directory(directory) = &self.shared.source else { return Ok(Reloaded::Unchanged) };
        let files = Files::read(directory)?;
        if self.current().is_of(&files) {
            return Ok(Reloaded::Unchanged);
        }
        let credentials = Credentials::of(files, directory, Arc::clone(&self.shared.wall_clock))?;
        *self.lock() = Arc::new(credentials);
        Ok(Reloaded::Changed)
    }

    /// The server's side of a handshake. It ends when the peer has shown a certificate of the cluster's CA.
    ///
    /// The caller must set a timeout. Dropping the future closes `io`.
    ///
    /// # Errors
    /// The connection broke, or the peer was refused: then the kind is [`io::ErrorKind::InvalidData`], and the text says
    /// what is wrong with its certificate.
    pub async fn accept<IO>(&self, io: IO) -> io::Result<server::TlsStream<IO>>
    where
        IO: AsyncRead + AsyncWrite + Unpin,
    {
        let acceptor = TlsAcceptor::from(Arc::clone(self.current().server()));
        let stream = acceptor.accept(io).await?;
        speaks_http2(stream.get_ref().1.alpn_protocol())?;
        Ok(stream)
    }

    /// The client's side of a handshake with the peer that was dialled as `name`: an IP address, without brackets, or a
    /// DNS name.
    ///
    /// It ends when the *server* has proved to be `name`. What the server thinks of this node's certificate is not known
    /// yet: TLS 1.3 tells a client that it is refused with the first bytes it reads, as an error of that read.
    ///
    /// The caller must set a timeout. Dropping the future closes `io`.
    ///
    /// # Errors
    /// The connection broke; `name` is neither of the two ([`io::ErrorKind::InvalidInput`]); or the peer was refused:
    /// then the kind is [`io::ErrorKind::InvalidData`], and the text says what is wrong with its certificate.
    pub async fn connect<IO>(&self, name: &str, io: IO) -> io::Result<client::TlsStream<IO>>
    where
        IO: AsyncRead + AsyncWrite + Unpin,
    {
        let name = if self.is_derived() { derived::PEER_NAME } else { name };
        let server_name = ServerName::try_from(name.to_owned()).map_err(|_| {
            io::Error::new(io::ErrorKind::InvalidInput, format!("{name:?} is neither an IP address nor a DNS name"))
        })?;
        let connector = TlsConnector::from(Arc::clone(self.current().client()));
        let stream = connector.connect(server_name, io).await?;
        speaks_http2(stream.get_ref().1.alpn_protocol())?;
        Ok(stream)
    }

    fn lock(&self) -> MutexGuard<'_, Arc<Credentials>> {
        self.shared.current.lock()
    }
}

fn derive(keys: &ClusterKeys, wall_clock: &WallClock) -> Result<Arc<Credentials>, TlsError> {
    let place = Path::new("memory");
    let failed = |error: rcgen::Error| TlsError::Unfit {
        path: place.to_path_buf(),
        source: rustls::Error::General(error.to_string()),
    };
    Credentials::of(derived::files(keys).map_err(failed)?, place, Arc::clone(wall_clock)).map(Arc::new)
}

/// TLS refuses a peer that offers other protocols only; one that offers none at all gets through to here.
fn speaks_http2(agreed: Option<&[u8]>) -> io::Result<()> {
    if agreed == Some(ALPN) {
        return Ok(());
    }
    Err(io::Error::new(io::ErrorKind::InvalidData, "the peer does not offer HTTP/2: no plimsoll node"))
}
