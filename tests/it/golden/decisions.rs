//! Facts and heads with what their decisions knew: records of version 8.

use plimsoll_domain::id::Author;
use plimsoll_domain::projection::{Acceptance, Acceptances, Knowledge, Provenance};
use plimsoll_wire::record::v8::{self, StoredConflict};

use super::*;

fn stamp_at(node: u64, time: u64) -> Timestamp {
    Timestamp { node: NodeId::new(node), ..stamp(time) }
}

/// A person's decision that has won at its node. Without a status it is a deletion.
fn decision(stamp: Timestamp, status: Option<&str>, knew: &[Timestamp]) -> Fact {
    let transition = |status| Transition::parse("spec", status, Some(status), Vec::new(), Metadata::default()).unwrap();
    let deletion = Body::Deletion(ArtifactId::parse("spec").unwrap());
    let knowledge = Knowledge::new(stamp_at(0, 1).time, knew.iter().copied());
    let acceptance = Acceptance { stamp, knowledge, has_won: true, by_person: true, settles: Vec::new() };
    Fact {
        provenance: Some(Provenance { author: Author::parse("ann").unwrap(), previous_tombstone: None }),
        acceptances: Acceptances::from_iter([acceptance]),
        ..Fact::new(status.map(transition).map_or(deletion, Body::Transition), stamp)
    }
}

fn facts() -> [(&'static str, Fact); 5] {
    let retried = decision(stamp_at(2, 3), Some("approved"), &[stamp_at(1, 2)]);
    let mut settling = decision(stamp_at(3, 8), Some("done"), &[stamp_at(1, 6), stamp_at(3, 5), stamp_at(4, 7)]);
    let settles = |acceptance: &Acceptance| Acceptance { settles: vec![stamp_at(2, 3)], ..acceptance.clone() };
    settling.acceptances = settling.acceptances.iter().map(settles).collect();
    [
        ("first", decision(stamp_at(1, 2), Some("draft"), &[])),
        ("retried", retried.join(&decision(stamp_at(5, 4), Some("approved"), &[])).fact),
        ("deletion", decision(stamp_at(3, 5), None, &[stamp_at(1, 2)])),
        ("concurrent", decision(stamp_at(1, 6), Some("rejected"), &[stamp_at(1, 2)])),
        ("settling", settling),
    ]
}

/// Replicas compare the hashes, and clients the version.
#[test]
fn golden_records_hashes_and_versions_with_acceptances() {
    let tenant = TenantId::parse("acme").unwrap();
    let mut lines = Vec::new();
    for (name, fact) in facts() {
        lines.push(format!("{:032x}\n", FactHash::of(&tenant, &fact).get()));
        let stored = v1::StoredFact { tenant: tenant.clone(), fact };
        let bytes = v1::encode_fact(&tenant, &stored.fact);
        expect_record(name, &stored, &bytes, |bytes| v1::decode_fact(bytes).unwrap());
        assert_eq!((bytes[1], v1::decode_fact_stamps(&bytes).unwrap()), (8, (stored.fact.first, stored.fact.last)));
        assert!(
            (0..bytes.len()).all(|end| v1::decode_fact(&bytes[..end]).is_err()),
            "{name} is read although it is cut"
        );
    }
    let facts = facts().map(|(_, fact)| fact);
    for (name, count, lost, missing) in [("head", 1, 0, 0), ("head-with-lost", 4, 2, 0), ("head-with-hole", 5, 0, 1)] {
        let projection = Projection::fold(facts[..count].iter()).0;
        assert_eq!((projection.decisions.lost.len(), projection.decisions.missing.len()), (lost, missing), "{name}");
        lines.push(format!("{}\n", projection.token(facts[0].artifact()).unwrap()));
        if let Some(conflict) = StoredConflict::of(&projection) {
            expect_record("conflict", &conflict, &v8::encode_conflict(conflict), |bytes| {
                v8::decode_conflict(bytes).unwrap()
            });
        }
        let head = v2::StoredHead { projection, sequence: 3, ..v2::StoredHead::default() };
        expect_record(name, &head, &v2::encode_head(&head), |bytes| v2::decode_head(bytes).unwrap());
    }
    expect("tests/golden/record/v8/hashes-and-versions.txt", &lines.concat());
}
