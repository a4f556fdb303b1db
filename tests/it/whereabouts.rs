//! Where is my change? With real nodes, real git and the command line.

mod backlog;
mod comparison;
mod deployments;
mod environments;
mod guards;
mod local;
mod projects;
mod repositories;
mod repositories_tags;
mod reverts;
mod specs;
mod team;
mod verdicts;
mod version_url;
mod waiting;

use plimsoll_tests::cluster::until;
use plimsoll_tests::node::OTHER_TOKEN;
use plimsoll_tests::trunk::send;
use serde_json::{Value, json};

use self::team::{Team, steps};

const SEVEN: &str = "https://github.com/acme/web/pull/7";

#[test]
fn a_change_is_followed_from_its_directive_to_production_and_each_name_finds_it() {
    let team = Team::start(1);
    let old = team.push("Begin");
    team.trunk.wait_for(&old, "green");
    for environment in ["eu", "us"] {
        team.succeeds(&["deployed", &format!("acme/web@{old}"), "--to", environment]);
    }
    team.put("/directives/login-flow", &json!({"title": "Log in", "goal": "No password."}));
    assert_eq!(team.find("login-flow")["waiting_for"]["kind"], "pull_request");
    team.succeeds(&["directives", "put", "login-flow", "--pr-url", SEVEN]);
    team.track("spec-login", 7, SEVEN);
    assert_eq!(team.find(SEVEN)["waiting_for"]["message"], "its merge: the pull request is open");

    team.push("Something else (#6)");
    let merge = team.push("Log in without a password (#7)");
    let later = team.push("Follow up on #7 (#8)");
    team.trunk.wait_for(&later, "green");
    let package = team.package("site", &merge);
    let digest = package["manifest_digest"].as_str().unwrap();
    team.succeeds(&["deployed", digest, "--to", "eu", "--link", "https://eu.example"]);

    let answer = team.find(SEVEN);
    let expected = [
        "asked_for frozen login-flow",
        "tracked approved spec-login",
        "merged merged web/main",
        "validated green web/main",
        "packaged finalized site",
        "running running eu",
        "running behind us",
    ];
    assert_eq!(steps(&answer), expected);
    assert_eq!(
        (&answer["of"], &answer["title"], &answer["cut_off"]),
        (&json!("acme/web#7"), &json!("Log in"), &json!(false))
    );
    assert_eq!(answer["steps"][2]["commit"], merge);
    assert_eq!(answer["waiting_for"]["message"], format!("us: it runs {}, 2 commits older", &old[..7]));
    let (id, of_commit) = (package["id"].as_str().unwrap(), format!("https://github.com/acme/web/commit/{merge}"));
    let pasted = " HTTPS://GitHub.com/Acme/Web/pull/7/files?w=1#diff ";
    let by_commit = [&merge, &merge[..7], &merge[..9].to_uppercase(), &of_commit];
    let (bare, of_one_commit) = (&SEVEN["https://".len()..], format!("{SEVEN}/commits/{merge}"));
    for name in ["acme/web#7", pasted, bare, &of_one_commit, "spec-login", "login-flow", "site", id, digest]
        .into_iter()
        .chain(by_commit)
    {
        assert_eq!(team.find(name)["steps"], answer["steps"], "{name}");
    }
    let shown = team.show("acme/web#7");
    assert!(shown.starts_with("Log in  acme/web#7\n") && shown.ends_with("2 commits older\n"), "{shown}");

    for name in [SEVEN, "acme/web#7", &merge, "spec-login", "login-flow", digest] {
        assert_eq!(team.run(&["--token", OTHER_TOKEN, "where", name]).problem()["status"], 404, "{name}");
    }
    for name in ["acme/web#77", "acme/api#7", "0000000", &merge[..6], "artifact:login-flow"] {
        assert_eq!(team.run(&["where", name]).problem()["status"], 404, "{name}");
    }
    assert_eq!(team.trunk.node().get("/where?of=%20").status, 400);
}

#[test]
fn several_matches_are_listed_and_each_can_be_asked_for() {
    let team = Team::start(1);
    team.put("/directives/login", &json!({"goal": "No password."}));
    team.track("login", 7, SEVEN);
    team.track("login", 9, "https://github.com/acme/web/pull/9");
    team.package("login", &"a".repeat(40));
    let answer = team.find("login");
    let matches = answer["matches"].as_array().unwrap();
    let kinds: Vec<&Value> = matches.iter().map(|one| &one["kind"]).collect();
    assert_eq!(kinds, ["directive", "pull_request", "pull_request", "package"], "{answer}");
    for one in matches {
        assert!(!steps(&team.find(one["of"].as_str().unwrap())).is_empty(), "{one}");
    }
    assert_eq!(team.run(&["where", "login", "--wait", "green"]).code, 5);
}

