//! A team at a real Gitea.

use plimsoll_tests::cli::run;
use plimsoll_tests::cluster::until;
use plimsoll_tests::machine::not_run;
use plimsoll_tests::trunk::Trunk;
use serde_json::{Value, json};

use super::deploying::{MARKER, announce, deploy, states, until_announced};
use super::gitea_process::Gitea;

fn with_repository() -> Option<Gitea> {
    let Some(gitea) = Gitea::start() else {
        not_run(
            "forges::gitea",
            "PLIMSOLL_TEST_GITEA must name the program gitea, which `cargo verify` installs with micromamba",
        );
        return None;
    };
    gitea.post("/user/repos", &json!({"name": "web", "auto_init": true, "default_branch": "main"}));
    Some(gitea)
}

fn node(gitea: &Gitea, poll_s: u32) -> Trunk {
    let mut trunk = Trunk::empty();
    trunk.write("token", &gitea.token);
    let token_file = trunk.path("token");
    let shared = format!("tenant = 'acme'\ngit = '{}/acme/web.git'\npoll_s = {poll_s}", gitea.url);
    let config = format!(
        "gitea_secrets = 'acme:hush'\n[[repositories]]\n{shared}\nforge = 'gitea'\nforge_token_file = {token_file:?}\n\
         [[validation.queues]]\n{shared}\nname = 'web/main'\nrunner = 'external'\nchecks = ['ci']"
    );
    trunk.serve(1, &config);
    trunk
}

/// Opens a pull request and merges it. No message has its number, so only Gitea can tell its commit, which is returned.
fn merge(gitea: &Gitea, style: &str) -> String {
    gitea.post(
        &format!("/repos/acme/web/contents/{style}"),
        &json!({"content": "eA==", "new_branch": style, "message": style}),
    );
    let pull = gitea.post("/repos/acme/web/pulls", &json!({"base": "main", "head": style, "title": style}));
    let path = format!("/repos/acme/web/pulls/{}", pull["number"]);
    let how = json!({"Do": style, "MergeTitleField": format!("Land by {style}")});
    until("Gitea merges", || gitea.send("POST", &format!("{path}/merge"), &how).status == 200);
    gitea.send("GET", &path, &Value::Null).json()["merge_commit_sha"].as_str().unwrap().to_owned()
}

fn set_status(gitea: &Gitea, commit: &str, context: &str, state: &str) {
    gitea.post(&format!("/repos/acme/web/statuses/{commit}"), &json!({"context": context, "state": state}));
}

#[track_caller]
fn until_step(node: &Trunk, change: &str, state: &str, commit: &str) {
    until(&format!("{change} is {state} at {commit}"), || {
        let run = run(&node.node().url, &["where", change, "--latest"]);
        let is_wanted = |step: &Value| step["state"] == state && step["commit"] == commit;
        run.code == 0 && run.json()["steps"].as_array().unwrap().iter().any(is_wanted)
    });
}

#[test]
fn merges_statuses_and_a_revert_arrive_by_webhooks_and_by_polling_alone() {
    let Some(gitea) = with_repository() else { return };
    let hooked = node(&gitea, 0);
    let config =
        json!({"url": format!("{}/webhooks/gitea/acme", hooked.node().url), "content_type": "json", "secret": "hush"});
    let events = ["push", "pull_request", "status"];
    gitea.post("/repos/acme/web/hooks", &json!({"type": "gitea", "active": true, "events": events, "config": config}));
    let commits = ["squash", "merge", "rebase"].map(|style| merge(&gitea, style));
    let [squashed, _, head] = &commits;
    until("the push has arrived", || hooked.get("").json()["head"]["commit"] == **head);
    // The failure is on the second page: https://github.com/sortie-ai/sortie/issues/671
    for (context, state) in [("ci", "failure"), ("ci", "pending"), ("docs", "success")] {
        set_status(&gitea, head, context, state);
    }

    let nodes = [hooked, node(&gitea, 1)];
    for node in &nodes {
        for (change, commit) in ["#1", "#2", "#3"].into_iter().zip(&commits) {
            until_step(node, change, "merged", commit);
        }
        until_step(node, "#3", "red", head);
    }
    set_status(&gitea, head, "ci", "success");
    nodes.iter().for_each(|node| until_step(node, "#3", "green", head));

    let file = "/repos/acme/web/contents/squash";
    let message = format!("Revert \"Land by squash\"\n\nThis reverts commit {squashed}.");
    let blob = &gitea.send("GET", file, &Value::Null).json()["sha"];
    let files = [json!({"operation": "delete", "path": "squash", "sha": blob})];
    let revert = gitea.post("/repos/acme/web/contents", &json!({"files": files, "message": message}));
    nodes.iter().for_each(|node| until_step(node, "#1", "reverted", revert["commit"]["sha"].as_str().unwrap()));
}

