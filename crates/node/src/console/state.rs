//! The state that all requests to the console share.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;

use axum::Router;
use plimsoll_wire::problem::Kind;

use crate::http::access::Access;
use crate::http::app::App;
use crate::http::error::ApiError;

pub(super) struct Console {
    pub(super) app: App,
    pub(super) sessions: Arc<Access>,
    /// The routes of the API, which here take sessions in place of tokens.
    pub(super) api: Router,
    /// How many pages follow their changes.
    pub(super) live_pages: AtomicU32,
}

impl Console {
    pub(super) fn new(api: Router<App>, app: &App) -> Self {
        let sessions = Arc::new(app.access.of_sessions());
        // A path matches no route if the address of a page lacks a name.
        let incomplete =
            async || ApiError::new(Kind::BadRequest, "the address is incomplete: it lacks the name of what to show");
        let api = api.fallback(incomplete).with_state(app.for_console(Arc::clone(&sessions)));
        Self { app: app.clone(), sessions, api, live_pages: AtomicU32::new(0) }
    }
}
