//! The reads that the console needs and that other programs get too: folders, searches, conflicts, activity and nodes.

use plimsoll_tests::cli::{run, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, OTHER_TOKEN, READ_TOKEN, Start};
use plimsoll_tests::trace::{pending, resolved, transition};
use plimsoll_tests::trunk::{Trunk, send};
use serde_json::{Value, json};

fn node() -> (Node, tempfile::TempDir) {
    let data = tempfile::tempdir().unwrap();
    (Start::on(data.path()).start().unwrap(), data)
}

/// Writes a directive, and reports the state of its pull request.
fn direct(node: &Node, id: &str, goal: &str, pull_request: Option<(u64, &str)>) {
    let path = format!("/directives/{}", id.replace('/', "%2F"));
    let url = pull_request.map(|(number, _)| format!("https://github.com/acme/web/pull/{number}"));
    let body = json!({"goal": goal, "pr_url": url}).to_string();
    let condition = if node.get(&path).status == 200 { "if-match" } else { "if-none-match" };
    let answer = node.send("PUT", &path, &[("content-type", "application/json"), (condition, "*")], body.as_bytes());
    assert!(answer.status < 300, "{}", answer.text);
    if let Some((_, state)) = pull_request {
        assert_eq!(send(node, "PUT", "/pull-requests/state", &json!({"pr_url": url, "pr_state": state})).status, 200);
    }
}

/// Some fields of each item of a list.
fn fields(list: &Value, names: &[&str]) -> Vec<String> {
    let line = |item: &Value| names.iter().map(|name| item[name].as_str().unwrap_or("-")).collect::<Vec<_>>().join(" ");
    list.as_array().unwrap().iter().map(line).collect()
}

fn get_as(node: &Node, token: &str, path: &str) -> Value {
    node.send("GET", path, &[("authorization", &format!("Bearer {token}"))], &[]).json()
}

#[test]
fn a_folder_has_each_entry_once_with_any_size_of_page() {
    let (node, _data) = node();
    for id in ["a", "a-b", "a/", "a/x", "a/y/1", "a/y/2", "a0", "b//c", "gone/x", "é/x"] {
        direct(&node, id, "Do it.", (id == "a").then_some((1, "open")));
    }
    assert_eq!(node.send("DELETE", "/directives/gone%2Fx", &[], &[]).status, 204);
    for (folder, expected) in
        [("", "a a-b a/ a0 b/ é/"), ("a/", "a/ a/x a/y/"), ("b/", "b//"), ("b//", "b//c"), ("gone/", "")]
    {
        for limit in [1, 2, 100] {
            let (mut names, mut page) = (Vec::new(), String::new());
            loop {
                let found = node.get(&format!("/directive-tree?folder={folder}&limit={limit}{page}")).json();
                names.extend(found["folders"].as_array().unwrap().iter().map(|path| path.as_str().unwrap().to_owned()));
                names.extend(fields(&found["directives"], &["id"]));
                let Some(next) = found["next"].as_str() else { break };
                page = format!("&page={next}");
            }
            names.sort();
            assert_eq!(names.join(" "), expected, "{folder} by {limit}");
        }
    }
    assert_eq!(node.get("/directive-tree").json()["directives"][0]["revisions"], 1);
    assert_eq!(node.get("/directive-tree?folder=a").json()["field"], "folder");
}

#[test]
fn a_text_is_compared_with_the_last_merged_one_before_it() {
    let (node, _data) = node();
    for (number, state) in (1..).zip(["closed", "merged", "closed", "merged", "open"]) {
        direct(&node, "login", &format!("Try {number}."), Some((number, state)));
    }
    let from = |to| node.get(&format!("/directives/login/compare/previous-merged...{to}")).json()["from"].clone();
    let found = ["1", "2", "3", "4", "5", "6", "current"].map(from);
    assert_eq!(json!(found), json!([null, null, "2", "2", "4", null, "4"]));
}

