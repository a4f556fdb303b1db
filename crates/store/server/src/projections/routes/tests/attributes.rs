//! Attributes, `since` and removed refs, as clients see them.

use super::events::{Events, changes};
use super::*;

/// Posts a transition of `spec` with further fields, which may replace the usual ones.
async fn send(node: &Node, id: &str, fields: Value) -> Answer {
    let mut body = json!({"artifact_id": "spec", "transition_id": id, "produced_refs": []});
    body.as_object_mut().unwrap().extend(serde_json::from_value::<serde_json::Map<_, _>>(fields).unwrap());
    node.post(&body).await
}

async fn accept(node: &Node, id: &str, fields: Value) {
    let answer = send(node, id, fields).await;
    assert_eq!(answer.status, 201, "{}", answer.json());
}

async fn send_text(node: &Node, attributes: &str) -> Answer {
    let body = format!(
        r#"{{"artifact_id":"spec","transition_id":"t","status":"s","produced_refs":[],"attributes":{attributes}}}"#
    );
    node.send(post_text(body)).await
}

async fn read(node: &Node, path: &str) -> Value {
    node.send(get(path)).await.json()
}

fn many(names: std::ops::Range<usize>, value: &Value) -> Value {
    names.map(|number| (format!("n{number}"), value.clone())).collect()
}

#[tokio::test(start_paused = true)]
async fn every_read_has_the_merged_attributes_and_a_history_has_the_posted_ones() {
    let node = Node::for_paused_clock();
    accept(
        &node,
        "t-1",
        json!({"status": "draft", "attributes": {"owner": "ann", "labels": ["a", "b"], "blocked": true}}),
    )
    .await;
    let mut feed = Events::open(&node, changes()).await;
    feed.heartbeat().await;
    let second = json!({"labels": [], "blocked": null, "note": "", "priority": 0});
    accept(&node, "t-2", json!({"attributes": second})).await;
    accept(
        &node,
        "late",
        json!({"attributes": {"blocked": true, "owner": "bob"}, "occurred_at": "2001-01-01T00:00:00Z"}),
    )
    .await;

    let merged = json!({"owner": "ann", "labels": [], "note": "", "priority": 0});
    assert_eq!(read(&node, "/projections/spec").await["attributes"], merged);
    assert_eq!(read(&node, "/projections").await["items"][0]["attributes"], merged);
    assert!(feed.next().await.unwrap().contains(&format!("\"attributes\":{merged}")));
    assert_eq!(read(&node, "/projections/spec/transitions").await["items"][0]["attributes"], second);
    let explained = read(&node, "/projections/spec/explanation").await;
    assert_eq!(explained["attributes"], merged);
    assert_eq!(["owner", "blocked"].map(|name| &explained["attributes_by"][name]["transition_id"]), ["t-1", "t-2"]);

    node.send(Call::new(Method::DELETE, "/projections/spec")).await;
    accept(&node, "t-3", json!({"status": "back", "attributes": {}})).await;
    assert_eq!(read(&node, "/projections/spec").await.get("attributes"), None);
}

