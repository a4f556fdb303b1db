//! The change feed: every artifact that changed since a position.
//!
//! The log is the feed. A reader holds a [`Position`] and asks for the changes after it; however far behind it is, the store keeps
//! nothing for it. A page names each artifact once, at its latest place within the page.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;

use plimsoll_domain::id::{ArtifactId, Status, TenantId};
use plimsoll_domain::projection::{Metadata, Token, Transition, Winner};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::record::v1::{self, StoredIdentity};
use plimsoll_wire::record::v2::StoredHead;

use crate::engine::{Direction, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::closed_time::ClosedTime;
use crate::projection::cursor_cache::{CursorEntry, Presence};
use crate::projection::pages::PAGE_ATTRIBUTE_BYTES_MAX;
use crate::projection::position::Position;
use crate::projection::projections::Projections;
use crate::projection::{layout, packed_facts};

/// The most facts one page looks at.
const FEED_FACTS_MAX: usize = 1_000;

/// A part of the feed, its facts as they are stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FactPage {
    /// The facts that were wanted, each with its sequence, in order.
    pub facts: Vec<(u64, Vec<u8>)>,
    /// All that was wanted up to here is in `facts`.
    pub up_to: u64,
    /// As [`Changes::has_gap`].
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

/// Which changes a reader wants.
#[derive(Debug, Clone, Copy)]
pub struct Interest<'a> {
    pub tenant: &'a TenantId,
    /// What the ids of the artifacts begin with.
    pub prefix: &'a str,
    /// The facts that the reader has seen at another node. They are passed over up to a sequence.
    pub seen: Option<&'a (ClosedTime, u64)>,
}

/// Decides which changes a page has.
pub trait ChangeFilter {
    /// Whether a fact is worth decoding.
    fn wants_fact(&self, tenant: &TenantId, sequence: u64, first: Timestamp, last: Timestamp) -> bool;

    fn wants_artifact(&self, tenant: &TenantId, artifact: &ArtifactId) -> bool;
}

impl ChangeFilter for Interest<'_> {
    fn wants_fact(&self, tenant: &TenantId, sequence: u64, first: Timestamp, last: Timestamp) -> bool {
        let is_seen = self.seen.is_some_and(|(seen, up_to)| sequence <= *up_to && seen.covers(first, last));
        !is_seen && tenant == self.tenant
    }

    fn wants_artifact(&self, _: &TenantId, artifact: &ArtifactId) -> bool {
        artifact.as_str().starts_with(self.prefix)
    }
}

/// An artifact that has changed, as it is now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub tenant: TenantId,
    pub artifact: ArtifactId,
    /// The sequence of its latest fact within the page.
    pub sequence: u64,
    /// The position after its latest change within the page.
    pub position: Position,
    pub token: Token,
    /// `None` if it is retired.
    pub status: Option<Status>,
    /// Since when it has that status.
    pub since: Option<UnixNanos>,
    /// Empty if it is retired.
    pub metadata: Metadata,
}

/// What a page has about one artifact.
struct Touched {
    /// It includes all facts of the page, which were durable before it was read.
    head: Option<StoredHead>,
    /// The sequence of its latest fact.
    sequence: u64,
    /// Whether its facts have only metadata. They make no event for a retired artifact.
    is_only_metadata: bool,
}

/// The changes after a position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Changes {
    /// In the order of their positions.
    pub artifacts: Vec<Change>,
    /// The position to continue from.
    pub next: Position,
    /// Whether a fact has left the page. It was purged, or has moved to a later place that is durable by now.
    pub has_gap: bool,
}

/// The result of scanning a part of the log.
struct LogScan {
    /// Whether the sequences had no gap. A commit that is not durable may have moved the missing fact to the end, and a crash
    /// would bring it back: so a page with a gap waits for the sync.
    whole: bool,
    /// How far it went, where it went to the end.
    ended_at: Option<u64>,
}

impl Projections {
    /// The position of this node's latest durable change.
    pub fn position(&self) -> Position {
        self.position_at(self.shared.durable())
    }

    fn position_at(&self, sequence: u64) -> Position {
        let StoredIdentity { node, incarnation } = self.identity();
        Position { node, incarnation, sequence }
    }

    /// Whether a reader can go on from a position here: it is of this node and incarnation, and not ahead of it.
    pub fn knows(&self, position: Position) -> bool {
        let here = self.position();
        position.node == here.node && position.incarnation == here.incarnation && position.sequence <= here.sequence
    }