#[test]
fn packages_are_searched_page_by_page_and_a_producer_goes_with_its_last_one() {
    let (node, data) = node();
    let push = |name: &str, producer: &str, subject: &str| {
        let folder = tempfile::tempdir_in(data.path()).unwrap();
        let options = ["--name", name, "--producer", producer, "--subject", subject, "--provenance", "run=7"];
        let pushed =
            run(&node.url, &[&["packages", "push", text(folder.path()), "--allow-empty"], &options[..]].concat())
                .json();
        format!("/packages/{}", pushed["id"].as_str().unwrap())
    };
    let docs = push("ΟΔΟΣΗΜΑ", "ci/docs", "acme/api");
    assert_eq!(node.get("/producers").json()["items"], json!(["ci/docs"]));
    for (name, subject) in [("Web-site", "acme/api"), ("server", "acme/api"), ("manual", "acme/web")] {
        push(name, "ci/build", subject);
    }
    let first = node.get("/packages?search=WEB&limit=1").json();
    let second = node.get(&format!("/packages?search=WEB&limit=1&page={}", first["next"].as_str().unwrap())).json();
    assert_eq!([&first, &second].map(|page| fields(&page["items"], &["name"])), [["manual"], ["Web-site"]]);
    assert_eq!(second["next"], Value::Null);
    assert_eq!(fields(&node.get("/packages?search=%CE%9F%CE%A3").json()["items"], &["name"]), ["ΟΔΟΣΗΜΑ"]);
    let latest = node.get("/activity?limit=2").json();
    assert_eq!(fields(&latest["items"], &["name", "state"]), ["manual finalized", "server finalized"]);
    assert_eq!(node.get(&format!("{docs}/provenance")).json()["provenance"]["run"], "7");

    assert_eq!(node.get("/producers").json()["items"], json!(["ci/build", "ci/docs"]));
    assert_eq!(node.send("DELETE", &docs, &[], &[]).status, 204);
    assert_eq!(node.get("/producers").json()["items"], json!(["ci/build"]));
}

#[test]
fn the_activity_has_the_latest_change_of_each_thing_of_its_tenant() {
    let (node, _data) = node();
    for (artifact, status) in [("a", "draft"), ("gone", "draft"), ("b", "draft")] {
        node.post(&transition(artifact, &format!("{artifact}-{status}"), status, &[]));
    }
    direct(&node, "login", "Log in.", None);
    direct(&node, "login", "Log in now.", Some((7, "merged")));
    node.post(&transition("a", "again", "approved", &[]));
    assert_eq!(node.send("DELETE", "/projections/gone", &[], &[]).status / 100, 2);
    let activity = |query: &str| fields(&node.get(&format!("/activity{query}")).json()["items"], &["name", "state"]);
    let all = ["gone retired", "a approved", "https://github.com/acme/web/pull/7 merged", "login frozen", "b draft"];
    assert_eq!(activity(""), all);
    for limit in 1..=3 {
        assert_eq!(activity(&format!("?limit={limit}")), all[..limit]);
    }
    assert_eq!(fields(&node.get("/activity?limit=2").json()["items"], &["kind"]), ["retirement", "artifact"]);
    assert_eq!(node.get("/statuses").json()["items"], json!(["approved", "draft"]));
    for path in ["/activity", "/statuses", "/conflicts", "/producers"] {
        assert_eq!(get_as(&node, OTHER_TOKEN, path)["items"], json!([]), "{path}");
    }
}

/// Takes all steps of an `undo` or a `redo`.
fn repair(node: &Node, verb: &str, selection: &Value) {
    let mut after = Value::Null;
    loop {
        let step = send(node, "POST", &format!("/writes/{verb}"), &json!({"selection": selection, "after": after}));
        assert_eq!(step.status, 200, "{}", step.text);
        after = step.json()["next"].clone();
        if after.is_null() {
            return;
        }
    }
}

