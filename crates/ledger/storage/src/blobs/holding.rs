//! The life cycle of this node's blobs: confirmation, garbage collection, eviction, and quarantine of damaged files.
//!
//! An event drops a blob, and each node removes its copy afterwards. Meanwhile the same blob may be uploaded again. So a confirmation
//! names the event up to which this node has removed dropped blobs, and the ledger refuses a file whose confirmation is older. Both
//! happen under the tenant's lock, so an event before a confirmation never removes the confirmed blob.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Sequence;
use plimsoll_storage::engine::if_found;
use rustix::fs::{Timespec, Timestamps, UTIME_NOW, UTIME_OMIT, futimens};

use super::pieces::{PIECE_BYTES, PieceHashes};
use super::{Blobs, HASHES};

/// The file in a tenant's folder with the event up to which dropped blobs are removed.
const NOTE: &str = "removed-up-to";

/// Headroom for uploads while a node evicts blobs.
const AMPLE_BYTES: u64 = 256 << 20;

/// The extension of a file that does not match its digest.
const DAMAGED: &str = "damaged";

/// Which bytes are to be looked at.
#[derive(Debug, Clone, Copy)]
pub struct Due {
    /// Those that came in, or were checked last, before then; and all that lack the hashes of their pieces.
    pub checked_before: UnixNanos,
    /// Unreferenced blobs that were stored before this time; none if the references are unknown.
    pub strays_before: UnixNanos,
}

impl Blobs {
    /// Renames an incoming blob to its final name. It replaces an existing file, which may be damaged.
    pub(super) fn put_in_place(&self, incoming: &Path, tenant: &TenantId, hashes: &PieceHashes) -> io::Result<()> {
        self.with_tenant_lock(tenant, |removed| {
            // An event that dropped the same bytes is not to take these.
            self.remove_dropped_now(removed, tenant)?;
            self.keep_hashes(tenant, hashes)?;
            fs::rename(incoming, self.path_of(tenant, hashes.digest()))
        })
    }

    /// Says that bytes are here and would survive a power cut, and up to which event dropped ones had been removed before. `None` where
    /// they are not here.
    pub fn confirm(&self, tenant: &TenantId, digest: &Digest, size: u64) -> io::Result<Option<Sequence>> {
        self.with_tenant_lock(tenant, |removed| {
            let up_to = self.remove_dropped_now(removed, tenant)?;
            if !self.has(tenant, digest, size)? {
                return Ok(None);
            }
            if !self.is_named(tenant, digest)? {
                // A file is about to refer to the blob: it must not be collected as a stray.
                touch(&self.path_of(tenant, digest))?;
            }
            Ok(Some(up_to))
        })
    }

    /// Removes the blobs that applied events have dropped. Returns up to which event that is done.
    pub fn remove_dropped(&self, tenant: &TenantId) -> io::Result<Sequence> {
        self.with_tenant_lock(tenant, |removed| self.remove_dropped_now(removed, tenant))
    }

    /// Removes bytes that came in before a time, and that no file has named since. Returns whether there were some.
    pub fn remove_stray(&self, tenant: &TenantId, digest: &Digest, before: UnixNanos) -> io::Result<bool> {
        self.with_tenant_lock(tenant, |_| {
            let place = self.path_of(tenant, digest);
            let Some(since) = self.known_since(tenant)? else { return Ok(false) };
            if !is_from_before(&place, before)? || is_from_before(&place, since)? || self.is_named(tenant, digest)? {
                return Ok(false);
            }
            remove(&place).map(|()| true)
        })
    }

