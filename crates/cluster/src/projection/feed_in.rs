//! The receiving end of a feed: hands a peer's pages to the store, and acknowledges them once they are durable.
//!
//! Heartbeats echo the time of the latest acknowledgement, which gives NTP's four readings. With that offset, the peer's clock in a
//! frame becomes a bound for the staleness of local reads.

use std::collections::VecDeque;
use std::future::{Future, pending, poll_fn};
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{MaybeDone, maybe_done};
use plimsoll_domain::id::NodeId;
use plimsoll_domain::projection::Fingerprint;
use plimsoll_domain::skew::{Moment, Offset, RoundTrip, Skew, SteadyNanos, SuspendDetector};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::error::WriteError;
use plimsoll_store::projection::{Delivery, Outcome, Position};
use plimsoll_wire::peer::v1::{
    Downstream, Echo, Follow, Page, Pulse, Recent, Relayed, Upstream, Wanted, decode_downstream, encode_follow,
    encode_upstream,
};
use thiserror::Error;
use tokio::sync::mpsc::Sender;
use tokio::time::{Instant, sleep_until, timeout};

use crate::context::Context;
use crate::members::roster::{Heartbeat, Peer, Watermark};
use crate::net::endpoint::Endpoint;
use crate::net::link::{FrameReader, Link, LinkError};
use crate::projection::horizon::negotiate;
use crate::projection::promises;

/// Back-pressure: the most pages, and bytes, that are queued or unsynced in the store. The last page may exceed the bytes.
const PAGES_IN_FLIGHT_MAX: usize = 24;
const BYTES_IN_FLIGHT_MAX: usize = 768 << 10;

/// How long a peer may take to say where its feed begins.
const BEGINNING_TIME_MAX: Duration = Duration::from_secs(5);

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

type Receiving = MaybeDone<Pin<Box<dyn Future<Output = Result<Vec<Outcome>, WriteError>> + Send>>>;

