//! Facts and heads with undo marks, erasures, or an id that another artifact has too: records of version 6.

use plimsoll_domain::id::Author;
use plimsoll_domain::projection::{Erasure, IdScope, Provenance, Repair, Repeats, Signature, SoughtText, Submission};
use plimsoll_wire::http::v1::NewTransition;
use plimsoll_wire::record::v6;

use super::*;

const POSTED: &str = r#"{
    "artifact_id": "spec-search", "transition_id": "t-1", "status": "draft", "title": "hunter2",
    "attributes": {"owner": "ann", "password": "hunter2"}, "produced_refs": []
}"#;

fn signature(time: u64) -> Signature {
    Signature { stamp: stamp(time), author: Author::parse("ops").unwrap() }
}

fn facts() -> [(&'static str, Fact); 3] {
    let post: NewTransition = serde_json::from_str(POSTED).unwrap();
    let posted = Fact::new(Body::Transition(Submission::parse(post.into()).unwrap().transition), stamp(1));
    let erasure = Repair::Erase(Erasure { fields: [].into(), containing: SoughtText::new("hunter2") });
    let other = Transition::parse("spec-search", "t-2", Some("done"), Vec::new(), Metadata::default()).unwrap();
    let provenance = Provenance { author: Author::parse("ci").unwrap(), previous_tombstone: Some(stamp(0)) };
    let tombstone = Body::Tombstone(posted.artifact().clone());
    let tombstone = Fact { provenance: Some(provenance), ..Fact::new(tombstone, stamp(3)) };
    [
        ("erased-and-redone", Repair::Redo.apply(&erasure.apply(&posted, signature(4)), signature(5))),
        ("id-of-artifact", Fact { id_scope: IdScope::Artifact, ..Fact::new(Body::Transition(other), stamp(2)) }),
        ("undone-tombstone", Repair::Undo.apply(&tombstone, signature(6))),
    ]
}

/// Replicas compare the keys and hashes, and clients the version.
#[test]
fn golden_records_hashes_and_version_with_amendments() {
    let tenant = TenantId::parse("acme").unwrap();
    let mut lines = Vec::new();
    for (name, fact) in facts() {
        lines.push(hex(&FactKey::of(&tenant, &fact).bytes()));
        lines.push(format!("{:032x}\n", FactHash::of(&tenant, &fact).get()));
        let stored = v1::StoredFact { tenant: tenant.clone(), fact };
        let bytes = v1::encode_fact(&tenant, &stored.fact);
        expect_record(name, &stored, &bytes, |bytes| v1::decode_fact(bytes).unwrap());
        assert_eq!((bytes[1], v1::decode_fact_tenant(&bytes).unwrap()), (6, tenant.clone()));
        assert!(!String::from_utf8_lossy(&bytes).contains("hunter2"));
    }
    let facts = facts().map(|(_, fact)| fact);
    let head =
        v2::StoredHead { projection: Projection::fold(facts.iter()).0, sequence: 3, ..v2::StoredHead::default() };
    expect_record("head", &head, &v2::encode_head(&head), |bytes| v2::decode_head(bytes).unwrap());
    let repeats = Repeats { backdated: Some(signature(7)), ..Repeats::default() };
    let row = unhex(&fs::read_to_string(root().join("tests/golden/record/v6/repeats.hex")).unwrap());
    assert_eq!(v6::decode_repeats(&row).unwrap(), repeats);

    lines.push(format!("{}\n", head.projection.token(facts[0].artifact()).unwrap()));
    expect("tests/golden/record/v6/keys-hashes-and-version.txt", &lines.concat());
}
