//! A node that serves, until it ends or is stopped.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use plimsoll_cluster::cluster::{Cluster, ClusterTasks};
use plimsoll_domain::id::NodeId;
use plimsoll_domain::tokens::TokenEntry;
use plimsoll_ledger_cluster::blobs::BlobStore;
use plimsoll_ledger_server::ledger::node_ledger::consensus_of;
use plimsoll_server::http::access::BearerToken;
use plimsoll_server::http::app::App;
use plimsoll_server::http::rate_limits::IsExhausted;
use plimsoll_server::http::trial::Trial;
use plimsoll_server::settings::table::TOKENS;
use plimsoll_server::tasks::connections::ServerTask;
use plimsoll_server::tasks::error::StopError;
use plimsoll_server::tasks::supervisor::Supervisor;
use plimsoll_server::tasks::writer::WriterTask;
use plimsoll_storage::StoredIdentity;
use plimsoll_storage::directory::Directory;
use plimsoll_storage::error::WriteError;
use plimsoll_storage::format::Format;
use tokio::sync::watch;

use crate::backup::empty_ledger;
use crate::cluster::leaving;
use crate::cluster::ledger_tasks::LedgerTasks;
use crate::cluster::own_program::OwnProgram;
use crate::cluster::state::Overview;
use crate::observer::Observer;
use crate::reloading::Reloader;

/// A node that serves. Dropping it stops it without waiting; [`RunningNode::stop`] waits.
pub struct RunningNode {
    pub(crate) local_addr: SocketAddr,
    pub(crate) grpc_addr: Option<SocketAddr>,
    pub(crate) identity: StoredIdentity,
    pub(crate) format: Format,
    pub(crate) app: App,
    pub(crate) overview: Arc<Overview>,
    pub(crate) reloader: Reloader,
    pub(crate) stop: watch::Sender<bool>,
    pub(crate) server: ServerTask,
    pub(crate) cluster_tasks: Option<ClusterTasks>,
    pub(crate) ledger_tasks: Option<LedgerTasks>,
    pub(crate) supervisor: Supervisor,
    /// Copies of files are under way there.
    pub(crate) blobs: Option<BlobStore>,
    pub(crate) writer: WriterTask,
    /// Declared last: unlocked when nothing uses the engine any more.
    pub(crate) directory: Option<Directory>,
}

impl fmt::Debug for RunningNode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("RunningNode").field("local_addr", &self.local_addr).finish_non_exhaustive()
    }
}

impl RunningNode {
    /// Where it listens.
    #[must_use]
    pub const fn local_addr(&self) -> SocketAddr {
        self.local_addr
    }

    /// The URL of that.
    #[must_use]
    pub fn url(&self) -> String {
        let scheme = if self.app.https.is_some() { "https" } else { "http" };
        format!("{scheme}://{}", self.local_addr)
    }

    /// The address of its gRPC API, if it has one.
    #[must_use]
    pub const fn grpc_addr(&self) -> Option<SocketAddr> {
        self.grpc_addr
    }

    /// Hands out the program of this process at `GET /client`. A program that only embeds a node would not call this.
    pub fn hand_out_program(&self) {
        match OwnProgram::open() {
            Ok(program) => drop(self.overview.program.set(Arc::new(program))),
            Err(error) => tracing::warn!(%error, "cannot open the node's own program, so GET /client will answer 404"),
        }
    }

    /// From now on, answers 403 to a request whose host is not `localhost` or a loopback address.
    ///
    /// A web page can point its own name at this machine. That would let it read a node that needs no token, or has a public one.
    pub fn refuse_foreign_hosts(&self) {
        self.app.requests.is_loopback_only.store(true, Ordering::Relaxed);
    }

    /// Cuts the node off from its peers, or reconnects it, for a test. It has no effect on a single node.
    pub fn set_cut(&self, is_cut: bool) {
        if let Some(cluster) = &self.app.cluster {
            cluster.set_cut(is_cut);
        }
    }

    /// From now on, the node answers 429 to a tenant while `is_exhausted` says so, and 503 to all while `is_unready` does. No setting and
    /// no request leads here. For `plimsoll dev run`; not part of the API.
    #[doc(hidden)]
    pub fn inject_refusals(&self, is_exhausted: IsExhausted, is_unready: Box<dyn Fn() -> bool + Send + Sync>) {
        let _injected_before = self.app.rate_limits.is_exhausted.set(is_exhausted);
        let _injected_before = self.app.requests.is_unready.set(is_unready);
    }

    /// Its managed tokens and their revocations. For `plimsoll dev run`; not part of the API.
    #[doc(hidden)]
    #[must_use]
    pub fn managed_tokens(&self) -> Vec<TokenEntry> {
        self.app.managed_tokens.read().set.after(None).cloned().collect()
    }

