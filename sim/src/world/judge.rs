//! The judge waits until the storm is over, nothing is posted any more, and all nodes are ready and equal; sees that each takes a
//! write; and writes down what they show.

mod conflicts;
mod copies;
mod deployments;
mod edits;
mod git_logs;
mod health;
mod ledger;
mod lost_members;
mod management;
mod pulling;
mod queues;
mod repairs;
mod upgrade;
mod whereabouts;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::future::{join, join_all, try_join_all};
use http::Method;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use crate::client::{Asking, ask, encoded};
use crate::history::edits::ROOT as EDITS_ROOT;
use crate::history::git_log::Stage;
use crate::history::ledger::LedgerCopy;
use crate::history::repairs::ROOT as REPAIRS_ROOT;
use crate::history::validation::QueueHistory;
use crate::history::{History, Outcome, Try};
use crate::host::Host;
use crate::invariants::reported::Deployments;
use crate::invariants::{Artifact, Copy, VisibleTransition};
use crate::net::Weather;
use crate::plan::Plan;
use crate::validation::Queues;
use crate::workload::{Follower, PREFIXES, now};

/// How long the judge waits for an answer, and before it asks again.
const PATIENCE: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(250);

/// How long a node may stay fenced once most members can confirm its clock.
const UNFENCED_WITHIN: Duration = Duration::from_secs(30);

/// How often each node is asked for a write that it should take.
const WRITES_MAX: u32 = 5;

/// What the judge found.
#[derive(Debug, Clone, Default)]
pub(super) struct Found {
    /// What the nodes show.
    pub(super) copies: Vec<Copy>,
    /// What they show of the ledger.
    pub(super) ledgers: Vec<LedgerCopy>,
    /// Whether its majority was lost for good, and it was recovered from a survivor.
    pub(super) is_recovered: bool,
    /// Whether a rollback may have cost acknowledged writes: a node reports that it has, or no node was left to know.
    pub(super) may_lack_writes: bool,
    /// Whether the workload ended before the operator could form a ledger.
    pub(super) lacks_ledger: bool,
    /// The validation queues.
    pub(super) queues: Vec<QueueHistory>,
    pub(super) deployments: Deployments,
    /// The pull requests of which nodes tell differently where they are.
    pub(super) disagreements: Vec<String>,
    /// The nodes whose filter `conflicted` disagrees with their list of conflicts.
    pub(super) wrongly_filtered: Vec<String>,
    /// The problems that nodes still report once the cluster has healed.
    pub(super) false_alarms: Vec<String>,
    pub(super) files_short_of_copies: Vec<String>,
    /// For how long after the last request the nodes were seen to differ, or not to be ready. `None` if that did not end.
    pub(super) unequal_for: Option<Duration>,
    /// When the latest look began that found them so.
    last_unequal: Duration,
    /// What of a living cluster they lack.
    pub(super) troubles: Vec<String>,
}

#[derive(Clone)]
pub(super) struct Judge {
    plan: Arc<Plan>,
    hosts: Arc<Vec<Host>>,
    /// Those of another cluster.
    strangers: Vec<Host>,
    weather: Weather,
    history: Arc<History>,
    queues: Option<Queues>,
    found: Arc<Mutex<Found>>,
}

impl Judge {
    /// `strangers` are those of another cluster.
    pub(super) fn new(
        plan: &Arc<Plan>,
        (hosts, strangers): (&Arc<Vec<Host>>, Vec<Host>),
        weather: &Weather,
        history: &Arc<History>,
        queues: Option<Queues>,
    ) -> Self {
        let (plan, hosts, history) = (Arc::clone(plan), Arc::clone(hosts), Arc::clone(history));
        Self { plan, hosts, strangers, weather: weather.clone(), history, queues, found: Arc::default() }
    }

    pub(super) fn found(&self) -> Found {
        self.found.lock().clone()
    }

    fn find(&self, find: impl FnOnce(&mut Found)) {
        find(&mut self.found.lock());
    }

    /// The nodes that are to be there in the end.
    fn nodes(&self) -> Vec<u8> {
        self.hosts.iter().filter(|host| !host.has_left()).map(|host| host.number).collect()
    }

    /// Reads all nodes at once. In turn, a hundred nodes would take minutes of simulated time.
    async fn of_each<Shown>(&self, read: impl AsyncFn(u8) -> anyhow::Result<Shown>) -> anyhow::Result<Vec<Shown>> {
        try_join_all(self.nodes().into_iter().map(|node| read(node))).await
    }

    pub(super) async fn run(self) {
        self.judge().await;
        self.history.user_requests().judged_at = Some(now());
    }

