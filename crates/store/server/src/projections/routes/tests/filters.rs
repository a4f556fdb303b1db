//! The filters, orders and counts of lists, and the warnings about filters.

use super::*;

async fn put(node: &Node, artifact: &str, id: &str, mut body: Value) {
    body["artifact_id"] = artifact.into();
    body["transition_id"] = id.into();
    if body["produced_refs"].is_null() {
        body["produced_refs"] = json!([]);
    }
    let answer = node.post(&body).await;
    assert_eq!(answer.status, 201, "{}", answer.json());
}

async fn read(node: &Node, path: &str) -> Value {
    node.send(get(path)).await.json()
}

async fn team() -> Node {
    let node = Node::for_paused_clock();
    for (artifact, status, attributes) in [
        ("a", "Accepted", json!({"owner": "ann", "version": "3.10", "topic": "Packaging, Typing"})),
        ("b", "draft", json!({"owner": ["bob", "ann", "bob"], "version": "3.9"})),
        ("c", "Rejected", json!({"owner": "eve", "version": 4, "odd!": "x"})),
        ("d", "Withdrawn, see 4", json!({"owner": []})),
        ("e", "draft", json!({})),
    ] {
        put(&node, artifact, artifact, json!({"status": status, "attributes": attributes})).await;
    }
    node
}

/// The ids on all pages.
async fn ids(node: &Node, query: &str) -> String {
    let (mut ids, mut next) = (String::new(), String::new());
    loop {
        let page = read(node, &format!("/projections?limit=2&{query}{next}")).await;
        ids.extend(page["items"].as_array().unwrap().iter().map(|item| item["artifact_id"].as_str().unwrap()));
        let Some(start) = page["next"].as_str() else { return ids };
        next = format!("&page={start}");
    }
}

