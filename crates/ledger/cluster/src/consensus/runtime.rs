//! openraft's Tokio runtime, which also notices when one of openraft's tasks panics.
//!
//! openraft runs its core, its state machine and each follower's replication as tasks. If one of them panics, the metrics keep their last
//! values, and the Raft server looks healthy although it no longer works.

use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use openraft::{AsyncRuntime, OptionalSend, TokioRuntime};

tokio::task_local! {
    /// The watch of the Raft server to which the current task belongs.
    static WATCH: PanicWatch;
}

/// Knows whether a task of one Raft server has panicked.
#[derive(Debug, Clone, Default)]
pub(super) struct PanicWatch(Arc<AtomicBool>);

impl PanicWatch {
    pub(super) fn has_panicked(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Runs a future under this watch. So do the tasks that openraft spawns from it, and theirs.
    pub(super) async fn watch<F: Future>(self, future: F) -> F::Output {
        let finished = AssertUnwindSafe(WATCH.scope(self.clone(), future)).catch_unwind().await;
        finished.unwrap_or_else(|panic| {
            self.0.store(true, Ordering::Relaxed);
            tracing::error!(
                "the Raft server has panicked: this node does not take part in the ledger until it is restarted"
            );
            resume_unwind(panic)
        })
    }
}

#[derive(Debug)]
pub(super) struct Runtime(TokioRuntime);

impl AsyncRuntime for Runtime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T: Future<Output: OptionalSend> + OptionalSend + 'static>(future: T) -> Self::JoinHandle<T::Output> {
        match WATCH.try_with(PanicWatch::clone) {
            Ok(watch) => TokioRuntime::spawn(watch.watch(Box::pin(future))),
            Err(_) => TokioRuntime::spawn(future),
        }
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    /// openraft waits a microsecond between two reports of a sync. Tokio would round that up to a millisecond, so it ends at once.
    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        let now = <Self::Instant as openraft::Instant>::now();
        let is_brief = deadline <= now + Duration::from_micros(1);
        TokioRuntime::sleep_until(if is_brief { now - Duration::from_millis(1) } else { deadline })
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Self::Instant, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    /// No seed decides this generator. openraft draws only its election timeout from it, and `seat` leaves it a single value to draw.
    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}
