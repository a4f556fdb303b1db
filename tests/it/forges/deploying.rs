//! What the tests of announcements share.

use plimsoll_tests::cluster::until;
use plimsoll_tests::trunk::{Trunk, send};
use serde_json::{Value, json};

pub(super) const MARKER: &str = "<!-- plimsoll:deployments -->";

/// Returns the number of the event.
pub(super) fn deploy(trunk: &Trunk, environment: &str, commit: &str) -> u64 {
    let name: String = environment.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let answer =
        send(trunk.node(), "PUT", &format!("/environments/{name}"), &json!({"commit": format!("acme/web@{commit}")}));
    assert!(answer.status < 300, "{}", answer.text);
    answer.header("etag").trim_matches('"').parse().unwrap()
}

/// Waits until the only consumer has handled an event.
#[track_caller]
pub(super) fn until_announced(trunk: &Trunk, event: u64) {
    until("the deployment is announced", || {
        let page = trunk.node().send("GET", "/events?limit=1000", &[("accept", "application/json")], &[]).json();
        page["events"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|one| one["payload"]["cursor"]["up_to"].as_u64() >= Some(event))
    });
}

#[track_caller]
pub(super) fn announce(trunk: &Trunk, environment: &str, commit: &str) {
    until_announced(trunk, deploy(trunk, environment, commit));
}

/// The lines of a comment about environments, without times and emphasis.
pub(super) fn states(comment: &Value) -> String {
    let lines = comment["body"].as_str().unwrap().lines().filter_map(|line| line.strip_prefix("- "));
    let states: Vec<_> = lines.map(|line| line.split(" on 2").next().unwrap().trim_end_matches(", deployed")).collect();
    states.join("; ").replace("**", "")
}
