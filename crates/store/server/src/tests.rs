//! The API of the kernel and the projection store, without any other product.

pub(crate) mod old_conflict;

use std::sync::Arc;

use axum::Router;

use crate::http::app::App;
use crate::http::cors::CorsOrigins;
use crate::http::middleware::{Api, Shortcuts, with_fallbacks};
use crate::http::mounted::Mounted;
use crate::http::probes;
use crate::projections::plane::{ProjectionPlane, ProjectionSettings};
use crate::projections::{artifact_in_query, routes};
use crate::tasks::supervisor::Supervisor;

/// The routes of a node whose only task is the shared feed, and `more`.
pub(crate) fn router(more: Router, app: &App, origins: &CorsOrigins) -> Router {
    let plane = ProjectionPlane::start(app, &mut Supervisor::default(), ProjectionSettings::default());
    tokio::spawn(Arc::clone(&plane.feed).run());
    let metrics = {
        let app = app.clone();
        let plane = Arc::clone(&plane);
        axum::routing::get(async move || {
            let mut text = String::new();
            crate::http::metrics::render(&app, &mut text);
            plane.render_metrics(&mut text);
            text
        })
    };
    let projections = Router::from(routes::router()).with_state(Mounted { app: app.clone(), product: plane });
    let probes = Router::from(probes::router()).with_state(Mounted { app: app.clone(), product: Arc::default() });
    with_fallbacks(projections.merge(probes).route("/metrics", metrics).merge(more), origins, |_, _| None)
}

/// The same behind the middleware.
pub(crate) fn api(more: Router, app: &App, origins: &CorsOrigins) -> Api {
    let shortcuts = Shortcuts {
        resolve_alias: artifact_in_query::resolve,
        cached_read: routes::cursor::fast_path,
        writes_to_ledger: |_, _| false,
    };
    Api::new(router(more, app, origins), shortcuts, app.clone(), 0, origins)
}
