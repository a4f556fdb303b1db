//! The state that all requests to the console share.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;

use axum::Router;
use plimsoll_wire::problem::Kind;

use crate::http::access::Access;
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::repositories::all::Repositories;

pub(super) struct Console {
    pub(super) app: App,
    /// Open pages follow their histories.
    pub(super) repositories: Repositories,
    pub(super) sessions: Arc<Access>,
    /// The routes of the API, which here take sessions in place of tokens.
    pub(super) api: Router,
    /// How many pages follow their changes.
    pub(super) live_pages: AtomicU32,
}

impl Console {
    pub(super) fn new(app: &App, repositories: Repositories, api: impl FnOnce(&App) -> Router) -> Self {
        let sessions = Arc::new(app.access.of_sessions());
        // A path matches no route if the address of a page lacks a name.
        let incomplete =
            async || ApiError::new(Kind::BadRequest, "the address is incomplete: it lacks the name of what to show");
        let api = api(&app.for_console(Arc::clone(&sessions))).fallback(incomplete);
        Self { app: app.clone(), repositories, sessions, api, live_pages: AtomicU32::new(0) }
    }
}
