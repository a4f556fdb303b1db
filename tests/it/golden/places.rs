//! Facts with a time, an author or no status: records of version 3, and frames of protocol 14.

use plimsoll_domain::id::Author;
use plimsoll_domain::projection::{Place, Provenance};

use super::*;

fn stored(fact: Fact, previous_tombstone: Option<Timestamp>) -> v1::StoredFact {
    let provenance = Some(Provenance { author: Author::parse("smugglr").unwrap(), previous_tombstone });
    v1::StoredFact { tenant: TenantId::parse("acme").unwrap(), fact: Fact { provenance, ..fact } }
}

fn with_time() -> v1::StoredFact {
    stored(Fact { occurred_at: Some(stamp(0).time), ..transition() }, None)
}

#[test]
fn golden_facts_with_times_authors_and_callbacks() {
    let resolution = Some((96, resolution().url, resolution().created_at));
    let refs = vec![RefDraft { target_repo: "acme/api".into(), idempotency_key: "k-0".into(), resolution }];
    let callback = Transition::parse("spec-login-flow", "t-2", None, refs, Metadata::default()).unwrap();
    let tombstone = Body::Tombstone(ArtifactId::parse("spec-login-flow").unwrap());
    for (name, stored) in [
        ("transition", with_time()),
        ("callback", stored(Fact::new(Body::Transition(callback), stamp(3)), None)),
        ("tombstone", stored(Fact::new(tombstone, stamp(5)), Some(stamp(4)))),
    ] {
        let bytes = v1::encode_fact(&stored.tenant, &stored.fact);
        expect_record(name, &stored, &bytes, |bytes| v1::decode_fact(bytes).unwrap());
        assert_eq!(v1::decode_fact_tenant(&bytes).unwrap(), stored.tenant);
        assert_eq!(v1::decode_fact_stamps(&bytes).unwrap(), (stored.fact.first, stored.fact.last));
    }
}

#[test]
fn golden_head_with_times() {
    let bytes = fs::read_to_string(root().join("tests/golden/record/v2/head.hex")).unwrap();
    let mut head = v2::decode_head(&unhex(&bytes)).unwrap();
    let (place, location) = (Place::new(Some(stamp(1).time), stamp(2)), head.history.recent[0].1);
    head.history.recent.push((place, location));
    head.projection.winner.as_mut().unwrap().place = place;
    expect_record("head", &head, &v2::encode_head(&head), |bytes| v2::decode_head(bytes).unwrap());
}

#[test]
fn golden_question_for_covered_facts() {
    let facts = vec![with_time()];
    expect_frame(14, "ask-covered", &facts, &peer::encode_ask_covered(&facts), peer::decode_ask_covered);
}

/// Replicas compare it, and it is on disk.
#[test]
fn the_hash_of_a_fact_has_its_time_and_not_its_author() {
    let v1::StoredFact { tenant, fact } = with_time();
    let hash = |fact: &Fact| FactHash::of(&tenant, fact).get();
    expect("tests/golden/record/v3/transition-hash.txt", &format!("{:032x}\n", hash(&fact)));
    assert_eq!(hash(&Fact { occurred_at: None, ..fact.clone() }), hash(&transition()));
    assert_ne!(hash(&fact), hash(&transition()));
}
