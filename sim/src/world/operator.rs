//! An operator, who forms the ledger, lets nodes leave, and removes lost members.

use std::sync::Arc;
use std::time::Duration;

use http::Method;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::client::{Asking, ask};
use crate::faults::{Fault, Target};
use crate::history::History;
use crate::history::readiness::RefusedLeave;
use crate::host::Host;
use crate::net::{HTTP_PORT, Weather, address_of};
use crate::plan::Plan;
use crate::workload::now;

/// How long the operator waits for an answer: a node that leaves may take half a minute.
const PATIENCE: Duration = Duration::from_secs(40);

/// How long the ledger may take to have another leader, with nodes that are far from each other.
const ELECTED_WITHIN: Duration = Duration::from_secs(15);

/// How soon the others are asked again.
const ASK_AGAIN: Duration = Duration::from_millis(500);

/// Does what the plan has for an operator, each at its time.
pub(super) async fn run(plan: Arc<Plan>, hosts: Arc<Vec<Host>>, weather: Weather, history: Arc<History>) {
    let mut tasks = JoinSet::new();
    if plan.scenario.needs_ledger() && !plan.scenario.needs_init() {
        let (plan, hosts, weather) = (Arc::clone(&plan), Arc::clone(&hosts), weather.clone());
        let history = Arc::clone(&history);
        tasks.spawn(async move {
            let founder = form_ledger(&plan, &hosts, &weather).await;
            if let Some(founder) = founder.filter(|_| plan.scenario.workload.founder_dies) {
                go_on_without(founder, &hosts, &weather, &history).await;
            }
        });
    }
    for event in plan.faults.clone() {
        let (hosts, weather, history) = (Arc::clone(&hosts), weather.clone(), Arc::clone(&history));
        let lasting = plan.scenario.lasting;
        match event.fault {
            Fault::Leave(Target::Host(host)) => tasks.spawn(async move {
                sleep(event.at).await;
                leave(&hosts, &hosts[usize::from(host) - 1], &weather, &history).await;
                history.readiness().changes_of_members.push(now());
            }),
            Fault::Remove { host: Target::Host(host), member: Target::Host(member) } => tasks.spawn(async move {
                sleep(event.at).await;
                remove(host, &hosts[usize::from(member) - 1], &weather, lasting).await;
                history.readiness().changes_of_members.push(now());
            }),
            Fault::Forget { host: Target::Host(host), member: Target::Host(member) } => tasks.spawn(async move {
                sleep(event.at).await;
                forget(host, &hosts[usize::from(member) - 1], &weather).await;
            }),
            _ => continue,
        };
    }
    while tasks.join_next().await.is_some() {}
}

/// Forms the ledger, and asks each node for it, as an unsure operator would: there must be one all the same. Returns the node that has
/// formed it. If that one is to die, it is not asked again, and neither are the others.
async fn form_ledger(plan: &Plan, hosts: &[Host], weather: &Weather) -> Option<u8> {
    let mut unsure: Vec<u8> = hosts.iter().map(|host| host.number).collect();
    let mut founder = None;
    while now() < plan.scenario.lasting && !unsure.is_empty() {
        for number in unsure.clone() {
            let answer = ask(weather, Asking::of(number, Method::POST, "/cluster/ledger")).await;
            let told = answer.as_ref().map(|answer| (answer.status, answer.problem())).map_err(ToString::to_string);
            tracing::info!(host = number, ?told, "was told to form a ledger");
            match told {
                Ok((201, _)) => founder = Some(number),
                Ok((409, "ledger-formed")) => {}
                _ => {
                    sleep(ASK_AGAIN).await;
                    continue;
                }
            }
            if founder.is_some() && plan.scenario.workload.founder_dies {
                return founder;
            }
            unsure.retain(|other| *other != number);
        }
    }
    founder
}

/// Takes the power from the node that has formed the ledger: a majority of the others must take writes.
async fn go_on_without(founder: u8, hosts: &[Host], weather: &Weather, history: &History) {
    hosts[usize::from(founder) - 1].set_doomed();
    let until = now() + ELECTED_WITHIN;
    let mut last = String::new();
    while now() < until {
        for node in hosts.iter().map(|host| host.number).filter(|number| *number != founder) {
            let asking = Asking {
                body: json!({"goal": "without-founder"}).to_string(),
                patience: PATIENCE,
                ..Asking::of(node, Method::PUT, "/directives/without-founder")
            };
            match ask(weather, asking).await {
                Ok(answer) if answer.status < 300 => return,
                Ok(answer) => last = answer.text,
                Err(error) => last = error.to_string(),
            }
        }
        sleep(ASK_AGAIN).await;
    }
    let wrong = format!("without n{founder}, which had formed the ledger, no other node takes a write: {last}");
    history.seen().ledger.wrong.push(wrong);
}

