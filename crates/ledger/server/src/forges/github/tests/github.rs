//! A GitHub in memory that behaves as the documentation of the real one says: lists in pages, entity tags, limits, renamed repositories.

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode, Uri};
use plimsoll_cluster::net::{Connector, Stream};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::options::WallClock;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::fake_server::{Handler, Reply, Server, error};

/// When the tests begin, in seconds since 1970.
const BEGINS_AT: u64 = 1_776_000_000;

pub(super) const TOKEN: &str = "ghp_hush";

pub(super) struct Github(Server<World>);

/// What it has, and how it is.
pub(super) struct World {
    begun: Instant,
    authority: String,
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
        Self(Server::new(World {
            begun: Instant::now(),
            authority: authority.to_owned(),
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
        }))
    }

    pub(super) fn world(&self) -> MutexGuard<'_, World> {
        self.0.state()
    }

    pub(super) fn connector(&self) -> Arc<dyn Connector> {
        self.0.connector()
    }

    pub(super) fn clock(&self) -> WallClock {
        let begun = self.world().begun;
        Arc::new(move || UnixNanos::new(BEGINS_AT * 1_000_000_000).after(begun.elapsed()))
    }

    /// A pull request comes to a state (`open`, `closed` or `merged`), that many days ago.
    pub(super) fn set(&self, repository: &str, number: u64, state: &'static str, days_ago: u64) {
        let updated_at = self.clock()().get() / 1_000_000_000 - days_ago * 86_400;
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
        self.0.serve(stream);
    }
}

impl Handler for World {
    fn accepts(&self, address: &str) -> bool {
        assert_eq!(address, self.authority, "the token goes nowhere else");
        !self.is_down
    }

    fn delay(&self) -> Duration {
        self.delay
    }

    fn handle(&mut self, request: &Request<Bytes>) -> Reply {
        let now = BEGINS_AT + self.begun.elapsed().as_secs();
        if now >= self.resets_at {
            (self.used, self.resets_at) = (0, now + 3_600);
        }
        let reply = self.answer(request.uri(), request.headers());
        let path = request.uri().path_and_query().unwrap().to_string();
        self.asked.push(Asked { at: now - BEGINS_AT, path, status: reply.status().unwrap() });
        if self.silent.is_some_and(|part| request.uri().path().contains(part)) {
            return Reply::Silence;
        }
        reply
            .with("x-ratelimit-limit", &self.limit.to_string())
            .with("x-ratelimit-remaining", &self.limit.saturating_sub(self.used).to_string())
            .with("x-ratelimit-reset", &self.resets_at.to_string())
    }
}

impl World {
    fn answer(&mut self, uri: &Uri, headers: &HeaderMap) -> Reply {
        if let Some(status) = self.failing {
            return error(status.as_u16(), "Server Error");
        }
        if headers["authorization"] != format!("Bearer {TOKEN}").as_str() || !headers.contains_key("user-agent") {
            return error(401, "Bad credentials");
        }
        if self.used >= self.limit {
            return error(403, "API rate limit exceeded");
        }
        let (name, rest) = uri.path().rsplit_once("/pulls").unwrap();
        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        if let Some(to) = self.renamed.get(name) {
            self.used += 1;
            return error(301, "Moved Permanently").with("location", &format!("{to}/pulls{rest}{query}"));
        }
        let Some(repository) = self.repositories.get(name) else {
            self.used += 1;
            return error(404, "Not Found");
        };
        if let Some(number) = rest.strip_prefix('/') {
            self.used += 1;
            let number = number.parse().unwrap();
            return match repository.pull_requests.get(&number) {
                Some(pull_request) => Reply::new(200, described(repository.id, number, *pull_request).to_string()),
                None => error(404, "Not Found"),
            };
        }
        let page = query.split_once("&page=").map_or(1, |(_, page)| page.parse::<usize>().unwrap());
        assert!(query.starts_with("?state=all&sort=updated&direction=desc&per_page=100"), "{query}");
        let tag = format!("W/\"{}-{page}\"", repository.version);
        if headers.get("if-none-match").is_some_and(|known| known == tag.as_str()) {
            return Reply::new(304, "");
        }
        self.used += 1;
        let mut all: Vec<(u64, PullRequest)> =
            repository.pull_requests.iter().map(|(number, pull_request)| (*number, *pull_request)).collect();
        all.sort_by_key(|(number, pull_request)| std::cmp::Reverse((pull_request.updated_at, *number)));
        let shown = all.iter().skip((page - 1) * 100).take(100);
        let shown: Vec<Value> =
            shown.map(|(number, pull_request)| described(repository.id, *number, *pull_request)).collect();
        let answer = Reply::new(200, Value::Array(shown).to_string()).with("etag", &tag);
        if all.len() > page * 100 {
            let (first, _) = query.split_once("&page=").unwrap_or((query.as_str(), ""));
            let host = self.names_itself.clone().unwrap_or_else(|| format!("http://{}", self.authority));
            let next = format!("<{host}{name}/pulls{first}&page={}>; rel=\"next\"", page + 1);
            return answer.with("link", &next);
        }
        answer
    }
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
