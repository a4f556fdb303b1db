//! The routes of packages, their files, and uploads.

mod downloads;
mod files;
mod form;
mod incoming_bytes;
mod listing;
mod package;
mod retention;
mod small_files;
mod uploads;

use plimsoll_server::http::mounted::Mounted;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::packages::state::Packages;

pub fn router() -> OpenApiRouter<Mounted<Packages>> {
    OpenApiRouter::new()
        .routes(routes!(listing::list_packages, package::post_package))
        .routes(routes!(listing::list_producers))
        .routes(routes!(package::get_provenance))
        .routes(routes!(package::get_package, package::delete_package))
        .routes(routes!(package::finalize_package))
        .routes(routes!(retention::post_extension))
        .routes(routes!(retention::put_hold, retention::delete_hold))
        .routes(routes!(files::list_files, files::post_file))
        .routes(routes!(files::post_files))
        .routes(routes!(small_files::post_small_files))
        .routes(routes!(files::get_file))
        .routes(routes!(uploads::post_upload))
        .routes(routes!(uploads::get_upload, uploads::patch_upload, uploads::delete_upload))
        .routes(routes!(uploads::completing::complete_upload))
        .routes(routes!(downloads::download_file))
        .routes(routes!(downloads::download_blob))
        .routes(routes!(downloads::get_manifest))
        .routes(routes!(downloads::get_manifest_json))
        .routes(routes!(downloads::get_archive))
}
