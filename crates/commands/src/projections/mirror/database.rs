//! The SQLite file that has the projections of a store.
//!
//! A row is never removed: tools that copy rows from one database to another do not copy their absence.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use plimsoll_client::wire::http::v1::{ProducedRef, Projection, ProjectionSummary, RefName};
use plimsoll_client::{Changes, UnixNanos, is_older};
use rusqlite::types::Value as SqlValue;
use rusqlite::{Connection, ErrorCode, OptionalExtension as _, Transaction, TransactionBehavior, ffi, params};
use serde_json::Value as Json;

use super::migrations;
use super::origin::{Access, Origin, Versions};
use crate::failure::Failure;

/// How long another program may have the file for itself.
const BUSY_MAX: Duration = Duration::from_secs(30);

/// The same during a scrub, which can be repeated later. While it waits, new readers wait too.
const SCRUB_BUSY_MAX: Duration = Duration::from_secs(3);

/// How far the file is, and the versions of retired artifacts, whose rows have none. No other tool needs these tables.
const OWN_TABLES: &str = "CREATE TABLE IF NOT EXISTS plimsoll_mirror (name TEXT NOT NULL PRIMARY KEY, value TEXT);
    CREATE TABLE IF NOT EXISTS plimsoll_mirror_retired (artifact_id TEXT NOT NULL PRIMARY KEY, version TEXT NOT NULL)";

/// Files of 0.1.8 and 0.1.9 have these triggers, which refuse the writes of other releases or make them read all rows again.
const DROP_TRIGGERS: &str =
    "DROP TRIGGER IF EXISTS plimsoll_mirror_insert; DROP TRIGGER IF EXISTS plimsoll_mirror_update";

const MIGRATIONS: &str = "migrations";
const POSITION: &str = "position";
const TENANT: &str = "tenant";
const CLUSTER_ID: &str = "cluster_id";

/// Those that the token could read, as a JSON array.
const PREFIXES: &str = "prefixes";

/// Has a value if release 0.1 was the last to write the file. That release does not update the tenant, the cluster and the prefixes.
const READER: &str = "reader";

/// Unlike `POSITION`, it stays when the file has to be compared.
const LAST_POSITION: &str = "last_position";

/// Has a value from a migration until all rows have been read again: one with the current version may still lack the new column.
const UNFILLED: &str = "unfilled";

/// Has a value from a scrub until a title, a URL or an attribute is replaced or removed.
const SCRUBBED: &str = "scrubbed";

/// An artifact, and what a node has said of it.
pub(super) type Found = (String, State);

pub(super) enum State {
    Projected(Box<Projection>),
    /// With its version, if the node tells it.
    Retired(Option<String>),
    /// It has not reached that node, or is outside the prefixes of the token.
    Unknown,
}

/// The SQLite file of a mirror.
pub(super) struct Database {
    connection: Connection,
    file: PathBuf,
    /// The device and the inode of the file when it was opened.
    opened: Option<(u64, u64)>,
}

impl Database {
    /// Opens a file, and makes its tables where they are not there.
    pub(super) fn open(file: &Path) -> Result<Self, Failure> {
        let cannot = |error| cannot("open", file, &error);
        let is_new = !file.exists();
        if is_new {
            // SQLite gives its journal and its write-ahead log the mode of the file. If the file cannot be created, SQLite says why.
            drop(File::options().append(true).create(true).mode(0o600).open(file));
        }
        let connection = Connection::open(file).map_err(cannot)?;
        connection.busy_timeout(BUSY_MAX).map_err(cannot)?;
        connection.pragma_update(None, "secure_delete", true).map_err(cannot)?;
        let mut database = Self { connection, file: file.to_owned(), opened: None };
        database.change(|transaction| {
            migrate(transaction)?;
            // A file that has never had a row has no bytes to remove.
            if is_new && read(transaction, TENANT)?.is_none() {
                note(transaction, SCRUBBED, Some("yes"))
            } else {
                Ok(())
            }
        })?;
        database.opened = inode(file);
        Ok(database)
    }

    /// Where in the change feed the file is; `None` while it may lack something from before.
    pub(super) fn position(&mut self) -> Result<Option<String>, Failure> {
        self.within(TransactionBehavior::Deferred, |transaction| read(transaction, POSITION))
    }

    /// Notes where in the change feed the file is.
    pub(super) fn set_position(&mut self, position: Option<&str>) -> Result<(), Failure> {
        self.change(|transaction| note(transaction, POSITION, position))
    }

