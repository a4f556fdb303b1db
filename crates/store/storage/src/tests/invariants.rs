//! Each of the writer's invariants can fail.

use super::*;
use crate::StoredUsage;
use crate::projection::commit::committer::Committer;
use crate::projection::commit::group::{Decision, Room};

fn decide(committer: &mut Committer, id: &str) -> Decision {
    let mut group = committer.group(Room::Ample);
    group.submit(&TenantId::parse("acme").unwrap(), post(draft("spec", id, "new"))).unwrap();
    group.finish()
}

/// Checks a store with one unsynced fact, after `damage`.
fn check_after(damage: impl FnOnce(&mut Committer)) {
    let identity = StoredIdentity { node: NodeId::new(7), incarnation: 9 };
    let options = options(&Arc::new(START.into()), &Arc::default());
    let mut committer = Committer::open(Arc::new(Memory::new()), identity, options).unwrap();
    let decision = decide(&mut committer, "t-1");
    committer.commit(decision).1.unwrap();
    damage(&mut committer);
    committer.check();
}

#[test]
fn a_sound_store_passes() {
    check_after(|_| {});
}

#[test]
#[should_panic(expected = "synced 0 >= published 1")]
fn publishing_before_the_sync_is_found() {
    check_after(|committer| committer.state.shared.publish(1, Vec::new()));
}

#[test]
#[should_panic(expected = "committed 2 >= synced 3")]
fn committing_out_of_order_is_found() {
    check_after(|committer| {
        let (second, third) = (decide(committer, "t-2"), decide(committer, "t-3"));
        committer.commit(third).1.unwrap();
        committer.disk.sync().unwrap();
        committer.commit(second).1.unwrap();
    });
}

#[test]
#[should_panic(expected = "every decided fact is committed")]
fn a_lost_group_is_found() {
    check_after(|committer| drop(decide(committer, "t-2")));
}

#[test]
#[should_panic(expected = "the facts of the tenants add up")]
fn a_wrong_usage_is_found() {
    check_after(|committer| {
        committer.group(Room::Ample).set_usage(&TenantId::parse("acme").unwrap(), StoredUsage::default());
    });
}

#[test]
#[should_panic(expected = "the range fingerprints add up")]
fn a_change_that_the_ranges_missed_is_found() {
    check_after(|committer| committer.state.fingerprint.sum ^= 1);
}
