//! Anti-entropy: compares fingerprints to find the facts that no feed has delivered.
//!
//! [`reconcile`] has the algorithm; this module decides when to run it, with one peer at a time. Heartbeats carry the fingerprint
//! of all facts, so equal replicas need no extra messages. A run starts when two replicas differ although their feeds are idle, and
//! at intervals if writes keep the feeds busy. It is also how facts go around a link that is down: no feed passes them on between regions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::reconcile::{self, Answer, Question, Range, Reconciliation};
use plimsoll_domain::projection::{Fingerprint, Transition};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_storage::error::{ReadError, WriteError};
use plimsoll_wire::peer::v1::{ANSWER_BYTES_MAX, Tip, decode_answer, decode_tip, encode_answer, encode_question};
use plimsoll_wire::record::v1::StoredFact;
use thiserror::Error;
use tokio::time::Instant;

use crate::context::Context;
use crate::members::roster::{Liveness, Peer, Watermark};
use crate::net::endpoint::Endpoint;
use crate::net::link::{Link, LinkError};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How long a difference from an idle peer must last. Two polls can be only a moment apart, if the first was late.
const UNCHANGED_MIN: Duration = Duration::from_millis(500);

/// The interval of runs while the feeds are busy.
const BUSY_INTERVAL: Duration = Duration::from_secs(60);

/// A member that is alive counts as unreachable after this many missed heartbeats, some time before its connection ends.
const SILENT_HEARTBEATS: u32 = 2;

/// While a node catches up, most missing facts are on their way, and a run would be expensive. It starts only if nothing has
/// changed for this many heartbeats, as when a refused fact blocks a feed, or after the long interval.
const STUCK_HEARTBEATS: u32 = 3;
const CATCHING_UP_INTERVAL: Duration = Duration::from_secs(600);

/// The least time between two runs with one peer. It doubles, up to the maximum, while the peer sends only facts that are purged
/// here.
const BACK_OFF: BackOff = BackOff::new(Duration::from_secs(5), Duration::from_secs(600));

/// How many of the peers whose feeds are not followed are compared in one round. Under load all of them differ, and each has almost all
/// facts.
const UNFOLLOWED_PER_ROUND: usize = 4;

/// How long a peer may take to answer one question.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(30);

const TIP_TIME_MAX: Duration = Duration::from_secs(10);

/// Fetched facts are stored together once they are this many, or have this size. Each write waits for a sync, and an answer may have
/// only a few facts.
const FACTS_PER_WRITE: usize = 1_000;
const BYTES_PER_WRITE: usize = ANSWER_BYTES_MAX;

