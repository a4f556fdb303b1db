//! Routing, limits and shutdown.

use std::convert::Infallible;

use bytes::Bytes;
use futures_util::stream;
use http_body::Frame;
use http_body_util::{BodyExt as _, StreamBody};
use plimsoll_ledger_server::validation::stovepipe::router::{CALL_TIME_MAX, MESSAGE_BYTES_MAX};
use plimsoll_ledger_server::validation::stovepipe::server::{CONNECTIONS_MAX, FIRST_CALL_MAX, IDLE_MAX};
use prost::Message as _;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tower::ServiceExt as _;

use super::*;

const PING: &str = "/uber.submitqueue.stovepipe.Stovepipe/Ping";

/// Makes a call whose message follows its headers after a delay. Returns the code, and the body as text.
async fn call(channel: Channel, path: &str, message: &[u8], delay: Duration) -> (Code, String) {
    let framed = Bytes::from([&[0][..], &u32::try_from(message.len()).unwrap().to_be_bytes(), message].concat());
    let frames = stream::once(sleep(delay).map(|()| Ok::<_, Infallible>(Frame::data(framed))));
    let request = http::Request::post(path).body(Body::new(StreamBody::new(frames))).unwrap();
    let (head, body) = channel.oneshot(request).await.unwrap().into_parts();
    if let Some(status) = Status::from_header_map(&head.headers) {
        return (status.code(), String::new());
    }
    let body = body.collect().await.unwrap();
    let status = Status::from_header_map(body.trailers().unwrap()).unwrap();
    (status.code(), String::from_utf8_lossy(&body.to_bytes()).into_owned())
}

#[tokio::test(start_paused = true)]
async fn unknown_calls_are_unimplemented() {
    let fixture = Fixture::start().await;
    for path in ["/uber.submitqueue.stovepipe.Stovepipe/Unknown", "/other.Service/Ping", "/"] {
        assert_eq!(call(fixture.channel("all").await, path, &[], Duration::ZERO).await.0, Code::Unimplemented);
    }
}

#[tokio::test(start_paused = true)]
async fn both_versions_of_reflection_describe_the_service() {
    let fixture = Fixture::start().await;
    let symbol = MessageRequest::FileContainingSymbol("uber.submitqueue.stovepipe.Stovepipe".to_owned());
    let message = ServerReflectionRequest { host: String::new(), message_request: Some(symbol) }.encode_to_vec();
    for version in ["v1", "v1alpha"] {
        let path = format!("/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo");
        let (code, schema) = call(fixture.channel("").await, &path, &message, Duration::ZERO).await;
        assert!(code == Code::Ok && schema.contains("GetRequestHistoryByURI"), "{version}: {code:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_bad_message_ends_only_its_own_call() {
    let fixture = Fixture::start().await;
    let channel = fixture.channel("").await;
    let large = PingRequest { message: "x".repeat(MESSAGE_BYTES_MAX) }.encode_to_vec();
    assert_eq!(call(channel.clone(), PING, &large, Duration::ZERO).await.0, Code::OutOfRange);
    assert_eq!(call(channel.clone(), PING, &[0xff], Duration::ZERO).await.0, Code::Internal);
    assert_eq!(call(channel.clone(), PING, &[], 2 * CALL_TIME_MAX).await.0, Code::DeadlineExceeded);
    assert_eq!(call(channel, PING, &[], Duration::ZERO).await.0, Code::Ok);
}

#[tokio::test(start_paused = true)]
async fn a_client_beyond_the_limit_waits_until_silent_connections_are_closed() {
    let fixture = Fixture::start().await;
    let (started, mut silent) = (Instant::now(), Vec::new());
    for _ in 0..CONNECTIONS_MAX {
        silent.push(connect(&fixture.grpc).await);
    }
    fixture.client("").await.ping(PingRequest::default()).await.unwrap();
    assert!((FIRST_CALL_MAX..2 * FIRST_CALL_MAX).contains(&started.elapsed()), "{:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_connection_stays_open_while_it_is_used() {
    let fixture = Fixture::start().await;
    let mut client = fixture.client("").await;
    for _ in 0..3 {
        client.ping(PingRequest::default()).await.unwrap();
        sleep(IDLE_MAX * 2 / 3).await;
    }
    sleep(IDLE_MAX / 2).await;
    assert!(client.ping(PingRequest::default()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_stop_waits_for_open_calls_and_not_for_idle_connections() {
    let fixture = Fixture::start().await;
    let (_silent, mut idle) = (connect(&fixture.grpc).await, fixture.client("").await);
    idle.ping(PingRequest::default()).await.unwrap();
    let (started, open) = (Instant::now(), call(fixture.channel("").await, PING, &[], Duration::from_secs(5)));
    let ((code, _), stopped) = tokio::join!(open, sleep(Duration::from_secs(1)).then(|()| fixture.node.stop()));
    assert_eq!((code, stopped, started.elapsed().as_secs()), (Code::Ok, Ok(()), 5));
}
