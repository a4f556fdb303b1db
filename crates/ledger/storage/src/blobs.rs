//! Bytes by their digest, as files of a folder of their own.
//!
//! A blob is written under a temporary name, and renamed once it is complete, hashed and synced. So a file with a final name is right,
//! unless the disk damages it. Each tenant has its own folder, and cannot find out which blobs another one has.

pub mod disk;
pub mod holding;
pub mod pieces;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::packages::{Blob, Sha256};
use plimsoll_storage::engine::if_found;
use plimsoll_storage::options::FreeBytes;
use ring::digest::{Context, SHA256};

use self::disk::{BlobDisk, SystemDisk};
use self::pieces::{PieceHasher, PieceHashes};
use crate::Ledger;

/// Where bytes are that come in. No tenant's folder is called so.
const INCOMING: &str = "incoming";

/// Added to the name of a file for the hashes of its pieces.
const HASHES: &str = "pieces";

/// The bytes of one file that are written before they are synced, and before it is looked whether there is room. So the last sync is short.
const SYNCED_AT_ONCE: u64 = 32 << 20;

/// The blob store of one node. Cheap to clone.
#[derive(Clone)]
pub struct Blobs {
    folder: Arc<Folder>,
    /// The source of the events that drop blobs.
    ledger: Option<Ledger>,
    /// The free space, and how much of it is reserved for other data.
    free_bytes: FreeBytes,
    reserve_bytes: u64,
}

impl std::fmt::Debug for Blobs {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Blobs").field("path", &self.folder.path).finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct Folder {
    path: PathBuf,
    disk: Arc<dyn BlobDisk>,
    /// The number of incoming blobs since the start.
    incoming: AtomicU64,
    /// Folders that would survive a power cut.
    durable: Mutex<BTreeSet<PathBuf>>,
    /// Up to which event each tenant's dropped bytes are removed: see `holding`.
    removed: Mutex<BTreeMap<TenantId, Arc<Removed>>>,
    /// How many damaged files were found since the start.
    damaged: AtomicU64,
}

/// Up to which event a tenant's dropped bytes are removed; `None` before that was read from the disk.
type Removed = Mutex<Option<Sequence>>;

/// A file of this node.
#[derive(Debug, Clone)]
pub struct HeldFile {
    /// Its bytes, as the disk has them.
    pub file: Arc<File>,
    /// In bytes.
    pub size: u64,
    /// The hashes that check its pieces; `None` if the file must be read whole first, as one that an earlier version stored.
    pub hashes: Option<PieceHashes>,
}

impl Folder {
    /// Makes a folder of a tenant's bytes, durably.
    fn make(&self, folder: &Path) -> io::Result<()> {
        let durable = || self.durable.lock();
        // It may have been removed from outside.
        if durable().contains(folder) && folder.is_dir() {
            return Ok(());
        }
        fs::create_dir_all(folder)?;
        folder.parent().map_or(Ok(()), |parent| self.disk.sync_folder(parent))?;
        self.disk.sync_folder(&self.path)?;
        durable().insert(folder.to_path_buf());
        Ok(())
    }
}

impl Blobs {
    /// Opens or creates the folder, and removes incomplete uploads.
    ///
    /// # Errors
    /// The folder cannot be made or read.
    pub fn open(path: &Path) -> io::Result<Self> {
        Self::open_on(Arc::new(SystemDisk), path)
    }

    /// As [`Blobs::open`], on the given disk.
    pub fn open_on(disk: Arc<dyn BlobDisk>, path: &Path) -> io::Result<Self> {
        let incoming = path.join(INCOMING);
        if incoming.try_exists()? {
            fs::remove_dir_all(&incoming)?;
        }
        fs::create_dir_all(&incoming)?;
        disk.sync_folder(path)?;
        path.parent().map_or(Ok(()), |parent| disk.sync_folder(parent))?;
        let folder = Folder {
            path: path.to_path_buf(),
            disk,
            incoming: AtomicU64::new(0),
            durable: Mutex::default(),
            removed: Mutex::default(),
            damaged: AtomicU64::new(0),
        };
        Ok(Self { folder: Arc::new(folder), ledger: None, free_bytes: Arc::new(|| None), reserve_bytes: 0 })
    }