/// A run failed. The facts that it has stored are kept.
#[derive(Debug, Error)]
pub(crate) enum RunError {
    #[error(transparent)]
    Link(#[from] LinkError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error("{0}")]
    Malformed(#[from] reconcile::Malformed),
    #[error("the data of this node is still being counted")]
    Counting,
    #[error("the difference is too large for one run")]
    TooMany,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) questions: u32,
    pub(crate) facts: u64,
    /// How many of the facts were new here.
    pub(crate) new: u64,
    /// How many of those no feed would have brought.
    pub(crate) missed: u64,
}

/// Fetches all facts that a peer has and this node lacks, and returns once they are durable.
pub(crate) async fn run_with(context: &Context, link: &Link, theirs: Fingerprint) -> Result<Run, RunError> {
    let own = context.projections.range_summary().ok_or(RunError::Counting)?;
    let mut reconciliation = Reconciliation::start(own.root(), theirs);
    let mut run = Run::default();
    let mut fetched = Vec::new();
    let mut fetched_bytes = 0;
    while let Some(question) = reconciliation.next(&own)? {
        let facts = reconciliation.handle_answer(ask(link, &question).await?, &own)?;
        run.questions += 1;
        context.counters.repair_questions.add(1);
        for (tenant, fact) in facts {
            fetched_bytes += fact.transition().map_or(0, Transition::text_bytes);
            fetched.push(StoredFact { tenant, fact });
        }
        if fetched.len() >= FACTS_PER_WRITE || fetched_bytes >= BYTES_PER_WRITE {
            store(context, std::mem::take(&mut fetched), &mut run).await?;
            fetched_bytes = 0;
        }
    }
    store(context, fetched, &mut run).await?;
    if run.questions >= reconcile::QUESTIONS_MAX {
        return Err(RunError::TooMany);
    }
    // Local fingerprints include facts that are not synced yet.
    context.projections.synced().await?;
    Ok(run)
}

async fn store(context: &Context, facts: Vec<StoredFact>, run: &mut Run) -> Result<(), WriteError> {
    if facts.is_empty() {
        return Ok(());
    }
    run.facts += facts.len() as u64;
    let stamps = Vec::from_iter(facts.iter().map(|stored| stored.fact.last));
    for (outcome, stamp) in context.projections.absorb(facts).await?.into_iter().zip(stamps) {
        // A fact from the future, or a full disk, ends the run. The next run finds the fact again.
        let accepted = outcome.inspect_err(|_| context.counters.facts_refused.add(1))?;
        if !accepted.repeated {
            run.new += 1;
            if !is_in_transit(context, stamp) {
                run.missed += 1;
                context.counters.repair_facts.add(1);
            }
        }
    }
    Ok(())
}

/// Whether a feed is probably about to bring the fact with this stamp. Under load each run finds such facts, and they show no fault.
fn is_in_transit(context: &Context, stamp: Timestamp) -> bool {
    let silence_max = context.options.silence_max();
    let is_flowing = |peer: &Peer| peer.link.is_some() && context.age_of(peer).is_some_and(|age| age <= silence_max);
    context.clock.time().since(stamp.time) <= silence_max && context.roster.peer(stamp.node, is_flowing) == Some(true)
}

async fn ask(link: &Link, question: &Question) -> Result<Answer, LinkError> {
    link.ask_for(Endpoint::Differ, encode_question(question), ANSWER_TIME_MAX, decode_answer).await
}

/// Answers a peer's question; `None` while the facts here are still being counted.
pub(crate) async fn answer(context: &Context, question: Question) -> Result<Option<Vec<u8>>, ReadError> {
    let answer = match question {
        Question::Compare(ranges) => {
            let Some(own) = context.projections.range_summary() else { return Ok(None) };
            reconcile::compare(&ranges, &own).expect("the question was checked: it names no leaf")
        }
        Question::Facts { ranges, after, have } => {
            let page = context.projections.facts_in(&ranges, after, &have, ANSWER_BYTES_MAX).await?;
            let facts = page.items.into_iter().map(|StoredFact { tenant, fact }| (tenant, fact));
            Answer::Facts { facts: facts.collect(), next: page.next }
        }
    };
    Ok(Some(encode_answer(&answer)))
}

/// The fingerprints of a peer and of this node at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Fingerprints {
    theirs: Fingerprint,
    own: Fingerprint,
}

/// A peer that differs.
struct Differing {
    node: NodeId,
    link: Link,
    fingerprints: Fingerprints,
    /// Whether each has applied the other's feed to its end.
    is_idle: bool,
    /// Whether either is catching up.
    is_catching_up: bool,
}

/// The longest time between two runs while replicas differ.
const fn interval(is_catching_up: bool) -> Duration {
    if is_catching_up { CATCHING_UP_INTERVAL } else { BUSY_INTERVAL }
}

