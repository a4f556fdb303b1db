//! Members that are removed although they run.

use plimsoll_wire::http::v1::FreshnessState;
use tokio::time::sleep;

use super::*;

/// Members whose disks survive restarts.
struct Disks {
    net: Net,
    engines: Vec<Memory>,
    starts: u64,
}

impl Disks {
    async fn start(count: u8) -> (Self, Vec<Member>) {
        let engines = Vec::from_iter((0..count).map(|_| Memory::new()));
        let mut disks = Self { net: Net::default(), engines, starts: 0 };
        let mut members = Vec::new();
        for number in 1..=count {
            members.push(disks.boot(number, false).await);
        }
        until_all_connected(&members).await;
        (disks, members)
    }

    async fn boot(&mut self, number: u8, reunites: bool) -> Member {
        self.starts += 1;
        let engine = self.engines[usize::from(number) - 1].clone();
        let seeds = vec![address(1), address(2), address(3)];
        let region = NINE[usize::from(number) - 1];
        self.net.start(Spec { engine, reunites, seeds, seed: self.starts, ..Spec::new(number, region) }).await
    }

    async fn restart(&mut self, members: &mut Vec<Member>, number: u8, reunites: bool) {
        let index = usize::from(number) - 1;
        members.remove(index).stop().await;
        members.insert(index, self.boot(number, reunites).await);
    }
}

/// Cuts the first member off, has it remove some others, and heals the cut.
async fn remove_behind_a_cut(members: &[Member], removed: &[usize]) {
    members[0].cluster.set_cut(true);
    members[0].post("alone", "t-1").await;
    members[1].post("most", "t-2").await;
    sleep(Duration::from_secs(90)).await;
    for index in removed {
        members[0].cluster.forget(members[*index].cluster.node()).await.unwrap();
    }
    members[0].cluster.set_cut(false);
}

async fn assert_never_fenced(members: &[Member]) {
    for _ in 0..400 {
        sleep(Duration::from_millis(100)).await;
        assert!(members.iter().all(|member| member.projections.fence() != Some(Fence::NoMember)));
    }
}

fn advises_reunion(member: &Member) -> bool {
    member.cluster.disputed_removal().is_some_and(|advice| advice.contains("--reunite"))
}

#[tokio::test(start_paused = true)]
async fn a_majority_outvotes_a_node_that_has_removed_it_and_a_reunion_loses_no_write() {
    let (mut disks, mut members) = Disks::start(3).await;
    remove_behind_a_cut(&members, &[1, 2]).await;
    assert_never_fenced(&members).await;
    assert!(members.iter().all(advises_reunion));
    assert!(members.iter().all(|member| member.cluster.freshness().state != FreshnessState::Current));

    // The node that has removed them calls them as its seeds, and each of them is alone for a while.
    disks.restart(&mut members, 1, false).await;
    members.pop().unwrap().stop().await;
    disks.restart(&mut members, 2, false).await;
    assert_never_fenced(&members).await;
    members[1].post("most", "t-3").await;
    members.push(disks.boot(3, false).await);

    disks.restart(&mut members, 1, true).await;
    converged(&members, 3).await;
    let is_well = |member: &Member| {
        member.cluster.disputed_removal().is_none() && member.cluster.freshness().state == FreshnessState::Current
    };
    until("all is well", || members.iter().all(is_well)).await;
    disks.restart(&mut members, 1, false).await;
    until_all_connected(&members).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_was_spared_does_not_pass_the_removals_on() {
    let (mut disks, mut members) = Disks::start(5).await;
    remove_behind_a_cut(&members, &[1, 2, 3]).await;
    assert_never_fenced(&members).await;
    assert!(members[1..].iter().all(|member| member.cluster.size() == 5));
    assert!(members[..4].iter().all(advises_reunion));
    disks.restart(&mut members, 1, true).await;
    converged(&members, 2).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn members_that_are_long_dead_do_not_cost_the_living_their_majority() {
    let (_, mut members) = Disks::start(5).await;
    stop_all(members.split_off(3)).await;
    remove_behind_a_cut(&members, &[1, 2]).await;
    assert_never_fenced(&members).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_living_majority_that_has_restarted_takes_posts_after_the_grace_period() {
    let (mut disks, mut members) = Disks::start(5).await;
    stop_all(members.split_off(1)).await;
    sleep(Duration::from_secs(90)).await;
    for node in [2, 3] {
        members[0].cluster.forget(NodeId::new(node)).await.unwrap();
    }
    members.extend([disks.boot(2, false).await, disks.boot(3, false).await]);
    sleep(Duration::from_secs(70)).await;
    assert!(members.iter().all(|member| member.projections.fence().is_none()));
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_node_that_meets_the_remover_first_does_not_take_its_side() {
    let (mut disks, mut members) = Disks::start(3).await;
    remove_behind_a_cut(&members, &[1, 2]).await;
    assert_never_fenced(&members).await;
    members[1..].iter().for_each(|member| member.cluster.set_cut(true));
    disks.engines.push(Memory::new());
    members.push(disks.boot(4, false).await);
    sleep(Duration::from_secs(3)).await;
    members[1..].iter().for_each(|member| member.cluster.set_cut(false));
    assert_never_fenced(&members).await;
    assert_eq!(members[3].cluster.size(), 4);
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_left_and_still_runs_outvotes_nobody() {
    let (mut disks, mut members) = Disks::start(3).await;
    members[2].cluster.leave(Duration::from_secs(30)).await.unwrap();
    disks.restart(&mut members, 1, false).await;
    sleep(Duration::from_secs(30)).await;
    assert_eq!(members[0].cluster.disputed_removal(), None);
    assert_eq!(members[0].cluster.freshness().state, FreshnessState::Current);
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_majority_that_comes_back_one_by_one_takes_posts_once_it_is_together() {
    let (mut disks, mut members) = Disks::start(3).await;
    stop_all(members.split_off(1)).await;
    sleep(Duration::from_secs(90)).await;
    for node in [2, 3] {
        members[0].cluster.forget(NodeId::new(node)).await.unwrap();
    }
    members.push(disks.boot(2, false).await);
    sleep(Duration::from_mins(3)).await;
    assert_eq!(members[1].projections.fence(), Some(Fence::NoMember));
    members.push(disks.boot(3, false).await);
    until("both take posts", || members[1..].iter().all(|member| member.projections.fence().is_none())).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_minority_that_the_majority_has_removed_is_gone_for_good() {
    let (mut disks, mut members) = Disks::start(5).await;
    stop_all(members.split_off(3)).await;
    sleep(Duration::from_secs(90)).await;
    for node in [4, 5] {
        members[0].cluster.forget(NodeId::new(node)).await.unwrap();
    }
    let removed = vec![disks.boot(4, false).await, disks.boot(5, false).await];
    until("both are gone", || removed.iter().all(|member| member.cluster.has_left())).await;
    sleep(Duration::from_mins(1)).await;
    assert!(members.iter().all(|member| member.cluster.disputed_removal().is_none()));
    assert!(removed.iter().all(|member| member.projections.fence() == Some(Fence::NoMember)));
    stop_all(members).await;
    stop_all(removed).await;
}
