//! Tells the positions of readers apart when a node that runs alone is started on an earlier copy of its data directory.
//!
//! Such a node numbers new changes as it had numbered the lost ones, and no other member can tell it. So each start begins a *run* with a
//! random id, as a timeline does in PostgreSQL. A reader's position names the run in which its change was made. The copy knows no later run,
//! and its last run ends earlier than it did in the original.

use parking_lot::RwLock;
use plimsoll_wire::record::v1::{StoredRun, decode_runs, encode_runs};

use crate::engine::{Engine, Table};
use crate::error::{ReadError, WriteError};
use crate::projection::layout;
use crate::projection::position::Position;
use crate::projection::projections::Projections;

const NOTE: &str = "runs";

/// A reader whose position is older than this many starts has to read the list again.
const RUNS_MAX: usize = 1_024;

/// The runs, oldest first. Each has the changes up to the beginning of the next.
pub(super) struct Runs(RwLock<Vec<StoredRun>>);

impl Runs {
    pub(super) fn load(engine: &dyn Engine) -> Result<Self, ReadError> {
        let stored = engine.get(Table::Meta, &layout::note(NOTE))?.map(|note| decode_runs(&note)).transpose()?;
        Ok(Self(RwLock::new(stored.unwrap_or_default())))
    }
}

impl Projections {
    /// Begins a run with a random `id`. Call it before readers get positions.
    ///
    /// # Errors
    /// The run could not be stored, as on a full disk. The last one then goes on.
    pub async fn begin_run(&self, id: u64) -> Result<(), WriteError> {
        let mut runs = self.runs.0.read().clone();
        let after = self.position().sequence;
        // A run without changes is in no position.
        runs.retain(|run| run.after < after);
        runs.push(StoredRun { id, after });
        runs.drain(..runs.len().saturating_sub(RUNS_MAX));
        self.set_notes(vec![(NOTE, encode_runs(&runs))]).await?;
        *self.runs.0.write() = runs;
        Ok(())
    }

    /// What a reader's position at a sequence has in place of the incarnation. It includes the incarnation, so a restore voids it too.
    pub fn run_at(&self, sequence: u64) -> u64 {
        let runs = self.runs.0.read();
        let run = runs.iter().rfind(|run| run.after < sequence);
        self.identity().incarnation ^ run.map_or(0, |run| run.id)
    }

    /// As [`Projections::knows`], for the position of a reader, which may name a run.
    pub fn knows_from_reader(&self, position: Position) -> bool {
        let incarnation = self.identity().incarnation;
        let is_of_this_feed = [incarnation, self.run_at(position.sequence)].contains(&position.incarnation);
        is_of_this_feed && self.knows(Position { incarnation, ..position })
    }
}
