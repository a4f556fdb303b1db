//! Repositories that are followed without a queue: releases, backports, doubts, and what is said when git cannot be read.

use std::{fs, thread};

use plimsoll_tests::cli::{command, finish};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::OTHER_TOKEN;
use plimsoll_tests::trunk::{Trunk, send};
use serde_json::{Value, json};

use super::team::{Team, steps};

/// The entry of a repository in the test's folder.
pub(super) fn entry(trunk: &Trunk, tenant: &str, name: &str, folder: &str) -> String {
    format!("[[repositories]]\ntenant = '{tenant}'\nname = '{name}'\ngit = {:?}\npoll_s = 1\n", trunk.path(folder))
}

/// Nodes that follow `acme/web`, which has the release v1.0.0 and its branch `release-1.0`.
pub(super) fn follow(nodes: usize) -> Team {
    follow_with(nodes, |_| String::new())
}

pub(super) fn follow_with(nodes: usize, more: impl FnOnce(&Trunk) -> String) -> Team {
    let mut trunk = Trunk::empty();
    trunk.commit("Begin (#1)");
    trunk.git(&["tag", "v1.0.0"]);
    trunk.git(&["branch", "release-1.0"]);
    trunk.serve(nodes, &(entry(&trunk, "acme", "acme/web", "web") + &more(&trunk)));
    let team = Team { trunk };
    until_step(&team, "acme/web#1", "released released v1.0.0");
    team
}

/// Waits until the node has fetched what gives a change this step. Returns the answer.
#[track_caller]
pub(super) fn until_step(team: &Team, change: &str, step: &str) -> Value {
    let mut answer = Value::Null;
    until(&format!("{change} has the step {step}"), || {
        let run = team.run(&["where", change, "--latest"]);
        answer = if run.code == 0 { run.json() } else { json!({"steps": []}) };
        steps(&answer).iter().any(|one| one == step)
    });
    answer
}

/// Commits a file of its own, so that the commit can be picked and reverted.
pub(super) fn change(team: &Team, file: &str, message: &str) -> String {
    team.trunk.write(&format!("web/{file}"), message);
    team.trunk.commit(message)
}

fn step<'a>(answer: &'a Value, name: &str) -> &'a Value {
    let found = answer["steps"].as_array().unwrap().iter().find(|step| step["name"] == name);
    found.unwrap_or_else(|| panic!("no step {name}: {answer}"))
}

fn releases(answer: &Value) -> Vec<String> {
    steps(answer).iter().filter_map(|step| Some(step.strip_prefix("released ")?.to_owned())).collect()
}

fn listed(team: &Team, name: &str) -> Value {
    let page = send(team.trunk.node(), "GET", "/repositories", &Value::Null).json();
    page["items"].as_array().unwrap().iter().find(|one| one["name"] == name).cloned().unwrap_or_default()
}

fn is_unreadable(team: &Team) -> bool {
    let metrics = team.trunk.node().get("/metrics").text;
    metrics.lines().any(|line| line.starts_with("plimsoll_repository_unreadable") && line.ends_with(" 1"))
}