    pub(super) fn file(&self) -> &Path {
        &self.file
    }

    pub(super) fn origin(&mut self) -> Result<Origin, Failure> {
        self.within(TransactionBehavior::Deferred, |transaction| {
            let reader = read(transaction, READER)?;
            let recorded = |name| if reader.is_some() { Ok(None) } else { read(transaction, name) };
            let prefixes = recorded(PREFIXES)?.and_then(|text| serde_json::from_str(&text).ok());
            Ok(Origin {
                access: recorded(TENANT)?.zip(prefixes).map(|(tenant, prefixes)| Access { tenant, prefixes }),
                cluster_id: recorded(CLUSTER_ID)?,
                last_position: read(transaction, LAST_POSITION)?,
                reader,
            })
        })
    }

    /// Any artifact that has a status.
    pub(super) fn any_artifact(&mut self) -> Result<Option<String>, Failure> {
        self.within(TransactionBehavior::Deferred, |transaction| {
            let query = "SELECT artifact_id FROM artifact_projections WHERE status IS NOT NULL";
            transaction.query_row(query, [], |row| row.get(0)).optional()
        })
    }

    /// Whether the file has any of these artifacts in the same version.
    pub(super) fn has_any_version(&mut self, listed: &[ProjectionSummary]) -> Result<bool, Failure> {
        self.within(TransactionBehavior::Deferred, |transaction| {
            let mut same = transaction
                .prepare("SELECT 1 FROM artifact_projections WHERE artifact_id = ?1 AND committed_version = ?2")?;
            listed
                .iter()
                .try_fold(false, |found, item| Ok(found || same.exists([&item.artifact_id, &item.committed_version])?))
        })
    }

    /// An artifact that has a status, and that a token cannot read. Rows with void versions are being replaced already.
    pub(super) fn first_row_outside(&mut self, access: &Access) -> Result<Option<String>, Failure> {
        self.within(TransactionBehavior::Deferred, |transaction| {
            let mut rows =
                transaction.prepare("SELECT artifact_id FROM artifact_projections WHERE committed_version <> ''")?;
            let mut artifacts = rows.query_map([], |row| row.get::<_, String>(0))?;
            artifacts.find(|artifact| !artifact.as_ref().is_ok_and(|artifact| access.covers(artifact))).transpose()
        })
    }

    /// Records the source with which all rows are about to be compared. The file has no position until its follower sets one: what this
    /// node lacks may be in the file.
    pub(super) fn begin_comparison(
        &mut self,
        access: &Access,
        feed: &Changes,
        versions: Versions,
    ) -> Result<(), Failure> {
        self.change(|transaction| {
            if versions == Versions::Void {
                transaction.execute_batch(
                    "UPDATE artifact_projections SET committed_version = '' WHERE committed_version IS NOT NULL;
                     DELETE FROM plimsoll_mirror_retired",
                )?;
                note(transaction, CLUSTER_ID, None)?;
            }
            note(transaction, READER, None)?;
            note(transaction, TENANT, Some(&access.tenant))?;
            note(transaction, PREFIXES, Some(&Json::from(access.prefixes.clone()).to_string()))?;
            note(transaction, POSITION, None)?;
            note_feed(transaction, feed)
        })
    }

    /// Notes that all rows were compared with the store.
    pub(super) fn set_compared(&mut self) -> Result<(), Failure> {
        self.change(|transaction| note(transaction, UNFILLED, None))
    }

    /// The tokens of the artifacts after one, up to another one or the end. Retired ones have none, and rows to read again have an empty one.
    pub(super) fn tokens(
        &mut self,
        after: &str,
        up_to: Option<&str>,
    ) -> Result<BTreeMap<String, Option<String>>, Failure> {
        self.within(TransactionBehavior::Deferred, |transaction| {
            // A blob is greater than any text. With an `OR` instead, SQLite would read to the end of the table each time.
            let mut rows = transaction.prepare_cached(
                "SELECT artifact_id, committed_version FROM artifact_projections
                 WHERE artifact_id > ?1 AND artifact_id <= coalesce(?2, x'')",
            )?;
            let is_unfilled = read(transaction, UNFILLED)?.is_some();
            let usable = |token: String| if is_unfilled { String::new() } else { token };
            rows.query_map(params![after, up_to], |row| {
                Ok((row.get(0)?, row.get::<_, Option<String>>(1)?.map(usable)))
            })?
            .collect()
        })
    }

