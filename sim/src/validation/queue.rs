//! The state that all simulated parts of one queue share.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use http::Method;
use parking_lot::{Mutex, MutexGuard};
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::validation::{CommitId, QueueName};
use plimsoll_node::validation::QueueSettings;
use plimsoll_scm::FakeRepository;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use crate::client::{Answer, Asking, ask};
use crate::history::validation::{QueueHistory, RefUpdate};
use crate::net::Weather;
use crate::plan::Plan;
use crate::scenario::QueueLimits;
use crate::workload::now;
use crate::world::tick;

pub(super) const BRANCH: &str = "refs/heads/main";

/// The one-way latency of servers outside the cluster, beyond one tick. That tick keeps times taken at two hosts in causal order.
const LATENCY_MS: Range<u64> = 3..58;

/// A queue's repository and history, and its clients' way to the nodes.
pub(crate) struct SimulatedQueue {
    name: &'static str,
    repository_name: &'static str,
    pub(super) limits: QueueLimits,
    pub(super) plan: Arc<Plan>,
    pub(super) repository: FakeRepository,
    pub(super) weather: Weather,
    history: Mutex<QueueHistory>,
    rng: Mutex<StdRng>,
}

impl SimulatedQueue {
    pub(super) fn new(
        name: &'static str,
        repository_name: &'static str,
        limits: QueueLimits,
        plan: &Arc<Plan>,
        weather: &Weather,
    ) -> Self {
        let seed = blake3::hash(format!("{} queue {name}", plan.seed).as_bytes());
        Self {
            name,
            repository_name,
            limits,
            plan: Arc::clone(plan),
            repository: FakeRepository::default(),
            weather: weather.clone(),
            history: Mutex::new(QueueHistory { name, slots: limits.slots as usize, ..QueueHistory::default() }),
            rng: Mutex::new(StdRng::from_seed(*seed.as_bytes())),
        }
    }

    pub(super) fn settings(&self) -> QueueSettings {
        let tenant = TenantId::parse("acme").expect("it is a plain name");
        let mut settings = QueueSettings::new(tenant, QueueName::parse(self.name).expect("it is a plain name"));
        settings.repository = Some(self.repository_name.to_owned());
        settings.max_concurrent = self.limits.slots;
        settings.deadline = self.limits.deadline;
        settings.lease = self.limits.lease;
        settings.poll = Some(self.limits.poll);
        settings.promote = Some("refs/heads/green".to_owned());
        settings
    }

    pub(crate) fn history(&self) -> MutexGuard<'_, QueueHistory> {
        self.history.lock()
    }

    /// Adds a commit to the branch.
    pub(crate) fn push(&self, title: &str) {
        self.record_head(&self.repository.commit(BRANCH, title));
    }

    /// Records that the branch has just moved.
    pub(super) fn record_head(&self, head: &CommitId) {
        tracing::info!(queue = self.name, %head, "the branch moves");
        let mut history = self.history();
        history
            .parents
            .extend(self.repository.line(BRANCH).get(1).map(|parent| (head.to_string(), parent.to_string())));
        history.heads.push(RefUpdate { commit: head.to_string(), at: now() });
    }

    /// The path of the queue in the API.
    pub(crate) fn path(&self) -> String {
        format!("/validation/queues/{}", self.name)
    }

    /// Reads the queue at a node.
    pub(super) async fn get(&self, node: u8) -> Option<Answer> {
        ask(&self.weather, Asking::of(node, Method::GET, &self.path())).await.ok()
    }

    /// Posts to a route of the queue at a random node. `None` if the outcome is unknown.
    pub(super) async fn post(&self, route: &str, body: &Value, patience: Duration) -> Option<Answer> {
        let (node, path) = (self.random_node(), format!("{}/{route}", self.path()));
        // Only `take` waits. The other routes ignore the preference.
        let headers = vec![("prefer", "wait=2".to_owned())];
        let asking = Asking { headers, body: body.to_string(), patience, ..Asking::of(node, Method::POST, &path) };
        let answer = ask(&self.weather, asking).await.ok();
        let outcome = answer.as_ref().map(|answer| (answer.status, answer.problem()));
        tracing::info!(node, path, ?outcome, "a call to a queue has ended");
        answer
    }

    /// Sends a request to a random node, and returns the body if it has succeeded.
    pub(super) async fn send(&self, method: Method, path: &str, body: &Value) -> Option<Value> {
        let (node, body) = (self.random_node(), if body.is_null() { String::new() } else { body.to_string() });
        let answer = ask(&self.weather, Asking { body, ..Asking::of(node, method, path) }).await.ok()?;
        tracing::info!(node, path, status = answer.status, "a call of the releaser has ended");
        (answer.status < 300).then_some(answer.body)
    }

    pub(super) fn rng(&self) -> MutexGuard<'_, StdRng> {
        self.rng.lock()
    }

    /// Draws whether something goes wrong. Nothing does after the scenario's faults have ended.
    pub(super) fn fails(&self, probability: f64) -> bool {
        now() < self.plan.scenario.lasting && self.rng().random_bool(probability)
    }

    pub(super) fn random_millis(&self, range: Range<u64>) -> Duration {
        Duration::from_millis(self.rng().random_range(range))
    }

    pub(super) fn random_node(&self) -> u8 {
        let regions = self.plan.scenario.regions.iter().filter(|region| !region.is_apart);
        self.rng().random_range(1..=regions.map(|region| region.nodes).sum())
    }

    /// Delays a call to a server, and its answer. A node that crashes in between leaves an effect that it does not know of.
    pub(super) async fn with_latency<Output>(&self, call: impl Future<Output = Output>) -> Output {
        let latency = || tick::of(&self.plan.scenario) + self.random_millis(LATENCY_MS);
        tokio::time::sleep(latency()).await;
        let output = call.await;
        tokio::time::sleep(latency()).await;
        output
    }
}

impl fmt::Debug for SimulatedQueue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name)
    }
}
