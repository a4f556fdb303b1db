//! The API of GitHub Actions as it is documented, with the workflow of the manual.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use http::Request;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::options::WallClock;
use serde_json::{Value, json};

use crate::fake_server::{Handler, Reply, error, tagged};

pub(super) const API: &str = "http://localhost:1/api/v3";
const STORAGE: &str = "localhost:2";

const NANOS_PER_SECOND: u64 = 1_000_000_000;
const INPUTS: [&str; 4] = ["stovepipe_base_uri", "stovepipe_head_uri", "stovepipe_metadata", "stovepipe_queue"];

/// The life of a run: its states by age in seconds. A state is a status, `completed:<conclusion>`, or `invisible`.
pub(super) type Script<'a> = &'a [(u64, &'static str)];

pub(super) const GREEN: Script<'_> = &[(0, "queued"), (4, "in_progress"), (14, "completed:success")];

pub(super) struct Github {
    clock: WallClock,
    /// The scripts of the next runs. The last one is used for all further runs.
    scripts: VecDeque<Vec<(u64, &'static str)>>,
    /// The id of a run is its index.
    pub(super) runs: Vec<WorkflowRun>,
    /// The conclusions and logs of each run's jobs, in the order in which they end.
    pub(super) jobs: Vec<(&'static str, String)>,
    /// The downloads of each run's artifacts with results, oldest first.
    pub(super) artifacts: Vec<Vec<u8>>,
    pub(super) token: &'static str,
    /// The path of the repository, if it was renamed.
    pub(super) moved_to: Option<&'static str>,
    /// Whether it is an Enterprise Server that does not know `return_run_details`.
    pub(super) is_old: bool,
    pub(super) is_down: bool,
    pub(super) are_artifacts_down: bool,
    /// Whether a spending limit keeps jobs from starting.
    pub(super) is_unpaid: bool,
    /// The rest of the primary rate limit. It is reset five minutes after the start.
    pub(super) remaining: u64,
    resets_at: u64,
    /// The faults of calls, by their index.
    pub(super) faults: BTreeMap<usize, Fault>,
    /// The second at which each call came.
    pub(super) calls: Vec<u64>,
}

#[derive(Debug, Clone)]
pub(super) enum Fault {
    /// The call has no effect.
    Before(Reply),
    /// The call has its effect, and its answer is replaced.
    After(Reply),
}

#[derive(Clone)]
pub(super) struct WorkflowRun {
    pub(super) inputs: Value,
    pub(super) mark: String,
    pub(super) is_cancelled: bool,
    created_at: u64,
    script: Vec<(u64, &'static str)>,
}

impl Handler for Github {
    fn accepts(&self, address: &str) -> bool {
        assert!(["localhost:1", STORAGE].contains(&address), "{address}");
        !self.is_down
    }

    fn handle(&mut self, request: &Request<Bytes>) -> Reply {
        let fault = self.faults.remove(&self.calls.len());
        self.calls.push(self.now());
        match fault {
            None => self.serve(request),
            Some(Fault::Before(reply)) => reply,
            Some(Fault::After(reply)) => {
                self.serve(request);
                reply
            }
        }
    }
}

impl Github {
    pub(super) fn new(clock: WallClock, scripts: &[Script<'_>]) -> Self {
        Self {
            resets_at: clock().get() / NANOS_PER_SECOND + 300,
            clock,
            scripts: scripts.iter().map(|script| script.to_vec()).collect(),
            runs: Vec::new(),
            jobs: vec![("success", "ok".to_owned())],
            artifacts: Vec::new(),
            token: "ghp_hush",
            moved_to: None,
            is_old: false,
            is_down: false,
            are_artifacts_down: false,
            is_unpaid: false,
            remaining: 5_000,
            faults: BTreeMap::new(),
            calls: Vec::new(),
        }
    }

    pub(super) fn add_run(&mut self, mark: &str, inputs: Value) {
        let script = if self.scripts.len() > 1 { self.scripts.pop_front().unwrap() } else { self.scripts[0].clone() };
        self.runs.push(WorkflowRun {
            inputs,
            mark: mark.to_owned(),
            is_cancelled: false,
            created_at: self.now(),
            script,
        });
    }

    fn now(&self) -> u64 {
        (self.clock)().get() / NANOS_PER_SECOND
    }

    fn serve(&mut self, request: &Request<Bytes>) -> Reply {
        let headers = request.headers();
        if headers["host"] == STORAGE {
            assert!(!headers.contains_key("authorization"), "the token is for the API alone");
            if let Some(artifact) = number(request, "artifact") {
                return Reply::new(200, self.artifacts[artifact].clone());
            }
            return Reply::new(200, format!("\u{feff}{}", self.jobs[number(request, "job").unwrap()].1));
        }
        assert!(headers.contains_key("user-agent"));
        if headers["authorization"] != format!("Bearer {}", self.token) {
            return error(401, "Bad credentials");
        }
        if self.now() >= self.resets_at {
            (self.remaining, self.resets_at) = (5_000, self.now() + 3_600);
        }
        let reply = if self.remaining == 0 { error(403, "API rate limit exceeded") } else { self.route(request) };
        if reply.status() != Some(304) {
            self.remaining = self.remaining.saturating_sub(1);
        }
        reply
            .with("x-ratelimit-remaining", &self.remaining.to_string())
            .with("x-ratelimit-reset", &self.resets_at.to_string())
    }

    fn route(&mut self, request: &Request<Bytes>) -> Reply {
        let (repository, path) = request.uri().path().split_once("/actions/").unwrap();
        if let Some(to) = self.moved_to.filter(|to| *to != repository) {
            let location = format!("http://localhost:1{}", request.uri()).replace(repository, to);
            return error(if request.method() == "GET" { 301 } else { 307 }, "Moved Permanently")
                .with("location", &location);
        }
        assert_eq!(repository, self.moved_to.unwrap_or("/api/v3/repos/acme/web"));
        match (request.method().as_str(), &path.split('/').collect::<Vec<_>>()[..]) {
            ("GET", ["workflows"]) => page(request, "workflows", &[json!({"id": 1})]),
            ("POST", ["workflows", "trunk.yml", "dispatches"]) => {
                self.dispatch(&serde_json::from_slice(request.body()).unwrap())
            }
            ("GET", ["workflows", "trunk.yml", "runs"]) => {
                let since = parameter(request, "created").unwrap().strip_prefix("%3E%3D").unwrap();
                let since = UnixNanos::from_rfc3339(since).unwrap().get() / NANOS_PER_SECOND;
                let ids = (0..self.runs.len()).rev().filter(|id| self.runs[*id].created_at >= since);
                page(request, "workflow_runs", &ids.filter_map(|id| self.run(id)).take(1_000).collect::<Vec<_>>())
            }
            ("GET", ["runs", id]) => {
                self.run(id.parse().unwrap()).map_or_else(|| error(404, "Not Found"), |run| tagged(request, &run))
            }
            ("POST", ["runs", id, "cancel"]) => {
                let id = id.parse().unwrap();
                if self.run(id).unwrap()["status"] == "completed" {
                    return error(409, "Cannot cancel a workflow run that is completed.");
                }
                self.runs[id].is_cancelled = true;
                Reply::new(202, "{}")
            }
            ("GET", ["runs", _, "jobs"]) => {
                let jobs = (0..).zip(&self.jobs).map(|(id, (conclusion, _))| {
                    let completed_at = UnixNanos::new(id * NANOS_PER_SECOND).to_text();
                    let steps = if self.is_unpaid { json!([]) } else { json!([{"name": "Set up job"}]) };
                    json!({"id": id, "status": "completed", "conclusion": conclusion, "completed_at": completed_at, "steps": steps})
                });
                page(request, "jobs", &jobs.collect::<Vec<_>>())
            }
            ("GET", ["runs", _, "artifacts"]) if self.are_artifacts_down => error(500, "Server Error"),
            ("GET", ["runs", _, "artifacts"]) => {
                let artifact = |(id, bytes): (usize, &Vec<u8>)| json!({"id": id, "name": "stovepipe-results", "size_in_bytes": bytes.len()});
                page(request, "artifacts", &self.artifacts.iter().enumerate().map(artifact).collect::<Vec<_>>())
            }
            ("GET", ["artifacts", id, "zip"]) => {
                Reply::new(302, "").with("location", &format!("http://{STORAGE}/zip?artifact={id}"))
            }
            ("GET", ["jobs", id, "logs"]) => {
                Reply::new(302, "").with("location", &format!("http://{STORAGE}/log?job={id}"))
            }
            _ => error(404, "Not Found"),
        }
    }

    fn dispatch(&mut self, body: &Value) -> Reply {
        if self.is_old && body.get("return_run_details").is_some() {
            return error(422, "Invalid request.\n\n\"return_run_details\" is not a permitted key.");
        }
        let inputs: BTreeMap<String, String> = serde_json::from_value(body["inputs"].clone()).unwrap();
        assert!(inputs.keys().eq(INPUTS), "{inputs:?}");
        assert_eq!(body["ref"], "main");
        let (id, metadata) = (self.runs.len(), serde_json::from_str::<Value>(&inputs["stovepipe_metadata"]).unwrap());
        self.add_run(metadata["mark"].as_str().unwrap(), json!(inputs));
        if body["return_run_details"] != true {
            return Reply::new(204, "");
        }
        Reply::new(200, json!({"workflow_run_id": id, "html_url": html_url(id)}).to_string())
    }

    fn run(&self, id: usize) -> Option<Value> {
        let run = &self.runs[id];
        let (_, state) = run.script.iter().rfind(|(age, _)| run.created_at + age <= self.now())?;
        let state = if run.is_cancelled { "completed:cancelled" } else { state };
        let mut parts = state.split(':');
        (state != "invisible").then(|| {
            json!({
                "id": id,
                "html_url": html_url(id),
                "display_title": format!("Validate web/main ({})", run.mark),
                "status": parts.next(),
                "conclusion": parts.next(),
            })
        })
    }
}

pub(super) fn html_url(run: usize) -> String {
    format!("https://github.example/acme/web/actions/runs/{run}")
}

fn page(request: &Request<Bytes>, name: &str, items: &[Value]) -> Reply {
    let (size, page) = (number(request, "per_page").unwrap_or(30).min(100), number(request, "page").unwrap_or(1));
    let shown = items.chunks(size).nth(page - 1).unwrap_or_default();
    let reply = tagged(request, &json!({"total_count": items.len(), name: shown}));
    if items.len() <= page * size {
        return reply;
    }
    let first = request.uri().to_string().replace(&format!("&page={page}"), "");
    reply.with("link", &format!("<http://localhost:1{first}&page={}>; rel=\"next\"", page + 1))
}

fn parameter<'a>(request: &'a Request<Bytes>, name: &str) -> Option<&'a str> {
    request.uri().query()?.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
}

fn number(request: &Request<Bytes>, name: &str) -> Option<usize> {
    parameter(request, name)?.parse().ok()
}