    /// Puts artifacts in the place of what they were, all at once, unless the file has something newer. Returns how many were written.
    pub(super) fn write(&mut self, found: &[Found], feed: &Changes) -> Result<usize, Failure> {
        self.change(|transaction| apply_all(transaction, found, feed))
    }

    /// The same, and moves the file to the position of the feed.
    pub(super) fn write_and_advance(&mut self, found: &[Found], feed: &Changes) -> Result<(), Failure> {
        self.change(|transaction| {
            apply_all(transaction, found, feed)?;
            note(transaction, POSITION, feed.position())?;
            note_feed(transaction, feed)
        })
    }

    /// Whether the file and its write-ahead log have no bytes of values that are no longer in the rows.
    pub(super) fn is_scrubbed(&mut self) -> Result<bool, Failure> {
        self.within(TransactionBehavior::Deferred, |transaction| Ok(read(transaction, SCRUBBED)?.is_some()))
    }

    /// Writes the file anew from its rows, and empties its write-ahead log if it has one.
    pub(super) fn scrub(&mut self) -> Result<(), Failure> {
        let cannot = |error| cannot("vacuum", &self.file, &error);
        self.connection.busy_timeout(SCRUB_BUSY_MAX).map_err(cannot)?;
        // While a reader holds on to the log, each attempt would add a copy of the whole file to it. So it is emptied first, too.
        let scrubbed = empty_log(&self.connection)
            .and_then(|()| self.connection.execute_batch("VACUUM"))
            .and_then(|()| empty_log(&self.connection));
        self.connection.busy_timeout(BUSY_MAX).and(scrubbed).map_err(cannot)?;
        self.change(|transaction| note(transaction, SCRUBBED, Some("yes")))
    }

    fn change<Value>(
        &mut self,
        work: impl FnOnce(&Transaction<'_>) -> rusqlite::Result<Value>,
    ) -> Result<Value, Failure> {
        // A transaction that begins as a read fails at once if another program writes.
        self.within(TransactionBehavior::Immediate, work)
    }

    fn within<Value>(
        &mut self,
        behavior: TransactionBehavior,
        work: impl FnOnce(&Transaction<'_>) -> rusqlite::Result<Value>,
    ) -> Result<Value, Failure> {
        let within = || {
            let transaction = self.connection.transaction_with_behavior(behavior)?;
            let value = work(&transaction)?;
            transaction.commit()?;
            Ok(value)
        };
        let value = within().map_err(|error| cannot("use", &self.file, &error));
        // In WAL mode SQLite goes on without an error, in a file that no other program can open.
        if self.opened.is_some() && inode(&self.file) != self.opened {
            let file = self.file.display();
            let detail = format!(
                "{file} was removed or replaced by another program. Start the command again to create a new file"
            );
            return Err(Failure::Config { detail });
        }
        value
    }
}

fn migrate(transaction: &Transaction<'_>) -> rusqlite::Result<()> {
    transaction.execute_batch(OWN_TABLES)?;
    transaction.execute_batch(DROP_TRIGGERS)?;
    let known: usize = read(transaction, MIGRATIONS)?.and_then(|text| text.parse().ok()).unwrap_or_default();
    if known >= migrations::LATEST {
        return Ok(());
    }
    // The output of `--migration` may have been applied to the file, and SQLite cannot add a column only if it is missing.
    let mut names = transaction.prepare(
        "SELECT tables.name || '.' || columns.name FROM sqlite_schema AS tables, pragma_table_info(tables.name) AS columns
         WHERE tables.name IN ('artifact_projections', 'artifact_produced_refs', 'artifact_attributes')",
    )?;
    let present: Vec<String> = names.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?;
    let mut applied = known;
    for (number, columns) in migrations::ADDED_COLUMNS {
        if columns.iter().all(|column| present.iter().any(|name| name == column)) {
            applied = applied.max(number);
        }
    }
    transaction.execute_batch(&migrations::after(applied))?;
    note(transaction, UNFILLED, Some("yes"))?;
    note(transaction, POSITION, None)?;
    note(transaction, MIGRATIONS, Some(&migrations::LATEST.to_string()))
}

fn empty_log(connection: &Connection) -> rusqlite::Result<()> {
    let is_blocked: bool = connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0))?;
    if is_blocked {
        let detail = "another program has a transaction open".to_owned();
        return Err(rusqlite::Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_BUSY), Some(detail)));
    }
    Ok(())
}

