//! What happens to clocks: one is stepped while its node runs, or is wrong when its node starts.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_node::platform::system_time;
use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::history::{History, Outcome};
use plimsoll_tests::trace::transition;

use super::load::under_load;
use super::{cluster, comes_to_rest, post, refused};

/// How far the clock of the third node is set off: twenty times what it may be.
const OFF_MS: i64 = 10_000;

/// `max_drift_ms`, as it is by default.
const DRIFT_MAX_MS: i64 = 500;

/// The time `millis` milliseconds from now, as sortable text.
fn now_and(millis: i64) -> String {
    let now = i128::from(system_time().get()) + i128::from(millis) * 1_000_000;
    UnixNanos::new(u64::try_from(now).unwrap()).to_text()
}

/// Three nodes, of which the third has a clock that is set, and clients that post while it is.
struct Scene {
    cluster: Cluster,
    history: History,
    posted: AtomicU32,
}

impl Scene {
    /// All of them run, each has told the others its time, and all are right.
    fn begin(test: &str) -> Option<Self> {
        // In regions of their own each follows each, and so all are judges.
        let cluster = cluster(test, &["eu", "us", "ap"], &[])?;
        cluster.clock(3).set(0);
        cluster.start_all();
        cluster.ready();
        Some(Self { cluster, history: History::default(), posted: AtomicU32::new(0) })
    }

    fn post(&self, number: u8, artifact: &str) -> Outcome {
        let id = format!("{artifact}-{}", self.posted.fetch_add(1, Ordering::SeqCst));
        post(&self.cluster, &self.history, number, &transition(artifact, &id, &format!("s-{id}"), &[]))
    }

    /// Posts something that has to be accepted, and returns its stamp.
    #[track_caller]
    fn stamp(&self, number: u8, artifact: &str) -> String {
        match self.post(number, artifact) {
            Outcome::Accepted(stamp) => stamp,
            outcome => panic!("{outcome:?}"),
        }
    }

    /// The first two nodes accept posts, and their stamps are of the moment: no other clock drags theirs along, beyond what
    /// is allowed. No other client posts to that artifact.
    #[track_caller]
    fn the_others_are_right(&self) {
        for number in [1, 2] {
            let before = now_and(0);
            let stamp = self.stamp(number, "right");
            let after = now_and(DRIFT_MAX_MS);
            assert!(before <= stamp && stamp <= after, "node {number}: {before} {stamp} {after}");
        }
    }

    /// Waits until the third node has fenced itself, and sees that it refuses posts, and serves reads.
    #[track_caller]
    fn is_fenced(&self) {
        until("its clock is seen to be off", || {
            self.the_others_are_right();
            self.cluster.state(3) == "clock_fenced"
        });
        assert_eq!(self.post(3, "fenced"), refused(503, "clock-fenced"));
        for path in ["/projections/artifact-1", "/projections/artifact-1/cursor", "/projections/artifact-1/transitions"]
        {
            assert!(self.cluster.get(3, path).is_object());
        }
        assert!([1, 2].iter().all(|number| self.cluster.state(*number) == "ready"));
    }

    #[track_caller]
    fn is_shown_as_fenced_by_the_others(&self) {
        until("the others say so", || {
            self.cluster.status(1)["members"].to_string().contains("is fenced, and refuses posts")
        });
    }

    /// A node that had caught up before is to be sent requests all the same.
    #[track_caller]
    fn says_so(&self) {
        let client = self.cluster.client(3, BOUND);
        let status = || self.cluster.network.as_client(|| client.get("/readyz")).map(|answer| answer.status);
        until("it has caught up", || status().is_ok_and(|status| status == 200));
        let readiness = self.cluster.get(3, "/readyz");
        let reason = "urn:plimsoll:problem:clock-fenced";
        assert_eq!((&readiness["ready"], &readiness["reason"]), (&false.into(), &reason.into()));
    }

    /// Waits until it takes writes again, by itself.
    #[track_caller]
    fn is_right_again(&self) {
        until("its clock is seen to be right", || {
            self.the_others_are_right();
            self.cluster.state(3) == "ready"
        });
    }

    /// Cuts the third node off, or mends that, and waits until all have seen it.
    #[track_caller]
    fn cut_off(&self) {
        let cluster = &self.cluster;
        cluster.network.cut_off(&[3]);
        until("the cut is seen", || [1, 2].iter().all(|other| !cluster.sees(*other, 3) && !cluster.sees(3, *other)));
    }

    /// Waits until what another node has accepted is visible at the third.
    #[track_caller]
    fn what_others_accept_is_read_there(&self) {
        let id = format!("told-{}", self.posted.fetch_add(1, Ordering::SeqCst));
        let told = post(&self.cluster, &self.history, 1, &transition("told", &id, "told", &[]));
        assert!(matches!(told, Outcome::Accepted(_)), "{told:?}");
        until("it is read there", || {
            let client = self.cluster.client(3, BOUND);
            self.cluster
                .network
                .as_client(|| client.get(&format!("/projections/told/cursor?contains={id}")))
                .unwrap()
                .status
                == 200
        });
    }

