//! A follower whose disk is much slower than its peer's.

use tokio::time::sleep;

use super::*;

/// Posts one transition at a time, so that each page has one. Returns how long the follower needs to catch up after the last.
async fn lag_after(posts: u32, pause: Duration, sync_time: Duration) -> Duration {
    let net = Net::default();
    let members = vec![net.start(Spec::new(1, "eu")).await, net.start(Spec { sync_time, ..Spec::new(2, "us") }).await];
    until_all_connected(&members).await;
    let links_made = members[1].cluster.counts().links_made.get();
    for number in 0..posts {
        members[0].post(&format!("a-{number}"), &format!("t-{number}")).await;
        sleep(pause).await;
    }
    let ended = Instant::now();
    converged(&members, posts.into()).await;
    let lag = ended.elapsed();
    assert_eq!(members[1].cluster.counts().links_made.get(), links_made, "the connection was replaced");
    stop_all(members).await;
    lag
}

#[tokio::test(start_paused = true)]
async fn a_follower_stores_all_waiting_pages_with_each_sync() {
    let lag = lag_after(1_500, Duration::from_millis(3), Duration::from_millis(500)).await;
    assert!(lag <= Duration::from_secs(3), "{lag:?}");
}

/// More pages are due during one sync than the sender leaves unacknowledged.
#[tokio::test(start_paused = true)]
async fn a_follower_with_syncs_of_seconds_gets_larger_pages() {
    let lag = lag_after(2_500, Duration::ZERO, Duration::from_secs(3)).await;
    assert!(lag <= Duration::from_secs(18), "{lag:?}");
}
