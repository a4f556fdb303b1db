//! The routes below `/writes`: the log of a tenant's writes, and undoing, redoing and erasing them.

mod author_check;
mod feed;
mod log;
mod place;
mod reader;
mod repair;
mod repair_report;
mod selection;

use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

pub(super) use self::selection::author_named;
use crate::http::mounted::Mounted;
use crate::projections::plane::ProjectionPlane;

pub(super) fn router() -> OpenApiRouter<Mounted<ProjectionPlane>> {
    OpenApiRouter::new()
        .routes(routes!(log::list_writes))
        .routes(routes!(feed::follow_writes))
        .routes(routes!(repair::undo_writes))
        .routes(routes!(repair::redo_writes))
        .routes(routes!(repair::erase_writes))
}
