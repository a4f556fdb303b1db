//! The default wait of a write: for the disk of one neighbour, which is another member of this node's region.
//!
//! The wait never fails. A node waits only for neighbours that are [prompt](crate::members::roster::confirmations), and otherwise answers
//! alone, so that it keeps working when it is cut off. Each wait returns the number of disks that are known to have the write.
//!
//! Clients that need their copies send `Plimsoll-Ack`, and wait in [`acknowledging`].

use std::time::Duration;

use futures_util::future::{FutureExt as _, select_ok};
use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::projection::FactKey;
use plimsoll_storage::error::ReadError;
use plimsoll_wire::peer::v1::decode_held;
use tokio::time::{Instant, sleep, timeout};

use crate::context::Context;
use crate::members::roster::Peer;
use crate::members::roster::confirmations::PROMPT_TIME_MAX;
use crate::net::link::{Link, LinkError};
use crate::projection::acknowledging::{self, Question};

const WAIT_MAX: Duration = Duration::from_secs(1);

/// The pauses before a neighbour is asked again. Usually the fact is already on its way there.
const ASK_BACK_OFF: BackOff = BackOff::new(Duration::from_millis(5), Duration::from_millis(100));

/// Waits for the writes that this node has stamped, up to a sequence.
pub(crate) async fn of_feed(context: &Context, sequence: u64) -> u32 {
    let mut acknowledged = context.roster.watch_acknowledged();
    let copies = || context.roster.count_members(|peer| peer.confirmations.has(sequence));
    let confirming = async {
        while copies() == 1 && can_wait(context) && acknowledged.changed().await.is_ok() {}
        // A neighbour may have confirmed just before it disconnected.
        copies()
    };
    within_a_second(context, confirming).await
}

/// Waits for facts that were here before, wherever they were stamped. They count only if one neighbour has them all.
pub(crate) async fn of_facts(context: &Context, keys: &[FactKey]) -> Result<u32, ReadError> {
    let links: Vec<Link> = context.roster.view(|peers| {
        let prompt = peers.values().filter(|peer| is_prompt_neighbour(context, peer));
        prompt.filter_map(|peer| peer.link.clone()).collect()
    });
    if links.is_empty() {
        return Ok(1);
    }
    let questions = acknowledging::questions(context, keys)?;
    let asking = select_ok(links.iter().map(|link| until_held(link, &questions).boxed()));
    Ok(within_a_second(context, asking.map(|held| if held.is_ok() { 2 } else { 1 })).await)
}

async fn until_held(link: &Link, questions: &[Question]) -> Result<(), LinkError> {
    for Question { endpoint, frame, facts } in questions {
        let mut back_off = ASK_BACK_OFF;
        // The timeout of the whole wait must come first, because it starts the pause.
        while link.ask_for(*endpoint, frame.clone(), WAIT_MAX * 2, decode_held).await? != vec![true; *facts] {
            sleep(back_off.failed()).await;
        }
    }
    Ok(())
}

async fn within_a_second(context: &Context, confirming: impl Future<Output = u32>) -> u32 {
    timeout(WAIT_MAX, confirming).await.unwrap_or_else(|_| {
        let neighbours: Vec<_> = context.roster.view(|peers| {
            peers.iter().filter(|(_, peer)| is_neighbour(context, peer)).map(|(node, _)| *node).collect()
        });
        // This also ends the waits of all other writes.
        for node in neighbours {
            context.roster.update_and_notify(node, |peer| peer.confirmations.give_up(Instant::now()));
        }
        1
    })
}

/// Records that writes are acknowledged with one copy, although their client has not asked for that.
pub(crate) fn record_answer_alone(context: &Context, writes: usize) {
    if !has_neighbour(context) {
        return;
    }
    context.counters.writes_answered_alone.add(writes);
    context.acks.alone_since.lock().get_or_insert_with(|| {
        tracing::warn!("no other member of this region confirms writes in time: they are acknowledged with one copy");
        Instant::now()
    });
}

/// For how long this node has been answering alone. That ends as soon as the next write would wait, even if none comes.
pub(crate) fn alone_for(context: &Context) -> Option<Duration> {
    let mut alone_since = context.acks.alone_since.lock();
    let since = (*alone_since)?;
    if can_wait(context) {
        tracing::info!("writes wait for a second copy again");
        *alone_since = None;
    } else if !has_neighbour(context) {
        *alone_since = None;
    }
    alone_since.map(|_| since.elapsed())
}

/// Whether another neighbour comes before this one, and is prompt. One second copy is enough, so this one can get its pages later.
pub(crate) fn prefers_another(context: &Context, neighbour: NodeId) -> bool {
    context.roster.view(|peers| peers.range(..neighbour).any(|(_, peer)| is_prompt_neighbour(context, peer)))
}

fn can_wait(context: &Context) -> bool {
    context.roster.view(|peers| peers.values().any(|peer| is_prompt_neighbour(context, peer)))
}

pub(crate) fn has_neighbour(context: &Context) -> bool {
    context.roster.view(|peers| peers.values().any(|peer| is_neighbour(context, peer)))
}

/// A member whose address another node has taken does not count. It may be this node itself, before it lost its disk.
fn is_neighbour(context: &Context, peer: &Peer) -> bool {
    !peer.entry.gone && !peer.is_replaced && peer.entry.member.region == context.options.region
}

/// A member that stops closes its connections, so it delays no write. The round trip excludes a distant member before its first
/// confirmation: nodes without the setting `region` are all neighbours.
fn is_prompt_neighbour(context: &Context, peer: &Peer) -> bool {
    is_neighbour(context, peer)
        && peer.calls()
        && peer.heartbeat.is_some_and(|heartbeat| heartbeat.ready)
        && peer.offset().is_none_or(|offset| offset.error * 2 <= PROMPT_TIME_MAX)
        && peer.confirmations.is_prompt(Instant::now())
}
