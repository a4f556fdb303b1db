//! Positions of the change feed in requests, and reads that wait for one.
//!
//! Behind a load balancer, an event comes from one member and the read that it causes goes to another. With the position of the event, that
//! read has at least what the event told.

use std::time::Duration;

use axum::response::{IntoResponse as _, Response};
use http::HeaderMap;
use plimsoll_storage::projection::Bookmark;
use plimsoll_wire::problem::Kind;
use tokio::time::{Instant, sleep_until};
use utoipa::IntoParams;
use utoipa::openapi::ObjectBuilder;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};

use crate::http::access::Caller;
use crate::http::app::{App, stopped};
use crate::http::error::ApiError;
use crate::http::extract::optional_header;
use crate::http::extract::{Wait, preferred_wait};
use crate::http::response::PREFERENCE_APPLIED;
use crate::parameters;
use crate::projections::feed::binding::BoundPosition;
use crate::projections::feed::origin::{Origin, expanded, gone};

/// How long a read waits without `Prefer`. Even a node that lacks nothing may need a round trip to find that out.
const WAIT_DEFAULT: Duration = Duration::from_secs(1);

parameters! {
    pub(super) struct AtLeast in Query {
        /// The `id` of an event of the change feed, from any member. The response has all that this member had then. If that is not here
        /// yet, the node waits for a second, or as long as `Prefer: wait=N` allows, and then responds with 504.
        #[param(value_type = Option<String>, pattern = "^[0-9a-f]{16}-[0-9a-f]{16}-[0-9]{1,19}(-[0-9]{1,19}-[0-9a-f]{32,})?([.][0-9a-f]{8}){0,2}$")]
        position: Option<Bookmark> = |text: &str| text.parse().map(|position: BoundPosition| position.bookmark),
    }
}

/// Documents the header that [`AtLeast::then`] reads.
pub(super) struct PreferWait;

impl IntoParams for PreferWait {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let meaning = "`wait=N`: the longest time to wait for `position`, in seconds, at most 50.";
        let header = ParameterBuilder::from(optional_header("Prefer", meaning, ObjectBuilder::new()));
        vec![header.example(Some("wait=5".into())).build()]
    }
}

impl AtLeast {
    /// Answers with `read` once this node has reached the position, if the request has one.
    pub(super) async fn then(
        &self,
        app: &App,
        (caller, headers): (&Caller, &HeaderMap),
        read: impl Future<Output = Result<Response, ApiError>>,
    ) -> Result<Response, ApiError> {
        let wait = self.position.as_ref().and_then(|_| preferred_wait(headers));
        let deadline = wait.map(Wait::deadline);
        let response = match self.reach(app, caller, deadline).await {
            Ok(()) => read.await,
            Err(error) => Err(error),
        };
        Ok((wait.map(|wait| [(PREFERENCE_APPLIED, wait.applied())]), response).into_response())
    }

    /// Waits for the position, until the deadline that the client has asked for.
    pub(super) async fn reach(&self, app: &App, caller: &Caller, deadline: Option<Instant>) -> Result<(), ApiError> {
        let Some(bookmark) = &self.position else { return Ok(()) };
        let bookmark = &expanded(app, bookmark);
        let Origin::Member(cluster, position) = Origin::of(app, bookmark)? else { return Ok(()) };
        if cluster.has_reached(position) {
            return Ok(());
        }
        let deadline = deadline.unwrap_or_else(|| Instant::now() + WAIT_DEFAULT);
        let _permit = app.requests.limits.waits.acquire_as(caller)?;
        let _counted = app.metrics.waiter();
        let mut stopping = app.stopping.clone();
        tokio::select! {
            biased;
            () = stopped(&mut stopping) => Err(ApiError::stopping()),
            reached = cluster.catch_up_to(position) => reached.map_err(gone),
            () = sleep_until(deadline) => {
                let node = bookmark.position.node;
                let detail = format!("this node may lack changes that node {node} had at that position: try again, with a longer `Prefer: wait=N`");
                Err(ApiError::new(Kind::NotYetReplicated, detail))
            }
        }
    }
}
