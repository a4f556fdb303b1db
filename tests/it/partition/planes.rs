//! Load on both planes at once, with packages and validation, while one node after another is struck.

use plimsoll_tests::cluster::Cluster;
use plimsoll_tests::disk::Disk;
use plimsoll_tests::history::History;
use plimsoll_tests::machine::rounds;

use super::builds::Builds;
use super::ledger::{Written, all_vote, disks, form, leader, lose_power};
use super::load::{PAUSE, under_load};
use super::pushes::{self, Pushes};
use super::{cluster, comes_to_rest};

/// Room for what an hour brings.
const DISK_MEBIBYTES: u64 = 6_000;

/// What is filled byte by byte: the rest is taken at once.
const SHORT_MEBIBYTES: u64 = 32;

/// The node whose disk changes bits of files while others are struck: the others have good copies, whatever happens to one of them.
const DAMAGED: u8 = 2;

/// What happens to a node, in turn.
#[derive(Debug, Clone, Copy)]
enum Blow {
    FullDisk,
    PowerCut,
    Kill,
    Cut,
}

const BLOWS: [Blow; 4] = [Blow::FullDisk, Blow::PowerCut, Blow::Kill, Blow::Cut];

impl Blow {
    fn strike(self, cluster: &Cluster, number: u8, disk: &Disk) {
        match self {
            Self::FullDisk => {
                disk.fill_but(SHORT_MEBIBYTES);
                disk.fill();
            }
            Self::PowerCut => lose_power(cluster, number, disk),
            Self::Kill => cluster.kill(number),
            Self::Cut => cluster.network.cut_off(&[number]),
        }
    }

    fn mend(self, cluster: &Cluster, number: u8, disk: &Disk) {
        match self {
            Self::FullDisk => disk.make_room(),
            Self::PowerCut | Self::Kill => cluster.start(number),
            Self::Cut => cluster.network.mend(),
        }
    }
}

#[test]
fn both_planes_keep_working_under_rolling_faults() {
    let test = "both planes under load";
    let builds = Builds::new();
    let settings = [&pushes::SETTINGS[..], &builds.settings()].concat();
    let Some(cluster) = cluster(test, &["eu", "us", "ap"], &settings) else { return };
    let Some(disks) = disks(test, &cluster, DISK_MEBIBYTES) else { return };
    cluster.start_all();
    form(&cluster);
    let (written, pushes, history) = (Written::at_intervals(PAUSE), Pushes::default(), History::default());
    let strike = || {
        under_load(&cluster, &history, "load", |load| {
            for (round, blow) in (0..rounds()).zip(BLOWS.into_iter().cycle()) {
                let leader = leader(&cluster);
                // Each blow strikes the one that leads in every second turn.
                let struck = if (round + round / 4) % 2 == 0 { leader } else { leader % 3 + 1 };
                let disk = disks[usize::from(struck) - 1];
                pushes.damage(&cluster, DAMAGED);
                Builds::damage_mirror(&cluster, leader);
                blow.strike(&cluster, struck, disk);
                written.more(10);
                load.more(cluster.numbers().filter(|number| *number != struck), 20);
                blow.mend(&cluster, struck, disk);
                all_vote(&cluster);
                pushes.check_served(&cluster, DAMAGED);
                load.more(cluster.numbers(), 20);
            }
        });
    };
    builds.meanwhile(&cluster, || written.meanwhile(&cluster, || pushes.meanwhile(&cluster, strike)));
    comes_to_rest(&cluster, &history);
    written.check(&cluster);
    pushes.check(&cluster);
    builds.check(&cluster);
}
