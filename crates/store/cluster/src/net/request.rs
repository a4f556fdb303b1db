//! Reads the bodies of requests, and turns the errors of handlers into responses.

use std::time::Duration;

use bytes::Bytes;
use http::{Response, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use plimsoll_storage::error::{ReadError, WriteError};
use plimsoll_wire::peer::{FRAME_BYTES_MAX, FrameError, Frames};
use thiserror::Error;

use crate::net::endpoint::Endpoint;
use crate::net::link::{Body, whole};

/// The timeout for TLS, for `hello`, and for the first frame of a feed.
pub(crate) const GREETING_TIME_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Error)]
pub enum Refused {
    /// The request is malformed.
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Write(#[from] WriteError),
    /// An expected outcome, which is not logged.
    #[error("status {0}")]
    Status(StatusCode),
}

impl From<StatusCode> for Refused {
    fn from(status: StatusCode) -> Self {
        Self::Status(status)
    }
}

impl Refused {
    pub(crate) fn into_response(self, endpoint: Endpoint) -> Response<Body> {
        empty_response(match self {
            Self::Status(status) => status,
            Self::Frame(error) => {
                tracing::warn!(%endpoint, %error, "cannot read a request on the peer port");
                StatusCode::BAD_REQUEST
            }
            Self::Read(error) => {
                tracing::error!(%endpoint, %error, "cannot answer a request of a peer");
                StatusCode::SERVICE_UNAVAILABLE
            }
            Self::Write(error) => {
                tracing::warn!(%endpoint, %error, "cannot store what a member has asked for");
                StatusCode::INSUFFICIENT_STORAGE
            }
        })
    }
}

pub(crate) fn empty_response(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(whole(Vec::new()));
    *response.status_mut() = status;
    response
}

pub async fn bytes_of(body: Incoming) -> Result<Bytes, Refused> {
    let collected = Limited::new(body, FRAME_BYTES_MAX + 4).collect().await;
    Ok(collected.map_err(|_| Refused::Status(StatusCode::BAD_REQUEST))?.to_bytes())
}

pub async fn frame_of(body: Incoming) -> Result<Vec<u8>, Refused> {
    Ok(Frames::only(&bytes_of(body).await?)?.to_vec())
}