    /// Stores such tokens. For `plimsoll dev run`; not part of the API.
    #[doc(hidden)]
    pub async fn add_managed_tokens(&self, entries: Vec<TokenEntry>) -> Result<(), WriteError> {
        self.app.managed_tokens.merge(entries).await
    }

    /// Refuses `/cluster/cut` until [`RunningNode::offer_trial`], because the tour of the demo makes cuts of its own.
    #[doc(hidden)]
    pub fn begin_tour(&self) {
        self.overview.is_in_tour.store(true, Ordering::Relaxed);
    }

    /// Lets every visitor of the console try a partition. That is only for a demo on one machine.
    pub fn offer_trial(&self, trial: Arc<dyn Trial>) {
        self.overview.is_in_tour.store(false, Ordering::Relaxed);
        let _offered_before = self.app.requests.trial.set(trial);
    }

    /// The node.
    #[must_use]
    pub const fn node_id(&self) -> NodeId {
        self.identity.node
    }

    /// For the simulator; not part of the API.
    #[doc(hidden)]
    #[must_use]
    pub fn observer(&self) -> Observer {
        Observer { app: self.app.clone() }
    }

    /// Where peers reach it, if it is no node alone.
    #[must_use]
    pub fn peer_address(&self) -> Option<&str> {
        self.app.cluster.as_ref().map(|cluster| cluster.here().peer.as_str())
    }

    /// The format of its store.
    #[must_use]
    pub const fn format(&self) -> Format {
        self.format
    }

    /// Tells balancers that the node stops soon: it serves on, and is not ready.
    pub fn drain(&self) {
        self.app.draining.store(true, Ordering::Relaxed);
        self.app.cluster.iter().for_each(Cluster::begin_stopping);
    }

    /// Leaves the cluster for good, before a stop. If the node cannot hand over within `time_max`, it stays a member and logs the reason.
    pub async fn leave_before_stop(&self, time_max: Duration) {
        if let Some(cluster) = &self.app.cluster {
            leaving::leave_before_stop(&self.app, cluster, &self.overview, time_max).await;
        }
    }

    /// Reloads the cluster key and the certificates now.
    pub fn reload(&self) {
        self.app.cluster.iter().for_each(Cluster::reload_certificates);
        self.reloader.reload_files();
    }

    /// Replaces the API tokens. The sessions and event streams of a token that is gone end at once.
    ///
    /// # Panics
    /// If there are more than [`TOKENS_MAX`](plimsoll_server::http::access::TOKENS_MAX).
    pub fn set_tokens(&self, tokens: Vec<BearerToken>) {
        self.reloader.set_tokens(tokens);
    }

    /// Reports that the API tokens could not be reloaded. All members show that until the next call of [`RunningNode::set_tokens`].
    pub fn report_failed_reload(&self, error: &str) {
        self.app.own_settings.record_reload(TOKENS, Err(error));
    }

    /// Waits until the node has ended by itself, which it does only if the projection store, the membership or the server has panicked.
    pub async fn ended(&mut self) {
        // `stop` reports the outcome, so the order does not matter.
        tokio::select! {
            biased;
            _ = self.server.ended() => {}
            _ = self.writer.ended() => {}
            () = panicked(self.cluster_tasks.as_mut()) => {}
            () = self.supervisor.panicked() => {}
        }
    }

    /// Hands over the lead of the ledger, stops taking connections, lets requests finish within the grace, writes and syncs what is
    /// queued, and closes the store.
    ///
    /// # Errors
    /// [`StopError`]; the node has stopped all the same.
    pub async fn stop(mut self) -> Result<(), StopError> {
        if let Some(ledger) = consensus_of(&self.app) {
            ledger.hand_over().await;
        }
        self.stop.send_replace(true);
        let served = self.server.ended().await;
        self.supervisor.stop().await;
        if let Some(blobs) = self.blobs {
            blobs.stop().await;
        }
        let ledger_written = match self.ledger_tasks {
            Some(tasks) => Some(tasks.stop().await),
            None => None,
        };
        if self.directory.is_some() {
            empty_ledger::note_if_empty(&self.app).await;
        }
        drop(self.overview);
        drop(self.reloader);
        drop(self.app);
        let clustered = match self.cluster_tasks {
            Some(tasks) => tasks.stop().await.map_err(|_| StopError::Cluster),
            None => Ok(()),
        };
        // The cluster had the last handle to the store, so the writer ends once its queue is empty.
        let written = self.writer.ended().await;
        if let Some(ledger_written) = ledger_written {
            ledger_written.await;
        }
        written.and(clustered).and(served)
    }
}

/// Waits until a task of the cluster has panicked; for ever, where there is no cluster.
async fn panicked(tasks: Option<&mut ClusterTasks>) {
    match tasks {
        Some(tasks) => tasks.panicked().await,
        None => std::future::pending().await,
    }
}
