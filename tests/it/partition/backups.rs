//! Backups that are taken while a test does something to the nodes, and the restore of the last one.

use std::time::Duration;

use plimsoll_tests::cli::{self, Run, text};
use plimsoll_tests::cluster::{Cluster, until};
use plimsoll_tests::node::{BACKUP_TOKEN, Node, Start};

use super::load::{repeating, urls_from};

const PAUSE: Duration = Duration::from_secs(20);

/// Each builds on those before it. A fault may fail it. Returns how many have succeeded.
pub(super) fn meanwhile(cluster: &Cluster, happens: impl FnOnce()) -> usize {
    let mut taken = 0;
    repeating(cluster, PAUSE, |first| taken += usize::from(back_up(cluster, first).code == 0), happens);
    taken
}

/// Takes one more, and starts a node of its own from that.
pub(super) fn restore_last(cluster: &Cluster, settings: &[&str]) -> Node {
    until("a backup succeeds", || cluster.network.as_client(|| back_up(cluster, 1).code == 0));
    let (backups, data) = (cluster.folder().join("backups"), cluster.folder().join("restored"));
    let restore = ["restore", text(&backups), "--data-dir", text(&data)];
    let restored = cluster.network.as_client(|| cli::run(&cluster.url(1), &restore));
    assert_eq!(restored.code, 0, "{restored:?}");
    Start::on(&data).arguments(settings).start().unwrap()
}

fn back_up(cluster: &Cluster, first: u8) -> Run {
    cli::run(&urls_from(cluster, first), &["--token", BACKUP_TOKEN, "backup", text(&cluster.folder().join("backups"))])
}
