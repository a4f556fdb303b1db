//! A GitHub in memory that behaves as the documentation of the real one says: lists in pages, entity tags, limits, renamed repositories.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Request, Response, StatusCode, Uri};
use http_body_util::Full;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use plimsoll_cluster::net::{Connecting, Connector, Stream};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::options::WallClock;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

/// When the tests begin, in seconds since 1970.
const BEGINS_AT: u64 = 1_776_000_000;

pub(super) const TOKEN: &str = "ghp_hush";

/// A fake of GitHub. Cheap to clone.
#[derive(Clone)]
pub(super) struct Github {
    begun: Instant,
    authority: String,
    world: Arc<Mutex<World>>,
}

/// What it has, and how it is.
pub(super) struct World {
    repositories: BTreeMap<String, Repository>,
    /// Where old names lead to.
    pub(super) renamed: BTreeMap<String, String>,
    /// Requests an hour.
    pub(super) limit: u64,
    used: u64,
    resets_at: u64,
    /// What every request is answered with.
    pub(super) failing: Option<StatusCode>,
    /// The beginning of the addresses of further pages, if clients use another one.
    pub(super) names_itself: Option<String>,
    pub(super) is_down: bool,
    /// How long each answer takes.
    pub(super) delay: Duration,
    /// Requests whose path contains this are never answered.
    pub(super) silent: Option<&'static str>,
    /// The requests that have come.
    pub(super) asked: Vec<Asked>,
}

#[derive(Default)]
struct Repository {
    id: u64,
    pull_requests: BTreeMap<u64, PullRequest>,
    /// Counts the changes.
    version: u64,
}

#[derive(Clone, Copy)]
struct PullRequest {
    state: &'static str,
    updated_at: u64,
}

/// A request, and what became of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Asked {
    /// Seconds since the test has begun.
    pub(super) at: u64,
    pub(super) path: String,
    pub(super) status: u16,
}

impl Github {
    pub(super) fn at(authority: &str) -> Self {
        let world = World {
            repositories: BTreeMap::new(),
            renamed: BTreeMap::new(),
            limit: 5_000,
            used: 0,
            resets_at: 0,
            failing: None,
            names_itself: None,
            is_down: false,
            delay: Duration::ZERO,
            silent: None,
            asked: Vec::new(),
        };
        Self { begun: Instant::now(), authority: authority.to_owned(), world: Arc::new(Mutex::new(world)) }
    }

    pub(super) fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock().unwrap()
    }

    pub(super) fn connector(&self) -> Arc<dyn Connector> {
        Arc::new(self.clone())
    }

    pub(super) fn clock(&self) -> WallClock {
        let github = self.clone();
        Arc::new(move || github.now())
    }

    fn now(&self) -> UnixNanos {
        UnixNanos::new(BEGINS_AT * 1_000_000_000 + u64::try_from(self.begun.elapsed().as_nanos()).unwrap())
    }

    /// A pull request comes to a state (`open`, `closed` or `merged`), that many days ago.
    pub(super) fn set(&self, repository: &str, number: u64, state: &'static str, days_ago: u64) {
        let updated_at = self.now().get() / 1_000_000_000 - days_ago * 86_400;
        let mut world = self.world();
        let id = world.repositories.len() as u64 + 4_711;
        let repository =
            world.repositories.entry(repository.to_owned()).or_insert(Repository { id, ..Repository::default() });
        repository.pull_requests.insert(number, PullRequest { state, updated_at });
        repository.version += 1;
    }

    pub(super) fn repository_id(&self, repository: &str) -> u64 {
        self.world().repositories[repository].id
    }

    /// The requests that have come since this was asked last: status and path.
    pub(super) fn take_asked(&self) -> Vec<(u16, String)> {
        std::mem::take(&mut self.world().asked).into_iter().map(|asked| (asked.status, asked.path)).collect()
    }

    /// Answers what comes on a connection.
    pub(super) fn serve(&self, stream: impl Stream) {
        let github = self.clone();
        let service = service_fn(move |request: Request<hyper::body::Incoming>| {
            let answer = github.answer(request.uri(), request.headers());
            let is_silent = github.world().silent.is_some_and(|part| request.uri().path().contains(part));
            let delay = if is_silent { Duration::from_secs(86_400) } else { github.world().delay };
            async move {
                if !delay.is_zero() {
                    sleep(delay).await;
                }
                Ok::<_, Infallible>(answer)
            }
        });
        tokio::spawn(async move {
            let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
        });
    }

    fn answer(&self, uri: &Uri, headers: &HeaderMap) -> Response<Full<Bytes>> {
        let now = self.now().get() / 1_000_000_000;
        let mut world = self.world();
        if now >= world.resets_at {
            (world.used, world.resets_at) = (0, now + 3_600);
        }
        let mut answer = world.answer(&self.authority, uri, headers);
        let (limit, remaining) = (world.limit, world.limit.saturating_sub(world.used));
        let told = [("limit", limit), ("remaining", remaining), ("reset", world.resets_at)];
        for (name, number) in told {
            let name = http::HeaderName::try_from(format!("x-ratelimit-{name}")).unwrap();
            answer.headers_mut().insert(name, number.into());
        }
        let path = uri.path_and_query().unwrap().to_string();
        world.asked.push(Asked { at: now - BEGINS_AT, path, status: answer.status().as_u16() });
        answer
    }
}

