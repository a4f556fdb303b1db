//! Any of the three forges in memory, with one repository whose checks always pass. It counts what it is asked.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use plimsoll_cluster::net::Connector;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_storage::options::WallClock;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::fake_server::{Handler, Reply, Server, tagged};
use crate::forge_api::forge::Forge;

pub(super) struct FakeForge {
    kind: Forge,
    server: Server<State>,
}

struct State {
    kind: Forge,
    begun: (Instant, UnixNanos),
    limit_a_minute: Option<u64>,
    /// Newest first, by path. An item has the fields of all forges.
    lists: BTreeMap<String, Vec<Value>>,
    /// The time of each request since the start, and whether its answer had content.
    asked: Vec<(Duration, bool)>,
    last_id: u64,
}

#[derive(Debug)]
pub(super) struct Cost {
    pub(super) requests: usize,
    pub(super) with_content: usize,
    /// The most requests without a second's pause between them.
    pub(super) in_a_row: usize,
    pub(super) in_a_minute: usize,
}

impl FakeForge {
    pub(super) fn new(kind: Forge, begins_at: UnixNanos, limit_a_minute: Option<u64>) -> Self {
        let begun = (Instant::now(), begins_at);
        let state = State { kind, begun, limit_a_minute, lists: BTreeMap::new(), asked: Vec::new(), last_id: 0 };
        Self { kind, server: Server::new(state) }
    }

    pub(super) fn connector(&self) -> Arc<dyn Connector> {
        self.server.connector()
    }

    pub(super) fn clock(&self) -> WallClock {
        let (instant, time) = self.server.state().begun;
        Arc::new(move || time.after(instant.elapsed()))
    }

    pub(super) fn merge(&self, commit: &CommitId) {
        self.add(&["pulls", "merge_requests"], |id, now| {
            let url = format!("https://git.example/acme/web/pull/{id}");
            let state = if self.kind == Forge::Gitlab { "merged" } else { "closed" };
            json!({
                "number": id, "html_url": url, "web_url": url, "state": state, "merged": true, "merged_at": now, "updated_at": now,
                "merge_commit_sha": commit.as_str(), "title": "Change",
            })
        });
    }

    pub(super) fn pass(&self, commit: &CommitId) {
        let (statuses, check_runs) = (format!("commits/{commit}/statuses"), format!("commits/{commit}/check-runs"));
        self.add(&["actions/runs", "pipelines", &check_runs], |id, now| {
            json!({
                "id": id, "sha": commit.as_str(), "head_sha": commit.as_str(), "ref": "main", "head_branch": "main", "source": "push",
                "event": "push", "path": "ci.yml", "status": if self.kind == Forge::Gitlab { "success" } else { "completed" },
                "conclusion": "success", "updated_at": now, "finished_at": now, "completed_at": now, "name": "test",
                "check_suite_id": id, "check_suite": {"id": id}, "app": {"slug": "github-actions"},
            })
        });
        self.add(&[&statuses], |id, now| json!({"id": id, "context": "ci", "state": "success", "created_at": now}));
    }

    pub(super) fn deploy(&self, commit: &CommitId, name: &str) {
        let environment = if self.kind == Forge::Gitlab { json!({"name": name}) } else { json!(name) };
        let id = self.add(&["deployments"], |id, now| {
            json!({"id": id, "sha": commit.as_str(), "environment": environment, "status": "success", "updated_at": now})
        });
        self.add(
            &[&format!("deployments/{id}/statuses")],
            |id, now| json!({"id": id, "state": "success", "created_at": now}),
        );
    }

    /// What was asked since the last call.
    pub(super) fn take_cost(&self) -> Cost {
        let asked = std::mem::take(&mut self.server.state().asked);
        let longest = |belong_together: fn(Duration, Duration) -> bool| {
            asked.chunk_by(|one, next| belong_together(one.0, next.0)).map(<[_]>::len).max().unwrap_or(0)
        };
        Cost {
            requests: asked.len(),
            with_content: asked.iter().filter(|(_, has_content)| *has_content).count(),
            in_a_row: longest(|one, next| next.saturating_sub(one) < Duration::from_secs(1)),
            in_a_minute: longest(|one, next| one.as_secs() / 60 == next.as_secs() / 60),
        }
    }

    fn add(&self, paths: &[&str], item: impl Fn(u64, &str) -> Value) -> u64 {
        let now = format!("{:.19}Z", self.clock()().to_text());
        let mut state = self.server.state();
        state.last_id += 1;
        let item = item(state.last_id, &now);
        for path in paths {
            state.lists.entry((*path).to_owned()).or_default().insert(0, item.clone());
        }
        state.last_id
    }
}

impl Handler for State {
    fn handle(&mut self, request: &Request<Bytes>) -> Reply {
        let path = request.uri().path().split_once("web/").unwrap().1;
        let body = self.content(path, &request.uri().query().unwrap_or_default().replace("%2D", "-"));
        let reply = if self.kind == Forge::Gitea { Reply::new(200, body.to_string()) } else { tagged(request, &body) };
        let now = self.begun.0.elapsed();
        self.asked.push((now, reply.status() == Some(200)));
        let Some(limit) = self.limit_a_minute else { return reply };
        let used = self.asked.iter().filter(|(at, _)| at.as_secs() / 60 == now.as_secs() / 60).count() as u64;
        let reset = self.begun.1.get() / 1_000_000_000 + (now.as_secs() / 60 + 1) * 60;
        reply
            .with("ratelimit-limit", &limit.to_string())
            .with("ratelimit-reset", &reset.to_string())
            .with("ratelimit-remaining", &limit.saturating_sub(used).to_string())
    }
}

impl State {
    fn content(&self, path: &str, query: &str) -> Value {
        if let Some(id) = path.strip_prefix("pipelines/") {
            return self.lists["pipelines"].iter().find(|one| one["id"].as_u64() == id.parse().ok()).unwrap().clone();
        }
        let passes = |item: &&Value| {
            let filters = query.split('&').filter_map(|pair| pair.split_once('='));
            let mut filters = filters.filter(|(name, _)| ["sha", "head_sha", "environment"].contains(name));
            filters.all(|(name, value)| item[name] == value || item[name]["name"] == value)
        };
        let items: Vec<_> = self.lists.get(path).into_iter().flatten().filter(passes).collect();
        match path.rsplit('/').next() {
            Some("runs") => json!({"workflow_runs": items}),
            Some("check-runs") => json!({"check_runs": items}),
            _ => json!(items),
        }
    }
}
