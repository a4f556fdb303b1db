//! A queue follows whatever happens to its branch.

use std::fmt::Write as _;

use super::*;

fn validated(trunk: &Trunk, title: &str) -> String {
    let commit = push(trunk, title);
    trunk.wait_for(&commit, "green");
    commit
}

#[test]
fn last_green_and_its_ref_follow_merges_and_force_pushes() {
    let trunk = Trunk::start(1, &format!("{FAKE}\npromote = 'refs/heads/green'"));
    let a = validated(&trunk, "A");
    trunk.git(&["switch", "--create", "topic"]);
    let topic = trunk.commit("X");
    trunk.git(&["switch", "main"]);
    trunk.git(&["merge", "--no-ff", "--no-commit", "topic"]);
    let merge = validated(&trunk, "M");
    let green = format!("/green?contains=git://example.com/acme/web/{topic}");
    assert_eq!(trunk.get(&green).json()["green"]["commit"], merge);
    assert_eq!(trunk.get(&format!("/commits/{}", topic[..7].to_uppercase())).json()["merged"], json!([topic]));
    until("the merge is promoted", || promoted(&trunk) == merge);

    trunk.git(&["reset", "--hard", &a]);
    let red = push(&trunk, "B buildrunner-fake=build-fail");
    let why = trunk.wait_for(&red, "failed");
    assert_eq!((&why["request"]["base"], &why["red"]), (&json!(a), &json!(red)));
    assert_eq!(trunk.get(&green).problem(), "not-found");
    until("the ref is back at A", || promoted(&trunk) == a);

    trunk.git(&["update-ref", "-d", "refs/heads/main"]);
    assert_eq!(trunk.post("/ingest", &json!({})).problem(), "branch-not-found");
    assert_eq!(trunk.get("").json()["source_error"], "the repository has no branch main");
    let root = validated(&trunk, "A new history");
    assert_eq!(column(&trunk.get("/commits").json()["items"], "commit"), json!([root]));
    until("the new root is promoted", || promoted(&trunk) == root);
}

#[test]
fn failures_of_the_poller_and_of_promotion_are_visible_and_pass() {
    let trunk = Trunk::start(1, "runner = 'fake'\npoll_s = 1\npromote = 'refs/heads/green'");
    until("the branch is missed", || trunk.get("").json()["source_error"] == "the repository has no branch main");
    trunk.write("web/.git/hooks/pre-receive", "#!/bin/sh\nexit 1\n");
    trunk.wait_for(&trunk.commit("A"), "green");
    until("the promotion fails", || trunk.get("").json()["promotion"]["error"].is_string());
    let b = validated(&trunk, "B");
    fs::remove_file(trunk.path("web/.git/hooks/pre-receive")).unwrap();
    until("both work again", || {
        let queue = trunk.get("").json();
        queue["source_error"].is_null()
            && queue["promotion"] == json!({"ref": "refs/heads/green", "commit": b, "error": null})
    });
}

#[test]
fn a_long_push_arrives_in_several_events_and_keeps_its_base() {
    let trunk = Trunk::start(1, FAKE);
    let base = validated(&trunk, "A");
    let mut import = format!("reset refs/heads/main\nfrom {base}\n");
    for number in 0..600 {
        let committer = "committer test <test@example.com> 1776000000 +0000";
        writeln!(import, "commit refs/heads/main\n{committer}\ndata 600\n{number:x<600}").unwrap();
    }
    trunk.git_with(&["fast-import", "--quiet"], &import);
    assert_eq!(trunk.get(&format!("/requests/{}", trunk.ingest())).json()["base"], base);
    let line: Value = trunk.git(&["rev-list", "main"]).lines().collect();
    assert_eq!(column(&trunk.get("/commits?limit=1000").json()["items"], "commit"), line);
}

#[test]
fn a_push_webhook_of_github_ingests_its_queue() {
    let mut trunk = Trunk::empty();
    let queue = trunk.queue_table("main", &format!("{FAKE}\nrepository = 'acme/web'"));
    trunk.serve(1, &format!("github_secrets = 'acme:hush'\n{queue}"));
    let commit = trunk.commit("A");
    let deliver = |branch: &str, signature: &str| {
        let body = format!(r#"{{"ref":"refs/heads/{branch}","repository":{{"full_name":"Acme/Web"}}}}"#);
        let headers =
            [("content-type", "application/json"), ("x-github-event", "push"), ("x-hub-signature-256", signature)];
        until("the delivery is accepted", || {
            trunk.node().send("POST", "/webhooks/github/acme", &headers, body.as_bytes()).status == 204
        });
        trunk.get("").json()["head"]["commit"].clone()
    };
    assert_eq!(
        deliver("topic", "sha256=1dc03d06448a2478dc601c0b5e9e2c75722e13ef71f5ea4c54c8eadd91da3cdd"),
        Value::Null
    );
    assert_eq!(deliver("main", "sha256=258639afd49618424a90673a21fb5431bb9d9105e9dd7bd8543c4d8a6df13b26"), commit);
}

#[test]
fn a_commit_of_somebody_else_on_the_promoted_ref_is_not_overwritten() {
    let trunk = Trunk::start(1, &format!("{FAKE}\npromote = 'refs/heads/green'"));
    let a = validated(&trunk, "A");
    until("A is promoted", || promoted(&trunk) == a);
    let hotfix = trunk.git(&["commit-tree", "-p", &a, "-m", "Hotfix", "HEAD^{tree}"]);
    trunk.git(&["update-ref", "refs/heads/green", &hotfix]);
    let b = validated(&trunk, "B");
    until("the refusal names the commit", || trunk.get("").json()["promotion"]["error"].to_string().contains(&hotfix));
    assert_eq!(promoted(&trunk), hotfix);

    trunk.git(&["merge", "--no-ff", "--no-commit", &hotfix]);
    let merge = validated(&trunk, "Merge the hotfix");
    assert_ne!(merge, b);
    until("the merge is promoted", || promoted(&trunk) == merge);
}

#[test]
fn a_merge_by_git_pull_does_not_move_green_back() {
    let trunk = Trunk::start(1, &format!("{FAKE}\npromote = 'refs/heads/green'"));
    let (a, b) = (validated(&trunk, "A"), validated(&trunk, "B"));
    until("B is promoted", || promoted(&trunk) == b);
    // The puller's own commit is the first parent, so B is no longer on the first-parent line.
    trunk.git(&["reset", "--hard", &a]);
    trunk.commit("Mine");
    trunk.git(&["merge", "--no-ff", "--no-commit", &b]);
    let why = trunk.wait_for(&push(&trunk, "Merge branch 'main' buildrunner-fake=build-fail"), "failed");
    assert_eq!((&why["request"]["base"], &trunk.get("").json()["last_green"]["commit"]), (&json!(b), &json!(b)));
    assert_eq!(promoted(&trunk), b);
}

#[test]
fn a_message_of_megabytes_is_cut_and_the_commits_around_it_are_whole() {
    let trunk = Trunk::start(1, FAKE);
    trunk.commit("A");
    trunk.git_with(&["commit", "--allow-empty", "--file", "-"], &format!("B\n\n{}", "ä\n".repeat(1 << 20)));
    validated(&trunk, "C");
    assert_eq!(column(&trunk.get("/commits").json()["items"], "title"), json!(["C", "B", "A"]));
}
