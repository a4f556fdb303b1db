//! A branch that gets pushes and force pushes, and a worker that builds them, while a test does something to the nodes.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use plimsoll_tests::cli::{Background, text};
use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::trunk::{QUEUE, Trunk};
use serde_json::{Value, json};

use super::load::repeating;

/// Between two commits.
const PAUSE: Duration = Duration::from_millis(700);

/// Records that it ran, and fails for a commit whose title says so.
const BUILD: &str = r#"
    echo "$STOVEPIPE_METADATA" >> "$TEST/builds"
    echo "testing $STOVEPIPE_HEAD_URI"
    echo '{"projects": [{"name": "cart", "degree": 0}]}' > "$STOVEPIPE_RESULTS"
    git log -1 --format=%s | grep -q ^good
"#;

/// See the module.
pub(super) struct Builds {
    pub(super) trunk: Trunk,
}

impl Builds {
    /// `more` makes further tables of the configuration.
    pub(super) fn new(more: impl FnOnce(&Trunk) -> String) -> Self {
        let trunk = Trunk::empty();
        trunk.commit("good");
        let settings = "repository = 'acme/web'\npoll_s = 1\nlease_s = 10\npromote = 'refs/heads/green'";
        trunk.write("plimsoll.toml", &(trunk.queue_table("main", settings) + &more(&trunk)));
        Self { trunk }
    }

    /// The arguments that give a node the queue.
    pub(super) fn settings(&self) -> [&'static str; 2] {
        ["--config", text(&self.trunk.path("plimsoll.toml")).to_owned().leak()]
    }

    /// Commits and builds while something happens, and then until a good head is green. Returns the number of the last pull request.
    pub(super) fn meanwhile(&self, cluster: &Cluster, happens: impl FnOnce()) -> usize {
        let urls: Vec<String> = cluster.numbers().map(|number| cluster.url(number)).collect();
        let worker = cluster.network.as_client(|| Background::start(self.trunk.worker_at(&urls, BUILD)));
        worker.discard_output();
        let mut pull_requests = 0;
        let push = |_| {
            pull_requests += 1;
            if pull_requests % 7 == 0 {
                self.trunk.git(&["reset", "--hard", "HEAD~2"]);
            }
            self.trunk.commit(&format!("{} (#{pull_requests})", ["broken", "good", "good"][pull_requests % 3]));
        };
        repeating(cluster, PAUSE, push, happens);
        let head = self.trunk.commit("good");
        until("the head is green and promoted, and all slots are free", || {
            let is_done = |queue: Value| queue["promotion"]["commit"] == head && queue["building"] == json!([]);
            cluster.numbers().all(|number| is_done(cluster.get(number, QUEUE)))
        });
        assert_eq!(self.trunk.git(&["rev-parse", "green"]), head);
        pull_requests
    }

    /// Flips a bit in each pack of a node's mirror.
    pub(super) fn damage_mirror(cluster: &Cluster, number: u8) {
        let entries = |folder| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let files =
            entries(cluster.data(number).join("mirrors")).flat_map(|mirror| entries(mirror.join("objects/pack")));
        for pack in files.filter(|file| file.extension().is_some_and(|extension| extension == "pack")) {
            // The node may be rebuilding its mirror.
            let Some(mut bytes) = fs::read(&pack).ok().filter(|bytes| !bytes.is_empty()) else { continue };
            let middle = bytes.len() / 2;
            bytes[middle] ^= 1;
            let _ = fs::write(&pack, bytes);
        }
    }

    /// All nodes have the same requests, each verdict is the commit's own, and no attempt was built twice.
    pub(super) fn check(&self, cluster: &Cluster) {
        let requests = cluster.list(1, &format!("{QUEUE}/requests"));
        for number in cluster.numbers().skip(1) {
            assert!(cluster.list(number, &format!("{QUEUE}/requests")) == requests, "{number} has other requests");
        }
        let mut builds = BTreeMap::<String, usize>::new();
        for line in fs::read_to_string(self.trunk.path("builds")).unwrap().lines() {
            *builds.entry(serde_json::from_str::<Value>(line).unwrap()["mark"].to_string()).or_default() += 1;
        }
        assert!(builds.values().all(|count| *count == 1), "an attempt was built twice: {builds:?}");
        for (request, node) in requests.iter().zip(cluster.numbers().cycle()) {
            let attempts = request["attempts"].as_array().unwrap();
            match (request["state"].as_str().unwrap(), request["title"].as_str().unwrap().split(' ').next().unwrap()) {
                ("succeeded", "good") | ("failed", "broken") => {}
                ("superseded" | "given_up", _) => continue,
                _ => panic!("a wrong verdict, or none: {request}"),
            }
            let last = attempts.last().unwrap();
            assert!(builds.contains_key(&last["mark"].to_string()), "a verdict without a build: {request}");
            if last["log_package_id"].is_string() {
                let path = format!("{QUEUE}/requests/{}/attempts/{}/log", request["number"], attempts.len());
                let log = || cluster.network.as_client(|| cluster.client(node, BOUND).get(&path)).unwrap().text;
                until("the log is served", || log() == format!("testing {}\n", request["commit"].as_str().unwrap()));
            }
        }
    }
}
