//! The default wait of a write for a neighbour's disk. Time is paused, so the durations are exact.

use plimsoll_domain::id::TransitionId;
use plimsoll_domain::projection::FactKey;
use tokio::time::sleep;

use super::*;

const PROMPT: Duration = Duration::from_millis(20);
const SECOND: Duration = Duration::from_secs(1);

impl Member {
    /// Posts as the route does. Returns the number of copies, and how long the node has waited for them.
    async fn post_and_wait(&self, id: &str) -> (u32, Duration) {
        let _awaiting = self.cluster.awaiting(None);
        let accepted = self.try_post("a", id).await.unwrap();
        let stored = Instant::now();
        let copies = match accepted.stored_at {
            Some(sequence) => self.cluster.second_copy(sequence).await,
            None => self.cluster.second_copy_of_facts(&[key(id)]).await.unwrap(),
        };
        if copies == 1 {
            self.cluster.record_answer_alone(1);
        }
        (copies, stored.elapsed())
    }

    async fn assert_copied(&self, id: &str) {
        let (copies, waited) = self.post_and_wait(id).await;
        assert!(copies >= 2 && waited <= PROMPT, "{id} has {copies} copies after {waited:?}");
    }

    async fn assert_alone_at_once(&self, id: &str) {
        assert_eq!(self.post_and_wait(id).await, (1, Duration::ZERO), "{id}");
    }

    async fn has(&self, id: &str) -> bool {
        self.projections.held(&[key(id)]).await.unwrap() == [true]
    }
}

fn key(id: &str) -> FactKey {
    FactKey::of_transition(&tenant(), &TransitionId::parse(id).unwrap())
}