    async fn judge(&self) {
        sleep(self.plan.scenario.lasting).await;
        while self.history.clients_ended() < self.hosts.len() {
            sleep(PAUSE).await;
        }
        if self.plan.is_untended() {
            self.count_copies().await;
        }
        let (begun, calm) = (now(), self.plan.scenario.calm);
        self.finish_init().await;
        let mut agrees = timeout(calm, self.agreeing()).await.is_ok();
        if !agrees && self.has_fence_without_quorum().await {
            self.forget_lost_members().await;
            agrees = timeout(UNFENCED_WITHIN, self.agreeing()).await.is_ok();
        }
        self.view_ids().await;
        if !agrees {
            let after = calm.as_secs();
            let states = self.states().await.join("; ");
            let trouble =
                format!("the nodes are not ready and equal {after} s after the last fault and the last post: {states}");
            let unheard = self.unheard().await;
            self.find(|found| found.troubles.extend(std::iter::once(trouble).chain(unheard)));
            return;
        }
        for stranger in &self.strangers {
            if let Err(problem) = self.estrange(stranger.number).await {
                self.find(|found| found.troubles.push(problem));
            }
        }
        self.find(|found| found.unequal_for = Some(found.last_unequal.saturating_sub(begun)));
        if !self.finish_upgrade().await {
            return;
        }
        join(self.finish_followers(), self.view_edits()).await;
        self.view_repairs().await;
        self.view_conflicts().await;
        self.view_tokens().await;
        self.view_git_logs(Stage::Settled).await;
        for node in self.nodes() {
            if let Err(problem) = self.write(node).await {
                self.find(|found| found.troubles.push(format!("n{node} takes no write: {problem}")));
            }
        }
        let is_replayed = self.replay_git_logs().await;
        if timeout(calm, self.agreeing()).await.is_err() {
            self.find(|found| found.troubles.push("the nodes do not come to agree on a last write".to_owned()));
            return;
        }
        if is_replayed {
            self.view_git_logs(Stage::Replayed).await;
        }
        if let Err(error) = self.judge_ledger().await {
            self.find(|found| found.troubles.push(format!("{error:#}")));
        }
        self.judge_health().await;
        if self.plan.scenario.workload.packages > 0.0 {
            self.pull_packages().await;
        }
        for copy in join_all(self.nodes().into_iter().map(|node| self.copy_of(node))).await {
            match copy {
                Ok(copy) => self.find(|found| found.copies.push(copy)),
                Err(error) => self.find(|found| found.troubles.push(format!("{error:#}"))),
            }
        }
    }

    async fn finish_followers(&self) {
        // A follower may have seen what was lost with a disk.
        let Some(node) = self.nodes().pop().filter(|_| self.hosts.iter().all(|host| host.store() == 0)) else { return };
        let Self { weather, history, hosts, .. } = self;
        let followers = PREFIXES.map(|prefix| Follower { weather, history, hosts, prefix });
        join_all(followers.iter().map(|follower| follower.finish(node))).await;
    }

    /// Has a node of another cluster take a write: one of no client, so that it is found wherever else it is shown.
    async fn estrange(&self, node: u8) -> Result<(), String> {
        let transition = json!({
            "artifact_id": "a-strange", "transition_id": format!("x-{node}"), "status": "strange", "produced_refs": []
        });
        let mut asking = Asking { patience: PATIENCE, ..Asking::of(node, Method::POST, "/projections/transitions") };
        asking.body = transition.to_string();
        let answer = ask(&self.weather, asking).await.map_err(|error| format!("n{node}: {error:#}"))?;
        let listed = self.listed(node, "/projections").await.map_err(|error| format!("n{node}: {error:#}"))?;
        let is_strange = |item: &Value| text(item, "artifact_id") == "a-strange";
        match answer.status {
            201 if listed.iter().all(is_strange) => Ok(()),
            201 => Err(format!("n{node} shows what another cluster has: {}", Value::from(listed))),
            _ => Err(format!("n{node}, of another cluster, takes no write: {}", answer.text)),
        }
    }

    /// Nodes that say that they are ready, and take a write that no peer replicates.
    async fn unheard(&self) -> Vec<String> {
        let mut unheard = Vec::new();
        for node in self.nodes() {
            let is_ready = self.got(node, "/readyz").await.is_ok_and(|readiness| readiness["ready"] == true);
            if !is_ready || self.write(node).await.is_err() {
                continue;
            }
            sleep(PATIENCE).await;
            let mut is_fetched = false;
            for other in self.nodes().into_iter().filter(|other| *other != node) {
                let shown = self.listed(other, "/projections/a-judged/transitions").await.unwrap_or_default();
                is_fetched |= shown.iter().any(|item| text(item, "transition_id") == format!("j-{node}"));
            }
            if !is_fetched {
                unheard.push(format!("n{node} says that it is ready, and nobody fetches what it takes"));
            }
        }
        unheard
    }

    async fn agreeing(&self) {
        loop {
            let asked = now();
            if self.agree().await {
                return;
            }
            self.find(|found| found.last_unequal = asked);
            sleep(PAUSE).await;
        }
    }

