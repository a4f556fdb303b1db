//! The settings and the HTTP client of an S3-compatible bucket, which stores the files of packages for all members.

use std::error::Error as _;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::BoxFuture;
use futures_util::stream;
use http::Uri;
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Incoming;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::client::legacy::{self, Client};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::client::{
    ClientOptions, HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse,
    HttpResponseBody, HttpService,
};
use object_store::path::Path;
use object_store::{BackoffConfig, ObjectStore, RetryConfig};
use plimsoll_cluster::net::{Connector, Stream, Tcp};
use plimsoll_dial::https::Https;
use plimsoll_server::http::remote_server::{connect, plain_address};
use plimsoll_server::http::secret::Secret;
use plimsoll_server::settings::BrokenRule;
use tokio::time::error::Elapsed;
use tokio::time::timeout;

/// How long a connection may take, and an answer once a request is on its way.
const CONNECTING_TIME_MAX: Duration = Duration::from_secs(10);
const ANSWER_TIME_MAX: Duration = Duration::from_secs(60);

/// How long an answer may pause.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// How long a connection is kept for the next request: middleboxes drop idle ones.
const IDLE_MAX: Duration = Duration::from_secs(20);

/// The most characters of a secret with its session token: AWS has no bound for these, and gives some 1,000.
const SECRET_LENGTH_MAX: usize = 16 << 10;

/// The least length of a session token. Secrets are shorter: those of AWS have 40 characters.
const TOKEN_LENGTH_MIN: usize = 100;

/// For how long a request is tried again.
const RETRIED_FOR: Duration = Duration::from_secs(90);

/// How often a node retries: it has other copies, and a client that waits. A backup has neither, and retries for the whole time.
const NODE_RETRIES_MAX: usize = 3;
const BACKUP_RETRIES_MAX: usize = 1_000;

/// Connections that are kept for the next request.
const KEPT_MAX: usize = 32;

/// Where the shared storage is, and what is needed there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketOptions {
    /// The server, the bucket, and the folder in it.
    pub address: Option<BucketAddress>,
    /// What requests are signed for.
    pub region: String,
    /// The id of an access key, and its secret; for a temporary key, a colon and its session token follow.
    pub key: Option<(String, Secret)>,
    /// The size of each node's cache of the bucket.
    pub held_bytes_max: u64,
}

impl Default for BucketOptions {
    fn default() -> Self {
        Self { address: None, region: "us-east-1".to_owned(), key: None, held_bytes_max: 10 << 30 }
    }
}

/// A bucket of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketAddress {
    server: String,
    bucket: String,
    folder: Path,
}

impl BucketAddress {
    /// Reads an address: a server, the name of a bucket, and folders in it.
    ///
    /// # Errors
    /// The rule that it breaks.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        const FORM: &str = "must be the address of a bucket, and a folder in it, as https://s3.eu-central-1.amazonaws.com/artifacts/team";
        let uri = plain_address(text).ok_or(FORM)?;
        let (Some(scheme), Some(authority)) = (uri.scheme_str(), uri.authority()) else { return Err(FORM) };
        let path = uri.path().trim_matches('/');
        let (bucket, folder) = path.split_once('/').unwrap_or((path, ""));
        if bucket.is_empty() {
            return Err(FORM);
        }
        let folder = Path::parse(folder).map_err(|_| FORM)?;
        Ok(Self { server: format!("{scheme}://{authority}"), bucket: bucket.to_owned(), folder })
    }
}

impl BucketOptions {
    pub(crate) fn set_address(&mut self, text: &str) -> Result<(), BrokenRule> {
        self.address = if text.is_empty() { None } else { Some(BucketAddress::parse(text)?) };
        Ok(())
    }

    pub(crate) fn set_region(&mut self, text: &str) -> Result<(), BrokenRule> {
        let is_name = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        if text.is_empty() || !is_name(text) {
            return Err("must be the name of a region, as eu-central-1".into());
        }
        text.clone_into(&mut self.region);
        Ok(())
    }

