//! The network of the ledger: implements [`Peers`] with the roster and a [`LinkPool`].
//!
//! Connecting can take longer than a Raft RPC may wait. So it happens in the background, and requests use the roster's connection
//! until it succeeds.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use http::StatusCode;
use plimsoll_domain::id::{NodeId, Region};
use plimsoll_store::error::Fence;
use plimsoll_wire::peer::HAS_LEDGER;
use plimsoll_wire::peer::ledger::{Answer, Question, decode_answer, encode_question};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::consensus::{Asking, Peers, Timing, Unanswered};
use crate::context::Context;
use crate::members::link_pool::LinkPool;
use crate::members::roster::Peer;
use crate::mutex::lock;
use crate::net::link::{Link, LinkError};

/// The least time between two attempts to connect.
const RETRY: Duration = Duration::from_secs(1);

/// A connection is replaced if it stays silent for this much longer than a leader needs to report that it has no quorum.
const SILENCE_MARGIN: Duration = Duration::from_millis(500);

/// A backstop: callers have shorter timeouts of their own.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(120);

pub(crate) struct LedgerLinks {
    context: Arc<Context>,
    pool: Arc<LinkPool>,
    connecting: Mutex<JoinSet<()>>,
}

impl LedgerLinks {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self { context, pool: Arc::default(), connecting: Mutex::default() }
    }

    /// The connection for a request to a node, and the timeout to use there.
    fn link(&self, node: NodeId) -> Option<(Link, Duration)> {
        let shared = |peer: &Peer| {
            let member = &peer.entry.member;
            let has_ledger = !peer.entry.gone && member.versions.newest >= HAS_LEDGER;
            has_ledger.then(|| (member.peer.clone(), peer.link.clone()))
        };
        let (address, shared) = self.context.roster.peer(node, shared)??;
        let silence_max = self.timing().quorum + SILENCE_MARGIN;
        let own = self.pool.with_slot(node, |slot| {
            let is_silent = slot.unanswered_since.is_some_and(|since| since.elapsed() > silence_max);
            if is_silent || slot.link.as_ref().is_some_and(|link| !link.is_open()) {
                // Fail pending requests now: some, such as a snapshot transfer, have long timeouts.
                if let Some(link) = slot.link.take() {
                    link.abort();
                }
                slot.unanswered_since = None;
            }
            if slot.link.is_none() && slot.may_connect() {
                slot.retry_at = Some(Instant::now() + RETRY);
                self.connect(node, address);
            }
            if slot.link.is_some() {
                slot.unanswered_since.get_or_insert_with(Instant::now);
            }
            slot.link.clone().map(|link| (link, ANSWER_TIME_MAX))
        });
        // The shared connection can be dead for long before it is replaced, so its timeout is short. Callers retry.
        own.or_else(|| Some((shared?, silence_max)))
    }

    fn connect(&self, node: NodeId, address: String) {
        let (context, pool) = (Arc::clone(&self.context), Arc::clone(&self.pool));
        let mut connecting = lock(&self.connecting);
        while connecting.try_join_next().is_some() {}
        connecting.spawn(async move {
            if let Err(error) = pool.connect(&context.dialer, node, &address, || context.greeting(false)).await {
                tracing::debug!(peer = %node, %error, "no connection for the ledger");
            }
        });
    }

    async fn ask_on(&self, node: NodeId, question: Question) -> Result<Answer, Unanswered> {
        if *self.context.cut.borrow() || self.context.is_out_of_ledger() {
            return Err(Unanswered::NotHeard);
        }
        let (link, time_max) = self.link(node).ok_or(Unanswered::NotHeard)?;
        match link.ask_for("ledger", encode_question(&question), time_max, decode_answer).await {
            Ok(answer) => {
                self.pool.with_slot(node, |slot| slot.unanswered_since = None);
                Ok(answer)
            }
            Err(error) => {
                tracing::debug!(peer = %node, %error, "a member did not answer a request about the ledger");
                Err(match error {
                    // The peer has no ledger, so the request had no effect.
                    LinkError::Status(StatusCode::SERVICE_UNAVAILABLE | StatusCode::NOT_FOUND) => Unanswered::NotHeard,
                    _ => Unanswered::Unknown,
                })
            }
        }
    }
}

impl Peers for LedgerLinks {
    fn members(&self) -> Vec<(NodeId, Region)> {
        let here = self.context.roster.here();
        // A leaving node omits itself, so that it gives up its leadership and its vote.
        let stays = self.context.lifecycle.is_staying();
        let here = stays.then(|| (here.node, here.region.clone()));
        let others = self.context.roster.view(|peers| {
            let members = peers.values().filter(|peer| !peer.entry.gone).map(|peer| &peer.entry.member);
            members.map(|member| (member.node, member.region.clone())).collect::<Vec<_>>()
        });
        here.into_iter().chain(others).collect()
    }

    fn common_version(&self) -> u16 {
        let here = self.context.roster.here().versions.newest;
        self.context.roster.view(|peers| {
            let members = peers.values().filter(|peer| !peer.entry.gone);
            let spoken = members.map(|peer| peer.entry.member.versions.newest);
            // Older ones follow no ledger.
            spoken.filter(|newest| *newest >= HAS_LEDGER).fold(here, u16::min)
        })
    }

    fn timing(&self) -> Timing {
        let farthest = self.context.roster.view(|peers| {
            let members = peers.values().filter(|peer| !peer.entry.gone);
            members.filter_map(|peer| Some(peer.offset()?.error * 2)).max()
        });
        Timing::within(farthest.unwrap_or_default())
    }

    fn may_lead(&self) -> bool {
        !matches!(self.context.projections.fence(), Some(Fence::Clock | Fence::Ahead | Fence::Uncompared))
    }

    fn ask(&self, node: NodeId, question: Question) -> Asking<'_> {
        Box::pin(self.ask_on(node, question))
    }
}
