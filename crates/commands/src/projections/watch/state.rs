//! The state file of a job: its position in the change feed, what it remembers of each artifact, and the artifacts that it has to look at.
//!
//! It is a SQLite database, so a change costs a few rows however many artifacts are selected. The position and the queue change in one
//! transaction. Commits are not synced one by one: a power failure can take back the latest, which only repeats runs.

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use plimsoll_client::UnixNanos;
use rusqlite::{Connection, ErrorCode, OptionalExtension as _, Row, Transaction, TransactionBehavior, params};

use super::entry::{Memory, NEVER};
use super::lost::DecisionKey;
use crate::failure::Failure;

/// Marks a SQLite file as the state of a job. It is `plsj` in ASCII.
const APPLICATION_ID: i32 = 0x706c_736a;
const FORMAT: i32 = 1;

/// A process that was just killed may hold the file for a moment.
const LOCK_WAIT: Duration = Duration::from_secs(2);

/// `queue.ready_at` is 0 for a first attempt, and else the [`Clock`] time of a retry. It is NULL while a run is owed to an artifact that
/// has left the selection. `changes` counts the changes since it was queued.
const TABLES: &str = "
    CREATE TABLE job (tenant TEXT NOT NULL, selection TEXT NOT NULL, started_at INTEGER NOT NULL, position TEXT);
    CREATE TABLE artifacts (
        artifact_id TEXT PRIMARY KEY, ran_at INTEGER NOT NULL, selected_at INTEGER NOT NULL, outside_at INTEGER, transition INTEGER NOT NULL
    ) WITHOUT ROWID;
    CREATE TABLE queue (
        artifact_id TEXT NOT NULL UNIQUE, ready_at INTEGER DEFAULT 0, changes INTEGER NOT NULL DEFAULT 0,
        failures INTEGER NOT NULL DEFAULT 0, entered_at INTEGER, tried_at INTEGER
    );
    CREATE INDEX queue_by_time ON queue (ready_at)";

/// The lost decisions that a job with `--conflicted` has reported or skipped. It is created at the first start. Other jobs do not
/// use it, so their files work with 0.2.0 too.
const REPORTED_TABLE: &str = "
    CREATE TABLE reported (
        artifact_id TEXT NOT NULL, decision INTEGER NOT NULL, PRIMARY KEY (artifact_id, decision)
    ) WITHOUT ROWID";

const ADD_REPORTED: &str = "INSERT OR IGNORE INTO reported VALUES (?1, ?2)";

/// Milliseconds since this process has opened the file, from 1 on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Clock(i64);

impl Clock {
    /// The retries of earlier processes are due at this time.
    pub(super) const START: Self = Self(1);

    pub(super) fn after(elapsed: Duration) -> Self {
        Self(i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX).saturating_add(1))
    }

    pub(super) fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(u64::try_from(self.0 - earlier.0).unwrap_or_default())
    }
}

/// What a state file belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Owner {
    pub(super) tenant: String,
    pub(super) selection: String,
    /// What was accepted up to this time was there before the job. It is [`NEVER`] with `--existing`.
    pub(super) started_at: UnixNanos,
}

/// The state of an artifact in the change feed or in the list.
pub(super) struct Sighting {
    pub(super) artifact_id: String,
    /// The time of its version, if it is selected.
    pub(super) selected_at: Option<UnixNanos>,
}

/// An artifact that the job has to look at.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Queued {
    pub(super) artifact_id: String,
    pub(super) ready_at: Clock,
    pub(super) failures: u32,
    /// A run that was started, and is not known to have succeeded.
    pub(super) attempt: Option<Attempt>,
    changes: i64,
}

