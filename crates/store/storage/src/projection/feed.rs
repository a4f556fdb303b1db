//! Reads the log in order, for peers and for the change feed.
//!
//! The log is the feed. A reader holds a sequence and asks for what follows it, so the store keeps nothing for its readers. Peers get
//! whole facts. The change feed gets the names of the artifacts that have changed, and asks for their present states separately.

use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};
use std::sync::atomic::Ordering;

use plimsoll_domain::coverage::{self, Mark};
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::{LostDecision, Metadata, Token, Transition, Winner};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_wire::record::v1::{self, StoredIdentity};
use plimsoll_wire::record::v2::StoredHead;

use crate::engine::{Direction, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::cursor_cache::{CursorEntry, Presence};
use crate::projection::position::Position;
use crate::projection::projections::Projections;
use crate::projection::summary::PAGE_ATTRIBUTE_BYTES_MAX;
use crate::projection::{layout, packed_facts};

/// The most facts one page looks at.
const FEED_FACTS_MAX: usize = 1_000;

/// A page of changes ends early after this many bytes of facts, which take a few milliseconds to read.
const CHANGES_BYTES_MAX: usize = 2 << 20;

/// A part of the feed, its facts as they are stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FactPage {
    /// The facts that were wanted, each with its sequence, in order.
    pub facts: Vec<(u64, Vec<u8>)>,
    /// All that was wanted up to here is in `facts`.
    pub up_to: u64,
    /// Whether a fact has left the page. It was purged, or has moved to a later place that is durable by now.
    pub has_gap: bool,
}

/// What a peer's filter knows about a fact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamps {
    pub first: Timestamp,
    pub last: Timestamp,
    pub is_tombstone: bool,
}

impl Stamps {
    /// Whether the fact may stand for stamps that it does not name. A join keeps only the first and the last stamp, and a tombstone
    /// replaces the earlier ones of its artifact.
    pub fn may_hide_others(self) -> bool {
        self.is_tombstone || self.first != self.last
    }
}

/// An artifact that a fact has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub tenant: TenantId,
    pub artifact: ArtifactId,
    /// The sequence of the fact.
    pub sequence: u64,
    /// The first and the last stamp of the fact.
    pub first: Timestamp,
    pub last: Timestamp,
}

/// The changes in a part of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Changes {
    /// In the order of the log. One fact can change several artifacts.
    pub changes: Vec<Change>,
    pub after: u64,
    pub up_to: u64,
    /// If a fact has left this part, it was purged, or is now at a later place up to this sequence. Otherwise it is 0.
    pub moved_up_to: u64,
}

/// An artifact as reads show it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArtifactState {
    /// The artifact has exactly this state after the fact with this sequence.
    pub as_of: u64,
    /// `None` while reads know nothing of the artifact, because its first status has not arrived.
    pub token: Option<Token>,
    /// `None` if the artifact is deleted.
    pub winner: Option<Winner>,
    /// Empty if the artifact is deleted.
    pub metadata: Metadata,
    /// Empty if the artifact is deleted.
    pub lost: Vec<LostDecision>,
}

/// The result of scanning a part of the log.
pub(super) struct LogScan {
    /// Whether the sequences had no gap. A commit that is not durable may have moved the missing fact to the end, and a crash
    /// would bring it back: so a page with a gap waits for the sync.
    pub(super) whole: bool,
    /// How far it went, where it went to the end.
    pub(super) ended_at: Option<u64>,
}

impl Projections {
    /// The position of this node's latest durable change.
    pub fn position(&self) -> Position {
        let StoredIdentity { node, incarnation } = self.identity();
        Position { node, incarnation, sequence: self.shared.durable() }
    }

    /// Whether a reader can go on from a position here: it is of this node and incarnation, and not ahead of it.
    pub fn knows(&self, position: Position) -> bool {
        let here = self.position();
        position.node == here.node && position.incarnation == here.incarnation && position.sequence <= here.sequence
    }