#[tokio::test(start_paused = true)]
async fn lists_and_counts_take_negations_and_alternatives() {
    let node = team().await;
    for (query, expected) in [
        ("except_attribute=owner=ann", "cde"),
        ("except_attribute=owner=ann&except_attribute=owner=eve", "de"),
        ("without_attribute=owner", "de"),
        ("any_attribute=owner=bob&any_attribute=owner=eve", "bc"),
        ("any_attribute=owner=bob&any_attribute=version=4&any_attribute=owner=eve", "c"),
        ("group=rejected&group=WITHDRAWN", "cd"),
        ("except_group=draft&except_group=accepted", "cd"),
        ("status=draft&status=Rejected", "bce"),
        ("except_status=draft&without_attribute=topic", "cd"),
        ("attribute=odd!=x", "c"),
        ("group=Withdrawn,+see+4", "d"),
        ("attribute=owner=zoe", ""),
        ("search=B", "b"),
        ("text=ann&except_group=draft", "a"),
    ] {
        assert_eq!(ids(&node, query).await, expected, "{query}");
        let groups = read(&node, &format!("/status-groups?{query}")).await;
        let counts = groups["items"].as_array().unwrap().iter().map(|item| item["count"].as_u64().unwrap());
        assert_eq!(counts.sum::<u64>(), expected.len() as u64, "{query}");
        assert_eq!(groups["warnings"], Value::Null, "{query}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_filter_that_is_not_understood_gets_a_warning() {
    let node = team().await;
    for (query, detail, suggestion) in [
        ("attribute=owner!=ann", "named \"owner!\"", json!(["except_attribute=owner=ann"])),
        ("attribute=owner+!=+ann", "named", json!(["except_attribute=owner=ann"])),
        ("attribute=owner=!ann", "the value", json!(["except_attribute=owner=ann"])),
        ("attribute=version%3E=3.9", "no comparisons", json!([])),
        ("attribute=owner=a*", "no comparisons or patterns", json!([])),
        ("attribute=Owner=bob", "named \"Owner\"", json!(["attribute=owner=bob"])),
        ("attribute=owner=Bob", "the value \"Bob\"", json!(["attribute=owner=bob"])),
        ("attribute=owner=", "the value", json!(["without_attribute=owner"])),
        ("attribute=owner=bob,eve", "the value", json!(["any_attribute=owner=bob", "any_attribute=owner=eve"])),
        ("attribute=topic=Typing", "--split", json!([])),
        ("except_attribute=onwer=ann", "named \"onwer\"", json!([])),
        ("without_attribute=OWNER", "named", json!(["without_attribute=owner"])),
        ("prefix=e&attribute=owner=ann", "with this prefix", json!([])),
        ("group=rejected,withdrawn", "one group \"rejected\"", json!(["group=rejected", "group=withdrawn"])),
        ("group=!draft", "one group", json!(["except_group=draft"])),
        ("status=draft%7CRejected", "the status", json!(["status=draft", "status=Rejected"])),
    ] {
        for route in ["/projections?", "/status-groups?", "/attribute-values?name=owner&", "/attribute-names?"] {
            let warning = &read(&node, &format!("{route}{query}")).await["warnings"][0];
            assert!(warning["detail"].as_str().is_some_and(|text| text.contains(detail)), "{route}{query}: {warning}");
            assert_eq!(warning["suggestion"], suggestion, "{route}{query}");
            let is_only_unused = ["except_attribute=onwer=ann", "prefix=e&attribute=owner=ann"].contains(&query);
            assert_eq!(warning["mistake"], !is_only_unused, "{route}{query}");
        }
    }
    let sorted = read(&node, "/projections?order=-attribute:Owner").await;
    assert_eq!(sorted["warnings"][0]["suggestion"], json!(["order=-attribute:owner"]));
}

#[tokio::test(start_paused = true)]
async fn a_list_is_sorted_by_an_attribute_across_pages() {
    let node = team().await;
    assert_eq!(ids(&node, "order=attribute:version").await, "cbade");
    assert_eq!(ids(&node, "order=-attribute:version").await, "abcde");
    assert_eq!(ids(&node, "order=-attribute:owner&except_group=rejected").await, "bade");
    assert_eq!(node.send(get("/projections?order=version")).await.text("field"), "order");
}

#[tokio::test(start_paused = true)]
async fn a_list_is_sorted_by_id_title_and_status_in_both_directions() {
    let node = team().await;
    put(&node, "e", "e-2", json!({"title": "step 9", "status": "✅ accepted"})).await;
    put(&node, "b", "b-2", json!({"title": "Step 10"})).await;
    for (order, expected) in
        [("-id", "edcba"), ("title", "ebacd"), ("-title", "beacd"), ("status", "aebcd"), ("-status", "dcbea")]
    {
        assert_eq!(ids(&node, &format!("order={order}")).await, expected, "{order}");
    }
    let next = read(&node, "/projections?limit=1&order=title").await["next"].take();
    let other_order = format!("/projections?order=-title&page={}", next.as_str().unwrap());
    assert_eq!(node.send(get(&other_order)).await.text("field"), "page");
}

#[tokio::test(start_paused = true)]
async fn lists_and_counts_select_by_the_age_of_the_status() {
    let node = Node::for_paused_clock();
    for (artifact, day) in [("a", 3), ("b", 1), ("c", 2)] {
        put(&node, artifact, artifact, json!({"status": "s", "occurred_at": format!("2026-01-0{day}T00:00:00Z")}))
            .await;
    }
    assert_eq!(ids(&node, "since_before=2026-01-02T00:00:00Z").await, "b");
    assert_eq!(ids(&node, "since_after=2026-01-02T00:00:00Z").await, "a");
    let between = "since_after=2026-01-01T00:00:00Z&since_before=2026-01-03T00:00:00Z";
    assert_eq!(read(&node, &format!("/status-groups?{between}")).await["items"][0]["count"], 1);
    assert_eq!(node.send(get("/projections?since_before=2h")).await.text("field"), "since_before");
}

#[tokio::test(start_paused = true)]
async fn the_names_of_attributes_and_the_largest_groups_are_counted() {
    let node = team().await;
    let items = json!([{"name": "owner", "count": 3}, {"name": "version", "count": 3}]);
    assert_eq!(read(&node, "/attribute-names?limit=2").await, json!({"items": items, "distinct": 4}));
    assert_eq!(read(&node, "/attribute-names?prefix=d").await, json!({"items": [], "distinct": 0}));
    let largest = read(&node, "/status-groups?limit=1").await;
    assert_eq!(largest["items"].as_array().unwrap().len(), 1);
    assert_eq!([&largest["items"][0]["count"], &largest["total"], &largest["distinct"]], [2, 5, 4]);
}

/// Each step is a fault that users of other search engines have reported, after an update of an index that was in use.
#[tokio::test(start_paused = true)]
async fn an_update_leaves_no_old_value_behind_and_takes_no_other_away() {
    let node = Node::for_paused_clock();
    put(&node, "a", "a", json!({"status": "s", "attributes": {"tags": ["bar", "Bar"]}})).await;
    put(&node, "b", "b", json!({"status": "s", "attributes": {"tags": "bar"}})).await;
    for (step, (tags, query, expected)) in [
        (json!(["bar", "Bar"]), "attribute=tags=bar", "ab"),
        (json!("bar"), "attribute=tags=bar", "ab"),
        (json!("new"), "attribute=tags=bar&attribute=tags=new", ""),
        (json!("newer"), "attribute=tags=bar", "b"),
        (json!("other"), "text=newer", ""),
        (json!(["x", "x"]), "attribute=tags=x", "a"),
        (json!(["x"]), "attribute=tags=x", "a"),
        (json!([]), "except_attribute=tags=bar", "a"),
        (json!(null), "order=attribute:tags", "ba"),
        (json!(7), "attribute=tags=7", "a"),
        (json!("7"), "order=attribute:unused", "ab"),
    ]
    .into_iter()
    .enumerate()
    {
        ids(&node, query).await;
        put(&node, "a", &format!("a-{step}"), json!({"title": "t", "attributes": {"tags": tags}})).await;
        assert_eq!(ids(&node, query).await, expected, "{query}");
    }
    let items = json!([{"value": "7", "count": 1}, {"value": "bar", "count": 1}]);
    assert_eq!(read(&node, "/attribute-values?name=tags").await["items"], items);
}

#[tokio::test(start_paused = true)]
async fn the_values_of_an_attribute_are_counted_once_for_each_artifact() {
    let node = team().await;
    let items = json!([{"value": "ann", "count": 2}, {"value": "bob", "count": 1}]);
    let expected = json!({"items": items, "distinct": 3, "without_value": 2, "complete": true});
    assert_eq!(read(&node, "/attribute-values?name=owner&limit=2").await, expected);
    let of_drafts = read(&node, "/attribute-values?name=version&group=draft").await;
    assert_eq!((&of_drafts["items"][0]["value"], &of_drafts["without_value"]), (&json!("3.9"), &json!(1)));
}

#[tokio::test(start_paused = true)]
async fn the_latest_mark_of_a_pull_request_holds_under_all_of_its_keys() {
    let node = Node::for_paused_clock();
    let name = |key: &str| json!({"target_repo": "acme/web", "idempotency_key": key});
    let link = |key: &str, number: u64| {
        let url = format!("https://forge.example/acme/web/pull/{number}");
        let pending = json!({"kind": "pending", "target_repo": "acme/web", "idempotency_key": key});
        let resolved = json!({
            "kind": "resolved", "target_repo": "acme/web", "idempotency_key": key, "number": number, "url": url,
            "created_at": "2026-01-01T00:00:00Z",
        });
        json!({"status": "draft", "produced_refs": [pending, resolved]})
    };
    let removed = async || read(&node, "/projections/spec").await["removed_refs"].take();
    put(&node, "spec", "t-1", link("own", 7)).await;
    put(&node, "spec", "t-2", json!({"removed_refs": [name("own")]})).await;
    put(&node, "spec", "t-3", link("tool", 7)).await;
    put(&node, "spec", "t-4", link("other", 8)).await;
    assert_eq!(removed().await, json!([name("own"), name("tool")]));
    put(&node, "spec", "t-5", json!({"restored_refs": [name("tool")]})).await;
    assert_eq!(removed().await, Value::Null);
}