#[tokio::test(start_paused = true)]
async fn a_retry_may_write_its_names_and_numbers_differently_but_not_change_them() {
    let node = Node::for_paused_clock();
    assert_eq!(send_text(&node, r#"{"a": 2.0, "b": 0.30000000000000004, "c": 1e30}"#).await.status, 201);
    assert_eq!(send_text(&node, r#"{"c": 10E29, "b": 30000000000000004e-17, "a": 2}"#).await.status, 200);
    assert_eq!(send_text(&node, r#"{"a": "2", "b": 0.30000000000000004, "c": 1e30}"#).await.status, 409);
    assert_eq!(send_text(&node, "{}").await.status, 409);
    assert_eq!(read(&node, "/projections/spec").await["attributes"], json!({"a": 2, "b": 0.1 + 0.2, "c": 1e30}));
}

#[tokio::test(start_paused = true)]
async fn a_bad_attribute_is_refused_with_its_name_and_the_rule() {
    let node = Node::for_paused_clock();
    let long_name = "n".repeat(65);
    for (attributes, field, rule) in [
        (r#"{"a": {"b": 1}}"#, "attributes.a", "several names"),
        (r#"{"a": ["b", 1]}"#, "attributes.a", "only strings"),
        (r#"{"a": 9007199254740993}"#, "attributes.a", "as a string"),
        (r#"{"a": 123456789012345678901234567890}"#, "attributes.a", "as a string"),
        (r#"{"a": 1e999}"#, "attributes.a", "as a string"),
        (r#"{"a": 1, "\u0061": 1}"#, "attributes.a", "twice"),
        (r#"{"a=b": 1}"#, "attributes.a=b", "`=`"),
        (r#"{"a\n": 1}"#, "attributes.a\n", "control"),
        (r#"{"": 1}"#, "attributes.", "1 to 64 bytes"),
        (&json!({&long_name: 1}).to_string(), &format!("attributes.{long_name}"), "1 to 64 bytes"),
        (&json!({"a": "\"".repeat(2_048)}).to_string(), "attributes.a", "4096 bytes"),
        (&many(0..65, &Value::Null).to_string(), "attributes", "64 names"),
        (&many(0..5, &json!("v".repeat(4_000))).to_string(), "attributes", "16384 bytes"),
        ("[]", "attributes", "an object"),
    ] {
        let answer = send_text(&node, attributes).await;
        assert_eq!((answer.status.as_u16(), &*answer.text("field")), (422, field), "{}", answer.json());
        assert!(answer.text("detail").contains(rule), "{}", answer.json());
    }
    assert_eq!(send_text(&node, &json!({&long_name[1..]: "\"".repeat(2_047)}).to_string()).await.status, 201);
}

#[tokio::test(start_paused = true)]
async fn an_artifact_refuses_only_a_post_that_takes_it_further_over_a_limit() {
    let node = Node::for_paused_clock();
    let refusal =
        async |attributes: Value| send(&node, "refused", json!({"attributes": attributes})).await.text("detail");
    accept(&node, "full", json!({"status": "s", "attributes": many(0..64, &json!(1))})).await;
    assert!(refusal(json!({"more": 1})).await.contains("65 names with values"));
    accept(&node, "swap", json!({"attributes": {"n0": null, "n64": 1}})).await;
    accept(&node, "loses", json!({"attributes": {"n0": 1}, "occurred_at": "2001-01-01T00:00:00Z"})).await;
    accept(&node, "copy", json!({"attributes": many(65..128, &json!(1)), "exceed_limits": true})).await;
    accept(&node, "change", json!({"attributes": many(1..4, &json!("v".repeat(4_000)))})).await;
    assert!(refusal(json!({"n4": "v".repeat(4_000)})).await.contains("16384"));
    for first in [128, 192] {
        accept(&node, &first.to_string(), json!({"attributes": many(first..first + 64, &Value::Null)})).await;
    }
    assert!(refusal(json!({"unknown": null})).await.contains("257 names"));
    accept(&node, "remove", json!({"attributes": {"n1": null}})).await;
}

#[tokio::test(start_paused = true)]
async fn lists_and_counts_are_filtered_by_attributes() {
    let node = Node::for_paused_clock();
    for (id, attributes) in [
        ("a", json!({"owner": "ann", "labels": ["x", "c++ & a=b,c"], "priority": 2})),
        ("b", json!({"owner": "Ann Größe", "labels": ["x"], "priority": "2"})),
        ("c", json!({"owner": null, "done": false})),
    ] {
        accept(&node, id, json!({"artifact_id": id, "status": "s", "attributes": attributes})).await;
    }
    for (query, expected) in [
        ("attribute=owner=ann", "a"),
        ("attribute=Owner=ann", ""),
        ("attribute=owner=null", ""),
        ("attribute=done=false", "c"),
        ("attribute=priority%3D2", "ab"),
        ("attribute=labels=x&attribute=labels=c%2B%2B+%26+a=b,c", "a"),
        ("text=GR%C3%96+x", "b"),
        ("text=owner", ""),
    ] {
        for order in ["id", "since"] {
            let page = read(&node, &format!("/projections?order={order}&{query}")).await;
            let ids = page["items"].as_array().unwrap().iter().map(|item| item["artifact_id"].as_str().unwrap());
            assert_eq!(String::from_iter(ids), expected, "{query}");
        }
        let groups = read(&node, &format!("/status-groups?{query}")).await;
        assert_eq!(groups["items"][0]["count"].as_u64().unwrap_or_default(), expected.len() as u64, "{query}");
    }
    assert!(node.send(get("/projections?attribute=owner")).await.text("detail").contains("NAME=VALUE"));
}

#[tokio::test(start_paused = true)]
async fn since_keeps_the_age_of_a_status_without_deciding_the_winner() {
    let node = Node::for_paused_clock();
    let year = async || read(&node, "/projections/spec").await["since"].as_str().unwrap()[..4].to_owned();
    let time = |year: u32| format!("{year}-01-01T00:00:00Z");
    accept(&node, "other", json!({"artifact_id": "a", "status": "s", "occurred_at": time(2002)})).await;
    accept(&node, "t-1", json!({"status": "rejected", "occurred_at": time(2003)})).await;
    accept(&node, "t-2", json!({"status": "s", "occurred_at": time(2004), "since": time(2001)})).await;
    assert_eq!(year().await, "2001");
    assert_eq!(read(&node, "/projections?order=since").await["items"][0]["artifact_id"], "spec");
    assert_eq!(send(&node, "t-2", json!({"status": "s", "since": time(2000)})).await.status, 409);
    accept(&node, "t-3", json!({"status": "s", "occurred_at": time(2005), "since": time(2400)})).await;
    assert_eq!(year().await, "2005");
    assert_eq!(send(&node, "t-4", json!({"title": "t", "since": time(2001)})).await.text("field"), "since");
}

#[tokio::test(start_paused = true)]
async fn a_removed_ref_stays_among_the_refs_until_a_later_transition_restores_it() {
    let node = Node::for_paused_clock();
    let named = json!([{"target_repo": pending("k")["target_repo"], "idempotency_key": "k"}]);
    accept(&node, "t-1", json!({"status": "s", "produced_refs": [pending("k")]})).await;
    accept(&node, "t-2", json!({"removed_refs": named})).await;
    accept(&node, "late", json!({"restored_refs": named, "occurred_at": "2001-01-01T00:00:00Z"})).await;
    let removed = read(&node, "/projections/spec").await;
    assert_eq!((&removed["removed_refs"], &removed["produced_refs"][0]), (&named, &pending("k")));
    assert_eq!(
        send(&node, "both", json!({"removed_refs": named, "restored_refs": named})).await.text("field"),
        "restored_refs[0]"
    );
    accept(&node, "t-3", json!({"restored_refs": named})).await;
    assert_eq!(read(&node, "/projections/spec").await.get("removed_refs"), None);
}

#[tokio::test(start_paused = true)]
async fn the_event_of_a_huge_artifact_has_its_attributes() {
    let node = Node::for_paused_clock();
    for first in (0..20).step_by(4) {
        let attributes = many(first..first + 4, &json!("v".repeat(4_000)));
        accept(&node, &first.to_string(), json!({"status": "s", "attributes": attributes, "exceed_limits": true}))
            .await;
    }
    let call = changes().header("last-event-id", "0000000000000007-0000000000000009-0");
    let mut feed = Events::open(&node, call).await;
    feed.heartbeat().await;
    let event = feed.next().await.unwrap();
    assert!(event.contains("spec") && event.contains("attributes"));
}
