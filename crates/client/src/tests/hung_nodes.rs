//! A hung node is skipped soon, and a slow request is left alone.

use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_wire::problem::Kind;
use tokio::time::Instant;

use super::feed::{EVENTS, event};
use super::node::{Reply, problem};
use super::world::World;
use super::{accepted, cursor, if_match};
use crate::{ChangesQuery, CursorQuery, EndpointOrder, Outcome, PostOptions, RetryPolicy};

const SOON: Duration = Duration::from_millis(1_200);

#[tokio::test(start_paused = true)]
async fn concurrent_posts_skip_a_hung_node_and_later_requests_avoid_it() {
    let world = World::at_a(|builder| builder).await;
    world.a.is_hung.store(true, SeqCst);
    world.b.expect((0..20).map(|_| Reply::json(201, &accepted())));
    let began = Instant::now();
    let options = PostOptions::default();
    assert!(join_all((0..20).map(|_| world.post(&options))).await.iter().all(Result::is_ok));
    world.b.expect([Reply::json(200, &cursor())]);
    world.read().await.unwrap();
    assert!(began.elapsed() < SOON, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_feed_that_is_being_opened_skips_a_hung_node() {
    let world = World::at_a(|builder| builder).await;
    world.a.is_hung.store(true, SeqCst);
    world.b.expect([Reply::open_stream(EVENTS, &[&event("b-1", "x")])]);
    let began = Instant::now();
    world.client.changes(ChangesQuery::default()).next().await.unwrap();
    assert!(began.elapsed() < SOON, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_hung_first_endpoint_does_not_block_the_first_call() {
    for order in [EndpointOrder::Nearest, EndpointOrder::Given] {
        let world = World::built(|builder| builder.endpoint_order(order));
        world.c.is_hung.store(true, SeqCst);
        world.b.moves_to_distance(10);
        world.b.expect([Reply::json(200, &cursor())]);
        let began = Instant::now();
        world.read().await.unwrap();
        assert!(began.elapsed() < Duration::from_millis(1_500), "{:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn long_polls_stay_at_a_live_node_and_share_their_probes() {
    let world = World::at_a(|builder| builder).await;
    world.a.expect((0..50).map(|_| Reply::Waited(problem(Kind::NotYetReplicated))));
    let query = CursorQuery { wait: Duration::from_secs(20), contains: Some("t-1".to_owned()), if_none_match: None };
    join_all((0..50).map(|_| world.client.cursor("spec", &query))).await;
    assert_eq!(world.finished().map(|seen| seen.len()), [50, 0, 0]);
    assert!(world.switches().is_empty());
    assert!(world.a.probes.load(SeqCst) < 12);
}

#[tokio::test(start_paused = true)]
async fn a_request_is_not_abandoned_when_all_nodes_are_slow() {
    let world = World::at_a(|builder| builder).await;
    world.nodes().iter().for_each(|node| node.moves_to_distance(8_000));
    world.a.expect([Reply::json(200, &cursor())]);
    world.read().await.unwrap();
    assert!(world.switches().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_far_node_is_not_mistaken_for_a_hung_one() {
    let world = World::built(|builder| builder.endpoint_order(EndpointOrder::Given));
    world.c.moves_to_distance(1_200);
    assert_eq!(world.reader_after(Duration::ZERO).await, ["c", "c"]);
}

#[tokio::test(start_paused = true)]
async fn a_write_that_cannot_move_gets_its_whole_timeout() {
    let world = World::at_a(|builder| builder.retry(RetryPolicy::never())).await;
    world.a.is_hung.store(true, SeqCst);
    let began = Instant::now();
    assert_eq!(world.post(&if_match()).await.unwrap_err().outcome(), Outcome::Unknown);
    assert!(began.elapsed() >= Duration::from_secs(10));
}
