//! The metrics of the kernel: the process, its requests and their memory, and the health of its products.

use plimsoll_cluster::cluster::Cluster;

use super::app::App;
use crate::metrics::text_format::{counter, gauge, or_nan};

pub fn render(app: &App, text: &mut String) {
    let node = app.projections.identity().node;
    gauge(text, "plimsoll_build_info", "Always 1. The labels have the version and the id of the node.")
        .sample(format_args!("version=\"{}\",node=\"{node}\"", env!("CARGO_PKG_VERSION")), 1);
    gauge(text, "plimsoll_disk_free_bytes", "Free space on the data disk.").value(or_nan((app.free_bytes)()));
    let help = "How far the wall clock is ahead of the node's time, after a step that the node has not followed.";
    gauge(text, "plimsoll_clock_step_seconds", help).value(app.clock.step().unwrap_or_default().0 as f64 / 1e9);
    let help = "How far the latest timestamp lies in the future, after a clock that was ahead; else 0.";
    let ahead = app.projections.stamps_ahead(app.clock.time()).unwrap_or_default();
    gauge(text, "plimsoll_stamps_ahead_seconds", help).value(ahead.as_secs_f64());
    let help = "Lines of the log that were dropped because the reader of the log was too slow.";
    counter(text, "plimsoll_log_lines_lost_total", help).value((app.log_lines_lost)());
    app.health.render(text);
    render_credentials(app, text);
    app.access.issuers().render_metrics(text);

    let feeds = &app.requests.limits.change_feeds;
    gauge(text, "plimsoll_event_streams", "Open streams of server-sent events, including change feeds.")
        .value(app.requests.limits.event_streams.in_use() + feeds.in_use());
    gauge(text, "plimsoll_change_feeds", "Open change feeds.").value(feeds.in_use());
    let help = "The most change feeds that one tenant may have open. It follows from connections_max.";
    gauge(text, "plimsoll_tenant_change_feeds_max", help).value(feeds.caller_max);
    app.metrics.render(text);
    let help = "Memory used by the bodies of requests, at most 192 MiB. Small bodies are not counted.";
    gauge(text, "plimsoll_body_memory_bytes", help).value(app.requests.body_memory.bytes());
    let responses = &app.requests.response_memory;
    let help =
        "Memory used by responses that clients have yet to read, at most 128 MiB. Small responses are not counted.";
    gauge(text, "plimsoll_response_memory_bytes", help).value(responses.bytes());
    let help = "Connections of slow readers that were closed because other responses needed their memory.";
    counter(text, "plimsoll_response_evictions_total", help).value(responses.evictions());
}

fn render_credentials(app: &App, text: &mut String) {
    let of_peers = app.cluster.as_ref().and_then(Cluster::certificates_end);
    let of_clients = app.https.as_ref().and_then(|https| https.expires_at());
    if let Some(end) = of_peers.into_iter().chain(of_clients).min() {
        let help = "Time at which the first certificate of `tls` or `https_cert` expires.";
        gauge(text, "plimsoll_certificate_end_timestamp_seconds", help).value(end.get() / 1_000_000_000);
    }
    let help = "1 for each setting whose last reload has failed, so that its previous value is still in use.";
    gauge(text, "plimsoll_reload_failed", help)
        .by("setting", app.own_settings.failed_reloads().into_iter().map(|name| (name, 1)));
    gauge(text, "plimsoll_managed_tokens", "Managed API tokens that are neither revoked nor expired.")
        .value(app.managed_tokens.read().set.valid(app.access.now()).count());
}
