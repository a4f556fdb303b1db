//! The client side of a peer connection: HTTP/2, beginning with the `hello` handshake. Only the node that made a connection sends
//! requests on it, so a pair of nodes has one in each direction.

mod error;

use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http::{Method, Request, Response, StatusCode};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use plimsoll_wire::peer::v1::{Hello, Welcome, decode_welcome, encode_hello};
use plimsoll_wire::peer::{FRAME_BYTES_MAX, FrameError, Frames};
use tokio::sync::mpsc::{self, Sender};
use tokio::sync::{SetOnce, watch};
use tokio::time::{Instant, timeout};

pub use self::error::LinkError;
pub(crate) use self::error::{RefusedByPeer, RefusedByUs};
use crate::members::cluster_id::{self, Claim, ClusterIdentity};
use crate::net::endpoint::Endpoint;
use crate::net::security::Dialer;
use crate::net::tls::KeyMismatch;
use crate::net::told::Told;
use crate::net::transport::Stream;

/// The flow-control windows, which bound the memory for a slow reader.
pub(crate) const STREAM_WINDOW: u32 = 1 << 20;
pub(crate) const CONNECTION_WINDOW: u32 = 2 << 20;

/// The flow-control window of a stream and of a connection, for the requests of a member.
///
/// Only files make long requests, and their sender limits them to half of this. HTTP/2 renews a window only when half of it is used.
pub const REQUEST_WINDOW: u32 = 32 << 20;

/// A header of `hello` from a node that goes on although some members have removed it: see `members::removals`.
pub(crate) const OUTVOTED_HEADER: &str = "plimsoll-outvoted";

/// The usual timeouts: for TCP, and for TLS and `hello` together.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// A busy peer can miss a shorter timeout, so that is no reason to replace the connection.
const CONCLUSIVE_TIMEOUT_MIN: Duration = Duration::from_secs(5);

/// Keep-alive for connections without feeds. Otherwise a dead one would be noticed only after the timeout of a large file.
const PING_AFTER: Duration = Duration::from_secs(5);
const PONG_TIME_MAX: Duration = Duration::from_secs(10);

/// How long frames of a cancelled request are ignored, instead of being answered with an error. After a cut they arrive seconds late.
/// HTTP/2 measures this in real time, so with its default of one second, a slow simulation took another course than a fast one.
const LATE_FRAMES_IGNORED_FOR: Duration = Duration::from_secs(30);

/// Frames on their way out that HTTP/2 has not taken yet.
const FRAMES_WAITING_MAX: usize = 2;

/// A body of either side.
pub type Body = UnsyncBoxBody<Bytes, Infallible>;

pub fn whole(bytes: Vec<u8>) -> Body {
    Full::new(Bytes::from(bytes)).boxed_unsync()
}

/// A body that is sent frame by frame, and what sends it.
///
/// The `Channel` of http-body-util would do, but it can lose the last frame if another thread drops its sender right after that.
pub fn streamed() -> (Sender<Bytes>, Body) {
    let (sender, mut receiver) = mpsc::channel(FRAMES_WAITING_MAX);
    let frames = stream::poll_fn(move |context| receiver.poll_recv(context)).map(|bytes| Ok(Frame::data(bytes)));
    (sender, StreamBody::new(frames).boxed_unsync())
}

/// A connection whose handshake has succeeded. Cheap to clone.
#[derive(Clone)]
pub struct Link {
    requests: SendRequest<Body>,
    /// Why the connection should be replaced: it has ended, or a request has timed out.
    failure: Arc<SetOnce<String>>,
    /// Set to fail all pending requests.
    aborted: Arc<watch::Sender<bool>>,
    process: Process,
    /// Sent with `hello` and `roster`, and updated from their responses.
    identity: Arc<ClusterIdentity>,
    calls_seed: bool,
    has_outvoted: bool,
    /// What the peer has heard from this node, or has said itself.
    pub(crate) told: Arc<tokio::sync::Mutex<Told>>,
}

/// Where to connect, and how long to wait.
#[derive(Clone, Copy)]
pub(crate) struct Call<'a> {
    pub(crate) address: &'a str,
    /// The address whose host the certificate must name. It differs from `address` if a name was resolved beforehand.
    pub(crate) name: &'a str,
    pub(crate) connect_timeout: Duration,
    pub(crate) handshake_timeout: Duration,
}