#[test]
fn after_an_undo_the_lists_are_those_of_the_remaining_writes() {
    let (node, _data) = node();
    let activity = || fields(&node.get("/activity?limit=3").json()["items"], &["name", "state"]);
    let statuses = || node.get("/statuses").json()["items"].clone();
    node.post(&transition("good", "good", "draft", &[]));
    node.post(&transition("job/0", "approval", "approved", &[]));
    // They are more than the index keeps.
    let lines = (0..1_100).map(|number| transition(&format!("job/{number}"), &format!("bad-{number}"), "wrong", &[]));
    let body = lines.map(|line| line.to_string()).collect::<Vec<_>>().join("\n");
    let headers = [("content-type", "application/x-ndjson")];
    assert_eq!(node.send("POST", "/projections/transitions/batch", &headers, body.as_bytes()).status, 200);
    assert_eq!(statuses(), json!(["approved", "draft", "wrong"]));

    repair(&node, "undo", &json!({"prefix": "job/"}));
    repair(&node, "redo", &json!({"transition_id": "approval"}));
    assert!(!node.get("/activity").text.contains("wrong"));
    until("the earlier activity is back", || activity() == ["job/0 approved", "good draft"]);
    until("the status is gone", || statuses() == json!(["approved", "draft"]));

    repair(&node, "redo", &json!({"artifact_id": "job/7"}));
    assert_eq!(activity(), ["job/7 wrong", "job/0 approved", "good draft"]);
    assert_eq!(statuses(), json!(["approved", "draft", "wrong"]));
}

#[test]
fn an_undone_deletion_is_no_activity_and_the_deletion_before_it_is() {
    let data = tempfile::tempdir().unwrap();
    let node = Start::on(data.path()).start().unwrap();
    let mut last_post = Value::Null;
    for (artifact, id) in [("twice", "first"), ("once", "only"), ("twice", "second")] {
        node.post(&transition(artifact, id, "draft", &[]));
        last_post = node.get(&format!("/projections/{artifact}")).json()["updated_at"].clone();
        assert_eq!(node.send("DELETE", &format!("/projections/{artifact}"), &[], &[]).status / 100, 2);
    }
    let activity = |node: &Node| fields(&node.get("/activity").json()["items"], &["name", "state"]);
    assert_eq!(activity(&node), ["twice retired", "once retired"]);
    repair(&node, "undo", &json!({"deletions": true, "artifact_id": "once"}));
    repair(&node, "undo", &json!({"deletions": true, "since": last_post}));
    assert_eq!(activity(&node), ["twice draft", "once draft"]);
    repair(&node, "undo", &json!({"transition_id": "second"}));
    assert_eq!(activity(&node), ["once draft", "twice retired"]);
    drop(node);
    assert_eq!(activity(&Start::on(data.path()).start().unwrap()), ["once draft", "twice retired"]);
}

#[test]
fn where_leaves_out_the_artifact_of_an_undone_ref() {
    let (node, _data) = node();
    node.post(&transition("spec", "first", "draft", &[pending("k")]));
    node.post(&transition("spec", "linked", "in_review", &[resolved("k", 7)]));
    let url = node.get("/projections/spec").json()["produced_refs"][0]["url"].as_str().unwrap().to_owned();
    let names_spec = || node.get(&format!("/where?of={url}")).text.contains("\"spec\"");
    assert!(names_spec());
    repair(&node, "undo", &json!({"transition_id": "linked"}));
    assert!(!names_spec());
    repair(&node, "redo", &json!({"transition_id": "linked"}));
    assert!(names_spec());
}

#[test]
fn conflicts_are_listed_also_after_a_restart_and_until_their_artifact_is_retired() {
    let mut trunk = Trunk::empty();
    trunk.serve(2, "");
    let post =
        |trunk: &Trunk, transition: Value| until("a node takes it", || trunk.node().post(&transition).status < 300);
    post(&trunk, transition("calm", "calm", "draft", &[]));
    // Each node writes while the other is down.
    for (number, down) in [(7, 1), (8, 0)] {
        trunk.kill_node(down);
        if down == 0 {
            trunk.start_node(1);
        }
        post(&trunk, transition("refs", &format!("open-{number}"), "draft", &[pending("k")]));
        post(&trunk, transition("refs", &format!("resolve-{number}"), "in_review", &[resolved("k", number)]));
        post(&trunk, transition("ids", "same", &format!("status-{number}"), &[]));
    }
    trunk.start_node(0);
    let listed = |node: &Node| fields(&node.get("/conflicts").json()["items"], &["artifact_id"]);
    until("a node lists both conflicts", || trunk.running().any(|node| listed(node) == ["ids", "refs"]));
    until("both list that of the ref", || trunk.running().all(|node| listed(node).contains(&"refs".to_owned())));
    assert_eq!(trunk.node().get("/conflicts?since=2200-01-01T00:00:00Z").json()["items"], json!([]));
    trunk.kill_node(0);
    trunk.start_node(0);
    until("it is listed again", || trunk.node().get("/conflicts").text.contains("resolved_twice"));
    let holder = trunk.running().find(|node| listed(node) == ["ids", "refs"]).unwrap();
    until("it is posted", || holder.post(&transition("ids", "other", "draft", &[])).status < 300);
    for (verb, expected) in [("undo", &[][..]), ("redo", &["ids", "refs"])] {
        for id in ["same", "resolve-8"] {
            repair(holder, verb, &json!({"transition_id": id}));
        }
        assert_eq!(listed(holder), expected);
    }
    for artifact in ["refs", "ids"] {
        until("it is retired", || {
            trunk.node().send("DELETE", &format!("/projections/{artifact}"), &[], &[]).status < 300
        });
    }
    assert_eq!(listed(trunk.node()), [""; 0]);
}

