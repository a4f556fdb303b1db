//! The part of a peer's feed that has arrived and is not durable yet.
//!
//! Pages go to the store's writer at once, so that they share its commits and syncs. If the disk is slower than the pages arrive, later pages
//! are joined into one delivery. So the rate of a follower does not depend on the size of the pages.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, MaybeDone, join_all, maybe_done};
use plimsoll_domain::id::NodeId;
use plimsoll_domain::skew::Moment;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::error::WriteError;
use plimsoll_storage::projection::{Delivery, Projections};

use crate::members::roster::Watermark;

/// The most deliveries of one feed at the writer, whose queue is shared with clients.
const WRITES_MAX: usize = 24;

/// Back-pressure: the follower stops reading once this many bytes of facts are not durable. The last page may exceed it.
const BYTES_MAX: usize = 768 << 10;

/// What becomes true once some pages, and all before them, are durable.
#[derive(Default)]
pub(super) struct Progress {
    /// The feed is stored up to this sequence.
    pub(super) sequence: u64,
    /// The size of the facts of these pages.
    pub(super) bytes: usize,
    /// All facts that the peer had by this moment are here. `None` if more pages follow, or the clocks are not compared yet.
    pub(super) as_of: Option<Moment>,
    /// Whether a client waits for the acknowledgement.
    pub(super) is_awaited: bool,
    /// A neighbour's progress with the nodes of other regions.
    pub(super) relayed: BTreeMap<NodeId, (Watermark, Option<Moment>)>,
    pub(super) promises: BTreeMap<NodeId, UnixNanos>,
}

impl Progress {
    fn join(&mut self, later: Self) {
        self.sequence = self.sequence.max(later.sequence);
        self.bytes += later.bytes;
        self.as_of = later.as_of.or(self.as_of);
        self.is_awaited |= later.is_awaited;
        self.relayed.extend(later.relayed);
        self.promises.extend(later.promises);
    }
}

/// A delivery was not stored completely.
pub(super) enum NotStored {
    /// One of its facts was refused, as for a timestamp from the future.
    Refused(WriteError),
    Failed(WriteError),
}

type Write = MaybeDone<BoxFuture<'static, Result<(), NotStored>>>;

pub(super) struct FeedQueue {
    projections: Projections,
    /// Oldest first.
    writes: VecDeque<(Write, Progress)>,
    /// The pages that have arrived since `writes` became full.
    waiting: Option<(Delivery, Progress)>,
}

impl FeedQueue {
    pub(super) const fn new(projections: Projections) -> Self {
        Self { projections, writes: VecDeque::new(), waiting: None }
    }

    pub(super) fn has_room(&self) -> bool {
        let writing: usize = self.writes.iter().map(|(_, progress)| progress.bytes).sum();
        let waiting = self.waiting.as_ref().map_or(0, |(_, progress)| progress.bytes);
        writing + waiting < BYTES_MAX
    }

    /// Adds a page, which must begin where the previous one ended.
    pub(super) fn push_page(&mut self, page: Delivery, progress: Progress) {
        if let Some((waiting, waiting_progress)) = &mut self.waiting {
            waiting.facts.extend(page.facts);
            waiting.up_to = page.up_to;
            waiting_progress.join(progress);
        } else {
            self.waiting = Some((page, progress));
        }
        self.write_waiting();
    }

    /// Makes progress depend on the pages so far. Returns it if they are all durable already.
    pub(super) fn after_pages(&mut self, progress: Progress) -> Option<Progress> {
        let newest = match (&mut self.waiting, self.writes.back_mut()) {
            (Some((_, newest)), _) | (None, Some((_, newest))) => newest,
            (None, None) => return Some(progress),
        };
        newest.join(progress);
        None
    }

    /// Stores the watermarks of other feeds, whose facts are all durable.
    pub(super) fn store_watermarks(&mut self, watermarks: Vec<(NodeId, Watermark)>) {
        if watermarks.is_empty() {
            return;
        }
        let writes = watermarks.into_iter().map(|(peer, Watermark { incarnation, sequence })| {
            let delivery = Delivery { peer, incarnation, after: 0, facts: Vec::new(), up_to: sequence };
            store(self.projections.clone(), delivery)
        });
        let storing = join_all(writes).map(|results| results.into_iter().collect());
        self.writes.push_back((maybe_done(storing.boxed()), Progress::default()));
    }

    fn write_waiting(&mut self) {
        if self.writes.len() < WRITES_MAX
            && let Some((delivery, progress)) = self.waiting.take()
        {
            let storing = store(self.projections.clone(), delivery);
            self.writes.push_back((maybe_done(storing.boxed()), progress));
        }
    }

    /// Waits until the oldest write is durable. Never returns while the queue is empty. Cancel-safe.
    pub(super) async fn next_durable(&mut self) -> Result<Progress, NotStored> {
        let stored = poll_fn(|task| {
            // A write is queued at its first poll, so all are polled, and in order.
            for (write, _) in &mut self.writes {
                let _is_done = Pin::new(write).poll(task).is_ready();
            }
            let oldest = self.writes.front_mut().and_then(|(write, _)| Pin::new(write).take_output());
            oldest.map_or(Poll::Pending, Poll::Ready)
        })
        .await;
        let (_, progress) = self.writes.pop_front().expect("the oldest write has just ended");
        self.write_waiting();
        stored.map(|()| progress)
    }
}

async fn store(projections: Projections, delivery: Delivery) -> Result<(), NotStored> {
    let outcomes = projections.receive(delivery).await.map_err(NotStored::Failed)?;
    match outcomes.into_iter().find_map(Result::err) {
        Some(refusal) => Err(NotStored::Refused(refusal)),
        None => Ok(()),
    }
}