impl<'a> Call<'a> {
    pub(crate) const fn to(address: &'a str) -> Self {
        Self { address, name: address, connect_timeout: CONNECT_TIMEOUT, handshake_timeout: HANDSHAKE_TIMEOUT }
    }
}

/// Identifies one process of a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Process {
    pub(crate) instance: u64,
    pub(crate) generation: u64,
}

impl Process {
    pub(crate) const fn of(hello: &Hello) -> Self {
        Self { instance: hello.instance, generation: hello.member.generation }
    }
}

pub(crate) struct Greeting {
    pub(crate) hello: Hello,
    pub(crate) identity: Arc<ClusterIdentity>,
    /// Whether the called node is one of this node's seeds.
    pub(crate) calls_seed: bool,
    /// Whether to send keep-alive pings. Connections with feeds have heartbeats instead.
    pub(crate) is_pinged: bool,
    /// Whether to send [`OUTVOTED_HEADER`].
    pub(crate) has_outvoted: bool,
}

impl fmt::Debug for Link {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Link").field("failure", &self.failure.get()).finish_non_exhaustive()
    }
}

impl Link {
    /// Connects, and runs the TLS and `hello` handshakes. Returns the peer's `Hello` too.
    ///
    /// A greeting copies the whole roster, so it is made only for a peer that is there.
    pub(crate) async fn connect(
        dialer: &Dialer,
        call: Call<'_>,
        greeting: impl FnOnce() -> Greeting,
    ) -> Result<(Self, Hello), LinkError> {
        let Call { address, name, connect_timeout, handshake_timeout } = call;
        let connecting = plimsoll_dial::within(connect_timeout, dialer.connector.connect(address)).await;
        let stream = connecting.map_err(|_| LinkError::ConnectTimeout(connect_timeout))?.map_err(LinkError::Connect)?;
        let handshakes = async {
            let stream = dialer.security.connect(host_of(name), stream).await;
            let stream =
                stream.map_err(|error| KeyMismatch::of(&error).map_or(LinkError::Connect(error), LinkError::Key))?;
            Self::handshake(stream, greeting(), handshake_timeout).await
        };
        let began = Instant::now();
        match timeout(handshake_timeout, handshakes).await {
            Err(_) | Ok(Err(LinkError::Timeout(_))) => Err(LinkError::HandshakeTimeout(handshake_timeout)),
            // The peer has a timeout of its own, after which it closes the connection.
            Ok(Err(LinkError::Connect(_) | LinkError::Http(_))) if began.elapsed() >= HANDSHAKE_TIMEOUT => {
                Err(LinkError::HandshakeTimeout(began.elapsed()))
            }
            Ok(outcome) => outcome,
        }
    }

    /// Runs the `hello` handshake on a stream that is authenticated already.
    pub(crate) async fn handshake(
        stream: Box<dyn Stream>,
        greeting: Greeting,
        time_max: Duration,
    ) -> Result<(Self, Hello), LinkError> {
        let Greeting { hello, identity, calls_seed, is_pinged, has_outvoted } = greeting;
        let mut http2 = http2::Builder::new(TokioExecutor::new());
        http2.initial_stream_window_size(STREAM_WINDOW).initial_connection_window_size(CONNECTION_WINDOW);
        http2.reset_stream_duration(LATE_FRAMES_IGNORED_FOR);
        if is_pinged {
            http2.timer(TokioTimer::new()).keep_alive_interval(PING_AFTER).keep_alive_timeout(PONG_TIME_MAX);
            http2.keep_alive_while_idle(true);
        }
        let (requests, connection) = http2.handshake(TokioIo::new(stream)).await?;
        // The task ends when the last handle is dropped or the peer disconnects. Pending requests get the error.
        let failure = Arc::new(SetOnce::new());
        let cause = Arc::clone(&failure);
        tokio::spawn(async move {
            let error = connection.await.map_or_else(LinkError::Http, |()| LinkError::Ended);
            let _is_first = cause.set(error.to_string());
        });
        let mut link = Self {
            requests,
            failure,
            aborted: Arc::new(watch::Sender::new(false)),
            process: Process::default(),
            identity,
            calls_seed,
            has_outvoted,
            told: Arc::default(),
        };
        loop {
            let claimed = link.identity.claim();
            match link.ask_for(Endpoint::Hello, encode_hello(&hello), time_max, decode_welcome).await? {
                Welcome::Refused(refusal) => return Err(LinkError::Refused(refusal)),
                // This node has adopted the peer's cluster id, and is admitted once it says hello with that id.
                Welcome::Welcome { .. } if link.identity.id() != claimed.id => {}
                Welcome::Welcome { version, hello: theirs } => {
                    if hello.member.versions.common(theirs.member.versions) != Some(version) {
                        return Err(LinkError::Unexpected("a protocol version that this node does not support"));
                    }
                    link.process = Process::of(&theirs);
                    link.told.lock().await.record(hello.roster.iter().chain(&theirs.roster), claimed);
                    return Ok((link, *theirs));
                }
            }
        }
    }

