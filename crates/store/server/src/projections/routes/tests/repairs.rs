//! Undo, redo, erasure and the past, as clients see them. Several cases come from the bug reports of other stores, which they name.

use super::*;

pub(super) fn repair(verb: &str, body: &Value) -> Call {
    let call = Call::new(Method::POST, &format!("/writes/{verb}")).header("content-type", "application/json");
    call.body(body.to_string()).token(if verb == "erase" { ADMIN } else { ALL })
}

pub(super) async fn step(node: &Node, verb: &str, body: Value) -> Value {
    let answer = node.send(repair(verb, &body)).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.json()
}

/// Posts a transition of `spec`, and returns the time of its acceptance.
pub(super) async fn write(node: &Node, token: &str, id: &str, mut fields: Value) -> String {
    let names = json!({"artifact_id": "spec", "transition_id": id, "produced_refs": []});
    fields.as_object_mut().unwrap().extend(names.as_object().unwrap().clone());
    let answer = node.send(post(&fields).token(token)).await;
    assert_eq!(answer.status, 201, "{answer:?}");
    answer.text("updated_at").replace("+00:00", "Z")
}

pub(super) async fn read(node: &Node, path: &str) -> Value {
    node.send(get(path)).await.json()
}

fn by_job() -> Value {
    json!({"selection": {"author": "job"}})
}

/// Dolt could not revert a commit once later ones had touched the same rows (dolthub/dolt#6260).
#[tokio::test]
async fn an_undo_keeps_the_earlier_and_later_writes_of_others_and_a_redo_brings_it_back() {
    let node = Node::new();
    write(&node, ALL, "t-1", json!({"status": "review", "attributes": {"owner": "ann", "size": 1}})).await;
    let good = read(&node, "/projections/spec").await;
    write(&node, JOB, "t-2", json!({"status": "done", "title": "Bad", "attributes": {"owner": null, "size": 2}})).await;
    write(&node, ALL, "t-3", json!({"attributes": {"size": 3}})).await;
    let bad = read(&node, "/projections/spec").await;

    let dry_run = step(&node, "undo", json!({"selection": {"author": "job"}, "dry_run": true})).await;
    let changes = json!([
        {"field": "status", "before": "done", "after": "review"},
        {"field": "since", "before": bad["since"], "after": good["since"]},
        {"field": "title", "before": "Bad"},
        {"field": "attribute:owner", "after": "ann"},
    ]);
    assert_eq!(dry_run["examples"], json!([{"artifact_id": "spec", "changes": changes}]));
    assert_eq!(read(&node, "/projections/spec").await, bad);

    let done = step(&node, "undo", by_job()).await;
    assert_eq!([&done["changed"], &done["current"], &done["next"]], [&json!(1), &json!(true), &Value::Null]);
    let undone = read(&node, "/projections/spec").await;
    assert_eq!([&undone["status"], &undone["since"]], [&good["status"], &good["since"]]);
    assert_eq!((&undone["attributes"], undone.get("title")), (&json!({"owner": "ann", "size": 3}), None));
    assert!(undone["committed_version"].as_str() > bad["committed_version"].as_str());
    assert_eq!(read(&node, "/projections/spec/transitions").await["items"].as_array().unwrap().len(), 2);
    let history = read(&node, "/projections/spec/transitions?undone=true").await;
    assert_eq!(history["items"][1]["undone"]["author"], history["items"][0]["author"]);
    assert_eq!(history["items"][0]["status"], "review");

    step(&node, "redo", by_job()).await;
    assert_eq!(read(&node, "/projections/spec").await["attributes"], bad["attributes"]);
    assert!(read(&node, "/projections/spec/transitions").await["items"][1]["redone"]["at"].is_string());
}

#[tokio::test]
async fn an_artifact_without_a_remaining_status_looks_deleted_and_a_retry_says_why() {
    let node = Node::new();
    write(&node, JOB, "t-1", json!({"status": "done"})).await;
    step(&node, "undo", by_job()).await;
    for path in ["/projections/spec", "/projections/spec/cursor", "/projections/spec/transitions"] {
        let answer = node.send(get(path)).await;
        answer.problem("not-projected");
        assert!(answer.json()["retired_version"].is_string(), "{answer:?}");
    }
    assert_eq!(read(&node, "/projections").await["items"], json!([]));
    assert_eq!(read(&node, "/projections/spec/transitions?undone=true").await["items"][0]["status"], "done");
    let retry = node.post(&transition_of("spec", "t-1", "done")).await;
    assert_eq!(
        (retry.status.as_u16(), &retry.json()["undone"], &retry.json()["superseded"]),
        (200, &json!(true), &json!(true))
    );
}

