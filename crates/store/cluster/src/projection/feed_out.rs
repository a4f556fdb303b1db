//! The sending end of a feed: streams this node's log to a follower, with heartbeats in between.
//!
//! The log is the queue, so the only state of a follower is its position. A page is read when HTTP/2 flow control has room for it,
//! and the follower has acknowledged enough of the earlier ones. So a slow follower gets larger pages, and costs no memory.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::Fingerprint;
use plimsoll_domain::skew::Moment;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::error::ReadError;
use plimsoll_storage::projection::{FactPage, Position};
use plimsoll_wire::peer::v1::{
    Downstream, Echo, Follow, Page, Pulse, Recent, Relayed, Tip, Wanted, decode_upstream, encode_downstream, encode_tip,
};
use tokio::sync::mpsc::Sender;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::context::Context;
use crate::members::roster::{Peer, Watermark};
use crate::net::link::{FrameReader, LinkError};
use crate::projection::feed_choice::{EarlierForms, is_wanted};
use crate::projection::promises::Outbox;
use crate::projection::second_copy;

/// The target size of a page. It is small because a page is read and compressed on a thread that also serves clients.
const PAGE_BYTES_MAX: usize = 32 << 10;

/// The most pages that are sent and not acknowledged. Flow control counts bytes, and would allow 20,000 pages of one post. But HTTP/2 closes a
/// connection on which about 4,000 small frames wait to be read.
const PAGES_UNACKNOWLEDGED_MAX: usize = 1_024;

/// Heartbeats start fast, to measure the clock offset early. The interval then doubles up to the configured one.
const HEARTBEAT_FIRST: Duration = Duration::from_millis(50);

/// A neighbour learns how current other regions are only from this node's heartbeats, so their interval adds to its staleness. It gets this
/// many heartbeats in each configured interval, but no more than two a second.
const RELAY_HEARTBEATS: u32 = 4;
const RELAY_INTERVAL_MIN: Duration = Duration::from_millis(500);

/// The pause between pages for a neighbour that writes do not need. Larger pages cost both nodes less, and if the preferred neighbour
/// stalls, a write waits only this much longer.
const SPARE_PAUSE: Duration = Duration::from_millis(10);

/// Sends the feed until either side ends it.
pub(crate) async fn send_feed(
    context: &Context,
    follower: NodeId,
    follow: Follow,
    reader: FrameReader,
    sender: Sender<Bytes>,
) -> Result<(), LinkError> {
    let _following = Following::begin(context, follower);
    let echo = Mutex::new(None);
    let acknowledged = watch::Sender::new(0);
    let feed = FeedSender::new(context, follower, follow, sender, &echo);
    tokio::select! {
        biased;
        ended = read_acks(context, follower, reader, &echo, &acknowledged) => ended,
        ended = feed.run(acknowledged.subscribe()) => ended,
    }
}

/// Answers the question `tip`.
pub(crate) fn tip(context: &Context) -> Result<Vec<u8>, ReadError> {
    let Position { incarnation, sequence, .. } = context.projections.position();
    Ok(encode_tip(Tip { incarnation, sequence, facts: context.projections.fingerprint()? }))
}

/// Counts an open feed in the roster until it is dropped.
struct Following<'a> {
    context: &'a Context,
    follower: NodeId,
}

impl<'a> Following<'a> {
    fn begin(context: &'a Context, follower: NodeId) -> Self {
        context.roster.update(follower, |peer| peer.outgoing_feeds += 1);
        Self { context, follower }
    }
}

impl Drop for Following<'_> {
    fn drop(&mut self) {
        self.context.roster.update(self.follower, |peer| peer.outgoing_feeds = peer.outgoing_feeds.saturating_sub(1));
    }
}

