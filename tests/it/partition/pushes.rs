//! Folders that are pushed while a test does something to the nodes, and pulled once that is over. Every second one expires at once, so that
//! the bytes of files go while others bring the same.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read as _, Seek as _, Write as _};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use plimsoll_domain::digest::Digest;
use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::{BOUND, Cluster, until};

use super::load::{End, paced_at_each, urls_from};
use super::packages::files as stored_files;

/// What the nodes are to be told of packages.
pub(super) const SETTINGS: [&str; 4] = ["--retention-classes", "brief:2s,lasting:forever", "--expired-files-s", "2"];

/// Between two packages of a producer.
const PAUSE: Duration = Duration::from_secs(2);

/// So many packages have one of their files in common.
const EQUAL: usize = 5;

/// The number of packages that are damaged and checked at one node in each round.
const LOOKED_AT: usize = 12;

/// A package that was closed, and is to stay.
struct Closed {
    digest: String,
    number: usize,
}

/// See the module.
#[derive(Default)]
pub(super) struct Pushes {
    closed: Mutex<Vec<Closed>>,
    is_over: AtomicBool,
}

/// What is in the folder of a number.
fn files(number: usize) -> [(&'static str, Vec<u8>); 3] {
    let equal = format!("{}\n", number % EQUAL).repeat(10_000);
    [
        ("equal.txt", equal.into()),
        ("docs/own.txt", number.to_string().into()),
        ("large", vec![b'a' + (number % 26) as u8; 300_000]),
    ]
}

impl Pushes {
    /// Pushes at each node while something happens.
    pub(super) fn meanwhile(&self, cluster: &Cluster, happens: impl FnOnce()) {
        thread::scope(|scope| {
            for first in cluster.numbers() {
                scope.spawn(move || cluster.network.as_client(|| self.push(cluster, first)));
            }
            let _end = End(&self.is_over);
            happens();
        });
    }

    fn push(&self, cluster: &Cluster, first: u8) {
        let folder = cluster.folder().join(format!("pushed-at-{first}"));
        fs::create_dir_all(folder.join("docs")).unwrap();
        let nodes = cluster.numbers().count();
        let urls = urls_from(cluster, first);
        for number in (first.into()..).step_by(nodes) {
            files(number).iter().for_each(|(path, bytes)| fs::write(folder.join(path), bytes).unwrap());
            let is_brief = (number / nodes).is_multiple_of(2);
            let (class, subject) = (if is_brief { "brief" } else { "lasting" }, number.to_string());
            let push = [
                "packages",
                "push",
                text(&folder),
                "--producer",
                "ci",
                "--subject",
                &subject,
                "--retention-class",
                class,
            ];
            // A node that was struck may have begun it, and the same command goes on.
            let pushed = loop {
                let pushed = cli::run(&urls, &push);
                if pushed.code == 0 {
                    break pushed.json();
                } else if self.is_over.load(Ordering::SeqCst) {
                    return;
                }
            };
            if !is_brief {
                let digest = pushed["manifest_digest"].as_str().unwrap().to_owned();
                self.closed.lock().unwrap().push(Closed { digest, number });
            }
            if self.is_over.load(Ordering::SeqCst) {
                return;
            }
            thread::sleep(paced_at_each(PAUSE));
        }
    }

    /// The files of the latest packages that were closed, by the digests of their bytes: to look at all would take longer in each round.
    fn latest_files(&self) -> BTreeMap<String, Vec<u8>> {
        let closed = self.closed.lock().unwrap();
        let latest = closed.iter().rev().take(LOOKED_AT).flat_map(|closed| files(closed.number));
        latest.map(|(_, bytes)| (Digest::of(&bytes).to_string(), bytes)).collect()
    }

    /// Changes a bit of each of these files that a node has stored.
    pub(super) fn damage(&self, cluster: &Cluster, number: u8) {
        let latest = self.latest_files();
        for stored in stored_files(&cluster.data(number).join("blobs")) {
            let name = stored.file_name().unwrap().to_str().unwrap();
            // It may have expired, or be on its way.
            let file = || File::options().read(true).write(true).open(&stored).ok();
            let Some(mut file) = latest.keys().any(|digest| digest.ends_with(name)).then(file).flatten() else {
                continue;
            };
            let mut first = [0];
            if file.read_exact(&mut first).is_ok() {
                file.rewind().unwrap();
                // The disk may have no room for it, and then it stays as it was.
                let _ = file.write_all(&[first[0] ^ 1]);
            }
        }
    }

    /// Sees that a node gives out no wrong byte of them: the right ones, or none now.
    pub(super) fn check_served(&self, cluster: &Cluster, number: u8) {
        for (digest, bytes) in self.latest_files() {
            let path = format!("/blobs/{digest}");
            let got = cluster.network.as_client(|| cluster.client(number, BOUND).get(&path));
            if let Some(answer) = got.ok().filter(|answer| answer.status == 200) {
                assert!(answer.text.as_bytes() == bytes, "{path} at {number} has other bytes than were pushed");
            }
        }
    }

    /// Pulls all that was closed, each package at another node than the one before.
    pub(super) fn check(&self, cluster: &Cluster) {
        let closed = self.closed.lock().unwrap();
        assert!(!closed.is_empty(), "nothing could be pushed");
        let copy = cluster.folder().join("pulled");
        for (Closed { digest, number }, node) in closed.iter().zip(cluster.numbers().cycle()) {
            let pull = || cli::run(&cluster.url(node), &["packages", "pull", digest, text(&copy)]);
            until("a package is pulled", || cluster.network.as_client(|| pull().code == 0));
            for (path, bytes) in files(*number) {
                assert!(fs::read(copy.join(path)).unwrap() == bytes, "{path} of package {number} at {node}");
            }
            fs::remove_dir_all(&copy).unwrap();
        }
    }
}
