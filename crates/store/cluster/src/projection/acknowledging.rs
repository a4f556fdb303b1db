//! Waits until a write is durable at several members or in several regions, for clients that send `Plimsoll-Ack`.
//!
//! Followers acknowledge the facts that this node has stamped as part of its feed. A retried write may have been stamped elsewhere,
//! and feeds can filter such facts out, so members are polled for them. Comparing the artifact's state would not do, because
//! a superseded transition does not show in it. Nor would the key alone: a member may have the transition, but not the callback or the
//! time that came under the same id.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use plimsoll_domain::id::Region;
use plimsoll_domain::projection::{FactKey, Transition};
use plimsoll_storage::error::ReadError;
use plimsoll_wire::peer::FRAME_BYTES_MAX;
use plimsoll_wire::peer::v1::{HELD_MAX, decode_held, encode_ask_covered, encode_ask_held};
use plimsoll_wire::record::v1::StoredFact;
use tokio::time::{Instant, sleep, timeout};

use crate::context::Context;
use crate::members::roster::Peer;
use crate::net::endpoint::Endpoint;

/// How often members are asked again while they are waited for.
const ASK_INTERVAL: Duration = Duration::from_millis(100);

/// The size of a stored transition without the texts of its refs, at most.
const FACT_BYTES_MAX: usize = 8 << 10;

/// Where a write has to be on disk before it is acknowledged. This node and its region count, too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ack {
    Members(u32),
    Regions(u32),
}

impl Ack {
    /// How many members, or how many regions.
    pub const fn wanted(self) -> u32 {
        let (Self::Members(wanted) | Self::Regions(wanted)) = self;
        wanted
    }

    /// Whether the disk of this node is enough.
    pub const fn is_local(self) -> bool {
        self.wanted() <= 1
    }

    /// Counts members or regions, given the region of each member that has a write.
    fn count<'a>(self, holders: impl Iterator<Item = &'a Region>) -> u32 {
        let count = match self {
            Self::Members(_) => holders.count(),
            Self::Regions(_) => holders.collect::<BTreeSet<_>>().len(),
        };
        u32::try_from(count).unwrap_or(u32::MAX)
    }
}

/// Counts the members or the regions of this node and of the peers that match.
pub(crate) fn count(context: &Context, ack: Ack, matches: impl Fn(&Peer) -> bool) -> u32 {
    context.roster.view(|peers| {
        let others = peers.values().filter(|peer| !peer.entry.gone && matches(peer));
        ack.count(others.map(|peer| &peer.entry.member.region).chain([&context.options.region]))
    })
}

/// While one of these exists, the followers that a write waits for acknowledge this node's feed without delay.
pub struct Awaiting {
    context: Arc<Context>,
    /// `None` for the default wait, which is only for neighbours.
    ack: Option<Ack>,
}

impl Awaiting {
    pub(crate) fn begin(context: &Arc<Context>, ack: Option<Ack>) -> Self {
        let awaiting = Self { context: Arc::clone(context), ack };
        awaiting.writes().fetch_add(1, Ordering::SeqCst);
        awaiting
    }

    fn writes(&self) -> &AtomicUsize {
        if self.ack.is_some() { &self.context.acks.awaited } else { &self.context.acks.awaited_nearby }
    }
}

impl Drop for Awaiting {
    fn drop(&mut self) {
        self.writes().fetch_sub(1, Ordering::SeqCst);
    }
}

/// Waits for the writes that this node has stamped, up to a sequence.
pub(crate) async fn replicated(context: &Context, sequence: u64, ack: Ack, time_max: Duration) -> u32 {
    let mut acknowledged = context.roster.watch_acknowledged();
    let count = || count(context, ack, |peer| peer.confirmations.has(sequence));
    let enough = async {
        while count() < ack.wanted() {
            if acknowledged.changed().await.is_err() {
                return;
            }
        }
    };
    // After a timeout the caller gets the count so far.
    let _ = timeout(time_max, enough).await;
    count()
}

/// Polls the members until enough have each fact, or the time is over.
pub(crate) async fn replicated_facts(
    context: &Context,
    keys: &[FactKey],
    ack: Ack,
    time_max: Duration,
) -> Result<Vec<u32>, ReadError> {
    let deadline = Instant::now() + time_max;
    let questions = questions(context, keys)?;
    loop {
        let mut counts = Vec::with_capacity(keys.len());
        for question in &questions {
            counts.extend(count_holders(context, question, ack).await);
        }
        if counts.iter().all(|count| *count >= ack.wanted()) || Instant::now() >= deadline {
            return Ok(counts);
        }
        sleep(ASK_INTERVAL).await;
    }
}

/// A question to other members about some facts.
pub(super) struct Question {
    pub(super) endpoint: Endpoint,
    pub(super) frame: Vec<u8>,
    pub(super) facts: usize,
}

/// The questions about some facts, in their order. If one of them is purged here, the members are asked by key.
pub(super) fn questions(context: &Context, keys: &[FactKey]) -> Result<Vec<Question>, ReadError> {
    let stored: Option<Vec<StoredFact>> = context.projections.facts_by_key(keys)?.into_iter().collect();
    let Some(stored) = stored else {
        let by_key =
            |keys: &[FactKey]| Question { endpoint: Endpoint::Held, frame: encode_ask_held(keys), facts: keys.len() };
        return Ok(keys.chunks(HELD_MAX).map(by_key).collect());
    };
    let text_bytes = stored.iter().filter_map(|stored| stored.fact.transition()).map(Transition::text_bytes);
    let facts_max = FRAME_BYTES_MAX / (FACT_BYTES_MAX + text_bytes.max().unwrap_or(0));
    let whole = |facts: &[StoredFact]| Question {
        endpoint: Endpoint::Covered,
        frame: encode_ask_covered(facts),
        facts: facts.len(),
    };
    Ok(stored.chunks(facts_max).map(whole).collect())
}

/// Counts the members or the regions that have each fact of a question, including this node.
async fn count_holders(context: &Context, question: &Question, ack: Ack) -> Vec<u32> {
    let answers = context.ask_all(question.endpoint, &question.frame, decode_held).await;
    let count = |fact: usize| {
        let holders =
            answers.iter().filter(|(_, _, held)| held.as_ref().is_ok_and(|held| held.get(fact) == Some(&true)));
        ack.count(holders.map(|(_, region, _)| region).chain([&context.options.region]))
    };
    (0..question.facts).map(count).collect()
}
