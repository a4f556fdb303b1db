//! When nodes purge, and which peers exchange facts after an earlier version has purged.

use plimsoll_domain::projection::{Fingerprint, Horizon};
use plimsoll_store::engine::{Batch, Engine as _, Table};
use plimsoll_wire::peer::PURGES_ALONE;
use plimsoll_wire::record::v1::{StoredHorizon, encode_horizon};

use super::*;

/// A disk on which an earlier version has purged something.
fn purged(engine: &Memory, until: u64) -> Horizon {
    let reached = Horizon { until: UnixNanos::new(until), facts: Fingerprint { sum: 7, count: 9 } };
    let stored = StoredHorizon { reached, is_forgetting: false, promised: None };
    let mut batch = Batch::default();
    batch.put(Table::Meta, b"horizon".to_vec(), encode_horizon(stored));
    engine.commit(batch).unwrap();
    reached
}

fn spec(number: u8, engine: &Memory) -> Spec {
    Spec { engine: engine.clone(), ..Spec::new(number, "eu") }
}

/// New nodes have nothing that the others have purged, and may meet each other first.
#[tokio::test(start_paused = true)]
async fn new_nodes_adopt_the_purge_horizon_of_earlier_versions() {
    let (net, engine) = (Net::default(), Memory::new());
    let first = net.start(spec(1, &engine)).await;
    first.post("lives", "l-1").await;
    first.stop().await;
    let horizon = purged(&engine, 1_000);
    let new = [2, 3].map(|number| Spec { seeds: vec![address(1), address(5 - number)], ..Spec::new(number, "us") });
    let [second, third] = new;
    let (second, third) = (net.start(second).await, net.start(third).await);
    tokio::time::sleep(Duration::from_millis(500)).await;
    let members = [net.start(spec(1, &engine)).await, second, third];
    converged(&members, 1).await;
    members[1].post("lives", "l-2").await;
    converged(&members, 2).await;
    assert!(members.iter().all(|member| member.projections.horizon() == horizon));
    for member in members {
        member.stop().await;
    }
}

/// It may hold facts that the others have purged together with their tombstones, which no node could detect.
#[tokio::test(start_paused = true)]
async fn a_node_that_missed_a_purge_is_fenced_and_both_sides_report_it() {
    let (net, engines) = (Net::default(), [Memory::new(), Memory::new()]);
    let members = [net.start(spec(1, &engines[0])).await, net.start(spec(2, &engines[1])).await];
    members[0].post("lives", "l-1").await;
    converged(&members, 1).await;
    for member in members {
        member.stop().await;
    }
    purged(&engines[0], 2_000_000_000_000_000_000);
    let members = [net.start(spec(1, &engines[0])).await, net.start(spec(2, &engines[1])).await];
    let trouble = |member: &Member| member.cluster.members().iter().find_map(|member| member.trouble.clone());
    let says = |member: &Member, what: &str| trouble(member).is_some_and(|trouble| trouble.contains(what));
    until("the one that was offline says so", || says(&members[1], "an empty data directory")).await;
    until("the other one, too", || says(&members[0], "it has not yet purged")).await;
    members[0].post("lives", "l-2").await;
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert_eq!(members[1].projections.fingerprint().unwrap().count, 1);
    assert!(members[1].projections.fence().is_some() && !members[1].cluster.is_ready(), "its writes would go nowhere");
    for member in members {
        member.stop().await;
    }
}

/// It would send them again and again what they have purged.
#[tokio::test(start_paused = true)]
async fn purging_waits_while_a_member_runs_an_older_version() {
    let net = Net::default();
    let versions = Versions { newest: PURGES_ALONE - 1, ..SPOKEN };
    let old = net.start(Spec { versions, ..Spec::new(1, "eu") }).await;
    let new = net.start(Spec::new(2, "eu")).await;
    until("both are ready", || [&old, &new].iter().all(|member| member.cluster.context.lifecycle.is_ready())).await;
    assert!(!new.cluster.may_purge());
    old.cluster.leave(Duration::from_secs(30)).await.unwrap();
    until("no other member is left", || new.cluster.may_purge()).await;
    for member in [old, new] {
        member.stop().await;
    }
}
