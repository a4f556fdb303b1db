//! Liveness, readiness, and the end of the start. They show no artifacts, and need no token.

use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use plimsoll_cluster::cluster::Cluster;
use plimsoll_storage::error::Fence;
use plimsoll_wire::http::v1::{Health, Readiness};
use plimsoll_wire::problem::Kind;
use serde::Serialize;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::error::kind_of;
use super::response::json;
use crate::http::app::App;
use crate::http::mounted::Mounted;

/// Whether a path is a probe, or the page of metrics.
pub(crate) fn is_probe(path: &str) -> bool {
    matches!(path, "/healthz" | "/readyz" | "/startupz" | "/metrics")
}

pub fn router() -> OpenApiRouter<Mounted<()>> {
    OpenApiRouter::new().routes(routes!(healthz)).routes(routes!(readyz)).routes(routes!(startupz))
}

/// Check that the process is alive, for a supervisor
#[utoipa::path(
    get,
    path = "/healthz",
    operation_id = "healthz",
    tag = "operations",
    responses((status = 200, description = "The process is alive", body = Health)),
    security(())
)]
async fn healthz(app: App) -> Response {
    let health = Health {
        status: "ok".to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        node_id: app.projections.identity().node.to_string(),
    };
    uncached_json(StatusCode::OK, &health)
}

/// Check whether the node should receive requests, for a load balancer
///
/// If the disk is full, `ready` is false but the status is still 200: the node serves reads, and accepts writes again when there is room.
/// If the load balancer removed it, the other nodes would get its reads, and fill up as well. The same holds if the clock of the node is
/// wrong, if no other member accepts its writes, if it has found damaged data, or if it no longer takes part in the ledger: `trouble` has
/// the reason. A node that joins a cluster is ready when it has all data that the others had at that time.
#[utoipa::path(
    get,
    path = "/readyz",
    operation_id = "readyz",
    tag = "operations",
    responses(
        (status = 200, description = "Send requests. If only reads are served, `ready` is false, with a reason",
            body = Readiness),
        (status = 503, description = "Send no requests: the node is stopping or catching up, or its disk \
            failed", body = Readiness)
    ),
    security(())
)]
async fn readyz(app: App) -> Response {
    let reason = unready(&app);
    let takes_requests = reason.is_none_or(serves_reads) && app.projections.is_readable();
    let status = if takes_requests { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    // Most data of a damaged node can still be read.
    let reason = reason.or_else(|| app.projections.damage().map(|_| Kind::StorageFailed));
    // An event that one node cannot apply may be too much for all of them. They serve projections all the same.
    let reason = reason.or_else(|| ledger_trouble(&app).map(|_| Kind::NotReady));
    uncached_json(status, &Readiness { ready: reason.is_none(), reason: reason.map(Kind::uri), trouble: trouble(&app) })
}

/// Check whether the node has rejoined its cluster and the ledger, for a rollout
///
/// Stop the next node only after this has answered 200: the node has caught up with the projections and the ledger, and three members vote again. A node
/// that has lost the ledger keeps answering 503. For trouble at other members, such as a voter that is down or a missing leader, it
/// waits only until 20 seconds after its start. After the first 200 the answer no longer changes.
#[utoipa::path(
    get,
    path = "/startupz",
    operation_id = "startupz",
    tag = "operations",
    responses(
        (status = 200, description = "The node has started", body = Readiness),
        (status = 503, description = "Do not stop another node: `trouble` says what this one waits for", body = Readiness)
    ),
    security(())
)]
async fn startupz(app: App) -> Response {
    let has_started = &app.requests.has_started;
    let trouble = if has_started.load(Ordering::Relaxed) { None } else { rollout_obstacle(&app).await };
    has_started.fetch_or(trouble.is_none(), Ordering::Relaxed);
    if let Some(reason) = &trouble
        && app.requests.startup_obstacle.lock().replace(reason.clone()) != trouble
    {
        tracing::info!(reason, "the startup probe /startupz does not pass yet");
    }
    let status = if trouble.is_none() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let reason = trouble.as_ref().map(|_| Kind::NotReady.uri());
    uncached_json(status, &Readiness { ready: trouble.is_none(), reason, trouble })
}