#[test]
fn merge_commits_rebases_reverts_and_backports_are_found() {
    let team = Team::start(1);
    team.push("Begin");
    team.trunk.git(&["branch", "release"]);
    team.trunk.git(&["switch", "--create", "topic"]);
    team.trunk.write("web/login", "passkeys");
    let inside = team.trunk.commit("Work");
    team.trunk.git(&["switch", "main"]);
    team.trunk.git(&["merge", "--no-ff", "topic", "--message", "Merge pull request #7 from acme/topic"]);
    team.trunk.ingest();
    let merge = team.trunk.git(&["rev-parse", "HEAD"]);
    assert_eq!(team.find("acme/web#7")["steps"][0]["commit"], merge);
    assert_eq!(team.find(&inside[..8])["of"], "acme/web#7");

    let (gitlab, rebased) = ("https://gitlab.example/acme/web/-/merge_requests/8", team.push("Log out"));
    assert_eq!(team.run(&["where", gitlab]).problem()["status"], 404);
    team.succeeds(&["directives", "report", gitlab, "merged", "--merge-commit", &rebased]);
    for name in [gitlab, "acme/web!8", &rebased] {
        let answer = team.find(name);
        assert_eq!((&answer["pr_url"], &answer["steps"][0]["commit"]), (&json!(gitlab), &json!(rebased)), "{name}");
    }

    team.trunk.git(&["revert", "--mainline", "1", "--no-edit", &merge]);
    team.trunk.ingest();
    let reverted = team.find("acme/web#7");
    assert_eq!(steps(&reverted), ["merged merged web/main", "merged reverted web/main"]);
    assert_eq!(reverted["waiting_for"]["kind"], "merge");

    team.trunk.git(&["switch", "release"]);
    team.trunk.git(&["cherry-pick", "--mainline", "1", &merge]);
    send(team.trunk.node(), "POST", "/validation/queues/web%2Frelease/ingest", &json!({}));
    team.succeeds(&["where", SEVEN, "--wait", "green", "--timeout", "2m"]);
    assert_eq!(steps(&team.find(SEVEN))[2..], ["merged merged web/release", "validated green web/release"]);
}

#[test]
fn a_branch_that_merges_another_gets_its_changes_and_its_reverts() {
    let team = Team::start(1);
    team.push("Begin");
    team.trunk.git(&["branch", "release"]);
    let release = |titles: &[&str]| {
        titles.iter().for_each(|title| drop(team.push(title)));
        team.trunk.git(&["switch", "release"]);
        team.trunk.git(&["merge", "--no-ff", "--no-edit", "main"]);
        send(team.trunk.node(), "POST", "/validation/queues/web%2Frelease/ingest", &json!({}));
        team.succeeds(&["deployed", &team.trunk.git(&["rev-parse", "HEAD"]), "--to", "eu"]);
        team.trunk.git(&["switch", "main"]);
    };
    let runs = |name: &str| steps(&team.find(name)).contains(&"running running eu".to_owned());
    release(&["Log in (#7)"]);
    assert!(runs(SEVEN));
    let reported = team.push("Log out");
    team.succeeds(&[
        "directives",
        "report",
        "https://github.com/acme/web/pull/8",
        "merged",
        "--merge-commit",
        &reported,
    ]);
    release(&["Revert \"Log in (#7)\"", "Revert \"Log out\"", "Sign up (#9)"]);
    assert_eq!([SEVEN, "acme/web#8", "acme/web#9"].map(runs), [false, false, true]);
}

#[test]
fn the_same_number_at_another_forge_or_in_another_repository_is_another_change() {
    let team = Team::start(1);
    let merge = team.push("Fix the crash (#7)");
    assert_eq!(team.run(&["where", "acme/web!7"]).problem()["status"], 404, "that is an issue");
    let gitlab = "https://gitlab.example/acme/web/-/merge_requests/7";
    team.track("spec-login", 7, SEVEN);
    team.succeeds(&["directives", "report", gitlab, "open"]);
    assert_eq!(steps(&team.find(gitlab)), ["merged open -"]);
    team.succeeds(&["directives", "report", SEVEN, "merged", "--merge-commit", &merge]);
    assert_eq!(team.find("acme/web#7")["matches"].as_array().unwrap().len(), 2);
    assert_eq!(team.run(&["where", &format!("acme/api@{merge}")]).problem()["status"], 404);
}

