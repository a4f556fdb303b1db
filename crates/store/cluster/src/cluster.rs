//! The handle through which a node acts on its cluster. The methods that only report are in [`crate::status`].

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use plimsoll_domain::id::{ArtifactId, NodeId, TenantId};
use plimsoll_domain::projection::{FactKey, RefKey};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::TokenEntry;
use plimsoll_storage::error::{ReadError, WriteError};
use plimsoll_storage::projection::Projections;
use plimsoll_wire::peer::Frames;
use plimsoll_wire::peer::v1::{Member, decode_kept};
use tokio::sync::mpsc;

use crate::clock::NodeClock;
use crate::context::Context;
use crate::ledger::{Ledger, Members};
use crate::managed_tokens::{TokenStore, replication};
use crate::members::clock_fence;
use crate::members::init::{self, Formed, InitError};
use crate::members::leaving::{self, LeaveError};
use crate::members::own_settings::OwnSettings;
use crate::members::proxy::{self, ProxiedRequest, Unanswered};
use crate::members::roster_sync::ROSTER_NOTE;
use crate::net::cluster_key::ClusterKeys;
use crate::net::security::{Network, Security};
use crate::net::tls::TlsError;
use crate::projection::acknowledging::{self, Ack, Awaiting};
use crate::projection::read_repair::{self, Asked};
use crate::projection::second_copy;
use crate::projection::tokens_elsewhere::{self, TokenThere};
use crate::start;

pub use crate::error::ClusterError;
pub use crate::options::{Bootstrap, ClusterOptions, VoterReplacement};
pub use crate::start::{ClusterTasks, Panicked};

/// A running member of a cluster. Cheap to clone.
#[derive(Clone)]
pub struct Cluster {
    pub(crate) context: Arc<Context>,
}

impl fmt::Debug for Cluster {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Cluster").field("node", &self.context.node()).finish_non_exhaustive()
    }
}

