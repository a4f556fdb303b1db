//! There is only one cluster (*Single*), wherever and whenever `cluster init` is called.
//!
//! - Nodes that serve have one cluster id and one ledger. Another id may appear only once all disks that served the first are lost.
//! - When a call has formed the cluster, its members take writes. A fault excuses a failure, but not a member that still waits for `init`.
//!
//! Only runs with `bootstrap = false` are judged: other nodes may begin a cluster by themselves.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Loss;
use crate::history::Store;
use crate::history::forming::{FailedWrite, Forming, Sighting};

/// Nothing has disturbed the cluster before `first_fault`.
pub(crate) fn broken(forming: &Forming, losses: &[Loss], first_fault: Duration) -> Vec<String> {
    let mut broken = Vec::new();
    broken.extend(second_id("cluster", |sighting| sighting.cluster.as_deref(), forming, losses));
    broken.extend(second_id("ledger", |sighting| sighting.ledger.as_deref(), forming, losses));
    for FailedWrite { node, at, is_unformed, reason } in &forming.failed_writes {
        if *is_unformed || *at < first_fault {
            broken.push(format!("init had succeeded, and n{node} took no write at {at:?}: {reason}"));
        }
    }
    broken
}

fn second_id(noun: &str, id_of: fn(&Sighting) -> Option<&str>, forming: &Forming, losses: &[Loss]) -> Option<String> {
    let mut served: BTreeMap<Store, &str> = BTreeMap::new();
    for sighting in &forming.sightings {
        let Some(id) = id_of(sighting) else { continue };
        let Sighting { store: (node, _), at, .. } = *sighting;
        served.retain(|store, _| !losses.iter().any(|loss| loss.store == *store && loss.at <= at));
        if let Some(((other, _), other_id)) = served.iter().find(|(_, other_id)| **other_id != id) {
            return Some(format!("n{node} served the {noun} {id} at {at:?}, after n{other} had served {other_id}"));
        }
        served.insert(sighting.store, id);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::tests::lost;

    /// Two nodes serve the cluster `a` with the ledger `x`. Later a store serves these ids.
    fn followed_by(store: Store, cluster: Option<&str>, ledger: Option<&str>) -> Forming {
        let sighting = |store, second, cluster: Option<&str>, ledger: Option<&str>| Sighting {
            store,
            at: Duration::from_secs(second),
            cluster: cluster.map(str::to_owned),
            ledger: ledger.map(str::to_owned),
        };
        let first = |node| sighting((node, 0), 1, Some("a"), Some("x"));
        Forming { sightings: vec![first(1), first(2), sighting(store, 9, cluster, ledger)], ..Forming::default() }
    }

    #[test]
    fn a_second_cluster_or_ledger_is_found() {
        let found = |cluster, ledger| broken(&followed_by((3, 0), cluster, ledger), &[], Duration::ZERO);
        assert_eq!(found(Some("a"), Some("x")), [""; 0]);
        assert_eq!(found(None, None), [""; 0]);
        assert_eq!(found(Some("b"), None), ["n3 served the cluster b at 9s, after n1 had served a"]);
        assert_eq!(found(Some("a"), Some("y")), ["n3 served the ledger y at 9s, after n1 had served x"]);
    }

    #[test]
    fn a_wiped_node_may_begin_a_cluster_only_after_all_disks_are_lost() {
        let forming = followed_by((2, 1), Some("b"), Some("y"));
        assert_eq!(broken(&forming, &[lost(2, 5)], Duration::ZERO).len(), 2);
        assert_eq!(broken(&forming, &[lost(2, 5), lost(1, 10)], Duration::ZERO).len(), 2);
        assert_eq!(broken(&forming, &[lost(2, 5), lost(1, 5)], Duration::ZERO), [""; 0]);
    }

    #[test]
    fn a_fault_excuses_a_failed_write_unless_the_member_still_waits() {
        let write = FailedWrite { node: 2, at: Duration::from_secs(3), is_unformed: false, reason: "503".to_owned() };
        let mut forming = Forming { failed_writes: vec![write], ..Forming::default() };
        assert_eq!(broken(&forming, &[], Duration::MAX), ["init had succeeded, and n2 took no write at 3s: 503"]);
        assert_eq!(broken(&forming, &[], Duration::ZERO), [""; 0]);
        forming.failed_writes[0].is_unformed = true;
        assert_eq!(broken(&forming, &[], Duration::ZERO).len(), 1);
    }
}