async fn read_acks(
    context: &Context,
    follower: NodeId,
    mut reader: FrameReader,
    echo: &Mutex<Option<Echo>>,
    acknowledged: &watch::Sender<u64>,
) -> Result<(), LinkError> {
    while let Some(frame) = reader.next().await? {
        let upstream = decode_upstream(&frame)?;
        let received = context.clock.time();
        *echo.lock() = Some(Echo { sent: upstream.clock, received: received.get() });
        context.roster.set_last_seen(follower, received);
        // A peer cannot acknowledge more than exists.
        let sequence = upstream.sequence.min(context.projections.position().sequence);
        context.roster.acknowledge(follower, sequence, context.projections.own_facts_up_to());
        acknowledged.send_replace(sequence);
    }
    Ok(())
}

struct FeedSender<'a> {
    context: &'a Context,
    follower: NodeId,
    /// Whether the follower is in another region.
    is_remote: bool,
    wanted: Wanted,
    /// The position that the follower asked for.
    requested: Position,
    sender: Sender<Bytes>,
    echo: &'a Mutex<Option<Echo>>,
    recent: Recent,
    facts: Option<Fingerprint>,
    /// Watermarks to relay once the feed has reached this sequence.
    relayed: Option<(u64, Vec<RemoteProgress>)>,
    promises: Outbox,
    /// The ends of the pages that were sent and are not acknowledged, oldest first.
    unacknowledged: VecDeque<u64>,
    /// Facts up to this sequence may have replaced writes of this node before the follower got those, in this conversation or an earlier one.
    maybe_missed_up_to: u64,
}

/// A snapshot of this node's progress with another node's feed.
struct RemoteProgress {
    node: NodeId,
    watermark: Watermark,
    as_of: Moment,
}

impl<'a> FeedSender<'a> {
    fn new(
        context: &'a Context,
        follower: NodeId,
        follow: Follow,
        sender: Sender<Bytes>,
        echo: &'a Mutex<Option<Echo>>,
    ) -> Self {
        let here = context.projections.position();
        let requested = Position { node: here.node, incarnation: follow.incarnation, sequence: follow.after };
        Self {
            context,
            follower,
            is_remote: context.roster.is_remote(follower),
            wanted: follow.wanted,
            requested,
            sender,
            echo,
            recent: Recent::default(),
            facts: None,
            relayed: None,
            promises: Outbox::default(),
            unacknowledged: VecDeque::new(),
            maybe_missed_up_to: context.projections.own_replacements_up_to(),
        }
    }

    async fn run(mut self, mut acknowledged: watch::Receiver<u64>) -> Result<(), LinkError> {
        let projections = &self.context.projections;
        let mut progress = projections.watch_progress();
        let mut ready = self.context.lifecycle.watch_ready();
        let mut at = self.begin().await?;
        let mut interval = HEARTBEAT_FIRST.min(self.context.options.pulse);
        let mut due = Instant::now();
        let followed = self.context.clock.followed();
        loop {
            // This node's time was set. A slow follower would apply the old offset to new readings, and report its data as fresher
            // than it is. End the feed, so that it measures again.
            if self.context.clock.followed() != followed {
                return Ok(());
            }
            let clock = self.context.clock.time();
            let durable = progress.borrow_and_update().durable;
            if self.wanted == Wanted::Own && !self.context.projections.may_have_own_after(at.sequence) {
                at.sequence = at.sequence.max(durable);
            }
            if Instant::now() >= due {
                self.send_heartbeat(at, durable, clock).await?;
                let interval_max = self.heartbeat_interval();
                interval = (interval * 2).min(interval_max);
                due = if interval < interval_max {
                    Instant::now() + interval
                } else {
                    // All feeds share one wakeup.
                    self.context.clock.ticker().next_tick(interval)
                };
                // Sending may have blocked, so read the clock again.
                continue;
            }
            let has_room = self.has_room(*acknowledged.borrow_and_update());
            if at.sequence < durable && has_room {
                at = self.send_page(at).await?;
                if at.sequence >= durable && self.is_spare() {
                    tokio::time::sleep(SPARE_PAUSE).await;
                }
                continue;
            }
            tokio::select! {
                biased;
                changed = progress.changed(), if has_room => if changed.is_err() { return Ok(()) },
                changed = acknowledged.changed(), if !has_room => if changed.is_err() { return Ok(()) },
                // Neighbours wait for this node's disk only once they know that it is ready.
                _ready = ready.changed() => due = Instant::now(),
                () = sleep_until(due) => {}
            }
        }
    }

