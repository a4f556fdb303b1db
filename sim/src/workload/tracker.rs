//! A tracker: an emitter that follows git logs, one artifact after another, and says when each commit was made.
//!
//! It delivers badly on purpose: to any node, late, out of order, twice or not at all, and for some old logs without times. Callbacks
//! resolve refs after later commits, and some commits change the title, the URL or attributes. Then it may replay the log, and retire the
//! artifact. Retired logs are replayed for the rest of the run, and so also after their purge.

mod script;

use std::time::Duration;

use futures_util::future::join_all;
use http::Method;
use plimsoll_domain::timestamp::UnixNanos;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::{Map, Value, json};

use self::script::{Action, Script};
use super::{Clients, Pace, now, reader};
use crate::client::{Asking, ask};
use crate::history::git_log::{Age, Commit, Dating, GitLog, Request, true_time};
use crate::history::{Outcome, Try};

/// Only the first nodes have a tracker near them: each posts to all nodes.
const TRACKERS_MAX: u8 = 3;

/// A tracker's actions for each post of an emitter.
const ACTIONS_PER_POST: f64 = 0.4;

/// Its most actions in a second, and in a run: the judge reads each of its artifacts at each node.
const RATE_MAX: f64 = 2.0;
const ACTIONS_MAX: f64 = 300.0;

/// How long an answer is waited for. It is short, so that a node that is down does not hold up the log.
const PATIENCE: Duration = Duration::from_millis(1_500);

/// The part of actions whose posts ask for two disks.
const ON_TWO_DISKS: f64 = 0.2;

/// When old logs begin: in 2001.
const OLD_BEGINNING: UnixNanos = UnixNanos::new(1_000_000_000_000_000_000);

/// The actions a second of the tracker near a node. A workload of plain posts, as that of `scale`, has no tracker.
pub(super) fn rate(clients: &Clients) -> f64 {
    let (workload, lasting) = (&clients.plan.scenario.workload, clients.plan.scenario.lasting);
    if clients.is_plain() || clients.nearest > TRACKERS_MAX || clients.plan.unposted.contains(&name(clients)) {
        return 0.0;
    }
    (workload.posts * ACTIONS_PER_POST).min(RATE_MAX).min(ACTIONS_MAX / lasting.as_secs_f64())
}

/// The ids of a tracker's commits begin with its name. A scenario can leave out all of them by it.
fn name(clients: &Clients) -> String {
    format!("t{}", clients.nearest)
}

/// Follows logs until the time is up.
pub(super) async fn track(clients: &Clients, mut rng: StdRng, pace: Pace) {
    let mut retired: Vec<Tracker<'_>> = Vec::new();
    for number in 1_u32.. {
        let script = Script::draw(&mut rng, &clients.plan.scenario.workload);
        let tracker = Tracker::begin(clients, number, script.age);
        for action in &script.actions {
            if !matches!(action, Action::Commit { .. }) && !pace.next(&mut rng).await {
                return;
            }
            tracker.act(*action, Route::draw(&mut rng, clients)).await;
        }
        if !retired.is_empty() {
            let earlier = &retired[rng.random_range(0..retired.len())];
            earlier.act(Action::Replay, Route::draw(&mut rng, clients)).await;
        }
        if script.actions.contains(&Action::Retire) {
            retired.push(tracker);
        }
    }
}

/// Where the requests of an action go.
#[derive(Clone, Copy)]
struct Route {
    node: u8,
    disks: u8,
}

impl Route {
    fn draw(rng: &mut StdRng, clients: &Clients) -> Self {
        Self { node: rng.random_range(1..=clients.nodes()), disks: if rng.random_bool(ON_TWO_DISKS) { 2 } else { 1 } }
    }

    fn next(self, clients: &Clients) -> Self {
        Self { node: clients.after(self.node), ..self }
    }
}

/// The tracker of one log. It draws nothing, so a commit that shrinking leaves out changes no other.
struct Tracker<'a> {
    clients: &'a Clients,
    /// The ids of the commits begin with it.
    name: String,
    artifact: String,
    /// Some logs have none, because artifacts without attributes are stored in other records.
    has_attributes: bool,
}

impl<'a> Tracker<'a> {
    fn begin(clients: &'a Clients, number: u32, age: Age) -> Self {
        let name = format!("{}-{number}", name(clients));
        let artifact = format!("g-{name}");
        let log = GitLog { artifact: artifact.clone(), age, commits: Vec::new(), tries: Vec::new() };
        clients.history.git_logs().logs.insert(artifact.clone(), log);
        Self { clients, name, artifact, has_attributes: !number.is_multiple_of(3) }
    }

    fn with_log<T>(&self, visit: impl FnOnce(&mut GitLog) -> T) -> T {
        visit(self.clients.history.git_logs().logs.get_mut(&self.artifact).expect("`begin` has entered the log"))
    }

    fn id(&self, number: u32) -> String {
        format!("{}-{number}", self.name)
    }

