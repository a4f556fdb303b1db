//! Facts and heads with a title or a URL: records of version 4.

use plimsoll_domain::projection::Provenance;

use super::*;

const URL: &str = "https://forge.example/acme/web/blob/main/specs/login.md";

fn fact(id: &str, status: Option<&str>, metadata: Metadata, at: Timestamp) -> Fact {
    let transition = Transition::parse("spec-login-flow", id, status, Vec::new(), metadata);
    let author = plimsoll_domain::id::Author::parse("smugglr").unwrap();
    let provenance = Some(Provenance { author, previous_tombstone: None });
    Fact { provenance, ..Fact::new(Body::Transition(transition.unwrap()), at) }
}

fn with_status() -> Fact {
    fact("t-1", Some("draft"), Metadata::parse(None, Some(URL.into())).unwrap(), stamp(1))
}

fn title_alone() -> Fact {
    let fact = fact("t-2", None, Metadata::parse(Some("Log in with a passkey".into()), None).unwrap(), stamp(2));
    Fact { occurred_at: Some(stamp(0).time), ..fact }
}

#[test]
fn golden_facts_with_titles_and_urls() {
    let tenant = TenantId::parse("acme").unwrap();
    for (name, fact) in [("transition", with_status()), ("title", title_alone())] {
        let stored = v1::StoredFact { tenant: tenant.clone(), fact };
        let bytes = v1::encode_fact(&tenant, &stored.fact);
        expect_record(name, &stored, &bytes, |bytes| v1::decode_fact(bytes).unwrap());
        assert_eq!((bytes[1], v1::decode_fact_tenant(&bytes).unwrap()), (4, tenant.clone()));
        assert_eq!(v1::decode_fact_stamps(&bytes).unwrap(), (stored.fact.first, stored.fact.last));
    }
}

#[test]
fn golden_head_with_a_title_and_a_url() {
    let projection = Projection::fold([with_status(), title_alone()].iter()).0;
    let head = v2::StoredHead { projection, sequence: 2, ..v2::StoredHead::default() };
    expect_record("head", &head, &v2::encode_head(&head), |bytes| v2::decode_head(bytes).unwrap());
}

/// Replicas compare the hash, and clients the version.
#[test]
fn golden_hash_and_version_with_a_title() {
    let hash = FactHash::of(&TenantId::parse("acme").unwrap(), &title_alone()).get();
    let projection = Projection::fold([with_status(), title_alone()].iter()).0;
    let version = projection.token(with_status().artifact()).unwrap();
    expect("tests/golden/record/v4/hash-and-version.txt", &format!("{hash:032x}\n{version}\n"));
}
