//! Steps of the wall clock, and clocks that are wrong from the start.

use plimsoll_domain::checked_clock::FOLLOWED_AFTER;
use plimsoll_test_size::small_or_full;
use tokio::time::sleep;

use super::meeting::met;
use super::*;

const HOURS_2: i64 = 7_200_000;

async fn cluster(net: &Net, regions: &[&'static str]) -> Vec<Member> {
    let members = net.start_all(regions).await;
    met(&members).await;
    sleep(Duration::from_secs(2)).await;
    members
}

async fn stop(members: Vec<Member>) {
    for member in members {
        member.stop().await;
    }
}

/// Posts, and returns how many seconds the stamp is ahead of the true time.
async fn stamp_ahead(member: &Member) -> i64 {
    let true_time = wall_clock(&Arc::default());
    let begun = Instant::now();
    member.post("a", &format!("{}-{}", member.address, true_time().get())).await;
    assert!(begun.elapsed() <= Duration::from_millis(1_010), "the post waited {:?}", begun.elapsed());
    let ahead = member.projections.latest_time().unwrap().get().checked_signed_diff(true_time().get()).unwrap();
    (ahead + 500_000_000).div_euclid(1_000_000_000)
}

#[tokio::test(start_paused = true)]
async fn a_step_of_one_or_two_clocks_of_three_reaches_no_stamp() {
    let members = cluster(&Net::default(), &["eu", "us", "ap"]).await;
    let steps = [(1, HOURS_2), (1, -HOURS_2), (2, 5_000), (2, -5_000)];
    for &(stepped, ahead_ms) in small_or_full(&steps[1..3], &steps[..]) {
        members[..stepped].iter().for_each(|member| member.ahead(ahead_ms));
        assert_eq!(stamp_ahead(&members[0]).await, 0);
        sleep(2 * FOLLOWED_AFTER).await;
        for member in &members {
            assert_eq!(stamp_ahead(member).await, 0, "{stepped} clocks by {ahead_ms} ms");
        }
    }
    stop(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_cut_off_keeps_its_time_and_holds_back_the_others() {
    let members = cluster(&Net::default(), &["eu", "us", "ap"]).await;
    members[0].cluster.set_cut(true);
    members.iter().for_each(|member| member.ahead(HOURS_2));
    for pause in [Duration::ZERO, 5 * FOLLOWED_AFTER] {
        sleep(pause).await;
        for member in &members {
            assert_eq!(stamp_ahead(member).await, 0);
        }
    }
    stop(members).await;
}

#[tokio::test(start_paused = true)]
async fn all_nodes_follow_a_lasting_step_of_all_clocks_together_and_refuse_no_post() {
    let members = cluster(&Net::default(), &["eu", "us", "ap"]).await;
    for member in &members {
        member.ahead(HOURS_2);
        sleep(Duration::from_secs(7)).await;
    }
    let (begun, mut first_followed) = (Instant::now(), None);
    for member in members.iter().cycle().take(600) {
        sleep(Duration::from_millis(100)).await;
        if stamp_ahead(member).await == HOURS_2 / 1_000 {
            first_followed.get_or_insert_with(Instant::now);
        } else {
            assert!(first_followed.is_none_or(|at| at.elapsed() < Duration::from_millis(200)));
        }
    }
    assert_eq!((first_followed.unwrap() - begun).as_secs(), 53, "a minute after the last step");
    stop(members).await;
}

#[tokio::test(start_paused = true)]
async fn nodes_that_follow_a_step_back_refuse_posts_until_their_stamps_are_past() {
    let members = cluster(&Net::default(), &["eu", "us", "ap"]).await;
    members.iter().for_each(|member| member.ahead(-20_000));
    sleep(FOLLOWED_AFTER - Duration::from_secs(1)).await;
    assert_eq!(stamp_ahead(&members[0]).await, 0);
    until("all are fenced", || members.iter().all(|member| member.projections.fence() == Some(Fence::Ahead))).await;
    until("a post is accepted", || members[1].projections.fence().is_none()).await;
    assert_eq!(stamp_ahead(&members[1]).await, -20);
    stop(members).await;
}

/// To a node, a sleep looks the same: its time is behind that of the others, and its wall clock jumps to theirs.
#[tokio::test(start_paused = true)]
async fn the_first_post_after_a_correction_has_the_right_time() {
    let net = Net::default();
    let mut members = cluster(&net, &["eu", "us"]).await;
    members.push(net.start(Spec { ahead_ms: -HOURS_2, ..Spec::new(3, "ap") }).await);
    until("it is fenced", || members[2].projections.fence() == Some(Fence::Clock)).await;
    members[2].ahead(0);
    assert_eq!(stamp_ahead(&members[2]).await, 0);
    stop(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_region_that_starts_with_a_wrong_time_is_fenced_and_no_other() {
    let net = Net::default();
    let mut members = cluster(&net, &["us"; 4]).await;
    for number in 5..=7 {
        members.push(net.start(Spec { ahead_ms: -120_000, ..Spec::new(number, "eu") }).await);
    }
    sleep(Duration::from_secs(5)).await;
    let fences = Vec::from_iter(members.iter().map(|member| member.projections.fence()));
    assert_eq!(fences, [[None; 4].as_slice(), &[Some(Fence::Clock); 3]].concat());
    stop(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_without_a_cluster_follows_a_step_that_lasts_a_minute() {
    let ahead_ms = Arc::<AtomicI64>::default();
    let (clock, true_time) = (NodeClock::start(wall_clock(&ahead_ms)), wall_clock(&Arc::default()));
    tokio::spawn(clock.clone().follow_alone());
    let mut shown = Vec::new();
    for (wall_ahead_ms, seconds) in [(HOURS_2, 50), (0, 1), (HOURS_2, 50), (HOURS_2, 12)] {
        ahead_ms.store(wall_ahead_ms, Ordering::SeqCst);
        sleep(Duration::from_secs(seconds)).await;
        shown.push(clock.time().since(true_time()).as_secs());
    }
    assert_eq!(shown, [0, 0, 0, 7_200]);
}

/// Corrects all wall clocks for three minutes. In the last one, each member must take posts, and have the time of its wall clock.
async fn assert_corrections_are_followed(members: &[Member], ahead_ms: impl Fn(i64) -> i64) {
    for second in 0..180 {
        members.iter().for_each(|member| member.ahead(ahead_ms(second)));
        sleep(Duration::from_secs(1)).await;
        if second < 120 {
            continue;
        }
        for member in members {
            assert_eq!(member.cluster.context.clock.step(), None, "at {second} s");
            member.post("a", &format!("{}-{second}", member.address)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_follows_corrections_that_keep_coming() {
    let corrections = [(1, 5), (30, 700), (30, -1_000)];
    for &(interval_s, size_ms) in small_or_full(&corrections[2..], &corrections[..]) {
        let members = cluster(&Net::default(), &["eu", "us", "ap"]).await;
        assert_corrections_are_followed(&members, |second| second / interval_s * size_ms).await;
        stop(members).await;
    }
}

#[tokio::test(start_paused = true)]
async fn both_sides_of_a_cut_follow_corrections_that_keep_coming() {
    let members = cluster(&Net::default(), &["eu", "us", "ap"]).await;
    members[0].cluster.set_cut(true);
    assert_corrections_are_followed(&members, |second| second / 30 * 700).await;
    stop(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_wall_clock_that_drifts_away_from_the_other_members_reaches_no_stamp_even_after_a_cut() {
    let members = cluster(&Net::default(), &["eu", "us", "ap"]).await;
    for second in 0..150 {
        if second == 120 {
            members[0].cluster.set_cut(true);
        }
        members[0].ahead(second * 20);
        sleep(Duration::from_secs(1)).await;
    }
    assert_eq!(stamp_ahead(&members[0]).await, 0);
    stop(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_single_member_with_a_slow_clock_does_not_fence_a_confirmed_one() {
    let members = cluster(&Net::default(), &["eu", "us"]).await;
    assert_eq!(stamp_ahead(&members[0]).await, 0);
    members[1].set_time_ahead(-HOURS_2);
    sleep(Duration::from_secs(30)).await;
    assert_eq!(stamp_ahead(&members[0]).await, 0);
    stop(members).await;
}
