//! An HTTP server behind a `Connector`, for the fake forges and webhook receivers of tests in simulated time.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use plimsoll_cluster::net::{Connecting, Connector, Stream};
use serde_json::{Value, json};

pub(crate) trait Handler: Send + 'static {
    fn accepts(&self, _address: &str) -> bool {
        true
    }

    /// How long each response takes.
    fn delay(&self) -> Duration {
        Duration::ZERO
    }

    fn handle(&mut self, request: &Request<Bytes>) -> Reply;
}

#[derive(Debug, Clone)]
pub(crate) enum Reply {
    Answer(Response<Bytes>),
    HangUp,
    Silence,
}

impl Reply {
    pub(crate) fn new(status: u16, body: impl Into<Bytes>) -> Self {
        Self::Answer(Response::builder().status(status).body(body.into()).unwrap())
    }

    pub(crate) fn with(mut self, header: &'static str, value: &str) -> Self {
        if let Self::Answer(answer) = &mut self {
            answer.headers_mut().insert(header, value.parse().unwrap());
        }
        self
    }

    pub(crate) fn status(&self) -> Option<u16> {
        match self {
            Self::Answer(answer) => Some(answer.status().as_u16()),
            Self::HangUp | Self::Silence => None,
        }
    }
}

/// An error in the format of GitHub.
pub(crate) fn error(status: u16, message: &str) -> Reply {
    Reply::new(status, json!({"message": message}).to_string())
}

/// The body with its entity tag, or 304 if the request has that tag.
pub(crate) fn tagged(request: &Request<Bytes>, body: &Value) -> Reply {
    let tag = format!("W/\"{}\"", blake3::hash(body.to_string().as_bytes()));
    let is_known = request.headers().get("if-none-match").is_some_and(|known| *known == tag);
    if is_known { Reply::new(304, "") } else { Reply::new(200, body.to_string()).with("etag", &tag) }
}

pub(crate) struct Server<State>(Arc<Mutex<State>>);

impl<State: Handler> Server<State> {
    pub(crate) fn new(state: State) -> Self {
        Self(Arc::new(Mutex::new(state)))
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    pub(crate) fn connector(&self) -> Arc<dyn Connector> {
        Arc::new(Self(Arc::clone(&self.0)))
    }

    pub(crate) fn serve(&self, stream: impl Stream) {
        let state = Arc::clone(&self.0);
        let service = service_fn(move |request| Self(Arc::clone(&state)).answer(request));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }

    async fn answer(self, request: Request<Incoming>) -> io::Result<Response<Full<Bytes>>> {
        let (head, body) = request.into_parts();
        let body = body.collect().await.map_err(io::Error::other)?.to_bytes();
        let reply = self.state().handle(&Request::from_parts(head, body));
        let delay = self.state().delay();
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        match reply {
            Reply::Answer(answer) => Ok(answer.map(Full::new)),
            Reply::HangUp => Err(io::ErrorKind::ConnectionReset.into()),
            Reply::Silence => std::future::pending().await,
        }
    }
}

impl<State: Handler> Connector for Server<State> {
    fn connect<'a>(&'a self, address: &'a str) -> Connecting<'a> {
        Box::pin(async {
            if !self.state().accepts(address) {
                return Err(io::ErrorKind::ConnectionRefused.into());
            }
            let (client, server) = tokio::io::duplex(64 << 10);
            self.serve(server);
            Ok(Box::new(client) as Box<dyn Stream>)
        })
    }
}
