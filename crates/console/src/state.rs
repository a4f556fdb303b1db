//! The state that all requests to the console share.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;

use axum::Router;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_server::http::access::Access;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::turns::Turns;
use plimsoll_wire::problem::Kind;

use crate::histories::Histories;

pub(crate) struct Console {
    pub(crate) app: App,
    pub(crate) ledger: Option<Consensus>,
    pub(crate) histories: Box<dyn Histories>,
    pub(crate) sessions: Arc<Access>,
    /// The routes of the API, which here take sessions in place of tokens.
    pub(crate) api: Router,
    /// How many pages follow their changes.
    pub(crate) live_pages: AtomicU32,
    pub(crate) turns: Turns,
}

impl Console {
    pub(crate) fn new(
        app: &App,
        ledger: Option<Consensus>,
        histories: Box<dyn Histories>,
        api: impl FnOnce(&App) -> Router,
    ) -> Self {
        let sessions = Arc::new(app.access.of_sessions());
        // A path matches no route if the address of a page lacks a name.
        let incomplete =
            async || ApiError::new(Kind::BadRequest, "the address is incomplete: it lacks the name of what to show");
        let api = api(&app.for_console(Arc::clone(&sessions))).fallback(incomplete);
        Self {
            app: app.clone(),
            ledger,
            histories,
            sessions,
            api,
            live_pages: AtomicU32::new(0),
            turns: Turns::default(),
        }
    }
}