async fn ready(net: &Net, regions: &[&'static str]) -> Vec<Member> {
    let members = net.start_all(regions).await;
    until_all_connected(&members).await;
    sleep(PROMPT).await;
    members
}

#[tokio::test(start_paused = true)]
async fn the_first_write_after_a_start_or_an_idle_hour_has_a_second_copy() {
    let members = ready(&Net::default(), &["eu", "eu"]).await;
    members[0].assert_copied("first").await;
    assert!(members[1].has("first").await);
    sleep(Duration::from_hours(1)).await;
    members[0].assert_copied("later").await;
    assert_eq!(members[0].cluster.answering_alone_for(), None);
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn regions_do_not_wait_for_each_other_and_report_nothing() {
    let members = ready(&Net::default(), &["eu", "us"]).await;
    members[0].assert_alone_at_once("t").await;
    members[0].assert_alone_at_once("t").await;
    assert_eq!(members[0].cluster.answering_alone_for(), None);
    assert_eq!(members[0].cluster.counts().writes_answered_alone.get(), 0);
    stop_all(members).await;
}

/// A feed leaves out the writes of other neighbours, so its end can be unacknowledged until the next heartbeat.
#[tokio::test(start_paused = true)]
async fn neighbours_that_all_take_writes_do_not_delay_each_other() {
    let members = ready(&Net::default(), &["eu", "eu", "eu"]).await;
    let write = async |(number, member): (usize, &Member)| {
        for round in 0..50 {
            member.assert_copied(&format!("t-{number}-{round}")).await;
        }
    };
    futures_util::future::join_all(members.iter().enumerate().map(write)).await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_hung_neighbour_delays_one_write_by_a_second_and_is_waited_for_when_it_is_back() {
    let net = Net::default();
    let members = ready(&net, &["eu", "eu"]).await;
    members.iter().for_each(|member| net.hang(&member.address));
    assert_eq!(members[0].post_and_wait("first").await, (1, SECOND));
    for number in 0..12 {
        members[0].assert_alone_at_once(&format!("t-{number}")).await;
        sleep(SECOND * 9 / 10).await;
    }
    assert!(members[0].cluster.answering_alone_for() > Some(SECOND * 10));
    assert_eq!(members[0].cluster.counts().writes_answered_alone.get(), 13);
    until("the report ends without a write", || members[0].cluster.answering_alone_for().is_none()).await;
    members[0].assert_copied("last").await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_retry_waits_for_the_copy_that_its_first_attempt_lacks() {
    let net = Net::default();
    let members = ready(&net, &["eu", "eu"]).await;
    members[0].post("a", "copied").await;
    members[0].assert_copied("copied").await;
    assert!(members[1].has("copied").await);
    members[1].assert_copied("copied").await;

    members.iter().for_each(|member| net.hang(&member.address));
    members[0].post("a", "stuck").await;
    assert_eq!(members[0].post_and_wait("stuck").await, (1, SECOND));
    members[0].assert_alone_at_once("stuck").await;
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_neighbour_delays_only_three_writes() {
    let net = Net::default();
    let slow = Spec { sync_time: Duration::from_millis(150), ..Spec::new(2, "eu") };
    let members = vec![net.start(Spec::new(1, "eu")).await, net.start(slow).await];
    until_all_connected(&members).await;
    sleep(SECOND).await;
    for number in 0..3 {
        assert_eq!(members[0].post_and_wait(&format!("waits-{number}")).await.0, 2);
    }
    for number in 0..5 {
        members[0].assert_alone_at_once(&format!("t-{number}")).await;
        sleep(SECOND * 20).await;
    }
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_quick_neighbour_makes_up_for_a_slow_one() {
    let net = Net::default();
    let mut members = net.start_all(&["eu", "eu"]).await;
    members.push(net.start(Spec { sync_time: SECOND * 2, ..Spec::new(3, "eu") }).await);
    until_all_connected(&members).await;
    for number in 0..20 {
        members[0].assert_copied(&format!("t-{number}")).await;
    }
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn the_neighbour_that_writes_do_not_need_gets_fewer_pages_and_is_soon_complete() {
    const WRITES: usize = 40;
    let net = Net::default();
    let mut members = Vec::new();
    for number in 1..=3 {
        members.push(net.start(Spec { sync_time: Duration::from_millis(1), ..Spec::new(number, "eu") }).await);
    }
    until_all_connected(&members).await;
    sleep(PROMPT).await;
    let mut neighbours = [&members[1], &members[2]];
    neighbours.sort_by_key(|member| member.projections.identity().node);
    // As when clients post all the time, there is always a write that waits.
    let awaiting = members[0].cluster.awaiting(None);
    let mut progress = [Vec::new(), Vec::new()];
    for number in 0..WRITES {
        members[0].assert_copied(&format!("t-{number}")).await;
        for (sequences, neighbour) in progress.iter_mut().zip(neighbours) {
            sequences.push(neighbour.projections.position().sequence);
        }
    }
    let [preferred, spare] = progress.map(|sequences| sequences.chunk_by(u64::eq).count());
    assert_eq!(preferred, WRITES);
    assert!(spare <= WRITES / 2, "the spare neighbour got {spare} pages");
    sleep(PROMPT).await;
    assert!(neighbours[1].has(&format!("t-{}", WRITES - 1)).await);
    drop(awaiting);
    stop_all(members).await;
}

/// The feed of the neighbour that stays begins anew, with another filter.
#[tokio::test(start_paused = true)]
async fn every_write_has_its_copy_while_a_third_node_stops() {
    let mut members = ready(&Net::default(), &["eu", "eu", "eu"]).await;
    let stopping = members.pop().unwrap();
    let writing = async {
        for number in 0..200 {
            members[0].assert_copied(&format!("t-{number}")).await;
        }
    };
    tokio::join!(writing, async {
        sleep(PROMPT).await;
        stopping.stop().await;
    });
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_neighbour_that_stops_or_joins_delays_no_write() {
    let net = Net::default();
    let mut members = ready(&net, &["eu", "eu"]).await;
    let stopping = members.pop().unwrap();
    let writer = &members[0];
    let writing = async {
        let mut copies = Vec::new();
        for number in 0..600 {
            let (count, waited) = writer.post_and_wait(&format!("t-{number}")).await;
            assert!(waited <= PROMPT, "write {number} has waited {waited:?}");
            copies.push(count);
            sleep(PROMPT).await;
        }
        copies.dedup();
        copies
    };
    let (copies, joined) = tokio::join!(writing, async {
        sleep(SECOND).await;
        stopping.stop().await;
        net.leave(2);
        sleep(SECOND).await;
        assert!(writer.cluster.answering_alone_for().is_some());
        net.start(Spec::new(3, "eu")).await
    });
    assert_eq!(copies, [2, 1, 2]);
    members.push(joined);
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn the_report_ends_when_the_last_neighbour_is_forgotten() {
    let net = Net::default();
    let mut members = ready(&net, &["eu", "us", "eu"]).await;
    let dead = members.pop().unwrap();
    let node = dead.cluster.node();
    dead.stop().await;
    net.leave(3);
    sleep(Duration::from_mins(2)).await;
    assert_eq!(members[0].cluster.answering_alone_for(), None, "it has acknowledged nothing yet");
    members[0].assert_alone_at_once("t").await;
    assert!(members[0].cluster.answering_alone_for().is_some());
    members[0].cluster.forget(node).await.unwrap();
    assert_eq!(members[0].cluster.answering_alone_for(), None);
    stop_all(members).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_does_not_count_the_member_that_it_has_replaced() {
    let net = Net::default();
    let mut members = ready(&net, &["us", "eu"]).await;
    members.pop().unwrap().stop().await;
    members.push(net.start(Spec { identity: 9, ..Spec::new(2, "eu") }).await);
    sleep(Duration::from_mins(1)).await;
    assert_eq!(members[1].cluster.members().len(), 2, "it knows the first node, and its own former self");
    members[1].assert_alone_at_once("t").await;
    assert_eq!(members[1].cluster.answering_alone_for(), None);
    stop_all(members).await;
}
