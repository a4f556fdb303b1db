//! An HTTP server behind a `Connector`.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use plimsoll_cluster::net::{Connecting, Connector, Stream};

pub(super) trait Handler: Send + 'static {
    fn accepts(&self, address: &str) -> bool;

    fn handle(&mut self, request: &Request<Bytes>) -> Reply;
}

#[derive(Debug, Clone)]
pub(super) enum Reply {
    Answer(Response<Bytes>),
    HangUp,
    Silence,
}

impl Reply {
    pub(super) fn new(status: u16, body: impl Into<Bytes>) -> Self {
        Self::Answer(Response::builder().status(status).body(body.into()).unwrap())
    }

    pub(super) fn with(mut self, header: &'static str, value: &str) -> Self {
        if let Self::Answer(answer) = &mut self {
            answer.headers_mut().insert(header, value.parse().unwrap());
        }
        self
    }
}

pub(super) struct Server<State>(Arc<Mutex<State>>);

impl<State: Handler> Server<State> {
    pub(super) fn new(state: State) -> Self {
        Self(Arc::new(Mutex::new(state)))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    pub(super) fn connector(&self) -> Arc<dyn Connector> {
        Arc::new(Self(Arc::clone(&self.0)))
    }

    async fn answer(self, request: Request<Incoming>) -> io::Result<Response<Full<Bytes>>> {
        let (head, body) = request.into_parts();
        let body = body.collect().await.map_err(io::Error::other)?.to_bytes();
        let reply = self.state().handle(&Request::from_parts(head, body));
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
            let ((client, server), state) = (tokio::io::duplex(64 << 10), Arc::clone(&self.0));
            let service = service_fn(move |request| Self(Arc::clone(&state)).answer(request));
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(server), service));
            Ok(Box::new(client) as Box<dyn Stream>)
        })
    }
}