#[test]
fn each_pull_request_has_one_true_comment_though_the_leader_is_killed_at_each_deployment() {
    const ODD: &str = "@acme <b>eu</b> [a](b) #1";
    let Some(gitea) = with_repository() else { return };
    let get = |path: &str| gitea.send("GET", &format!("/repos/acme/web/{path}"), &Value::Null).json();
    let start = get("branches/main")["commit"]["id"].as_str().unwrap().to_owned();
    let [first, second] = ["squash", "merge"].map(|style| merge(&gitea, style));
    let mut trunk = Trunk::empty();
    trunk.write("token", &gitea.token);
    let config = format!(
        "[[repositories]]\ntenant = 'acme'\ngit = '{}/acme/web.git'\nforge = 'gitea'\nforge_token_file = {:?}\ncomment = ['staging', '{ODD}']",
        gitea.url,
        trunk.path("token")
    );
    trunk.serve(3, &config);
    until_step(&trunk, "#1", "merged", &first);
    until_step(&trunk, "#2", "merged", &second);
    deploy(&trunk, "staging", &start);
    announce(&trunk, ODD, &start);

    let comments = |number: u32| get(&format!("issues/{number}/comments")).as_array().unwrap().clone();
    let mut step = |environment, commit: &str, expected: [&str; 2]| {
        let leader = trunk.leader();
        let event = deploy(&trunk, environment, commit);
        trunk.kill_node(leader);
        until_announced(&trunk, event);
        trunk.start_node(leader);
        let told = [1, 2].map(|number| comments(number).iter().map(states).collect::<Vec<_>>());
        assert_eq!(told, expected.map(|state| [format!("staging: running; `{ODD}`: {state}")]));
        [1, 2].map(|number| comments(number)[0]["id"].clone())
    };
    let ids = step("staging", &second, ["not running"; 2]);
    gitea.post("/repos/acme/web/issues/2/comments", &json!({"body": MARKER}));
    assert_eq!(step(ODD, &second, ["running"; 2]), ids);
    assert_eq!(step(ODD, &first, ["running", "no longer running, rolled back"]), ids);

    let markdown = json!({"Text": comments(2)[0]["body"], "Mode": "comment", "Context": "/acme/web"});
    let html = gitea.send("POST", "/markdown", &markdown).text;
    assert!(html.contains("@acme &lt;b&gt;eu&lt;/b&gt; [a](b) #1</code>"), "{html}");
    assert!(html.contains("<li>") && !html.contains("<a "), "{html}");
}

#[test]
fn a_stacked_pull_request_is_found_with_its_parent_after_both_branches_are_deleted() {
    let Some(gitea) = with_repository() else { return };
    for (head, base) in [("feature", "main"), ("top", "feature")] {
        let file = json!({"content": "eA==", "branch": base, "new_branch": head, "message": head});
        gitea.post(&format!("/repos/acme/web/contents/{head}"), &file);
        gitea.post("/repos/acme/web/pulls", &json!({"base": base, "head": head, "title": format!("Add the {head}")}));
    }
    for number in [2, 1] {
        let how = json!({"Do": "squash", "MergeTitleField": "Land", "delete_branch_after_merge": true});
        until("Gitea merges", || {
            gitea.send("POST", &format!("/repos/acme/web/pulls/{number}/merge"), &how).status == 200
        });
    }
    let parent = gitea.send("GET", "/repos/acme/web/pulls/1", &Value::Null).json();
    let node = node(&gitea, 1);
    until_step(&node, "acme/web#2", "merged", parent["merge_commit_sha"].as_str().unwrap());
    assert_eq!(run(&node.node().url, &["where", "2"]).json()["title"], "Add the top");
}

#[test]
fn the_diff_of_a_rollback_that_names_nothing_is_fetched_from_the_server() {
    let Some(gitea) = with_repository() else { return };
    let path = "/repos/acme/web/contents/app";
    let mut file = gitea.post(path, &json!({"content": "YQo=", "message": "Begin"}));
    // In Base64, the lines `a b`, then `a b c`, and then `a c`.
    for (content, title) in
        [("YQpiCg==", "Cache pages (#7)"), ("YQpiCmMK", "Send mail (#8)"), ("YQpjCg==", "Roll back the speed-up")]
    {
        let edit = json!({"content": content, "message": title, "sha": file["content"]["sha"]});
        file = gitea.send("PUT", path, &edit).json();
    }
    let node = node(&gitea, 1);
    until_step(&node, "acme/web#7", "reverted", file["commit"]["sha"].as_str().unwrap());
    let other = run(&node.node().url, &["where", "acme/web#8"]);
    assert!(other.code == 0 && !other.answers.contains("reverted"), "{other:?}");
}
