//! Requests over the simulated network: one connection each, and a bound on the wait.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use bytes::Bytes;
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde_json::Value;

use crate::net::{HTTP_PORT, Weather, connect};

/// The token clients use.
pub const TOKEN: &str = "simulated-secret-of-all-clients";

/// The token of a client with a name of its own.
pub(crate) fn token_of(author: &str) -> String {
    format!("simulated-secret-of-{author}")
}

/// How long an answer is waited for.
const PATIENCE: Duration = Duration::from_secs(5);

/// What is asked of a node.
#[derive(Debug, Clone)]
pub struct Asking<'a> {
    /// The node.
    pub node: u8,
    /// The method.
    pub method: Method,
    /// Path and query.
    pub path: &'a str,
    /// The secret; `None` to send none.
    pub token: Option<&'a str>,
    /// Further headers.
    pub headers: Vec<(&'static str, String)>,
    /// The body: nothing, where it is empty.
    pub body: String,
    /// How long the answer is waited for.
    pub patience: Duration,
}

impl<'a> Asking<'a> {
    /// What a client of the tenant asks.
    #[must_use]
    pub const fn of(node: u8, method: Method, path: &'a str) -> Self {
        Self { node, method, path, token: Some(TOKEN), headers: Vec::new(), body: String::new(), patience: PATIENCE }
    }

    fn request(&self) -> http::Result<Request<Full<Bytes>>> {
        let mut request = Request::builder().method(self.method.clone()).uri(self.path).header("host", "plimsoll");
        if let Some(token) = self.token {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        if !self.headers.iter().any(|(name, _)| *name == "content-type") {
            request = request.header("content-type", "application/json");
        }
        request = self.headers.iter().fold(request, |request, (name, value)| request.header(*name, value));
        request.body(Full::new(Bytes::from(self.body.clone())))
    }
}

/// Listens to a stream of events for the time of the request, and returns the data received.
///
/// # Errors
/// No answer began.
pub async fn listen(weather: &Weather, asking: Asking<'_>) -> anyhow::Result<Answer> {
    let until = tokio::time::Instant::now() + asking.patience;
    let response = tokio::time::timeout_at(until, open(weather, &asking)).await??.response;
    let (status, mut body, mut bytes) = (response.status().as_u16(), response.into_body(), Vec::new());
    while let Ok(Some(Ok(frame))) = tokio::time::timeout_at(until, body.frame()).await {
        bytes.extend_from_slice(&frame.into_data().unwrap_or_default());
    }
    // The time may have run out in the middle of a character.
    let text = String::from_utf8_lossy(&bytes).into_owned();
    Ok(Answer {
        status,
        body: serde_json::from_str(&text).unwrap_or_default(),
        text,
        staleness: None,
        upload_offset: None,
        copies: 1,
    })
}

/// A response whose body is not read yet.
pub(crate) struct Opened {
    pub(crate) response: Response<Incoming>,
    /// The client's end of the connection.
    pub(crate) address: SocketAddr,
}

/// Sends a request, and waits for the head of its response without a time limit.
pub(crate) async fn open(weather: &Weather, asking: &Asking<'_>) -> anyhow::Result<Opened> {
    let stream = connect(asking.node, HTTP_PORT, weather).await?;
    let address = stream.local_address()?;
    let (mut requests, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    // It ends with the request.
    tokio::spawn(async move { drop(connection.await) });
    Ok(Opened { response: requests.send_request(asking.request()?).await?, address })
}

/// Percent-encodes a path segment or the value of a query parameter.
pub(crate) fn encoded(text: &str) -> PercentEncode<'_> {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    utf8_percent_encode(text, ESCAPED)
}

/// What a node answered.
#[derive(Debug, Clone, PartialEq)]
pub struct Answer {
    /// The status.
    pub status: u16,
    /// The body as it came.
    pub text: String,
    /// The body; null where it is none of JSON.
    pub body: Value,
    /// How old what it says may be; `None` where that is not known.
    pub staleness: Option<Duration>,
    /// Where an upload stands.
    pub upload_offset: Option<usize>,
    /// How many disks have a write, according to the answer. It is 1 if the answer does not say.
    pub copies: u8,
}

impl Answer {
    /// The name of the problem; empty where there is none.
    #[must_use]
    pub fn problem(&self) -> &str {
        let kind = self.body["type"].as_str().unwrap_or_default();
        kind.rsplit(':').next().unwrap_or_default()
    }

    /// How many disks the answer speaks for, if the write has asked for `wanted`.
    pub(crate) fn promised_disks(&self, wanted: u8) -> u8 {
        if self.status < 300 { self.copies.max(wanted) } else { 1 }
    }

    /// Whether it is an answer to a write of the ledger after which clients take for certain that the write has no effect.
    pub(crate) fn says_nothing_was_stored(&self) -> bool {
        let is_unavailable =
            matches!(self.problem(), "no-majority" | "ledger-not-formed" | "product-unavailable" | "not-ready");
        (400..500).contains(&self.status) || is_unavailable
    }
}

/// Reads the number of copies in a header, or in a line of a batch.
pub(crate) fn copies(number: Option<u64>) -> u8 {
    number.map_or(1, |copies| u8::try_from(copies).unwrap_or(u8::MAX))
}

/// Asks a node once.
///
/// # Errors
/// There is no whole answer in time: whether the request took effect is unknown.
pub async fn ask(weather: &Weather, asking: Asking<'_>) -> anyhow::Result<Answer> {
    let patience = asking.patience;
    let answering = async {
        let response = open(weather, &asking).await?.response;
        let status = response.status().as_u16();
        let number = |name: &str| response.headers().get(name)?.to_str().ok()?.parse::<u64>().ok();
        let staleness = number("plimsoll-staleness-ms").map(Duration::from_millis);
        let upload_offset = number("upload-offset").and_then(|offset| usize::try_from(offset).ok());
        let copies = copies(number("plimsoll-copies"));
        let bytes = response.into_body().collect().await?.to_bytes();
        let text = String::from_utf8(bytes.into()).context("a body of text")?;
        let body = serde_json::from_str(&text).unwrap_or_default();
        Ok(Answer { status, text, body, staleness, upload_offset, copies })
    };
    tokio::time::timeout(patience, answering).await.map_err(|_| anyhow!("no answer in time"))?
}