    /// A page of the durable changes of all tenants, between two sequences.
    pub async fn changes(&self, after: u64, up_to: u64) -> Result<Changes, ReadError> {
        let mut changes = Vec::new();
        let mut reached = after;
        let mut bytes = 0;
        let start = self.begin_read();
        let scan = self.follow(after, up_to, |sequence, fact| {
            let (first, last) = v1::decode_fact_stamps(fact)?;
            let (tenant, artifact) = v1::decode_fact_names(fact)?;
            let mut artifacts = BTreeSet::new();
            // If two nodes took the fact's id for two artifacts, the other artifact has lost it, and has no fact to show for that.
            if first.node != last.node {
                artifacts.extend(self.losing_contents(&tenant, &artifact)?.iter().map(|lost| lost.artifact().clone()));
            }
            artifacts.insert(artifact);
            for artifact in artifacts {
                changes.push(Change { tenant: tenant.clone(), artifact, sequence, first, last });
            }
            reached = sequence;
            bytes += fact.len();
            Ok(if bytes < CHANGES_BYTES_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
        let mut moved_up_to = 0;
        if !scan.whole {
            coverage::hit(Mark::FeedFactMoved);
            self.synced_since(start).await?;
            moved_up_to = self.shared.durable();
        }
        Ok(Changes { changes, after, up_to: scan.ended_at.unwrap_or(reached), moved_up_to })
    }

    /// The present states of some artifacts, once they are durable. If they are large, it returns only the first ones, and at least one.
    pub async fn present_states(&self, artifacts: &[(TenantId, ArtifactId)]) -> Result<Vec<ArtifactState>, ReadError> {
        let durable = self.shared.durable();
        let mut states = Vec::with_capacity(artifacts.len());
        let mut bytes = 0;
        for (tenant, artifact) in artifacts {
            tokio::task::coop::consume_budget().await;
            let head = self.head(tenant, artifact)?.unwrap_or_default();
            bytes += head.projection.registers.named_bytes();
            let is_visible = head.projection.is_visible();
            states.push(ArtifactState {
                as_of: head.sequence.max(durable),
                token: self.token_for_readers(tenant, artifact, &head)?,
                metadata: if is_visible { head.projection.metadata() } else { Metadata::default() },
                lost: if is_visible { head.projection.decisions.listed() } else { Vec::new() },
                winner: head.projection.winner,
            });
            if bytes > PAGE_ATTRIBUTE_BYTES_MAX {
                break;
            }
        }
        self.wait_durable(states.iter().map(|state| state.as_of).max().unwrap_or_default()).await?;
        Ok(states)
    }

    /// An artifact that never had a status is unknown to readers. One that has lost its only status to another content under the same
    /// id looks the same, but readers may still show it.
    fn token_for_readers(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        head: &StoredHead,
    ) -> Result<Option<Token>, ReadError> {
        let Some(token) = head.projection.token(artifact) else { return Ok(None) };
        if planted::has(Bug::DeletionSkipped) && !head.projection.is_visible() && !head.projection.metadata().is_empty()
        {
            return Ok(None);
        }
        let is_incomplete = CursorEntry::of(token, head).presence == Presence::Incomplete;
        // Two resolutions of a ref, in a transition without a status, have taken no status away.
        let is_resolution = |lost: &Transition| lost.status.is_none() && lost.resolutions().next().is_some();
        let is_unknown = is_incomplete
            && self.losing_contents(tenant, artifact)?.iter().all(|lost| lost.transition().is_some_and(is_resolution));
        Ok((!is_unknown).then_some(token))
    }

    /// Whether this node may have stamped any of the facts after a sequence that were durable when this was asked. Transitions with a
    /// single stamp of a peer do not count; all facts from before the store was opened do.
    pub fn may_have_own_after(&self, sequence: u64) -> bool {
        self.own_facts_up_to() > sequence
    }

    /// The sequence of the latest of those facts. It may not be durable yet.
    pub fn own_facts_up_to(&self) -> u64 {
        self.shared.own_facts_up_to.load(Ordering::SeqCst)
    }

    /// A sequence after which no fact has replaced a write of this node, directly or in several steps. Any fact from before the store was opened may have.
    pub fn own_replacements_up_to(&self) -> u64 {
        self.shared.own_replacements_up_to.load(Ordering::SeqCst)
    }

    /// A page for a peer: the facts of every tenant after a position that are durable and `wanted`, in order, up to about `bytes_max`
    /// bytes. `None` if the position is not of this feed.
    pub async fn facts(
        &self,
        after: Position,
        bytes_max: usize,
        wanted: impl Fn(Stamps) -> bool,
    ) -> Result<Option<FactPage>, ReadError> {
        if !self.knows(after) {
            return Ok(None);
        }
        let mut page = FactPage { facts: Vec::new(), up_to: after.sequence, has_gap: false };
        let mut bytes = 0;
        let start = self.begin_read();
        let followed = self.follow(after.sequence, u64::MAX, |sequence, fact| {
            let (first, last) = v1::decode_fact_stamps(fact)?;
            if wanted(Stamps { first, last, is_tombstone: v1::decode_is_tombstone(fact)? }) {
                bytes += fact.len();
                page.facts.push((sequence, fact.to_vec()));
            }
            page.up_to = sequence;
            Ok(if bytes < bytes_max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
        if !followed.whole {
            self.synced_since(start).await?;
        }
        page.up_to = followed.ended_at.unwrap_or(page.up_to);
        page.has_gap = !followed.whole;
        Ok(Some(page))
    }

    /// Passes the durable facts between two sequences to `show`, until the page is full or `show` breaks.
    pub(super) fn follow(
        &self,
        after: u64,
        up_to: u64,
        mut show: impl FnMut(u64, &[u8]) -> Result<ControlFlow<()>, ReadError>,
    ) -> Result<LogScan, ReadError> {
        let end = self.shared.durable().min(up_to);
        let mut next = after + 1;
        let mut shown = 0;
        let mut whole = true;
        for row in self.engine.scan(Table::Log, self.packs_after(after)?, Direction::Forward) {
            let (key, pack) = row?;
            for (sequence, fact) in packed_facts::facts_of(&key, &pack)? {
                if sequence <= after {
                    continue;
                }
                if shown == FEED_FACTS_MAX {
                    return Ok(LogScan { whole, ended_at: None });
                }
                whole &= next == sequence.min(end + 1);
                if sequence > end {
                    return Ok(LogScan { whole, ended_at: Some(end) });
                }
                shown += 1;
                next = sequence + 1;
                if show(sequence, fact)?.is_break() {
                    return Ok(LogScan { whole, ended_at: None });
                }
            }
        }
        // The last facts may be purged: then the feed ends after its last remaining fact.
        Ok(LogScan { whole: whole && next > end, ended_at: Some(end.max(after)) })
    }

    /// The packs with every fact after a sequence: the first may begin before it.
    ///
    /// A repair or a purge can remove a long row of packs, and an engine may have to step over each. So the search goes back only as far
    /// as one pack reaches.
    fn packs_after(&self, sequence: u64) -> Result<KeyRange, ReadError> {
        let earliest = sequence.saturating_sub(packed_facts::PACK_FACTS_MAX as u64);
        let near =
            KeyRange { start: Bound::Included(layout::log(earliest)), end: Bound::Included(layout::log(sequence)) };
        let first = self.engine.scan(Table::Log, near, Direction::Backward).next().transpose()?;
        Ok(KeyRange::from_key(first.map_or_else(|| layout::log(sequence), |(key, _)| key)))
    }
}