    fn heartbeat_interval(&self) -> Duration {
        let pulse = self.context.options.pulse;
        let roster = &self.context.roster;
        let is_remote = |peer: &Peer| !peer.entry.gone && peer.entry.member.region != roster.here().region;
        let relays = self.wanted != Wanted::Own && roster.view(|peers| peers.values().any(is_remote));
        if relays { (pulse / RELAY_HEARTBEATS).max(RELAY_INTERVAL_MIN).min(pulse) } else { pulse }
    }

    fn has_room(&mut self, acknowledged: u64) -> bool {
        let done = self.unacknowledged.partition_point(|end| *end <= acknowledged);
        self.unacknowledged.drain(..done);
        self.unacknowledged.len() < PAGES_UNACKNOWLEDGED_MAX
    }

    /// Sends the start position: the requested one, or the beginning if that is unknown here.
    async fn begin(&mut self) -> Result<Position, LinkError> {
        let here = self.context.projections.position();
        if self.requested.incarnation == here.incarnation && self.requested.sequence > here.sequence {
            tracing::warn!(
                peer = %self.follower,
                "a member has data of this node that is missing here: it was restored without --restored, and fetches that now"
            );
            self.context.roster.set_lacks_own_facts();
        }
        let at = if self.context.projections.knows(self.requested) {
            self.requested
        } else {
            Position { sequence: 0, ..here }
        };
        let at = if self.wanted == Wanted::Own && planted::has(Bug::RelayLoses) { here } else { at };
        self.context.roster.update(self.follower, |peer| peer.confirmations.begin_feed(at.sequence, here.sequence));
        self.send(&Downstream::Begins { incarnation: at.incarnation, after: at.sequence }).await?;
        Ok(at)
    }

    async fn read_page(&mut self, at: Position) -> Result<FactPage, LinkError> {
        let projections = &self.context.projections;
        let earlier =
            if at.sequence < self.maybe_missed_up_to { EarlierForms::MaybeMissed } else { EarlierForms::Sent };
        let mut page = self.read_filtered(at, earlier).await?;
        if !page.has_gap {
            return Ok(page);
        }
        // The missing fact may have its replacement in this very page.
        if earlier == EarlierForms::Sent && at.sequence < projections.own_replacements_up_to() {
            page = FactPage { has_gap: true, ..self.read_filtered(at, EarlierForms::MaybeMissed).await? };
        }
        self.maybe_missed_up_to = projections.own_replacements_up_to();
        Ok(page)
    }

    async fn read_filtered(&self, at: Position, earlier: EarlierForms) -> Result<FactPage, LinkError> {
        let is_wanted = |stamps| is_wanted(&self.wanted, at.node, stamps, earlier);
        match self.context.projections.facts(at, PAGE_BYTES_MAX, is_wanted).await {
            Ok(Some(page)) => Ok(page),
            Ok(None) => Err(LinkError::Unexpected("an outdated position in the change feed")),
            Err(error) => Err(unreadable(&error)),
        }
    }

    /// Sends the next page, unless the filter leaves it empty. Returns the position after it.
    async fn send_page(&mut self, at: Position) -> Result<Position, LinkError> {
        let clock = self.context.clock.time();
        let durable = self.context.projections.position().sequence;
        let page = self.read_page(at).await?;
        if page.has_gap {
            let end = self.context.projections.position().sequence;
            self.promises.hold_until(end);
            self.relayed.iter_mut().for_each(|(sequence, _)| *sequence = end);
            let replaced_by = self.context.projections.own_replacements_up_to();
            self.context.roster.update(self.follower, |peer| peer.confirmations.record_gap(at.sequence, replaced_by));
        }
        let reached = Position { sequence: page.up_to, ..at };
        if !page.facts.is_empty() {
            self.context.counters.facts_sent.add(page.facts.len());
            let clock = if page.up_to >= durable { clock.get() } else { 0 };
            // Read after the facts, because a waiting write registers before it is stored.
            let awaited = self.is_awaited();
            let page = Page { after: at.sequence, up_to: page.up_to, clock, awaited, facts: page.facts };
            self.unacknowledged.push_back(page.up_to);
            let record = |peer: &mut Peer| peer.confirmations.record_page(page.up_to, durable, Instant::now());
            self.context.roster.update(self.follower, record);
            self.send(&Downstream::Page(page)).await?;
        }
        Ok(reached)
    }