#[test]
fn a_change_is_released_and_backported_with_evidence() {
    let team = follow(1);
    let merge = change(&team, "cache", "Refresh the cache (#7)");
    team.trunk.git(&["tag", "--annotate", "--message", "A release", "v1.1.0"]);
    change(&team, "logout", "Log out (#8)");
    team.trunk.git(&["tag", "v1.2.0"]);
    team.trunk.git(&["switch", "release-1.0"]);
    let backport = change(&team, "cache", &format!("Refresh it in 1.0 (#9)\n\n(cherry picked from commit {merge})"));
    team.trunk.git(&["switch", "main"]);
    team.trunk.git(&["tag", "v1.0.1", &backport]);
    until_step(&team, "#7", "released released v1.0.1");
    for (environment, tag) in [("production", "v1.0.1"), ("lts", "v1.0.0")] {
        team.succeeds(&["deployed", &format!("acme/web@{tag}"), "--to", environment]);
    }

    let answer = until_step(&team, "#7", "merged merged main");
    assert_eq!(releases(&answer), ["released v1.1.0", "released v1.0.1"]);
    let (merged, evidence) = (step(&answer, "main"), &step(&answer, "v1.0.1")["evidence"]);
    assert_eq!((&merged["commit"], &merged["branch"]), (&json!(merge), &json!("main")));
    assert_eq!(
        *evidence,
        json!({"kind": "backport", "commit": backport, "pull_request": "#9", "message": "as backport #9"})
    );
    assert!(step(&answer, "v1.1.0")["evidence"].is_null() && answer["stale_history"].is_null(), "{answer}");
    let (production, lts) = (step(&answer, "production"), step(&answer, "lts"));
    assert_eq!([&production["state"], &production["tag"], &lts["state"]], ["running", "v1.0.1", "behind"]);
    assert!(team.show("acme/web#7").contains("as backport #9"));

    let repository = listed(&team, "acme/web");
    assert_eq!(json!([repository["state"], repository["commits"], repository["tags"]]), json!(["ready", 4, 4]));
}

#[test]
fn a_pre_release_is_shown_until_there_is_a_release_and_does_not_end_a_wait() {
    let team = follow(1);
    let wait = command(&team.trunk.node().url, &["where", "acme/web#7", "--wait", "released", "--timeout", "2m"]);
    let waiting = thread::spawn(move || finish(wait, ""));
    change(&team, "login", "Log in (#7)");
    team.trunk.git(&["tag", "v1.1.0-rc.1"]);
    until_step(&team, "acme/web#7", "released pre_release v1.1.0-rc.1");
    assert_eq!(team.run(&["where", "acme/web#7", "--wait", "released", "--timeout", "0"]).code, 3);
    assert!(!waiting.is_finished());

    team.trunk.git(&["tag", "v1.1.0"]);
    assert_eq!(releases(&waiting.join().unwrap().json()), ["released v1.1.0"]);
}

#[test]
fn a_doubt_fails_a_wait_unless_it_is_accepted_and_a_revert_always_does() {
    let team = follow(1);
    team.trunk.write("web/logout", "after an hour");
    let merge = change(&team, "login", "Log in (#7)");
    team.trunk.git(&["rm", "logout"]);
    change(&team, "session", "Keep the session (#9)\n\nThis reverts a part of #7, which logged people out.");
    team.trunk.git(&["tag", "v1.1.0"]);
    team.succeeds(&["deployed", "v1.1.0", "--to", "eu"]);
    team.succeeds(&["where", "acme/web#7", "--wait", "running:eu", "--timeout", "30s", "--accept-doubts"]);
    let answer = until_step(&team, "acme/web#7", "running running eu");
    assert_eq!(step(&answer, "eu")["doubt"], "may be reverted by #9");
    let wait = |options: &[&str]| {
        team.run(&[&["where", "acme/web#7", "--wait", "running:eu", "--timeout", "0"], options].concat())
    };
    let passed = wait(&["--accept-doubts", "--output", "text"]);
    assert!(passed.code == 0 && passed.answers.contains("may be reverted by #9"), "{passed:?}");
    for strict in [wait(&[]), wait(&["--strict"])] {
        assert!(
            strict.code == 4 && strict.remarks.contains("by #9. To pass anyway, add --accept-doubts"),
            "{strict:?}"
        );
    }

    team.trunk.git(&["revert", "--no-edit", &merge]);
    team.trunk.git(&["tag", "v1.1.1"]);
    team.succeeds(&["deployed", "v1.1.1", "--to", "eu"]);
    until_step(&team, "acme/web#7", "released reverted v1.1.1");
    let answer = until_step(&team, "acme/web#7", "running reverted eu");
    assert_eq!(step(&answer, "eu")["evidence"]["kind"], "revert");
    assert_ne!(wait(&["--accept-doubts"]).code, 0);
}