    /// The changes after a position, as far as they are durable. Empty `artifacts` with a `next` that has not moved means there are none.
    pub async fn changes(&self, filter: impl ChangeFilter, after: Position) -> Result<Changes, ReadError> {
        // An idle stream asks at each heartbeat, which need not touch the engine.
        if after == self.position() {
            return Ok(Changes { artifacts: Vec::new(), next: after, has_gap: false });
        }
        let mut latest: BTreeMap<(TenantId, ArtifactId), Touched> = BTreeMap::new();
        let mut reached = after.sequence;
        let mut bytes = 0;
        let followed = self.follow(after.sequence, |sequence, fact| {
            reached = sequence;
            let (first, last) = v1::decode_fact_stamps(fact)?;
            let tenant = v1::decode_fact_tenant(fact)?;
            if filter.wants_fact(&tenant, sequence, first, last) {
                let fact = v1::decode_fact(fact)?.fact;
                let artifact = fact.artifact().clone();
                // With two stamps, it may have replaced a transition that had the same id and a status.
                let is_only_metadata = first == last && fact.transition().is_some_and(Transition::has_only_metadata);
                // If two nodes took its id for two artifacts, the other artifact has lost it, and has no fact to show for that.
                let losers =
                    if first.node == last.node { Vec::new() } else { self.losing_contents(&tenant, &artifact)? };
                let changed = losers.iter().map(|lost| lost.artifact().clone()).chain([artifact]);
                for id in changed.filter(|id| filter.wants_artifact(&tenant, id)) {
                    let touched = match latest.entry((tenant.clone(), id)) {
                        Entry::Occupied(known) => known.into_mut(),
                        Entry::Vacant(new) => {
                            let head = self.head(&tenant, &new.key().1)?;
                            // One large artifact alone does not fill a page, or each of its facts would become an event.
                            let head_bytes = head.as_ref().map_or(0, |head| head.projection.registers.named_bytes());
                            bytes += head_bytes.min(PAGE_ATTRIBUTE_BYTES_MAX / 2);
                            new.insert(Touched { sequence, is_only_metadata, head })
                        }
                    };
                    touched.sequence = sequence;
                    touched.is_only_metadata &= is_only_metadata;
                }
            }
            Ok(if bytes <= PAGE_ATTRIBUTE_BYTES_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
        if !followed.whole {
            self.synced().await?;
        }
        let artifacts = self.present_states(latest).await?;
        let next = self.position_at(followed.ended_at.unwrap_or(reached));
        Ok(Changes { artifacts, next, has_gap: !followed.whole })
    }

    /// Turns the artifacts of a page into changes, once their states are durable.
    async fn present_states(
        &self,
        changed: BTreeMap<(TenantId, ArtifactId), Touched>,
    ) -> Result<Vec<Change>, ReadError> {
        let mut changes = Vec::with_capacity(changed.len());
        let mut newest = 0;
        for ((tenant, artifact), Touched { sequence, is_only_metadata, head }) in changed {
            tokio::task::coop::consume_budget().await;
            let Some(head) = head else { continue };
            newest = newest.max(head.sequence);
            let entry = head.projection.token(&artifact).map(|token| CursorEntry::of(token, &head));
            let Some(CursorEntry { token, .. }) = entry.filter(|entry| entry.presence != Presence::Incomplete) else {
                continue;
            };
            let metadata = match head.projection.is_visible() {
                true => head.projection.metadata(),
                false if is_only_metadata => continue,
                false => Metadata::default(),
            };
            let since = head.projection.winner.as_ref().map(Winner::since);
            let status = head.projection.winner.map(|winner| winner.status);
            let position = self.position_at(sequence);
            changes.push(Change { tenant, artifact, sequence, position, token, status, since, metadata });
        }
        self.wait_durable(newest).await?;
        changes.sort_by_key(|change| change.sequence);
        // Where one fact has changed two artifacts, a reader that stops between them must get both again.
        for of_one_fact in changes.chunk_by_mut(|one, next| one.sequence == next.sequence) {
            of_one_fact.iter_mut().rev().skip(1).for_each(|change| change.position.sequence -= 1);
        }
        Ok(changes)
    }

    /// The sequence up to which a read has every durable change of a tenant's artifacts. It grows only when those change.
    pub fn last_change_of(&self, tenant: &TenantId) -> u64 {
        self.shared.last_change_of(tenant)
    }

    /// Whether this node may have stamped any of the facts after a sequence that were durable when this was asked. Transitions with a
    /// single stamp of a peer do not count; all facts from before the store was opened do.
    pub fn may_have_own_after(&self, sequence: u64) -> bool {
        self.shared.own_facts_up_to.load(Ordering::SeqCst) > sequence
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
        let followed = self.follow(after.sequence, |sequence, fact| {
            let (first, last) = v1::decode_fact_stamps(fact)?;
            if wanted(Stamps { first, last, is_tombstone: v1::decode_is_tombstone(fact)? }) {
                bytes += fact.len();
                page.facts.push((sequence, fact.to_vec()));
            }
            page.up_to = sequence;
            Ok(if bytes < bytes_max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
        if !followed.whole {
            self.synced().await?;
        }
        page.up_to = followed.ended_at.unwrap_or(page.up_to);
        page.has_gap = !followed.whole;
        Ok(Some(page))
    }

    /// Passes the durable facts after a sequence to `show`, until the page is full or `show` breaks.
    fn follow(
        &self,
        after: u64,
        mut show: impl FnMut(u64, &[u8]) -> Result<ControlFlow<()>, ReadError>,
    ) -> Result<LogScan, ReadError> {
        let durable = self.shared.durable();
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
                whole &= next == sequence.min(durable + 1);
                if sequence > durable {
                    return Ok(LogScan { whole, ended_at: Some(durable) });
                }
                shown += 1;
                next = sequence + 1;
                if show(sequence, fact)?.is_break() {
                    return Ok(LogScan { whole, ended_at: None });
                }
            }
        }
        // The last facts may be purged: then the feed ends after its last remaining fact.
        Ok(LogScan { whole: whole && next > durable, ended_at: Some(durable.max(after)) })
    }

    /// The packs with every fact after a sequence: the first may begin before it.
    fn packs_after(&self, sequence: u64) -> Result<KeyRange, ReadError> {
        let up_to = KeyRange::prefix_to(&[], layout::log(sequence));
        let first = self.engine.scan(Table::Log, up_to, Direction::Backward).next().transpose()?;
        Ok(first.map_or_else(|| KeyRange::prefix(&[]), |(key, _)| KeyRange::from_key(key)))
    }
}
