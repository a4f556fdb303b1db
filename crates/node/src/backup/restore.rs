//! Fills an empty data directory from the objects of a backup: see [`plimsoll_wire::backup`].
//!
//! The result is the first node of a new cluster, with new ids for itself, its cluster and its ledger. So it cannot vote or stamp in the
//! name of a node that may still exist, nodes of the old cluster refuse it, and readers of the feeds are told that their positions are gone.
//!
//! All is written to a folder within the directory, and moved up at the end. So an interrupted restore leaves no store that looks whole.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use plimsoll_cluster::managed_tokens::TokenStore;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{ClusterId, LedgerId, NodeId, SeatId, TenantId};
use plimsoll_domain::split_mix::SplitMix64;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_storage::blobs::{Blobs, IncomingBlob};
use plimsoll_ledger_storage::{LedgerError, LedgerWriter, ReadEvent};
use plimsoll_ledger_wire::record::{Entry, EventError, decode_entry};
use plimsoll_storage::StoredIdentity;
use plimsoll_storage::directory::{self, Directory, DirectoryError, EngineKind};
use plimsoll_storage::engine::EngineOptions;
use plimsoll_storage::error::WriteError;
use plimsoll_storage::format::FormatError;
use plimsoll_storage::options::Options;
use plimsoll_storage::projection::{Position, Projections};
use plimsoll_wire::backup::{Truncated, decode_records};
use plimsoll_wire::http::v1::{BackupPoint, BackupTenant};
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::token::decode_token_entry;
use plimsoll_wire::record::v1::{StoredFact, decode_fact};
use thiserror::Error;

use super::restamping::Times;
use super::restore_marks::{DRILL, UNFINISHED};
pub use super::restore_marks::{has_ledger, has_store};
use crate::platform::system_time;

/// A file in that folder, which shows that a restore has made it.
const OWN_FOLDER: &str = "made-by-plimsoll-restore";

/// The folders beside that of the engine. They are moved first: the engine's makes the directory a store.
const FOLDERS: [&str; 2] = ["blobs", "ledger"];

const CACHE_BYTES: u64 = 64 << 20;

/// Twice that of a node with the default settings. It includes the filter of transition ids, without which each fact costs two lookups.
const HEAD_CACHE_BYTES: u64 = 72 << 20;

