//! TLS for clients, by a certificate that is renewed while the node runs.
//!
//! There are two PEM files: the certificate chain, and its key. A connection is accepted at once, and its handshake runs on first use, so
//! that a slow client does not delay others.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use parking_lot::{Mutex, MutexGuard};
use plimsoll_cluster::net::tls::{Certificate, Severity, warning_of};
use plimsoll_cluster::net::{Connecting, Listener, Stream};
use plimsoll_domain::timestamp::UnixNanos;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};

/// A certificate for clients cannot be used.
#[derive(Debug, Error)]
#[error("{} {what}", path.display())]
pub struct HttpsError {
    /// The file.
    pub path: PathBuf,
    /// What is wrong with it.
    pub what: String,
}

/// The certificate in use, and the files to reload it from.
pub struct Https {
    certificate: PathBuf,
    key: PathBuf,
    current: Mutex<Current>,
}

struct Current {
    files: [Vec<u8>; 2],
    http1: TlsAcceptor,
    http2: TlsAcceptor,
    /// The server's own certificate. Clients may ignore the rest of the chain, so its dates do not count.
    leaf: Option<Certificate>,
    /// The last warning about its expiry.
    warned: Option<Severity>,
}

impl std::fmt::Debug for Https {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Https").field("certificate", &self.certificate).finish_non_exhaustive()
    }
}

impl Https {
    /// Reads a certificate and its key, both in PEM.
    pub fn open(certificate: PathBuf, key: PathBuf) -> Result<Self, HttpsError> {
        let current = Mutex::new(Current::read(&certificate, &key)?);
        Ok(Self { certificate, key, current })
    }

    /// Takes up the files if they have changed. Connections that stand are not touched.
    #[doc(hidden)]
    pub fn try_reload(&self) -> Result<(), HttpsError> {
        let renewed = Current::read(&self.certificate, &self.key)?;
        let mut current = self.lock();
        if renewed.files != current.files {
            *current = renewed;
            tracing::info!("the renewed certificate for clients is in use");
        }
        Ok(())
    }

    /// Logs a warning each time the expiry has become more urgent.
    #[doc(hidden)]
    pub fn warn_of_expiry(&self, now: UnixNanos) {
        let mut current = self.lock();
        let Some(days_left) = current.leaf.as_ref().map(|leaf| leaf.days_left(now)) else { return };
        if let Some(severity) = warning_of(days_left)
            && current.warned.replace(severity) != Some(severity)
        {
            let file = self.certificate.display();
            tracing::warn!(%file, days_left, severity = severity.name(), "a certificate expires soon, or has expired");
        }
    }

    pub(crate) fn expires_at(&self) -> Option<UnixNanos> {
        self.lock().leaf.as_ref().map(|leaf| leaf.not_after)
    }

    fn lock(&self) -> MutexGuard<'_, Current> {
        self.current.lock()
    }
}

impl Current {
    fn read(certificate: &PathBuf, key: &PathBuf) -> Result<Self, HttpsError> {
        let broken = |path: &PathBuf, what: String| HttpsError { path: path.clone(), what };
        let text = |path: &PathBuf| fs::read(path).map_err(|error| broken(path, format!("cannot be read: {error}")));
        let files = [text(certificate)?, text(key)?];
        let chain = CertificateDer::pem_slice_iter(&files[0]).collect::<Result<Vec<_>, _>>();
        let chain = chain.ok().filter(|chain| !chain.is_empty());
        let chain = chain.ok_or_else(|| broken(certificate, "holds no certificate in PEM".to_owned()))?;
        let leaf = Certificate::parse(&chain[0]);
        let private = PrivateKeyDer::from_pem_slice(&files[1])
            .map_err(|_| broken(key, "holds no private key in PEM that is not encrypted".to_owned()))?;
        let provider = plimsoll_dial::https::crypto_provider();
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .and_then(|versions| versions.with_no_client_auth().with_single_cert(chain, private));
        let config = config.map_err(|error| broken(certificate, format!("cannot be used with its key: {error}")))?;
        let acceptor = |protocol: &[u8]| {
            let mut config = config.clone();
            config.alpn_protocols = vec![protocol.to_vec()];
            TlsAcceptor::from(Arc::new(config))
        };
        Ok(Self { files, http1: acceptor(b"http/1.1"), http2: acceptor(b"h2"), leaf, warned: None })
    }
}

/// A listener that terminates TLS.
pub struct HttpsListener {
    pub listener: Box<dyn Listener>,
    pub https: Arc<Https>,
    pub protocol: Protocol,
}

/// The protocol that a listener offers by ALPN.
#[derive(Clone, Copy)]
pub enum Protocol {
    Http1,
    Http2,
}

impl Listener for HttpsListener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    fn accept(&mut self) -> Connecting<'_> {
        Box::pin(async {
            let stream = self.listener.accept().await?;
            let acceptor = match self.protocol {
                Protocol::Http1 => self.https.lock().http1.clone(),
                Protocol::Http2 => self.https.lock().http2.clone(),
            };
            Ok(Box::new(Secured::Shaking(Box::new(acceptor.accept(stream)))) as Box<dyn Stream>)
        })
    }
}

/// The decrypted stream.
type Plain = TlsStream<Box<dyn Stream>>;

/// A connection whose handshake is made when it is first used.
enum Secured {
    Shaking(Box<Accept<Box<dyn Stream>>>),
    Ready(Box<Plain>),
    /// The client speaks no TLS, or does not believe this node.
    Failed,
}

impl Secured {
    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<io::Result<Pin<&mut Plain>>> {
        if let Self::Shaking(handshake) = self {
            let made = ready!(Pin::new(handshake).poll(context));
            *self = Self::Failed;
            *self = Self::Ready(Box::new(made?));
        }
        match self {
            Self::Ready(stream) => Poll::Ready(Ok(Pin::new(stream))),
            _ => Poll::Ready(Err(io::ErrorKind::BrokenPipe.into())),
        }
    }
}

impl AsyncRead for Secured {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_ready(context))?.poll_read(context, buffer)
    }
}

impl AsyncWrite for Secured {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_ready(context))?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_ready(context))?.poll_write_vectored(context, slices)
    }

    /// Otherwise the HTTP library copies each response into a buffer of the connection, which no budget counts and which never shrinks.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_ready(context))?.poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // Do not wait for an unfinished handshake.
        if matches!(*self, Self::Shaking(_)) {
            *self = Self::Failed;
            return Poll::Ready(Ok(()));
        }
        ready!(self.poll_ready(context))?.poll_shutdown(context)
    }
}