    /// Takes a key: its id, a colon, and its secret; for a temporary key also a colon and its session token.
    pub(crate) fn set_key(&mut self, text: &str) -> Result<(), BrokenRule> {
        let is_id = |id: &str| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_graphic());
        let key = text.split_once(':').filter(|(id, _)| is_id(id));
        let key = key.and_then(|(id, secret)| Some((id.to_owned(), Secret::parse_up_to(SECRET_LENGTH_MAX, secret)?)));
        self.key = Some(key.ok_or("must be <access key id>:<secret access key>, or <access key id>:<secret access key>:<session token>, of printable ASCII characters")?);
        Ok(())
    }

    /// The folder that is the cluster's.
    #[must_use]
    pub fn folder(&self) -> Path {
        self.address.as_ref().map_or_else(Path::default, |address| address.folder.clone())
    }

    /// The storage, if there is one.
    ///
    /// # Errors
    /// What is wrong with it, or with the authorities of this machine.
    pub fn open(&self, connector: Arc<dyn Connector>) -> Result<Option<Arc<dyn ObjectStore>>, String> {
        self.open_with(connector, NODE_RETRIES_MAX, None)
    }

    fn open_with(
        &self,
        connector: Arc<dyn Connector>,
        max_retries: usize,
        checksum: Option<Checksum>,
    ) -> Result<Option<Arc<dyn ObjectStore>>, String> {
        let (Some(address), Some((id, secret))) = (&self.address, &self.key) else { return Ok(None) };
        let is_https = address.server.starts_with("https:");
        let https = is_https.then(Https::of_the_system).transpose()?;
        let retry = RetryConfig { backoff: BackoffConfig::default(), max_retries, retry_timeout: RETRIED_FOR };
        let (secret, token) = secret_and_token(secret.reveal());
        let mut storage = AmazonS3Builder::new()
            .with_endpoint(&address.server)
            .with_bucket_name(&address.bucket)
            .with_region(&self.region)
            .with_access_key_id(id)
            .with_secret_access_key(secret)
            .with_allow_http(!is_https)
            .with_retry(retry)
            // Not all servers know requests that delete many objects, and one goes at a time here.
            .with_disable_bulk_delete(true)
            .with_http_connector(ConnectionPool::new(BucketDialer { connector, https }));
        if let Some(token) = token {
            storage = storage.with_token(token);
        }
        if let Some(checksum) = checksum {
            storage = storage.with_checksum_algorithm(checksum);
        }
        Ok(Some(Arc::new(storage.build().map_err(|error| error.to_string())?)))
    }
}

/// Opens a bucket for a program on this machine. The arguments are those of the settings `bucket`, `bucket_region` and `bucket_key`. Returns
/// the storage, and the folder in it.
///
/// # Errors
/// What is wrong with an argument, or with the authorities of this machine.
pub fn open_bucket(address: &str, region: &str, key: &str) -> Result<(Arc<dyn ObjectStore>, Path), String> {
    open_for_backups(address, region, key, None)
}

/// Like [`open_bucket`], with a SHA-256 checksum in each upload, as a bucket with Object Lock requires.
///
/// # Errors
/// Like [`open_bucket`].
pub fn open_bucket_with_checksums(
    address: &str,
    region: &str,
    key: &str,
) -> Result<(Arc<dyn ObjectStore>, Path), String> {
    open_for_backups(address, region, key, Some(Checksum::SHA256))
}

fn open_for_backups(
    address: &str,
    region: &str,
    key: &str,
    checksum: Option<Checksum>,
) -> Result<(Arc<dyn ObjectStore>, Path), String> {
    let mut options = BucketOptions::default();
    options.set_address(address).map_err(|rule| format!("the address {rule}"))?;
    options.set_region(region).map_err(|rule| format!("the region {rule}"))?;
    options.set_key(key).map_err(|rule| format!("the key {rule}"))?;
    Ok((
        options.open_with(Arc::new(Tcp), BACKUP_RETRIES_MAX, checksum)?.ok_or("the address is empty")?,
        options.folder(),
    ))
}

/// The secret of a key, and the session token after it. A secret may have colons, too.
fn secret_and_token(text: &str) -> (&str, Option<&str>) {
    match text.rsplit_once(':') {
        Some((secret, token)) if !secret.is_empty() && token.len() >= TOKEN_LENGTH_MIN => (secret, Some(token)),
        _ => (text, None),
    }
}

/// Opens the connections to the server of a bucket.
#[derive(Clone)]
struct BucketDialer {
    connector: Arc<dyn Connector>,
    https: Option<Https>,
}

/// The pool asks for a trait that only a type of this crate can be given.
trait PooledStream: Stream {}

impl PooledStream for Box<dyn Stream> {}