/// The title, the URL and the values of the attributes in an artifact's rows.
fn erasable_values(transaction: &Transaction<'_>, artifact: &str) -> rusqlite::Result<Vec<SqlValue>> {
    let mut values = transaction.prepare_cached(
        "SELECT title FROM artifact_projections WHERE artifact_id = ?1 AND title IS NOT NULL
         UNION ALL SELECT url FROM artifact_projections WHERE artifact_id = ?1 AND url IS NOT NULL
         UNION ALL SELECT value FROM artifact_attributes WHERE artifact_id = ?1 AND value IS NOT NULL",
    )?;
    values.query_map([artifact], |row| row.get(0))?.collect()
}

fn has_lost_any(transaction: &Transaction<'_>, artifact: &str, before: &[SqlValue]) -> rusqlite::Result<bool> {
    if before.is_empty() {
        return Ok(false);
    }
    let after = erasable_values(transaction, artifact)?;
    Ok(before.iter().any(|value| !after.contains(value)))
}

fn inode(file: &Path) -> Option<(u64, u64)> {
    fs::metadata(file).ok().map(|metadata| (metadata.dev(), metadata.ino()))
}

fn cannot(what: &str, file: &Path, error: &rusqlite::Error) -> Failure {
    let mut detail = format!("cannot {what} {}: {error}", file.display());
    // SQLite has no code for these errors.
    if detail.contains("duplicate column name") {
        detail.push_str(". The mirror needs that name now: rename your own column");
    } else if detail.contains("artifact_attributes already exists") {
        // The error repeats the whole migration.
        detail = format!(
            "{} has a table artifact_attributes. The mirror needs that name now: rename your own table",
            file.display()
        );
    }
    match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked | ErrorCode::DiskFull) => Failure::Passing { detail },
        _ => Failure::Config { detail },
    }
}

fn read(transaction: &Transaction<'_>, name: &str) -> rusqlite::Result<Option<String>> {
    let found = transaction.query_row("SELECT value FROM plimsoll_mirror WHERE name = ?1", [name], |row| row.get(0));
    Ok(found.optional()?.flatten())
}

/// If the feed names no cluster, the file keeps the one that it knows.
fn note_feed(transaction: &Transaction<'_>, feed: &Changes) -> rusqlite::Result<()> {
    if feed.cluster_id().is_some() {
        note(transaction, CLUSTER_ID, feed.cluster_id())?;
    }
    note(transaction, LAST_POSITION, feed.position())
}

fn note(transaction: &Transaction<'_>, name: &str, value: Option<&str>) -> rusqlite::Result<()> {
    let mut put = transaction.prepare_cached(
        "INSERT INTO plimsoll_mirror (name, value) VALUES (?1, ?2) ON CONFLICT DO UPDATE SET value = excluded.value",
    )?;
    put.execute(params![name, value]).map(drop)
}

/// A status as SQLite shows it whole: it takes a zero byte for the end of a text, and a line feed looks like another row. Old statuses may
/// have them.
fn without_control(status: &str) -> String {
    let mut shown = String::with_capacity(status.len());
    for character in status.chars() {
        if character.is_control() { shown.extend(character.escape_unicode()) } else { shown.push(character) }
    }
    shown
}

fn apply_all(transaction: &Transaction<'_>, found: &[Found], feed: &Changes) -> rusqlite::Result<usize> {
    let complete_until = feed.complete_until().map(UnixNanos::to_text).unwrap_or_default();
    let are_new = are_all_new(transaction, found)?;
    let mut written = 0;
    for (artifact, state) in found {
        if are_new && let State::Projected(projection) = state {
            put(transaction, projection)?;
            written += 1;
            continue;
        }
        let before = erasable_values(transaction, artifact)?;
        written += usize::from(apply(transaction, artifact, state, &complete_until)?);
        if has_lost_any(transaction, artifact, &before)? {
            note(transaction, SCRUBBED, None)?;
        }
    }
    Ok(written)
}

/// Whether no table has a row from the first of these artifacts to the last. Then there is nothing to compare or to clear.
fn are_all_new(transaction: &Transaction<'_>, found: &[Found]) -> rusqlite::Result<bool> {
    let mut any_row = transaction.prepare_cached(
        "SELECT 1 FROM artifact_projections WHERE artifact_id BETWEEN ?1 AND ?2
         UNION ALL SELECT 1 FROM artifact_produced_refs WHERE artifact_id BETWEEN ?1 AND ?2
         UNION ALL SELECT 1 FROM artifact_attributes WHERE artifact_id BETWEEN ?1 AND ?2
         UNION ALL SELECT 1 FROM plimsoll_mirror_retired WHERE artifact_id BETWEEN ?1 AND ?2",
    )?;
    let artifacts = || found.iter().map(|(artifact, _)| artifact);
    Ok(!any_row.exists([artifacts().min(), artifacts().max()])?)
}

