//! An operator who calls `cluster init` at the nearest node again and again, and a monitor that notes which cluster the node serves.
//!
//! Each node has such an operator, so calls overlap, and they also reach nodes that are wiped or cut off.

use std::time::Duration;

use anyhow::ensure;
use futures_util::future::{join, join_all};
use http::Method;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::{Value, json};

use super::{Clients, Pace, now};
use crate::client::{Answer, Asking, ask};
use crate::history::forming::{FailedWrite, Sighting};
use crate::history::{Outcome, Store, Try};

/// Calls a second. Forming takes a few seconds, so the first calls at different nodes usually overlap.
const CALLS: f64 = 0.5;
const LOOKS: f64 = 2.0;

/// The share of the calls that the operator interrupts within two seconds.
const INTERRUPTED: f64 = 0.2;

pub(super) async fn run(clients: &Clients) {
    if clients.plan.scenario.needs_init() {
        join(clients.each("founder", CALLS, keep_calling), clients.each("monitor", LOOKS, keep_looking)).await;
    }
}

async fn keep_calling(clients: &Clients, mut rng: StdRng, pace: Pace) {
    while pace.next(&mut rng).await {
        let patience = match rng.random_bool(INTERRUPTED) {
            true => Duration::from_millis(rng.random_range(50..2_000)),
            false => pace.until.saturating_sub(now()),
        };
        if let Err(error) = init(clients, patience).await {
            tracing::info!(host = clients.nearest, %error, "init has failed");
        }
    }
}

async fn keep_looking(clients: &Clients, mut rng: StdRng, pace: Pace) {
    while pace.next(&mut rng).await {
        look(clients).await;
    }
}

/// Calls `init` once. If that forms the cluster, it writes at each member.
pub(crate) async fn init(clients: &Clients, patience: Duration) -> anyhow::Result<()> {
    let store = clients.store(clients.nearest);
    let stores = clients.stores();
    let asking = Asking { patience, ..Asking::of(clients.nearest, Method::POST, "/cluster/init") };
    let Answer { status, text, body, .. } = ask(&clients.weather, asking).await?;
    ensure!(status == 200, "{text}");
    tracing::info!(host = clients.nearest, answer = text, "init has succeeded");
    clients.history.forming().formed_at.get_or_insert(now());
    note_ids(clients, store, body["cluster_id"].as_str(), body["ledger_id"].as_str());
    // A cluster that was formed earlier may have members that are down.
    if body["was_formed"] == false {
        let members = stores.into_iter().filter(|store| clients.entry_of(*store, &body["members"]).is_some());
        join_all(members.map(|member| write(clients, member, &body))).await;
    }
    Ok(())
}

/// Notes the ids under which the nearest node serves.
pub(crate) async fn look(clients: &Clients) {
    let store = clients.store(clients.nearest);
    let status = clients.status().await;
    let cluster = status["cluster_id"].as_str().filter(|_| status["state"] == "ready");
    let ledger = status["ledger"]["id"].as_str().filter(|_| status["ledger"]["state"] == "ready");
    note_ids(clients, store, cluster, ledger);
}

fn note_ids(clients: &Clients, store: Store, cluster: Option<&str>, ledger: Option<&str>) {
    if clients.is_current(store) {
        let [cluster, ledger] = [cluster, ledger].map(|id| id.map(str::to_owned));
        clients.history.forming().sightings.push(Sighting { store, at: now(), cluster, ledger });
    }
}

async fn write(clients: &Clients, member: Store, formed: &Value) {
    let id = format!("f{}-{}-{}", clients.nearest, member.0, now().as_millis());
    let in_ledger = async {
        if formed["ledger_id"].is_string() {
            let path = format!("/directives/{id}");
            let asking = Asking { body: json!({"goal": id}).to_string(), ..Asking::of(member.0, Method::PUT, &path) };
            note_failure(clients, member, ask(&clients.weather, asking).await);
        }
    };
    join(post(clients, member, &id), in_ledger).await;
}

async fn post(clients: &Clients, store: Store, id: &str) {
    let transition =
        json!({"artifact_id": "a-formed", "transition_id": id, "status": format!("s-{id}"), "produced_refs": []});
    clients.history.begin(&transition, clients.region(), None);
    clients.history.tries(id);
    let asked = now();
    let asking =
        Asking { body: transition.to_string(), ..Asking::of(store.0, Method::POST, "/projections/transitions") };
    let answer = ask(&clients.weather, asking).await;
    let outcome = answer.as_ref().map_or(Outcome::Unknown, Outcome::of);
    clients.history.end(id, Try { store, asked, told: now(), disks: 1, outcome, stamp: None }, clients.store(store.0));
    note_failure(clients, store, answer);
}

fn note_failure(clients: &Clients, store: Store, answer: anyhow::Result<Answer>) {
    if !clients.is_current(store) || answer.as_ref().is_ok_and(|answer| answer.status < 300) {
        return;
    }
    let says_unformed =
        |answer: &Answer| answer.problem() == "ledger-not-formed" || answer.text.contains("cluster init");
    let is_unformed = answer.as_ref().is_ok_and(says_unformed);
    let reason = answer.map_or_else(|error| error.to_string(), |answer| answer.text);
    clients.history.forming().failed_writes.push(FailedWrite { node: store.0, at: now(), is_unformed, reason });
}