    /// Removes the blobs that this ledger drops: see [`Blobs::remove_dropped`].
    #[must_use]
    pub fn with_ledger(self, ledger: Ledger) -> Self {
        Self { ledger: Some(ledger), ..self }
    }

    /// Takes no bytes where the disk would have less left than this.
    #[must_use]
    pub fn with_reserve(self, free_bytes: FreeBytes, reserve_bytes: u64) -> Self {
        Self { free_bytes, reserve_bytes, ..self }
    }

    /// Whether all bytes with a digest are here, as far as their number tells, and would survive a power cut.
    pub fn has(&self, tenant: &TenantId, digest: &Digest, size: u64) -> io::Result<bool> {
        let place = self.path_of(tenant, digest);
        if if_found(fs::metadata(&place))?.is_none_or(|found| found.len() != size) {
            return Ok(false);
        }
        place.parent().map_or(Ok(()), |folder| self.folder.disk.sync_folder(folder)).map(|()| true)
    }

    /// Whether all bytes with a digest are here, as far as their number tells. It does not sync: a power cut may still take them.
    pub fn is_here(&self, tenant: &TenantId, blob: &Blob) -> io::Result<bool> {
        Ok(if_found(fs::metadata(self.path_of(tenant, &blob.digest)))?.is_some_and(|found| found.len() == blob.size))
    }

    /// Checks that the disk has room for `bytes` more.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`] where there is none.
    pub fn check_room(&self, bytes: u64) -> io::Result<()> {
        match (self.free_bytes)() {
            Some(free) if free < self.reserve_bytes.saturating_add(bytes) => {
                let detail = "the disk has no room for the file";
                Err(io::Error::new(io::ErrorKind::StorageFull, detail))
            }
            _ => Ok(()),
        }
    }

    fn path_of(&self, tenant: &TenantId, digest: &Digest) -> PathBuf {
        let digits = digest.to_string();
        let digits = digits.trim_start_matches("blake3:");
        self.folder_of(tenant).join(&digits[..2]).join(digits)
    }

    fn folder_of(&self, tenant: &TenantId) -> PathBuf {
        // A tenant may be called `..`.
        self.folder.path.join(format!("tenant-{tenant}"))
    }

    /// Takes new bytes of a tenant.
    ///
    /// # Errors
    /// There is no room, or the disk fails.
    pub fn begin(&self, tenant: &TenantId) -> io::Result<IncomingBlob> {
        self.check_room(0)?;
        let path = self.new_path();
        Ok(IncomingBlob {
            blobs: self.clone(),
            tenant: tenant.clone(),
            file: File::options().read(true).write(true).create_new(true).open(&path)?,
            path,
            blake3: PieceHasher::default(),
            sha256: Some(Context::new(&SHA256)),
            size: 0,
            unsynced: 0,
        })
    }

    /// Like [`Blobs::begin`], for a copy of another node's blob. It skips SHA-256, which only the ledger needs, and which is most of the
    /// work. End it with [`IncomingBlob::finish_replica`].
    pub fn begin_replica(&self, tenant: &TenantId) -> io::Result<IncomingBlob> {
        let mut incoming = self.begin(tenant)?;
        incoming.sha256 = None;
        Ok(incoming)
    }

    /// The file with a digest, if it is here.
    pub fn held(&self, tenant: &TenantId, digest: &Digest) -> io::Result<Option<HeldFile>> {
        let place = self.path_of(tenant, digest);
        let Some(file) = if_found(File::open(&place))?.map(Arc::new) else { return Ok(None) };
        let size = file.metadata()?.len();
        // Unreadable hashes are computed again.
        let read = || PieceHashes::parse(digest, size, &fs::read(place.with_extension(HASHES)).ok()?);
        let hashes = PieceHashes::of_one_piece(digest, size).or_else(read);
        Ok(Some(HeldFile { file, size, hashes }))
    }