/// Without arguments, a revert must not guess (dolthub/doltlite#366).
#[tokio::test]
async fn a_request_that_would_select_everything_or_is_malformed_names_its_field() {
    let node = Node::new();
    write(&node, JOB, "t-1", json!({"status": "done", "title": "Kept"})).await;
    let spec = json!({"artifact_id": "spec"});
    for (verb, body, field) in [
        ("undo", json!({}), "selection"),
        ("undo", json!({"selection": {"deletions": false, "author": null}}), "selection"),
        ("redo", json!({"selection": {"prefix": ""}}), "selection.prefix"),
        ("undo", json!({"selection": {"author": "", "prefix": "s"}}), "selection.author"),
        ("undo", json!({"selection": {"autor": "job", "prefix": "s"}}), "selection.autor"),
        ("undo", json!({"selection": {"since": "yesterday"}}), "selection.since"),
        (
            "undo",
            json!({"selection": {"since": "2026-02-01T00:00:00Z", "until": "2026-01-01T00:00:00Z"}}),
            "selection.until",
        ),
        ("undo", json!({"selection": spec, "dryrun": true}), "dryrun"),
        ("undo", json!({"selection": spec, "after": "s00"}), "after"),
        ("erase", json!({"fields": ["title"]}), "selection"),
        ("erase", json!({"selection": spec}), "fields"),
        ("erase", json!({"selection": spec, "fields": ["title", "status"]}), "fields[1]"),
        ("erase", json!({"containing": ""}), "containing"),
        ("erase", json!({"containing": "\u{200b} "}), "containing"),
    ] {
        assert_eq!(node.send(repair(verb, &body)).await.problem("invalid-field").unwrap(), field, "{body}");
    }
    assert_eq!(read(&node, "/projections/spec").await["title"], "Kept");
}

#[tokio::test]
async fn each_repair_needs_its_scope_and_stays_within_its_tenant() {
    let node = Node::new();
    write(&node, JOB, "t-1", json!({"status": "done", "title": "Kept"})).await;
    node.send(repair("undo", &by_job()).token(READ)).await.problem("forbidden");
    node.send(repair("erase", &json!({"containing": "Kept"})).token(ALL)).await.problem("forbidden");
    assert_eq!(node.send(repair("undo", &by_job()).token(OTHER)).await.json()["changed"], 0);
    let dry_run = json!({"selection": {"author": "job"}, "dry_run": true});
    let of_a_writer = node.send(repair("undo", &dry_run).token(WRITE)).await.json();
    assert_eq!((&of_a_writer["changed"], of_a_writer.get("examples")), (&json!(1), None));
    assert_eq!(read(&node, "/projections/spec").await["title"], "Kept");
}

#[tokio::test]
async fn a_large_undo_takes_steps_that_only_its_own_node_continues() {
    let node = Node::new();
    let lines = (0..1_500).map(|at| transition_of(&format!("a-{at}"), &format!("t-{at}"), "bad").to_string() + "\n");
    let batch =
        Call::new(Method::POST, "/projections/transitions/batch").header("content-type", "application/x-ndjson");
    assert_eq!(node.send(batch.token(JOB).body(String::from_iter(lines))).await.status, 200);
    let mut request = by_job();
    let mut changed = Vec::new();
    loop {
        let done = step(&node, "undo", request.clone()).await;
        changed.push(done["changed"].as_u64().unwrap());
        assert_eq!(done["unchanged"], 0, "no write is counted twice");
        request["after"] = done["next"].clone();
        if request["after"].is_null() {
            break;
        }
        Node::new().send(repair("undo", &request)).await.problem("position-gone");
    }
    // The undone writes move to the end of the log, where the last steps pass them.
    assert_eq!(changed, [1_000, 500, 0, 0]);
    assert_eq!(read(&node, "/status-groups").await["items"], json!([]));
}

/// XTDB evicted equal values outside the selection (xtdb/xtdb#375), and a value that was put again (xtdb/xtdb#1337).
#[tokio::test]
async fn an_erasure_changes_only_the_selected_transitions() {
    let node = Node::new();
    write(&node, ALL, "t-1", json!({"status": "new", "title": "Same", "attributes": {"note": "Same"}})).await;
    write(&node, JOB, "t-2", json!({"status": "done", "title": "Same", "url": "https://docs.example/a"})).await;
    step(&node, "erase", json!({"selection": {"author": "job"}, "fields": ["title"]})).await;
    let shown = read(&node, "/projections/spec").await;
    assert_eq!([&shown["status"], &shown["title"], &shown["url"]], ["done", "Same", "https://docs.example/a"]);

    step(&node, "erase", json!({"fields": ["title"], "containing": "am"})).await;
    assert_eq!(read(&node, "/projections/spec").await.get("title"), None);
    write(&node, ALL, "t-3", json!({"title": "Same"})).await;
    let shown = read(&node, "/projections/spec").await;
    assert_eq!([&shown["title"], &shown["attributes"]["note"]], ["Same", "Same"]);
}

