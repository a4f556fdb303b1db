//! Each of the writer's invariants can fail.

use super::*;
use crate::StoredUsage;
use crate::projection::commit::writer::Decision;

fn decide(writer: &mut Writer, id: &str) -> Decision {
    writer.begin_group();
    writer.submit(&TenantId::parse("acme").unwrap(), &author(), post(draft("spec", id, "new"))).unwrap();
    writer.finish_group()
}

/// Checks a store with one unsynced fact, after `damage`.
fn check_after(damage: impl FnOnce(&mut Writer)) {
    let (_store, mut writer) = Fixture::open(Arc::new(Memory::new()), 7, |_| {});
    let decision = decide(&mut writer, "t-1");
    writer.commit(decision).1.unwrap();
    damage(&mut writer);
    writer.check();
}

#[test]
fn a_sound_store_passes() {
    check_after(|_| {});
}

#[test]
#[should_panic(expected = "synced 0 >= published 1")]
fn publishing_before_the_sync_is_found() {
    check_after(|writer| writer.shared.publish(1, Vec::new()));
}

#[test]
#[should_panic(expected = "committed 2 >= synced 3")]
fn committing_out_of_order_is_found() {
    check_after(|writer| {
        let (second, third) = (decide(writer, "t-2"), decide(writer, "t-3"));
        writer.commit(third).1.unwrap();
        writer.disk.sync().unwrap();
        writer.commit(second).1.unwrap();
    });
}

#[test]
#[should_panic(expected = "every decided fact is committed")]
fn a_lost_group_is_found() {
    check_after(|writer| drop(decide(writer, "t-2")));
}

#[test]
#[should_panic(expected = "the facts of the tenants add up")]
fn a_wrong_usage_is_found() {
    check_after(|writer| {
        writer.set_usage(&TenantId::parse("acme").unwrap(), StoredUsage::default());
    });
}

#[test]
#[should_panic(expected = "the range fingerprints add up")]
fn a_change_that_the_ranges_missed_is_found() {
    check_after(|writer| writer.fingerprint.sum ^= 1);
}
