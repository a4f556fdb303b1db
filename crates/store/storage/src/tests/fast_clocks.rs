//! A client whose clock is fast waits for its own posts, and changes nothing for other clients.

use plimsoll_wire::record::v1;
use tokio::time::{Instant, sleep};

use super::order::at;
use super::*;
use crate::projection::Series;

const MILLISECOND: u64 = 1_000_000;

/// The correct time in a paused test.
#[derive(Clone, Copy)]
struct Time(Instant);

impl Time {
    fn in_ms(self, ahead: u64) -> u64 {
        START + u64::try_from(self.0.elapsed().as_nanos()).unwrap() + ahead * MILLISECOND
    }

    fn store(self, node: u64) -> Fixture {
        let follow = |options: &mut Options| options.wall_clock = Arc::new(move || UnixNanos::new(self.in_ms(0)));
        let (store, writer) = Fixture::open(Arc::new(Memory::new()), node, follow);
        tokio::spawn(writer.run_as_tasks(|| sleep(SYNC)));
        store
    }
}

async fn status(store: &Fixture, id: &str) -> Option<String> {
    let whole = store.projections.projection(&store.tenant, &artifact(id)).await.unwrap();
    whole.map(|whole| whole.winner.status.into())
}

async fn post_batch(store: &Fixture, drafts: impl IntoIterator<Item = Draft>) -> Vec<Outcome> {
    let posts = drafts.into_iter().map(post).collect();
    store.projections.enqueue(&store.tenant, &author(), posts, &Series::default()).await.unwrap().outcomes().await
}

/// A client with a correct clock writes without a time, and then with one. The later write must win, and none may be delayed.
async fn check_other_client(store: &Fixture, time: Time, id: &str) {
    let began = Instant::now();
    store.accept(draft(id, &format!("{id}-1"), "draft")).await;
    store.accept(at(time.in_ms(0), draft(id, &format!("{id}-2"), "approved"))).await;
    assert_eq!(status(store, id).await.as_deref(), Some("approved"));
    store.projections.retire(&store.tenant, artifact(id), Expectation::Any, author()).await.unwrap();
    store.accept(at(time.in_ms(0), draft(id, &format!("{id}-3"), "reopened"))).await;
    assert_eq!(status(store, id).await.as_deref(), Some("reopened"));
    assert!(began.elapsed() < 10 * SYNC, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_post_from_a_fast_clock_cancels_no_post_to_another_artifact() {
    let time = Time(Instant::now());
    let store = time.store(7);
    let dated = |id, nanos| at(nanos, draft("vendor/job", id, "running"));
    let with_version = |id, nanos| Draft {
        committed_version: Some(format!("{}/00c0ffee00c0ffee/9f86d081884c7d65", UnixNanos::new(nanos).to_text())),
        ..draft("vendor/job", id, "running")
    };
    let forms: [(_, &dyn Fn(&'static str, u64) -> Draft); 2] = [("dated", &dated), ("version", &with_version)];
    for (id, form) in forms {
        let (ahead, during, after) = (time.in_ms(400), format!("{id}-during"), format!("{id}-after"));
        let (accepted, ()) = tokio::join!(store.accept(form(id, ahead)), check_other_client(&store, time, &during));
        assert!(accepted.token.stamp.time.get() > ahead);
        check_other_client(&store, time, &after).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_waits_once_and_a_line_that_was_too_far_ahead_stays_refused() {
    let time = Time(Instant::now());
    let store = time.store(7);
    let line = |ahead: u64| at(time.in_ms(ahead), draft("vendor/job", &ahead.to_string(), &format!("at-{ahead}")));
    let outcomes = post_batch(&store, [500, 300, 0, 800].map(line)).await;
    assert!(matches!(outcomes[..], [Ok(_), Ok(_), Ok(_), Err(WriteError::AheadOfClock { .. })]), "{outcomes:?}");
    assert!(time.0.elapsed() < Duration::from_millis(600));
    assert_eq!(status(&store, "vendor/job").await.as_deref(), Some("at-500"), "its own times give the order");
    check_other_client(&store, time, "spec").await;
}

#[tokio::test(start_paused = true)]
async fn a_post_from_a_fast_clock_cancels_no_post_at_another_node() {
    let time = Time(Instant::now());
    let (store, peer) = (time.store(7), time.store(8));
    store.accept(at(time.in_ms(400), draft("vendor/job", "t-1", "running"))).await;
    let page = store.facts(Position { sequence: 0, ..store.projections.position() }).await.unwrap();
    let facts = page.facts.iter().map(|(_, fact)| v1::decode_fact(fact).unwrap()).collect();
    peer.projections.absorb(facts).await.unwrap().remove(0).unwrap();
    check_other_client(&peer, time, "spec").await;
}

#[tokio::test(start_paused = true)]
async fn a_time_that_is_too_far_ahead_is_refused_without_a_wait() {
    let time = Time(Instant::now());
    let store = time.store(7);
    let refused = store.post(at(time.in_ms(501), draft("vendor/job", "t-1", "running"))).await;
    assert!(matches!(refused, Err(WriteError::AheadOfClock { field: "occurred_at", .. })), "{refused:?}");
    assert!(time.0.elapsed() < 2 * SYNC);
}
