//! Reads of lost decisions: how many they give, for how long, and only once they are durable.

use plimsoll_domain::prefixes::Prefixes;
use plimsoll_domain::projection::{LOST_LISTED_MAX, LostDecision};
use plimsoll_wire::record::v1::StoredFact;

use super::*;

/// The facts of another node, at which `ann` has given `spec` a status without knowing of any other.
async fn decided_at(node: u64, status: &str) -> Vec<StoredFact> {
    let store = Fixture::named(Arc::new(Memory::new()), node, |_| {});
    store.now.fetch_add(node, Ordering::SeqCst);
    store.accept_from("ann", draft("spec", &format!("t-{node}"), status)).await;
    let facts = store.all().await;
    store.close();
    facts
}

fn statuses(lost: &[LostDecision]) -> Vec<&str> {
    lost.iter().map(|lost| lost.transition.as_ref().unwrap().1.as_str()).collect()
}

async fn listed(store: &Fixture) -> usize {
    store.projections.artifacts_with_lost_decisions(&store.tenant, &Prefixes::ALL).await.unwrap().len()
}

#[tokio::test]
async fn readers_get_the_latest_eight_lost_decisions_and_the_history_marks_all() {
    let store = Fixture::memory();
    let (projections, tenant, spec) = (&store.projections, &store.tenant, &artifact("spec"));
    store.now.fetch_add(1_000, Ordering::SeqCst);
    store.accept(draft("spec", "winner", "won")).await;
    for node in 10..20 {
        projections.absorb(decided_at(node, &node.to_string()).await).await.unwrap();
    }
    let latest = Vec::from_iter((10..20).rev().take(LOST_LISTED_MAX).map(|node| node.to_string()));
    let marked = async || {
        let history = projections.history(tenant, spec, None, 100).await.unwrap().unwrap();
        history.items.iter().filter(|past| past.is_lost).count()
    };
    assert_eq!(statuses(&projections.lost(tenant, spec).await.unwrap().decisions), latest);
    assert_eq!(statuses(&projections.projection(tenant, spec).await.unwrap().unwrap().lost), latest);
    assert_eq!(statuses(&store.state("spec").await.lost), latest);
    assert_eq!(marked().await, 10);

    store.accept(draft("spec", "settling", "won")).await;
    assert_eq!(projections.lost(tenant, spec).await.unwrap().decisions, []);
    assert_eq!(statuses(&projections.settled(tenant, spec).await.unwrap()), latest);
    assert_eq!(marked().await, 10);
    store.close();
}

#[tokio::test]
async fn a_deleted_artifact_has_its_lost_decisions_until_its_purge_is_due() {
    const RETENTION: Duration = Duration::from_hours(8);
    let store = Fixture::with(Arc::new(Memory::new()), |options| options.retention = RETENTION);
    store.accept(draft("spec", "first", "draft")).await;
    store.now.fetch_add(1_000, Ordering::SeqCst);
    store.retire("spec").await;
    store.projections.absorb(decided_at(10, "approved").await).await.unwrap();
    assert_eq!(store.state("spec").await.lost, []);
    // The purge is due a little later than twice the retention.
    for expected in [&["approved"][..], &["approved"], &[]] {
        let lost = store.projections.lost(&store.tenant, &artifact("spec")).await.unwrap();
        assert_eq!((statuses(&lost.decisions), lost.is_deleted), (expected.to_vec(), true));
        assert_eq!(listed(&store).await, expected.len());
        store.now.fetch_add(2 * u64::try_from(RETENTION.as_nanos()).unwrap(), Ordering::SeqCst);
    }
    store.close();
}

#[test]
fn a_conflict_is_neither_shown_nor_left_out_before_that_is_durable() {
    let losing = block_on(decided_at(10, "approved"));
    block_on(async {
        tokio::time::pause();
        let store = Fixture::paused(Arc::new(Memory::new()));
        store.now.fetch_add(1_000, Ordering::SeqCst);
        store.accept(draft("spec", "winner", "rejected")).await;
        // Each read begins during the sync of a write, and tells what was durable when it ended.
        let reads = async || {
            tokio::time::sleep(SYNC / 2).await;
            let durable = || store.projections.position().sequence;
            let of_artifact = async {
                let lost = store.projections.lost(&store.tenant, &artifact("spec")).await.unwrap();
                (lost.decisions.len(), durable())
            };
            tokio::join!(of_artifact, async { (listed(&store).await, durable()) })
        };
        assert_eq!(tokio::join!(store.projections.absorb(losing), reads()).1, ((1, 2), (1, 2)));
        assert_eq!(tokio::join!(store.accept(draft("spec", "settling", "done")), reads()).1, ((0, 3), (0, 3)));
        store.stop().await;
    });
}