/// In XTDB, an evicted value stayed in reads of the past (xtdb/xtdb#180) and in a cache (xtdb/xtdb#987), and it broke the log (xtdb/xtdb#464).
#[tokio::test]
async fn no_read_has_an_erased_value_even_if_it_was_all_that_its_transition_had() {
    let node = Node::new();
    write(&node, ALL, "t-1", json!({"status": "new"})).await;
    let time = write(&node, JOB, "t-2", json!({"title": "a hunter2", "attributes": {"keys": ["x", "hunter2"]}})).await;
    let (one, list) = (format!("/projections/spec?as_of={time}"), format!("/projections?as_of={time}"));
    let paths =
        ["/projections", "/projections/spec/transitions", "/projections/spec/explanation", "/writes", &one, &list];
    for path in paths {
        assert!(read(&node, path).await.to_string().contains("hunter2"), "{path}");
    }
    let dry_run = step(&node, "erase", json!({"containing": "hunter2", "dry_run": true})).await;
    assert!(!dry_run.to_string().contains("hunter2"));
    assert_eq!(step(&node, "erase", json!({"containing": "hunter2"})).await["changed"], 1);
    for path in paths {
        let answer = node.send(get(path)).await;
        assert!(answer.status == 200 && !answer.json().to_string().contains("hunter2"), "{answer:?}");
    }
    let erased = &read(&node, "/writes").await["items"][1]["erased"];
    assert_eq!([&erased["title"]["author"], &erased["attribute:keys"]["author"]], ["root", "root"]);
}

#[tokio::test]
async fn an_erasure_names_each_place_in_which_its_text_stays_without_repeating_it() {
    let link = |repository: &str, key: &str, url: &str| {
        json!([
            {"kind": "pending", "target_repo": repository, "idempotency_key": key},
            {"kind": "resolved", "target_repo": repository, "idempotency_key": key, "number": 1, "url": url,
                "created_at": "2026-01-01T00:00:00Z"},
        ])
    };
    for (fields, reason) in [
        (json!({"status": "failed: hunter2"}), "text_in_status"),
        (json!({"status": "HUNTER2"}), "text_in_status"),
        (json!({"transition_id": "login-hunter2"}), "text_in_transition_id"),
        (json!({"attributes": {"hunter2": "hunter2"}}), "text_in_attribute_name"),
        (json!({"attributes": {"hunter2": null}}), "text_in_attribute_name"),
        (json!({"produced_refs": link("acme/hunter2", "k", "https://example.com")}), "text_in_ref"),
        (json!({"produced_refs": link("acme/web", "hunter2", "https://example.com")}), "text_in_ref"),
        (json!({"produced_refs": link("acme/web", "k", "https://example.com/hunter%32")}), "text_in_ref"),
        (json!({"removed_refs": [{"target_repo": "acme/web", "idempotency_key": "hunter2"}]}), "text_in_ref"),
        (json!({"attributes": {"note": "Hunter2"}}), "similar_value"),
    ] {
        let node = Node::new();
        let mut body = json!({"artifact_id": "spec", "transition_id": "t-1", "status": "new", "title": "hunter2", "produced_refs": []});
        body.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        assert_eq!(node.send(post(&body)).await.status, 201, "{fields}");
        for (dry_run, changed) in [(true, 1), (false, 1), (false, 0)] {
            let done = step(&node, "erase", json!({"containing": "hunter2", "dry_run": dry_run})).await;
            let left = Vec::from_iter(done["remainders"].as_array().unwrap().iter().map(|left| left["reason"].clone()));
            assert_eq!((&done["changed"], left), (&json!(changed), vec![json!(reason)]), "{fields}");
            assert!(!done.to_string().contains("hunter2"), "{done}");
        }
        let erased = &read(&node, "/writes").await["items"][0]["erased"];
        assert_eq!(Vec::from_iter(erased.as_object().unwrap().keys()), ["title"], "{fields}");
    }
}

#[tokio::test]
async fn the_advice_for_a_status_leads_to_its_purge() {
    let node = Node::new();
    let advice = async |text: &str| {
        let done = step(&node, "erase", json!({"containing": text})).await;
        done["remainders"][0]["detail"].as_str().unwrap().to_owned()
    };
    write(&node, ALL, "t-1", json!({"status": "early"})).await;
    assert!(advice("early").await.contains("delete the artifact"));
    assert!(node.send(Call::new(Method::DELETE, "/projections/spec").token(ALL)).await.status.is_success());
    assert!(advice("early").await.contains("wait for its purge"));
    let late = json!({"artifact_id": "spec", "transition_id": "t-2", "status": "late", "produced_refs": [], "occurred_at": "2020-01-01T00:00:00Z"});
    assert!(node.send(post(&late)).await.status.is_success());
    assert!(advice("late").await.contains("undo this transition"));
    step(&node, "undo", json!({"selection": {"transition_id": "t-2"}})).await;
    assert!(advice("late").await.contains("wait for its purge"));
}

