//! The receiving end of a feed: hands a peer's pages to the store, and acknowledges them once they are durable.
//!
//! Heartbeats echo the time of the latest acknowledgement, which gives NTP's four readings. With that offset, the peer's clock in a
//! frame becomes a bound for the staleness of local reads.

use std::collections::BTreeMap;
use std::future::pending;
use std::time::Duration;

use bytes::Bytes;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::projection::Fingerprint;
use plimsoll_domain::skew::{Moment, Offset, RoundTrip, Skew, SteadyNanos, SuspendDetector};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::error::WriteError;
use plimsoll_storage::projection::{Delivery, Position};
use plimsoll_wire::peer::v1::{
    Downstream, Echo, Follow, Page, Promise, Pulse, Recent, Relayed, Upstream, Wanted, decode_downstream,
    encode_follow, encode_upstream,
};
use thiserror::Error;
use tokio::sync::mpsc::Sender;
use tokio::time::{Instant, sleep_until, timeout};

use crate::context::Context;
use crate::members::roster::{Heartbeat, Peer, Watermark};
use crate::net::endpoint::Endpoint;
use crate::net::link::{FrameReader, Link, LinkError};
use crate::projection::feed_queue::{FeedQueue, NotStored, Progress};

/// How long a feed may take to begin. That includes a sync of the local disk.
const BEGINNING_TIME_MAX: Duration = Duration::from_secs(10);

/// The first few heartbeats are answered, and then every eighth, to keep the clock offset current.
const ECHO_EVERY: u64 = 8;
const ECHOES_FIRST: u64 = 6;

/// The least time between acknowledgements that no client waits for. It equals Linux's `TCP_DELACK_MIN`, so TCP's own ack shares
/// the packet.
const ACKNOWLEDGE_EVERY: Duration = Duration::from_millis(40);

/// How long to wait for a clock sample after a fact from the future: a few of the first heartbeats, over any distance.
const COMPARING_TIME_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Error)]
pub(crate) enum FeedEnd {
    /// The connection failed, or timed out.
    #[error(transparent)]
    Link(#[from] LinkError),
    /// A fact cannot be applied now.
    #[error(transparent)]
    Store(WriteError),
}

/// Follows a peer's feed until something ends it.
pub(crate) async fn follow(context: &Context, link: &Link, peer: NodeId, wanted: Wanted) -> FeedEnd {
    match timeout(BEGINNING_TIME_MAX, Follower::begin(context, link, peer, wanted)).await {
        Ok(Ok(follower)) => follower.run().await,
        Ok(Err(end)) => end,
        Err(_) => FeedEnd::Link(LinkError::Timeout(BEGINNING_TIME_MAX)),
    }
}

struct Follower<'a> {
    context: &'a Context,
    peer: NodeId,
    sender: Sender<Bytes>,
    reader: FrameReader,
    /// The position of the latest frame received.
    at: Position,
    queue: FeedQueue,
    recent: Recent,
    heartbeats: u64,
    /// Everything up to this sequence of the feed is on the disk here.
    durable_up_to: u64,
    suspends: SuspendDetector,
    /// When the latest acknowledgement was sent.
    acknowledged: Instant,
    /// When a delayed acknowledgement is due.
    acknowledge_at: Option<Instant>,
    /// Whether the peer is in another region.
    is_remote: bool,
}

impl<'a> Follower<'a> {
    async fn begin(context: &'a Context, link: &Link, peer: NodeId, wanted: Wanted) -> Result<Self, FeedEnd> {
        let stored = context.projections.durable_watermark(peer).await.map_err(|error| FeedEnd::Store(error.into()))?;
        let (incarnation, after) = stored.map_or((0, 0), |stored| (stored.incarnation, stored.sequence));
        let frame = encode_follow(&Follow { incarnation, after, wanted });
        let (sender, reader) = link.open_stream(Endpoint::Feed, frame).await?;
        let mut follower = Self {
            context,
            peer,
            sender,
            reader,
            at: Position { node: peer, incarnation, sequence: after },
            queue: FeedQueue::new(context.projections.clone()),
            recent: Recent::default(),
            heartbeats: 0,
            durable_up_to: after,
            suspends: SuspendDetector::default(),
            acknowledged: Instant::now(),
            acknowledge_at: None,
            is_remote: context.roster.is_remote(peer),
        };
        match follower.next().await? {
            Downstream::Begins { incarnation, after } => {
                follower.at = Position { node: peer, incarnation, sequence: after };
                follower.durable_up_to = after;
                context.roster.update(peer, |peer| peer.watermark = Watermark { incarnation, sequence: after });
                Ok(follower)
            }
            _ => Err(LinkError::Unexpected("a change feed without a position").into()),
        }
    }

