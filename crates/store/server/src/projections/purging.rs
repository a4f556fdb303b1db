//! The task that purges artifacts which were retired long ago: see `plimsoll_domain`'s `purging`.

use std::time::Duration;

use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::ticker::Ticker;
use plimsoll_domain::clock_history::ClockHistory;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::purge_until;
use plimsoll_storage::error::Fence;
use plimsoll_storage::options::WallClock;
use plimsoll_storage::projection::Projections;
use tokio::time::{Instant, sleep};

/// The number of checks in one retention period, and the bounds of their interval.
const POLLS: u32 = 10_000;
const POLL_MIN: Duration = Duration::from_millis(100);
const POLL_MAX: Duration = Duration::from_secs(1);

/// The pause after a purge that has failed, as on a full disk.
const RETRY: Duration = Duration::from_secs(60);

/// After a late tombstone the purge is repeated this many polls later, usually a minute. The node has just reconnected, and a transition
/// that revives the artifact may still be on its way.
const LATE_TOMBSTONE_POLLS: u32 = 60;

/// A time counts for a purge once it has been past for this long, or for a tenth of a shorter retention. A machine may boot with a clock that
/// is a month ahead. The wait begins anew at each start, and the other members purge meanwhile, so it is shorter than that of packages.
const SURELY_PAST_AFTER: Duration = Duration::from_secs(300);

/// Purges whenever the cut-off advances, and again if a tombstone from before it arrives.
pub(crate) async fn run(
    projections: Projections,
    cluster: Option<Cluster>,
    wall_clock: WallClock,
    ticker: Ticker,
    retention: Duration,
) {
    let retention = if planted::has(Bug::TombstoneCollectedEarly) { Duration::ZERO } else { retention };
    let poll = (retention / POLLS).clamp(POLL_MIN, POLL_MAX);
    let delay = SURELY_PAST_AFTER.min(retention / 10);
    let begun = Instant::now();
    let mut history = ClockHistory::default();
    let mut purged = None;
    let mut repeat_at = None;
    loop {
        if projections.take_late_tombstone() {
            repeat_at = Some(Instant::now() + poll * LATE_TOMBSTONE_POLLS);
        }
        if repeat_at.take_if(|at| *at <= Instant::now() && cluster.as_ref().is_none_or(has_caught_up)).is_some() {
            purged = None;
        }
        match projections.fence() {
            Some(Fence::Clock) => history = ClockHistory::default(),
            _ => history.record(begun.elapsed(), wall_clock()),
        }
        if let Some(until) = history.past_for(delay).map(|past| purge_until(past, retention))
            && purged != Some(until)
            && cluster.as_ref().is_none_or(Cluster::may_purge)
        {
            let before = projections.purged_transitions();
            match projections.purge(until).await {
                Ok(()) => purged = Some(until),
                Err(error) => {
                    tracing::warn!(%error, "cannot purge deleted artifacts now: will retry");
                    sleep(RETRY).await;
                }
            }
            let transitions = projections.purged_transitions() - before;
            if transitions > 0 {
                tracing::info!(%until, transitions, "purged deleted artifacts");
            }
        }
        ticker.tick(poll).await;
    }
}

fn has_caught_up(cluster: &Cluster) -> bool {
    cluster.members().iter().filter(|member| member.is_connected).all(|member| member.lag_facts.unwrap_or(0) == 0)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use plimsoll_domain::id::{ArtifactId, NodeId, TenantId};
    use plimsoll_domain::projection::{Body, Draft, Fact, Submission};
    use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
    use plimsoll_storage::StoredIdentity;
    use plimsoll_storage::engine::memory::Memory;
    use plimsoll_storage::options::Options;
    use plimsoll_wire::record::v1::StoredFact;

    use super::*;

    /// A peer's fact from 1970, long before any cut-off.
    fn old(nanos: u64, body: Body) -> StoredFact {
        let stamp = Timestamp { time: UnixNanos::new(nanos), node: NodeId::new(9) };
        StoredFact { tenant: TenantId::parse("acme").unwrap(), fact: Fact::new(body, stamp) }
    }

    fn transition(nanos: u64, artifact: &str) -> StoredFact {
        let draft = Draft {
            artifact_id: artifact.into(),
            transition_id: format!("t-{nanos}").as_str().into(),
            status: Some("new".into()),
            ..Draft::default()
        };
        old(nanos, Body::Transition(Submission::parse(draft).unwrap().transition))
    }

    fn tombstone(nanos: u64, artifact: &str) -> StoredFact {
        old(nanos, Body::Tombstone(ArtifactId::parse(artifact).unwrap()))
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_tombstone_purges_its_artifact_unless_a_revival_follows() {
        let clock: WallClock = Arc::new(|| UnixNanos::new(1_776_000_000_000_000_000));
        let identity = StoredIdentity { node: NodeId::new(1), incarnation: 1 };
        let (store, writer) =
            Projections::open(Arc::new(Memory::new()), identity, &Options::unlimited(Arc::clone(&clock))).unwrap();
        tokio::spawn(writer.run_as_tasks(|| async {}));
        tokio::spawn(run(store.clone(), None, clock, Ticker::since(Instant::now()), Duration::from_secs(86_400)));
        sleep(SURELY_PAST_AFTER).await;
        for page in [
            vec![transition(1, "retired"), transition(2, "revived")],
            vec![tombstone(3, "retired"), tombstone(4, "revived")],
            vec![transition(5, "revived")],
        ] {
            store.absorb(page).await.unwrap();
            sleep(Duration::from_secs(10)).await;
        }
        assert_eq!(store.purged_transitions(), 0);
        sleep(Duration::from_secs(60)).await;
        assert_eq!((store.purged_transitions(), store.fingerprint().unwrap().count), (1, 4));
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_that_is_a_month_ahead_at_the_start_or_later_purges_nothing() {
        const DAY: Duration = Duration::from_secs(86_400);
        let started = Instant::now();
        let clock: WallClock = Arc::new(move || {
            let is_ahead = matches!(started.elapsed().as_secs(), 0..120 | 1_000..1_120 | 2_000..);
            UnixNanos::default().after(DAY + started.elapsed() + if is_ahead { 30 * DAY } else { Duration::ZERO })
        });
        let identity = StoredIdentity { node: NodeId::new(1), incarnation: 1 };
        let (store, writer) =
            Projections::open(Arc::new(Memory::new()), identity, &Options::unlimited(Arc::clone(&clock))).unwrap();
        tokio::spawn(writer.run_as_tasks(|| async {}));
        store.absorb(vec![transition(1, "retired"), tombstone(2, "retired")]).await.unwrap();
        tokio::spawn(run(store.clone(), None, clock, Ticker::since(started), 7 * DAY));
        sleep(Duration::from_secs(2_200)).await;
        assert_eq!(store.purged_transitions(), 0);
        sleep(SURELY_PAST_AFTER).await;
        assert_eq!(store.purged_transitions(), 1, "the month has really passed");
    }
}
