//! TLS to a server whose certificate the system's authorities have signed, through a forward proxy if there is one.

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig, InvalidMessage, RootCertStore};
use rustls_native_certs::CertificateResult;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
pub use tokio_rustls::client::TlsStream;

use crate::proxy::Proxies;

/// The algorithms of every TLS connection, to members and clients too.
#[expect(deprecated, reason = "ring has no post-quantum key exchange, but the alternative is a large C library")]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Trusts the system's root certificates, or those that `SSL_CERT_FILE` and `SSL_CERT_DIR` name. Cheap to clone.
#[derive(Clone)]
pub struct Https {
    tls: TlsConnector,
    proxies: Arc<Proxies>,
}

impl fmt::Debug for Https {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Https").finish_non_exhaustive()
    }
}

impl Https {
    /// With the authorities of this machine, and the proxy of `HTTPS_PROXY` and `NO_PROXY`.
    ///
    /// # Errors
    /// The reason, if there is no root certificate.
    pub fn of_the_system() -> Result<Self, String> {
        Self::of_found(rustls_native_certs::load_native_certs())
    }

    /// Like [`Https::of_the_system`], but trusts only the authorities in a PEM file.
    ///
    /// # Errors
    /// The reason, if the file has no certificate.
    pub fn of_the_file(path: &Path) -> Result<Self, String> {
        Self::of_found(rustls_native_certs::load_certs_from_paths(Some(path), None))
    }

    fn of_found(found: CertificateResult) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(found.certs);
        match found.errors.first() {
            _ if !roots.is_empty() => Ok(Self::believing(roots)),
            Some(error) => Err(error.to_string()),
            None => Err("there are none".to_owned()),
        }
    }

    fn believing(roots: RootCertStore) -> Self {
        let provider = crypto_provider();
        let versions = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let mut config = versions
            .expect("the provider has all of the default versions")
            .with_root_certificates(roots)
            .with_no_client_auth();
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Self { tls: TlsConnector::from(Arc::new(config)), proxies: Arc::new(Proxies::of_the_environment()) }
    }

    /// Connects to a server, and speaks TLS. `dial` opens a connection to the server or its proxy, whose host has no brackets.
    ///
    /// # Errors
    /// That of `dial`, of the proxy, or of [`Https::over`].
    pub async fn connect<Stream, Dialing>(
        &self,
        (host, port): (&str, u16),
        dial: impl FnOnce(&str, u16) -> Dialing,
    ) -> io::Result<TlsStream<Stream>>
    where
        Stream: AsyncRead + AsyncWrite + Unpin,
        Dialing: Future<Output = io::Result<Stream>>,
    {
        let host = host.trim_matches(['[', ']']);
        let Some(proxy) = self.proxies.of(host)? else { return self.over(host, dial(host, port).await?).await };
        let blame = |error| proxy.blame(&error);
        let (proxy_host, proxy_port) = proxy.server().map_err(blame)?;
        let mut stream = dial(proxy_host, proxy_port).await.map_err(blame)?;
        proxy.tunnel(&mut stream, (host, port)).await.map_err(blame)?;
        self.over(host, stream).await
    }

    /// Speaks TLS over a connection.
    ///
    /// # Errors
    /// It broke, or the other side does not prove to be `host`, which may be an IPv6 address in brackets.
    pub async fn over<Stream>(&self, host: &str, stream: Stream) -> io::Result<TlsStream<Stream>>
    where
        Stream: AsyncRead + AsyncWrite + Unpin,
    {
        let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        self.tls.connect(name, stream).await.map_err(explained)
    }
}

/// A disagreement about TLS that lasts until the settings of the client or of the server change. The server has read no request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mismatch {
    /// The server answered plain text with a TLS alert.
    ServerUsesTls,
    /// The server answered the handshake with plain text.
    ServerIsPlain,
    /// No trusted authority has signed the certificate.
    UnknownAuthority,
    /// The certificate is for other hosts.
    WrongName,
}

impl Mismatch {
    /// The mismatch that caused an error, if one did.
    #[must_use]
    pub fn of(error: &io::Error) -> Option<Self> {
        let inner = error.get_ref()?;
        match inner.downcast_ref::<rustls::Error>() {
            Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => Some(Self::ServerIsPlain),
            Some(rustls::Error::InvalidCertificate(fault)) => match fault {
                // The signature is bad if a trusted authority has the same name as the unknown one.
                CertificateError::UnknownIssuer | CertificateError::BadSignature => Some(Self::UnknownAuthority),
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                    Some(Self::WrongName)
                }
                _ => None,
            },
            _ => inner.downcast_ref::<Self>().copied(),
        }
    }

    /// What the user can do, as a sentence.
    #[must_use]
    pub const fn advice(self) -> &'static str {
        match self {
            Self::ServerUsesTls => "Use https:// instead of http://.",
            Self::ServerIsPlain => "Check the port, or use http:// instead of https://.",
            Self::UnknownAuthority => {
                "Set SSL_CERT_FILE to a file with the certificates of the authorities that you trust."
            }
            Self::WrongName => "Use a host name that is in the server's certificate.",
        }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::ServerUsesTls => "the server uses TLS",
            Self::ServerIsPlain => "the server does not use TLS",
            Self::UnknownAuthority => "no trusted authority has signed the server's certificate",
            Self::WrongName => "the server's certificate is for another host",
        })
    }
}

impl std::error::Error for Mismatch {}

/// `openssl req -x509` makes the certificate of an authority. Other clients accept it from a server, and rustls has no words for it.
fn explained(error: io::Error) -> io::Error {
    let of_tls = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    let Some(rustls::Error::InvalidCertificate(CertificateError::Other(other))) = of_tls else { return error };
    if other.0.downcast_ref::<webpki::Error>() != Some(&webpki::Error::CaUsedAsEndEntity) {
        return error;
    }
    let cause = "the server's certificate is that of an authority (CA:TRUE), as self-signed certificates often are: make it \
                 again with `-addext basicConstraints=critical,CA:FALSE`, or let an authority sign it";
    io::Error::new(error.kind(), cause)
}

#[cfg(test)]
mod tests {
    use rustls::OtherError;

    use super::*;

    #[test]
    fn a_server_with_the_certificate_of_an_authority_is_explained_and_other_errors_stay() {
        let of_certificate = |error| {
            let error = CertificateError::Other(OtherError(Arc::new(error)));
            explained(io::Error::other(rustls::Error::InvalidCertificate(error))).to_string()
        };
        assert!(of_certificate(webpki::Error::CaUsedAsEndEntity).contains("CA:FALSE"));
        assert!(of_certificate(webpki::Error::MalformedExtensions).contains("MalformedExtensions"));
    }
}