    /// Whether all nodes are ready, and have one digest.
    async fn agree(&self) -> bool {
        let mut digests = Vec::new();
        for node in self.nodes() {
            match self.got(node, "/cluster").await {
                Ok(status) if status["state"] == "ready" => digests.push(status["digest"].clone()),
                _ => return false,
            }
        }
        digests.windows(2).all(|pair| pair[0] == pair[1])
    }

    /// What each node says of itself and the others.
    async fn states(&self) -> Vec<String> {
        let mut states = Vec::new();
        for node in self.nodes() {
            let status = self.got(node, "/cluster").await.unwrap_or_default();
            let trouble = |member: &Value| Some(format!("{}: {}", text(member, "http"), member["trouble"].as_str()?));
            let troubles: Vec<String> =
                status["members"].as_array().into_iter().flatten().filter_map(trouble).collect();
            let (state, facts, digest) = (text(&status, "state"), &status["facts"], text(&status, "digest"));
            let digest = digest.get(..8).unwrap_or_default();
            states.push(format!("n{node} {state}, {facts} writes, {digest} [{}]", troubles.join(", ")));
        }
        states
    }

    /// Has a node take a write, as one does that is well.
    async fn write(&self, node: u8) -> Result<(), String> {
        let id = format!("j-{node}");
        let transition =
            json!({"artifact_id": "a-judged", "transition_id": id, "status": format!("s-{id}"), "produced_refs": []});
        let host = &self.hosts[usize::from(node) - 1];
        self.history.begin(&transition, &host.region, None);
        let mut last = String::new();
        for _ in 0..WRITES_MAX {
            let (asked, store) = (now(), (node, host.store()));
            let mut asking =
                Asking { patience: PATIENCE, ..Asking::of(node, Method::POST, "/projections/transitions") };
            asking.body = transition.to_string();
            let answer = ask(&self.weather, asking).await;
            let outcome = answer.as_ref().map_or(Outcome::Unknown, Outcome::of);
            self.history.end(
                &id,
                Try { store, asked, told: now(), disks: 1, outcome: outcome.clone(), stamp: None },
                store,
            );
            if outcome == Outcome::Stands {
                return Ok(());
            }
            last = answer.map_or_else(|error| error.to_string(), |answer| answer.text);
            sleep(PAUSE).await;
        }
        Err(last)
    }

    /// All that a node shows, but for the artifacts of git logs, editors and repairers.
    async fn copy_of(&self, node: u8) -> anyhow::Result<Copy> {
        let mut copy = Copy { node, ..Copy::default() };
        for projection in self.listed(node, "/projections").await? {
            let id = text(&projection, "artifact_id");
            let has_own_judge = id.starts_with(EDITS_ROOT) || id.starts_with(REPAIRS_ROOT);
            if !has_own_judge && !self.history.git_logs().logs.contains_key(&id) {
                copy.artifacts.insert(id.clone(), self.artifact(node, &id).await?);
            }
        }
        Ok(copy)
    }

    async fn artifact(&self, node: u8, id: &str) -> anyhow::Result<Artifact> {
        let projection = self.got(node, &format!("/projections/{id}")).await?;
        let shown = |item: &Value| VisibleTransition {
            id: text(item, "transition_id"),
            status: text(item, "status"),
            stamp: text(item, "stamp"),
        };
        let transitions =
            self.listed(node, &format!("/projections/{id}/transitions")).await?.iter().map(shown).collect();
        Ok(Artifact {
            token: text(&projection, "committed_version"),
            status: text(&projection, "status"),
            transitions,
            refs: refs_of(&projection),
        })
    }

    async fn listed(&self, node: u8, path: &str) -> anyhow::Result<Vec<Value>> {
        let (mut items, mut next) = (Vec::new(), String::new());
        let separator = if path.contains('?') { '&' } else { '?' };
        loop {
            let mut page = self.got(node, &format!("{path}{separator}limit=1000{next}")).await?;
            items.append(page["items"].as_array_mut().context("a list has items")?);
            match page["next"].as_str() {
                Some(position) => next = format!("&page={}", encoded(position)),
                None => return Ok(items),
            }
        }
    }

    async fn got(&self, node: u8, path: &str) -> anyhow::Result<Value> {
        let answer = ask(&self.weather, Asking { patience: PATIENCE, ..Asking::of(node, Method::GET, path) }).await?;
        if answer.status != 200 {
            bail!("n{node} answered {path} with {} {}", answer.status, answer.text);
        }
        Ok(answer.body)
    }
}

fn text(value: &Value, field: &str) -> String {
    value[field].as_str().unwrap_or_default().to_owned()
}

/// The keys of a projection's refs, and whether they are resolved.
fn refs_of(projection: &Value) -> BTreeMap<String, bool> {
    let refs = projection["produced_refs"].as_array().into_iter().flatten();
    refs.map(|one| (text(one, "idempotency_key"), one["kind"] == "resolved")).collect()
}
