//! What the server asks of the ledger: for the probes, and for the requests that a node with a full disk passes on.

use std::any::Any;

use axum::body::Body;
use axum::response::Response;
use futures_util::future::BoxFuture;
use http::Request;

use super::app::App;
use super::error::ApiError;

/// A node's part in the ledger. The ledger's routes find their own type behind it, through [`Any`].
pub trait Ledger: Any + Send + Sync {
    /// Why this node has no part in the ledger any more, if it had one.
    fn trouble(&self, app: &App) -> Option<String>;

    /// Why a rollout must not stop the next node yet.
    fn rollout_obstacle<'a>(&'a self, app: &'a App) -> BoxFuture<'a, Option<String>>;

    /// Whether this node cannot store a write to the ledger, and another member may.
    fn needs_proxy(&self, app: &App) -> bool;

    /// Passes such a write on to another member, and returns its response.
    fn proxy(&self, app: App, request: Request<Body>) -> BoxFuture<'static, Result<Response, ApiError>>;

    /// Whether this node takes the writes that other members pass on.
    fn takes_proxied(&self, app: &App) -> bool;
}