#[tokio::test]
async fn an_erasure_names_ids_authors_and_erased_names_even_if_it_changes_nothing() {
    let node = Node::new();
    write(&node, JOB, "t-1", json!({"status": "new", "attributes": {"phone": "555"}})).await;
    step(&node, "erase", json!({"selection": {"author": "job"}, "fields": ["attribute:phone"]})).await;
    for (text, reason) in [
        ("spec", "text_in_artifact_id"),
        ("job", "text_in_author"),
        ("root", "text_in_author"),
        ("phone", "text_in_attribute_name"),
    ] {
        let done = step(&node, "erase", json!({"containing": text})).await;
        assert_eq!((&done["changed"], &done["remainders"][0]["reason"]), (&json!(0), &json!(reason)), "{text}");
    }
    assert_eq!(step(&node, "erase", json!({"containing": "555"})).await["remainders"], Value::Null);
}

#[tokio::test]
async fn reads_of_the_past_keep_their_filters_and_see_past_several_deletions() {
    let node = Node::new();
    let first = write(&node, ALL, "t-1", json!({"status": "draft", "attributes": {"owner": "ann"}})).await;
    write(&node, ALL, "t-2", json!({"status": "done", "attributes": {"owner": "bob"}})).await;
    let then = node.send(get(&format!("/projections/spec?as_of={first}"))).await;
    assert_eq!((then.text("status").as_str(), then.header("etag")), ("draft", ""));
    for (filter, count) in
        [("attribute=owner%3Dann", 1), ("attribute=owner%3Dbob", 0), ("status=draft&order=-since", 1)]
    {
        let page = read(&node, &format!("/projections?as_of={first}&{filter}")).await;
        assert_eq!(page["items"].as_array().unwrap().len(), count, "{filter}");
    }
    assert_eq!(read(&node, &format!("/status-groups?as_of={first}")).await["items"][0]["group"], "draft");
    node.send(get("/projections/spec?as_of=2001-01-01T00:00:00Z")).await.problem("not-projected");
    assert_eq!(node.send(get("/projections?as_of=March")).await.problem("bad-request").unwrap(), "as_of");

    for id in ["t-3", "t-4"] {
        node.send(Call::new(Method::DELETE, "/projections/spec")).await;
        write(&node, ALL, id, json!({"status": "back"})).await;
    }
    assert_eq!(read(&node, &format!("/projections/spec?as_of={first}")).await["status"], "draft");
    for path in ["/projections", "/status-groups"] {
        let page = read(&node, &format!("{path}?as_of={first}")).await;
        assert_eq!((page["items"].as_array().unwrap().len(), &page["unknown"]), (1, &Value::Null));
    }
}

fn undelete(path: &str, body: &Value) -> Call {
    Call::new(Method::POST, path).header("content-type", "application/json").body(body.to_string()).token(ALL)
}

#[tokio::test]
async fn an_undelete_says_what_it_has_done_and_names_a_wrong_field() {
    let node = Node::new();
    let path = "/projections/spec/undelete";
    let outcome = async |body: Value| node.send(undelete(path, &body)).await.json()["outcome"].clone();
    node.send(undelete(path, &json!({}))).await.problem("not-projected");
    write(&node, ALL, "t-1", json!({"status": "done"})).await;
    assert_eq!(outcome(json!({})).await, "not_retired");
    assert_eq!(node.send(Call::new(Method::DELETE, "/projections/spec").token(JOB)).await.status, 204);
    for (body, field) in
        [(json!({"since": "May"}), "since"), (json!({"author": ""}), "author"), (json!({"autor": "job"}), "autor")]
    {
        assert_eq!(node.send(undelete(path, &body)).await.json()["field"], field);
    }
    assert_eq!(outcome(json!({"author": "ann"})).await, "not_selected");
    assert_eq!(outcome(json!({"since": "2200-01-01T00:00:00Z"})).await, "not_selected");
    assert_eq!(outcome(json!({"dry_run": true})).await, "restored");
    node.send(get("/projections/spec")).await.problem("not-projected");
    let restored = node.send(undelete(path, &json!({"author": "job"}))).await.json();
    assert_eq!(
        [&restored["outcome"], &restored["status"], &restored["retirement"]["author"]],
        ["restored", "done", "job"]
    );
    assert_eq!(read(&node, "/projections/spec").await["transition_id"], "t-1");
}
