//! Owns the transfers that outlive their request. They are aborted when the node stops, since a large one would delay that.

use std::io;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

/// The running transfers, or `None` once stopped.
#[derive(Debug)]
pub(super) struct TransferTasks(Mutex<Option<JoinSet<()>>>);

impl Default for TransferTasks {
    fn default() -> Self {
        Self(Mutex::new(Some(JoinSet::new())))
    }
}

impl TransferTasks {
    /// Starts a transfer at once. The returned future fails if the node stops, and dropping it does not cancel the transfer.
    pub(super) fn spawn<T: Send + 'static>(
        &self,
        transfer: impl Future<Output = T> + Send + 'static,
    ) -> impl Future<Output = io::Result<T>> {
        let (sender, result) = oneshot::channel();
        if let Some(tasks) = self.0.lock().as_mut() {
            while tasks.try_join_next().is_some() {}
            tasks.spawn(async move { drop(sender.send(transfer.await)) });
        }
        async { result.await.map_err(|_| io::Error::other("the node stops")) }
    }

    /// Aborts all transfers, and starts no more.
    pub(super) async fn stop(&self) {
        let tasks = self.0.lock().take();
        if let Some(mut tasks) = tasks {
            tasks.shutdown().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    #[tokio::test]
    async fn stopping_aborts_running_transfers() {
        let transfers = TransferTasks::default();
        assert_eq!(transfers.spawn(async { 7 }).await.unwrap(), 7);
        let endless = transfers.spawn(pending::<()>());
        transfers.stop().await;
        assert!(endless.await.is_err());
        assert!(transfers.spawn(async { 7 }).await.is_err());
    }
}
