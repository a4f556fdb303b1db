//! The index of one tenant: its [`Tables`], how far each of their parts is built, and the state of the store that they show.
//!
//! An index only ever has durable states. It gets each change from [`Published`](super::published::Published), and applies it to all its
//! parts, even to those that are still being built. Building reads the heads in short steps. It skips a head that is newer than the index,
//! because that one will arrive as a change.

mod column;
mod counting;
mod ids;
mod paging;
pub(super) mod parts;
mod ranking;
mod row_set;
mod selection;
mod slices;
mod sorted_rows;
mod statuses;
mod tables;
mod waiting_rows;
mod words;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use plimsoll_domain::id::TenantId;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2;
use tokio::time::Instant;

use self::parts::{Contents, Part};
use self::tables::Tables;
use super::listed::Listed;
use super::published::HeadChange;
use super::rows::Followers;
use crate::engine::{Direction, Engine, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::layout;

/// One step of building or catching up ends after this many heads, or this many bytes of them. It takes about a millisecond.
const STEP_HEADS_MAX: usize = if cfg!(test) { 16 } else { 256 };
const STEP_BYTES_MAX: usize = 256 << 10;

#[derive(Default)]
pub(super) struct Index {
    pub(super) tables: Tables,
    builds: BTreeMap<Part, Build>,
    /// Once the backlog is applied, the tables have the state of the store at this sequence.
    sequence: u64,
    backlog: VecDeque<HeadChange>,
    /// How many heads building the base has read, with those of deleted artifacts.
    heads_read: usize,
    pub(super) followers: Followers,
    /// Set while the tables change. If it stays set, a panic or an error has left them useless.
    is_changing: bool,
}

struct Build {
    progress: Progress,
    /// The newest head that it has skipped.
    skipped_up_to: u64,
    used_at: Instant,
}

#[derive(Clone, PartialEq, Eq)]
enum Progress {
    /// It has read the heads up to this id. No id is empty.
    ReadUpTo(String),
    /// It has read all heads, and still has to put its rows in order.
    ReadAll,
    Done,
}

/// What an index lacks to answer a read.
pub(super) enum Lack {
    /// A step of building this part.
    Step(Part),
    /// The changes up to this sequence.
    Changes(u64),
}

/// A part, as eviction sees it.
pub(super) struct PartUse<'a> {
    pub(super) part: &'a Part,
    pub(super) bytes: usize,
    pub(super) used_at: Instant,
    pub(super) is_built: bool,
}

impl Index {
    /// An empty index that gets all changes after a sequence.
    pub(super) fn at(sequence: u64) -> Self {
        Self { sequence, ..Self::default() }
    }

    /// Marks some parts as used, and begins those that are missing.
    pub(super) fn require(&mut self, parts: &BTreeSet<Part>) {
        let used_at = Instant::now();
        for part in parts {
            if let Some(build) = self.builds.get_mut(part) {
                build.used_at = used_at;
                continue;
            }
            let progress = Progress::ReadUpTo(String::new());
            self.builds.insert(part.clone(), Build { progress, skipped_up_to: 0, used_at });
            self.tables.parts.extend(Contents::empty(part).map(|contents| (part.clone(), contents)));
        }
    }

    /// Takes parts that were required. The base is the first of them, so no other part is ever built ahead of it.
    pub(super) fn lack(&self, parts: &BTreeSet<Part>) -> Option<Lack> {
        if let Some(part) = parts.iter().find(|part| self.builds[*part].progress != Progress::Done) {
            return Some(Lack::Step(part.clone()));
        }
        let skipped_up_to = parts.iter().map(|part| self.builds[part].skipped_up_to).max()?;
        (skipped_up_to > self.sequence).then_some(Lack::Changes(skipped_up_to))
    }

    /// Takes the next step of building a part. The backlog must be empty.
    ///
    /// # Errors
    /// The step can be repeated.
    pub(super) fn build_step(&mut self, engine: &dyn Engine, tenant: &TenantId, part: &Part) -> Result<(), ReadError> {
        self.read_heads(engine, tenant, part)?;
        if let Some(build) = self.builds.get_mut(part).filter(|build| build.progress == Progress::ReadAll) {
            self.is_changing = true;
            if self.tables.complete_step(part) {
                build.progress = Progress::Done;
            }
            self.is_changing = false;
        }
        Ok(())
    }