/// Writes what a node has said of an artifact, unless that node is behind the file. Returns whether a row was written.
///
/// A version begins with its time. If the node lacks one from before `complete_until`, it is not behind: the cluster has lost that write.
fn apply(transaction: &Transaction<'_>, artifact: &str, state: &State, complete_until: &str) -> rusqlite::Result<bool> {
    let mut versions = transaction.prepare_cached(
        "SELECT coalesce((SELECT committed_version FROM artifact_projections WHERE artifact_id = ?1),
                         (SELECT version FROM plimsoll_mirror_retired WHERE artifact_id = ?1))",
    )?;
    let known: Option<String> = versions.query_row([artifact], |row| row.get(0))?;
    // A void version is empty.
    let on_its_way = known.filter(|known| known.as_str() > complete_until);
    let is_outdated = |version: &str| on_its_way.as_ref().is_some_and(|known| is_older(version, known));
    match state {
        State::Projected(projection) if is_outdated(&projection.committed_version) => Ok(false),
        State::Retired(Some(version)) if is_outdated(version) => Ok(false),
        State::Projected(projection) => {
            put(transaction, projection)?;
            clear_other_refs(transaction, artifact, &projection.produced_refs)?;
            clear_other_attributes(transaction, artifact, &projection.attributes)?;
            Ok(true)
        }
        State::Retired(Some(version)) => {
            let put = "INSERT OR REPLACE INTO plimsoll_mirror_retired (artifact_id, version) VALUES (?1, ?2)";
            transaction.execute(put, [artifact, version])?;
            retire(transaction, artifact)
        }
        State::Unknown if on_its_way.is_some() => Ok(false),
        State::Retired(None) | State::Unknown => retire(transaction, artifact),
    }
}

// Rows are never replaced as a whole: SQLite would remove the old one first, and with it what others have attached to it. Columns are named,
// as users may add some of their own. A value that stays is never cleared in between, as their triggers would take it for gone.
fn put(transaction: &Transaction<'_>, projection: &Projection) -> rusqlite::Result<()> {
    let Projection {
        artifact_id, transition_id, committed_version, updated_at, occurred_at, since, title, url, ..
    } = projection;
    let mut put = transaction.prepare_cached(
        "INSERT INTO artifact_projections
         (artifact_id, status, transition_id, committed_version, updated_at, occurred_at, since, title, url)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9) ON CONFLICT DO UPDATE SET
         status = excluded.status, transition_id = excluded.transition_id, occurred_at = excluded.occurred_at,
         committed_version = excluded.committed_version, updated_at = excluded.updated_at,
         since = excluded.since, title = excluded.title, url = excluded.url",
    )?;
    let status = without_control(&projection.status);
    put.execute(params![
        artifact_id,
        status,
        transition_id,
        committed_version,
        updated_at,
        occurred_at,
        since,
        title,
        url
    ])?;
    put_refs(transaction, artifact_id, &projection.produced_refs, &projection.removed_refs)?;
    put_attributes(transaction, artifact_id, &projection.attributes)
}

fn put_refs(
    transaction: &Transaction<'_>,
    artifact: &str,
    refs: &[ProducedRef],
    removed: &[RefName],
) -> rusqlite::Result<()> {
    let mut put = transaction.prepare_cached(
        "INSERT INTO artifact_produced_refs
         (artifact_id, target_repo, idempotency_key, kind, number, url, created_at, is_removed)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8) ON CONFLICT DO UPDATE SET kind = excluded.kind,
         number = excluded.number, url = excluded.url, created_at = excluded.created_at, is_removed = excluded.is_removed",
    )?;
    for produced in refs {
        let (repository, key, kind, number, url, created_at) = match produced {
            ProducedRef::Pending { target_repo, idempotency_key } => {
                (target_repo, idempotency_key, "pending", None, None, None)
            }
            ProducedRef::Resolved { target_repo, idempotency_key, number, url, created_at } => {
                let number = i64::try_from(*number).unwrap_or(i64::MAX);
                (target_repo, idempotency_key, "resolved", Some(number), Some(url), Some(created_at))
            }
        };
        let is_removed = removed.iter().any(|other| other.target_repo == *repository && other.idempotency_key == *key);
        put.execute(params![artifact, repository, key, kind, number, url, created_at, is_removed])?;
    }
    Ok(())
}