    /// Whether bytes were dropped after one event, up to another one.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn was_dropped(
        &self,
        tenant: &TenantId,
        digest: &Digest,
        after: Sequence,
        up_to: Sequence,
    ) -> io::Result<bool> {
        let Some(ledger) = &self.ledger else { return Ok(false) };
        let dropped = ledger.dropped_bytes(tenant, after, up_to).map_err(io::Error::other)?;
        Ok(dropped.iter().any(|(dropped, _)| dropped == digest))
    }

    /// How many bytes are missing on the disk until there is ample room beside the reserve.
    pub fn missing_room(&self) -> u64 {
        let ample = self.reserve_bytes.saturating_mul(2).saturating_add(AMPLE_BYTES);
        (self.free_bytes)().map_or(0, |free| ample.saturating_sub(free))
    }

    /// The blobs to evict, oldest first, so that this node holds at most `bytes_max` and has ample free space.
    pub fn over(&self, bytes_max: u64) -> io::Result<Vec<(TenantId, Digest)>> {
        let (mut files, mut bytes) = (Vec::new(), 0);
        for (tenant, folder) in self.tenants()? {
            for file in files_of(&folder)? {
                let (digest, file) = file?;
                let Some(found) = found(&file)? else { continue };
                bytes += found.len();
                files.push((found.mtime(), found.len(), tenant.clone(), digest));
            }
        }
        let bytes_max = bytes_max.min(bytes.saturating_sub(self.missing_room()));
        files.sort_unstable_by_key(|(since, ..)| *since);
        let is_over = |(_, length, ..): &(i64, u64, TenantId, Digest)| {
            let is_over = bytes > bytes_max;
            bytes -= length;
            is_over
        };
        Ok(files.into_iter().take_while(is_over).map(|(_, _, tenant, digest)| (tenant, digest)).collect())
    }

    /// Whether bytes are here. If so, [`Blobs::give_up`] leaves them for a while.
    pub fn promise(&self, tenant: &TenantId, digest: &Digest, size: u64) -> io::Result<bool> {
        self.with_tenant_lock(tenant, |_| {
            let is_here = self.has(tenant, digest, size)?;
            if is_here {
                // The other time of the file tells when its bytes were checked.
                let (now, as_it_is) = (UTIME_NOW, UTIME_OMIT);
                let [last_access, last_modification] = [now, as_it_is].map(|tv_nsec| Timespec { tv_sec: 0, tv_nsec });
                futimens(File::open(self.path_of(tenant, digest))?, &Timestamps { last_access, last_modification })?;
            }
            Ok(is_here)
        })
    }

    /// Removes bytes that others have, unless they were promised, read or stored after a time. Returns whether they are gone.
    pub fn give_up(&self, tenant: &TenantId, digest: &Digest, before: UnixNanos) -> io::Result<bool> {
        self.with_tenant_lock(tenant, |_| {
            let place = self.path_of(tenant, digest);
            let accessed = found(&place)?.map(|found| u64::try_from(found.atime()).unwrap_or(u64::MAX));
            if accessed.is_none_or(|accessed| accessed >= before.get() / 1_000_000_000) {
                return Ok(false);
            }
            remove(&place).map(|()| true)
        })
    }

    /// Removes bytes that are elsewhere too. The hashes of their pieces stay until the bytes are dropped: see [`Blobs::kept_hashes`].
    pub fn evict(&self, tenant: &TenantId, digest: &Digest) -> io::Result<()> {
        self.with_tenant_lock(tenant, |_| {
            let place = self.path_of(tenant, digest);
            remove_all([&place, &place.with_extension(DAMAGED)])
        })
    }

    fn tenants(&self) -> io::Result<Vec<(TenantId, PathBuf)>> {
        let of = |folder: PathBuf| {
            let name = folder.file_name()?.to_str()?.strip_prefix("tenant-")?;
            Some((TenantId::parse(name).ok()?, folder))
        };
        Ok(entries(&self.folder.path)?.into_iter().filter_map(of).collect())
    }

    /// Some bytes that are due, each with its tenant.
    pub fn due(&self, due: Due, limit: usize) -> io::Result<Vec<(TenantId, Digest)>> {
        let mut found = Vec::new();
        for (tenant, folder) in self.tenants()? {
            let since = self.known_since(&tenant)?;
            let may_be_stray = |file: &Path| match since {
                Some(since) => {
                    Ok::<_, io::Error>(is_from_before(file, due.strays_before)? && !is_from_before(file, since)?)
                }
                None => Ok(false),
            };
            for file in files_of(&folder)? {
                let (digest, file) = file?;
                let is_old = is_from_before(&file, due.checked_before)? || lacks_hashes(&file)?;
                let may_go = may_be_stray(&file)?;
                // An unreferenced blob that cannot be removed yet would fill the list each time, and hide those after it.
                let is_due = (is_old || may_go) && if self.is_named(&tenant, &digest)? { is_old } else { may_go };
                if is_due {
                    found.push((tenant.clone(), digest));
                }
                if found.len() == limit {
                    return Ok(found);
                }
            }
        }
        Ok(found)
    }

    /// Notes that all bytes of a file were read, and are right.
    pub fn note_right(&self, tenant: &TenantId, digest: &Digest, read: &File) -> io::Result<()> {
        self.with_tenant_lock(tenant, |_| {
            let place = self.path_of(tenant, digest);
            if is_at(read, &place)? { touch(&place) } else { Ok(()) }
        })
    }

    /// Puts a damaged file aside: it is no longer found under its name, so a copy is fetched, and the same bytes can be stored again.
    pub fn quarantine(&self, tenant: &TenantId, digest: &Digest, damaged: &File) -> io::Result<()> {
        self.with_tenant_lock(tenant, |_| {
            let place = self.path_of(tenant, digest);
            if is_at(damaged, &place)? {
                fs::rename(&place, place.with_extension(DAMAGED))?;
                self.folder.damaged.fetch_add(1, Ordering::Relaxed);
                tracing::error!(%tenant, %digest, "the disk has damaged a file of a package: this copy is not used any more");
            }
            Ok(())
        })
    }

    /// How many damaged files were found since the start.
    pub fn damaged(&self) -> u64 {
        self.folder.damaged.load(Ordering::Relaxed)
    }

    /// The time of the tenant's first event. Older blobs belong to another ledger, which may be restored: their references are unknown.
    fn known_since(&self, tenant: &TenantId) -> io::Result<Option<UnixNanos>> {
        let Some(ledger) = &self.ledger else { return Ok(None) };
        let first = ledger.event(tenant, Sequence::default().next()).map_err(io::Error::other)?;
        Ok(first.map(|event| event.origin.created_at))
    }

    /// Runs `work` under the tenant's lock, which is held during disk I/O.
    fn with_tenant_lock<Done>(
        &self,
        tenant: &TenantId,
        work: impl FnOnce(&mut Option<Sequence>) -> io::Result<Done>,
    ) -> io::Result<Done> {
        let removed = {
            let mut tenants = self.folder.removed.lock();
            Arc::clone(tenants.entry(tenant.clone()).or_default())
        };
        work(&mut removed.lock())
    }

    /// Whether a file names bytes, as far as this node has heard. All are named where there is no ledger to tell.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn is_named(&self, tenant: &TenantId, digest: &Digest) -> io::Result<bool> {
        let Some(ledger) = &self.ledger else { return Ok(true) };
        Ok(ledger.blob(tenant, digest).map_err(io::Error::other)?.is_some())
    }

    fn remove_dropped_now(&self, removed: &mut Option<Sequence>, tenant: &TenantId) -> io::Result<Sequence> {
        let reached = match *removed {
            Some(reached) => reached,
            None => self.read_note(tenant)?,
        };
        let (mut up_to, mut dropped_by) = (reached, reached);
        if let Some(ledger) = &self.ledger {
            // Read first, so that it covers no drop that the next read misses.
            let last = ledger.stream_head(tenant).map_err(io::Error::other)?.last;
            dropped_by = ledger.stored(tenant).map_err(io::Error::other)?.dropped_by;
            up_to = dropped_by.max(reached);
            if up_to == reached {
                // So that the next drop is not looked for among all events of the past.
                up_to = last.max(reached);
            } else {
                let dropped = ledger.dropped_bytes(tenant, reached, up_to).map_err(io::Error::other)?;
                for (digest, _) in &dropped {
                    // Another file may have named them since.
                    if !self.is_named(tenant, digest)? || planted::has(Bug::DropOvertakes) {
                        remove(&self.path_of(tenant, digest))?;
                    }
                }
                self.write_note(tenant, up_to)?;
                tracing::debug!(%tenant, files = dropped.len(), "removed files that no package refers to any more");
            }
        }
        *removed = Some(up_to);
        // Nodes compare this: it is not to depend on how far each has come with other events.
        Ok(dropped_by)
    }

    fn note_of(&self, tenant: &TenantId) -> PathBuf {
        self.folder_of(tenant).join(NOTE)
    }

    fn read_note(&self, tenant: &TenantId) -> io::Result<Sequence> {
        let Some(text) = if_found(fs::read_to_string(self.note_of(tenant)))? else { return Ok(Sequence::default()) };
        let damaged = |_| io::Error::new(io::ErrorKind::InvalidData, "the note of removed bytes is damaged");
        text.trim().parse().map(Sequence::new).map_err(damaged)
    }

    fn write_note(&self, tenant: &TenantId, up_to: Sequence) -> io::Result<()> {
        let new = self.new_path();
        let mut file = File::create_new(&new)?;
        writeln!(file, "{up_to}")?;
        self.folder.disk.sync_file(&file)?;
        let folder = self.folder_of(tenant);
        self.folder.make(&folder)?;
        fs::rename(&new, self.note_of(tenant))?;
        self.folder.disk.sync_folder(&folder)
    }
}