async fn rollout_obstacle(app: &App) -> Option<String> {
    if let Some(cluster) = &app.cluster {
        if !cluster.is_ready() || cluster.outdated().is_some() {
            return trouble(app).or_else(|| Some("this node is catching up with its cluster".to_owned()));
        }
        // Such a node is not cut off: its own version or settings keep it out.
        let is_connected = cluster.members().iter().any(|member| member.is_connected);
        if !is_connected && let Some(refusal) = cluster.seed_refusal() {
            return Some(refusal);
        }
    }
    app.ledger.as_ref()?.rollout_obstacle(app).await
}

/// An answer that no cache keeps: it is about this moment.
fn uncached_json(status: StatusCode, body: &impl Serialize) -> Response {
    (status, [(header::CACHE_CONTROL, "no-store")], json(body)).into_response()
}

/// Whether a node that is not ready for this reason is to get reads all the same.
const fn serves_reads(reason: Kind) -> bool {
    matches!(reason, Kind::DiskFull | Kind::ClockFenced | Kind::UnderReplicated)
}

/// The reason to tell, of all that there are in their order: one that forbids reads comes before those that do not. So a node that has not
/// caught up gets no reads, though its disk is full too.
fn decisive(reasons: impl IntoIterator<Item = Kind>) -> Option<Kind> {
    // `false` is less than `true`, and the first of equals is chosen.
    reasons.into_iter().min_by_key(|reason| serves_reads(*reason))
}

/// What a write would be answered with now, as far as the node itself can tell.
pub fn unready(app: &App) -> Option<Kind> {
    let failed = || app.projections.failure().map(kind_of);
    let stopping =
        || (*app.stopping.borrow() || app.is_draining() || app.is_unready_for_test()).then_some(Kind::NotReady);
    let lacks_data = |cluster: &Cluster| !cluster.is_ready() || cluster.outdated().is_some();
    let joining = || app.cluster.as_ref().is_some_and(lacks_data).then_some(Kind::NotReady);
    let fenced = || {
        app.projections.fence().map(|fence| match fence {
            Fence::Clock | Fence::Ahead => Kind::ClockFenced,
            Fence::Uncompared | Fence::Identity | Fence::NoMember => Kind::NotReady,
        })
    };
    let full = || is_disk_full(app).then_some(Kind::DiskFull);
    let unheard = || {
        let is_heard = |cluster: &Cluster| cluster.unacknowledged_for().is_none() && !cluster.is_refused_by_seeds();
        let is_unheard = app.lacks_peer_port || !app.cluster.as_ref().is_none_or(is_heard);
        is_unheard.then_some(Kind::UnderReplicated)
    };
    let reason = decisive([failed(), stopping(), joining(), fenced(), full(), unheard()].into_iter().flatten());
    // The store notices a failed engine only at its next check.
    reason.or_else(|| (!app.projections.is_readable()).then_some(Kind::StorageFailed))
}

fn is_disk_full(app: &App) -> bool {
    let reserve_bytes = app.reserve_bytes.saturating_add(app.projections.room_needed());
    (app.free_bytes)().is_some_and(|free| free < reserve_bytes)
}

fn ledger_trouble(app: &App) -> Option<String> {
    app.ledger.as_ref()?.trouble(app)
}

