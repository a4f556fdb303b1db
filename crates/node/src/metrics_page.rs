//! `GET /metrics`: the metrics of the kernel and of each product.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use futures_util::FutureExt as _;
use http::{HeaderMap, header};
use plimsoll_ledger_server::ledger::node_ledger::consensus_of;
use plimsoll_ledger_server::{reports, repositories, whereabouts};
use plimsoll_server::http::access::VisibleNames;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::mounted::Mounted;
use plimsoll_server::metrics::text_format::gauge;
use plimsoll_wire::problem::Problem;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::backup::last_backup;
use crate::cluster::{ledger_metrics, member_metrics};
use crate::products::Products;

/// The media type of Prometheus' text format.
const METRICS_MEDIA_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The labels whose values are names that users chose. A series that names a queue, a repository, a source or an environment also has `tenant`.
const LABELS_WITH_NAMES: [&str; 3] = ["tenant=\"", "issuer=\"", "webhook=\""];

pub(crate) fn router() -> OpenApiRouter<Mounted<Products>> {
    OpenApiRouter::new().routes(routes!(metrics))
}

/// Read the metrics of the node, in the text format of Prometheus
///
/// A token with the scope `metrics` gets all series. Until the node has such a token, anybody can read the series that name no tenant,
/// issuer or webhook, and a token with the scope `read` also gets those of its own tenant.
#[utoipa::path(
    get,
    path = "/metrics",
    operation_id = "metrics",
    tag = "operations",
    responses(
        (status = 200, description = "The metrics", body = String, content_type = "text/plain"),
        (status = 401, description = "The node has a token for its metrics, and the request has no known token.", body = Problem,
            content_type = "application/problem+json"),
        (status = 403, description = "The token lacks the scope `metrics`.", body = Problem, content_type = "application/problem+json"),
    ),
    security((), ("bearer" = []))
)]
async fn metrics(app: App, State(products): State<Arc<Products>>, headers: HeaderMap) -> Result<Response, ApiError> {
    let visible = app.access.authorize_metrics(&headers)?;
    let text = hide_names(&render(&app, &products).await, &visible);
    Ok(([(header::CONTENT_TYPE, METRICS_MEDIA_TYPE)], text).into_response())
}

/// Leaves out the series with names that the caller may not see, and counts them, because the alerts on them cannot fire.
fn hide_names(page: &str, visible: &VisibleNames) -> String {
    let (mut text, mut hidden) = (String::with_capacity(page.len()), 0_u64);
    for line in page.split_inclusive('\n') {
        let has_name = || !line.starts_with('#') && LABELS_WITH_NAMES.iter().any(|label| line.contains(label));
        let is_shown = match visible {
            VisibleNames::All => true,
            VisibleNames::OfTenant(tenant) => !has_name() || line.contains(&format!("{{tenant=\"{tenant}\"")),
            VisibleNames::None => !has_name(),
        };
        if is_shown {
            text.push_str(line);
        } else {
            hidden += 1;
        }
    }
    let help = "Series that are left out of this page, because they have names and the request has no token with the scope metrics.";
    gauge(&mut text, "plimsoll_hidden_series", help).value(hidden);
    text
}

async fn render(app: &App, products: &Products) -> String {
    let mut text = String::new();
    plimsoll_server::http::metrics::render(app, &mut text);
    products.projections.render_metrics(&mut text);
    last_backup::render_metrics(app, &mut text);
    if let Some(cluster) = &app.cluster {
        member_metrics::render(cluster, &mut text);
    }
    if !app.runs_only_projections {
        // These compare histories, for example. A panic there must not blind the alerts of the projection store.
        match AssertUnwindSafe(render_other_products(app, products)).catch_unwind().await {
            Ok(others) => text.push_str(&others),
            Err(_) => app.health.count_panic("metrics"),
        }
    }
    text
}

async fn render_other_products(app: &App, products: &Products) -> String {
    let mut text = String::new();
    ledger_metrics::render(consensus_of(app), &mut text);
    products.packages.render_metrics(&mut text);
    products.validation.render_metrics(&mut text).await;
    repositories::metrics::render(&products.repositories, &mut text);
    reports::metrics::render(app, &products.reports, &mut text);
    products.forges.metrics.render(&mut text);
    whereabouts::metrics::render(app, &products.whereabouts, &mut text).await;
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_metrics_need_no_token_and_have_the_media_type_of_prometheus() {
        let (app, _writer) = App::in_memory();
        let products = Arc::new(Products::idle(&app));
        let response = metrics(app, State(products), HeaderMap::new()).await.unwrap();
        assert_eq!(response.headers()[header::CONTENT_TYPE], "text/plain; version=0.0.4; charset=utf-8");
    }
}
