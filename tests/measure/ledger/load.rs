//! One generator for all that is compared: a connection for each client, on which one request follows the other.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use http_body_util::{BodyExt as _, Full};
use hyper::body::Bytes;
use hyper::{HeaderMap, Request, StatusCode};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tokio::runtime::Builder;

/// Requests of one kind. Each has a number of its own, and none has it again.
pub(crate) struct Kind {
    pub(crate) is_http2: bool,
    /// The request of a number, to the member at a URL.
    pub(crate) request: fn(&str, u64) -> Request<Full<Bytes>>,
    /// Whether an answer, with the fields after its body, says that all is done.
    pub(crate) is_done: fn(StatusCode, Option<&HeaderMap>) -> bool,
}

/// What clients have seen.
pub(crate) struct Found {
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
}

static NUMBER: AtomicU64 = AtomicU64::new(0);

/// Runs `clients` clients at full speed for `time`, with at least one request each. Clients are spread over the members in turn.
pub(crate) fn run(kind: &Kind, members: &[String], clients: usize, time: Duration) -> Found {
    let begun = Instant::now();
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    let mut taken: Vec<f64> = runtime.block_on(async {
        let client = |number: usize| client(kind, &members[number % members.len()], begun, time);
        futures_util::future::join_all((0..clients).map(client)).await.concat()
    });
    taken.sort_by(f64::total_cmp);
    let part = |percent: usize| taken[taken.len() * percent / 100];
    Found { per_second: taken.len() as f64 / begun.elapsed().as_secs_f64(), p50_ms: part(50), p99_ms: part(99) }
}

/// Returns how many milliseconds each request took.
async fn client(kind: &Kind, member: &str, begun: Instant, time: Duration) -> Vec<f64> {
    let mut connector = HttpConnector::new();
    // A request in two packets would wait for the answer to the first.
    connector.set_nodelay(true);
    let client: Client<_, Full<Bytes>> =
        Client::builder(TokioExecutor::new()).timer(TokioTimer::new()).http2_only(kind.is_http2).build(connector);
    let mut taken = Vec::new();
    loop {
        let request = (kind.request)(member, NUMBER.fetch_add(1, Ordering::Relaxed));
        let sent = Instant::now();
        let answer = client.request(request).await.expect("the member answers");
        let status = answer.status();
        let body = answer.into_body().collect().await.expect("a whole answer");
        assert!((kind.is_done)(status, body.trailers()), "{member}: {status} {:?}", body.to_bytes());
        taken.push(sent.elapsed().as_secs_f64() * 1_000.0);
        if begun.elapsed() >= time {
            return taken;
        }
    }
}
