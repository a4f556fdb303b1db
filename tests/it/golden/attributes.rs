//! Facts and heads with attributes, marks of refs and a `since`: records of version 5.

use plimsoll_domain::projection::Submission;
use plimsoll_wire::http::v1::NewTransition;

use super::*;

const WITH_STATUS: &str = r#"{
    "artifact_id": "spec-search", "transition_id": "t-1", "status": "draft", "since": "2001-01-01T00:00:00Z", "title": "Search",
    "attributes": {"owner": "ann", "priority": 2.50, "labels": ["search", "api"], "urgent": true, "blocked_by": null}, "produced_refs": []
}"#;

const MARKS_ALONE: &str = r#"{
    "artifact_id": "spec-search", "transition_id": "t-2", "produced_refs": [],
    "removed_refs": [{"target_repo": "acme/web", "idempotency_key": "a"}],
    "restored_refs": [{"target_repo": "acme/web", "idempotency_key": "b"}]
}"#;

fn facts() -> [Fact; 2] {
    let fact = |json: &str, stamp| {
        let post: NewTransition = serde_json::from_str(json).unwrap();
        Fact::new(Body::Transition(Submission::parse(post.into()).unwrap().transition), stamp)
    };
    [fact(WITH_STATUS, stamp(1)), Fact { occurred_at: Some(stamp(0).time), ..fact(MARKS_ALONE, stamp(2)) }]
}

/// Replicas compare the hashes, and clients the version.
#[test]
fn golden_records_hashes_and_version_with_attributes() {
    let tenant = TenantId::parse("acme").unwrap();
    for (name, fact) in ["transition", "marks"].into_iter().zip(facts()) {
        let stored = v1::StoredFact { tenant: tenant.clone(), fact };
        let bytes = v1::encode_fact(&tenant, &stored.fact);
        expect_record(name, &stored, &bytes, |bytes| v1::decode_fact(bytes).unwrap());
        assert_eq!((bytes[1], v1::decode_fact_tenant(&bytes).unwrap()), (5, tenant.clone()));
    }
    let head =
        v2::StoredHead { projection: Projection::fold(facts().iter()).0, sequence: 2, ..v2::StoredHead::default() };
    expect_record("head", &head, &v2::encode_head(&head), |bytes| v2::decode_head(bytes).unwrap());

    let [first, second] = facts().map(|fact| FactHash::of(&tenant, &fact).get());
    let version = head.projection.token(facts()[0].artifact()).unwrap();
    expect("tests/golden/record/v5/hashes-and-version.txt", &format!("{first:032x}\n{second:032x}\n{version}\n"));
}