/// A restore has failed. The directory has no store, and the restore can be repeated.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RestoreError {
    /// The directory has data already, which was not changed.
    #[error("{} already has data: move it away, or give another data directory", .0.display())]
    NotEmpty(PathBuf),
    /// The events of this tenant are not those that the node had.
    #[error("the events of the tenant {0} do not add up to the state that was backed up")]
    Incomplete(String),
    /// The directory cannot be opened.
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// The new store cannot be opened.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// A fact cannot be stored.
    #[error("cannot store a transition: {0}")]
    Fact(#[from] WriteError),
    /// An event cannot be stored.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// An event is damaged, or of a newer version.
    #[error(transparent)]
    Event(#[from] EventError),
    /// A record is damaged, or of a newer version.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// An object does not consist of records.
    #[error(transparent)]
    Truncated(#[from] Truncated),
    /// The disk refuses, or a file has another digest than its name.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Whether `file` is in one of the folders that a restore into `path` replaces.
#[must_use]
pub fn would_replace(path: &Path, file: &Path) -> bool {
    let (Ok(path), Ok(file)) = (path.canonicalize(), file.canonicalize()) else { return false };
    FOLDERS.iter().chain([&UNFINISHED]).any(|name| file.starts_with(path.join(name)))
}

/// A restore that is under way. Its methods block on the disk.
pub struct Restore {
    path: PathBuf,
    projections: Projections,
    writing: JoinHandle<()>,
    ledger: LedgerWriter,
    blobs: Blobs,
    random: SplitMix64,
    directory: Directory,
    is_drill: bool,
    replaces: Option<ClusterId>,
    times: Mutex<Times>,
    /// Keeps a node or another restore out of `path`.
    _lock: File,
}

/// A file of a package that is being restored.
pub struct RestoredFile(IncomingBlob);

impl Restore {
    /// Begins to restore into a directory that is missing or has no data. `engine` is that of the new store.
    pub fn begin(path: &Path, engine: Option<EngineKind>) -> Result<Self, RestoreError> {
        fs::create_dir_all(path)?;
        // The lock comes first: another restore may be just about to finish. A node that runs here holds it, too.
        let lock = directory::lock(path).map_err(|error| match error {
            DirectoryError::InUse { .. } if has_store(path) => RestoreError::NotEmpty(path.to_path_buf()),
            error => error.into(),
        })?;
        let unfinished = path.join(UNFINISHED);
        if has_store(path) {
            return Err(RestoreError::NotEmpty(path.to_path_buf()));
        }
        clear_leftovers(path)?;
        let random = SplitMix64::new(getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?);
        let (directory, engine) = Directory::open(&unfinished, engine, EngineOptions { cache_bytes: CACHE_BYTES })?;
        let identity = StoredIdentity { node: NodeId::new(random.draw()), incarnation: random.draw() };
        let options = Options {
            // This machine's clock may be behind, or that of a node was ahead. The restored node deals with that as any other does.
            drift_max: Duration::MAX,
            head_cache_bytes: HEAD_CACHE_BYTES,
            ..Options::unlimited(Arc::new(system_time))
        };
        let (projections, writer) = Projections::open(engine, identity, &options)?;
        let mut ledger = LedgerWriter::open(directory.open_ledger()?)?;
        // The seat is replaced at the end, once it is known how far the events go.
        ledger.take_seat(LedgerId::new(random.draw()), SeatId::new(random.draw()))?;
        let blobs = Blobs::open(&unfinished.join("blobs"))?;
        let writing = thread::spawn(|| writer.run());
        Ok(Self {
            path: path.to_path_buf(),
            projections,
            writing,
            ledger,
            blobs,
            random,
            directory,
            is_drill: false,
            replaces: None,
            times: Mutex::new(Times::kept()),
            _lock: lock,
        })
    }

    /// Makes it a drill: a node on the directory runs alone, and does not push, post webhooks, build or use a bucket.
    pub const fn make_drill(&mut self) {
        self.is_drill = true;
    }

    /// Records where the backup comes from, so that the restored node recognises a member of that cluster which still runs.
    pub fn set_origin(&mut self, point: &BackupPoint) {
        self.replaces = match &point.cluster_id {
            Some(id) => id.parse().ok(),
            // The id of the cluster that a single node may have started since.
            None => point.position.parse().ok().map(|position: Position| ClusterId::new(position.incarnation)),
        };
    }

    /// Makes the restore look for stamps from a clock that was ahead. To be called before anything is added.
    pub fn look_for_stamps_ahead(&mut self, backup_time: UnixNanos) {
        *self.times() = Times::noting(backup_time, system_time());
    }

    /// The latest such stamp among the facts and events that were added.
    pub fn stamp_ahead(&self) -> Option<UnixNanos> {
        self.times().farthest()
    }

    /// Checks the events, and starts over. The same facts and events have to be added again, and then get new stamps.
    pub fn begin_again_with_new_stamps(self, tenants: &[BackupTenant]) -> Result<Self, RestoreError> {
        self.check_events(tenants)?;
        let Self {
            path, projections, writing, ledger, blobs, directory, is_drill, replaces, times, _lock: lock, ..
        } = self;
        drop((projections, ledger, blobs));
        join(writing)?;
        let engine = directory.kind();
        drop((directory, lock));
        let times = times.into_inner().into_second_pass();
        Ok(Self { is_drill, replaces, times: Mutex::new(times), ..Self::begin(&path, Some(engine))? })
    }

    fn times(&self) -> MutexGuard<'_, Times> {
        self.times.lock()
    }

    /// Adds an object with facts.
    pub async fn add_facts(&self, object: &[u8]) -> Result<(), RestoreError> {
        let mut facts: Vec<StoredFact> =
            decode_records(object)?.into_iter().map(decode_fact).collect::<Result<_, _>>()?;
        facts.iter_mut().for_each(|stored| self.times().pass_fact(&mut stored.fact));
        Ok(self.projections.absorb(facts).await?.into_iter().try_for_each(|outcome| outcome.map(drop))?)
    }

    /// Adds the objects with managed API tokens.
    pub async fn add_tokens(&self, objects: &[impl AsRef<[u8]>]) -> Result<(), RestoreError> {
        let store = TokenStore::open(self.projections.clone()).map_err(FormatError::Read)?;
        for object in objects {
            let entries =
                decode_records(object.as_ref())?.into_iter().map(decode_token_entry).collect::<Result<_, _>>()?;
            store.merge(entries).await?;
        }
        Ok(())
    }

    /// Adds the next object with events of a tenant.
    pub fn add_events(&mut self, tenant: &BackupTenant, object: &[u8]) -> Result<(), RestoreError> {
        let mut texts = Vec::new();
        let mut events = Vec::new();
        for record in decode_records(object)? {
            match decode_entry(record)? {
                Entry::Text(part) => texts.push(part),
                Entry::Events(recorded) => {
                    for (_, mut event) in recorded {
                        event.change_times(&mut |time| self.times().pass(time))?;
                        events.push(ReadEvent::read(&event)?);
                    }
                }
            }
        }
        Ok(self.ledger.import_events(&id_of(tenant)?, &texts, events)?)
    }

    /// Begins a file of a tenant.
    pub fn begin_file(&self, tenant: &BackupTenant) -> Result<RestoredFile, RestoreError> {
        Ok(RestoredFile(self.blobs.begin_replica(&id_of(tenant)?)?))
    }

    /// Checks that each tenant has the events of the backup's point, and makes the directory that of a node.
    pub async fn finish(self, tenants: &[BackupTenant]) -> Result<(), RestoreError> {
        self.check_events(tenants)?;
        self.move_into_place(&FOLDERS).await
    }

    /// Finishes the restore of a node that ran only projections. The directory gets no ledger.
    pub async fn finish_without_ledger(self) -> Result<(), RestoreError> {
        self.move_into_place(&[]).await
    }

    async fn move_into_place(mut self, folders: &[&str]) -> Result<(), RestoreError> {
        plimsoll_cluster::found_cluster(&self.projections, self.replaces).await?;
        let node = self.projections.identity().node;
        self.ledger.begin_again(LedgerId::new(self.random.draw()), SeatId::new(self.random.draw()), node)?;
        let Self { path, projections, writing, ledger, blobs, directory, is_drill, _lock, .. } = self;
        drop((projections, ledger, blobs));
        join(writing)?;
        let engine = directory.kind().name();
        drop(directory);
        if is_drill {
            File::create(path.join(DRILL))?.sync_all()?;
        }
        for name in folders.iter().chain([&engine]) {
            fs::rename(path.join(UNFINISHED).join(name), path.join(name))?;
            File::open(&path)?.sync_all()?;
        }
        Ok(fs::remove_dir_all(path.join(UNFINISHED))?)
    }

    /// New stamps change the digest of the events, so only the first pass can check it.
    fn check_events(&self, tenants: &[BackupTenant]) -> Result<(), RestoreError> {
        for tenant in tenants {
            let head = self.ledger.ledger().stream_head(&id_of(tenant)?)?;
            let has_digest = format!("{:032x}", head.history) == tenant.events_digest || self.times().are_moved();
            if head.last.number() != tenant.events || !has_digest {
                return Err(RestoreError::Incomplete(tenant.name.clone()));
            }
        }
        Ok(())
    }
}

fn join(writing: JoinHandle<()>) -> io::Result<()> {
    writing.join().map_err(|_| io::Error::other("the writer of the store has failed"))
}

/// Removes what an interrupted restore has left, and marks the folder of this one. Other files in those places are the user's.
fn clear_leftovers(path: &Path) -> Result<(), RestoreError> {
    let unfinished = path.join(UNFINISHED);
    let was_interrupted = unfinished.join(OWN_FOLDER).try_exists()?;
    if !was_interrupted && FOLDERS.iter().any(|name| path.join(name).exists()) {
        return Err(RestoreError::NotEmpty(path.to_path_buf()));
    }
    fs::create_dir_all(&unfinished)?;
    let mut leftovers = FOLDERS.map(|name| path.join(name)).to_vec();
    for entry in fs::read_dir(&unfinished)? {
        leftovers.push(entry?.path());
        if !was_interrupted {
            return Err(RestoreError::NotEmpty(unfinished));
        }
    }
    // The mark stays, in case this is interrupted too.
    leftovers.retain(|leftover| leftover.exists() && !leftover.ends_with(OWN_FOLDER));
    leftovers.extend(Some(path.join(DRILL)).filter(|mark| mark.is_file()));
    for leftover in leftovers {
        if leftover.is_dir() { fs::remove_dir_all(leftover)? } else { fs::remove_file(leftover)? }
    }
    File::create(unfinished.join(OWN_FOLDER))?;
    Ok(File::open(&unfinished)?.sync_all()?)
}

impl RestoredFile {
    /// Adds its next piece.
    pub fn write(&mut self, piece: &[u8]) -> Result<(), RestoreError> {
        Ok(self.0.write(piece)?)
    }

    /// Keeps it, if it has this digest.
    pub fn finish(self, digest: &Digest) -> Result<(), RestoreError> {
        Ok(self.0.finish_replica(digest)?)
    }
}

fn id_of(tenant: &BackupTenant) -> Result<TenantId, RecordError> {
    TenantId::parse(&*tenant.name).map_err(RecordError::Text)
}
