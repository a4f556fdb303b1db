//! The clients near each node. The `users` give the figures of a run. All others are probes, which only feed the invariants: an emitter
//! that posts, retries and retires, a reader of cursors and lists, a watcher, an importer, a follower of the change feed, a tracker of git logs,
//! an editor that uses the whole API of projections, an author of directives and a contender for them, a producer of packages, an
//! unauthorized client, and a monitor. Some scenarios also have operators who call `cluster init` and manage API tokens,
//! and repairers who undo and erase writes, with followers of the log.

mod author;
mod contender;
mod editor;
mod emitter;
mod follower;
pub(crate) mod founder;
mod importer;
mod inspector;
mod lister;
mod prober;
mod producer;
mod reader;
mod repairer;
mod stranger;
pub(crate) mod token_manager;
mod tracker;
mod users;

pub(crate) use follower::{Follower, PREFIXES};
pub(crate) use inspector::Inspector;
pub(crate) use lister::list;
pub(crate) use producer::LASTING;
pub(crate) use reader::BOUNDED;
pub(crate) use repairer::retry_purged;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join5};
use http::Method;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;
use tokio::time::sleep;

use crate::client::{Asking, ask};
pub(crate) use crate::clock::now;
use crate::history::{History, Store};
use crate::host::Host;
use crate::net::{Weather, clients_of, host_of};
use crate::plan::Plan;

/// What all clients near one node know.
#[derive(Clone)]
pub struct Clients {
    /// The node they are near.
    pub nearest: u8,
    /// What they are to do.
    pub plan: Arc<Plan>,
    /// All hosts.
    pub hosts: Arc<Vec<Host>>,
    /// The network.
    pub weather: Weather,
    /// Where they write down what they see.
    pub history: Arc<History>,
}

impl Clients {
    /// Does everything clients do until the time is up, and what was begun has ended.
    pub async fn run(self) {
        let workload = &self.plan.scenario.workload;
        if !workload.after.is_zero() {
            sleep(workload.after).await;
        }
        let requests = async {
            let following = self.each("log follower", inspector::follower_rate(&self), inspector::follow);
            let repairing = join(repairer::run(&self), following);
            join5(users::run(&self), self.use_data(), founder::run(&self), token_manager::run(&self), repairing).await;
            self.history.client_ended();
        };
        // The judge does not wait for an outage of the ledger to end, as that would extend its own deadlines.
        join(requests, users::write_to_ledger(&self)).await;
    }

    /// `tokio::join!` rotates the order of its branches, so another branch here would change the run of every seed.
    async fn use_data(&self) {
        let workload = &self.plan.scenario.workload;
        let (reads, watches) = (workload.reads, workload.watches);
        tokio::join!(
            self.each("emitter", emitter::rate(self), emitter::emit),
            self.each("reader", reads, reader::read),
            self.each("watcher", watches, reader::watch),
            self.each("author", workload.directives, author::write),
            self.each("producer", workload.packages, producer::produce),
            importer::import(self),
            self.each("stranger", STRANGERS, stranger::look),
            self.each("tracker", tracker::rate(self), tracker::track),
            join(
                self.each("follower", follower::rate(self), follower::follow),
                self.each("editor", editor::rate(self), editor::edit),
            ),
            self.each("contender", contender::rate(self), contender::contend),
            self.each("prober", prober::rate(self), prober::probe),
        );
    }

    /// Runs one of them, with chance of its own; not at all where it has nothing to do.
    async fn each(&self, who: &str, rate: f64, run: impl AsyncFnOnce(&Self, StdRng, Pace)) {
        if rate > 0.0 {
            let seed = blake3::hash(format!("{} {who} {}", self.plan.seed, self.nearest).as_bytes());
            let rng = StdRng::from_seed(*seed.as_bytes());
            run(self, rng, Pace { rate, until: self.plan.scenario.lasting }).await;
        }
    }

    /// Whether the workload has only plain posts.
    fn is_plain(&self) -> bool {
        let workload = &self.plan.scenario.workload;
        workload.resolves + workload.retires + workload.doubled <= 0.0
    }

    fn nodes(&self) -> u8 {
        u8::try_from(self.hosts.len()).unwrap_or(u8::MAX)
    }

    fn host(&self, node: u8) -> &Host {
        &self.hosts[usize::from(node) - 1]
    }

    pub(crate) fn store(&self, node: u8) -> Store {
        (node, self.host(node).store())
    }

    fn stores(&self) -> Vec<Store> {
        self.hosts.iter().map(|host| self.store(host.number)).collect()
    }

    /// If a store was replaced since a request was sent, either of the two may have answered.
    fn is_current(&self, store: Store) -> bool {
        self.store(store.0) == store
    }

    /// Finds the node of a store in a list of members.
    fn entry_of<'a>(&self, store: Store, members: &'a Value) -> Option<&'a Value> {
        let id = self.is_current(store).then(|| self.host(store.0).node_id())?;
        members.as_array()?.iter().find(|member| member["node_id"] == id)
    }

    /// `GET /cluster` at the nearest node; null without an answer.
    async fn status(&self) -> Value {
        let answer = ask(&self.weather, Asking::of(self.nearest, Method::GET, "/cluster")).await;
        answer.map(|answer| answer.body).unwrap_or_default()
    }

    /// Whether everything that was acknowledged must be where an answer says it is. A disk that was replaced takes writes with it, but
    /// until its member is forgotten, answers have to allow for them.
    fn can_judge_age(&self) -> bool {
        self.hosts.iter().all(|host| host.store() == 0) || self.plan.is_untended()
    }

    fn region(&self) -> &str {
        &self.host(self.nearest).region
    }

    fn is_cut_off_from(&self, node: u8) -> bool {
        self.weather.is_cut(turmoil::lookup(clients_of(self.region())), turmoil::lookup(host_of(node)))
    }

    /// The node after this one, all round.
    fn after(&self, node: u8) -> u8 {
        1 + node % self.nodes()
    }
}

/// So often a second does a stranger look.
const STRANGERS: f64 = 0.2;

/// How often something is done, in the mean, and until when.
#[derive(Debug, Clone, Copy)]
struct Pace {
    rate: f64,
    until: Duration,
}

impl Pace {
    /// Waits for the next time; not, if there is none.
    async fn next(&self, rng: &mut StdRng) -> bool {
        let pause = Duration::try_from_secs_f64(rng.random_range(0.0..2.0) / self.rate).unwrap_or(Duration::MAX);
        sleep(pause.min(self.until.saturating_sub(now()))).await;
        now() < self.until
    }
}
