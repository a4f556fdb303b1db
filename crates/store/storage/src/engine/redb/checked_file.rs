//! The file of a redb database, with a checksum of each page in memory.
//!
//! redb verifies its own checksums only when it opens a file, and then reads every page that is in use. This backend remembers what it has
//! read or written, and refuses a page that has changed on the disk since. That takes 1 MiB of memory for each GiB of the file.

use std::fs::File;
use std::io;
use std::num::NonZeroU32;
use std::ops::{Bound, Range};

use ::redb::backends::FileBackend;
use ::redb::{BackendError, StorageBackend};
use parking_lot::{Mutex, MutexGuard};
use xxhash_rust::xxh3::xxh3_64;

const PAGE_BYTES: usize = 4_096;

/// `None` for a page that has not been read or written as a whole.
type Checksum = Option<NonZeroU32>;

#[derive(Debug)]
pub(super) struct CheckedFile {
    file: FileBackend,
    checksums: Mutex<Vec<Checksum>>,
}

impl CheckedFile {
    pub(super) fn new(file: File) -> Self {
        Self { file: FileBackend::new(file), checksums: Mutex::default() }
    }

    /// The checksums of at least this many pages.
    fn checksums(&self, pages: usize) -> MutexGuard<'_, Vec<Checksum>> {
        let mut checksums = self.checksums.lock();
        if checksums.len() < pages {
            checksums.resize(pages, None);
        }
        checksums
    }

    /// Compares the whole pages among these bytes with their checksums, and remembers those that have none.
    fn check(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        if !offset.is_multiple_of(PAGE_BYTES as u64) {
            return Ok(());
        }
        for (page, content) in pages(offset, bytes.len())?.zip(bytes.as_chunks::<PAGE_BYTES>().0) {
            let actual = NonZeroU32::new((xxh3_64(content) >> 32) as u32).unwrap_or(NonZeroU32::MIN);
            let expected = *self.checksums(page + 1)[page].get_or_insert(actual);
            if actual != expected {
                return Err(io::Error::new(io::ErrorKind::InvalidData, format!("page {page} has changed on the disk")));
            }
        }
        Ok(())
    }
}

/// The pages that a range of bytes touches.
fn pages(offset: u64, length: usize) -> io::Result<Range<usize>> {
    let start = usize::try_from(offset).map_err(io::Error::other)?;
    Ok(start / PAGE_BYTES..(start + length).div_ceil(PAGE_BYTES))
}

impl StorageBackend for CheckedFile {
    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.file.read(offset, out)?;
        Ok(self.check(offset, out)?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let touched = pages(offset, data.len())?;
        self.checksums(touched.end)[touched].fill(None);
        self.file.write(offset, data)?;
        Ok(self.check(offset, data)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let whole_pages = pages(len, 0)?.start;
        self.checksums(whole_pages).truncate(whole_pages);
        self.file.set_len(len)
    }

    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.file.sync_data()
    }

    fn close(&self) -> Result<(), BackendError> {
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_range(start, end)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.query_lock_range(start, end)
    }
}
