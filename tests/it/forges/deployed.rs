//! The webhook event and the metrics of a deployment.

use std::time::UNIX_EPOCH;

use plimsoll_tests::cluster::until;
use plimsoll_tests::trunk::send;
use serde_json::{Value, json};

use super::deploying::{announce, deploy};
use super::team::{Team, hub_signature, time};

#[test]
fn a_webhook_that_asks_gets_each_deployment_signed_and_no_late_report_or_repeat() {
    let mut team = Team::at("github", &["ci"]);
    team.trunk.write("secret", "hush");
    let webhook = |name: &str| {
        let (url, secret) = (&team.server.url, team.trunk.path("secret"));
        format!(
            "[[validation.webhooks]]\nname = '{name}'\ntenant = 'acme'\nurl = '{url}/hook/{name}'\nsecret_file = {secret:?}\n"
        )
    };
    let config = team.tables("web", 0) + &webhook("builds") + &webhook("chat") + "events = ['environment.deployed']";
    team.serve(1, &config);
    let [a, b, c] = &team.commits;
    deploy(&team.trunk, "production", a);
    let late = json!({"commit": format!("acme/web@{b}"), "deployed_at": time(0)});
    assert_eq!(send(team.trunk.node(), "PUT", "/environments/production", &late).json()["current"], false);
    for commit in [&"f".repeat(40), c, c, b] {
        announce(&team.trunk, "production", commit);
    }

    assert_eq!(team.server.count("builds"), 0);
    let mut events: Vec<Value> = Vec::new();
    for request in &team.server.state().requests {
        assert!(request.headers.contains(&format!("x-hub-signature-256: {}", hub_signature("hush", &request.body))));
        events.push(serde_json::from_str(&request.body).unwrap());
    }
    events.dedup_by_key(|event| event["id"].clone());
    let titles = |list: &Value| Some(list.as_array()?.iter().map(|change| change["title"].clone()).collect::<Value>());
    let summary = |payload: &Value| {
        json!([payload["commit"], titles(&payload["changes"]["arrives"]), titles(&payload["changes"]["leaves"])])
    };
    let told: Value = events.iter().map(|event| summary(&event["payload"])).collect();
    assert_eq!(told, json!([[a, null, null], [null, null, null], [c, ["B", "C"], []], [b, [], ["C"]]]));
    assert!(events.iter().all(|event| event["type"] == "environment.deployed"));
}

#[test]
fn metrics_have_the_median_time_from_merge_to_running_and_the_oldest_change_that_waits() {
    const DAY_S: u64 = 86_400;
    let mut team = Team::at("github", &["ci"]);
    for days in [9, 4, 2] {
        let at = UNIX_EPOCH.elapsed().unwrap().as_secs() - days * DAY_S;
        let commit = format!(
            "commit refs/heads/main\ncommitter test <test@example.com> {at} +0000\ndata 1\n{days}\nfrom refs/heads/main^0\n"
        );
        team.trunk.git_with(&["fast-import", "--quiet"], &commit);
    }
    let head = team.trunk.git(&["rev-parse", "main"]);
    team.serve(1, &team.tables("web", 0));
    let days = |metric: &str| {
        let series = format!("plimsoll_environment_{metric}_seconds{{tenant=\"acme\",environment=\"production\"}} ");
        let page = team.trunk.node().get("/metrics").text;
        page.lines().find_map(|line| Some(line.strip_prefix(&series)?.parse::<u64>().ok()? / DAY_S))
    };
    deploy(&team.trunk, "staging", &head);
    deploy(&team.trunk, "production", &team.commits[2]);
    until("the history is read", || days("waiting_age") == Some(9));
    assert_eq!(days("lead_time"), None);
    deploy(&team.trunk, "production", &head);
    assert_eq!(["waiting_age", "lead_time"].map(days), [Some(0), Some(4)]);
}