    /// The stored hashes of a file's pieces, also after [`Blobs::evict`]; `None` for a file of one piece. [`PieceHashes::parse`] checks them.
    pub fn kept_hashes(&self, tenant: &TenantId, digest: &Digest) -> io::Result<Option<Vec<u8>>> {
        if_found(fs::read(self.path_of(tenant, digest).with_extension(HASHES)))
    }

    /// Stores the hashes of a file's pieces beside it, without a sync: after a power cut they can be computed again.
    pub fn keep_hashes(&self, tenant: &TenantId, hashes: &PieceHashes) -> io::Result<()> {
        let bytes = hashes.to_bytes();
        if bytes.is_empty() {
            return Ok(());
        }
        let new = self.new_path();
        fs::write(&new, bytes)?;
        fs::rename(new, self.path_of(tenant, hashes.digest()).with_extension(HASHES))
    }

    /// Where something can be written that has no name yet.
    fn new_path(&self) -> PathBuf {
        let number = self.folder.incoming.fetch_add(1, Ordering::Relaxed);
        self.folder.path.join(INCOMING).join(number.to_string())
    }
}

/// A blob that is being written. Dropping it unfinished deletes it.
pub struct IncomingBlob {
    blobs: Blobs,
    tenant: TenantId,
    path: PathBuf,
    file: File,
    blake3: PieceHasher,
    /// `None` for a replica.
    sha256: Option<Context>,
    size: u64,
    /// The bytes written since the last sync.
    unsynced: u64,
}

impl std::fmt::Debug for IncomingBlob {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("IncomingBlob")
            .field("path", &self.path)
            .field("size", &self.size)
            .finish_non_exhaustive()
    }
}

impl IncomingBlob {
    /// Adds the next ones.
    ///
    /// # Errors
    /// There is no room, or the disk fails.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.blake3.update(bytes);
        if let Some(sha256) = &mut self.sha256 {
            sha256.update(bytes);
        }
        self.size += bytes.len() as u64;
        self.unsynced += bytes.len() as u64;
        self.file.write_all(bytes)?;
        if self.unsynced >= SYNCED_AT_ONCE {
            self.blobs.check_room(0)?;
            self.file.sync_data()?;
            self.unsynced = 0;
        }
        Ok(())
    }

    /// The number of bytes received.
    pub const fn size(&self) -> u64 {
        self.size
    }

    /// The file that they are in, to read them.
    ///
    /// # Errors
    /// The process has too many open files.
    pub fn file(&self) -> io::Result<File> {
        self.file.try_clone()
    }

    /// As [`IncomingBlob::finish`], for bytes that have to have a digest.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] where they have another one. Nothing is kept then.
    pub fn finish_as(self, digest: &Digest) -> io::Result<Blob> {
        self.end(Some(digest))
    }

    /// Returns once they would survive a power cut, under their name.
    ///
    /// # Errors
    /// There is no room, or the disk fails.
    pub fn finish(self) -> io::Result<Blob> {
        self.end(None)
    }

    /// Like [`IncomingBlob::finish_as`], for a replica.
    pub fn finish_replica(mut self, digest: &Digest) -> io::Result<()> {
        self.make_durable(Some(digest)).map(drop)
    }

    fn end(mut self, wanted: Option<&Digest>) -> io::Result<Blob> {
        let sha256 = self.sha256.take().expect("a replica ends with `finish_replica`").finish();
        let sha256 = Sha256::new(sha256.as_ref().try_into().expect("a SHA-256 hash has 32 bytes"));
        Ok(Blob { digest: self.make_durable(wanted)?, sha256, size: self.size })
    }

    fn make_durable(&mut self, wanted: Option<&Digest>) -> io::Result<Digest> {
        let (digest, hashes) = mem::take(&mut self.blake3).finish();
        if wanted.is_some_and(|wanted| *wanted != digest) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the file does not match its digest"));
        }
        let place = self.blobs.path_of(&self.tenant, &digest);
        let folder = place.parent().expect("it is in the folder of its tenant");
        self.blobs.folder.make(folder)?;
        if !planted::has(Bug::BlobUnsynced) {
            self.blobs.folder.disk.sync_file(&self.file)?;
        }
        self.blobs.put_in_place(&self.path, &self.tenant, &hashes)?;
        self.blobs.folder.disk.sync_folder(folder)?;
        Ok(digest)
    }
}

