//! Runs a merge of tables that can be stopped, and tells how far it came.
//!
//! lsm-tree cannot stop a merge, and returns `Ok` for one that it has declined. But it asks a *compaction filter* about each row, on the
//! thread that merges, and an error of the filter ends the merge. So every keyspace has a filter that keeps all rows. A thread can put
//! another one in its place for its next merge.

use std::cell::Cell;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self, Sender};
use std::time::{Duration, Instant};

use ::fjall::compaction::filter::{CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict};

use crate::engine::compact::{CompactionError, Limits};
use crate::engine::{EngineError, catch_panic};

/// A merge writes a few megabytes in this time.
const CHECK_EVERY: Duration = Duration::from_millis(10);

thread_local! {
    static NEXT_FILTER: Cell<Option<Box<dyn CompactionFilter>>> = const { Cell::new(None) };
}

#[derive(Debug)]
pub(super) enum Outcome {
    Merged,
    /// Another merge has some of the tables. Nothing was written.
    Declined,
    /// It ended while it wrote tables. No manifest names them.
    Abandoned(CompactionError),
    /// It failed after its last row. The manifest on the disk may name the new tables, or the old ones.
    InDoubt(EngineError),
}

/// Runs `merge`, which starts one merge on this thread, until it ends or exceeds the limits.
pub(super) fn run(limits: &Limits, merge: impl FnOnce() -> Result<(), EngineError>) -> Outcome {
    let (end, ended) = mpsc::channel();
    NEXT_FILTER.set(Some(Box::new(Watch { limits: limits.clone(), checked: None, end })));
    let merged = catch_panic(merge);
    drop(NEXT_FILTER.take());
    match (ended.try_recv().ok(), merged) {
        (Some(End::LastRow), Ok(())) => Outcome::Merged,
        (Some(End::LastRow), Err(error)) => Outcome::InDoubt(error),
        (Some(End::Stopped(reason)), _) => Outcome::Abandoned(reason),
        (None, Ok(())) => Outcome::Declined,
        (None, Err(error)) => Outcome::Abandoned(error.into()),
    }
}

/// The filters of a keyspace. They are not stored, so earlier releases open the files as before.
pub(super) fn filters(_keyspace: &str) -> Option<Arc<dyn Factory>> {
    Some(Arc::new(Filters))
}

struct Filters;

impl Factory for Filters {
    fn name(&self) -> &str {
        "interruptible"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        NEXT_FILTER.take().unwrap_or_else(|| Box::new(KeepAll))
    }
}

struct KeepAll;

impl CompactionFilter for KeepAll {
    fn filter_item(&mut self, _: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        Ok(Verdict::Keep)
    }
}

enum End {
    LastRow,
    Stopped(CompactionError),
}

/// Keeps all rows, and checks the limits.
struct Watch {
    limits: Limits,
    checked: Option<Instant>,
    /// The receiver outlives the merge, so sending cannot fail.
    end: Sender<End>,
}

impl CompactionFilter for Watch {
    fn filter_item(&mut self, _: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        if self.checked.is_some_and(|checked| checked.elapsed() < CHECK_EVERY) {
            return Ok(Verdict::Keep);
        }
        self.checked = Some(Instant::now());
        let Err(reason) = self.limits.check() else { return Ok(Verdict::Keep) };
        let _ = self.end.send(End::Stopped(reason));
        Err(io::Error::other("the merge was stopped").into())
    }

    fn finish(self: Box<Self>) {
        let _ = self.end.send(End::LastRow);
    }
}
