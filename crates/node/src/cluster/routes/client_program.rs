//! `GET /client`.

use std::env::consts::{ARCH, OS};
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use data_encoding::{BASE64, HEXLOWER};
use http::StatusCode;
use http::request::Parts;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{Query, any_text, matches_none};
use plimsoll_server::{parameters, problems};
use plimsoll_wire::problem::Kind;

use crate::cluster::state::Overview;

parameters! {
    pub(super) struct Wanted in Query {
        /// The system that the program is for, as `$(uname -s)-$(uname -m)`. If the node's is another, the response is 404.
        #[param(example = "Linux-x86_64")]
        system: Option<String> = any_text,
    }
}

problems! {
    OfClientProgram: NotFound;
}

/// Download the command line
///
/// The program that this node runs, so that client and cluster match. Any token opens it. It runs on the node's operating system
/// and processor, with the node's C library or a newer one.
#[utoipa::path(
    get,
    path = "/client",
    tag = "client",
    params(
        Wanted,
        ("If-None-Match" = Option<String>, Header, description = "The `ETag` of an earlier response."),
    ),
    responses(
        (status = 200, description = "The program.", body = String, content_type = "application/octet-stream", headers(
            ("Plimsoll-System" = String, description = "Its system, such as `linux-x86_64`."),
            ("Plimsoll-Sha256" = String, description = "Its SHA-256 hash, as `sha256sum` prints it."),
            ("ETag" = String, description = "The same hash, in double quotes."),
        )),
        (status = 304, description = "The client already has this program."),
        OfClientProgram,
    ),
)]
pub(super) async fn get_client(
    app: App,
    State(overview): State<Arc<Overview>>,
    head: Parts,
) -> Result<Response, ApiError> {
    app.rate_limits.check(&app.access.authenticate(&head.headers)?)?;
    let Query(wanted) = Query::<Wanted>::of(&head.uri)?;
    let system = format!("{OS}-{ARCH}");
    if let Some(wanted) = wanted.system.as_deref().map(normalized).filter(|wanted| *wanted != system) {
        let detail = format!(
            "this node has the program for {system}, and not for {wanted:.64}. Take it from the archives of release {}, or build \
             that version there: cargo install --locked --git URL plimsoll-cli. Every command is also a route of the HTTP API: see /docs",
            env!("CARGO_PKG_VERSION")
        );
        return Err(ApiError::new(Kind::NotFound, detail).in_field("system"));
    }
    let program = overview.program.get().ok_or_else(|| {
        ApiError::new(
            Kind::NotFound,
            "this node does not hand out its program: it is embedded in another one, or cannot read it",
        )
    })?;
    let digest = program.sha256().await.map_err(|error| {
        tracing::error!(%error, "cannot read the node's own program");
        ApiError::new(Kind::Internal, "the node cannot read its own program; see its log")
    })?;
    let hex = HEXLOWER.encode(digest.as_ref());
    let is_known = matches_none(&head.headers, &hex)?;
    let identity = [("etag", format!("\"{hex}\"")), ("plimsoll-sha256", hex), ("plimsoll-system", system)];
    if is_known {
        return Ok((StatusCode::NOT_MODIFIED, identity).into_response());
    }
    let content = [
        ("content-type", "application/octet-stream".to_owned()),
        ("content-length", program.size.to_string()),
        ("content-disposition", "attachment; filename=plimsoll".to_owned()),
        ("cache-control", "private, no-cache".to_owned()),
        ("repr-digest", format!("sha-256=:{}:", BASE64.encode(digest.as_ref()))),
    ];
    Ok((identity, content, Body::from_stream(program.pieces())).into_response())
}

/// The names of `uname` and of Docker, as Rust has them.
fn normalized(system: &str) -> String {
    let system = system.trim().to_lowercase().replace([' ', '/'], "-");
    system.replace("darwin", "macos").replace("amd64", "x86_64").replace("arm64", "aarch64")
}
