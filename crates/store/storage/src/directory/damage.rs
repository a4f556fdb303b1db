//! Remembers that an engine has found damage in its files.
//!
//! A failed checksum fails only the read that meets it, and the next such read may be weeks away. So the first finding of each plane is
//! written to the file `DAMAGED` in its folder. It outlasts a restart, and goes away when the operator replaces the folder.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::engine::compact::Compact;
use crate::engine::{BadRow, Batch, Direction, Engine, EngineError, KeyRange, Plane, Rows, Table};

const DAMAGED: &str = "DAMAGED";

/// The damage that is known in one data directory.
pub(super) struct Damage {
    statuses: Finding,
    ledger: Finding,
}

struct Finding {
    folder: PathBuf,
    /// What the operator has to know and do. Probes show it without a token, so it has neither paths nor data.
    advice: &'static str,
    is_found: AtomicBool,
}

const OF_STATUSES: &str = "this node's store of statuses is damaged: check the disk, and replace the node or restore a \
                           backup. The steps are under `Damaged data` in the manual's page on troubleshooting";

const OF_LEDGER: &str = "this node's copy of the ledger is damaged: check the disk. If the other members have a leader, \
                         stop this node, move its folder `ledger` aside, and start it. Otherwise see `Damaged data` in \
                         the manual's page on troubleshooting";

impl Damage {
    /// Reads what earlier processes have found.
    pub(super) fn load(statuses: &Path, ledger: &Path) -> Arc<Self> {
        Arc::new(Self { statuses: Finding::load(statuses, OF_STATUSES), ledger: Finding::load(ledger, OF_LEDGER) })
    }

    /// Notes damage that keeps the ledger from being opened. It needs no file, because each start finds it again.
    pub(super) fn note_unopened_ledger(&self, detail: &str) {
        self.ledger.note(detail);
    }

    const fn of(&self, plane: Plane) -> &Finding {
        match plane {
            Plane::Projection => &self.statuses,
            Plane::Ledger => &self.ledger,
        }
    }

    /// The repair of the statuses replaces the ledger too, so it comes first.
    fn advice(&self) -> Option<&'static str> {
        let found = [&self.statuses, &self.ledger].into_iter().find(|finding| finding.is_found.load(Ordering::Relaxed));
        found.map(|finding| finding.advice)
    }
}

impl Finding {
    fn load(folder: &Path, advice: &'static str) -> Self {
        let finding = Self { folder: folder.to_path_buf(), advice, is_found: AtomicBool::new(false) };
        if let Ok(detail) = fs::read(folder.join(DAMAGED)) {
            finding.note(String::from_utf8_lossy(&detail).trim());
        }
        finding
    }

    /// Returns whether this is the first finding.
    fn note(&self, detail: &str) -> bool {
        let is_first = !self.is_found.swap(true, Ordering::Relaxed);
        if is_first {
            tracing::error!(folder = %self.folder.display(), detail, "{}", self.advice);
        }
        is_first
    }

    fn note_durably(&self, detail: &str) {
        if self.note(detail)
            && let Err(error) = self.write(detail)
        {
            tracing::warn!(%error, "cannot write the file {DAMAGED}: after a restart, the damage has to be found again");
        }
    }

    fn write(&self, detail: &str) -> io::Result<()> {
        let mut file = File::create(self.folder.join(DAMAGED))?;
        writeln!(file, "{detail}")?;
        file.sync_all()?;
        File::open(&self.folder)?.sync_all()
    }
}

/// Passes all calls on to an engine, and looks for damage in their errors.
pub(super) struct WatchedEngine {
    engine: Arc<dyn Engine>,
    plane: Plane,
    damage: Arc<Damage>,
}

impl WatchedEngine {
    pub(super) fn over(engine: Arc<dyn Engine>, plane: Plane, damage: &Arc<Damage>) -> Arc<dyn Engine> {
        Arc::new(Self { engine, plane, damage: Arc::clone(damage) })
    }

    fn watch<T>(&self, result: Result<T, EngineError>) -> Result<T, EngineError> {
        // After a failed write, as on a full disk, sled and redb may call intact data damaged until they are reopened.
        if let Err(EngineError::Damaged { detail }) = &result
            && self.engine.is_readable()
        {
            self.damage.of(self.plane).note_durably(detail);
        }
        result
    }
}

#[deny(clippy::missing_trait_methods, reason = "a default method would not reach the inner engine")]
impl Engine for WatchedEngine {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.watch(self.engine.get(table, key))
    }

    fn scan<'a>(&'a self, table: Table, range: KeyRange, direction: Direction) -> Rows<'a> {
        Box::new(self.engine.scan(table, range, direction).map(|row| self.watch(row)))
    }

    fn commit(&self, batch: Batch) -> Result<(), EngineError> {
        self.watch(self.engine.commit(batch))
    }

    fn sync(&self) -> Result<(), EngineError> {
        self.watch(self.engine.sync())
    }

    fn disk_bytes(&self) -> Result<u64, EngineError> {
        self.engine.disk_bytes()
    }

    fn reopen(&self) -> Result<(), EngineError> {
        self.engine.reopen()
    }

    fn check(&self) -> Result<(), EngineError> {
        self.watch(self.engine.check())
    }

    fn is_readable(&self) -> bool {
        self.engine.is_readable()
    }

    fn prefers_write_behind(&self) -> bool {
        self.engine.prefers_write_behind()
    }

    fn room_needed(&self) -> u64 {
        self.engine.room_needed()
    }

    fn compaction(&self) -> Option<&dyn Compact> {
        self.engine.compaction()
    }

    fn damage(&self) -> Option<&'static str> {
        self.damage.advice()
    }

    fn note_damage(&self, row: &BadRow) {
        self.damage.of(row.plane).note_durably(&row.detail);
    }
}
