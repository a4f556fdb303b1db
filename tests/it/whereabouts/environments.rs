//! Environments, and the packages that they retain.

use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{OTHER_TOKEN, READ_TOKEN};
use plimsoll_tests::trunk::send;
use serde_json::{Value, json};

use super::team::Team;

fn field_of(items: &[Value], field: &str) -> Vec<Value> {
    items.iter().map(|item| item[field].clone()).collect()
}

#[test]
fn an_environment_has_a_history_that_survives_a_restart_and_its_deletion() {
    let mut team = Team::start(1);
    let (preview, commits) = ("preview/Größe 7", ["aaaaaaa", "bbbbbbb", "aaaaaaa"]);
    let versions =
        commits.map(|commit| team.succeeds(&["deployed", commit, "--to", preview]).json()["version"].to_string());
    assert_eq!(team.succeeds(&["deployed", "aaaaaaa", "--to", preview]).json()["version"].to_string(), versions[2]);
    assert_eq!(
        team.run(&["deployed", "ccccccc", "--to", preview, "--if-match", &versions[0]]).problem()["status"],
        412
    );
    team.succeeds(&["deployed", "ccccccc", "--to", "eu"]);
    team.trunk.kill_node(0);
    team.trunk.start_node(0);

    let listed = team.succeeds(&["environments", "--latest", "--all", "--limit", "1"]).lines();
    assert_eq!(field_of(&listed, "name"), ["eu", preview]);
    assert_eq!(team.run(&["--token", OTHER_TOKEN, "environments"]).json()["items"], json!([]));
    assert_eq!(team.run(&["--token", OTHER_TOKEN, "environments", "history", preview]).problem()["status"], 404);
    assert_eq!(team.run(&["--token", READ_TOKEN, "environments", "delete", preview]).problem()["status"], 403);
    team.succeeds(&["environments", "delete", preview]);
    assert_eq!(team.run(&["environments", "get", preview]).problem()["status"], 404);
    let history = team.succeeds(&["environments", "history", preview, "--all", "--limit", "2"]).lines();
    assert_eq!(field_of(&history, "commit"), commits);
}

#[test]
fn a_new_environment_and_an_unknown_commit_are_pointed_out() {
    let team = Team::start(1);
    let deploy = |commit: &str| team.succeeds(&["deployed", commit, "--to", "eu", "--output", "text"]).remarks;
    let [old, new] = ["One", "Two"].map(|title| format!("acme/web@{}", team.push(title)));
    team.find(&new);
    assert_eq!(deploy(&old), "eu is a new environment.\n");
    assert_eq!(deploy(&new), "");
    assert!(deploy("acme/web@bbbbbbb").contains("has not seen bbbbbbb on a branch or tag"));
}

#[test]
fn a_report_does_not_displace_another_service_unless_it_says_so() {
    let team = Team::start(1);
    let commit = team.push("One");
    team.find(&commit);
    let deploy = |what: &str, options: &[&str]| team.run(&[&["deployed", what, "--to", "eu"], options].concat());
    let package = team.package("site", &commit)["id"].as_str().unwrap().to_owned();
    let (former_name, with_host) = (format!("acme/shop@{commit}"), format!("git.example/acme/web@{commit}"));
    for same in [&former_name, &with_host, "acme/web:latest", &package, &commit] {
        assert_eq!(deploy(same, &[]).code, 0, "{same}");
    }
    for (other, options) in [
        ("acme/api@ccccccc", &[][..]),
        ("acme/api@ccccccc", &["--or-later"]),
        ("redis:7", &[]),
        ("acme/api:sha-ccccccc", &[]),
    ] {
        let refused = deploy(other, options);
        assert!(refused.code == 5 && refused.remarks.contains("--replace-repository"), "{refused:?}");
    }
    assert_eq!(team.succeeds(&["environments", "get", "eu"]).json()["commit"], commit);
    assert_eq!(deploy("acme/api@ccccccc", &["--replace-repository"]).code, 0);
    assert_eq!([&package, &commit, "acme/api@ddddddd"].map(|what| deploy(what, &[]).code), [5, 5, 0]);
}

#[test]
fn images_are_told_apart_by_their_folders_but_not_by_their_registries() {
    let team = Team::start(1);
    let commit = team.push("One");
    team.find(&commit);
    for (what, code) in [
        ("one.example/payments/api:1.0", 0),
        ("one.example/search/api:2.0", 5),
        (&commit, 5),
        ("other.example:5000/mirror/payments/api:1.1", 0),
        ("payments/api:1.2", 0),
    ] {
        assert_eq!(team.run(&["deployed", what, "--to", "eu"]).code, code, "{what}");
    }
}

