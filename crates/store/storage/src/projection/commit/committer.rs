//! Decides and commits groups of writes: every fact enters the store here.
//!
//! The one idea: the writes of a group are *decided* one by one over a [`Staging`], each seeing the ones before it, then committed as
//! one batch and synced once. Log, projection, refs, clock and usage change together or not at all. The committer never waits and
//! starts no thread; [`crate::projection::commit::writer`] drives it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use byteview::ByteView;
use plimsoll_domain::clock::Clock;
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::{Fingerprint, Mentions};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v1::{self, StoredIdentity, StoredUsage};

use crate::engine::{Engine, EngineError, Table};
use crate::error::ReadError;
use crate::options::Options;
use crate::projection::commit::engine_recovery::Disk;
use crate::projection::commit::group::{Decision, Group, Room};
use crate::projection::commit::head_cache::{self, Heads};
use crate::projection::commit::key_filter::KeyFilter;
use crate::projection::commit::staging::Staging;
use crate::projection::compaction_schedule::Compactions;
use crate::projection::layout;
use crate::projection::range_fingerprints::RangeFingerprints;
use crate::projection::shared::{Changed, Shared};

/// The indexes of refs outlast their group, so that a replay by single posts builds each one once: for so many artifacts, and so long.
const MENTIONS_MAX: usize = 256;
const MENTIONS_TIME_MAX: Duration = Duration::from_secs(60);

/// The filter of keys gets a sixteenth of the memory for heads: about 2 MiB with the defaults, enough for 9 million facts.
const FILTER_SHARE: u64 = 16;

/// Owns the write state of a store, and turns groups of writes into batches.
pub(crate) struct Committer {
    pub(crate) disk: Arc<Disk>,
    pub(crate) state: State,
    pub(super) filter: KeyFilter,
}

/// The state between groups. After a failed commit it is ahead of the disk until recovery.
pub(crate) struct State {
    pub(crate) options: Options,
    pub(super) node: NodeId,
    pub(super) clock: Clock,
    /// The sequence of the latest fact.
    pub(crate) sequence: u64,
    /// The sequence of the latest mark since the store was opened.
    pub(super) marked: u64,
    pub(super) usages: BTreeMap<TenantId, StoredUsage>,
    /// The facts of the tenants that are not in `usages`. It wraps, as a stored usage may be too high.
    pub(super) other_facts: u64,
    pub(super) heads: Heads,
    /// Of the artifacts whose past has changed lately, by key of [`layout::head`]. A merge takes the entry out, and puts it back if it succeeds.
    pub(super) mentions: BTreeMap<ByteView, Mentions>,
    /// When `mentions` was last empty.
    mentions_since: UnixNanos,
    pub(crate) fingerprint: Fingerprint,
    /// The row [`layout::COMPACTION_NEEDED`].
    pub(super) compactions_needed: u64,
    pub(crate) shared: Arc<Shared>,
    /// The oldest tombstone that has retired an artifact with history in the current group.
    pub(super) oldest_retirement: Option<UnixNanos>,
}

impl Committer {
    /// Resumes from the state in `engine`.
    pub(crate) fn open(engine: Arc<dyn Engine>, identity: StoredIdentity, options: Options) -> Result<Self, ReadError> {
        let high_water = UnixNanos::new(layout::read_meta(&*engine, layout::CLOCK, v1::decode_number)?);
        let sequence = layout::read_meta(&*engine, layout::SEQUENCE, v1::decode_number)?;
        let fingerprint = layout::read_meta(&*engine, layout::FINGERPRINT, v1::decode_fingerprint)?;
        let ranges = RangeFingerprints::open(&*engine, sequence, fingerprint)?;
        let compactions = Compactions::open(&*engine, &options)?;
        let shared = Shared::new((sequence, high_water), options.cursor_cache_bytes, identity, ranges, compactions);
        let filter_bytes = options.head_cache_bytes / FILTER_SHARE;
        let state = State {
            node: identity.node,
            clock: Clock::resume(identity.node, high_water, options.drift_max),
            heads: head_cache::cache(options.head_cache_bytes - filter_bytes, shared.hasher.clone()),
            options,
            sequence,
            marked: 0,
            mentions: BTreeMap::new(),
            mentions_since: UnixNanos::default(),
            usages: BTreeMap::new(),
            other_facts: fingerprint.count,
            fingerprint,
            compactions_needed: shared.compactions.needed(),
            shared: Arc::new(shared),
            oldest_retirement: None,
        };
        Ok(Self {
            disk: Arc::new(Disk::new(engine, sequence)),
            state,
            filter: KeyFilter::new(filter_bytes, fingerprint.count),
        })
    }

    pub(crate) fn now(&self) -> UnixNanos {
        (self.state.options.wall_clock)()
    }

    pub(crate) fn group(&mut self, room: Room) -> Group<'_> {
        let now = self.now();
        let State { mentions, mentions_since, .. } = &mut self.state;
        if !(1..=MENTIONS_MAX).contains(&mentions.len()) || now.since(*mentions_since) > MENTIONS_TIME_MAX {
            (*mentions, *mentions_since) = (BTreeMap::new(), now);
        }
        let staging = Staging::with_filter(self.disk.engine(), &mut self.filter);
        Group::new(staging, &mut self.state, room, now)
    }

    /// Commits a decided group; it is durable only after the next sync. If the disk fails, recovery writes it.
    pub(crate) fn commit(&mut self, decision: Decision) -> (Changed, Result<(), EngineError>) {
        let Decision { mut batch, fact_changes, changed } = decision;
        let mut committed = Ok(());
        if planted::has(Bug::BatchHalfApplied) {
            let heads = batch.split_off(Table::Head);
            committed = self.disk.commit(std::mem::replace(&mut batch, heads));
        }
        if !batch.is_empty() {
            committed = committed.and(self.disk.commit(batch));
        }
        self.state.shared.fingerprints.apply(fact_changes);
        self.state.shared.compactions.set_needed(self.state.compactions_needed);
        // After the commit: a purge that begins later than this sees the heads itself.
        let until = self.state.shared.purged_until();
        if self.state.oldest_retirement.take().is_some_and(|at| at <= until) {
            self.state.shared.has_late_tombstone.store(true, Ordering::SeqCst);
        }
        (changed, committed)
    }

    /// Asserts the invariants that hold between groups, also while the disk fails. Reads no row.
    pub(crate) fn check(&self) {
        let State { sequence, fingerprint, usages, other_facts, shared, .. } = &self.state;
        assert_eq!(self.disk.check(shared.durable()), *sequence, "every decided fact is committed");
        let facts = usages.values().fold(*other_facts, |sum, usage| sum.wrapping_add(usage.facts));
        assert_eq!(facts, fingerprint.count, "the facts of the tenants add up to the store's");
        shared.fingerprints.check(*sequence, *fingerprint);
    }
}