/// Removes a blob, the hashes of its pieces, and its damaged copy.
fn remove(place: &Path) -> io::Result<()> {
    remove_all([place, &place.with_extension(HASHES), &place.with_extension(DAMAGED)])
}

fn remove_all<const COUNT: usize>(places: [&Path; COUNT]) -> io::Result<()> {
    places.into_iter().try_for_each(|place| if_found(fs::remove_file(place)).map(drop))
}

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect()
}

/// The bytes in the folder of a tenant.
fn files_of(folder: &Path) -> io::Result<impl Iterator<Item = io::Result<(Digest, PathBuf)>>> {
    let named = |file: PathBuf| {
        let digits = file.file_name()?.to_str()?;
        Some((format!("blake3:{digits}").parse().ok()?, file))
    };
    let parts = entries(folder)?.into_iter().filter(|part| part.is_dir());
    Ok(parts.flat_map(move |part| match entries(&part) {
        Ok(files) => files.into_iter().filter_map(named).map(Ok).collect(),
        Err(error) => vec![Err(error)],
    }))
}

/// The metadata of a file, if it exists.
fn found(place: &Path) -> io::Result<Option<fs::Metadata>> {
    if_found(fs::metadata(place))
}

/// Whether a place has the file that was read. Another one may have come in meanwhile, or it may have been dropped.
fn is_at(read: &File, place: &Path) -> io::Result<bool> {
    let read = read.metadata()?;
    Ok(found(place)?.is_some_and(|found| (found.dev(), found.ino()) == (read.dev(), read.ino())))
}