/// Follows a peer's feed until something ends it.
pub(crate) async fn follow(context: &Context, link: &Link, peer: NodeId, wanted: Wanted) -> FeedEnd {
    let link = match negotiate(context, link).await {
        Ok(horizon) => link.with_horizon(horizon),
        Err(error) => return FeedEnd::Link(error),
    };
    match timeout(BEGINNING_TIME_MAX, Follower::begin(context, &link, peer, wanted)).await {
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
    /// The pages that are not durable yet, oldest first.
    in_flight: VecDeque<(Receiving, Progress)>,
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

/// The progress to record once a page is durable.
#[derive(Clone, Copy)]
struct Progress {
    sequence: u64,
    bytes: usize,
    /// All facts that the peer had by this moment are here. `None` if more pages follow, or the clocks are not compared yet.
    as_of: Option<Moment>,
    /// Whether a client waits for its acknowledgement.
    is_awaited: bool,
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
            in_flight: VecDeque::new(),
            recent: Recent::default(),
            heartbeats: 0,
            durable_up_to: after,
            suspends: SuspendDetector::default(),
            acknowledged: Instant::now(),
            acknowledge_at: None,
            is_remote: context.roster.peer(peer, |peer| peer.entry.member.region != context.roster.here().region)
                == Some(true),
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
            let has_room = self.has_room();
            // Durable pages come first, as they make room. A busy peer cannot starve the timer of acknowledgements, because
            // `on_durable` sends those that are due.
            let outcome = tokio::select! {
                biased;
                (outcomes, progress) = next_durable(&mut self.in_flight), if !self.in_flight.is_empty() => {
                    self.on_durable(outcomes, progress).await
                }
                frame = self.reader.next(), if has_room => {
                    deadline = Instant::now() + silence;
                    self.on_frame(frame).await
                }
                () = due(self.acknowledge_at) => self.acknowledge().await.map_err(FeedEnd::from),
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
            Downstream::Pulse(pulse) => self.on_heartbeat(&pulse).await,
            Downstream::Promises(promises) => {
                self.finish_pages().await?;
                promises::record(self.context, self.peer, &promises);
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
                self.acknowledge().await?;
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
        };
        self.receive(delivery, progress);
        Ok(())
    }

    fn receive(&mut self, delivery: Delivery, progress: Progress) {
        let projections = self.context.projections.clone();
        let receiving: Pin<Box<dyn Future<Output = _> + Send>> =
            Box::pin(async move { projections.receive(delivery).await });
        self.in_flight.push_back((maybe_done(receiving), progress));
    }

    fn has_room(&self) -> bool {
        let bytes: usize = self.in_flight.iter().map(|(_, progress)| progress.bytes).sum();
        self.in_flight.len() < PAGES_IN_FLIGHT_MAX && bytes < BYTES_IN_FLIGHT_MAX
    }

    /// Advances the watermark for a durable page, and acknowledges it now or soon.
    async fn on_durable(
        &mut self,
        outcomes: Result<Vec<Outcome>, WriteError>,
        progress: Progress,
    ) -> Result<(), FeedEnd> {
        if let Some(refused) = outcomes.map_err(FeedEnd::Store)?.into_iter().find_map(Result::err) {
            self.context.counters.facts_refused.add(1);
            return Err(FeedEnd::Store(refused));
        }
        self.durable_up_to = self.durable_up_to.max(progress.sequence);
        self.context.roster.update(self.peer, |peer| {
            peer.watermark.sequence = peer.watermark.sequence.max(progress.sequence);
            peer.trouble = None;
            peer.raise_as_of(progress.as_of);
        });
        let at = self.acknowledged + ACKNOWLEDGE_EVERY;
        if progress.is_awaited || at <= Instant::now() {
            return Ok(self.acknowledge().await?);
        }
        self.acknowledge_at = Some(at);
        Ok(())
    }

    /// Waits until all pages that were received are durable.
    async fn finish_pages(&mut self) -> Result<(), FeedEnd> {
        while !self.in_flight.is_empty() {
            let (outcomes, progress) = next_durable(&mut self.in_flight).await;
            self.on_durable(outcomes, progress).await?;
        }
        Ok(())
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

    async fn acknowledge(&mut self) -> Result<(), LinkError> {
        (self.acknowledged, self.acknowledge_at) = (Instant::now(), None);
        // The peer only echoes this reading, so it can be steady time.
        let now = self.context.clock.now();
        self.suspends.observe(now);
        let frame = encode_upstream(&Upstream { sequence: self.durable_up_to, clock: now.steady.0 });
        self.context.counters.bytes_sent.add(frame.len());
        self.sender.send(Bytes::from(frame)).await.map_err(|_| LinkError::Ended)
    }

    async fn on_heartbeat(&mut self, pulse: &Pulse) -> Result<(), FeedEnd> {
        let returned = self.context.clock.now();
        self.sample_clock(pulse, returned);
        self.context.roster.update(self.peer, |peer| {
            let facts = pulse.facts.map(|(count, sum)| Fingerprint { sum, count });
            let facts = facts.or(peer.heartbeat.map(|latest| latest.facts)).unwrap_or_default();
            peer.heartbeat = Some(Heartbeat { sequence: pulse.durable, facts, ready: pulse.ready });
        });
        self.adopt_watermarks(pulse).await?;
        self.skip_filtered(pulse);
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
            self.acknowledge().await?;
        }
        Ok(())
    }

    /// Advances the watermark over the facts that the filter has left out.
    fn skip_filtered(&mut self, pulse: &Pulse) {
        let sent_up_to = pulse.told;
        let as_of = if sent_up_to == pulse.durable { self.reading(pulse.clock) } else { None };
        if sent_up_to > self.at.sequence {
            let Position { node: peer, incarnation, sequence: after } = self.at;
            self.at.sequence = sent_up_to;
            let delivery = Delivery { peer, incarnation, after, facts: Vec::new(), up_to: sent_up_to };
            // Acknowledge at once: this is as rare as heartbeats, and a write may wait for a filtered fact.
            self.receive(delivery, Progress { sequence: sent_up_to, bytes: 0, as_of, is_awaited: true });
        } else if self.in_flight.is_empty() {
            self.context.roster.update(self.peer, |peer| peer.raise_as_of(as_of));
        }
    }

    /// Adopts a neighbour's watermarks for remote nodes, once its earlier pages are durable. If this node becomes their relay, it
    /// resumes their feeds from there.
    async fn adopt_watermarks(&mut self, pulse: &Pulse) -> Result<(), FeedEnd> {
        if pulse.relayed.is_empty() {
            return Ok(());
        }
        // If the relay's clock was set since it was compared with ours, its times mean nothing.
        let is_clock_right = self.reading(pulse.clock).is_some();
        self.finish_pages().await?;
        let region = &self.context.roster.here().region;
        // Only for remote nodes: the facts of other neighbours are filtered out of this feed.
        let is_remote = |relayed: &&Relayed| {
            self.context.roster.peer(relayed.node, |peer| peer.entry.member.region != *region) == Some(true)
        };
        let read = |relayed: &Relayed| (*relayed, self.reading(relayed.clock));
        let remote: Vec<(Relayed, Option<Moment>)> = pulse.relayed.iter().filter(is_remote).map(read).collect();
        for (Relayed { node, incarnation, sequence, .. }, as_of) in remote {
            let known = self.context.roster.peer(node, |peer| peer.watermark);
            let is_further = known.is_some_and(|own| own.incarnation != incarnation || own.sequence < sequence);
            if is_further {
                let delivery = Delivery { peer: node, incarnation, after: 0, facts: Vec::new(), up_to: sequence };
                let outcomes = self.context.projections.receive(delivery).await.map_err(FeedEnd::Store)?;
                outcomes.into_iter().collect::<Result<Vec<_>, _>>().map_err(FeedEnd::Store)?;
            }
            self.context.roster.update(node, |peer| {
                if is_further {
                    peer.watermark = Watermark { incarnation, sequence };
                }
                if is_clock_right {
                    peer.raise_as_of(as_of);
                }
            });
        }
        Ok(())
    }
}

/// Waits for the oldest page. Cancel-safe. It polls all pages in order, because a page is queued at its first poll, and queued
/// pages share commits and syncs.
async fn next_durable(in_flight: &mut VecDeque<(Receiving, Progress)>) -> (Result<Vec<Outcome>, WriteError>, Progress) {
    poll_fn(|task| {
        for (receiving, _) in in_flight.iter_mut() {
            let _is_done = Pin::new(receiving).poll(task).is_ready();
        }
        let Some(outcomes) = in_flight.front_mut().and_then(|(receiving, _)| Pin::new(receiving).take_output()) else {
            return Poll::Pending;
        };
        let (_, progress) = in_flight.pop_front().expect("it was there");
        Poll::Ready((outcomes, progress))
    })
    .await
}

/// Sleeps until a deadline, or forever.
async fn due(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => pending().await,
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    fn page(sequence: u64, work: impl Future<Output = ()> + Send + 'static) -> (Receiving, Progress) {
        let receiving: Pin<Box<dyn Future<Output = _> + Send>> = Box::pin(async move {
            work.await;
            Ok(Vec::new())
        });
        (maybe_done(receiving), Progress { sequence, bytes: 0, as_of: None, is_awaited: false })
    }

    /// Pages share commits and syncs, so all must be queued at once. Their results come in order.
    #[tokio::test(start_paused = true)]
    async fn pages_are_queued_at_the_writer_concurrently_and_complete_in_order() {
        let (go_on, may_go_on) = oneshot::channel::<()>();
        let first = page(1, async { may_go_on.await.expect("the third is there") });
        let third = page(3, async { go_on.send(()).expect("the first waits for it") });
        let mut in_flight = VecDeque::from([first, page(2, async {}), third]);
        for expected in 1..=3 {
            let next = timeout(Duration::from_secs(1), next_durable(&mut in_flight)).await;
            let (outcomes, progress) = next.expect("none waits for one that is not there");
            assert_eq!((outcomes.unwrap().len(), progress.sequence), (0, expected));
        }
    }
}
