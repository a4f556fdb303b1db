//! The routes of members, of the ledger as a whole, and of its events.

mod activity;
mod client_program;
mod compaction;
mod event_origin;
mod events;
mod init;
mod ledger;
mod members;
mod nodes;

use plimsoll_server::http::mounted::Mounted;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::cluster::state::Overview;

pub(crate) fn router() -> OpenApiRouter<Mounted<Overview>> {
    OpenApiRouter::new()
        .routes(routes!(activity::list_activity))
        .routes(routes!(nodes::list_nodes))
        .routes(routes!(client_program::get_client))
        .routes(routes!(members::get_cluster))
        .routes(routes!(init::init_cluster))
        .routes(routes!(compaction::start_compaction, compaction::get_compaction))
        .routes(routes!(members::post_leave))
        .routes(routes!(members::delete_member))
        .routes(routes!(members::put_cut, members::delete_cut))
}

/// The routes that need the ledger.
pub(crate) fn ledger_router() -> OpenApiRouter<Mounted<()>> {
    OpenApiRouter::new()
        .routes(routes!(events::get_events))
        .routes(routes!(event_origin::get_origin))
        .routes(routes!(ledger::post_ledger))
        .routes(routes!(ledger::post_recovery))
        .routes(routes!(ledger::get_verification))
}
