//! A conflict that only earlier releases stored: one transition id has contents for two artifacts.

use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_domain::projection::{Body, Fact, FactKey, Metadata, Transition};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_storage::engine::{Batch, Engine, Table};
use plimsoll_storage::projection::Projections;
use plimsoll_wire::record::v1::{self, StoredFact};

/// Stores two facts of the tenant `one`: an older status of `loser`, and the transition that it has lost to `winner`.
pub(crate) async fn store(projections: &Projections, engine: &dyn Engine, winner: &str, loser: &str) {
    let tenant = TenantId::parse("one").unwrap();
    let fact = |artifact, id, node, time| {
        let transition = Transition::parse(artifact, id, Some("new"), Vec::new(), Metadata::default()).unwrap();
        Fact::new(Body::Transition(transition), Timestamp { time: UnixNanos::new(time), node: NodeId::new(node) })
    };
    let lost = fact(loser, "used-twice", 2, 30);
    let mut rows = Batch::default();
    for artifact in [winner, loser] {
        // As `layout::reuse`, which is private to the store.
        let hash = blake3::hash(format!("artifact\0{tenant}\0{artifact}\0").as_bytes());
        let key = [b"reuse/", &hash.as_bytes()[..12], &FactKey::of(&tenant, &lost).bytes()].concat();
        rows.put(Table::Meta, key, v1::encode_fact(&tenant, &lost));
    }
    engine.commit(rows).unwrap();
    let facts = [fact(loser, "older", 2, 10), fact(winner, "used-twice", 3, 20).join(&lost).fact];
    let facts = facts.map(|fact| StoredFact { tenant: tenant.clone(), fact });
    for outcome in projections.absorb(facts.into()).await.unwrap() {
        outcome.unwrap();
    }
}
