//! Checks the URLs of external servers, and connects to them.

mod connection;
mod url;

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use http::Uri;
use plimsoll_cluster::net::{Connector, Stream};
use plimsoll_dial::https::Https;

pub use connection::{Answer, Connection, Keep, Unanswered};
pub use url::Url;

/// The time for the name lookup and the handshakes.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(30);

/// Opens HTTP connections. Cheap to clone.
#[derive(Clone)]
pub struct Dialer {
    connector: Arc<dyn Connector>,
    /// The certificate authorities of the system, read at the first `https` URL.
    https: Arc<OnceLock<Result<Https, String>>>,
}

impl Dialer {
    pub fn new(connector: Arc<dyn Connector>) -> Self {
        Self { connector, https: Arc::default() }
    }

    /// A dialer that trusts these authorities in place of those of the system.
    pub(crate) fn trusting(&self, https: Https) -> Self {
        Self { connector: Arc::clone(&self.connector), https: Arc::new(OnceLock::from(Ok(https))) }
    }

    /// Connects to the server of a URL.
    pub async fn open(&self, url: &Url) -> Result<Connection, Unanswered> {
        let https = url.is_https().then(|| self.https.get_or_init(Https::of_the_system).as_ref()).transpose();
        let https = https
            .map_err(|error| io::Error::other(format!("the system has no usable certificate authorities: {error}")))?;
        let connecting = plimsoll_dial::within(CONNECT_TIME_MAX, connect(&*self.connector, https, url.server()));
        Connection::over(connecting.await.map_err(io::Error::from)??).await
    }
}

/// An address of HTTP or HTTPS that has a host, and neither user, query nor fragment.
pub fn plain_address(text: &str) -> Option<Uri> {
    Url::parse(text).ok().map(|url| url.0).filter(|uri| uri.query().is_none())
}

/// Connects to a port of a server, with TLS where there is `https`.
pub async fn connect(
    connector: &dyn Connector,
    https: Option<&Https>,
    (host, port): (&str, u16),
) -> io::Result<Box<dyn Stream>> {
    let dial = |host: &str, port| {
        let address = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        async move { connector.connect(&address).await }
    };
    match https {
        Some(https) => Ok(Box::new(https.connect((host, port), dial).await?)),
        None => dial(host.trim_matches(['[', ']']), port).await,
    }
}
