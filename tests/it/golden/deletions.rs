//! Deletions of their own, remainders, refs that are opened without a status, and heads with a run: records of version 7.

use plimsoll_domain::id::Author;
use plimsoll_domain::projection::{Erasure, Field, Gap, Provenance, RefDraft, Repair, Repeats, RunStart, Signature};
use plimsoll_wire::record::v7;

use super::*;

fn posted(id: &str, status: Option<&str>, refs: Vec<RefDraft>, time: u64) -> Fact {
    let title = Metadata::parse(Some("hunter2".into()), None).unwrap();
    Fact::new(Body::Transition(Transition::parse("spec-search", id, status, refs, title).unwrap()), stamp(time))
}

fn facts() -> [(&'static str, Fact); 6] {
    let signature = |time| Signature { stamp: stamp(time), author: Author::parse("ops").unwrap() };
    let erasure = Repair::Erase(Erasure { fields: [Field::Title].into(), containing: None });
    let erased = erasure.apply(&posted("t-1", Some("draft"), Vec::new(), 1), signature(5));
    let provenance = Some(Provenance { author: Author::parse("ci").unwrap(), previous_tombstone: None });
    let deletion = Fact { provenance, ..Fact::new(Body::Deletion(erased.artifact().clone()), stamp(2)) };
    let pending = RefDraft { target_repo: "acme/web".into(), idempotency_key: "k".into(), resolution: None };
    let mut repeated = Fact { last: stamp(6), ..posted("t-5", Some("draft"), Vec::new(), 4) };
    let undone = Repair::Undo.apply(&deletion, signature(7));
    let mut redone = Repair::Redo.apply(&undone, signature(8));
    redone.note_repeats(Repeats::replaced_between(&undone, &redone));
    repeated.note_repeats(Repeats {
        backdated: Some(signature(5)),
        resolved: Some(signature(6)),
        ..Repeats::default()
    });
    [
        ("repeated", repeated),
        ("remainder", Repair::Undo.apply(&erased, signature(6)).reduced()),
        ("undone-deletion", undone),
        ("redone-deletion", redone),
        ("deletion", deletion),
        ("opens-ref", posted("t-2", None, vec![pending], 3)),
    ]
}

/// Replicas compare the keys and hashes, and clients the version.
#[test]
fn golden_records_hashes_and_version_with_deletions_remainders_and_a_run() {
    let tenant = TenantId::parse("acme").unwrap();
    let mut lines = Vec::new();
    for (name, fact) in facts() {
        lines.push(hex(&FactKey::of(&tenant, &fact).bytes()));
        lines.push(format!("{:032x}\n", FactHash::of(&tenant, &fact).get()));
        let stored = v1::StoredFact { tenant: tenant.clone(), fact };
        let bytes = v1::encode_fact(&tenant, &stored.fact);
        expect_record(name, &stored, &bytes, |bytes| v1::decode_fact(bytes).unwrap());
        let names = (tenant.clone(), stored.fact.artifact().clone());
        assert_eq!((bytes[1], v1::decode_fact_names(&bytes).unwrap()), (7, names));
        assert!(!v1::decode_is_tombstone(&bytes).unwrap());
    }
    let repeats = [("t-3", 8), ("t-4", 9)].map(|(id, time)| posted(id, Some("up"), Vec::new(), time));
    let head = v2::StoredHead {
        projection: Projection::fold(repeats.iter()).0,
        sequence: 3,
        gap: Some(Gap { after: stamp(2).into(), next: RunStart { place: stamp(8).into(), posted_since: None } }),
        purged_up_to: Some(stamp(2).into()),
        ..v2::StoredHead::default()
    };
    expect_record("head", &head, &v2::encode_head(&head), |bytes| v2::decode_head(bytes).unwrap());
    let upgrade = v7::StoredUpgrade { next_head: Some(b"acme\0spec".to_vec()), corrected: Some((4, 9, 1_000)) };
    expect_record("upgrade", &upgrade, &v7::encode_upgrade(&upgrade), |bytes| v7::decode_upgrade(bytes).unwrap());

    lines.push(format!("{}\n", head.projection.token(repeats[0].artifact()).unwrap()));
    expect("tests/golden/record/v7/keys-hashes-and-version.txt", &lines.concat());
}