impl Queued {
    pub(super) fn is_retry(&self) -> bool {
        self.ready_at >= Clock::START
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Attempt {
    /// Names the entry into the selection, and so gives the key of the run.
    pub(super) entered_at: UnixNanos,
    /// The time of the version that the command got.
    pub(super) tried_at: UnixNanos,
}

/// The result of looking at a queued artifact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    /// It is selected, and no run is owed any longer.
    Settled(Memory),
    /// It is not selected at the version with this time. There is none if the node lacks the artifact, or is behind the job.
    Outside(Option<UnixNanos>),
    /// The run for this lost decision is done. The artifact may have others, so it is queued again.
    Reported(DecisionKey),
    /// All its lost decisions are reported.
    NothingToReport,
    Retry(Clock),
    /// The look was interrupted, and has to be repeated.
    Postponed,
}

pub(super) struct State {
    connection: Connection,
    /// Empty for a temporary database.
    file: PathBuf,
    /// The device and the inode of the file when it was opened.
    opened: Option<(u64, u64)>,
}

impl State {
    /// Opens or creates a file, and keeps other processes from using it. Without a file, the state ends with this process.
    pub(super) fn open(file: Option<&Path>) -> Result<Self, Failure> {
        // SQLite gives names such as `:memory:` and `file:a` a special meaning.
        let file = file.map(|file| Path::new(".").join(file).components().collect::<PathBuf>());
        if let Some(file) = file.as_ref().filter(|file| !file.exists()) {
            // If the file cannot be created, SQLite says so.
            drop(File::options().append(true).create(true).mode(0o600).open(file));
        }
        let file = file.unwrap_or_default();
        let connection = Connection::open(&file).map_err(|error| failure(&file, &error))?;
        let mut state = Self { connection, opened: inode(&file), file };
        match state.prepare() {
            Ok(None) => Ok(state),
            Ok(Some(trouble)) => Err(unusable(&state.file, &trouble)),
            Err(error) => Err(failure(&state.file, &error)),
        }
    }

    /// Returns why the file cannot be used, if it is a SQLite database.
    fn prepare(&mut self) -> rusqlite::Result<Option<String>> {
        self.connection.busy_timeout(LOCK_WAIT)?;
        self.connection.execute_batch("PRAGMA locking_mode = EXCLUSIVE")?;
        let transaction = self.connection.transaction_with_behavior(TransactionBehavior::Exclusive)?;
        let number = |query: &str| transaction.query_row(query, [], |row| row.get::<_, i32>(0));
        match (number("PRAGMA application_id")?, number("PRAGMA user_version")?) {
            (APPLICATION_ID, FORMAT) => {}
            (APPLICATION_ID, _) => return Ok(Some("it is from a later release of plimsoll".to_owned())),
            (0, 0) if number("SELECT count(*) FROM sqlite_schema")? == 0 => transaction.execute_batch(&format!(
                "{TABLES}; PRAGMA application_id = {APPLICATION_ID}; PRAGMA user_version = {FORMAT}"
            ))?,
            _ => return Ok(Some("it is a database of another kind".to_owned())),
        }
        if transaction.query_row("PRAGMA quick_check(1)", [], |row| row.get::<_, String>(0))? != "ok" {
            return Ok(Some(DAMAGED.to_owned()));
        }
        transaction.execute("UPDATE queue SET ready_at = ?1, failures = 0 WHERE ready_at > 0", [Clock::START.0])?;
        transaction.commit()?;
        self.connection.execute_batch("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL")?;
        Ok(None)
    }

    /// `None` before the first start.
    pub(super) fn owner(&mut self) -> Result<Option<Owner>, Failure> {
        self.within(|transaction| {
            let owner = |row: &Row<'_>| {
                Ok(Owner { tenant: row.get(0)?, selection: row.get(1)?, started_at: time(row.get(2)?) })
            };
            transaction.query_row("SELECT tenant, selection, started_at FROM job", [], owner).optional()
        })
    }

    /// `skipped` has the lost decisions from before the first start, each with its artifact's id.
    pub(super) fn set_owner(&mut self, owner: &Owner, skipped: &[(String, DecisionKey)]) -> Result<(), Failure> {
        let Owner { tenant, selection, started_at } = owner;
        let values = params![tenant, selection, number(*started_at)];
        self.within(|transaction| {
            transaction.execute_batch(REPORTED_TABLE)?;
            for (artifact_id, DecisionKey(key)) in skipped {
                transaction.prepare_cached(ADD_REPORTED)?.execute(params![artifact_id, key])?;
            }
            transaction.execute("INSERT INTO job VALUES (?1, ?2, ?3, NULL)", values)
        })?;
        // If this were lost, the next start would be a first one again, and skip what has entered in between.
        self.connection.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").map_err(|error| failure(&self.file, &error))
    }

    /// `None` if the selection has to be listed.
    pub(super) fn position(&mut self) -> Result<Option<String>, Failure> {
        let read = |row: &Row<'_>| row.get::<_, Option<String>>(0);
        Ok(self.within(|transaction| transaction.query_row("SELECT position FROM job", [], read).optional())?.flatten())
    }

    /// Queues the artifacts whose changes may matter, and moves to the position after them.
    pub(super) fn advance(&mut self, sightings: &[Sighting], position: Option<&str>) -> Result<(), Failure> {
        self.within(|transaction| {
            sightings.iter().try_for_each(|sighting| note(transaction, sighting))?;
            transaction.prepare_cached("UPDATE job SET position = ?1")?.execute([position]).map(drop)
        })
    }

