//! How the poller treats the API of a forge.

use std::time::Duration;

use plimsoll_tests::cluster::until;
use serde_json::json;

use super::github::{deployment, merge, workflow};
use super::server::{Server, TOKEN};
use super::team::Team;

const ALL: &[&str] = &["#1 is C", "C green", "production runs C"];

fn team() -> Team {
    let team = Team::at("github", &["ci.yml"]);
    let c = &team.commits[2];
    team.server.add(&[merge(1, c), workflow(2, c, "success", &json!({})), deployment(3, c, "success", &json!({}))]);
    team
}

#[test]
fn an_idle_poll_is_conditional_and_writes_nothing() {
    let mut team = team();
    team.serve(1, &team.tables("web", 1));
    team.until_known("web", ALL);
    let events = team.events();
    team.server.state().requests.clear();
    team.until_polled("web");
    assert!(team.server.state().requests.iter().all(|request| request.status == 304));
    assert_eq!(team.events(), events);
}

#[test]
fn no_request_is_sent_during_a_rate_limit() {
    let mut team = team();
    team.server.state().faults.insert("/", (403, "retry-after: 3\r\n".into()));
    team.serve(1, &(team.tables("web", 1) + &team.tables("api", 1)));
    team.until_status("rate limit");
    team.server.state().faults.clear();
    team.until_known("web", ALL);
    let requests = &team.server.state().requests;
    assert!(requests[1].at - requests[0].at >= Duration::from_secs(3));
}

#[test]
fn a_replaced_token_is_used_and_a_missing_permission_stops_only_its_topic() {
    let mut team = team();
    team.trunk.write("token", "expired");
    team.server.state().faults.insert("/deployments", (403, String::new()));
    team.serve(1, &team.tables("web", 1));
    team.until_status("refuses the token");
    team.trunk.write("token", TOKEN);
    team.until_status("cannot poll the deployments");
    team.until_known("web", &ALL[..2]);
}

#[test]
fn a_redirect_is_followed_only_within_the_api() {
    let (mut team, elsewhere) = (team(), Server::start());
    let moved = |server: &Server, list| (301, format!("location: {}/repositories/1/{list}\r\n", server.url));
    team.server.state().faults.insert("web/pulls", moved(&elsewhere, "pulls"));
    team.server.state().faults.insert("web/actions", moved(&team.server, "actions/runs"));
    team.serve(1, &team.tables("web", 1));
    team.until_status("not at the configured API");
    team.until_known("web", &ALL[1..]);
    assert_eq!(elsewhere.count("/"), 0);
}

#[test]
fn pull_requests_of_a_listed_repository_are_polled_only_with_github_tokens() {
    let mut team = team();
    let settings = format!(
        "github_tokens = 'acme:{TOKEN}'\ngithub_repositories = 'acme:acme/*'\ngithub_api = '{}'\ngithub_poll_s = 3600\n",
        team.server.url
    );
    team.serve(1, &(settings + &team.tables("web", 1)));
    team.until_known("web", ALL);
    until("the forge is polled again", || team.server.count("environment=production") > 1);
    assert_eq!(team.server.count("/pulls"), 1);
}

#[test]
fn the_next_leader_continues_to_poll() {
    let mut team = team();
    team.serve(3, &team.tables("web", 1));
    team.until_known("web", ALL);
    team.trunk.kill_node(team.trunk.leader());
    team.server.add(&[deployment(4, &team.commits[0], "success", &json!({}))]);
    team.until_known("web", &["#1 is C", "C green", "production runs A"]);
}

#[test]
fn an_error_of_the_forge_shows_without_the_token_and_only_to_its_own_tenant() {
    let mut team = team();
    team.server.state().faults.insert("/pulls", (400, String::new()));
    team.serve(1, &(team.tables("web", 1) + &team.tables("api", 1).replace("'acme'", "'other'")));
    team.until_status("refused for [token]");
    let status = team.get("/cluster");
    assert!(!status.to_string().contains(TOKEN));
    assert!(status["sources"].as_array().unwrap().iter().all(|source| source["tenant"] == "acme"), "{status}");
}