    pub(crate) const fn process(&self) -> Process {
        self.process
    }

    /// Whether it is connected, and no request has timed out.
    pub fn is_open(&self) -> bool {
        !self.requests.is_closed() && self.failure.get().is_none()
    }

    /// Whether it is connected, even if a request has timed out.
    pub fn is_connected(&self) -> bool {
        !self.requests.is_closed()
    }

    /// Marks it after a timeout, so that its owner replaces it.
    pub fn set_timed_out(&self, time_max: Duration) {
        let _is_first = self.failure.set(LinkError::Timeout(time_max).to_string());
    }

    /// Waits until the connection is no longer [open](Link::is_open), and returns the cause.
    pub(crate) async fn failure(&self) -> LinkError {
        LinkError::Failed(self.failure.wait().await.clone())
    }

    /// Fails all pending and later calls of [`Link::ask`].
    pub fn abort(&self) {
        self.aborted.send_replace(true);
    }

    /// Sends a request, and returns the body of the response. After a long timeout the connection is replaced, unless a feed on it
    /// still delivers heartbeats.
    pub async fn ask(&self, endpoint: Endpoint, frame: Vec<u8>, time_max: Duration) -> Result<Vec<u8>, LinkError> {
        let asking = async {
            let answer = self.send(endpoint, whole(frame)).await?;
            let body = http_body_util::Limited::new(answer, FRAME_BYTES_MAX + 4).collect().await;
            body.map(|body| body.to_bytes().to_vec()).map_err(|error| match error.downcast() {
                Ok(error) => LinkError::Http(*error),
                Err(_) => LinkError::Unexpected("a response that is too long"),
            })
        };
        let mut aborted = self.aborted.subscribe();
        tokio::select! {
            biased;
            // `self` holds the sender, so the channel cannot close.
            _ended = aborted.wait_for(|is_aborted| *is_aborted) => Err(LinkError::Ended),
            answer = timeout(time_max, asking) => answer.unwrap_or_else(|_| {
                if time_max >= CONCLUSIVE_TIMEOUT_MIN {
                    self.set_timed_out(time_max);
                }
                Err(LinkError::Timeout(time_max))
            }),
        }
    }

    /// Sends a request, and decodes a response of one frame.
    pub async fn ask_for<Answer>(
        &self,
        endpoint: Endpoint,
        frame: Vec<u8>,
        time_max: Duration,
        decode: impl FnOnce(&[u8]) -> Result<Answer, FrameError>,
    ) -> Result<Answer, LinkError> {
        let answer = self.ask(endpoint, frame, time_max).await?;
        Ok(decode(Frames::only(&answer)?)?)
    }

    /// Opens a bidirectional stream, and sends its first frame.
    pub(crate) async fn open_stream(
        &self,
        endpoint: Endpoint,
        first: Vec<u8>,
    ) -> Result<(Sender<Bytes>, FrameReader), LinkError> {
        let (sender, body) = streamed();
        sender.send(Bytes::from(first)).await.map_err(|_| LinkError::Ended)?;
        let answer = self.send(endpoint, body).await?;
        Ok((sender, FrameReader::new(answer)))
    }

    /// Sends a request whose response is a stream of frames.
    pub async fn read(&self, endpoint: Endpoint, frame: Vec<u8>) -> Result<FrameReader, LinkError> {
        Ok(FrameReader::new(self.send(endpoint, whole(frame)).await?))
    }

