//! Retired artifacts are purged, and no node brings them back.

use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::history::History;
use plimsoll_tests::trace::transition;

use super::load::under_load;
use super::repairs::run;
use super::{all_retired_is_purged, cluster, comes_to_rest, post, retire};

/// Short, so that something is purged all the time.
const RETENTION: [&str; 2] = ["--retention-s", "2"];

fn finds(cluster: &Cluster, number: u8, artifact: &str) -> bool {
    let client = cluster.client(number, BOUND);
    cluster.network.as_client(|| client.get(&format!("/projections/{artifact}"))).unwrap().status == 200
}

/// Artifacts that are retired at one node, while others are posted to everywhere, and a node is killed.
#[test]
fn retired_artifacts_are_purged_on_all_nodes_under_load() {
    let Some(cluster) = cluster("purging under load", &["eu", "us", "ap"], &RETENTION) else { return };
    let history = History::default();
    cluster.start_all();
    let old = |at: u8| format!("old-{at}");
    under_load(&cluster, &history, "load", |load| {
        for at in 0..24 {
            let answer = cluster.post(1 + at % 3, &transition(&old(at), &format!("{}-1", old(at)), "new", &[]));
            assert_eq!(answer.status, 201, "{answer:?}");
            retire(&cluster, 1 + at % 3, &old(at));
            load.more([1, 2, 3], 2);
            if at == 12 {
                cluster.kill(2);
                cluster.start(2);
                cluster.met();
            }
        }
    });
    cluster.converged();
    all_retired_is_purged(&cluster, 24);
    history.retired(24);
    comes_to_rest(&cluster, &history);
    // An id of a purged transition is a new one's.
    assert_eq!(cluster.post(3, &transition(&old(0), "old-0-1", "new", &[])).status, 201);
    cluster.converged();
    assert!(cluster.numbers().all(|number| finds(&cluster, number, &old(0))));
}

/// A node that is cut off goes on taking writes, and the others purge without it.
#[test]
fn a_long_partitioned_node_keeps_its_writes_and_revives_nothing_retired() {
    let Some(cluster) = cluster("a node that is away for long", &["eu", "us", "ap"], &RETENTION) else { return };
    let history = History::default();
    cluster.start_all();
    under_load(&cluster, &history, "before", |load| load.more([1, 2, 3], 10));
    assert_eq!(cluster.post(3, &transition("old", "old-1", "new", &[])).status, 201);
    cluster.converged();
    cluster.network.cut_off(&[3]);
    let alone = |at: u32| transition(&format!("alone-{}", at % 3), &format!("alone-{at}"), &format!("s-{at}"), &[]);
    assert!((0..9).all(|at| post(&cluster, &history, 3, &alone(at)).is_acknowledged()));
    let held = cluster.facts(2);
    retire(&cluster, 1, "old");
    // The transition goes, and the tombstone stays.
    until("the others have purged it", || {
        [1, 2].iter().all(|number| cluster.facts(*number) == held && !finds(&cluster, *number, "old"))
    });
    assert!(finds(&cluster, 3, "old"), "it was not told");
    cluster.network.mend();
    cluster.met();
    all_retired_is_purged(&cluster, 1);
    history.retired(1);
    assert!(cluster.numbers().all(|number| !finds(&cluster, number, "old") && finds(&cluster, number, "alone-0")));
    comes_to_rest(&cluster, &history);
}

/// While a member is down, a redo also marks the writes that were never undone.
#[test]
fn a_redo_while_a_member_is_down_does_not_keep_transitions_from_their_purge() {
    let Some(cluster) = cluster("a redo without a member", &["eu", "us", "ap"], &RETENTION) else { return };
    cluster.start_all();
    let artifacts = ["build/1", "build/2", "build/3"];
    for artifact in artifacts {
        assert_eq!(cluster.post(1, &transition(artifact, artifact, "done", &[])).status, 201);
    }
    until("it is undone", || run(&cluster, 1, &["artifacts", "undo", "--transition", "build/1", "--yes"]).code == 0);
    cluster.stop(3);
    assert_eq!(run(&cluster, 1, &["artifacts", "redo", "--prefix", "build/", "--yes"]).code, 3);
    cluster.start(3);
    cluster.met();
    assert_eq!(run(&cluster, 1, &[&["artifacts", "delete"][..], &artifacts].concat()).code, 0);
    let has_only_deletions =
        |number| cluster.list(number, "/writes").iter().all(|write| write["transition_id"].is_null());
    until("all members have purged them", || cluster.numbers().all(has_only_deletions));
    cluster.converged();
}