/// Whether a file has to be read whole before a piece of it can be checked.
fn lacks_hashes(place: &Path) -> io::Result<bool> {
    let is_long = found(place)?.is_some_and(|found| found.len() > PIECE_BYTES);
    Ok(is_long && !place.with_extension(HASHES).try_exists()?)
}

/// Whether a file was written, or touched last, before a time. One that is gone was not.
fn is_from_before(place: &Path, time: UnixNanos) -> io::Result<bool> {
    let is_old = |found: fs::Metadata| u64::try_from(found.mtime()).unwrap_or_default() < time.get() / 1_000_000_000;
    Ok(found(place)?.is_some_and(is_old))
}

/// Notes that a file is looked at now.
fn touch(place: &Path) -> io::Result<()> {
    let now = Timespec { tv_sec: 0, tv_nsec: UTIME_NOW };
    Ok(futimens(File::open(place)?, &Timestamps { last_access: now, last_modification: now })?)
}

#[cfg(test)]
mod tests {
    use plimsoll_ledger_domain::packages::Blob;

    use super::super::tests::{read, store, tenant};
    use super::*;

    /// Sets the file's modification time to `seconds` after the Unix epoch.
    fn age(blobs: &Blobs, digest: &Digest, seconds: i64) {
        let then = Timespec { tv_sec: seconds, tv_nsec: 0 };
        let file = File::open(blobs.path_of(&tenant("acme"), digest)).unwrap();
        futimens(file, &Timestamps { last_access: then, last_modification: then }).unwrap();
    }

