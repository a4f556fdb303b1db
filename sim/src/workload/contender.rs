//! A client that creates and deletes directives that others create and delete too, and never tries again.
//!
//! The version that an author names never comes back, so a refused write of an author can never succeed later. A refused creation can,
//! once another client has deleted the directive.

use std::time::Duration;

use http::Method;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::json;

use super::{Clients, Pace};
use crate::client::{Asking, ask};
use crate::faults::Fault;
use crate::history::Refused;

const DIRECTIVES: u32 = 2;

/// A node says within 10 s what has become of a write.
const PATIENCE: Duration = Duration::from_secs(12);

/// Requests a second. Only a run in which bytes can come late needs any.
pub(super) fn rate(clients: &Clients) -> f64 {
    let delays = |fault: &Fault<_>| matches!(fault, Fault::Late { .. } | Fault::Hold(..));
    if clients.plan.faults.iter().any(|event| delays(&event.fault)) {
        clients.plan.scenario.workload.directives
    } else {
        0.0
    }
}

pub(super) async fn contend(clients: &Clients, mut rng: StdRng, pace: Pace) {
    let mut number = 0;
    while pace.next(&mut rng).await {
        let path = format!("/directives/c-{}", rng.random_range(0..DIRECTIVES));
        let asking = Asking { patience: PATIENCE, ..Asking::of(clients.nearest, Method::DELETE, &path) };
        if rng.random_bool(0.4) {
            drop(ask(&clients.weather, asking).await);
            continue;
        }
        number += 1;
        let text = format!("c{}-{number}", clients.nearest);
        let headers = vec![("if-none-match", "*".to_owned())];
        let creation = Asking { method: Method::PUT, headers, body: json!({"goal": text}).to_string(), ..asking };
        let Ok(answer) = ask(&clients.weather, creation).await else { continue };
        let problem = format!("{} {}", answer.status, answer.problem());
        tracing::info!(text, problem, "tried to create a directive");
        if answer.says_nothing_was_stored() {
            clients.history.refusals().push(Refused { text, problem });
        }
    }
}