/// Looks for peers that differ, for ever.
pub(crate) async fn run(context: Arc<Context>) {
    let mut before: BTreeMap<NodeId, (Fingerprints, Instant)> = BTreeMap::new();
    let mut asked = Instant::now();
    let mut unfollowed_asked = Instant::now();
    let mut latest = None;
    let mut latest_unfollowed = None;
    let mut back_offs: BTreeMap<NodeId, (Instant, BackOff)> = BTreeMap::new();
    loop {
        context.clock.ticker().tick(POLL_INTERVAL).await;
        if context.first_copy.is_running() {
            continue;
        }
        let Ok(own) = context.projections.fingerprint() else { continue };
        let differing = differing(&context, own);
        let needs_detour = needs_detour(&context);
        let since = |peer: &Differing| {
            before
                .get(&peer.node)
                .filter(|(fingerprints, _)| *fingerprints == peer.fingerprints)
                .map(|(_, since)| *since)
        };
        let is_due = |peer: &&Differing| {
            let may_retry =
                back_offs.get(&peer.node).is_none_or(|(asked, back_off)| asked.elapsed() >= back_off.next_pause());
            let unchanged = since(peer).map(|since| since.elapsed());
            let is_urgent = if peer.is_catching_up {
                unchanged.is_some_and(|time| time >= STUCK_HEARTBEATS * context.options.pulse)
            } else {
                needs_detour || (peer.is_idle && unchanged.is_some_and(|time| time >= UNCHANGED_MIN))
            };
            may_retry && (is_urgent || asked.elapsed() >= interval(peer.is_catching_up))
        };
        // Round robin, so that no peer is starved.
        let chosen = differing.iter().filter(|peer| Some(peer.node) > latest).find(is_due);
        if let Some(peer) = chosen.or_else(|| differing.iter().find(is_due)) {
            asked = Instant::now();
            latest = Some(peer.node);
            let run = repair(&context, &peer.link, (peer.node, peer.fingerprints.theirs)).await;
            let has_only_purged = run.is_some_and(|run| run.facts > 0 && run.new == 0);
            let mut back_off = back_offs.get(&peer.node).map_or(BACK_OFF, |(_, back_off)| *back_off);
            let was_at_limit = back_off.is_at_limit();
            if has_only_purged {
                back_off.failed();
            } else {
                back_off.reset();
            }
            if back_off.is_at_limit() && !was_at_limit {
                tracing::warn!(
                    peer = %peer.node,
                    "a peer keeps transitions that this node has purged: `retention_s` must be the same on all nodes"
                );
            }
            back_offs.insert(peer.node, (Instant::now(), back_off));
        }
        let is_ready = context.lifecycle.is_ready();
        let pause = if needs_detour && is_ready { BACK_OFF.next_pause() } else { interval(!is_ready) };
        if unfollowed_asked.elapsed() >= pause {
            unfollowed_asked = Instant::now();
            latest_unfollowed = compare_unfollowed(&context, own, latest_unfollowed).await;
        }
        before = differing
            .iter()
            .map(|peer| (peer.node, (peer.fingerprints, since(peer).unwrap_or_else(Instant::now))))
            .collect();
    }
}

/// Whether this node does not hear a member that others hear: the failure detector also probes through them.
fn needs_detour(context: &Context) -> bool {
    let now = context.clock.time();
    let silence_max = context.options.pulse * SILENT_HEARTBEATS;
    let is_silent = |peer: &Peer| peer.last_seen.is_some_and(|seen| now.since(seen) > silence_max);
    let is_unheard = |peer: &Peer| peer.link.is_none() || (peer.heartbeat.is_some() && is_silent(peer));
    let is_alive = |peer: &&Peer| !peer.entry.gone && peer.liveness != Liveness::Down;
    let unheard: Vec<(NodeId, Option<Duration>)> = context.roster.view(|peers| {
        let unheard = peers.values().filter(is_alive).filter(|peer| is_unheard(peer));
        unheard.map(|peer| (peer.entry.member.node, context.age_of(peer))).collect()
    });
    let is_relayed = |(node, age): (NodeId, Option<Duration>)| {
        context.roster.filter_for(node).is_none() && age.is_some_and(|age| age <= silence_max)
    };
    !unheard.into_iter().all(is_relayed) && !planted::has(Bug::NoDetour)
}