#[test]
fn a_change_that_is_not_found_names_the_cause() {
    let team = follow_with(1, |trunk| entry(trunk, "acme", "acme/gone", "gone"));
    until("the first reading has failed", || listed(&team, "acme/gone")["state"] == "failing");
    for (change, cause) in
        [("acme/api#1", "is not followed"), ("acme/gone#1", "cannot be read"), ("acme/web#77", "has no such merge")]
    {
        let problem = team.run(&["where", change]).problem();
        assert!(problem["status"] == 404 && problem.to_string().contains(cause), "{change}: {problem}");
    }
}

#[test]
fn a_repository_that_disappears_is_failing_and_answers_say_how_old_they_are() {
    let team = follow(1);
    let before = team.find("acme/web#1");
    assert!(before["stale_history"].is_null() && !is_unreadable(&team), "{before}");
    let head = team.trunk.git(&["rev-parse", "HEAD"]);
    fs::rename(team.trunk.path("web"), team.trunk.path("away")).unwrap();
    until("it is failing", || listed(&team, "acme/web")["state"] == "failing" && is_unreadable(&team));
    assert!(listed(&team, "acme/web")["error"].is_string());

    let answer = team.find("acme/web#1");
    let stale = &answer["stale_history"];
    assert_eq!((steps(&answer), &stale["repository"]), (steps(&before), &json!("acme/web")));
    assert!(stale["error"].is_string() && stale["fetched_at"].is_string() && stale["age_ms"].is_u64(), "{stale}");
    team.succeeds(&["deployed", &head, "--to", "eu"]);
    for (line, code) in [
        ("where #1 --timeout 0 --wait released", 3),
        ("where #1 --timeout 0 --wait released --accept-doubts", 0),
        ("where #1 --timeout 0 --wait running:eu", 0),
        ("where main --timeout 0 --wait running:eu", 3),
        ("compare main eu --fail-if-missing", 3),
        ("compare eu eu --fail-if-missing", 0),
    ] {
        assert_eq!(team.run(&Vec::from_iter(line.split(' '))).code, code, "{line}");
    }

    fs::rename(team.trunk.path("away"), team.trunk.path("web")).unwrap();
    until("it is read again", || listed(&team, "acme/web")["state"] == "ready" && !is_unreadable(&team));
    assert!(team.find("acme/web#1")["stale_history"].is_null());
}

#[test]
fn tenants_with_repositories_of_one_name_see_only_their_own() {
    let team = follow_with(1, |trunk| {
        trunk.git(&["init", "--initial-branch", "main", "../theirs"]);
        trunk.git(&["-C", "../theirs", "commit", "--allow-empty", "--message", "Their own (#2)"]);
        trunk.git(&["-C", "../theirs", "tag", "v9.0.0"]);
        entry(trunk, "other", "acme/web", "theirs")
    });
    let other = |arguments: &[&str]| team.run(&[&["--token", OTHER_TOKEN], arguments].concat());
    until("theirs is read", || other(&["repositories"]).json()["items"][0]["state"] == "ready");
    assert_eq!(other(&["repositories"]).json()["items"].as_array().unwrap().len(), 1);
    assert_eq!(releases(&other(&["where", "acme/web#2"]).json()), ["released v9.0.0"]);
    assert_eq!(team.run(&["where", "acme/web#2"]).problem()["status"], 404);
    for name in ["acme/web#1", &team.trunk.git(&["rev-parse", "HEAD"])] {
        assert_eq!(other(&["where", name]).problem()["status"], 404, "{name}");
    }
    assert_eq!(other(&["deployed", "acme/web@v1.0.0", "--to", "eu"]).problem()["status"], 422);
}

#[test]
fn a_line_that_closes_a_number_is_a_doubt_until_the_merge_is_reported() {
    let team = follow(1);
    let commit = change(&team, "cart", "Keep the cart\n\nCloses #7");
    team.succeeds(&["deployed", &commit, "--to", "eu"]);
    let wait = || team.run(&["where", "acme/web#7", "--wait", "running:eu", "--timeout", "30s"]).code;
    assert_eq!(wait(), 4);
    team.succeeds(&[
        "directives",
        "report",
        "https://git.example/acme/web/pull/7",
        "merged",
        "--merge-commit",
        &commit,
    ]);
    assert_eq!(wait(), 0);
}