fn clear_other_refs(transaction: &Transaction<'_>, artifact: &str, refs: &[ProducedRef]) -> rusqlite::Result<()> {
    let mut known = transaction.prepare_cached(
        "SELECT target_repo, idempotency_key FROM artifact_produced_refs WHERE artifact_id = ?1 AND kind IS NOT NULL",
    )?;
    let names =
        known.query_map([artifact], |row| Ok(RefName::new(row.get::<_, String>(0)?, row.get::<_, String>(1)?)))?;
    let names: BTreeSet<RefName> = names.collect::<Result<_, _>>()?;
    for gone in names.difference(&refs.iter().map(RefName::from).collect()) {
        let mut clear = transaction.prepare_cached(
            "UPDATE artifact_produced_refs SET kind = NULL, number = NULL, url = NULL, created_at = NULL, is_removed = 0
             WHERE artifact_id = ?1 AND target_repo = ?2 AND idempotency_key = ?3",
        )?;
        clear.execute([artifact, &gone.target_repo, &gone.idempotency_key])?;
    }
    Ok(())
}

fn put_attributes(
    transaction: &Transaction<'_>,
    artifact: &str,
    attributes: &BTreeMap<String, Json>,
) -> rusqlite::Result<()> {
    let mut put = transaction.prepare_cached(
        "INSERT INTO artifact_attributes (artifact_id, name, kind, value) VALUES (?1, ?2, ?3, ?4)
         ON CONFLICT DO UPDATE SET kind = excluded.kind, value = excluded.value",
    )?;
    for (name, value) in attributes {
        let (kind, value) = match value {
            Json::String(text) => ("string", SqlValue::Text(text.clone())),
            Json::Number(number) => ("number", number.as_i64().map_or(number.as_f64().into(), SqlValue::Integer)),
            Json::Bool(truth) => ("boolean", SqlValue::from(*truth)),
            list => ("list", SqlValue::Text(list.to_string())),
        };
        put.execute(params![artifact, name, kind, value])?;
    }
    Ok(())
}

fn clear_other_attributes(
    transaction: &Transaction<'_>,
    artifact: &str,
    attributes: &BTreeMap<String, Json>,
) -> rusqlite::Result<()> {
    let mut known = transaction
        .prepare_cached("SELECT name FROM artifact_attributes WHERE artifact_id = ?1 AND kind IS NOT NULL")?;
    let names: Vec<String> = known.query_map([artifact], |row| row.get(0))?.collect::<Result<_, _>>()?;
    for gone in names.iter().filter(|name| !attributes.contains_key(*name)) {
        let mut clear = transaction.prepare_cached(
            "UPDATE artifact_attributes SET kind = NULL, value = NULL WHERE artifact_id = ?1 AND name = ?2",
        )?;
        clear.execute([artifact, gone])?;
    }
    Ok(())
}

/// Clears a retired artifact. Not every node tells the time of retirement, so the row gets the moment after its last change, which is older than any
/// future one. The last transition stays, as some tools do not copy a row if only its time has changed.
fn retire(transaction: &Transaction<'_>, artifact: &str) -> rusqlite::Result<bool> {
    let updated_at = transaction.query_row(
        "SELECT updated_at FROM artifact_projections WHERE artifact_id = ?1 AND committed_version IS NOT NULL",
        [artifact],
        |row| row.get::<_, Option<String>>(0),
    );
    let Some(updated_at) = updated_at.optional()? else { return Ok(false) };
    let time = updated_at.as_deref().and_then(UnixNanos::parse);
    let after = time.map(|time| UnixNanos::new(time.get() + 1).to_text());
    transaction.execute(
        "UPDATE artifact_projections SET status = NULL, occurred_at = NULL, since = NULL, title = NULL, url = NULL,
         committed_version = NULL, updated_at = ?2 WHERE artifact_id = ?1",
        params![artifact, after],
    )?;
    clear_other_refs(transaction, artifact, &[])?;
    clear_other_attributes(transaction, artifact, &BTreeMap::new())?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_status_is_shown_whole() {
        assert_eq!(without_control("merged\0 not\nüber"), "merged\\u{0} not\\u{a}über");
    }
}
