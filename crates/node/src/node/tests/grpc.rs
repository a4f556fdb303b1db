//! Tests of the gRPC API, with a whole node in memory, the fake runner and a paused clock.

mod connections;
mod ingest;
mod metrics;
mod projects;
mod reads;
/// The generated code again, because it has the client only in the build of a test.
#[expect(
    unreachable_pub,
    unused_qualifications,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    clippy::pedantic,
    reason = "it is generated"
)]
mod proto {
    include!("../../../../ledger/server/proto/stovepipe.rs");
}

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_server::validation::options::RunnerOptions;
use plimsoll_ledger_server::validation::{FakeRunner, QueueSetup};
use plimsoll_scm::FakeRepository;
use plimsoll_server::fixture::Handed;
use plimsoll_storage::options::WallClock;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tonic::body::Body;
use tonic::{Code, Status};
use tower::util::BoxCloneService;

use self::proto::stovepipe_client::StovepipeClient;
use self::proto::*;
use crate::config::{Config, Sources};
use crate::node::{Node, RunningNode};
use crate::platform::fixture::in_memory;
use crate::platform::{Platform, Writing};

/// An hour after the first commit of a fake repository.
const START_S: u64 = 1_700_003_600;

const QUEUE: &str = "m/main";
const MAIN: &str = "refs/heads/main";

const FAILS: &str = "buildrunner-fake=build-fail";
const HANGS: &str = "buildrunner-fake=build-hang";
const NEVER_STARTS: &str = "buildrunner-fake=trigger-error";

const CONFIG: &str = r#"
tokens = "acme:all:read+write+admin,acme:reader:read,acme:writer:write,acme:page:projections:read+projections:write,other:other"
validation.queues = [
    { tenant = "acme", name = "m/main", git = "fake", runner = "fake", poll_s = 0 },
    { tenant = "acme", name = "open", git = "fake", runner = "fake", poll_s = 0, open_ingest = true },
    { tenant = "acme", name = "reported", git = "fake", runner = "external", poll_s = 0 },
    { tenant = "acme", name = "worked", git = "fake", poll_s = 0 },
    { tenant = "acme", name = "promoted", git = "fake", runner = "fake", poll_s = 0, promote = "refs/heads/green" },
    { tenant = "acme", name = 'a"b\c', git = "fake", branch = "polled", poll_s = 1 },
    { tenant = "other", name = "m/main", git = "fake", runner = "fake", poll_s = 0 },
    { tenant = "other", name = "theirs", git = "fake", runner = "fake", poll_s = 0 },
]
"#;

type Channel = BoxCloneService<http::Request<Body>, http::Response<Incoming>, hyper::Error>;

struct Fixture {
    node: RunningNode,
    repository: Arc<FakeRepository>,
    http: mpsc::Sender<DuplexStream>,
    grpc: mpsc::Sender<DuplexStream>,
}

impl Fixture {
    async fn start() -> Self {
        Self::start_with(&[]).await
    }

    async fn start_with(flags: &[(&'static str, &str)]) -> Self {
        let flags = flags.iter().map(|(key, value)| (*key, (*value).to_owned())).collect();
        let file = Some(("plimsoll.toml".into(), CONFIG.to_owned()));
        let config = Config::load(&Sources { file, flags, variables: Vec::new() }).unwrap();
        let (started, repository) = (Instant::now(), Arc::new(FakeRepository::default()));
        let clock: WallClock = Arc::new(move || UnixNanos::new(START_S * 1_000_000_000).after(started.elapsed()));
        let ((http, http_listener), (grpc, grpc_listener)) = (Handed::new(), Handed::new());
        let mut options = config.node_options();
        for queue in &config.queues {
            let runner =
                (queue.runner == RunnerOptions::Fake).then(|| Arc::new(FakeRunner::new(Arc::clone(&clock))) as _);
            options.products.queues.push(QueueSetup::new(queue.settings.clone(), Arc::clone(&repository) as _, runner));
        }
        let platform = Platform {
            writing: Writing::Tasks(Arc::new(|| async {}.boxed())),
            grpc_listener: Some(Box::new(grpc_listener)),
            ..in_memory(http_listener, clock)
        };
        Self { node: Node::start(options, platform).await.unwrap(), repository, http, grpc }
    }

    /// A new connection, whose calls have a token unless it is empty.
    async fn channel(&self, token: &'static str) -> Channel {
        let stream = TokioIo::new(connect(&self.grpc).await);
        let (mut sender, connection) = http2::handshake(TokioExecutor::new(), stream).await.unwrap();
        tokio::spawn(connection);
        Channel::new(tower::service_fn(move |mut request: http::Request<Body>| {
            *request.uri_mut() = format!("http://node{}", request.uri().path()).parse().unwrap();
            if !token.is_empty() {
                request.headers_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
            }
            sender.send_request(request).boxed()
        }))
    }

    async fn client(&self, token: &'static str) -> StovepipeClient<Channel> {
        StovepipeClient::new(self.channel(token).await)
    }

    async fn ingest(&self, token: &'static str, call: IngestRequest) -> Result<String, Code> {
        outcome(self.client(token).await.ingest(call).await).map(|response| response.id)
    }

    /// Commits and ingests. Each request is accepted in another millisecond.
    async fn push(&self, title: &str) -> CommitId {
        sleep(Duration::from_millis(2)).await;
        let commit = self.repository.commit(MAIN, title);
        self.ingest("all", ordinary(QUEUE)).await.unwrap();
        commit
    }

    async fn history(&self, token: &'static str, queue: &str, id: &str) -> Result<GetRequestHistoryByIdResponse, Code> {
        let call = GetRequestHistoryByIdRequest { queue: queue.to_owned(), request_id: id.to_owned() };
        outcome(self.client(token).await.get_request_history_by_id(call).await)
    }

    /// Waits until a request has a state.
    async fn reaches(&self, number: u64, state: &str) -> RequestSummary {
        let summary = async || self.history("all", QUEUE, &id(number)).await.unwrap().request_summary.unwrap();
        until(state, async || summary().await.request_state == state).await;
        summary().await
    }

    async fn http(&self, method_and_path: &str, body: &str) -> String {
        let headers = "host: node\r\nauthorization: Bearer all\r\ncontent-type: application/json\r\nconnection: close";
        let request =
            format!("{method_and_path} HTTP/1.1\r\n{headers}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        let (mut stream, mut response) = (connect(&self.http).await, String::new());
        stream.write_all(request.as_bytes()).await.unwrap();
        stream.read_to_string(&mut response).await.unwrap();
        assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
        response
    }
}

async fn connect(listener: &mpsc::Sender<DuplexStream>) -> DuplexStream {
    let (client, server) = duplex(1 << 16);
    listener.send(server).await.unwrap();
    client
}

async fn until(what: &str, condition: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(600);
    while !condition().await {
        assert!(Instant::now() < deadline, "timed out waiting for: {what}");
        sleep(Duration::from_secs(1)).await;
    }
}

fn outcome<Message>(reply: Result<tonic::Response<Message>, Status>) -> Result<Message, Code> {
    reply.map(tonic::Response::into_inner).map_err(|status| status.code())
}

fn ordinary(queue: &str) -> IngestRequest {
    IngestRequest { queue: queue.to_owned(), ..IngestRequest::default() }
}

fn forced() -> IngestRequest {
    IngestRequest { force_full: true, ..ordinary(QUEUE) }
}

fn id(number: u64) -> String {
    format!("request/{QUEUE}/{number}")
}
