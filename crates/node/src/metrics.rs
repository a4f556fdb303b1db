//! The metrics of a node, for Prometheus.
//!
//! All counters are created at the start, from the routes and the table of problems, so a request only adds to atomics.
//! The state of the store is read at each scrape. There is no global registry: two nodes in one process count separately.

mod histogram;
pub(crate) mod text_format;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use http::{Method, StatusCode};
use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::consensus::Consensus;
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_domain::skew::Skew;
use plimsoll_store::projection::Projections;
use plimsoll_wire::problem::{Kind, Problem};

use histogram::Histogram;
use text_format::{Family, counter, gauge, or_nan};

use crate::cluster::{ledger_metrics, member_metrics};
use crate::forge_api::metrics::GithubMetrics;
use crate::validation::leader::webhooks::Webhook;
use crate::validation::metrics::{render_queues, render_webhooks};
use crate::validation::queues::Queues;
use crate::validation::stovepipe::metrics::GrpcMetrics;

/// The label of requests that match no route.
const NO_ROUTE: &str = "none";

/// Classes of status, 1xx to 5xx. The last one is that of a status alone, which tells that something has not come yet,
/// and nothing about the node: among the 5xx it would raise alarms.
const CLASSES: [&str; 6] = ["1xx", "2xx", "3xx", "4xx", "5xx", "504"];

/// The index of a status in [`CLASSES`].
fn class(status: StatusCode) -> usize {
    match status {
        StatusCode::GATEWAY_TIMEOUT => CLASSES.len() - 1,
        status => usize::from(status.as_u16() / 100).clamp(1, CLASSES.len() - 1) - 1,
    }
}

/// The counters and gauges of one node.
pub(crate) struct Metrics {
    node: NodeId,
    requests: Box<[RequestMetrics]>,
    /// The indexes into `requests` of each route's methods. The last index is for requests that match no route.
    routes: matchit::Router<Vec<(Method, usize)>>,
    accepted: AtomicU64,
    repeated: AtomicU64,
    refused: BTreeMap<&'static str, AtomicU64>,
    connections: Arc<AtomicU64>,
    streams: Arc<AtomicU64>,
    waiters: Arc<AtomicU64>,
    pub(crate) github: Arc<GithubMetrics>,
    pub(crate) grpc: GrpcMetrics,
    webhooks: Vec<Arc<Webhook>>,
}

/// The counters of one route and method. A request costs three additions, close together in memory.
pub(crate) struct RequestMetrics {
    /// As in the text format, without braces.
    labels: String,
    route: String,
    answers: [AtomicU64; CLASSES.len()],
    duration: Histogram,
    /// Answers to requests that were granted a wait: their time is in no histogram.
    waits: AtomicU64,
}

impl RequestMetrics {
    fn new(method: &str, route: &str) -> Self {
        Self {
            labels: format!("method=\"{method}\",route=\"{route}\""),
            route: route.to_owned(),
            answers: Default::default(),
            duration: Histogram::default(),
            waits: AtomicU64::new(0),
        }
    }

    /// The path of the route, as it is described.
    pub(crate) fn route(&self) -> &str {
        &self.route
    }

    /// Counts an answer; `duration` is until its head was ready, `None` where it is the client's that asked to wait.
    pub(crate) fn answered(&self, status: StatusCode, duration: Option<Duration>) {
        self.answers[class(status)].fetch_add(1, Ordering::Relaxed);
        match duration {
            Some(duration) => self.duration.record(duration),
            None => {
                self.waits.fetch_add(1, Ordering::Relaxed);
            }
        }
    }
}

/// Something that is open, counted until it is dropped.
#[must_use]
pub(crate) struct Open(Arc<AtomicU64>);