    #[test]
    fn a_recently_stored_or_promised_blob_is_not_given_up() {
        let folder = tempfile::tempdir().unwrap();
        let blobs = Blobs::open(folder.path()).unwrap();
        let blob = store(&blobs, &[b"abc"]);
        let (acme, before) = (tenant("acme"), UnixNanos::new(1_001_000_000_000));
        assert!(!blobs.give_up(&acme, &blob.digest, before).unwrap(), "it came a moment ago");
        age(&blobs, &blob.digest, 1_000);
        assert!(blobs.promise(&acme, &blob.digest, 3).unwrap());
        assert!(!blobs.give_up(&acme, &blob.digest, before).unwrap());
        let due = Due { checked_before: before, strays_before: UnixNanos::new(0) };
        assert_eq!(blobs.due(due, 10).unwrap().len(), 1, "a promise does not count as a check of the bytes");
        age(&blobs, &blob.digest, 1_000);
        assert!(blobs.give_up(&acme, &blob.digest, before).unwrap());
        assert!(!blobs.promise(&acme, &blob.digest, 3).unwrap());
    }

    #[test]
    fn piece_hashes_survive_eviction_and_are_removed_with_the_blob() {
        let folder = tempfile::tempdir().unwrap();
        let blobs = Blobs::open(folder.path()).unwrap();
        let (acme, blob) = (tenant("acme"), store(&blobs, &[&[7; 600 << 10]]));
        blobs.evict(&acme, &blob.digest).unwrap();
        assert!(!blobs.is_here(&acme, &blob).unwrap());
        let hashes = blobs.kept_hashes(&acme, &blob.digest).unwrap().unwrap();
        assert!(PieceHashes::parse(&blob.digest, blob.size, &hashes).is_some());
        // As for a dropped file.
        remove(&blobs.path_of(&acme, &blob.digest)).unwrap();
        assert_eq!(blobs.kept_hashes(&acme, &blob.digest).unwrap(), None);
    }

    #[test]
    fn old_blobs_are_due_for_a_scrub_and_damaged_ones_are_quarantined() {
        let folder = tempfile::tempdir().unwrap();
        let blobs = Blobs::open(folder.path()).unwrap();
        let (old, new) = (store(&blobs, &[b"old"]), store(&blobs, &[b"new"]));
        age(&blobs, &old.digest, 1_000);
        let before = UnixNanos::new(1_001_000_000_000);
        let due = || blobs.due(Due { checked_before: before, strays_before: before }, 10).unwrap();
        assert_eq!(due(), [(tenant("acme"), old.digest)]);
        let held = |blob: &Blob| blobs.held(&tenant("acme"), &blob.digest).unwrap().unwrap();
        blobs.note_right(&tenant("acme"), &old.digest, &held(&old).file).unwrap();
        assert_eq!(due(), []);
        let damaged = held(&new).file;
        blobs.quarantine(&tenant("acme"), &new.digest, &damaged).unwrap();
        age(&blobs, &old.digest, 1_000);
        assert_eq!((read(&blobs, "acme", &new.digest), due().len()), (None, 1));
        assert_eq!(blobs.confirm(&tenant("acme"), &old.digest, 3).unwrap(), Some(Sequence::default()));
        assert_eq!(blobs.confirm(&tenant("acme"), &new.digest, 3).unwrap(), None);
        // A copy that was stored after the damaged one was read is not quarantined in its place.
        store(&blobs, &[b"new"]);
        blobs.quarantine(&tenant("acme"), &new.digest, &damaged).unwrap();
        assert_eq!(blobs.damaged(), 1);
        assert_eq!(blobs.confirm(&tenant("acme"), &new.digest, 3).unwrap(), Some(Sequence::default()));
    }
}
