//! Owns the background tasks, and starts a task again after it has panicked.
//!
//! All nodes work on the same input, so a bug tends to hit all of them at once. If it ended the process, it would stop the projection
//! store in every region. So only the product of the failed task is down, until the task is started again.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use plimsoll_domain::back_off::BackOff;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

#[cfg(debug_assertions)]
use super::faults::Faults;
use super::health::{Health, Product};

const RESTART_BACK_OFF: BackOff = BackOff::new(Duration::from_secs(1), Duration::from_secs(60));

/// A task that has run this long before it fails starts over with the shortest back-off.
const STABLE_AFTER: Duration = Duration::from_mins(10);

/// Dropping it aborts the tasks. They hold the store open until then.
#[derive(Debug, Default)]
pub struct Supervisor {
    tasks: JoinSet<()>,
    pub health: Arc<Health>,
    has_panicked: bool,
    /// Each run of a supervised task holds a receiver.
    runs: watch::Sender<()>,
    /// For the tests of the products, which are in another crate.
    #[cfg(debug_assertions)]
    pub faults: Faults,
}

impl Supervisor {
    /// Runs a task that posts and cursors depend on. Its panic ends the node.
    pub fn spawn_essential(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        // The runtime's code for a task is compiled once for each type.
        self.tasks.spawn(task.boxed());
    }

    /// Runs a task of a product. After a panic, `task` is called again with another clone of `state`. A task that returns is done.
    pub fn spawn<State: Clone + Send + 'static, Task: Future<Output = ()> + Send + 'static>(
        &mut self,
        product: Product,
        state: State,
        task: impl Fn(State) -> Task + Send + 'static,
    ) {
        #[cfg(debug_assertions)]
        let task = self.faults.wrap(product, task);
        self.health.register(product);
        let running = self.runs.subscribe();
        let start = move || {
            let running = running.clone();
            JoinSet::from_iter([task(state.clone()).map(|()| drop(running)).boxed()])
        };
        self.tasks.spawn(restart_after_panics(Arc::clone(&self.health), product, Box::new(start)));
    }

    /// Waits until an essential task has panicked. It is cancel safe, and may be called again.
    pub async fn panicked(&mut self) {
        while !self.has_panicked {
            match self.tasks.join_next().await {
                Some(Err(error)) if error.is_panic() => {
                    tracing::error!(%error, "a task of the projection store has failed");
                    self.has_panicked = true;
                }
                // Some have nothing to do, and end at once.
                Some(_) => {}
                None => pending().await,
            }
        }
    }

    /// Ends the tasks, and waits for that.
    pub async fn stop(mut self) {
        self.tasks.shutdown().await;
        self.runs.closed().await;
    }
}

/// Each run is a task of the runtime, and no caught unwind, so that a simulation still ends at the first panic.
async fn restart_after_panics(health: Arc<Health>, product: Product, start: Box<dyn Fn() -> JoinSet<()> + Send>) {
    let mut back_off = RESTART_BACK_OFF;
    loop {
        let started_at = Instant::now();
        let mut run = start();
        let error = match run.join_next().await {
            Some(Err(error)) if error.is_panic() => error,
            _ => return,
        };
        if started_at.elapsed() >= STABLE_AFTER {
            back_off.reset();
        }
        let pause = back_off.failed();
        tracing::error!(product, %error, restart_in_s = pause.as_secs(), "a task has failed, and its subsystem is down");
        health.task_failed(product);
        sleep(pause).await;
        health.task_restarted(product);
        tracing::info!(product, "restarting a task that has failed");
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicBool, Ordering};

    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn the_panic_of_an_essential_task_is_detected_among_finished_and_running_tasks() {
        let mut supervisor = Supervisor::default();
        supervisor.spawn_essential(async {});
        supervisor.spawn_essential(async { panic!("on purpose") });
        supervisor.spawn_essential(pending());
        supervisor.panicked().await;
        supervisor.stop().await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_that_keeps_failing_backs_off_and_starts_over_after_a_stable_run() {
        let mut supervisor = Supervisor::default();
        let starts = Arc::new(Mutex::new(Vec::new()));
        supervisor.spawn("flaky", Arc::clone(&starts), async |starts| {
            starts.lock().unwrap().push(Instant::now());
            if starts.lock().unwrap().len() == 9 {
                sleep(STABLE_AFTER).await;
            }
            panic!("on purpose");
        });
        assert!(timeout(Duration::from_secs(1_000), supervisor.panicked()).await.is_err());
        let gaps: Vec<u64> = starts.lock().unwrap().windows(2).map(|pair| (pair[1] - pair[0]).as_secs()).collect();
        assert_eq!(gaps[..10], [1, 2, 4, 8, 16, 32, 60, 60, 601, 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_product_is_down_until_all_its_failed_tasks_have_restarted() {
        let mut supervisor = Supervisor::default();
        let pause = Duration::from_millis(600);
        for panics_after in [Duration::ZERO, pause] {
            supervisor.spawn("broken", Arc::new(AtomicBool::new(true)), move |is_first_run| async move {
                if is_first_run.swap(false, Ordering::Relaxed) {
                    sleep(panics_after).await;
                    panic!("on purpose");
                }
            });
        }
        supervisor.spawn("fine", (), |()| pending());
        sleep(pause * 2).await;
        let health = &supervisor.health;
        assert_eq!(health.trouble(|_| true).unwrap(), "down until a failed task has restarted: broken");
        assert_eq!(health.trouble(|product| product == "fine"), None);
        sleep(pause).await;
        assert_eq!(health.trouble(|_| true), None);
    }
}
