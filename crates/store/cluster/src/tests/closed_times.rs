//! Promises, closed times, and reads that wait for another member's position.

use plimsoll_storage::projection::{Bookmark, ClosedTime};
use tokio::time::{sleep, timeout};

use super::*;
use crate::projection::bookmarks::Unusable;

/// Many heartbeats.
const LONG: Duration = Duration::from_mins(1);

fn closed(member: &Member) -> ClosedTime {
    member.cluster.closed_time()
}

fn latest(member: &Member) -> UnixNanos {
    member.projections.progress().latest
}

/// The position of a reader that has read all of a member's feed.
fn bookmark(member: &Member) -> Bookmark {
    Bookmark { position: member.projections.position(), portable: Some(member.cluster.portable(closed(member))) }
}

async fn all_have_closed(members: &[Member], time: UnixNanos) {
    let names_all = |closed: &ClosedTime| members.iter().all(|member| closed.includes(member.cluster.node()));
    until("all have closed it", || members.iter().map(closed).all(|closed| closed.time == time && names_all(&closed)))
        .await;
}

#[tokio::test(start_paused = true)]
async fn an_idle_cluster_closes_its_last_write_also_through_relays() {
    let members = Net::default().start_all(&["eu", "eu", "eu", "us", "us"]).await;
    members[0].post("spec", "t-1").await;
    sleep(Duration::from_secs(1)).await;
    members[4].post("spec", "t-2").await;
    all_have_closed(&members, latest(&members[4])).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn the_closed_time_stands_still_while_a_member_is_away_and_survives_a_restart() {
    let (net, engine) = (Net::default(), Memory::new());
    let first = || Spec { engine: engine.clone(), ..Spec::new(1, "eu") };
    let mut members = vec![net.start(first()).await, net.start(Spec::new(2, "us")).await];
    members[0].post("spec", "t-1").await;
    let in_touch = latest(&members[0]);
    all_have_closed(&members, in_touch).await;
    members.remove(1).stop().await;
    members[0].post("spec", "t-2").await;
    sleep(LONG).await;
    assert_eq!(closed(&members[0]).time, in_touch);
    stop_all(members).await;
    let again = net.start(Spec { seed: 11, ..first() }).await;
    assert_eq!(closed(&again).time, in_touch);
    again.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_read_gets_the_facts_of_a_dead_member_from_the_node_that_has_told_them() {
    let members = Net::default().start_all(&["eu", "eu", "eu"]).await;
    members[0].post("spec", "t-1").await;
    all_have_closed(&members, latest(&members[0])).await;
    let [told, asked, dying] = <[Member; 3]>::try_from(members).ok().unwrap();
    asked.cluster.set_cut(true);
    dying.post("spec", "t-2").await;
    until("it has arrived", || told.projections.fingerprint().unwrap().count == 2).await;
    dying.stop().await;
    told.post("other", "t-3").await;
    let bookmark = bookmark(&told);
    let position = asked.cluster.check_peer_position(&bookmark).unwrap();
    assert!(timeout(LONG, asked.cluster.catch_up_to(position)).await.is_err(), "it is cut off");
    asked.cluster.set_cut(false);
    timeout(LONG, asked.cluster.catch_up_to(position)).await.unwrap().unwrap();
    assert_eq!(asked.projections.fingerprint().unwrap().count, 3);
    assert!(closed(&told).time < latest(&told), "no promise has helped");
    stop_all(vec![told, asked]).await;
}

#[tokio::test(start_paused = true)]
async fn a_position_can_be_read_at_after_its_node_has_died() {
    let mut members = Net::default().start_all(&["eu", "us", "ap"]).await;
    members[0].post("spec", "t-1").await;
    all_have_closed(&members, latest(&members[0])).await;
    let bookmark = bookmark(&members[0]);
    members.remove(0).stop().await;
    assert!(members[0].cluster.has_reached(members[0].cluster.check_peer_position(&bookmark).unwrap()));
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_closed_time_does_not_vouch_for_the_facts_of_a_member_that_it_does_not_name() {
    let net = Net::default();
    let mut members = net.start_all(&["eu", "us"]).await;
    members[0].post("spec", "t-1").await;
    all_have_closed(&members, latest(&members[0])).await;
    let seen = closed(&members[0]);
    members[1].cluster.set_cut(true);
    members.push(net.start(Spec::new(3, "ap")).await);
    until("it has joined", || members[0].cluster.size() == 3).await;
    let bookmark = Bookmark { portable: Some(members[0].cluster.portable(seen)), ..bookmark(&members[0]) };
    assert!(!members[1].cluster.has_reached(members[1].cluster.check_peer_position(&bookmark).unwrap()));
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_position_beyond_the_end_of_its_feed_is_refused() {
    let members = Net::default().start_all(&["eu", "us"]).await;
    members[0].post("spec", "t-1").await;
    let mut bookmark = bookmark(&members[0]);
    bookmark.portable.iter_mut().for_each(|portable| (portable.end, portable.latest) = (99, UnixNanos::new(u64::MAX)));
    converged(&members, 1).await;
    let position = members[1].cluster.check_peer_position(&bookmark).unwrap();
    assert_eq!(timeout(LONG, members[1].cluster.catch_up_to(position)).await, Ok(Err(Unusable::Restored)));
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn marks_spare_the_old_part_of_the_log_until_a_member_joins_that_the_position_does_not_name() {
    let net = Net::default();
    let mut members = net.start_all(&["eu", "eu"]).await;
    for number in 0..1_000 {
        members[0].post("spec", &format!("t-{number}")).await;
    }
    all_have_closed(&members, latest(&members[0])).await;
    sleep(LONG).await;
    let seen = closed(&members[0]);
    assert_eq!(members[1].cluster.first_unseen(&seen).unwrap().sequence, 1_000);
    members.push(net.start(Spec::new(3, "eu")).await);
    all_have_closed(&members, seen.time).await;
    assert_eq!(members[1].cluster.first_unseen(&seen).unwrap().sequence, 0);
    assert_eq!(members[1].cluster.first_unseen(&closed(&members[0])).unwrap().sequence, 1_000);
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_restored_node_has_its_own_later_writes_before_it_is_ready_and_its_old_positions_are_void() {
    let (net, engine) = (Net::default(), Memory::new());
    let other = net.start(Spec::new(1, "eu")).await;
    let mut members = vec![other, net.start(Spec { engine: engine.clone(), ..Spec::new(2, "us") }).await];
    members[1].post("spec", "t-1").await;
    all_have_closed(&members, latest(&members[1])).await;
    let snapshot = engine.backup();
    members[1].post("spec", "t-2").await;
    converged(&members, 2).await;
    let bookmark = bookmark(&members[1]);
    members.remove(1).stop().await;
    Projections::set_restored(&snapshot, StoredIdentity { node: NodeId::new(9), incarnation: 9 }).unwrap();
    members.push(net.start(Spec { engine: snapshot, seed: 12, ..Spec::new(2, "us") }).await);
    until("it is ready", || members[1].cluster.is_ready()).await;
    assert_eq!(members[1].projections.fingerprint().unwrap().count, 2);
    assert_eq!(members[0].cluster.check_peer_position(&bookmark).err(), Some(Unusable::Restored));
    until("the restore is over", || !members[1].projections.is_restored().unwrap()).await;
    members[0].post("spec", "t-3").await;
    all_have_closed(&members, latest(&members[0])).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_restored_node_claims_no_freshness_while_a_member_that_may_have_its_writes_is_away() {
    let (net, engine) = (Net::default(), Memory::new());
    let mut members = net.start_all(&["eu", "us"]).await;
    members.push(net.start(Spec { engine: engine.clone(), ..Spec::new(3, "ap") }).await);
    members[2].post("spec", "t-1").await;
    let before = latest(&members[2]);
    all_have_closed(&members, before).await;
    members.remove(2).stop().await;
    Projections::set_restored(&engine, StoredIdentity { node: NodeId::new(9), incarnation: 9 }).unwrap();
    members[1].cluster.set_cut(true);
    members.push(net.start(Spec { engine, seed: 13, ..Spec::new(3, "ap") }).await);
    sleep(LONG).await;
    assert!(members[2].cluster.is_ready() && members[2].projections.is_restored().unwrap());
    assert_eq!(members[2].cluster.freshness().staleness, None);
    members[1].cluster.set_cut(false);
    until("it is fresh", || members[2].cluster.freshness().staleness.is_some()).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_position_without_a_closed_time_is_valid_only_at_its_own_node() {
    let members = Net::default().start_all(&["eu", "eu"]).await;
    members[0].post("spec", "t-1").await;
    converged(&members, 1).await;
    let plain = Bookmark { position: members[1].projections.position(), portable: None };
    assert_eq!(members[0].cluster.check_peer_position(&plain).err(), Some(Unusable::NotPortable));
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn positions_do_not_grow_as_members_come_and_go_and_still_work_at_other_nodes() {
    let net = Net::default();
    let mut members = net.start_all(&["eu", "us"]).await;
    let mut sizes = Vec::new();
    for number in 3..15 {
        members.push(net.start(Spec { seeds: vec![address(1)], ..Spec::new(number, "ap") }).await);
        until_all_connected(&members).await;
        let guest = members.pop().unwrap();
        guest.post("spec", &format!("t-{number}")).await;
        guest.cluster.leave(LONG).await.unwrap();
        guest.stop().await;
        sleep(LONG).await;
        all_have_closed(&members, latest(&members[0])).await;
        sizes.push(bookmark(&members[0]).to_string().len());
    }
    assert!(sizes[11] <= sizes[5] + 2, "{sizes:?}");
    let bookmark = members[1].cluster.expanded(&bookmark(&members[0]));
    assert_eq!(bookmark.portable.as_ref().unwrap().seen, closed(&members[0]));
    assert!(members[1].cluster.has_reached(members[1].cluster.check_peer_position(&bookmark).unwrap()));
    stop_all(members).await;
}
