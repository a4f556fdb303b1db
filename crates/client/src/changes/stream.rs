//! One connection of the change feed.

use std::time::Duration;

use http::header::CONTENT_TYPE;
use http::{HeaderValue, Response, StatusCode};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use tokio::time::{Instant, timeout_at};

use super::status::StreamFreshness;
use crate::endpoint_choice::EndpointIndex;
use crate::error::{Cause, Failure, TransportError};
use crate::sse::{self, Parser};
use crate::transport::read_refusal;

/// The heartbeat that is expected until a node has announced its own.
pub(super) const HEARTBEAT_MS_USUAL: u64 = 4_000;

/// Bounds for an announced heartbeat, so that a wrong one causes neither a busy loop nor an overflow.
const HEARTBEAT_MIN: Duration = Duration::from_millis(100);
const HEARTBEAT_MAX: Duration = Duration::from_hours(1);

pub(super) struct Stream {
    pub(super) at: EndpointIndex,
    body: Incoming,
    pub(super) parser: Parser,
    pub(super) connected_at: Instant,
    /// Whether the node has sent a position on this connection.
    pub(super) has_position: bool,
    /// Whether it was opened to return to the preferred endpoint.
    pub(super) is_return: bool,
    /// When the wait for the next bytes began. It is kept here, so that a caller that cancels often still notices silence.
    waiting_since: Option<Instant>,
    pub(super) freshness: StreamFreshness,
}

impl Stream {
    pub(super) async fn accept(at: EndpointIndex, answer: Response<Incoming>) -> Result<Self, Failure> {
        if answer.status() != StatusCode::OK {
            return Err(read_refusal(answer).await);
        }
        let media_type = answer.headers().get(CONTENT_TYPE).map_or(&b""[..], HeaderValue::as_bytes);
        if !media_type.starts_with(b"text/event-stream") {
            return Err(unexpected("not an event stream").into());
        }
        let body = answer.into_body();
        Ok(Self {
            at,
            body,
            parser: Parser::new(),
            connected_at: Instant::now(),
            has_position: false,
            is_return: false,
            waiting_since: None,
            freshness: StreamFreshness::begin(),
        })
    }

    /// Takes the place of another stream. The silence of both counts together, as the reader has had no news for that long.
    pub(super) fn replacing(self, previous: &Self) -> Self {
        Self { is_return: true, waiting_since: previous.waiting_since, ..self }
    }

    /// Gives the next bytes to the parser, or returns without any at `wake_at`.
    pub(super) async fn read(&mut self, silence_max: Duration, wake_at: Instant) -> Result<(), Cause> {
        let dead_at = *self.waiting_since.get_or_insert_with(Instant::now) + silence_max;
        match timeout_at(dead_at.min(wake_at), self.body.frame()).await {
            Err(_) if wake_at < dead_at => Ok(()),
            Err(_) => Err(Cause::Timeout { after: silence_max }),
            Ok(None) => Err(Cause::Dropped(TransportError::ended())),
            Ok(Some(Err(error))) => Err(Cause::Dropped(TransportError::body(error))),
            Ok(Some(Ok(frame))) => {
                self.waiting_since = None;
                let bytes = frame.data_ref().map_or(&[][..], |data| &data[..]);
                self.parser.push(bytes).map_err(too_large)
            }
        }
    }
}

/// How long a stream may be silent: two and a half of the heartbeats that its node has announced.
pub(super) fn silence_max(heartbeat_ms: u64) -> Duration {
    Duration::from_millis(heartbeat_ms).clamp(HEARTBEAT_MIN, HEARTBEAT_MAX) * 5 / 2
}

fn too_large(error: sse::ParseError) -> Cause {
    Cause::AnswerTooLarge {
        limit_bytes: match error {
            sse::ParseError::LineTooLong => sse::LINE_BYTES_MAX,
            sse::ParseError::EventTooLarge => sse::DATA_BYTES_MAX,
        },
    }
}

pub(super) const fn unexpected(what: &'static str) -> Cause {
    Cause::UnexpectedAnswer { status: StatusCode::OK, what }
}
