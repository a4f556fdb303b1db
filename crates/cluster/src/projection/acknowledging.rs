//! Waits until a write is durable at several members, for clients that send `Plimsoll-Ack`.
//!
//! Followers acknowledge the facts that this node has stamped as part of its feed. A retried write may have been stamped elsewhere,
//! and feeds can filter such facts out, so members are polled for them. Comparing the artifact's state would not do, because
//! a superseded transition does not show in it. Nor would the key alone: a member may have the transition, but not the callback or the
//! time that came under the same id.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use plimsoll_domain::projection::{FactKey, Transition};
use plimsoll_store::error::ReadError;
use plimsoll_wire::peer::FRAME_BYTES_MAX;
use plimsoll_wire::peer::v1::{HELD_MAX, decode_held, encode_ask_covered, encode_ask_held};
use plimsoll_wire::record::v1::StoredFact;
use tokio::time::{Instant, sleep, timeout};

use crate::context::Context;
use crate::projection::earlier_releases;

/// How often members are asked again while they are waited for.
const ASK_INTERVAL: Duration = Duration::from_millis(100);

/// The size of a stored transition without the texts of its refs, at most.
const FACT_BYTES_MAX: usize = 8 << 10;

/// While one of these exists, followers acknowledge this node's feed without delay.
pub struct Awaiting(Arc<Context>);

impl Awaiting {
    pub(crate) fn begin(context: &Arc<Context>) -> Self {
        context.acks.awaited.fetch_add(1, Ordering::SeqCst);
        Self(Arc::clone(context))
    }
}

impl Drop for Awaiting {
    fn drop(&mut self) {
        self.0.acks.awaited.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Waits for acknowledgements of the feed up to its present end.
pub(crate) async fn replicated(context: &Context, members: u32, time_max: Duration) -> u32 {
    let sequence = context.projections.position().sequence;
    let mut acknowledged = context.roster.watch_acknowledged();
    let count = || context.roster.count_members(|peer| peer.acknowledged >= sequence);
    let enough = async {
        while count() < members {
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
    members: u32,
    time_max: Duration,
) -> Result<Vec<u32>, ReadError> {
    let deadline = Instant::now() + time_max;
    let questions = questions(context, keys)?;
    loop {
        let mut counts = Vec::with_capacity(keys.len());
        for question in &questions {
            counts.extend(holders(context, question).await);
        }
        if counts.iter().all(|count| *count >= members) || Instant::now() >= deadline {
            return Ok(counts);
        }
        sleep(ASK_INTERVAL).await;
    }
}

/// A question to all members about some facts.
struct Question {
    path: &'static str,
    frame: Vec<u8>,
    facts: usize,
}

/// The questions about some facts, in their order. Earlier releases are asked by key, as is every member for a fact that is purged here.
fn questions(context: &Context, keys: &[FactKey]) -> Result<Vec<Question>, ReadError> {
    let stored: Option<Vec<StoredFact>> = context.projections.facts_by_key(keys)?.into_iter().collect();
    let Some(stored) = stored.filter(|_| !earlier_releases::has_any(context)) else {
        let by_key = |keys: &[FactKey]| Question { path: "held", frame: encode_ask_held(keys), facts: keys.len() };
        return Ok(keys.chunks(HELD_MAX).map(by_key).collect());
    };
    let refs_bytes = stored.iter().filter_map(|stored| stored.fact.transition()).map(Transition::refs_text_bytes);
    let facts_max = FRAME_BYTES_MAX / (FACT_BYTES_MAX + refs_bytes.max().unwrap_or(0));
    let whole =
        |facts: &[StoredFact]| Question { path: "covered", frame: encode_ask_covered(facts), facts: facts.len() };
    Ok(stored.chunks(facts_max).map(whole).collect())
}

/// Counts the members that have each fact of a question, including this node.
async fn holders(context: &Context, question: &Question) -> Vec<u32> {
    let mut counts = vec![1; question.facts];
    for (_, _, answer) in context.ask_all(question.path, &question.frame, decode_held).await {
        for (count, is_held) in counts.iter_mut().zip(answer.unwrap_or_default()) {
            *count += u32::from(is_held);
        }
    }
    counts
}