    /// Reads the next heads into a part, and into all others that have come exactly as far.
    fn read_heads(&mut self, engine: &dyn Engine, tenant: &TenantId, part: &Part) -> Result<(), ReadError> {
        let start = self.builds[part].progress.clone();
        let Progress::ReadUpTo(after) = &start else { return Ok(()) };
        let range =
            KeyRange::prefix_after(&layout::head_of_text(tenant, ""), layout::head_of_text(tenant, after).to_vec());
        let together = self.builds.iter().filter(|(_, build)| build.progress == start);
        let together = Vec::from_iter(together.map(|(part, _)| part.clone()));
        let mut progress = Progress::ReadAll;
        let mut skipped_up_to = 0;
        let mut bytes = 0;
        for (heads, row) in (1..).zip(engine.scan(Table::Head, range, Direction::Forward)) {
            let (key, record) = row?;
            let id = layout::head_artifact(tenant, &key).unwrap_or_default();
            let head = v2::scan_head(&record)?;
            if head.base.sequence > self.sequence {
                skipped_up_to = skipped_up_to.max(head.base.sequence);
            } else if let Some(artifact) = Listed::of(id, &head)? {
                self.is_changing = true;
                self.tables.set(&artifact, |part| together.contains(part));
                self.is_changing = false;
            }
            self.heads_read += usize::from(*part == Part::Base);
            bytes += record.len();
            if heads == STEP_HEADS_MAX || bytes >= STEP_BYTES_MAX {
                progress = Progress::ReadUpTo(id.to_owned());
                break;
            }
        }
        for build in self.builds.values_mut().filter(|build| build.progress == start) {
            build.progress = progress.clone();
            build.skipped_up_to = build.skipped_up_to.max(skipped_up_to);
        }
        Ok(())
    }

    /// Takes all changes that lead to a sequence.
    pub(super) fn receive(&mut self, changes: Vec<HeadChange>, sequence: u64) {
        self.backlog.extend(changes);
        self.sequence = sequence;
    }

    pub(super) const fn is_broken(&self) -> bool {
        self.is_changing
    }

    pub(super) fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    /// Applies the next changes of the backlog. If one cannot be decoded, the index is broken.
    pub(super) fn catch_up_step(&mut self) {
        let mut bytes = 0;
        for _ in 0..STEP_HEADS_MAX {
            let Some(change) = self.backlog.pop_front() else { break };
            self.is_changing = true;
            if self.apply(&change).is_err() {
                return;
            }
            self.is_changing = false;
            self.followers.tell(&change);
            bytes += change.record.len();
            if bytes >= STEP_BYTES_MAX {
                break;
            }
        }
        if self.backlog.is_empty() {
            self.backlog = VecDeque::new();
        }
    }

    /// About how many heads building it again would read.
    pub(super) fn heads(&self) -> usize {
        self.heads_read.max(self.tables.artifacts())
    }

    pub(super) fn has(&self, part: &Part) -> bool {
        self.builds.contains_key(part)
    }

    pub(super) fn parts(&self) -> usize {
        self.builds.len()
    }

    pub(super) fn uses(&self) -> impl Iterator<Item = PartUse<'_>> {
        self.builds.iter().map(|(part, build)| PartUse {
            part,
            bytes: self.tables.bytes_of(part),
            used_at: build.used_at,
            is_built: build.progress == Progress::Done,
        })
    }

    /// Takes a part other than the base.
    pub(super) fn remove(&mut self, part: &Part) {
        self.builds.remove(part);
        self.tables.parts.remove(part);
    }

    fn apply(&mut self, change: &HeadChange) -> Result<(), RecordError> {
        let id = change.id();
        // The base will come to it, and its rows then stay in the order of their ids.
        if let Some(Build { progress: Progress::ReadUpTo(last), .. }) = self.builds.get(&Part::Base)
            && id > last.as_str()
            && self.tables.ids.row_of(id).is_none()
        {
            return Ok(());
        }
        match Listed::of(id, &v2::scan_head(&change.record)?)? {
            Some(artifact) => self.tables.set(&artifact, |_| true),
            None => self.tables.remove(id),
        }
        Ok(())
    }
}