    async fn next(&mut self) -> Result<Downstream, LinkError> {
        let frame = self.reader.next().await?.ok_or(LinkError::Ended)?;
        self.context.counters.bytes_received.add(frame.len());
        Ok(decode_downstream(&mut self.recent, &frame)?)
    }

    async fn run(mut self) -> FeedEnd {
        let end = self.listen().await;
        let has_stamps_ahead = matches!(end, FeedEnd::Store(WriteError::FromTheFuture(_)));
        self.context.roster.update(self.peer, |peer| peer.has_stamps_ahead = has_stamps_ahead);
        // This node's clock may be the wrong one. Under constant writes each feed would then end at its first page, before any
        // heartbeat could show that.
        if has_stamps_ahead {
            // If this fails, the next feed tries again.
            drop(timeout(COMPARING_TIME_MAX, self.compare_clocks()).await);
        }
        end
    }

    async fn listen(&mut self) -> FeedEnd {
        let silence = self.context.options.silence_max();
        let mut deadline = Instant::now() + silence;
        loop {
            let has_room = self.queue.has_room();
            // Durable pages come first, as they make room. A busy peer cannot starve the timer of acknowledgements, because
            // `on_durable` sends those that are due.
            let outcome = tokio::select! {
                biased;
                durable = self.queue.next_durable() => self.on_durable(durable).await,
                frame = self.reader.next(), if has_room => {
                    deadline = Instant::now() + silence;
                    self.on_frame(frame).await
                }
                () = due(self.acknowledge_at) => {
                    self.acknowledge().await;
                    Ok(())
                }
                () = sleep_until(deadline), if has_room => Err(LinkError::Timeout(silence).into()),
            };
            if let Err(end) = outcome {
                return end;
            }
        }
    }

    async fn on_frame(&mut self, frame: Result<Option<Vec<u8>>, LinkError>) -> Result<(), FeedEnd> {
        let frame = frame?.ok_or(LinkError::Ended)?;
        self.context.counters.bytes_received.add(frame.len());
        self.context.roster.set_last_seen(self.peer, self.context.clock.time());
        match decode_downstream(&mut self.recent, &frame).map_err(LinkError::from)? {
            Downstream::Page(page) => self.on_page(&page),
            Downstream::Pulse(pulse) => {
                self.on_heartbeat(&pulse).await;
                Ok(())
            }
            Downstream::Promises(promises) => {
                self.on_promises(&promises);
                Ok(())
            }
            Downstream::Begins { .. } => Err(LinkError::Unexpected("a change feed that begins twice").into()),
        }
    }

    /// Skips pages until a heartbeat gives a clock sample. The next feed repeats them.
    async fn compare_clocks(&mut self) -> Result<(), LinkError> {
        loop {
            if let Downstream::Pulse(pulse) = self.next().await? {
                if self.sample_clock(&pulse, self.context.clock.now()) {
                    return Ok(());
                }
                self.acknowledge().await;
            }
        }
    }

    /// Records a clock sample if the heartbeat has a usable echo. Returns whether it had.
    fn sample_clock(&mut self, pulse: &Pulse, returned: Moment) -> bool {
        self.suspends.observe(returned);
        let was_awake = |echo: &Echo| self.suspends.is_since(SteadyNanos(echo.sent));
        let trip = pulse.echo.filter(was_awake).and_then(|echo| {
            RoundTrip {
                sent: SteadyNanos(echo.sent),
                received: UnixNanos::new(echo.received),
                answered: UnixNanos::new(pulse.clock),
                returned: returned.steady,
            }
            .offset()
        });
        self.context.roster.update(self.peer, |peer| {
            if let Some(offset) = trip {
                peer.clock.add(offset);
                peer.compared_wall_ahead = returned.wall_ahead;
            }
        });
        trip.is_some()
    }

