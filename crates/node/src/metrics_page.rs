//! The text of `GET /metrics`.

use plimsoll_cluster::blobs::BlobStore;

use crate::backup::last_backup;
use crate::http::app::App;
use crate::metrics::Metrics;
use crate::{reports, repositories, whereabouts};

pub(crate) async fn render(app: &App) -> String {
    let mut text =
        app.metrics.render(&app.projections, (app.free_bytes)(), app.cluster.as_ref(), (app.log_lines_lost)());
    Metrics::render_tenants(&mut text, &app.projections, &app.access.tenants());
    let damaged_files = app.blobs.as_ref().map_or(0, BlobStore::damaged);
    Metrics::render_rest(&mut text, damaged_files, app.ledger.as_ref(), app.requests.body_memory.bytes());
    let responses = &app.requests.response_memory;
    Metrics::render_response_memory(&mut text, responses.bytes(), responses.evictions());
    Metrics::render_clock_step(&mut text, app.clock.step());
    Metrics::render_index_lag(&mut text, app.indexes.artifacts.lag(&app.projections));
    Metrics::render_backup_age(&mut text, last_backup::read(&app.projections).map(|time| app.clock.time().since(time)));
    app.metrics.render_validation(&mut text, &app.queues).await;
    repositories::metrics::render(&app.repositories, &mut text);
    reports::metrics::render(app, &mut text);
    whereabouts::metrics::render(app, &mut text).await;
    text
}
