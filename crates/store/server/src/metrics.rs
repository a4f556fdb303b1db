//! The metrics of requests, and the text format of Prometheus in which each product writes its own.
//!
//! All counters are created at the start, from the routes, so a request only adds to atomics. There is no global registry: two nodes in
//! one process count separately.

mod histogram;
pub mod text_format;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use http::{Method, StatusCode};

use histogram::Histogram;
use text_format::{Family, counter, gauge};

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

/// The counters and gauges of a node's HTTP server.
pub struct Metrics {
    requests: Box<[RequestMetrics]>,
    /// The indexes into `requests` of each route's methods. The last index is for requests that match no route.
    routes: matchit::Router<Vec<(Method, usize)>>,
    connections: Arc<AtomicU64>,
    waiters: Arc<AtomicU64>,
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
pub struct Open(Arc<AtomicU64>);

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
    pub fn new(routes: impl IntoIterator<Item = (Method, String)>) -> Self {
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
        Self { requests: requests.into(), routes, connections: Arc::default(), waiters: Arc::default() }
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

    /// Counts a connection until the result is dropped.
    pub(crate) fn connection(&self) -> Open {
        Open::new(&self.connections)
    }

    /// Counts a request that waits for a change until the result is dropped.
    pub fn waiter(&self) -> Open {
        Open::new(&self.waiters)
    }

    pub(crate) fn render(&self, text: &mut String) {
        gauge(text, "plimsoll_http_connections", "Open connections.").value(load(&self.connections));
        gauge(text, "plimsoll_waiters", "Requests that wait for a projection to change.").value(load(&self.waiters));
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

pub(crate) fn load(number: &AtomicU64) -> u64 {
    number.load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rendered(metrics: &Metrics) -> String {
        let mut text = String::new();
        metrics.render(&mut text);
        text
    }

    fn has(text: &str, line: &str) {
        assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
    }

    #[test]
    fn metrics_are_rendered_with_their_labels() {
        let routes = [(Method::GET, "/x/{id}".to_owned()), (Method::POST, "/x/{id}".to_owned())];
        let metrics = Metrics::new(routes);
        let second = Some(Duration::from_secs(1));
        metrics.at(metrics.index_of(&Method::GET, "/x/a")).answered(StatusCode::OK, second);
        metrics.at(metrics.index_of(&Method::HEAD, "/x/a")).answered(StatusCode::NOT_MODIFIED, second);
        metrics.at(metrics.index_of(&Method::DELETE, "/x/a")).answered(StatusCode::METHOD_NOT_ALLOWED, second);
        metrics.at(metrics.index_of(&Method::GET, "/x")).answered(StatusCode::NOT_FOUND, second);
        metrics.at(metrics.index_of(&Method::POST, "/x/a")).answered(StatusCode::GATEWAY_TIMEOUT, None);
        let waiter = metrics.waiter();
        let text = rendered(&metrics);
        has(&text, r#"plimsoll_http_requests_total{method="GET",route="/x/{id}",status="2xx"} 1"#);
        has(&text, r#"plimsoll_http_requests_total{method="GET",route="/x/{id}",status="3xx"} 1"#);
        has(&text, r#"plimsoll_http_requests_total{method="POST",route="/x/{id}",status="5xx"} 0"#);
        has(&text, r#"plimsoll_http_requests_total{method="POST",route="/x/{id}",status="504"} 1"#);
        has(&text, r#"plimsoll_http_waits_total{method="POST",route="/x/{id}"} 1"#);
        assert!(!text.contains(r#"plimsoll_http_request_duration_seconds_count{method="POST""#));
        has(&text, r#"plimsoll_http_requests_total{method="any",route="none",status="4xx"} 2"#);
        has(&text, r#"plimsoll_http_request_duration_seconds_count{method="GET",route="/x/{id}"} 2"#);
        has(&text, "plimsoll_waiters 1");
        drop(waiter);
        has(&rendered(&metrics), "plimsoll_waiters 0");
    }

    #[test]
    fn two_nodes_have_separate_metrics() {
        let [one, other] = [Metrics::new([]), Metrics::new([])];
        let _connection = one.connection();
        has(&rendered(&one), "plimsoll_http_connections 1");
        has(&rendered(&other), "plimsoll_http_connections 0");
    }
}