    /// Sends a page to the writer.
    fn on_page(&mut self, page: &Page) -> Result<(), FeedEnd> {
        if page.after < self.at.sequence {
            return Err(LinkError::Unexpected("a page before the present position in the change feed").into());
        }
        let facts = page.facts.as_slice();
        self.context.counters.facts_received.add(facts.len());
        if self.is_remote {
            self.context.counters.facts_from_afar.add(facts.len());
        }
        let delivery = Delivery::read(self.at, facts, page.up_to)
            .map_err(|_| LinkError::Unexpected("a change that is invalid, or of another version"))?;
        self.at.sequence = page.up_to;
        let progress = Progress {
            sequence: page.up_to,
            bytes: facts.iter().map(|(_, fact)| fact.len()).sum(),
            as_of: self.reading(page.clock),
            is_awaited: page.awaited,
            ..Progress::default()
        };
        self.queue.push_page(delivery, progress);
        Ok(())
    }

    /// Records the progress of durable pages, and acknowledges them now or soon.
    async fn on_durable(&mut self, durable: Result<Progress, NotStored>) -> Result<(), FeedEnd> {
        let progress = match durable {
            Ok(progress) => progress,
            Err(NotStored::Failed(error)) => return Err(FeedEnd::Store(error)),
            Err(NotStored::Refused(error)) => {
                self.context.counters.facts_refused.add(1);
                return Err(FeedEnd::Store(error));
            }
        };
        let Progress { sequence, is_awaited, .. } = progress;
        self.record(progress);
        if sequence <= self.durable_up_to {
            return Ok(());
        }
        self.durable_up_to = sequence;
        self.context.roster.update(self.peer, |peer| {
            peer.watermark.sequence = peer.watermark.sequence.max(sequence);
            peer.trouble = None;
        });
        let at = self.acknowledged + ACKNOWLEDGE_EVERY;
        if is_awaited || at <= Instant::now() {
            self.acknowledge().await;
        } else {
            self.acknowledge_at = Some(at);
        }
        Ok(())
    }

    /// Records progress as soon as the pages so far are durable.
    fn record_after_pages(&mut self, progress: Progress) {
        if let Some(progress) = self.queue.after_pages(progress) {
            self.record(progress);
        }
    }

    /// Adopts a neighbour's watermarks too. If this node becomes the relay of those nodes, it resumes their feeds from there.
    fn record(&mut self, progress: Progress) {
        let roster = &self.context.roster;
        roster.update(self.peer, |peer| peer.raise_as_of(progress.as_of));
        for (node, time) in progress.promises {
            roster.update(node, |peer| peer.promised = peer.promised.max(Some(time)));
        }
        let mut advanced = Vec::new();
        for (node, (watermark, as_of)) in progress.relayed {
            roster.update(node, |peer| {
                peer.raise_as_of(as_of);
                if peer.watermark.incarnation != watermark.incarnation || peer.watermark.sequence < watermark.sequence {
                    peer.watermark = watermark;
                    advanced.push((node, watermark));
                }
            });
        }
        self.queue.store_watermarks(advanced);
    }

    /// Whether this feed has carried all facts of another node. Only a neighbour's feed does, and only for nodes of other regions: an
    /// earlier filter may have left out the facts of any other node.
    fn relays(&self, node: NodeId) -> bool {
        !self.is_remote && self.context.roster.is_remote(node)
    }

    fn on_promises(&mut self, promises: &[Promise]) {
        let valid = promises.iter().filter(|promise| promise.node == self.peer || self.relays(promise.node));
        let promises = valid.map(|promise| (promise.node, promise.time)).collect();
        self.record_after_pages(Progress { promises, ..Progress::default() });
    }