impl Connection for Box<dyn PooledStream> {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl tower::Service<Uri> for BucketDialer {
    type Response = TokioIo<Box<dyn PooledStream>>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let Self { connector, https } = self.clone();
        Box::pin(async move {
            let host = uri.host().ok_or(io::ErrorKind::InvalidInput)?;
            let port = uri.port_u16().unwrap_or(if https.is_some() { 443 } else { 80 });
            let stream = timeout(CONNECTING_TIME_MAX, connect(&*connector, https.as_ref(), (host, port))).await??;
            let stream: Box<dyn PooledStream> = Box::new(stream);
            Ok(TokioIo::new(stream))
        })
    }
}

/// Makes requests, over connections that are kept.
#[derive(Debug, Clone)]
struct ConnectionPool(Client<BucketDialer, HttpRequestBody>);

impl ConnectionPool {
    fn new(dialer: BucketDialer) -> Self {
        let mut pool = Client::builder(TokioExecutor::new());
        pool.pool_timer(TokioTimer::new()).pool_idle_timeout(IDLE_MAX).pool_max_idle_per_host(KEPT_MAX);
        Self(pool.build(dialer))
    }
}

fn timed_out(_: Elapsed) -> HttpError {
    HttpError::new(HttpErrorKind::Timeout, io::Error::from(io::ErrorKind::TimedOut))
}

/// `object_store` retries both kinds: a server may close a kept connection at any time.
#[expect(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
fn unanswered(error: legacy::Error) -> HttpError {
    let kind = if error.is_connect() { HttpErrorKind::Connect } else { HttpErrorKind::Request };
    // The error itself says only "client error".
    let cause = error.source().map_or_else(|| error.to_string(), ToString::to_string);
    HttpError::new(kind, io::Error::other(cause))
}

fn broken(error: hyper::Error) -> HttpError {
    HttpError::new(HttpErrorKind::Request, error)
}

/// The body of an answer, which ends with an error if it pauses for too long.
fn with_pause_limit(body: Incoming) -> HttpResponseBody {
    let frames = stream::try_unfold(body, |mut body| async {
        let frame = timeout(PAUSE_MAX, body.frame()).await.map_err(timed_out)?;
        Ok::<_, HttpError>(frame.transpose().map_err(broken)?.map(|frame| (frame, body)))
    });
    HttpResponseBody::new(StreamBody::new(frames))
}

#[async_trait]
impl HttpService for ConnectionPool {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let answer = timeout(ANSWER_TIME_MAX, self.0.request(request)).await.map_err(timed_out)?;
        Ok(answer.map_err(unanswered)?.map(with_pause_limit))
    }
}

impl HttpConnector for ConnectionPool {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_a_server_a_bucket_and_maybe_a_folder() {
        let address = BucketAddress::parse("https://s3.example:9000/artifacts/team/a/").unwrap();
        assert_eq!((address.server.as_str(), address.bucket.as_str()), ("https://s3.example:9000", "artifacts"));
        assert_eq!(address.folder.as_ref(), "team/a");
        assert_eq!(BucketAddress::parse("http://10.0.0.1/artifacts").unwrap().folder.as_ref(), "");
        let wrong =
            ["", "artifacts", "s3://artifacts", "https://s3.example", "https://s3.example/", "https://me@s3.example/a"];
        for wrong in wrong.into_iter().chain(["https://s3.example/a?b=c", "https://s3.example/a/../b"]) {
            assert!(BucketAddress::parse(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn a_key_does_not_show_its_secret() {
        let mut options = BucketOptions::default();
        options.set_key("AKIA:a+b/c:d=").unwrap();
        let (id, secret) = options.key.clone().unwrap();
        assert_eq!((id.as_str(), secret.reveal()), ("AKIA", "a+b/c:d="));
        assert!(!format!("{options:?}").contains("a+b"));
        for wrong in ["", "AKIA", "AKIA:", ":secret", "A KIA:secret"] {
            assert!(BucketOptions::default().set_key(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn a_temporary_key_has_a_session_token() {
        let token = "IQoJb3JpZ2luX2VjE/+=".repeat(20);
        assert_eq!(secret_and_token(&format!("a+b/c=:{token}")), ("a+b/c=", Some(&*token)));
        for secret in ["a+b/c=", "a+b/c:d=", "a:"] {
            assert_eq!(secret_and_token(secret), (secret, None));
        }
    }
}
