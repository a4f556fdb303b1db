//! The SQL that makes the tables. A migration that was released stays as it is: databases have it already.

/// Each is for who has all before it.
const MIGRATIONS: [&str; 4] = [TABLES, OCCURRED_AT, TITLES, ATTRIBUTES];

const TABLES: &str = "\
-- An artifact that is retired has a row without a status.
CREATE TABLE IF NOT EXISTS artifact_projections (
  artifact_id TEXT NOT NULL PRIMARY KEY,
  status TEXT,
  transition_id TEXT,
  committed_version TEXT,
  updated_at TEXT
);
-- A ref is 'pending', or 'resolved' and has a number. One that is gone has a row without a kind.
CREATE TABLE IF NOT EXISTS artifact_produced_refs (
  artifact_id TEXT NOT NULL,
  target_repo TEXT NOT NULL,
  idempotency_key TEXT NOT NULL,
  kind TEXT,
  number INTEGER,
  url TEXT,
  created_at TEXT,
  PRIMARY KEY (artifact_id, target_repo, idempotency_key)
);
";

const OCCURRED_AT: &str = "\
-- When the transition that set the status happened, if its writer gave a time.
ALTER TABLE artifact_projections ADD COLUMN occurred_at TEXT;
";

const TITLES: &str = "\
-- Since when the artifact has its status, its title, and the address of its document.
ALTER TABLE artifact_projections ADD COLUMN since TEXT;
ALTER TABLE artifact_projections ADD COLUMN title TEXT;
ALTER TABLE artifact_projections ADD COLUMN url TEXT;
";

const ATTRIBUTES: &str = "\
-- The kind is 'string', 'number', 'boolean' or 'list'. An attribute that is gone has a row without a kind.
-- The value has no declared type, so that SQLite converts neither texts nor numbers.
CREATE TABLE artifact_attributes (
  artifact_id TEXT NOT NULL,
  name TEXT NOT NULL,
  kind TEXT,
  value,
  PRIMARY KEY (artifact_id, name)
);
-- 1 if the ref no longer counts, such as a reverted pull request.
ALTER TABLE artifact_produced_refs ADD COLUMN is_removed INTEGER NOT NULL DEFAULT 0;
";

/// The migrations that cannot be applied twice, by their numbers, each with the columns that show that a file has it.
pub(super) const ADDED_COLUMNS: [(usize, &[&str]); 3] = [
    (2, &["artifact_projections.occurred_at"]),
    (3, &["artifact_projections.since", "artifact_projections.title", "artifact_projections.url"]),
    (4, &["artifact_attributes.kind", "artifact_produced_refs.is_removed"]),
];

/// How many there are.
pub(super) const LATEST: usize = MIGRATIONS.len();

/// The SQL of those after one.
pub(super) fn after(number: usize) -> String {
    MIGRATIONS[number.min(LATEST)..].concat()
}