    /// Takes a page of the selected artifacts, each with the digest of its transition. Those that the job has not met yet count as seen
    /// at its first start, so only later writes can cause a run for them.
    pub(super) fn add_listed(&mut self, listed: &[(Sighting, i64)], started_at: UnixNanos) -> Result<(), Failure> {
        self.within(|transaction| {
            let mut insert = transaction.prepare_cached(
                "INSERT OR IGNORE INTO artifacts SELECT ?1, 0, ?2, NULL, ?3
                 WHERE NOT EXISTS (SELECT 1 FROM queue WHERE artifact_id = ?1)",
            )?;
            for (sighting, transition) in listed {
                if let Some(version_at) = sighting.selected_at.filter(|_| started_at != NEVER) {
                    let transition = if version_at <= started_at { *transition } else { 0 };
                    insert.execute(params![sighting.artifact_id, number(version_at.min(started_at)), transition])?;
                }
                note(transaction, sighting)?;
            }
            Ok(())
        })
    }

    /// The first artifacts of the queue. First attempts come before retries, which may not be due yet.
    pub(super) fn queued(&mut self, count: usize) -> Result<Vec<Queued>, Failure> {
        self.within(|transaction| {
            let mut rows = transaction.prepare_cached(
                "SELECT artifact_id, ready_at, failures, changes, entered_at, tried_at FROM queue
                 WHERE ready_at IS NOT NULL ORDER BY ready_at, rowid LIMIT ?1",
            )?;
            let queued = |row: &Row<'_>| {
                let times = row.get::<_, Option<i64>>(4)?.zip(row.get(5)?);
                Ok(Queued {
                    artifact_id: row.get(0)?,
                    ready_at: Clock(row.get(1)?),
                    failures: row.get(2)?,
                    changes: row.get(3)?,
                    attempt: times.map(|(entered, tried)| Attempt { entered_at: time(entered), tried_at: time(tried) }),
                })
            };
            rows.query_map([i64::try_from(count).unwrap_or(i64::MAX)], queued)?.collect()
        })
    }

    pub(super) fn memory(&mut self, artifact_id: &str) -> Result<Option<Memory>, Failure> {
        self.within(|transaction| memory(transaction, artifact_id))
    }

    pub(super) fn reported(&mut self, artifact_id: &str) -> Result<Vec<DecisionKey>, Failure> {
        self.within(|transaction| {
            let mut rows = transaction.prepare_cached("SELECT decision FROM reported WHERE artifact_id = ?1")?;
            rows.query_map([artifact_id], |row| row.get(0).map(DecisionKey))?.collect()
        })
    }

    /// Call it before the command starts, so that a repeat gets the same key.
    pub(super) fn begin_attempt(&mut self, artifact_id: &str, attempt: Attempt) -> Result<(), Failure> {
        self.within(|transaction| {
            transaction
                .prepare_cached("UPDATE queue SET entered_at = ?2, tried_at = ?3 WHERE artifact_id = ?1")?
                .execute(params![artifact_id, number(attempt.entered_at), number(attempt.tried_at)])
                .map(drop)
        })
    }

    /// An artifact that has changed during the look is queued again.
    pub(super) fn finish(&mut self, queued: &Queued, outcome: Outcome) -> Result<(), Failure> {
        let id = &queued.artifact_id;
        self.within(|transaction| {
            let execute = |statement: &str, values: &[&dyn rusqlite::ToSql]| {
                transaction.prepare_cached(statement)?.execute(values)
            };
            match outcome {
                Outcome::Postponed => return Ok(()),
                Outcome::Retry(Clock(at)) => {
                    let retry = "UPDATE queue SET ready_at = ?2, failures = failures + 1 WHERE artifact_id = ?1";
                    return execute(retry, params![id, at]).map(drop);
                }
                // While a run is owed, the memory stays as it was before, so that the next look finds that entry again.
                Outcome::Outside(_) if queued.attempt.is_some() => {
                    let rest =
                        "UPDATE queue SET ready_at = iif(changes = ?2, NULL, 0), failures = 0 WHERE artifact_id = ?1";
                    return execute(rest, params![id, queued.changes]).map(drop);
                }
                Outcome::Outside(None) | Outcome::NothingToReport => 0,
                Outcome::Reported(DecisionKey(key)) => execute(ADD_REPORTED, params![id, key])?,
                Outcome::Outside(Some(at)) => {
                    execute("UPDATE artifacts SET outside_at = ?2 WHERE artifact_id = ?1", params![id, number(at)])?
                }
                Outcome::Settled(Memory { ran_at, selected_at, transition, .. }) => execute(
                    "INSERT OR REPLACE INTO artifacts VALUES (?1, ?2, ?3, NULL, ?4)",
                    params![id, number(ran_at), number(selected_at), transition],
                )?,
            };
            let mut remove =
                transaction.prepare_cached("DELETE FROM queue WHERE artifact_id = ?1 RETURNING changes")?;
            let has_changed = remove.query_row([id], |row| row.get::<_, i64>(0))? != queued.changes;
            if has_changed || matches!(outcome, Outcome::Reported(_)) {
                execute("INSERT INTO queue (artifact_id) VALUES (?1)", params![id])?;
            }
            Ok(())
        })
    }

    /// For messages.
    pub(super) fn file(&self) -> &Path {
        shown(&self.file)
    }

    fn within<T>(&mut self, work: impl FnOnce(&Transaction<'_>) -> rusqlite::Result<T>) -> Result<T, Failure> {
        if inode(&self.file) != self.opened {
            let detail =
                format!("the state file {} was removed or replaced while the job was running", self.file().display());
            return Err(Failure::Other(anyhow::anyhow!(detail)));
        }
        let result = self.connection.transaction().and_then(|transaction| {
            let value = work(&transaction)?;
            transaction.commit().map(|()| value)
        });
        result.map_err(|error| failure(&self.file, &error))
    }
}