    /// Converts a reading of the peer's clock to this node's clocks. Called when a frame arrives, because the clocks may be set
    /// before its facts are durable. Frames have 0 if they carry no reading.
    fn reading(&self, clock: u64) -> Option<Moment> {
        let reading = (clock > 0).then(|| UnixNanos::new(clock))?;
        let now = self.context.clock.now();
        self.context.roster.peer(self.peer, |peer| {
            // The frame may have waited in a buffer while this machine was suspended, so assume the earlier state of the wall clock.
            let wall_ahead = now.wall_ahead.min(peer.compared_wall_ahead);
            Some(Moment { steady: peer.offset()?.to_steady(reading, now.steady)?, wall_ahead })
        })?
    }

    async fn acknowledge(&mut self) {
        (self.acknowledged, self.acknowledge_at) = (Instant::now(), None);
        // The peer only echoes this reading, so it can be steady time.
        let now = self.context.clock.now();
        self.suspends.observe(now);
        let frame = encode_upstream(&Upstream { sequence: self.durable_up_to, clock: now.steady.0 });
        self.context.counters.bytes_sent.add(frame.len());
        // If the stream is broken, the next read fails too, and has the cause.
        drop(self.sender.send(Bytes::from(frame)).await);
    }

    async fn on_heartbeat(&mut self, pulse: &Pulse) {
        let returned = self.context.clock.now();
        self.sample_clock(pulse, returned);
        self.context.roster.update(self.peer, |peer| {
            let facts = pulse.facts.map(|(count, sum)| Fingerprint { sum, count });
            let facts = facts.or(peer.heartbeat.map(|latest| latest.facts)).unwrap_or_default();
            peer.heartbeat = Some(Heartbeat { sequence: pulse.durable, facts, ready: pulse.ready });
        });
        self.skip_filtered(pulse.told);
        let as_of = if pulse.told == pulse.durable { self.reading(pulse.clock) } else { None };
        self.record_after_pages(Progress { as_of, relayed: self.relayed_by(pulse), ..Progress::default() });
        self.heartbeats += 1;
        let apparent = Skew::between(UnixNanos::new(pulse.clock), returned.steady);
        let is_clock_off = |offset: Offset| {
            let from_wall = offset.skew - returned.wall_ahead;
            let jump = apparent - offset.skew;
            from_wall.abs().max(jump.abs()) > self.context.options.drift_max / 2
        };
        let offset = self.context.roster.peer(self.peer, Peer::offset).unwrap_or_default();
        if self.heartbeats <= ECHOES_FIRST
            || self.heartbeats.is_multiple_of(ECHO_EVERY)
            || offset.is_some_and(is_clock_off)
        {
            self.acknowledge().await;
        }
    }

    /// Advances the watermark over the facts that the filter has left out.
    fn skip_filtered(&mut self, sent_up_to: u64) {
        let Position { node: peer, incarnation, sequence: after } = self.at;
        if sent_up_to > after {
            self.at.sequence = sent_up_to;
            let delivery = Delivery { peer, incarnation, after, facts: Vec::new(), up_to: sent_up_to };
            // Acknowledge at once: this is as rare as heartbeats, and a write may wait for a filtered fact.
            self.queue.push_page(delivery, Progress { sequence: sent_up_to, is_awaited: true, ..Progress::default() });
        }
    }

    fn relayed_by(&self, pulse: &Pulse) -> BTreeMap<NodeId, (Watermark, Option<Moment>)> {
        // If the relay's clock was set since it was compared with ours, its times mean nothing.
        let is_clock_right = self.reading(pulse.clock).is_some();
        let read = |&Relayed { node, incarnation, sequence, clock }: &Relayed| {
            let as_of = if is_clock_right { self.reading(clock) } else { None };
            (node, (Watermark { incarnation, sequence }, as_of))
        };
        pulse.relayed.iter().filter(|relayed| self.relays(relayed.node)).map(read).collect()
    }
}

/// Sleeps until a deadline, or forever.
async fn due(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => pending().await,
    }
}
