//! A server with one bucket, over a folder, that speaks as S3 does. Like some others it does not delete many objects at once.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::thread;

use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use s3s::auth::SimpleAuth;
use s3s::service::{S3Service, S3ServiceBuilder};
use s3s::{Body, HttpError};
use s3s_fs::FileSystem;
use tokio::runtime::Builder;
use tokio::sync::oneshot;

/// The name of the bucket.
const BUCKET: &str = "artifacts";

/// What nodes note there for themselves.
const NOTES: [&str; 2] = ["ledger", "removed-up-to"];

/// The key that the server knows, as the setting `bucket_key` has it.
pub const KEY: &str = "tests:known-to-all";

/// Gives the status and the text of an error for a request that the server is to refuse.
type Rule = Box<dyn Fn(&Request<Incoming>) -> Option<(u16, &'static str)> + Send>;

async fn answer(
    service: S3Service,
    rule: Arc<Mutex<Rule>>,
    request: Request<Incoming>,
) -> Result<Response<Body>, HttpError> {
    let refusal = rule.lock().expect("no rule panics")(&request);
    if let Some((status, code)) = refusal {
        // A client that is still sending would see a reset, and not the answer.
        let _ = Body::from(request.into_body()).store_all_limited(usize::MAX).await;
        let body = Body::from(format!("<Error><Code>{code}</Code></Error>"));
        return Ok(Response::builder().status(status).body(body).expect("the status is valid"));
    }
    if request.method() == Method::POST && request.uri().query() == Some("delete") {
        let answer = Response::builder().status(StatusCode::NOT_IMPLEMENTED).body(Body::empty());
        return Ok(answer.expect("it has no headers"));
    }
    service.call(request.map(Body::from)).await
}

/// See the module. It stops when this is dropped.
pub struct Bucket {
    rule: Arc<Mutex<Rule>>,
    folder: PathBuf,
    address: SocketAddr,
    _stop: oneshot::Sender<()>,
}

impl Bucket {
    /// Starts a server. What is in the folder from an earlier one is there again.
    ///
    /// # Panics
    /// It cannot be started.
    #[must_use]
    pub fn start(folder: &Path) -> Self {
        Self::start_at(folder, SocketAddr::from(([127, 0, 0, 1], 0)))
    }

    /// The same at an address.
    ///
    /// # Panics
    /// It cannot be started.
    #[must_use]
    pub fn start_at(folder: &Path, address: SocketAddr) -> Self {
        fs::create_dir_all(folder.join(BUCKET)).expect("the folder can be made");
        let mut service = S3ServiceBuilder::new(FileSystem::new(folder).expect("the folder is there"));
        let (id, secret) = KEY.split_once(':').expect("it has both");
        service.set_auth(SimpleAuth::from_single(id, secret));
        let service = service.build();
        let listener = TcpListener::bind(address).expect("the port is free");
        listener.set_nonblocking(true).expect("a socket can be asked not to block");
        let address = listener.local_addr().expect("it has an address");
        let (stop, mut stopped) = oneshot::channel::<()>();
        let rule: Arc<Mutex<Rule>> = Arc::new(Mutex::new(Box::new(|_| None)));
        let served_rule = Arc::clone(&rule);
        thread::spawn(move || {
            let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime can be made");
            runtime.block_on(async move {
                let listener = tokio::net::TcpListener::from_std(listener).expect("it does not block");
                loop {
                    tokio::select! {
                        biased;
                        _ = &mut stopped => return,
                        Ok((stream, _)) = listener.accept() => {
                            let (service, rule) = (service.clone(), Arc::clone(&served_rule));
                            let answer = service_fn(move |request| answer(service.clone(), Arc::clone(&rule), request));
                            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), answer));
                        }
                    }
                }
            });
        });
        Self { rule, folder: folder.join(BUCKET), address, _stop: stop }
    }

    /// From now on, refuses the requests for which `rule` gives a status and the code of an error.
    ///
    /// # Panics
    /// If an earlier rule has panicked.
    pub fn refuse(&self, rule: impl Fn(&Request<Incoming>) -> Option<(u16, &'static str)> + Send + 'static) {
        *self.rule.lock().expect("no rule panics") = Box::new(rule);
    }

    /// Where it listens.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address of a folder in the bucket, as the setting `bucket` has it.
    #[must_use]
    pub fn url(&self, folder: &str) -> String {
        format!("http://{}/{BUCKET}/{folder}", self.address)
    }

    /// Whether a cluster has taken the folder for its own.
    #[must_use]
    pub fn is_taken(&self, folder: &str) -> bool {
        self.folder.join(folder).join("ledger").exists()
    }

    /// The length of each file of a package that is there, of all folders.
    ///
    /// # Panics
    /// The folder cannot be read.
    #[must_use]
    pub fn lengths(&self) -> Vec<u64> {
        fn files(folder: &Path, lengths: &mut Vec<u64>) {
            for entry in fs::read_dir(folder).expect("the folder can be read").flatten() {
                let Ok(found) = entry.metadata() else { continue };
                let is_note = NOTES.iter().any(|note| entry.file_name() == *note);
                match found.is_dir() {
                    true => files(&entry.path(), lengths),
                    false if is_note => {}
                    false => lengths.push(found.len()),
                }
            }
        }
        let mut lengths = Vec::new();
        files(&self.folder, &mut lengths);
        lengths.sort_unstable();
        lengths
    }
}
