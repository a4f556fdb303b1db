//! The signals that stop a worker or a job: SIGINT, SIGTERM and SIGHUP.

use std::io;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::select_all;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{sleep, timeout};

use super::is_hangup_ignored;

/// How long a worker that stops tries to report its attempt: enough for a failover, and within the 30 seconds of Kubernetes.
const REPORT_GRACE: Duration = Duration::from_secs(20);

/// The part of it that a second signal does not cut short: a terminal that closes sends two.
const REPORT_GRACE_MIN: Duration = Duration::from_secs(2);

/// Remembers whether the worker was told to stop.
pub(crate) struct Shutdown {
    signals: Vec<Signal>,
    is_requested: bool,
}

impl Shutdown {
    pub(crate) fn listen() -> io::Result<Self> {
        let hangup = (!is_hangup_ignored()).then(SignalKind::hangup);
        let kinds = [SignalKind::interrupt(), SignalKind::terminate()].into_iter().chain(hangup);
        Ok(Self { signals: kinds.map(signal).collect::<Result<_, _>>()?, is_requested: false })
    }

    /// Waits for the first signal, unless it has come already.
    pub(crate) async fn requested(&mut self) {
        if !self.is_requested {
            self.next_signal().await;
            self.is_requested = true;
        }
    }

    pub(crate) fn is_requested(&mut self) -> bool {
        self.requested().now_or_never().is_some()
    }

    pub(crate) async fn is_requested_within(&mut self, time: Duration) -> bool {
        timeout(time, self.requested()).await.is_ok()
    }

    /// Waits for the first signal, and then for the end of the grace period or a second signal.
    pub(crate) async fn forced(&mut self) {
        self.requested().await;
        sleep(REPORT_GRACE_MIN).await;
        let _ = timeout(REPORT_GRACE - REPORT_GRACE_MIN, self.next_signal()).await;
    }

    async fn next_signal(&mut self) {
        select_all(self.signals.iter_mut().map(|signal| Box::pin(signal.recv()))).await;
    }
}