fn differing(context: &Context, own: Fingerprint) -> Vec<Differing> {
    let position = context.projections.position().sequence;
    let is_ready = context.lifecycle.is_ready();
    context.roster.view(|peers| {
        let differing = peers.iter().filter_map(|(node, peer)| {
            let heartbeat = peer.heartbeat?;
            let link = peer.link.clone()?;
            let theirs = heartbeat.facts;
            let is_followed = peer.outgoing_feeds > 0;
            let is_idle = heartbeat.sequence <= peer.watermark.sequence
                && (!is_followed || position <= peer.confirmations.acknowledged());
            let fingerprints = Fingerprints { theirs, own };
            let is_catching_up = !(is_ready && heartbeat.ready);
            (theirs != own).then(|| Differing { node: *node, link, fingerprints, is_idle, is_catching_up })
        });
        differing.collect()
    })
}

/// Polls the peers whose feeds this node does not follow. They send it no heartbeats, and their relay may fail to pass facts on.
/// It takes the next few after `latest`, and returns the last of them.
async fn compare_unfollowed(context: &Context, own: Fingerprint, latest: Option<NodeId>) -> Option<NodeId> {
    let mut unfollowed: Vec<(NodeId, Link)> = context.roster.view(|peers| {
        let links = peers.iter().filter(|(_, peer)| peer.heartbeat.is_none() && !peer.entry.gone);
        links.filter_map(|(node, peer)| Some((*node, peer.link.clone()?))).collect()
    });
    let done = unfollowed.partition_point(|(node, _)| Some(*node) <= latest);
    unfollowed.rotate_left(done);
    unfollowed.truncate(UNFOLLOWED_PER_ROUND);
    for (node, link) in &unfollowed {
        match ask_tip(link).await {
            Ok(tip) if tip.facts == own => {}
            Ok(tip) => drop(repair(context, link, (*node, tip.facts)).await),
            Err(error) => tracing::debug!(peer = %node, %error, "a peer did not report its state"),
        }
    }
    unfollowed.last().map(|(node, _)| *node)
}

/// The fingerprint of all a peer has.
async fn root_of(link: &Link) -> Result<Fingerprint, RunError> {
    match ask(link, &Question::Compare(vec![Range::WHOLE])).await? {
        Answer::Children(children) => Ok(children.into_iter().flatten().fold(Fingerprint::default(), Fingerprint::and)),
        Answer::Facts { .. } => Err(reconcile::Malformed::Answer.into()),
    }
}

/// Runs anti-entropy against a peer's present fingerprint.
pub(crate) async fn fetch_all(context: &Context, link: &Link) -> Result<(), RunError> {
    let theirs = root_of(link).await?;
    run_with(context, link, theirs).await.map(drop)
}

pub(crate) async fn ask_tip(link: &Link) -> Result<Tip, LinkError> {
    link.ask_for(Endpoint::Tip, Vec::new(), TIP_TIME_MAX, decode_tip).await
}

/// Fetches all that a peer has now. Returns the end of its feed, up to which all facts are then here.
pub(crate) async fn fetch_to_tip(context: &Context, link: &Link) -> Result<Watermark, RunError> {
    let Tip { incarnation, sequence, facts } = ask_tip(link).await?;
    run_with(context, link, facts).await?;
    Ok(Watermark { incarnation, sequence })
}

/// Runs anti-entropy, and logs the result.
async fn repair(context: &Context, link: &Link, (peer, theirs): (NodeId, Fingerprint)) -> Option<Run> {
    let run = run_with(context, link, theirs).await;
    match &run {
        Ok(Run { missed: 0, .. }) => {}
        Ok(Run { questions, missed, .. }) => {
            tracing::info!(peer = %peer, facts = missed, questions, "anti-entropy fetched missing changes from a peer");
        }
        Err(error) => tracing::warn!(peer = %peer, %error, "cannot compare the data with a peer"),
    }
    run.ok()
}