    async fn act(&self, action: Action, route: Route) {
        match action {
            Action::Commit { number, gap, opens_ref } => {
                let id = self.id(number);
                if !self.clients.plan.unposted.contains(&id) {
                    let (sets_title, sets_url) = (number % 2 == 1, number % 3 == 2);
                    let attributes = if self.has_attributes { attributes_of(number, &id) } else { Map::new() };
                    self.with_log(|log| {
                        let time = next_time(log, gap);
                        log.commits.push(Commit { id, time, opens_ref, sets_title, sets_url, attributes });
                    });
                }
            }
            Action::Post(number, dating) => {
                // The title goes to another node, which may get it before it knows the artifact.
                let title = self.send(Request::Title(self.id(number)), route.next(self.clients));
                tokio::join!(title, self.deliver(Request::Transition(self.id(number), dating), route));
            }
            Action::CallBack(number, form) => {
                let id = self.id(number);
                let opens = |(request, one): &(Request, Try)| {
                    matches!(request, Request::Transition(posted, _) if *posted == id) && one.outcome == Outcome::Stands
                };
                if self.with_log(|log| log.tries.iter().any(opens)) {
                    self.deliver(Request::Callback(id, form), route).await;
                    self.read(route.node).await;
                }
            }
            Action::Replay => {
                let routes = std::iter::successors(Some(route), |route| Some(route.next(self.clients)));
                let commits = self.with_log(|log| log.commits.clone()).into_iter();
                let requests = commits
                    .flat_map(|Commit { id, .. }| [Request::Title(id.clone()), Request::Transition(id, Dating::Timed)]);
                self.read(route.node).await;
                join_all(requests.zip(routes).map(|(request, route)| self.send(request, route))).await;
                self.read(route.node).await;
            }
            Action::Retire => {
                self.send(Request::Retirement(true_time()), Route { disks: 1, ..route }).await;
            }
        }
    }

    /// Sends a post, and once more to another node if it is not acknowledged.
    async fn deliver(&self, request: Request, route: Route) {
        if self.send(request.clone(), route).await != Outcome::Stands {
            self.send(request, route.next(self.clients)).await;
        }
    }

    async fn send(&self, request: Request, Route { node, disks }: Route) -> Outcome {
        let (clients, artifact) = (self.clients, self.artifact.as_str());
        let of_commit = self.with_log(|log| match &request {
            Request::Transition(id, dating) => log.commit(id).map(|commit| commit.transition(artifact, *dating)),
            Request::Title(id) => log.commit(id).and_then(|commit| commit.title_transition(artifact)),
            Request::Callback(id, form) => log.commit(id).map(|commit| commit.callback(artifact, *form)),
            Request::Retirement(_) => None,
        });
        let path = format!("/projections/{artifact}");
        let mut asking = match (&request, &of_commit) {
            (Request::Retirement(_), _) => {
                clients.history.begin_deletion(artifact, node);
                Asking::of(node, Method::DELETE, &path)
            }
            (_, Some(transition)) => {
                tracing::info!(id = transition["transition_id"].as_str(), %transition, "posts");
                Asking { body: transition.to_string(), ..Asking::of(node, Method::POST, "/projections/transitions") }
            }
            (_, None) => return Outcome::Unknown,
        };
        asking.patience = PATIENCE;
        asking.headers.extend((disks > 1).then(|| ("plimsoll-ack", disks.to_string())));
        let (asked, store) = (now(), clients.store(node));
        let answer = ask(&clients.weather, asking).await.ok();
        // If the disk was replaced meanwhile, either store may have answered.
        let answer = answer.filter(|_| clients.store(node) == store);
        let disks = answer.as_ref().map_or(1, |answer| answer.promised_disks(disks));
        let outcome = answer.as_ref().map_or(Outcome::Unknown, Outcome::of);
        if let Some(transition) = &of_commit {
            let has_attributes = transition.get("attributes").is_some();
            tracing::info!(id = transition["transition_id"].as_str(), node, has_attributes, ?outcome, "was told");
        } else {
            tracing::info!(artifact, node, ?outcome, "was told of the deletion");
        }
        let one = Try { store, asked, told: now(), disks, outcome: outcome.clone(), stamp: None };
        self.with_log(|log| log.tries.push((request, one)));
        outcome
    }

    /// Reads the artifact: a version never goes back, and stands for one state.
    async fn read(&self, node: u8) {
        let clients = self.clients;
        if clients.plan.scenario.workload.reads <= 0.0 {
            return;
        }
        let (store, path) = (clients.store(node), format!("/projections/{}", self.artifact));
        let answer = ask(&clients.weather, Asking { patience: PATIENCE, ..Asking::of(node, Method::GET, &path) }).await;
        let Some(answer) = answer.ok().filter(|answer| answer.status == 200 && clients.store(node) == store) else {
            return;
        };
        let token = answer.body["committed_version"].as_str().unwrap_or_default();
        clients.history.saw(store, &self.artifact, token, turmoil::since_epoch().unwrap_or_default());
        clients.history.saw_state(node, &self.artifact, token, &reader::state_of(&answer.body));
    }
}

/// What a commit changes. In the course of a log, attributes are left alone, replaced, removed, and set again.
fn attributes_of(number: u32, id: &str) -> Map<String, Value> {
    let changes = match number {
        1 => json!({"owner": id, "priority": 1, "labels": ["new", id], "blocked": true}),
        2 => json!({"priority": 2.5, "blocked": null, "reviewer": id}),
        3 => json!({"labels": [id], "blocked": false, "reviewer": null}),
        4 => json!({}),
        _ => json!({"owner": null, "priority": number}),
    };
    changes.as_object().cloned().unwrap_or_default()
}

/// The time of a new commit. In an old log it is `gap` after the one before.
fn next_time(log: &GitLog, gap: Duration) -> UnixNanos {
    let before = log.commits.last().map_or(OLD_BEGINNING, |commit| commit.time);
    match log.age {
        Age::Live => true_time().max(before.after(Duration::from_nanos(1))),
        Age::Old => before.after(gap),
    }
}
