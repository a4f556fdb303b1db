//! Times and callbacks that different regions accept while they are cut off.

use plimsoll_tests::trace::{pending, resolved, transition};
use serde_json::json;

use super::cluster;
use crate::order::{callback, on_day};

#[test]
fn after_a_partition_all_regions_have_the_status_that_happened_last_and_every_callback() {
    let Some(cluster) = cluster("times and callbacks in a partition", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    let opening = |refs| {
        let mut opening = transition("spec", "draft", "draft", &[]);
        (opening["produced_refs"], opening["occurred_at"]) = (refs, on_day(1, "draft")["occurred_at"].clone());
        opening
    };
    assert_eq!(cluster.post(1, &opening(json!([pending("a"), pending("b"), pending("c")]))).status, 201);
    cluster.converged();

    cluster.network.cut_off(&[3]);
    for (number, body) in [
        (1, on_day(3, "approved")),
        (3, on_day(2, "in_review")),
        (3, opening(json!([resolved("a", 8), resolved("b", 2), pending("c")]))),
        (2, opening(json!([resolved("a", 7), pending("b"), pending("c")]))),
        (3, callback("c-1", &[resolved("c", 3)])),
    ] {
        assert_eq!(cluster.post(number, &body).status, 201, "{body}");
    }
    cluster.network.mend();
    cluster.converged();

    let at_first = ["", "/transitions"].map(|path| cluster.get(1, &format!("/projections/spec{path}")));
    assert_eq!(at_first[0]["status"], "approved");
    assert_eq!(at_first[0]["produced_refs"], json!([resolved("a", 8), resolved("b", 2), resolved("c", 3)]));
    let mut conflicts = Vec::new();
    for number in cluster.numbers() {
        assert_eq!(["", "/transitions"].map(|path| cluster.get(number, &format!("/projections/spec{path}"))), at_first);
        conflicts.append(cluster.get(number, "/projections/spec/conflicts")["items"].as_array_mut().unwrap());
    }
    let is_of_the_ref =
        |conflict: &serde_json::Value| conflict["kind"] == "resolved_twice" && conflict["lost"] == resolved("a", 7);
    assert!(!conflicts.is_empty() && conflicts.iter().all(is_of_the_ref), "{conflicts:?}");
}
