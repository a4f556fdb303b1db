//! The routes of directives, their revisions, and their pull requests.

mod comparison;
mod directive;
mod pull_requests;
mod revisions;
mod tree;

use plimsoll_server::http::mounted::Mounted;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::directives::comparison_cache::ComparisonCache;

pub fn router() -> OpenApiRouter<Mounted<ComparisonCache>> {
    OpenApiRouter::new()
        .routes(routes!(directive::list_directives))
        .routes(routes!(
            directive::get_directive,
            directive::put_directive,
            directive::patch_directive,
            directive::delete_directive
        ))
        .routes(routes!(tree::list_folder))
        .routes(routes!(revisions::list_revisions))
        .routes(routes!(revisions::list_revisions_of_before))
        .routes(routes!(revisions::get_revision))
        .routes(routes!(comparison::compare))
        .routes(routes!(pull_requests::put_state))
}