impl Open {
    fn new(gauge: &Arc<AtomicU64>) -> Self {
        gauge.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(gauge))
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Metrics {
    /// Creates the counters of the routes, each a method and a path as the router matches it.
    pub(crate) fn new(node: NodeId, routes: impl IntoIterator<Item = (Method, String)>) -> Self {
        let mut requests = Vec::new();
        let mut by_path: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for (method, path) in routes {
            let metrics = RequestMetrics::new(method.as_str(), &path);
            by_path.entry(path).or_default().push((method, requests.len()));
            requests.push(metrics);
        }
        requests.push(RequestMetrics::new("any", NO_ROUTE));
        let mut routes = matchit::Router::new();
        for (path, methods) in by_path {
            routes.insert(path, methods).expect("the HTTP router, of the same library, took these paths");
        }
        Self {
            node,
            requests: requests.into(),
            routes,
            accepted: AtomicU64::new(0),
            repeated: AtomicU64::new(0),
            refused: Kind::ALL.iter().map(|kind| (kind.name(), AtomicU64::new(0))).collect(),
            connections: Arc::default(),
            streams: Arc::default(),
            waiters: Arc::default(),
            github: Arc::default(),
            grpc: GrpcMetrics::default(),
            webhooks: Vec::new(),
        }
    }

    /// Also reports the counters of these webhooks.
    pub(crate) fn with_webhooks(self, webhooks: Vec<Arc<Webhook>>) -> Self {
        Self { webhooks, ..self }
    }

    /// The index of a request's counters, for [`Metrics::at`].
    pub(crate) fn index_of(&self, method: &Method, path: &str) -> usize {
        // An answer to HEAD is made by the handler of GET.
        let method = if method == Method::HEAD { &Method::GET } else { method };
        let matched = self.routes.at(path).ok();
        let found = matched.and_then(|matched| matched.value.iter().find(|(known, _)| known == method));
        found.map_or(self.requests.len() - 1, |(_, index)| *index)
    }

    pub(crate) fn at(&self, index: usize) -> &RequestMetrics {
        &self.requests[index]
    }

    /// A transition or a retirement was accepted, or had been before.
    pub(crate) fn accepted(&self, accepted: &plimsoll_store::Accepted) {
        let writes = if accepted.repeated { &self.repeated } else { &self.accepted };
        writes.fetch_add(1, Ordering::Relaxed);
    }

    /// A transition or a retirement was refused, of a batch also.
    pub(crate) fn refused(&self, problem: &Problem) {
        let kind = problem.known_kind().unwrap_or(Kind::Internal);
        self.refused[kind.name()].fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a connection until the result is dropped.
    pub(crate) fn connection(&self) -> Open {
        Open::new(&self.connections)
    }

    /// Counts a stream of events until the result is dropped.
    pub(crate) fn stream(&self) -> Open {
        Open::new(&self.streams)
    }

    /// Counts a request that waits for a change until the result is dropped.
    pub(crate) fn waiter(&self) -> Open {
        Open::new(&self.waiters)
    }

    /// Renders how much each tenant has stored.
    pub(crate) fn render_tenants(text: &mut String, projections: &Projections, tenants: &BTreeSet<TenantId>) {
        let usages: Vec<_> = tenants.iter().map(|tenant| (tenant, projections.usage(tenant).ok())).collect();
        gauge(text, "plimsoll_tenant_bytes", "Size of the tenant's stored transitions, without indexes.")
            .by("tenant", usages.iter().map(|(tenant, usage)| (tenant, or_nan(usage.map(|usage| usage.bytes)))));
        gauge(text, "plimsoll_tenant_transitions", "Stored transitions and tombstones of the tenant.")
            .by("tenant", usages.iter().map(|(tenant, usage)| (tenant, or_nan(usage.map(|usage| usage.facts)))));
    }

    /// Renders the metrics of requests, store and cluster. Values that cannot be read are `NaN`.
    pub(crate) fn render(
        &self,
        projections: &Projections,
        free_bytes: Option<u64>,
        cluster: Option<&Cluster>,
        log_lines_lost: u64,
    ) -> String {
        let mut page = self.render_store_and_clients(projections, free_bytes);
        let text = &mut page;
        self.render_requests(text);
        let conflicts = projections.conflict_counts();
        counter(
            text,
            "plimsoll_conflicts_total",
            "Conflicting writes of several nodes, by the rule that decided which one was kept.",
        )
        .by("rule", [(3, conflicts.disputes()), (6, conflicts.reuses())]);
        counter(text, "plimsoll_forgotten_facts_total", "Transitions of retired artifacts that were purged.")
            .value(projections.purged_transitions());
        gauge(
            text,
            "plimsoll_horizon_timestamp_seconds",
            "Artifacts that were retired before this time are purged. 0 before the first purge since the start.",
        )
        .value(projections.purged_until().get() / 1_000_000_000);
        self.github.render(text);
        counter(
            text,
            "plimsoll_log_lines_lost_total",
            "Lines of the log that were dropped because the reader of the log was too slow.",
        )
        .value(log_lines_lost);
        if let Some(cluster) = cluster {
            member_metrics::render(cluster, text);
        }
        page
    }

    /// Appends the metrics of the files of packages, of the ledger, and of request bodies.
    pub(crate) fn render_rest(text: &mut String, damaged_files: u64, ledger: Option<&Consensus>, body_bytes: usize) {
        counter(text, "plimsoll_damaged_files_total", "Damaged files of packages that were found on this disk.")
            .value(damaged_files);
        ledger_metrics::render(ledger, text);
        gauge(
            text,
            "plimsoll_body_memory_bytes",
            "Memory used by the bodies of requests, at most 192 MiB. Small bodies are not counted.",
        )
        .value(body_bytes);
    }

    pub(crate) fn render_response_memory(text: &mut String, bytes: usize, evictions: u64) {
        let help =
            "Memory used by responses that clients have yet to read, at most 128 MiB. Small responses are not counted.";
        gauge(text, "plimsoll_response_memory_bytes", help).value(bytes);
        let help = "Connections of slow readers that were closed because other responses needed their memory.";
        counter(text, "plimsoll_response_evictions_total", help).value(evictions);
    }

    /// Appends how far the index from pull requests to artifacts is behind.
    pub(crate) fn render_index_lag(text: &mut String, facts: u64) {
        let help = "Facts that the index of GET /where has yet to read. It is rebuilt after each start.";
        gauge(text, "plimsoll_where_index_lag_facts", help).value(facts);
    }

    pub(crate) fn render_clock_step(text: &mut String, step: Option<Skew>) {
        let help = "How far the wall clock is ahead of the node's time, after a step that the node has not followed.";
        gauge(text, "plimsoll_clock_step_seconds", help).value(step.unwrap_or_default().0 as f64 / 1e9);
    }

    pub(crate) fn render_backup_age(text: &mut String, age: Option<Duration>) {
        let help = "Age of the last verified backup that was read from this node; NaN if there was none.";
        gauge(text, "plimsoll_backup_age_seconds", help).value(or_nan(age.map(|age| age.as_secs())));
    }

    /// Appends the metrics of validation queues, their webhooks, and the gRPC API.
    pub(crate) async fn render_validation(&self, text: &mut String, queues: &Queues) {
        render_queues(queues, text).await;
        render_webhooks(&self.webhooks, text);
        self.grpc.render(text);
    }

    /// These families are sorted by name, and an empty line follows each.
    fn render_store_and_clients(&self, projections: &Projections, free_bytes: Option<u64>) -> String {
        let text = &mut String::new();
        gauge(text, "plimsoll_build_info", "Always 1. The labels have the version and the id of the node.")
            .sample(format_args!("version=\"{}\",node=\"{}\"", env!("CARGO_PKG_VERSION"), self.node), 1);
        gauge(text, "plimsoll_disk_free_bytes", "Free space on the data disk.").value(or_nan(free_bytes));
        gauge(
            text,
            "plimsoll_disk_needed_bytes",
            "Free space that the storage engine needs to merge its files, in addition to reserve_mib.",
        )
        .value(projections.room_needed());
        gauge(text, "plimsoll_durable_sequence", "Sequence of the latest change that is on this node's disk.")
            .value(projections.progress().durable);
        gauge(text, "plimsoll_event_streams", "Open streams of server-sent events.").value(load(&self.streams));
        gauge(text, "plimsoll_http_connections", "Open connections.").value(load(&self.connections));
        gauge(
            text,
            "plimsoll_store_disk_bytes",
            "Disk space used by transitions, without the ledger and the files of packages.",
        )
        .value(or_nan(projections.disk_bytes().ok()));
        gauge(text, "plimsoll_store_facts", "Transitions and tombstones of all tenants.")
            .value(or_nan(projections.fingerprint().ok().map(|fingerprint| fingerprint.count)));
        gauge(
            text,
            "plimsoll_store_failed",
            "1 while the store refuses writes because its disk fails, is full, or hangs.",
        )
        .value(u8::from(projections.failure().is_some()));
        gauge(text, "plimsoll_waiters", "Requests that wait for a projection to change.").value(load(&self.waiters));
        gauge(text, "plimsoll_write_queue_requests", "Writes that wait for the disk.")
            .value(projections.queue_length());
        counter(text, "plimsoll_writes_refused_total", "Refused writes by the name of the problem.")
            .by("problem", self.refused.iter().map(|(problem, count)| (problem, load(count))));
        counter(text, "plimsoll_writes_total", "Accepted writes, and repeated writes that had been accepted before.")
            .by("outcome", [("accepted", load(&self.accepted)), ("repeated", load(&self.repeated))]);
        text.replace("\n# HELP", "\n\n# HELP") + "\n"
    }

    fn render_requests(&self, text: &mut String) {
        let mut family = counter(
            text,
            "plimsoll_http_requests_total",
            "Answered requests by route, method and class of status. 504 is a class of its own.",
        );
        for requests in &self.requests {
            for (class, answers) in CLASSES.iter().zip(&requests.answers) {
                family.sample(format_args!("{},status=\"{class}\"", requests.labels), load(answers));
            }
        }
        let mut family =
            counter(text, "plimsoll_http_waits_total", "Answered requests that had asked to wait for a change.");
        for requests in self.requests.iter().filter(|requests| load(&requests.waits) > 0) {
            family.sample(&requests.labels, load(&requests.waits));
        }
        let name = "plimsoll_http_request_duration_seconds";
        let help = "Time from the head of a request to the head of its answer, without requests that wait.";
        Family::begin(text, "histogram", name, help);
        for requests in &self.requests {
            requests.duration.render(name, &requests.labels, text);
        }
    }
}

fn load(number: &AtomicU64) -> u64 {
    number.load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::app::App;

    fn has(text: &str, line: &str) {
        assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
    }

    #[test]
    fn metrics_are_rendered_with_their_labels() {
        let (app, _writer) = App::in_memory();
        let tenant = TenantId::parse("a").unwrap();
        let routes = [(Method::GET, "/x/{id}".to_owned()), (Method::POST, "/x/{id}".to_owned())];
        let metrics = Metrics::new(NodeId::new(7), routes);
        let second = Some(Duration::from_secs(1));
        metrics.at(metrics.index_of(&Method::GET, "/x/a")).answered(StatusCode::OK, second);
        metrics.at(metrics.index_of(&Method::HEAD, "/x/a")).answered(StatusCode::NOT_MODIFIED, second);
        metrics.at(metrics.index_of(&Method::DELETE, "/x/a")).answered(StatusCode::METHOD_NOT_ALLOWED, second);
        metrics.at(metrics.index_of(&Method::GET, "/x")).answered(StatusCode::NOT_FOUND, second);
        metrics.at(metrics.index_of(&Method::POST, "/x/a")).answered(StatusCode::GATEWAY_TIMEOUT, None);
        metrics.refused(&Problem::new(Kind::DiskFull, ""));
        let waiter = metrics.waiter();
        let mut text = metrics.render(&app.projections, Some(5), None, 2);
        Metrics::render_tenants(&mut text, &app.projections, &BTreeSet::from([tenant]));
        has(&text, r#"plimsoll_http_requests_total{method="GET",route="/x/{id}",status="2xx"} 1"#);
        has(&text, r#"plimsoll_http_requests_total{method="GET",route="/x/{id}",status="3xx"} 1"#);
        has(&text, r#"plimsoll_http_requests_total{method="POST",route="/x/{id}",status="5xx"} 0"#);
        has(&text, r#"plimsoll_http_requests_total{method="POST",route="/x/{id}",status="504"} 1"#);
        has(&text, r#"plimsoll_http_waits_total{method="POST",route="/x/{id}"} 1"#);
        assert!(!text.contains(r#"plimsoll_http_request_duration_seconds_count{method="POST""#));
        has(&text, r#"plimsoll_http_requests_total{method="any",route="none",status="4xx"} 2"#);
        has(&text, r#"plimsoll_http_request_duration_seconds_count{method="GET",route="/x/{id}"} 2"#);
        has(&text, r#"plimsoll_writes_refused_total{problem="disk-full"} 1"#);
        has(&text, r#"plimsoll_writes_total{outcome="accepted"} 0"#);
        has(&text, r#"plimsoll_tenant_transitions{tenant="a"} 0"#);
        has(&text, "plimsoll_disk_free_bytes 5");
        has(&text, "plimsoll_waiters 1");
        drop(waiter);
        has(&metrics.render(&app.projections, None, None, 0), "plimsoll_waiters 0");
        has(&metrics.render(&app.projections, None, None, 0), "plimsoll_disk_free_bytes NaN");
    }

    #[test]
    fn two_nodes_have_separate_metrics() {
        let (app, _writer) = App::in_memory();
        let [one, other] = [1, 2].map(|number| Metrics::new(NodeId::new(number), []));
        let _connection = one.connection();
        has(&one.render(&app.projections, None, None, 0), "plimsoll_http_connections 1");
        has(&other.render(&app.projections, None, None, 0), "plimsoll_http_connections 0");
    }
}
