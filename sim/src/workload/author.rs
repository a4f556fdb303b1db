//! An author of directives: writes under a condition, tries again elsewhere under the same key, and reads what is the latest.

use std::time::Duration;

use http::Method;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::json;
use tokio::time::sleep;

use super::{Clients, Pace, now};
use crate::client::{Answer, Asking, ask};
use crate::faults::Fault;
use crate::history::ledger::{Read, Told, Write};
use crate::history::{Attempt, Service};

/// How often a write is tried, at one node after another.
const TRIES_MAX: u32 = 5;

/// A node says within 10 s what has become of a write.
const PATIENCE: Duration = Duration::from_secs(12);

/// Directives that all authors write.
const DIRECTIVES: u32 = 4;

/// Pull requests that authors raise: few enough that two raise the same one.
const PULL_REQUESTS: u32 = 20;

/// Writes and reads until the time is up.
pub(super) async fn write(clients: &Clients, mut rng: StdRng, pace: Pace) {
    let mut number = 0;
    while pace.next(&mut rng).await {
        number += 1;
        let directive = format!("d-{}", rng.random_range(0..DIRECTIVES));
        let node = if rng.random_bool(0.8) { clients.nearest } else { clients.after(clients.nearest) };
        let (wants_latest, writes) = (rng.random_bool(0.5), rng.random_bool(0.7));
        let url = format!("https://forge.example/acme/web/pull/{}", rng.random_range(0..PULL_REQUESTS));
        let raises = rng.random_bool(0.4);
        let Some(version) = read(clients, node, &directive, wants_latest).await else { continue };
        if writes {
            let text = format!("g{}-{number}", clients.nearest);
            let write = Write::new(directive, text, version, raises.then_some(url), now());
            // Another node may be ahead of the one that was read, or behind it.
            let node = if rng.random_bool(0.3) { clients.after(node) } else { node };
            post(clients, &mut rng, node, write).await;
        }
    }
}

/// The version of a directive at a node, 0 where there is none; `None` where it does not say.
async fn read(clients: &Clients, node: u8, directive: &str, wants_latest: bool) -> Option<u64> {
    let path = format!("/directives/{directive}");
    let mut asking = Asking::of(node, Method::GET, &path);
    if wants_latest {
        asking.headers.push(("plimsoll-consistency", "latest".to_owned()));
    }
    let asked = now();
    let answer = ask(&clients.weather, asking).await.ok()?;
    let version = match (answer.status, answer.problem()) {
        (200, _) => answer.body["version"].as_u64()?,
        (404, "not-found") => 0,
        _ => return None,
    };
    // Problems do not say how old they are.
    let as_of = match wants_latest {
        true => Some(asked),
        // The node may have answered at once, and the answer may have been on its way since.
        false => answer.staleness.and_then(|staleness| asked.checked_sub(staleness)),
    };
    let read = Read { node, directive: directive.to_owned(), version, as_of, told: now() };
    clients.history.seen().ledger.reads.push(read);
    Some(version)
}

/// Retries a write until its outcome is certain.
async fn post(clients: &Clients, rng: &mut StdRng, first: u8, mut write: Write) {
    let (path, key) = (format!("/directives/{}", write.directive), write.text.clone());
    let body = json!({"goal": write.text, "pr_url": write.pull_request}).to_string();
    let condition = match write.over {
        0 => ("if-none-match", "*".to_owned()),
        version => ("if-match", format!("\"{version}\"")),
    };
    let mut node = first;
    for turn in 0..TRIES_MAX {
        let mut asking = Asking { patience: PATIENCE, body: body.clone(), ..Asking::of(node, Method::PUT, &path) };
        asking.headers = vec![condition.clone(), ("idempotency-key", key.clone())];
        let (asked, starts) = (now(), clients.host(node).starts());
        let answer = ask(&clients.weather, asking).await;
        write.told_at = now();
        let has_succeeded = answer.as_ref().is_ok_and(|answer| answer.status < 500);
        // A request that cannot reach a node says nothing about that node.
        if !clients.is_cut_off_from(node) {
            clients.history.attempts().push(Attempt {
                service: Service::Ledger,
                node,
                asked,
                told: now(),
                has_succeeded,
            });
        }
        match told(answer.as_ref().ok()) {
            Told::Unknown { may_be_written } => {
                let before = matches!(write.told, Told::Unknown { may_be_written: true });
                write.told = Told::Unknown { may_be_written: may_be_written || before };
            }
            told => {
                if let Told::Written { version } = told {
                    read_own_write(clients, node, &write.directive, version, starts).await;
                }
                write.told = told;
                break;
            }
        }
        node = clients.after(node);
        sleep(Duration::from_millis(rng.random_range(20..200) << turn)).await;
    }
    tracing::info!(?write, "wrote a directive");
    clients.history.seen().ledger.writes.push(write);
}

/// A node shows the writes that it has acknowledged. That is at risk where a disk is low, as other members then take the writes.
async fn read_own_write(clients: &Clients, node: u8, directive: &str, version: u64, starts: u64) {
    if !clients.plan.faults.iter().any(|event| matches!(event.fault, Fault::DiskLow { .. })) {
        return;
    }
    let Some(shown) = read(clients, node, directive, false).await else { return };
    // A real node keeps a mark in its data directory for the next start. A simulated node has no directory.
    if shown < version && clients.host(node).starts() == starts {
        let wrong = format!("n{node} acknowledged version {version} of {directive}, and then showed version {shown}");
        clients.history.seen().ledger.wrong.push(wrong);
    }
}

fn told(answer: Option<&Answer>) -> Told {
    let Some(answer) = answer else { return Told::Unknown { may_be_written: true } };
    match (answer.status, answer.problem()) {
        (200 | 201, _) => Told::Written { version: answer.body["version"].as_u64().unwrap_or_default() },
        (412, _) => Told::Refused { text: answer.text.clone() },
        (503, _) if answer.says_nothing_was_stored() => Told::Unknown { may_be_written: false },
        (500.., _) => Told::Unknown { may_be_written: true },
        _ => Told::Odd { text: answer.text.clone() },
    }
}