    /// Sends a stream of frames, and returns the one frame of the response. The timeout applies to each frame, and to the response.
    pub async fn upload(
        &self,
        endpoint: Endpoint,
        first: Vec<u8>,
        time_max: Duration,
        mut frames: impl futures_util::Stream<Item = Bytes> + Send + Unpin,
    ) -> Result<Vec<u8>, LinkError> {
        let (sender, body) = streamed();
        let sending = async {
            let mut frame = Some(Bytes::from(first));
            while let Some(bytes) = frame {
                match timeout(time_max, sender.send(bytes)).await {
                    Ok(Ok(())) => {}
                    // The peer responds early if it refuses the rest.
                    Ok(Err(_)) => return Ok(()),
                    Err(_) => return Err(LinkError::Timeout(time_max)),
                }
                frame = frames.next().await;
            }
            drop(sender);
            Ok(())
        };
        let answering =
            async { FrameReader::new(self.send(endpoint, body).await?).next().await?.ok_or(LinkError::Ended) };
        tokio::pin!(sending, answering);
        tokio::select! {
            biased;
            answer = &mut answering => answer,
            sent = &mut sending => {
                sent?;
                timeout(time_max, answering).await.map_err(|_| LinkError::Timeout(time_max))?
            }
        }
    }

    /// Opens a tunnel on which the peer is the client: see `members::reverse_links`.
    pub(crate) async fn open_tunnel(&self) -> Result<Box<dyn Stream>, LinkError> {
        let request = Request::builder().method(Method::CONNECT).uri("peer:0").body(whole(Vec::new()));
        let answer = self.exchange(request.expect("the address is known")).await?;
        match answer.status() {
            StatusCode::OK => Ok(Box::new(TokioIo::new(hyper::upgrade::on(answer).await?))),
            status => Err(LinkError::Status(status)),
        }
    }

    /// Sends a request as it is, and returns the response whatever its status.
    pub(crate) async fn exchange(&self, request: Request<Body>) -> Result<Response<Incoming>, LinkError> {
        let mut requests = self.requests.clone();
        requests.ready().await?;
        Ok(requests.send_request(request).await?)
    }

    /// Sends a request, and returns the body of the response once that begins. The body of the request may still be on its way.
    pub async fn send(&self, endpoint: Endpoint, body: Body) -> Result<Incoming, LinkError> {
        let mut request = Request::builder().method(Method::POST).uri(format!("http://peer{endpoint}"));
        let claim =
            endpoint.carries_cluster_id().then(|| Claim { calls_seed: self.calls_seed, ..self.identity.claim() });
        if let Some(claim) = claim {
            request = request.header(cluster_id::HEADER, claim.to_string());
        }
        if self.has_outvoted && endpoint == Endpoint::Hello {
            request = request.header(OUTVOTED_HEADER, "yes");
        }
        let request = request.body(body);
        let request = request.expect("the paths are known, and of letters, and so are the headers");
        let answer = self.exchange(request).await?;
        if let (Some(claim), Some(decided)) = (claim, cluster_id::claim_in(answer.headers())) {
            if endpoint == Endpoint::Hello {
                self.identity.accept(claim, decided)?;
            } else {
                self.identity.merge(decided);
            }
        }
        match answer.status() {
            StatusCode::OK => Ok(answer.into_body()),
            status => Err(LinkError::Status(status)),
        }
    }
}

/// The host of `<host>:<port>`, an IPv6 address without its brackets.
fn host_of(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host)
}

/// Reads the frames of a body.
pub struct FrameReader {
    body: Incoming,
    frames: Frames,
}

impl FrameReader {
    pub fn new(body: Incoming) -> Self {
        Self { body, frames: Frames::default() }
    }

    /// The next frame, without its length; `None` at the end. Cancel-safe.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, LinkError> {
        loop {
            if let Some(frame) = self.frames.next()? {
                return Ok(Some(frame.to_vec()));
            }
            match self.body.frame().await {
                None => return Ok(None),
                Some(frame) => {
                    if let Ok(bytes) = frame?.into_data() {
                        self.frames.push(&bytes);
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_certificate_host_is_the_address_without_port_and_brackets() {
        assert_eq!(host_of("node-1.example:7172"), "node-1.example");
        assert_eq!(host_of("10.0.0.1:7172"), "10.0.0.1");
        assert_eq!(host_of("[::1]:7172"), "::1");
    }
}
