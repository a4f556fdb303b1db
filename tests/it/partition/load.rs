//! Clients that post at all nodes while a test does something to these.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use plimsoll_tests::cluster::{Cluster, until};
use plimsoll_tests::history::{History, Outcome};
use plimsoll_tests::machine::soak_time;
use plimsoll_tests::trace::{pending, resolved, transition};

/// Artifacts that all clients post to.
const ARTIFACTS: u64 = 6;

/// How many turns of a client these are used for. Then come others, as an artifact holds 10,000 refs.
const TURNS: u64 = 3_000;

/// How long a client waits for an answer before it gives up, and does not know.
const PATIENCE: Duration = Duration::from_secs(3);

/// Between two posts of a client: a test is no measurement.
pub(super) const PAUSE: Duration = Duration::from_millis(10);

/// The pause of a client. A soak test has a fifth of the load, as it reads everything back at its end.
pub(super) fn paced(pause: Duration) -> Duration {
    if soak_time().is_some() { 5 * pause } else { pause }
}

/// The pause of clients of which each node has one. A soak test has twice the nodes, which share that load.
pub(super) fn paced_at_each(pause: Duration) -> Duration {
    if soak_time().is_some() { 2 * paced(pause) } else { pause }
}

/// The URLs of all nodes for the command line, beginning with one of them.
pub(super) fn urls_from(cluster: &Cluster, first: u8) -> String {
    let mut urls: Vec<String> = cluster.numbers().map(|number| cluster.url(number)).collect();
    urls.rotate_left(usize::from(first) - 1);
    urls.join(",")
}

/// Repeats the work of a client, at each node in turn, while something happens.
pub(super) fn repeating(cluster: &Cluster, pause: Duration, mut work: impl FnMut(u8) + Send, happens: impl FnOnce()) {
    let (running, is_running) = mpsc::channel::<()>();
    let repeat = move || {
        for number in cluster.numbers().cycle() {
            work(number);
            if is_running.recv_timeout(paced(pause)) == Err(RecvTimeoutError::Disconnected) {
                return;
            }
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| cluster.network.as_client(repeat));
        let _running = running;
        happens();
    });
}

/// A ref that is known to be open.
struct Open {
    artifact: String,
    key: String,
    number: u64,
}

/// See the module.
pub(crate) struct Load<'a> {
    cluster: &'a Cluster,
    history: &'a History,
    acknowledged: Vec<AtomicU64>,
    open: Mutex<Vec<Open>>,
    is_over: AtomicBool,
}

/// The load ends with this, also where a test fails.
pub(super) struct End<'a>(pub(super) &'a AtomicBool);

impl Drop for End<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// Does something while a client posts at each node, named so that no two loads of a test post the same.
pub(crate) fn under_load<T>(cluster: &Cluster, history: &History, name: &str, work: impl FnOnce(&Load<'_>) -> T) -> T {
    under_load_at(cluster, cluster.numbers(), history, name, work)
}

/// As [`under_load`], with clients at some nodes only.
pub(crate) fn under_load_at<T>(
    cluster: &Cluster,
    numbers: impl IntoIterator<Item = u8>,
    history: &History,
    name: &str,
    work: impl FnOnce(&Load<'_>) -> T,
) -> T {
    let acknowledged = cluster.numbers().map(|_| AtomicU64::new(0)).collect();
    let (open, is_over) = (Mutex::default(), AtomicBool::new(false));
    let load = Load { cluster, history, acknowledged, open, is_over };
    thread::scope(|scope| {
        for number in numbers {
            let load = &load;
            scope.spawn(move || cluster.network.as_client(|| load.post_at(number, name)));
        }
        let _end = End(&load.is_over);
        work(&load)
    })
}

impl Load<'_> {
    /// Waits until each of these nodes has acknowledged `count` more transitions.
    #[track_caller]
    pub(crate) fn more(&self, numbers: impl IntoIterator<Item = u8>, count: u64) {
        let now = |number: u8| self.acknowledged[usize::from(number) - 1].load(Ordering::SeqCst);
        let wanted: Vec<(u8, u64)> = numbers.into_iter().map(|number| (number, now(number) + count)).collect();
        until("transitions are acknowledged", || wanted.iter().all(|(number, wanted)| now(*number) >= *wanted));
    }

    /// Posts at a node until the load is over: each transition opens a ref, and each third resolves one that any client has
    /// opened at any node.
    fn post_at(&self, number: u8, name: &str) {
        let client = self.cluster.client(number, PATIENCE);
        for turn in 0_u64.. {
            if self.is_over.load(Ordering::SeqCst) {
                return;
            }
            let resolving = if turn % 3 == 0 { self.open.lock().unwrap().pop() } else { None };
            let artifact = resolving.as_ref().map_or_else(
                || format!("artifact-{}", turn / TURNS * ARTIFACTS + turn % ARTIFACTS),
                |open| open.artifact.clone(),
            );
            let id = format!("{name}-{number}-{turn}");
            let mut refs = vec![pending(&id)];
            refs.extend(resolving.as_ref().map(|open| resolved(&open.key, open.number)));
            let transition = transition(&artifact, &id, &format!("s-{id}"), &refs);
            let mut outcome = self.history.post(&client, &transition);
            // One emitter tries again what it knows nothing of, the next leaves it.
            while outcome == Outcome::Unknown && turn % 2 == 0 && !self.is_over.load(Ordering::SeqCst) {
                thread::sleep(paced_at_each(PAUSE));
                outcome = self.history.post(&client, &transition);
            }
            if outcome.is_acknowledged() {
                self.acknowledged[usize::from(number) - 1].fetch_add(1, Ordering::SeqCst);
                let opened = Open { artifact, key: id, number: 1_000_000 * u64::from(number) + turn + 1 };
                self.open.lock().unwrap().push(opened);
            }
            thread::sleep(paced_at_each(PAUSE));
        }
    }
}