/// What is wrong between this node and the other members, or with its clock, its disk, an issuer or a product, if anything is.
pub fn trouble(app: &App) -> Option<String> {
    let without_peer_port = "this node is a member of a cluster, but was started without peer_listen: it may lack data \
                             of the other members, and they do not receive its writes";
    if app.lacks_peer_port {
        return Some(Vec::from_iter(app.projections.damage().into_iter().chain([without_peer_port])).join("; "));
    }
    let unheard =
        |since: Duration| format!("for {} s no other member has received this node's writes", since.as_secs());
    let alone = |since: Duration| {
        format!(
            "for {} s it has acknowledged writes with one copy, because no other member of its region confirms them in time",
            since.as_secs()
        )
    };
    let of_cluster = |cluster: &Cluster| {
        let refused = cluster.disputed_removal().or_else(|| cluster.outdated());
        let unreplicated = refused.or_else(|| cluster.unacknowledged_for().map(unheard));
        unreplicated.or_else(|| cluster.seed_refusal()).or_else(|| cluster.answering_alone_for().map(alone))
    };
    let of_restore = app.cluster.as_ref().and_then(Cluster::restore_conflict);
    let awaited_cluster = app.cluster.as_ref().filter(|_| of_restore.is_none()).and_then(Cluster::awaited_cluster);
    let of_cluster = of_restore.or_else(|| app.cluster.as_ref().and_then(of_cluster)).or_else(|| ledger_trouble(app));
    let troubles = [
        app.projections.damage().map(str::to_owned),
        awaited_cluster,
        of_cluster,
        failed_reloads(app),
        disk_trouble(app),
        wrong_clock(app),
        stamps_ahead(app),
        clock_trouble(app),
        app.access.issuers().trouble(),
        app.health.trouble(|_| true),
    ];
    troubles.into_iter().flatten().reduce(|one, other| format!("{one}; {other}"))
}

/// The setting that would make this node faster, if there is one.
pub fn advice(app: &App) -> Option<String> {
    let index = app.projections.index_statistics();
    let mib = index.budget_bytes >> 20;
    index.is_budget_short.then(|| {
        format!("some lists and counts are slow, because their index does not fit in {mib} MiB: raise index_mib")
    })
}

/// The cause is left out, because anybody can read this.
fn failed_reloads(app: &App) -> Option<String> {
    let settings = app.own_settings.failed_reloads().join(", ");
    (!settings.is_empty())
        .then(|| format!("the reload of {settings} has failed, so the previous value is still in use: see the log"))
}

fn disk_trouble(app: &App) -> Option<String> {
    if app.ledger.as_ref().is_some_and(|ledger| ledger.needs_proxy(app)) {
        return Some("the disk is full: other members take this node's writes to the ledger, and it refuses reads of the ledger after the first".to_owned());
    }
    is_disk_full(app).then(|| "the disk is full".to_owned())
}

fn wrong_clock(app: &App) -> Option<String> {
    let advice = "this node's time differs from that of the other members: correct its clock. If most members are \
                  lost, restart the node afterwards, because they cannot confirm its time";
    (app.projections.fence() == Some(Fence::Clock)).then(|| advice.to_owned())
}

fn stamps_ahead(app: &App) -> Option<String> {
    let refused = match app.projections.fence() {
        Some(Fence::Ahead) => "posts are refused",
        None if app.projections.stamps_ahead(app.clock.time()).is_some() => "posts with occurred_at may be refused",
        _ => return None,
    };
    let latest = app.projections.latest_time().ok()?;
    Some(format!(
        "the clock was ahead: {refused} until {latest}, the latest timestamp. A backup and a restore give new timestamps"
    ))
}

fn clock_trouble(app: &App) -> Option<String> {
    let step = app.clock.step()?;
    let direction = if step.0 > 0 { "forward" } else { "back" };
    let until = if app.cluster.as_ref().is_some_and(|cluster| cluster.size() > 1) {
        "the other members confirm the step"
    } else {
        "the step has lasted a minute"
    };
    let seconds = step.abs().as_secs_f64();
    Some(format!(
        "the wall clock was stepped {direction} by {seconds:.1} s: this node keeps the time that it had until {until}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A commit that fails on a full disk is told before a look at what is missing here.
    #[test]
    fn not_ready_takes_precedence_over_other_readiness_problems() {
        let both = [Kind::DiskFull, Kind::NotReady];
        assert_eq!(decisive(both), Some(Kind::NotReady));
        assert_eq!(decisive([Kind::DiskFull, Kind::UnderReplicated]), Some(Kind::DiskFull));
        assert_eq!(decisive([]), None);
    }
}
