//! A member of the former cluster still runs after a restore.

use plimsoll_domain::id::ClusterId;
use tokio::time::sleep;

use super::*;
use crate::members::admission::agree_on_cluster;
use crate::members::cluster_id::{Claim, Declined};

fn spec(number: u8, seeds: &[u8]) -> Spec {
    Spec { seeds: seeds.iter().copied().map(address).collect(), ..Spec::new(number, "eu") }
}

async fn former(net: &Net, seeds: &[u8]) -> Member {
    let member = net.start(spec(1, seeds)).await;
    until("it is ready", || member.cluster.is_ready()).await;
    member.post("spec", "old").await;
    sleep(Duration::from_mins(3)).await;
    member
}

async fn restored(net: &Net, spec: Spec, replaces: ClusterId) -> Member {
    let (projections, writer) = open(spec.engine.clone(), spec.identity, &wall_clock(&Arc::default()));
    crate::found_cluster(&projections, Some(replaces)).await.unwrap();
    drop(projections);
    writer.await.unwrap();
    net.start(spec).await
}

async fn until_advised(member: &Member, words: &str) {
    until(words, || member.cluster.restore_conflict().is_some_and(|advice| advice.contains(words))).await;
}

#[tokio::test(start_paused = true)]
async fn both_sides_advise_stopping_the_former_member_even_if_only_one_calls() {
    for (old_seeds, new_seeds) in [(&[2][..], &[][..]), (&[], &[1])] {
        let net = Net::default();
        let old = former(&net, old_seeds).await;
        let new = restored(&net, spec(2, new_seeds), old.cluster.id()).await;
        until_advised(&old, "Stop this node").await;
        until_advised(&new, &format!("Stop {}", address(1))).await;
        assert!(new.cluster.seed_refusal().is_none_or(|advice| !advice.contains("empty")));
        old.stop().await;
        until("the advice is gone", || new.cluster.restore_conflict().is_none()).await;
        new.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_empty_node_joins_neither_cluster_until_the_former_one_has_stopped() {
    for bootstrap in [Bootstrap::Never, Bootstrap::Allowed] {
        let net = Net::default();
        let old = former(&net, &[3]).await;
        let disk = Memory::new();
        let new = restored(&net, Spec { engine: disk.clone(), ..spec(2, &[3]) }, old.cluster.id()).await;
        let empty = net.start(Spec { bootstrap, ..spec(3, &[1, 2]) }).await;
        until_advised(&empty, &format!("Stop {}", address(1))).await;
        assert!(empty.cluster.init().await.unwrap_err().to_string().contains("joins neither"));
        new.stop().await;
        sleep(Duration::from_mins(3)).await;
        assert!(empty.cluster.size() == 1 && !empty.cluster.is_ready());

        let new = net.start(Spec { engine: disk, seed: 22, ..spec(2, &[3]) }).await;
        old.stop().await;
        until("it has joined", || empty.cluster.is_ready() && empty.cluster.id() == new.cluster.id()).await;
        assert_eq!(empty.cluster.restore_conflict(), None);
        stop_all(vec![new, empty]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_empty_node_waits_for_the_restored_cluster_while_a_former_member_calls_but_does_not_answer() {
    for bootstrap in [Bootstrap::Never, Bootstrap::Allowed] {
        let net = Net::default();
        let old = former(&net, &[3]).await;
        let disk = Memory::new();
        let new = restored(&net, Spec { engine: disk.clone(), ..spec(2, &[3]) }, old.cluster.id()).await;
        let empty = net.start(Spec { bootstrap, ..spec(3, &[1, 2]) }).await;
        until_advised(&empty, "joins neither").await;
        new.stop().await;
        net.leave(1);
        sleep(Duration::from_mins(3)).await;
        until_advised(&empty, &format!("waits for the restored cluster at {}", address(2))).await;
        assert!(empty.cluster.id() != old.cluster.id() && !empty.cluster.is_ready());

        let new = net.start(Spec { engine: disk, seed: 22, ..spec(2, &[3]) }).await;
        until("it has joined", || empty.cluster.is_ready() && empty.cluster.id() == new.cluster.id()).await;
    }
}

/// That is what the node sees if the former member is stopped just after it has sent its hello.
#[tokio::test(start_paused = true)]
async fn the_hello_of_a_former_member_that_has_missed_the_survey_is_refused() {
    let net = Net::default();
    let old = former(&net, &[3]).await;
    let new = restored(&net, spec(2, &[]), old.cluster.id()).await;
    let empty = net.start(Spec { bootstrap: Bootstrap::Never, ..spec(3, &[1, 2]) }).await;
    until_advised(&empty, "joins neither").await;
    let context = &empty.cluster.context;
    let caller = Claim { calls_seed: true, ..old.cluster.context.identity.claim() };
    assert!(agree_on_cluster(context, &old.cluster.context.hello(), caller).is_err());
    assert_eq!(context.identity.accept(context.identity.claim(), caller), Err(Declined::Replaced));

    old.stop().await;
    until("it has joined", || empty.cluster.is_ready() && empty.cluster.id() == new.cluster.id()).await;
}

#[tokio::test(start_paused = true)]
async fn later_members_of_a_restored_cluster_recognise_the_former_one_too() {
    let net = Net::default();
    let old = former(&net, &[]).await;
    let mut members = vec![restored(&net, spec(2, &[]), old.cluster.id()).await];
    members.push(net.start(spec(3, &[2])).await);
    members.push(net.start(spec(4, &[2, 3])).await);
    until_all_connected(&members).await;
    let empty = net.start(spec(5, &[1, 4])).await;
    until_advised(&empty, &format!("Stop {}", address(1))).await;
    assert!(members.iter().all(|member| member.cluster.restore_conflict().is_none()));
}

#[tokio::test(start_paused = true)]
async fn two_restores_of_one_cluster_are_named_as_such() {
    let net = Net::default();
    let first = restored(&net, spec(1, &[]), ClusterId::new(99)).await;
    let second = restored(&net, spec(2, &[1]), ClusterId::new(99)).await;
    let empty = net.start(spec(3, &[1, 2])).await;
    for member in [&first, &second, &empty] {
        until_advised(member, "two separate restores").await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_empty_node_asks_again_when_its_seeds_appear_and_when_the_restore_is_given_up() {
    let net = Net::default();
    let old = former(&net, &[]).await;
    let new = restored(&net, spec(2, &[]), old.cluster.id()).await;
    let name = "nodes.example:1".to_owned();
    let empty = net.start(Spec { seeds: vec![name.clone()], bootstrap: Bootstrap::Never, ..spec(3, &[]) }).await;
    sleep(Duration::from_secs(30)).await;
    net.names.lock().unwrap().insert(name, vec![address(1), address(2)]);
    until_advised(&empty, "joins neither").await;

    new.stop().await;
    let _emptied = net.start(Spec { identity: 22, seed: 22, ..spec(2, &[1]) }).await;
    until("it has joined", || empty.cluster.is_ready() && empty.cluster.id() == old.cluster.id()).await;
}
