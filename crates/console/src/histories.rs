//! How open pages learn that the history of a repository has changed. The ledger's server has the repositories.

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use plimsoll_domain::id::TenantId;
use tokio::sync::watch;
use tokio::sync::watch::error::RecvError;

/// The histories of all repositories that a node follows.
pub trait Histories: Send + Sync {
    /// A signal for each repository of a tenant.
    fn watch(&self, tenant: &TenantId) -> Vec<Box<dyn Signal>>;
}

/// A [`watch::Receiver`] whose value the console does not read.
pub trait Signal: Send + Sync {
    fn mark_unchanged(&mut self);

    fn changed(&mut self) -> BoxFuture<'_, Result<(), RecvError>>;
}

impl<Value: Send + Sync> Signal for watch::Receiver<Value> {
    fn mark_unchanged(&mut self) {
        Self::mark_unchanged(self);
    }

    fn changed(&mut self) -> BoxFuture<'_, Result<(), RecvError>> {
        Self::changed(self).boxed()
    }
}
