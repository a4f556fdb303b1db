//! Deployments with a time, of an image, or from a checkout; and the order of environments.

use plimsoll_tests::cli::{command, finish};
use plimsoll_tests::trunk::send;
use serde_json::json;

use super::repositories::{change, entry, follow, follow_with, until_step};
use super::team::{Team, steps};

/// The commits of an environment, newest first. They are read in pages of one.
pub(super) fn history(team: &Team, environment: &str) -> Vec<String> {
    let (mut commits, mut next) = (Vec::new(), Some(String::new()));
    while let Some(query) = next {
        let page = team.trunk.node().get(&format!("/environments/{environment}/history?limit=1{query}")).json();
        commits.push(page["items"][0]["commit"].as_str().unwrap_or_else(|| panic!("{page}")).to_owned());
        next = page["next"].as_str().map(|next| format!("&page={next}"));
    }
    commits
}

#[test]
fn the_newest_deployment_runs_and_a_late_one_goes_into_the_history() {
    let team = follow(1);
    let [a, b] = [2, 3].map(|number| change(&team, "file", &format!("Change (#{number})")));
    until_step(&team, "#3", "merged merged main");
    let deploy = |commit: &str, at: &str| team.succeeds(&["deployed", commit, "--to", "eu", "--at", at]).json();
    let first = deploy(&b, "2020-01-01T10:00:00Z");
    assert_eq!(deploy(&b, "2020-01-01T14:00:00+0200"), first);
    let since = |change: &str| team.find(change)["steps"][1]["at"].as_str().unwrap()[..13].to_owned();
    assert_eq!(["#2", "#3"].map(since), ["2020-01-01T10"; 2]);
    let late = deploy(&a, "2020-01-01T11:00:00Z");
    assert_eq!((&late["current"], &late["version"], &late["commit"]), (&json!(false), &first["version"], &json!(b)));
    assert_eq!(["#2", "#3"].map(since), ["2020-01-01T10", "2020-01-01T12"]);
    deploy(&a, "2020-01-01T09:00:00Z");
    assert_eq!(["#2", "#3"].map(since), ["2020-01-01T09", "2020-01-01T12"], "only the history has changed");

    team.succeeds(&["deployed", &a, "--to", "eu"]);
    assert_eq!(deploy(&b, "2020-01-01T10:00:00Z")["current"], false, "a sender repeats an old report");
    team.succeeds(&["deployed", &b, "--to", "eu", "--or-later"]);
    assert_eq!(history(&team, "eu"), [&*b, &a, &b, &a, &b, &a]);

    team.succeeds(&["environments", "delete", "eu"]);
    assert_eq!(deploy(&a, "2021-01-01T00:00:00Z")["current"], false);
    assert_eq!(team.trunk.node().get("/environments/eu").status, 404);
    for (at, rule) in [("2020-01-01 10:00", "with its zone"), ("2400-01-01T00:00:00Z", "five minutes ahead")] {
        let refused = send(team.trunk.node(), "PUT", "/environments/eu", &json!({"commit": a, "deployed_at": at}));
        assert!(refused.json()["field"] == "deployed_at" && refused.text.contains(rule), "{}", refused.text);
    }
}

#[test]
fn an_image_counts_as_the_commit_or_tag_in_its_tag_or_gets_a_warning() {
    let more = "[[environments]]\ntenant = 'acme'\nname = 'shop'\nrepository = 'acme/fork'";
    let team = follow_with(1, |trunk| entry(trunk, "acme", "acme/fork", "web") + more);
    let commit = change(&team, "file", "Change (#2)");
    until_step(&team, "acme/web#2", "merged merged main");
    team.trunk.git(&["tag", "v1.1.0"]);
    let deploy = |image: &str, to: &str| team.succeeds(&["deployed", image, "--to", to]).json();
    let pinned = format!("v1.1.0@sha256:{}", "a".repeat(64));
    for tag in ["1.1.0", &pinned, &format!("sha-{commit:.7}"), &format!("v1.0.0-1-g{commit:.9}-arm64")] {
        let receipt = deploy(&format!("images.example:5000/acme/web:{tag}"), "eu");
        assert!(receipt["commit"] == format!("acme/web@{commit}") && receipt["warning"].is_null(), "{tag}: {receipt}");
    }
    assert_eq!(deploy("frontend:1.1.0", "shop")["commit"], format!("acme/fork@{commit}"));
    for (image, to, cause) in
        [("acme/web:latest", "eu", "latest is no tag of the repository"), ("frontend:1.1.0", "us", "set `repository`")]
    {
        let receipt = deploy(image, to);
        assert!(receipt["image"] == image && receipt["warning"].as_str().unwrap().contains(cause), "{receipt}");
    }
    assert!(!steps(&team.find("acme/web#2")).contains(&"running running eu".to_owned()));
}

#[test]
fn the_version_of_an_image_with_another_name_is_no_tag_of_the_only_repository() {
    let team = follow(1);
    let commit = team.trunk.git(&["rev-parse", "HEAD"]);
    let deploy = |image: &str, to: &str| team.succeeds(&["deployed", image, "--to", to]).json()["commit"].take();
    assert!(deploy("redis:1.0.0", "cache").is_null());
    for image in ["shop/web:1.0.0", &format!("frontend:sha-{commit:.7}")] {
        assert_eq!(deploy(image, "eu"), format!("acme/web@{commit}"), "{image}");
    }
}

#[test]
fn in_a_checkout_the_name_of_the_environment_is_enough() {
    let team = follow(1);
    team.trunk.git(&["remote", "add", "origin", "https://ci:hush@git.example/Acme/Web.git"]);
    let deploy_from = |folder: &str| {
        let mut deployed = command(&team.trunk.node().url, &["deployed", "--to", "eu"]);
        deployed.current_dir(team.trunk.path(folder));
        finish(deployed, "")
    };
    assert_eq!(deploy_from("web").json()["commit"], format!("acme/web@{}", team.trunk.git(&["rev-parse", "HEAD"])));
    assert!(deploy_from("").remarks.contains("name the commit"));
}

#[test]
fn environments_come_in_the_order_of_their_first_reports_unless_one_is_after_another() {
    let team =
        follow_with(1, |_| "[[environments]]\ntenant = 'acme'\nname = 'production'\nafter = 'staging'".to_owned());
    for name in ["test", "acme/web/production", "staging", "demo"] {
        team.succeeds(&["deployed", "v1.0.0", "--to", name]);
    }
    let names = ["test", "staging", "acme/web/production", "demo"].map(|name| format!("running running {name}"));
    assert_eq!(steps(&team.find("#1"))[2..], names);
    team.succeeds(&["where", "#1", "--wait", "running:production", "--timeout", "1m"]);
}