#[test]
fn a_merge_commit_is_checked_and_a_late_retry_does_not_undo_its_correction() {
    let team = Team::start(1);
    let report = |key: &str, state: &str, commit: &str| {
        let body = json!({"pr_url": SEVEN, "pr_state": state, "merge_commit": commit}).to_string();
        let headers = [("content-type", "application/json"), ("idempotency-key", key)];
        team.trunk.node().send("PUT", "/pull-requests/state", &headers, body.as_bytes())
    };
    let [wrong, right] = ["a", "b"].map(|digit| digit.repeat(40));
    for refused in [report("k0", "open", &right), report("k0", "merged", "4f1c2e9")] {
        assert!(refused.status == 422 && refused.text.contains("merge_commit"), "{}", refused.text);
    }
    for (key, commit) in [("k1", &wrong), ("k2", &right), ("k1", &wrong)] {
        assert_eq!(report(key, "merged", commit).status, 200);
    }
    assert_eq!(team.find(SEVEN)["steps"][0]["commit"], right);
    assert_eq!(team.run(&["where", &wrong]).problem()["status"], 404);
    assert_eq!(report("k1", "merged", &right).problem(), "key-reused");
}

#[test]
fn a_webhook_of_github_reports_the_merge_commit_of_a_pull_request_without_a_directive() {
    let team = Team::start(1);
    let deliver = |action: &str, is_merged: bool, signature: &str| {
        let pull_request = format!(
            r#"{{"html_url":"{SEVEN}","updated_at":"2099-01-01T00:00:00Z","merged":{is_merged},"merge_commit_sha":"{}"}}"#,
            "c".repeat(40)
        );
        let body = format!(r#"{{"action":"{action}","pull_request":{pull_request}}}"#);
        let headers = [
            ("content-type", "application/json"),
            ("x-github-event", "pull_request"),
            ("x-hub-signature-256", signature),
        ];
        assert_eq!(team.trunk.node().send("POST", "/webhooks/github/acme", &headers, body.as_bytes()).status, 204);
    };
    team.push("Of the project that was forked (#7)");
    deliver("opened", false, "sha256=3546d78ecfde7708b7a1ec5a084d9933fa82fcaa5d66594f63448c752308f3b2");
    assert_eq!(steps(&team.find(SEVEN)), ["merged open -"], "that commit is older than the pull request");
    deliver("closed", false, "sha256=b72e6906f97ae173c4df88f1e0189335018c53c4e790f25831995c26fa26fca2");
    assert_eq!(team.run(&["where", "ccccccc"]).problem()["status"], 404, "that was a test merge");
    deliver("closed", true, "sha256=9dbbe5615f94b970b092cd40c6112695b159a46193f29d0e76929cb8810e512c");
    assert_eq!(team.find("ccccccc")["of"], "acme/web#7");
}

#[test]
fn a_node_without_a_quorum_answers_with_what_it_has_and_a_restart_rebuilds_the_indexes() {
    let mut team = Team::start(3);
    let merge = team.push("Log in (#7)");
    team.trunk.wait_for(&merge, "green");
    team.track("spec-login", 7, SEVEN);
    team.package("site", &merge);
    let before = team.find(SEVEN);
    team.trunk.kill_node(0);
    team.trunk.start_node(0);
    assert_eq!((steps(&before).len(), &team.find(SEVEN)["steps"]), (4, &before["steps"]));

    (1..=2).for_each(|number| team.trunk.kill_node(number));
    team.track("spec-logout", 7, SEVEN);
    let ask = || team.run(&["where", SEVEN]).json();
    until("the node knows that it is cut off", || ask()["cut_off"] == true);
    let alone = ask();
    let has_age: Vec<bool> =
        alone["steps"].as_array().unwrap().iter().map(|step| step["staleness_ms"].is_u64()).collect();
    assert_eq!(has_age, [false, false, true, true, true], "{alone}");
    assert!(team.show(SEVEN).contains("cut off from the quorum"));
    assert_eq!(team.run(&["where", SEVEN, "--wait", "green", "--timeout", "0"]).code, 3, "a gate needs a quorum");
}