    /// The stamp of each artifact at the third node.
    fn stamps(&self) -> BTreeMap<String, String> {
        let listed = self.cluster.get(3, "/projections?limit=1000");
        assert!(listed["next"].is_null());
        let items = listed["items"].as_array().unwrap().iter();
        let text = |text: &serde_json::Value| text.as_str().unwrap().to_owned();
        let stamp = |token: String| token.rsplit_once('/').unwrap().0.to_owned();
        items.map(|item| (text(&item["artifact_id"]), stamp(text(&item["committed_version"])))).collect()
    }

    /// Steps the clock of the third node, which keeps its time and says so.
    #[track_caller]
    fn keeps_its_time(&self, ahead_ms: i64) {
        self.cluster.clock(3).set(ahead_ms);
        let before = now_and(-DRIFT_MAX_MS);
        let stamp = self.stamp(3, "stepped");
        assert!(before <= stamp && stamp <= now_and(DRIFT_MAX_MS), "{ahead_ms}: {before} {stamp}");
        let trouble = self.cluster.get(3, "/readyz")["trouble"].to_string();
        assert!(trouble.contains("the wall clock was stepped"), "{trouble}");
        self.the_others_are_right();
    }

    fn restart_with(&self, ahead_ms: i64) {
        self.cluster.stop(3);
        self.cluster.clock(3).set(ahead_ms);
        self.cluster.start(3);
    }
}

#[test]
fn a_node_whose_clock_is_stepped_keeps_its_time_also_when_it_is_cut_off() {
    let Some(scene) = Scene::begin("a clock that is stepped") else { return };
    let cluster = &scene.cluster;
    under_load(cluster, &scene.history, "load", |load| {
        for is_cut_off in [false, true] {
            if is_cut_off {
                scene.cut_off();
            }
            for ahead_ms in [7_200_000, -OFF_MS, 30 * 86_400_000] {
                scene.keeps_its_time(ahead_ms);
                load.more([1, 2, 3], 10);
            }
        }
        cluster.network.mend();
        scene.what_others_accept_is_read_there();
        cluster.clock(3).set(0);
        until("the trouble is over", || cluster.get(3, "/readyz")["trouble"].is_null());
    });
    comes_to_rest(cluster, &scene.history);
}

/// It takes no write until NTP has corrected it. A node that has slept sees the same jump to the time of the others.
#[test]
fn a_node_that_starts_with_a_wrong_clock_is_fenced_until_the_correction() {
    let Some(scene) = Scene::begin("a clock that is wrong at the start") else { return };
    let cluster = &scene.cluster;
    under_load(cluster, &scene.history, "load", |load| load.more([1, 2, 3], 20));
    for ahead_ms in [OFF_MS, -OFF_MS] {
        cluster.converged();
        scene.restart_with(ahead_ms);
        scene.is_fenced();
        scene.says_so();
        scene.is_shown_as_fenced_by_the_others();
        cluster.clock(3).set(0);
        scene.is_right_again();
        let before = now_and(-DRIFT_MAX_MS);
        let stamp = scene.stamp(3, "corrected");
        assert!(before <= stamp && stamp <= now_and(DRIFT_MAX_MS), "{before} {stamp}");
    }
    comes_to_rest(cluster, &scene.history);
}

/// No peer tells it that its clock is wrong, so its posts can win or lose unfairly. But it never stamps below its earlier stamps, and what
/// it stamps ahead moves no other clock: it replicates once its time has come.
#[test]
fn a_node_that_starts_cut_off_with_a_wrong_clock_harms_no_other_stamp() {
    let Some(scene) = Scene::begin("a wrong clock at a start without peers") else { return };
    let cluster = &scene.cluster;
    under_load(cluster, &scene.history, "load", |load| load.more([1, 2, 3], 20));
    scene.cut_off();
    let post_after_start = |artifact| {
        until("it has stopped waiting for its peers", || matches!(scene.post(3, "started"), Outcome::Accepted(_)));
        scene.stamp(3, artifact)
    };
    let before = scene.stamps();
    scene.restart_with(-OFF_MS);
    let back = post_after_start("back");
    assert!(before.values().all(|earlier| *earlier < back), "{back} {before:?}");
    scene.restart_with(OFF_MS);
    let soonest = now_and(OFF_MS);
    assert!(soonest <= post_after_start("ahead"));
    cluster.network.mend();
    scene.is_fenced();
    cluster.clock(3).set(0);
    until("what it stamped ahead is at another node", || {
        scene.the_others_are_right();
        cluster.network.as_client(|| cluster.client(1, BOUND).get("/projections/ahead").unwrap().status == 200)
    });
    assert!(soonest <= now_and(DRIFT_MAX_MS), "it was taken over before it was time");
    scene.is_right_again();
    comes_to_rest(cluster, &scene.history);
}
