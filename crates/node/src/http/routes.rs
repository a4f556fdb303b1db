//! The routes of the projection plane, and in `ledger` those of the ledger: one module each, its contract beside its handler.
//!
//! A handler authorizes first, reads the request second, and looks at the store last; so a client without a token
//! learns nothing of what there is.

mod accepted_write;
mod activity;
mod batch;
mod changes;
mod client_program;
mod cluster;
mod conflicts;
mod cursor;
mod cursors;
mod explanation;
mod history;
mod ledger;
mod listing;
mod nodes;
mod page;
mod problems;
mod projection;
mod retirement;
mod search_text;
mod submitting;
#[cfg(test)]
mod tests;
mod transition;

use axum::response::Response;
use http::Request;
use tokio::sync::watch;
use utoipa::openapi::path::ParameterIn;
use utoipa::openapi::schema::SchemaType;
use utoipa::openapi::{OpenApi, RefOr, Schema, Type};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::app::App;

/// All routes.
pub(crate) fn router() -> OpenApiRouter<App> {
    let mut router = OpenApiRouter::new()
        .routes(routes!(transition::post_transition))
        .routes(routes!(batch::post_batch))
        .routes(routes!(listing::list_projections))
        .routes(routes!(listing::list_statuses))
        .routes(routes!(changes::get_changes))
        .routes(routes!(cursors::post_cursors))
        .routes(routes!(projection::get_projection, retirement::delete_projection))
        .routes(routes!(cursor::get_cursor))
        .routes(routes!(history::get_history))
        .routes(routes!(conflicts::get_conflicts))
        .routes(routes!(conflicts::list_conflicts))
        .routes(routes!(explanation::get_explanation))
        .routes(routes!(activity::list_activity))
        .routes(routes!(nodes::list_nodes))
        .routes(routes!(client_program::get_client))
        .routes(routes!(cluster::get_cluster))
        .routes(routes!(cluster::post_leave))
        .routes(routes!(cluster::delete_member))
        .routes(routes!(cluster::put_cut, cluster::delete_cut))
        .merge(ledger::router());
    strip_null_headers(router.get_openapi_mut());
    router
}

/// Answers the most frequent reads without the router, if possible.
pub(crate) fn fast_path<B>(app: &App, request: &Request<B>) -> Option<Response> {
    cursor::fast_path(app, request).or_else(|| ledger::directives::fast_path(app, request))
}

/// Returns when the node stops. A dropped sender does not count as stopping.
pub(crate) async fn stopped(stopping: &mut watch::Receiver<bool>) {
    if stopping.wait_for(|stopping| *stopping).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// A header is there or not; `utoipa` describes one that need not be there as one that may be `null`.
fn strip_null_headers(description: &mut OpenApi) {
    let items = description.paths.paths.values_mut();
    let operations = items
        .flat_map(|item| [&mut item.get, &mut item.post, &mut item.put, &mut item.patch, &mut item.delete])
        .flatten();
    for parameter in operations.flat_map(|operation| operation.parameters.iter_mut().flatten()) {
        if let RefOr::T(parameter) = parameter
            && let (ParameterIn::Header, Some(RefOr::T(Schema::Object(schema)))) =
                (&parameter.parameter_in, &mut parameter.schema)
            && let SchemaType::Array(types) = &schema.schema_type
            && let Some(present) = types.iter().find(|one| **one != Type::Null)
        {
            schema.schema_type = SchemaType::Type(present.clone());
        }
    }
}
