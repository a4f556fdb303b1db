//! An HTTP/1.1 connection that its caller drives. It has no background task, follows no redirect, and repeats no request.

use std::collections::VecDeque;
use std::io;
use std::pin::{Pin, pin};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::Fuse;
use http::{HeaderMap, Request, StatusCode};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use plimsoll_cluster::net::Stream;
use thiserror::Error;
use tokio::time::timeout;

/// The time for one request and its answer. GitHub aborts requests after 10 seconds.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(30);

/// Reads from the stream and writes to it while there is a request.
type Driver = Pin<Box<dyn Future<Output = ()> + Send>>;

pub struct Connection {
    requests: SendRequest<Full<Bytes>>,
    driver: Fuse<Driver>,
}

/// The part of an answer's body that is kept.
#[derive(Debug, Clone, Copy)]
pub enum Keep {
    /// All of it. More than this many bytes are an error.
    UpTo(usize),
    /// This many bytes at its end.
    Last(usize),
    /// The body is not read.
    Nothing,
}

/// A response with any status code.
#[derive(Debug)]
pub struct Answer {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: Bytes,
}

/// There is no answer.
#[derive(Debug, Error)]
pub enum Unanswered {
    /// The request was not sent.
    #[error("cannot connect: {0}")]
    Connect(#[from] io::Error),
    /// The request was not sent.
    #[error("the path is not valid: {0}")]
    Path(#[from] http::Error),
    #[error("the connection was interrupted: {0}")]
    Exchange(#[from] hyper::Error),
    #[error("the answer is longer than {0} bytes")]
    TooLong(usize),
    #[error("there was no answer within {} seconds", ANSWER_TIME_MAX.as_secs())]
    Slow,
}

impl Connection {
    pub(super) async fn over(stream: Box<dyn Stream>) -> Result<Self, Unanswered> {
        let (requests, driver) = http1::handshake(TokioIo::new(stream)).await?;
        let driver: Driver = Box::pin(async move {
            // The pending request reports the error.
            let _ = driver.await;
        });
        Ok(Self { requests, driver: driver.fuse() })
    }

    pub async fn send(&mut self, request: Request<Bytes>, keep: Keep) -> Result<Answer, Unanswered> {
        let Self { requests, driver } = self;
        let mut exchange = pin!(timeout(ANSWER_TIME_MAX, async move {
            requests.ready().await?;
            let (head, body) = requests.send_request(request.map(Full::new)).await?.into_parts();
            Ok(Answer { status: head.status, headers: head.headers, body: read(body, keep).await? })
        }));
        let answer = tokio::select! {
            biased;
            answer = &mut exchange => answer,
            // The response may have arrived before the connection ended.
            () = driver => exchange.await,
        };
        answer.unwrap_or(Err(Unanswered::Slow))
    }
}

async fn read(mut body: Incoming, keep: Keep) -> Result<Bytes, Unanswered> {
    match keep {
        Keep::UpTo(max) => match Limited::new(body, max).collect().await {
            Ok(body) => Ok(body.to_bytes()),
            Err(error) => {
                Err(error.downcast::<hyper::Error>().map_or(Unanswered::TooLong(max), |error| (*error).into()))
            }
        },
        Keep::Last(max) => {
            let mut tail = VecDeque::<u8>::new();
            while let Some(frame) = body.frame().await {
                tail.extend(&frame?.into_data().unwrap_or_default());
                tail.drain(..tail.len().saturating_sub(max));
            }
            Ok(Vec::from(tail).into())
        }
        Keep::Nothing => Ok(Bytes::new()),
    }
}