impl Connector for Github {
    fn connect<'a>(&'a self, address: &'a str) -> Connecting<'a> {
        assert_eq!(address, self.authority, "the token goes nowhere else");
        Box::pin(async {
            if self.world().is_down {
                return Err(io::Error::from(io::ErrorKind::ConnectionRefused));
            }
            let (client, server) = tokio::io::duplex(64 * 1024);
            self.serve(server);
            Ok(Box::new(client) as Box<dyn Stream>)
        })
    }
}

impl World {
    fn answer(&mut self, authority: &str, uri: &Uri, headers: &HeaderMap) -> Response<Full<Bytes>> {
        if let Some(status) = self.failing {
            return said(status, &json!({"message": "Server Error"}));
        }
        if headers["authorization"] != format!("Bearer {TOKEN}").as_str() || !headers.contains_key("user-agent") {
            return said(StatusCode::UNAUTHORIZED, &json!({"message": "Bad credentials"}));
        }
        if self.used >= self.limit {
            return said(StatusCode::FORBIDDEN, &json!({"message": "API rate limit exceeded"}));
        }
        let (name, rest) = uri.path().rsplit_once("/pulls").unwrap();
        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        if let Some(to) = self.renamed.get(name) {
            self.used += 1;
            let mut moved = said(StatusCode::MOVED_PERMANENTLY, &json!({"message": "Moved Permanently"}));
            moved.headers_mut().insert("location", format!("{to}/pulls{rest}{query}").parse().unwrap());
            return moved;
        }
        let Some(repository) = self.repositories.get(name) else {
            self.used += 1;
            return said(StatusCode::NOT_FOUND, &json!({"message": "Not Found"}));
        };
        if let Some(number) = rest.strip_prefix('/') {
            self.used += 1;
            let number = number.parse().unwrap();
            return match repository.pull_requests.get(&number) {
                Some(pull_request) => said(StatusCode::OK, &described(repository.id, number, *pull_request)),
                None => said(StatusCode::NOT_FOUND, &json!({"message": "Not Found"})),
            };
        }
        let page = query.split_once("&page=").map_or(1, |(_, page)| page.parse::<usize>().unwrap());
        assert!(query.starts_with("?state=all&sort=updated&direction=desc&per_page=100"), "{query}");
        let tag = format!("W/\"{}-{page}\"", repository.version);
        if headers.get("if-none-match").is_some_and(|known| known == tag.as_str()) {
            return said(StatusCode::NOT_MODIFIED, &Value::Null);
        }
        self.used += 1;
        let mut all: Vec<(u64, PullRequest)> =
            repository.pull_requests.iter().map(|(number, pull_request)| (*number, *pull_request)).collect();
        all.sort_by_key(|(number, pull_request)| std::cmp::Reverse((pull_request.updated_at, *number)));
        let shown = all.iter().skip((page - 1) * 100).take(100);
        let shown: Vec<Value> =
            shown.map(|(number, pull_request)| described(repository.id, *number, *pull_request)).collect();
        let mut answer = said(StatusCode::OK, &Value::Array(shown));
        answer.headers_mut().insert("etag", tag.parse().unwrap());
        if all.len() > page * 100 {
            let (first, _) = query.split_once("&page=").unwrap_or((query.as_str(), ""));
            let host = self.names_itself.clone().unwrap_or_else(|| format!("http://{authority}"));
            let next = format!("<{host}{name}/pulls{first}&page={}>; rel=\"next\"", page + 1);
            answer.headers_mut().insert("link", next.parse().unwrap());
        }
        answer
    }
}

fn said(status: StatusCode, body: &Value) -> Response<Full<Bytes>> {
    let body = if status == StatusCode::NOT_MODIFIED { Bytes::new() } else { body.to_string().into() };
    Response::builder().status(status).body(Full::new(body)).unwrap()
}

fn described(repository: u64, number: u64, PullRequest { state, updated_at }: PullRequest) -> Value {
    let text = UnixNanos::new(updated_at * 1_000_000_000).to_text();
    let updated_at = format!("{}Z", &text[..19]);
    let is_merged = state == "merged";
    json!({
        "number": number,
        "state": if state == "open" { "open" } else { "closed" },
        "merged_at": is_merged.then_some(&updated_at),
        "merge_commit_sha": format!("{number:040}"),
        "updated_at": updated_at,
        "title": "something else",
        "base": {"ref": "main", "repo": {"id": repository, "name": "web"}},
    })
}