fn note(transaction: &Transaction<'_>, Sighting { artifact_id, selected_at }: &Sighting) -> rusqlite::Result<()> {
    let again = "UPDATE queue SET changes = changes + 1, ready_at = coalesce(ready_at, 0) WHERE artifact_id = ?1";
    if transaction.prepare_cached(again)?.execute([artifact_id])? > 0 {
        return Ok(());
    }
    let may_matter = match (memory(transaction, artifact_id)?, selected_at) {
        (Some(memory), Some(version_at)) => memory.outside_at.is_some() || *version_at > memory.selected_at,
        (memory, version_at) => memory.is_some() || version_at.is_some(),
    };
    if may_matter {
        transaction.prepare_cached("INSERT INTO queue (artifact_id) VALUES (?1)")?.execute([artifact_id])?;
    }
    Ok(())
}

fn memory(transaction: &Transaction<'_>, artifact_id: &str) -> rusqlite::Result<Option<Memory>> {
    let query = "SELECT ran_at, selected_at, outside_at, transition FROM artifacts WHERE artifact_id = ?1";
    let memory = |row: &Row<'_>| {
        Ok(Memory {
            ran_at: time(row.get(0)?),
            selected_at: time(row.get(1)?),
            outside_at: row.get::<_, Option<i64>>(2)?.map(time),
            transition: row.get(3)?,
        })
    };
    transaction.prepare_cached(query)?.query_row([artifact_id], memory).optional()
}

const fn number(time: UnixNanos) -> i64 {
    time.get().cast_signed()
}

const fn time(number: i64) -> UnixNanos {
    UnixNanos::new(number.cast_unsigned())
}

fn inode(file: &Path) -> Option<(u64, u64)> {
    fs::metadata(file).ok().map(|found| (found.dev(), found.ino()))
}

fn shown(file: &Path) -> &Path {
    file.strip_prefix(".").unwrap_or(file)
}

const DAMAGED: &str = "it is damaged, or is no state file";

fn unusable(file: &Path, reason: &str) -> Failure {
    let file = shown(file).display();
    let detail = format!(
        "cannot use the state file {file}: {reason}. Restore it from a copy, or give the job a new file. With a new file, it skips what is \
         selected already, or runs for all of that again if you add --existing"
    );
    Failure::Config { detail }
}

fn failure(file: &Path, error: &rusqlite::Error) -> Failure {
    let name = shown(file).display();
    match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseBusy) => {
            Failure::Passing { detail: format!("another process is using the state file {name}") }
        }
        Some(ErrorCode::NotADatabase | ErrorCode::DatabaseCorrupt) => unusable(file, DAMAGED),
        Some(ErrorCode::CannotOpen | ErrorCode::ReadOnly | ErrorCode::PermissionDenied) => Failure::Config {
            detail: format!("cannot open the state file {name}: its folder must exist, and both must be writable"),
        },
        _ => Failure::Other(anyhow::anyhow!("cannot use the state file {name}: {error}")),
    }
}