impl Cluster {
    /// Starts the tasks of the cluster. The peer port is served when this returns. `seed` must differ from start to start.
    pub fn start(
        options: ClusterOptions,
        projections: Projections,
        ledger: Arc<dyn Ledger>,
        network: Network,
        clock: NodeClock,
        seed: u64,
    ) -> BoxFuture<'static, Result<(Self, ClusterTasks), ClusterError>> {
        Box::pin(async move {
            let (context, tasks) = start::start(options, projections, ledger, network, clock, seed).await?;
            Ok((Self { context }, tasks))
        })
    }

    /// What the ledger needs of the cluster.
    pub fn for_ledger(&self) -> Members {
        Members::of(&self.context)
    }

    /// Whether the stored roster has other members, regardless of the node's settings.
    ///
    /// # Errors
    /// The stored roster cannot be read.
    pub fn has_members(projections: &Projections) -> Result<bool, ClusterError> {
        let Some(note) = projections.note(ROSTER_NOTE)? else { return Ok(false) };
        let kept = decode_kept(Frames::only(&note)?)?;
        Ok(!kept.has_left && kept.roster.iter().any(|entry| !entry.gone))
    }

    /// Whether a member speaks only versions of the protocol before this one.
    pub fn has_member_before(&self, protocol: u16) -> bool {
        self.context.common_version() < protocol
    }

    /// Starts or ends a test partition between this node and all its peers.
    pub fn set_cut(&self, is_cut: bool) {
        tracing::warn!(is_cut, "the test partition of this node was switched");
        self.context.cut.send_replace(is_cut);
    }

    /// Call this before a write that gets a stamp. After a step of the wall clock it waits, a second at most, until the other members have
    /// said which time is right.
    pub async fn clock_checked(&self) {
        clock_fence::checked(&self.context).await;
    }

    /// Proxies a client's request to another member, and returns its response.
    pub fn proxy_request(
        &self,
        request: http::Request<Bytes>,
    ) -> BoxFuture<'_, Result<http::Response<Bytes>, Unanswered>> {
        Box::pin(proxy::proxy_request(&self.context, request))
    }

    /// The requests that other members proxy to this node. A node calls this once.
    pub fn take_proxied_requests(&self) -> mpsc::Receiver<ProxiedRequest> {
        let (taker, requests) = mpsc::channel(1);
        drop(self.context.proxy.taker.set(taker));
        requests
    }

    /// Makes followers acknowledge without delay until the result is dropped. Call it before a write that will wait for other
    /// members, because the write may be sent as soon as it is durable.
    pub fn awaiting(&self, ack: Option<Ack>) -> Awaiting {
        Awaiting::begin(&self.context, ack)
    }

    /// Waits briefly until a neighbour has the writes of this node up to a sequence. Returns how many disks are known to have them.
    pub async fn second_copy(&self, sequence: u64) -> u32 {
        second_copy::of_feed(&self.context, sequence).await
    }

    /// The same for facts that were here before, wherever they were stamped.
    pub async fn second_copy_of_facts(&self, keys: &[FactKey]) -> Result<u32, ReadError> {
        second_copy::of_facts(&self.context, keys).await
    }

    /// Records that these waits have found no second copy for some writes.
    pub fn record_answer_alone(&self, writes: usize) {
        second_copy::record_answer_alone(&self.context, writes);
    }

    /// Waits until enough members or regions have the writes of this node up to a sequence. Returns how many have them in time.
    pub async fn replicated(&self, sequence: u64, ack: Ack, time_max: Duration) -> u32 {
        acknowledging::replicated(&self.context, sequence, ack, time_max).await
    }

    /// Waits until enough members or regions have each of these facts. Returns how many have each in time.
    pub async fn replicated_facts(
        &self,
        keys: &[FactKey],
        ack: Ack,
        time_max: Duration,
    ) -> Result<Vec<u32>, ReadError> {
        acknowledging::replicated_facts(&self.context, keys, ack, time_max).await
    }

    /// Read repair: asks all members for some refs of an artifact, and returns once their answers are merged and durable.
    pub async fn ask_refs(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        refs: impl IntoIterator<Item = RefKey>,
    ) -> Result<Asked, WriteError> {
        read_repair::ask_refs(&self.context, tenant, artifact, refs).await
    }

    /// Asks all members for their version of an artifact, within the timeout of read repair.
    pub async fn tokens(&self, tenant: &TenantId, artifact: &ArtifactId) -> Vec<TokenThere> {
        tokens_elsewhere::tokens(&self.context, tenant, artifact).await
    }

    /// Whether this node may purge retired artifacts now. It has to have caught up, and its clock has to be right.
    pub fn may_purge(&self) -> bool {
        self.context.lifecycle.is_ready() && self.context.projections.fence().is_none()
    }

    /// Hands this node's data and vote over to other members, and leaves. It can come back only as a new node.
    pub fn leave(&self, time_max: Duration) -> BoxFuture<'_, Result<(), LeaveError>> {
        Box::pin(leaving::leave(&self.context, time_max))
    }

    /// Until the guard is dropped, other members do not rely on this node to keep their files.
    pub async fn begin_handover(&self) -> impl Send + use<'_> {
        self.context.lifecycle.handover.write().await
    }

    /// Tells this node that it is about to stop. From then on it does not take over the data of a member that leaves.
    pub fn begin_stopping(&self) {
        self.context.lifecycle.set_stopping();
    }

    /// Removes a dead member. It can come back only as a new node.
    pub fn forget(&self, node: NodeId) -> BoxFuture<'_, Result<(), LeaveError>> {
        Box::pin(leaving::forget(&self.context, node))
    }

    /// Starts the cluster and its ledger, unless they are formed. Returns once all members accept writes.
    pub fn init(&self) -> BoxFuture<'_, Result<Formed, InitError>> {
        Box::pin(init::run(&self.context))
    }

    pub fn managed_tokens(&self) -> TokenStore {
        self.context.tokens.clone()
    }

    /// Sends a token or its revocation to all members. Returns those that have not stored it within a few seconds.
    pub fn push_token(&self, entry: TokenEntry) -> BoxFuture<'_, Vec<Member>> {
        Box::pin(replication::push_to_all(&self.context, entry))
    }

    /// Fetches the managed tokens of all members. Returns those that have not answered within a few seconds.
    pub fn fetch_tokens(&self) -> BoxFuture<'_, Vec<Member>> {
        Box::pin(replication::fetch_from_all(&self.context))
    }

    /// What this node tells the other members about its settings.
    pub fn own_settings(&self) -> Arc<OwnSettings> {
        Arc::clone(&self.context.settings)
    }

    /// Replaces the cluster keys, if the peer port uses any.
    pub fn use_keys(&self, keys: &ClusterKeys) -> Result<(), TlsError> {
        match &self.context.dialer.security {
            Security::Plain => Ok(()),
            Security::Tls(tls) => tls.use_keys(keys),
        }
    }

    /// Reloads the certificate files now.
    pub fn reload_certificates(&self) {
        self.context.dialer.reload_certificates.notify_one();
    }

    /// When the first of this node's certificates expires. `None` without the setting `tls`.
    pub fn certificates_end(&self) -> Option<UnixNanos> {
        match &self.context.dialer.security {
            Security::Plain => None,
            Security::Tls(tls) if tls.is_derived() => None,
            Security::Tls(tls) => tls.current().certificates().map(|(_, certificate)| certificate.not_after).min(),
        }
    }
}
