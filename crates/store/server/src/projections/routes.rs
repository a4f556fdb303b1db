//! The routes of the projection plane, with one module for each.

mod accepted_write;
mod amendments;
mod artifact_path;
mod batch;
mod changes;
mod conflicts;
mod counts;
pub mod cursor;
mod cursors;
mod deletions;
mod explanation;
mod filter_warnings;
mod filters;
mod history;
mod listing;
mod past;
mod position;
mod projection;
mod replication;
mod retirement;
mod submitting;
#[cfg(test)]
mod tests;
mod transition;
mod undelete;
mod writes;

use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::http::mounted::Mounted;
use crate::projections::plane::ProjectionPlane;

pub fn router() -> OpenApiRouter<Mounted<ProjectionPlane>> {
    OpenApiRouter::new()
        .routes(routes!(transition::post_transition))
        .routes(routes!(batch::post_batch))
        .routes(routes!(listing::list_projections))
        .routes(routes!(counts::list_statuses))
        .routes(routes!(counts::list_status_groups))
        .routes(routes!(counts::list_attribute_values))
        .routes(routes!(counts::list_attribute_names))
        .routes(routes!(changes::get_changes))
        .routes(routes!(cursors::post_cursors))
        .routes(routes!(projection::get_projection, retirement::delete_projection))
        .routes(routes!(undelete::undelete_projection))
        .routes(routes!(retirement::list_retirements, deletions::delete_projections))
        .routes(routes!(cursor::get_cursor))
        .routes(routes!(history::get_history))
        .routes(routes!(conflicts::get_conflicts))
        .routes(routes!(conflicts::list_conflicts))
        .routes(routes!(explanation::get_explanation))
        .merge(writes::router())
}