async fn leave(hosts: &[Host], host: &Host, weather: &Weather, history: &History) {
    // A real node refuses this by the folders of its data directory, which a simulated node does not have.
    if host.has_closed_ledger() {
        return;
    }
    let node = host.node_id();
    // Whether it has left may not be known for a while, so its disk is never restored.
    host.set_gone(&node);
    let asking = Asking { patience: PATIENCE, ..Asking::of(host.number, Method::POST, "/cluster/leave") };
    let asked = now();
    let answer = ask(weather, asking).await;
    let status = answer.as_ref().ok().map(|answer| answer.status);
    tracing::info!(host = host.number, status, "was let leave");
    if status != Some(204) {
        let answer = answer.map_or_else(|error| error.to_string(), |answer| answer.text);
        history.readiness().refused_leaves.push(RefusedLeave { node: host.number, asked, told: now(), answer });
    }
    let has_left = match status {
        Some(204) => true,
        Some(status) if status < 500 => false,
        // It may have left, and not have been able to write that down or to say so.
        _ => is_gone(hosts, host.number, &node, weather).await,
    };
    match has_left {
        true if host.node_id() == node => host.set_left(true),
        true => {}
        false => host.set_member(&node),
    }
}

/// Whether the others say that a node has left which has not answered: asked until one of them does, or for as long as it would have had.
async fn is_gone(hosts: &[Host], host: u8, node: &str, weather: &Weather) -> bool {
    let asking = async {
        loop {
            for other in hosts.iter().map(|host| host.number).filter(|other| *other != host) {
                let members = members(other, weather).await;
                if members.iter().any(|member| member["node_id"] == node && member["state"] == "gone") {
                    return;
                }
            }
            sleep(ASK_AGAIN).await;
        }
    };
    timeout(PATIENCE, asking).await.is_ok()
}

/// The members a host knows; none where it does not answer.
async fn members(host: u8, weather: &Weather) -> Vec<Value> {
    let status = ask(weather, Asking::of(host, Method::GET, "/cluster")).await;
    status.ok().and_then(|status| status.body["members"].as_array().cloned()).unwrap_or_default()
}

/// Forgets those that were at the address of a host, and were replaced by the one that is there now.
pub(super) async fn forget(host: u8, member: &Host, weather: &Weather) {
    let members = members(host, weather).await;
    let address = address_of(member.number, HTTP_PORT).to_string();
    let current = member.node_id();
    // A node that is still starting may be listed already, and the operator cannot tell it from the lost nodes.
    if current.is_empty() {
        return;
    }
    for gone in members.iter().filter(|gone| gone["http"] == address && gone["node_id"] != current) {
        let id = gone["node_id"].as_str().unwrap_or_default();
        let path = format!("/cluster/members/{id}");
        let status = ask(weather, Asking::of(host, Method::DELETE, &path)).await.map_or(0, |answer| answer.status);
        tracing::info!(host, path, status, "was told to forget");
        if status == 204 {
            member.set_gone(id);
        }
    }
}

/// Removes the member on a host. Members refuse that until it has been down for a while, so it is asked for until the node starts again.
async fn remove(host: u8, member: &Host, weather: &Weather, lasting: Duration) {
    let (node, starts) = (member.node_id(), member.starts());
    let path = format!("/cluster/members/{node}");
    // A request without an answer may have removed the member.
    let mut is_in_doubt = false;
    while !node.is_empty() && now() < lasting + PATIENCE {
        if !is_in_doubt && (member.starts() != starts || now() >= lasting) {
            return;
        }
        let status = ask(weather, Asking::of(host, Method::DELETE, &path)).await.ok().map(|answer| answer.status);
        tracing::info!(host, path, status, "was told to remove a member");
        if status == Some(204) {
            member.set_gone(&node);
            if member.node_id() == node {
                member.set_left(true);
            }
            return;
        }
        is_in_doubt = status.is_none();
        sleep(ASK_AGAIN * 4).await;
    }
}
