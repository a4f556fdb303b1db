//! JWTs at a real node.

use std::fs;
use std::path::Path;

use plimsoll_tests::cli::{run, text};
use plimsoll_tests::clock::Clock;
use plimsoll_tests::cluster::until;
use plimsoll_tests::issuer::Issuer;
use plimsoll_tests::node::{Node, Start};
use plimsoll_tests::trace::transition;

fn start(folder: &Path, issuer: &Issuer, arguments: &[&str]) -> Node {
    let config = folder.join("plimsoll.toml");
    fs::write(&config, issuer.settings(&["projections:read", "projections:write"])).unwrap();
    let start = Start::on(&folder.join("data")).log_to(&folder.join("log"));
    start.arguments(&["--config", text(&config), "--log", "debug"]).arguments(arguments).start().unwrap()
}

fn status(node: &Node, method: &str, token: &str) -> u16 {
    node.send(method, "/projections/spec", &[("authorization", &format!("Bearer {token}"))], &[]).status
}

#[test]
fn a_node_that_restarts_without_its_issuer_still_accepts_tokens_and_logs_none() {
    let (folder, issuer) = (tempfile::tempdir().unwrap(), Issuer::start());
    let node = start(folder.path(), &issuer, &[]);
    let (token, expired) = (issuer.token(3_600), issuer.token(0));
    let authorization = format!("Bearer {token}");
    let post = || node.post_with(&transition("spec", "t-1", "draft", &[]), &[("authorization", &authorization)]);
    until("the post is accepted", || post().status == 201);
    assert_eq!(node.get("/projections/spec/transitions").json()["items"][0]["author"], "ci");
    node.kill();

    issuer.shut_down();
    let node = start(folder.path(), &issuer, &["--only", "projections"]);
    assert_eq!([status(&node, "GET", &token), status(&node, "DELETE", &token)], [200, 403]);
    assert_eq!(status(&node, "GET", &expired), 401);
    let log = || fs::read_to_string(folder.path().join("log")).unwrap();
    until("the log names the cause", || log().contains("cannot fetch the keys of an issuer"));
    until("the status has the trouble", || node.get("/cluster").text.contains("cannot fetch the keys of an issuer"));
    let url = node.get("/cluster").json()["issuers"][0]["url"].as_str().unwrap().to_owned();
    for path in ["/readyz", "/metrics"] {
        assert!(!node.send("GET", path, &[("authorization", "")], b"").text.contains(&url), "{path}");
    }
    assert!(node.stop().success());
    assert!(token.split('.').chain(expired.split('.')).all(|part| !log().contains(part)));
}

#[test]
fn a_token_that_has_expired_during_a_sleep_is_refused_at_once_and_the_operator_sees_why() {
    let (folder, issuer) = (tempfile::tempdir().unwrap(), Issuer::start());
    let (config, log) = (folder.path().join("plimsoll.toml"), folder.path().join("log"));
    fs::write(&config, issuer.settings(&["projections:read"])).unwrap();
    let clock = Clock::new(&folder.path().join("clock"));
    let start = Start::on(&folder.path().join("data")).log_to(&log).arguments(&["--config", text(&config)]);
    let node = clock.given_to(start).start().unwrap();
    let token = issuer.token(3_600);
    until("the token passes", || status(&node, "GET", &token) == 404);
    clock.set(7_200_000);
    until("the node has seen the step", || node.get("/readyz").text.contains("stepped"));
    assert_eq!(status(&node, "GET", &token), 401);
    assert!(run(&node.url, &["status", "--output", "text"]).answers.contains("the token expired at"));
    until("the log has the cause", || fs::read_to_string(&log).unwrap().contains("a token was refused"));
}
