//! The memory of responses that clients read slowly, or not at all.

use std::convert::Infallible;

use axum::extract::Path;
use axum::routing::get;
use bytes::Bytes;
use futures_util::stream;

use super::*;
use crate::http::access::Access;
use crate::http::response::event_stream;

const MIB: usize = 1 << 20;
const SECOND: Duration = Duration::from_secs(1);

/// A node with the tenants `a`, `b` and `c`, and routes whose responses have the size that is asked for.
fn node() -> (Running, App) {
    let tokens = ["a:token-a", "b:token-b", "c:token-c"].map(|token| token.parse().unwrap());
    let (stop, stopping) = watch::channel(false);
    let access = Access::new(tokens.into(), None);
    let app = App::new(Inner { stopping, access, ..App::in_memory().0.into_inner() });
    let whole = async |Path(kib): Path<usize>| vec![0; kib << 10];
    let frames = |kib: usize| Body::from_stream(stream::repeat(Ok::<_, Infallible>(Bytes::from(vec![0; kib << 10]))));
    let routes = Router::new().route("/whole/{kib}", get(whole).put(whole));
    let routes = routes.route("/download", get(async move || frames(256)));
    let routes = routes.route("/feed/{kib}", get(async move |Path(kib): Path<usize>| event_stream(frames(kib))));
    let (connect, handed) = Handed::new();
    let api = api_with(routes, &app, &CorsOrigins::None);
    let server = Server { api, app: app.clone(), date_header: DateHeader::Absent, grace: SECOND };
    let task = tokio::spawn(serve(Box::new(handed), server, 1_000));
    (Running { connect, held: Arc::default(), stop, task }, app)
}

/// Sends a request, and reads the start of the response. Returns its status.
async fn begin(running: &Running, tenant: &str, request: &str) -> (u16, DuplexStream) {
    let mut connection = running.connection().await;
    let head = format!("{request} HTTP/1.1\r\nconnection: close\r\nauthorization: Bearer token-{tenant}\r\n\r\n");
    send(&mut connection, &head).await;
    let mut start = [0; "HTTP/1.1 200".len()];
    connection.read_exact(&mut start).await.unwrap();
    time::sleep(Duration::from_millis(1)).await;
    (std::str::from_utf8(&start[9..]).unwrap().parse().unwrap(), connection)
}

/// Repeats a request until it is refused. Returns the connections of the others.
async fn fill(running: &Running, tenant: &str, request: &str) -> Vec<DuplexStream> {
    let mut readers = Vec::new();
    loop {
        let (status, connection) = begin(running, tenant, request).await;
        if status != 200 {
            let refusal = rest(connection).await;
            assert!(status == 503 && refusal.contains("retry-after: 1") && refusal.contains("overloaded"), "{refusal}");
            return readers;
        }
        readers.push(connection);
        assert!(readers.len() < 300, "none is refused");
    }
}

fn usage(app: &App) -> (usize, u64) {
    (app.requests.response_memory.bytes() / MIB, app.requests.response_memory.evictions())
}

#[tokio::test(start_paused = true)]
async fn large_reads_beyond_a_part_are_refused_and_small_ones_and_other_tenants_are_not() {
    let (running, app) = node();
    let mut readers = fill(&running, "a", "GET /whole/16384").await;
    let anonymous = fill(&running, "unknown", "GET /whole/16384").await;
    assert_eq!((readers.len(), anonymous.len(), usage(&app)), (4, 2, (96, 0)));
    for (tenant, request) in [("a", "GET /whole/32"), ("a", "GET /feed/1"), ("b", "GET /whole/16384")] {
        assert_eq!(begin(&running, tenant, request).await.0, 200, "{tenant} {request}");
    }
    assert!(rest(readers.remove(0)).await.len() > 16 * MIB);
    assert_eq!(begin(&running, "a", "GET /whole/16384").await.0, 200);
    drop((readers, anonymous));
    time::sleep(SECOND).await;
    assert_eq!(usage(&app), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn a_client_that_does_not_read_loses_its_share_when_another_needs_it_and_a_slow_one_does_not() {
    let (running, app) = node();
    let mut readers = fill(&running, "a", "GET /whole/32768").await;
    for _ in 0..30 {
        readers[0].read_exact(&mut [0; 1_024]).await.unwrap();
        time::sleep(SECOND).await;
    }
    assert_eq!(usage(&app), (64, 0));
    let next = fill(&running, "a", "GET /whole/32768").await;
    assert_eq!((next.len(), usage(&app)), (1, (64, 1)));
    assert!(rest(readers.remove(1)).await.len() < MIB);
    assert!(rest(readers.remove(0)).await.len() > 31 * MIB);
}

#[tokio::test(start_paused = true)]
async fn a_tenant_gets_an_equal_share_while_two_others_hold_everything() {
    let (running, app) = node();
    let _others = (fill(&running, "a", "GET /whole/8192").await, fill(&running, "b", "GET /whole/8192").await);
    let readers = fill(&running, "c", "GET /whole/8192").await;
    assert_eq!((readers.len(), usage(&app)), (5, (128, 5)));
}

#[tokio::test(start_paused = true)]
async fn the_response_to_a_write_and_a_large_event_are_never_refused_and_evict_the_slowest_reader() {
    for request in ["PUT /whole/16384", "GET /feed/16384"] {
        let (running, app) = node();
        let mut readers = fill(&running, "a", "GET /whole/16384").await;
        let (status, _connection) = begin(&running, "a", request).await;
        assert_eq!((status, usage(&app)), (200, (64, 1)), "{request}");
        assert!(rest(readers.remove(0)).await.len() < MIB);
    }
}

#[tokio::test(start_paused = true)]
async fn downloads_under_way_go_on_while_new_ones_are_refused() {
    let (running, app) = node();
    let mut downloads = fill(&running, "a", "GET /download").await;
    downloads[0].read_exact(&mut vec![0; 4 * MIB]).await.unwrap();
    assert_eq!((downloads.len(), usage(&app)), (256, (64, 0)));
}

#[tokio::test(start_paused = true)]
async fn a_response_that_is_larger_than_a_part_is_sent_alone() {
    let (running, _) = node();
    assert_eq!(fill(&running, "a", "GET /whole/70000").await.len(), 1);
}
