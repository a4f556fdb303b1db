//! A node's part in the ledger, as its cluster sees it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use plimsoll_cluster::ledger::{Ledger, Members, QuorumRisk};
use plimsoll_cluster::net::endpoint::Endpoint;
use plimsoll_cluster::net::link::{Body, Link, whole};
use plimsoll_cluster::net::request::{Refused, bytes_of, frame_of};
use plimsoll_domain::id::NodeId;
use plimsoll_ledger_storage::blobs::Blobs;
use plimsoll_ledger_storage::{LedgerDisk, LedgerWriter};
use plimsoll_ledger_wire::peer::{Answer, Question, decode_answer, encode_question};
use plimsoll_wire::peer::management::{Files, InitLedger};
use tokio::time::timeout;

use crate::blobs::{self, BlobStore, OwnFiles};
use crate::consensus::{self, Consensus, ConsensusOptions, LedgerState, StartError, WeakConsensus};
use crate::ledger_links::{ECHO_BYTES, LedgerLinks};
use crate::rpc_server::RpcServer;

/// Members go on joining a new ledger after this time, and the next rounds of `plimsoll cluster init` see that.
const FORMING_TIME_MAX: Duration = Duration::from_secs(6);

const SEAT_ANSWER_TIME_MAX: Duration = Duration::from_secs(10);

/// This node's part in the ledger. It is created before the cluster, which calls it. The node later starts Raft and the replication of files
/// through it, or calls [`LedgerMember::run_without_ledger`].
#[derive(Default)]
pub struct LedgerMember {
    /// Set when the node starts its ledger.
    consensus: Arc<OnceLock<WeakConsensus>>,
    /// Set instead if it starts none.
    runs_without_ledger: AtomicBool,
    files: Arc<OwnFiles>,
}

impl LedgerMember {
    /// Starts Raft on this node. `seed` must differ from start to start.
    pub fn start(&self, members: Members, disk: LedgerDisk, seed: u64) -> BoxFuture<'_, Result<Consensus, StartError>> {
        Box::pin(async move {
            // A node that has run alone before has a ledger of its own, which would compete with that of the cluster.
            if members.is_newcomer()
                && disk.ledger().seat()?.is_some()
                && disk.write_durably(LedgerWriter::clear_if_unused).await?
            {
                tracing::info!("discarded this node's empty ledger to join that of its cluster");
            }
            let options = ConsensusOptions {
                node: members.node(),
                disk,
                clock: members.clock().clone(),
                forms_alone: members.has_nobody_to_join(),
                voter_replacement: members.voter_replacement(),
                peers: Arc::new(LedgerLinks::new(members)),
                seed,
            };
            let consensus = Consensus::start(options).await?;
            // A node starts its ledger only once.
            let _ = self.consensus.set(consensus.downgrade());
            Ok(consensus)
        })
    }

    /// Tells the members that ask that this node starts no ledger, so that they do not wait for it to join.
    pub fn run_without_ledger(&self) {
        self.runs_without_ledger.store(true, Ordering::Relaxed);
    }

    /// Starts to serve this node's files to its peers, and to keep `copies` replicas of each.
    pub fn keep_blobs(&self, members: Members, blobs: Blobs, copies: usize) -> BlobStore {
        // A node does this only once.
        let _ = self.files.blobs.set(blobs.clone());
        BlobStore::replicated(members, Arc::clone(&self.consensus), Arc::clone(&self.files), blobs, copies)
    }

    fn consensus(&self) -> Option<Consensus> {
        self.consensus.get().and_then(WeakConsensus::upgrade)
    }

    fn runs_ledger(&self) -> bool {
        !self.runs_without_ledger.load(Ordering::Relaxed)
    }
}

impl Ledger for LedgerMember {
    fn answer<'a>(
        &'a self,
        members: &'a Members,
        peer: NodeId,
        endpoint: Endpoint,
        body: Incoming,
    ) -> BoxFuture<'a, Result<Body, Refused>> {
        Box::pin(async move {
            let rpc = || RpcServer { members, runs_ledger: self.runs_ledger(), consensus: self.consensus() };
            let files = &self.files;
            match endpoint {
                Endpoint::Ledger => rpc().answer(peer, body).await,
                Endpoint::LedgerTo(target) => RpcServer::relay(members, (peer, target), body).await,
                Endpoint::LedgerFrom(asker) => rpc().answer_relayed(asker, body).await,
                Endpoint::Echo => bytes_of(body).await.map(|_| whole(vec![0; ECHO_BYTES])),
                Endpoint::Blob => Ok(blobs::send(members, files, &frame_of(body).await?).await??),
                Endpoint::Hashes => Ok(blobs::hashes(files, &frame_of(body).await?).await??),
                Endpoint::Has => Ok(blobs::has(members, files, &frame_of(body).await?).await??),
                Endpoint::Copy => Ok(blobs::copy(files, body).await??),
                Endpoint::Keep => Ok(blobs::store(files, body).await??),
                _ => Err(Refused::Status(http::StatusCode::NOT_FOUND)),
            }
        })
    }

    fn files(&self) -> Files {
        if self.runs_ledger() { Files::Missing(self.files.missing.load(Ordering::Relaxed)) } else { Files::NotKept }
    }

    fn could_vote(&self) -> bool {
        self.consensus().is_some_and(|ledger| ledger.could_vote())
    }

    fn has_several_voters(&self) -> bool {
        self.consensus().is_some_and(|ledger| ledger.status().is_ok_and(|status| status.voters.len() > 1))
    }

    fn init_status(&self) -> Option<InitLedger> {
        let status = self.consensus().and_then(|ledger| ledger.status().ok());
        let ledger = status.map(|status| InitLedger {
            id: status.id,
            has_events: status.applied > 0,
            accepts_writes: status.state == LedgerState::Ready,
        });
        self.runs_ledger().then(|| ledger.unwrap_or_default())
    }

    fn form(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if let Some(ledger) = self.consensus()
                && let Ok(Err(error)) = timeout(FORMING_TIME_MAX, ledger.form()).await
            {
                tracing::info!(%error, "cannot form the ledger yet");
            }
        })
    }

    fn check_leave(&self) -> BoxFuture<'_, Result<(), QuorumRisk>> {
        Box::pin(async {
            match self.consensus() {
                Some(ledger) => consensus::check_leave(&ledger).await,
                None => Ok(()),
            }
        })
    }

    fn until_replaced(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if let Some(ledger) = self.consensus() {
                ledger.wait_until_replaced().await;
            }
        })
    }

    fn check_forget(
        &self,
        members: Members,
        node: NodeId,
        is_raft_member: bool,
    ) -> BoxFuture<'_, Result<(), QuorumRisk>> {
        Box::pin(async move {
            consensus::check_forget(&LedgerLinks::new(members), self.consensus().as_ref(), node, is_raft_member).await
        })
    }

    fn ask_if_raft_member<'a>(&'a self, link: &'a Link) -> BoxFuture<'a, bool> {
        Box::pin(async {
            let question = encode_question(&Question::Standing);
            let answer = link.ask_for(Endpoint::Ledger, question, SEAT_ANSWER_TIME_MAX, decode_answer).await;
            matches!(answer, Ok(Answer::Standing { seat: Some(_), .. }))
        })
    }
}
