//! Event streams, whose bodies the node writes by itself.

use std::io;

use axum::routing::get;
use bytes::Bytes;
use futures_util::stream;
use tokio::sync::mpsc;

use super::*;
use crate::http::response::event_stream;

type Frames = mpsc::Sender<io::Result<Bytes>>;

/// A node whose route `/events` streams what the test sends. Its connections take `buffer_bytes` that the client has not read.
async fn request(text: &str, buffer_bytes: usize) -> (Running, Frames, DuplexStream) {
    let (frames, receiver) = mpsc::channel(1);
    let receiver = Arc::new(parking_lot::Mutex::new(Some(receiver)));
    let events = async move || {
        let mut receiver = receiver.lock().take().unwrap();
        event_stream(Body::from_stream(stream::poll_fn(move |context| receiver.poll_recv(context))))
    };
    let (stop, stopping) = watch::channel(false);
    let app = App::new(Inner { stopping, ..App::in_memory().0.into_inner() });
    let api = api_with(Router::new().route("/events", get(events)), &app, &CorsOrigins::None);
    let (connect, handed) = Handed::new();
    let server = Server { api, app, date_header: DateHeader::Absent, grace: Duration::from_secs(1) };
    let task = tokio::spawn(serve(Box::new(handed), server, 8));
    let (mut client, of_node) = tokio::io::duplex(buffer_bytes);
    connect.send(of_node).await.unwrap();
    send(&mut client, text).await;
    (Running { connect, held: Arc::default(), stop, task }, frames, client)
}

const EVENTS: &str = "GET /events HTTP/1.1\r\n\r\n";

#[tokio::test(start_paused = true)]
async fn the_body_is_framed_for_the_version_of_the_client_even_if_the_head_is_read_slowly() {
    let chunked = "1A\r\nabcdefghijklmnopqrstuvwxyz\r\n1\r\n!\r\n0\r\n\r\n";
    let after_another = format!("GET /healthz HTTP/1.1\r\n\r\n{EVENTS}");
    for (text, expected) in [
        (EVENTS, chunked),
        (&after_another, chunked),
        ("GET /events HTTP/1.0\r\nconnection: keep-alive\r\n\r\n", "abcdefghijklmnopqrstuvwxyz!"),
    ] {
        for buffer_bytes in [64, 4_096] {
            let (_running, frames, client) = request(text, buffer_bytes).await;
            let sending = async move {
                for frame in ["abcdefghijklmnopqrstuvwxyz", "", "!"] {
                    frames.send(Ok(frame.into())).await.unwrap();
                }
            };
            let ((), response) = tokio::join!(sending, rest(client));
            let (_, stream) = response.split_once("text/event-stream").unwrap();
            let (head, body) = stream.split_once("\r\n\r\n").unwrap();
            assert_eq!(body, expected);
            assert_eq!(head.contains("transfer-encoding: chunked"), expected == chunked, "{head}");
            assert!(!head.contains("keep-alive"), "{head}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_fails_has_no_last_chunk() {
    let (_running, frames, client) = request(EVENTS, 4_096).await;
    frames.send(Ok("a".into())).await.unwrap();
    frames.send(Err(io::Error::other("the disk has failed"))).await.unwrap();
    assert!(rest(client).await.ends_with("\r\n\r\n1\r\na\r\n"));
}

#[tokio::test(start_paused = true)]
async fn a_client_that_stalls_holds_one_frame_and_one_that_leaves_ends_its_stream() {
    let (_running, frames, client) = request(EVENTS, 1_024).await;
    let mut taken = 0;
    while time::timeout(Duration::from_secs(1), frames.send(Ok(vec![0; 1_000].into()))).await.is_ok() {
        taken += 1;
    }
    assert_eq!(taken, 2, "one is being written, and the channel has the other");
    drop(client);
    time::timeout(Duration::from_secs(1), frames.closed()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_client_that_has_closed_its_sending_side_still_gets_events() {
    let (_running, frames, mut client) = request(EVENTS, 4_096).await;
    client.shutdown().await.unwrap();
    for _ in 0..5 {
        time::sleep(Duration::from_secs(4)).await;
        frames.send(Ok("beat".into())).await.unwrap();
    }
    drop(frames);
    assert_eq!(rest(client).await.matches("beat").count(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_keeps_sending_loses_its_stream() {
    let (_running, frames, mut client) = request(EVENTS, 4_096).await;
    assert!(client.write_all(&vec![0; 1 << 20]).await.is_err());
    assert!(frames.is_closed());
}