impl Drop for IncomingBlob {
    fn drop(&mut self) {
        // It has another name if all went well. If not, the next start removes it.
        let _ = fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use super::*;

    pub(super) fn tenant(name: &str) -> TenantId {
        TenantId::parse(name).unwrap()
    }

    pub(super) fn store(blobs: &Blobs, pieces: &[&[u8]]) -> Blob {
        let mut incoming = blobs.begin(&tenant("acme")).unwrap();
        pieces.iter().for_each(|piece| incoming.write(piece).unwrap());
        incoming.finish().unwrap()
    }

    pub(super) fn read(blobs: &Blobs, name: &str, digest: &Digest) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        (&*blobs.held(&tenant(name), digest).unwrap()?.file).read_to_end(&mut bytes).unwrap();
        Some(bytes)
    }

    #[test]
    fn bytes_are_found_by_their_digest_and_by_their_tenant_alone() {
        let folder = tempfile::tempdir().unwrap();
        let blobs = Blobs::open(&folder.path().join("blobs")).unwrap();
        let blob = store(&blobs, &[b"a", b"bc"]);
        assert_eq!((blob.digest, blob.size), (Digest::of(b"abc"), 3));
        // FIPS 180-2, appendix B.1.
        let sha256 = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(blob.sha256.to_string(), sha256);
        assert_eq!(store(&blobs, &[b"abc"]), blob, "twice is once");
        assert_eq!(read(&blobs, "acme", &blob.digest).as_deref(), Some(b"abc".as_slice()));
        assert_eq!(read(&blobs, "other", &blob.digest), None);
        assert_eq!(read(&blobs, "..", &blob.digest), None);
    }

    #[test]
    fn writes_fail_when_free_space_is_below_the_reserve() {
        let folder = tempfile::tempdir().unwrap();
        let left = Arc::new(AtomicU64::new(100));
        let free = Arc::clone(&left);
        let blobs = Blobs::open(folder.path()).unwrap();
        let blobs = blobs.with_reserve(Arc::new(move || Some(free.load(Ordering::Relaxed))), 50);
        let mut incoming = blobs.begin(&tenant("acme")).unwrap();
        left.store(49, Ordering::Relaxed);
        let large = vec![0; usize::try_from(SYNCED_AT_ONCE).unwrap()];
        assert_eq!(incoming.write(&large).unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(blobs.begin(&tenant("acme")).unwrap_err().kind(), io::ErrorKind::StorageFull);
    }

    #[test]
    fn incomplete_blobs_are_removed_on_drop_and_on_reopening() {
        let folder = tempfile::tempdir().unwrap();
        let blobs = Blobs::open(folder.path()).unwrap();
        let left = || fs::read_dir(folder.path().join(INCOMING)).unwrap().count();
        let mut incoming = blobs.begin(&tenant("acme")).unwrap();
        incoming.write(b"ab").unwrap();
        assert_eq!(left(), 1);
        drop(incoming);
        assert_eq!(left(), 0);
        // As a crash leaves it.
        fs::write(folder.path().join(INCOMING).join("7"), b"ab").unwrap();
        let blobs = Blobs::open(folder.path()).unwrap();
        assert_eq!(left(), 0);
        store(&blobs, &[b"ab"]);
        assert_eq!(left(), 0);
    }
}