#[test]
fn a_wrong_report_names_its_field() {
    let team = Team::start(1);
    let open = json!({"name": "site", "producer": "ci", "subject": "acme/web@4f1c2e9", "retention_class": "transient"});
    let open = send(team.trunk.node(), "POST", "/packages", &open).json()["id"].take();
    for (body, status, words) in [
        (json!({}), 422, "exactly one of"),
        (json!({"commit": "4f1c2e9", "package_id": open}), 422, "exactly one of"),
        (json!({"commit": "main"}), 422, "commit must be 7 or more hex digits"),
        (json!({"commit": "4f1c2e9", "url": "eu.example"}), 422, "url must begin with https://"),
        (json!({"manifest_digest": "blake3:013c"}), 422, "manifest_digest"),
        (json!({"manifest_digest": format!("blake3:{}", "0".repeat(64))}), 404, "no such package"),
        (json!({"package_id": open}), 409, "not finalised"),
    ] {
        let answer = send(team.trunk.node(), "PUT", "/environments/eu", &body);
        assert!(answer.status == status && answer.text.contains(words), "{body}: {}", answer.text);
    }
    assert_eq!(team.succeeds(&["environments"]).json()["items"], json!([]));
}

#[test]
fn the_package_that_runs_and_the_two_before_it_do_not_expire() {
    let team = Team::start_with(1, "retention_classes = 'brief:2s'");
    let push = |digit: &str| {
        let package = team.package_with("site", &digit.repeat(40), &["--retention-class", "brief"]);
        package["id"].as_str().unwrap().to_owned()
    };
    let exists = |path: &String| send(team.trunk.node(), "GET", path, &Value::Null).status == 200;
    let packages = ["a", "b", "c", "d"].map(|digit| {
        let mut id = String::new();
        until("a package is deployed before it expires", || {
            id = push(digit);
            team.run(&["deployed", &id, "--to", "eu"]).code == 0
        });
        format!("/packages/{id}")
    });
    let (newer, statuses) = (format!("/packages/{}", push("e")), || packages.each_ref().map(exists));
    until("a newer package and the oldest have expired", || !exists(&newer) && !statuses()[0]);
    assert_eq!(statuses(), [false, true, true, true]);

    assert_eq!(send(team.trunk.node(), "DELETE", &packages[3], &Value::Null).status, 204, "a deletion goes first");
    assert_eq!(team.succeeds(&["environments", "get", "eu"]).json()["commit"], format!("acme/web@{}", "d".repeat(40)));
    team.succeeds(&["environments", "delete", "eu"]);
    until("the others have expired", || statuses() == [false; 4]);
}

#[test]
fn pasted_digests_and_subjects_are_normalised_or_refused() {
    let team = Team::start(1);
    team.trunk.write("site/index.html", "Hello");
    let site = team.trunk.path("site");
    let push = |subject: &str| {
        team.succeeds(&[
            "packages",
            "push",
            site.to_str().unwrap(),
            "--producer",
            "ci",
            "--subject",
            subject,
            "--output",
            "text",
        ])
    };
    let pushed = push(" github.com/Acme/Web@4f1c2e9 ").answers;
    let (id, digest) = pushed.trim().split_once(" blake3:").unwrap();
    let deployed = team.succeeds(&["deployed", &digest.to_uppercase(), "--to", "eu"]).json();
    assert_eq!((&deployed["package_id"], &deployed["commit"]), (&json!(id), &json!("acme/web@4f1c2e9")));
    let shortened = team.succeeds(&["deployed", &digest[..12], "--to", "us", "--output", "text"]);
    assert!(shortened.remarks.contains("A package needs its whole digest"), "{}", shortened.remarks);
    assert!(push(&format!("{}-dirty", "a".repeat(40))).remarks.contains("only at the end of a subject"));
    assert!(push("acme/wbe@4f1c2e9").remarks.contains("No queue has the repository acme/wbe"));

    assert_eq!(team.run(&["deployed", "4f1c2e9", "--to", "eu "]).problem()["field"], "name");
    assert_eq!(
        team.run(&["deployed", "https://github.com/acme/web/pull/1234567", "--to", "eu"]).problem()["field"],
        "commit"
    );
}
