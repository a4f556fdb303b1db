//! One answer for a spec with many pull requests.

use plimsoll_tests::cli::{Run, command, finish, run, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::trunk::Trunk;
use serde_json::{Value, json};

use super::repositories::{entry, until_step};
use super::team::{Team, steps};

/// A node that follows two repositories, once it has read the commits that `fill` makes in `acme/web`. `acme/api` has merged #7.
fn start(fill: impl FnOnce(&Trunk)) -> Team {
    let mut trunk = Trunk::empty();
    trunk.commit("Begin (#1)");
    fill(&trunk);
    trunk.git(&["init", "--initial-branch", "main", "../api"]);
    for title in ["Open the API", "Serve jobs (#7)"] {
        trunk.git(&["-C", "../api", "commit", "--allow-empty", "--message", title]);
    }
    trunk.serve(1, &(entry(&trunk, "acme", "acme/web", "web") + &entry(&trunk, "acme", "acme/api", "api")));
    let team = Team { trunk };
    for change in ["acme/web#1", "acme/api#7"] {
        until_step(&team, change, "merged merged main");
    }
    team
}

fn with_commits(titles: &[&str]) -> Team {
    start(|trunk| titles.iter().for_each(|title| drop(trunk.commit(title))))
}

/// Gives a spec refs, each as `web/pull/7`, as `web/issues/3`, or as `web` while it is pending.
fn link(team: &Team, spec: &str, refs: &[&str]) {
    let mut produced = Vec::new();
    for (place, path) in refs.iter().enumerate() {
        let repository = format!("acme/{}", path.split('/').next().unwrap());
        let key = format!("{path}-{place}");
        produced.push(json!({"kind": "pending", "target_repo": repository, "idempotency_key": key}));
        if let Some((_, number)) = path.rsplit_once('/') {
            produced.push(json!({
                "kind": "resolved", "target_repo": repository, "idempotency_key": key, "number": number.parse::<u64>().unwrap(),
                "url": format!("https://github.com/acme/{path}"), "created_at": "2026-04-22T18:04:11Z",
            }));
        }
    }
    let transition = json!({"artifact_id": spec, "transition_id": spec.replace('/', "-"), "status": "accepted", "produced_refs": produced});
    let answer = team.trunk.node().post(&transition);
    assert_eq!(answer.status, 201, "{}", answer.text);
}

fn deploy(team: &Team, repository: &str, revision: &str, environment: &str) {
    let commit = team.trunk.git(&["-C", &format!("../{repository}"), "rev-parse", revision]);
    team.succeeds(&["deployed", &format!("acme/{repository}@{commit}"), "--to", environment]);
}

fn wait(team: &Team, arguments: &[&str]) -> Run {
    let url = &team.trunk.node().url;
    run(url, &[&["where", "--wait", "running:production", "--timeout", "0"], arguments].concat())
}

#[track_caller]
fn assert_ends(run: &Run, code: i32, remark: &str) {
    assert!(run.code == code && run.remarks.contains(remark), "{run:?}");
}

fn rows(answer: &Value) -> Vec<String> {
    let words = |row: &Value| ["name", "message"].map(|field| row[field].as_str().unwrap()).join(" ");
    answer["refs"].as_array().unwrap().iter().map(words).collect()
}

#[test]
fn each_pull_request_must_run_in_the_environment_of_its_own_repository_at_the_same_time() {
    let team = with_commits(&["Queue jobs (#7)", "Show jobs (#8)"]);
    link(&team, "queue", &["web/pull/8", "web/pull/7", "api/pull/7", "web/pull/7"]);
    deploy(&team, "web", "HEAD", "production");
    assert_ends(&wait(&team, &["queue"]), 3, "acme/api#7: production runs no known commit of its repository");
    assert!(team.show("queue").ends_with("→ waiting for  a deployment of acme/api with acme/api#7\n"));
    assert_eq!(wait(&team, &["queue", "--repository", "web"]).code, 0);

    deploy(&team, "api", "HEAD~", "acme/api/production");
    assert_ends(&wait(&team, &["queue"]), 3, "acme/api#7: acme/api/production: it runs");
    deploy(&team, "web", "HEAD~", "production");
    deploy(&team, "api", "HEAD", "acme/api/production");
    assert_ends(&wait(&team, &["queue"]), 3, "acme/web#8: production: it runs");
    let answer = team.find("queue");
    assert_eq!(
        rows(&answer),
        [
            "acme/api#7 running in acme/api/production",
            "acme/web#7 running in production",
            "acme/web#8 merged; not in production"
        ]
    );
    assert_eq!(answer["artifact"]["waiting_for"], "acme/web#8 to run in production");
    assert_eq!(
        (answer["matches"].as_array().unwrap().len(), steps(&answer).len()),
        (3, 0),
        "as released clients expect"
    );

    deploy(&team, "web", "HEAD", "production");
    assert!(wait(&team, &["queue"]).json()["artifact"]["waiting_for"].is_null());
    assert_eq!(wait(&team, &["queue"]).code, 0);
}

#[test]
fn pending_refs_unfollowed_repositories_and_a_truncated_list_block_the_wait() {
    let team = with_commits(&["Queue jobs (#7)"]);
    deploy(&team, "web", "HEAD", "production");
    let many: Vec<_> = (100..200).map(|number| format!("api/pull/{number}")).collect();
    for (spec, more, reason, awaited) in [
        ("pending", vec!["api"], "a pull request in acme/api is pending", "a pending pull request in acme/api"),
        ("foreign", vec!["app/pull/7"], "acme/app is not followed", "acme/app, which is not followed"),
        ("unmerged", vec!["api/pull/8"], "acme/api#8: no merge commit", "the merge of acme/api#8"),
        ("long", many.iter().map(String::as_str).collect(), "truncated after 100", "truncated list (1 of 101 refs)"),
    ] {
        link(&team, spec, &[&["web/pull/7"], &more[..]].concat());
        assert_ends(&wait(&team, &[spec]), 3, reason);
        assert!(team.show(spec).contains(awaited), "{}", team.show(spec));
        assert_eq!(wait(&team, &[spec, "--repository", "https://github.com/Acme/Web.git"]).code, 0, "{spec}");
    }
    assert_eq!(team.find("pending")["steps"], team.find("acme/web#7")["steps"], "as released clients expect");
    assert_ends(&wait(&team, &["pending", "--repository", "acme/wbe"]), 3, "in acme/wbe: none is linked");
    for (of, repository) in [("acme/web#7", "acme/api"), ("pending", " ")] {
        assert_eq!(wait(&team, &[of, "--repository", repository]).problem()["field"], "repository");
    }
}

// mailpoet/mailpoet#2030, buildo/smooth-release#91
#[test]
fn issues_and_closed_pull_requests_do_not_count_and_a_spec_without_others_never_passes() {
    let team = with_commits(&["Queue jobs (#7)"]);
    deploy(&team, "web", "HEAD", "production");
    let report = |state| team.succeeds(&["directives", "report", "https://github.com/acme/web/pull/8", state]);
    link(&team, "queue", &["app/issues/3", "web/pull/7", "web/pull/8"]);
    report("open");
    assert_ends(&wait(&team, &["queue"]), 3, "acme/web#8: the pull request is open");
    report("closed");
    assert_eq!(
        rows(&wait(&team, &["queue"]).json())[1..],
        ["acme/web#8 closed without a merge; does not count", "acme/app#3 issue; does not count"]
    );
    for (spec, refs, code) in [("bare", &[][..], 3), ("issue", &["web/issues/7"], 3), ("closed", &["web/pull/8"], 4)] {
        link(&team, spec, refs);
        let advice = format!("plimsoll set {spec} --pull-request URL");
        assert_ends(&wait(&team, &[spec]), code, &advice);
        assert!(team.show(spec).contains(&advice), "{spec}");
    }
}

#[test]
fn issues_beyond_the_last_row_do_not_block_the_wait() {
    let team = with_commits(&["Queue jobs (#7)"]);
    let issues: Vec<_> = (100..210).map(|number| format!("web/issues/{number}")).collect();
    link(&team, "queue", &issues.iter().map(String::as_str).chain(["web/pull/7"]).collect::<Vec<_>>());
    deploy(&team, "web", "HEAD", "production");
    assert_eq!(wait(&team, &["queue", "--strict"]).code, 0);
}

#[test]
fn a_spec_has_a_doubt_while_the_writes_of_a_member_are_missing() {
    let mut trunk = Trunk::empty();
    trunk.commit("Queue jobs (#7)");
    trunk.serve(3, &entry(&trunk, "acme", "acme/web", "web"));
    let mut team = Team { trunk };
    until_step(&team, "acme/web#7", "merged merged main");
    link(&team, "queue", &["web/pull/7"]);
    deploy(&team, "web", "HEAD", "production");
    until("the strict wait passes", || wait(&team, &["queue", "--strict"]).code == 0);

    team.trunk.kill_node(2);
    until("the wait goes on", || {
        let waited = wait(&team, &["queue"]);
        waited.code == 3 && waited.remarks.contains("may be stale")
    });
    assert_ends(
        &wait(&team, &["queue", "--accept-doubts", "--output", "text"]),
        0,
        "its status and links may be stale",
    );
    assert_eq!(wait(&team, &["acme/web#7", "--strict"]).code, 0);
}

#[test]
fn a_revert_or_a_doubt_of_one_pull_request_is_that_of_the_spec() {
    let team = with_commits(&["Queue jobs (#7)", "Show jobs (#8)", "Revert #7 (#9)", "Partially revert #8 (#10)"]);
    deploy(&team, "web", "HEAD", "production");
    link(&team, "reverted", &["web/pull/1", "web/pull/7"]);
    assert_ends(&wait(&team, &["reverted"]), 4, "acme/web#7");
    assert_eq!(rows(&team.find("reverted"))[1], "acme/web#7 reverted; not in production");
    link(&team, "doubted", &["web/pull/1", "web/pull/8"]);
    assert_eq!(wait(&team, &["doubted", "--accept-doubts"]).code, 0);
    assert_ends(&wait(&team, &["doubted"]), 4, "acme/web#8: may be reverted by #10");
    link(&team, "moved", &["web/pull/1"]);
    team.succeeds(&["set", "moved", "removed"]);
    assert_ends(&wait(&team, &["moved"]), 4, "its document was removed or moved");
}

#[test]
fn a_removed_pull_request_is_in_no_answer_of_its_spec_until_it_is_linked_again() {
    let team = with_commits(&["Queue jobs (#7)", "Revert #7 (#8)", "Queue jobs safely (#9)"]);
    deploy(&team, "web", "HEAD", "production");
    link(&team, "queue", &["web/pull/7", "web/pull/9", "web/pull/7"]);
    let url = &team.trunk.node().url;
    let set = |option: &str, number: u64| {
        run(url, &["set", "queue", option, &format!("https://github.com/acme/web/pull/{number}")])
    };
    let is_tracked = || steps(&team.find("acme/web#7")).iter().any(|step| step.starts_with("tracked"));
    let advice = "plimsoll set queue --remove-pull-request URL";
    assert!(team.show("queue").contains(advice));
    assert_ends(&set("--remove-pull-request", 8), 5, "it is not linked");

    for _attempt in 0..2 {
        assert_eq!(set("--remove-pull-request", 7).code, 0);
    }
    assert_eq!(rows(&wait(&team, &["queue"]).json()), ["acme/web#9 running in production"]);
    assert!(!is_tracked());
    assert_eq!(run(url, &["get", "queue", "--output", "text"]).answers.matches("(removed)").count(), 2);
    assert_eq!(set("--remove-pull-request", 9).code, 0);
    assert_ends(&wait(&team, &["queue"]), 3, "none is linked");

    assert_eq!(set("--pull-request", 7).json()["produced_refs"].as_array().unwrap().len(), 3);
    assert_ends(&wait(&team, &["queue"]), 4, advice);
    assert!(is_tracked());
    let history = run(url, &["history", "queue", "--output", "text"]).answers;
    let latest = Vec::from_iter(history.lines().take(3).filter_map(|line| line.split("  ").nth(1)));
    assert_eq!(latest, ["Relinked acme/web#7", "Removed acme/web#9", "Removed acme/web#7"]);
}

#[test]
fn a_spec_is_green_or_released_when_all_its_pull_requests_are() {
    let team = Team::start(1);
    team.push("Queue jobs (#7)");
    team.trunk.git(&["tag", "v1.0.0"]);
    team.push("Show jobs: buildrunner-fake=build-fail (#8)");
    link(&team, "queue", &["web/pull/7", "web/pull/8"]);
    let wait = |options: &[&str]| team.run(&[&["where", "queue", "--wait"], options].concat());
    assert_ends(&wait(&["green", "--fail-on-red", "--timeout", "2m"]), 4, "acme/web#8");
    assert_ends(&wait(&["released", "--timeout", "0"]), 3, "acme/web#8: no release has it");
    team.trunk.commit("Fix the build (#9)");
    team.trunk.git(&["tag", "v1.1.0"]);
    team.trunk.ingest();
    assert_eq!(["green", "released"].map(|goal| wait(&[goal, "--timeout", "2m"]).code), [0, 0]);
}

#[test]
fn the_path_of_a_document_finds_its_spec() {
    let team = with_commits(&[]);
    for spec in ["docs/queue", "queue", "web/docs/cart", "web/docs/tax", "api/docs/tax"] {
        link(&team, spec, &[]);
    }
    team.trunk.write("web/docs/queue.md", "");
    let absolute = team.trunk.path("web/docs/queue.md");
    for (path, id) in [
        ("docs/queue.md", "docs/queue"),
        ("queue.md", "docs/queue"),
        ("../docs/queue.md", "docs/queue"),
        (text(&absolute), "docs/queue"),
        ("./docs/cart.rst", "web/docs/cart"),
    ] {
        let mut ask = command(&team.trunk.node().url, &["where", path]);
        ask.current_dir(team.trunk.path("web/docs"));
        assert_eq!(finish(ask, "").json()["artifact"]["artifact_id"], id, "{path}");
    }
    assert_ends(&wait(&team, &["docs/queue.md"]), 3, "none is linked");
    assert_ends(&wait(&team, &["docs/cart.md"]), 5, "to wait for web/docs/cart, name it by that id");
    assert_ends(&wait(&team, &["docs/tax.md"]), 5, "artifact:api/docs/tax or artifact:web/docs/tax");
    assert_eq!(team.run(&["where", "docs/queue.limits"]).problem()["status"], 404);
}

/// #7 has two commits. The branch `1.x` has picked both, and has then reverted one.
fn with_partial_revert() -> Team {
    start(|trunk| {
        trunk.git(&["branch", "1.x"]);
        trunk.git(&["switch", "--create", "cart"]);
        for file in ["cart", "sweep"] {
            trunk.write(&format!("web/{file}"), file);
            trunk.commit(&format!("Add {file}"));
        }
        trunk.git(&["switch", "1.x"]);
        trunk.git(&["cherry-pick", "-x", "main..cart"]);
        trunk.git(&["revert", "--no-edit", "HEAD"]);
        trunk.git(&["switch", "main"]);
        trunk.git(&["merge", "--no-ff", "cart", "--message", "Merge pull request #7 from acme/cart"]);
    })
}

#[test]
fn a_partial_revert_is_not_named_as_the_backport() {
    let team = with_partial_revert();
    deploy(&team, "web", "1.x", "production");
    let shown = team.show("acme/web#7");
    assert!(shown.contains("production (partly reverted by") && !shown.contains("backport"), "{shown}");
}

#[test]
fn a_wait_for_a_spec_passes_after_a_partial_revert_if_doubts_are_accepted() {
    let team = with_partial_revert();
    deploy(&team, "web", "1.x", "production");
    link(&team, "partly", &["web/pull/7"]);
    assert_eq!(wait(&team, &["partly", "--accept-doubts"]).code, 0);
}