    /// Whether a write waits for the follower's disk.
    fn is_awaited(&self) -> bool {
        let acks = &self.context.acks;
        acks.awaited.load(Ordering::SeqCst) > 0 || (!self.is_remote && acks.awaited_nearby.load(Ordering::SeqCst) > 0)
    }

    /// Whether writes wait only for a second copy, which another neighbour provides.
    fn is_spare(&self) -> bool {
        self.is_awaited()
            && self.context.acks.awaited.load(Ordering::SeqCst) == 0
            && second_copy::prefers_another(self.context, self.follower)
    }

    /// `clock` was read before `durable` was.
    async fn send_heartbeat(&mut self, at: Position, durable: u64, clock: UnixNanos) -> Result<(), LinkError> {
        let fingerprint = self.context.projections.fingerprint().ok();
        let changed = fingerprint.filter(|fingerprint| self.facts != Some(*fingerprint));
        self.facts = fingerprint.or(self.facts);
        let pulse = Pulse {
            told: at.sequence,
            durable: durable.max(at.sequence),
            clock: clock.get(),
            echo: self.echo.lock().take(),
            facts: changed.map(|fingerprint| (fingerprint.count, fingerprint.sum)),
            ready: self.context.lifecycle.is_ready(),
            relayed: self.relayed(at),
        };
        self.send(&Downstream::Pulse(pulse)).await?;
        // After the heartbeat, whose echo measures clocks: promises wait for the follower's disk.
        let promises = self.promises.take_due(self.context, &self.wanted, at.sequence);
        if promises.is_empty() { Ok(()) } else { self.send(&Downstream::Promises(promises)).await }
    }

    /// This node's watermarks for remote nodes, for a neighbour. A snapshot is held back until the feed has carried all facts that
    /// it covers.
    fn relayed(&mut self, at: Position) -> Vec<Relayed> {
        let Wanted::AllBut(left_out) = &self.wanted else { return Vec::new() };
        let is_due = |(sequence, _): &mut (u64, Vec<RemoteProgress>)| *sequence <= at.sequence;
        let earlier = self.relayed.take_if(is_due);
        if self.relayed.is_none() {
            let snapshot = self.context.roster.view(|peers| {
                let relayed =
                    peers.iter().filter(|(node, peer)| peer.counts_for_staleness() && !left_out.contains(node));
                relayed
                    .filter_map(|(node, peer)| {
                        Some(RemoteProgress { node: *node, watermark: peer.watermark, as_of: peer.as_of()? })
                    })
                    .collect()
            });
            self.relayed = Some((self.context.projections.position().sequence, snapshot));
        }
        let due = self.relayed.take_if(is_due).or(earlier).map(|(_, relayed)| relayed);
        // The follower knows the offset of this node's time. Read it first, so that the result errs on the old side.
        let time = self.context.clock.time();
        let now = self.context.clock.now();
        let relayed = |progress: RemoteProgress| Relayed {
            node: progress.node,
            incarnation: progress.watermark.incarnation,
            sequence: progress.watermark.sequence,
            clock: time.get().saturating_sub(u64::try_from(now.since(progress.as_of).as_nanos()).unwrap_or(u64::MAX)),
        };
        due.unwrap_or_default().into_iter().map(relayed).collect()
    }

    async fn send(&mut self, frame: &Downstream) -> Result<(), LinkError> {
        let bytes = encode_downstream(&mut self.recent, frame);
        self.context.counters.bytes_sent.add(bytes.len());
        self.sender.send(Bytes::from(bytes)).await.map_err(|_| LinkError::Ended)
    }
}

fn unreadable(error: &ReadError) -> LinkError {
    tracing::error!(%error, "cannot read the change feed");
    LinkError::Ended
}