#[test]
fn every_reader_sees_the_nodes_but_their_addresses_need_a_token() {
    let mut trunk = Trunk::empty();
    trunk.serve(2, "anon_projections = 'acme'");
    let [first, second] = trunk.running().collect::<Vec<_>>()[..] else { panic!("two nodes run") };
    let nodes = get_as(first, READ_TOKEN, "/nodes");
    assert_eq!(format!("http://{}", nodes["members"][0]["http"].as_str().unwrap()), second.url);
    let anonymous = ureq::get(format!("{}/nodes", first.url)).call().unwrap().body_mut().read_to_string().unwrap();
    let anonymous: Value = serde_json::from_str(&anonymous).unwrap();
    assert_eq!(fields(&anonymous["members"], &["region", "http"]), ["default -"]);
}

#[test]
fn a_time_of_the_ledger_leads_to_its_event_and_a_single_node_records_no_region() {
    let (node, _data) = node();
    direct(&node, "login", "Log in.", Some((7, "open")));
    let at = node.get("/directives/login/revisions/1").json()["frozen_at"].as_str().unwrap().to_owned();
    let origin = |subject: &str, at: &str| node.get(&format!("/events/origin?subject_id={subject}&at={at}"));
    let encoded = at.replace('+', "%2B");
    assert_eq!(origin("login", &encoded).json(), json!({"sequence": 1, "actor": "acme", "region": null}));
    assert_eq!(origin("logout", &encoded).status, 404);
    assert_eq!(origin("login", "yesterday").json()["field"], "at");
}

#[test]
fn the_activity_has_the_times_at_which_things_happened_even_after_a_large_import() {
    let (node, _data) = node();
    let time = |year: u32| format!("{year}-01-01T00:00:00.000000000+00:00");
    let dated = |id: &str, year| {
        let mut body = transition(id, id, "final", &[]);
        body["occurred_at"] = time(year).into();
        body
    };
    node.post(&dated("recent", 2024));
    let old = Vec::from_iter((0..1_100).map(|number| dated(&format!("old-{number}"), 2001).to_string()));
    assert_eq!(node.post_batch(&old.join("\n")).status, 200);
    for (name, year) in [("staging", 2025), ("production", 2023)] {
        let body = json!({"commit": "acme/web@4f1c2e9", "deployed_at": time(year)});
        let answer = send(&node, "PUT", &format!("/environments/{name}"), &body);
        assert!(answer.status < 300, "{}", answer.text);
    }
    let expected = [("staging", 2025), ("recent", 2024), ("production", 2023)]
        .map(|(name, year)| format!("{name} {}", time(year)));
    for limit in 1..=3 {
        let latest = node.get(&format!("/activity?limit={limit}")).json();
        assert_eq!(fields(&latest["items"], &["name", "at"]), expected[..limit]);
    }
}

#[test]
fn the_root_sends_a_browser_to_the_console_and_tells_a_program_where_that_is() {
    let (node, _data) = node();
    let browser = [("accept", "text/html,application/xml;q=0.9,*/*;q=0.8"), ("authorization", "")];
    let answer = node.send("GET", "/", &browser, &[]);
    assert_eq!((answer.status, answer.header("location")), (307, "/console"));
    for answer in [node.get("/"), node.send("POST", "/", &browser, &[])] {
        assert_eq!(answer.problem(), "no-such-route");
        assert!(answer.text.contains("/console"), "{}", answer.text);
    }
}
