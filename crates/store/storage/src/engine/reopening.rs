//! An engine's open files, which can be reopened while other threads read.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::{RwLock, RwLockWriteGuard};

use super::{Direction, EngineError, KeyRange, Row, Rows, catch_panic};

/// How long reads that began before may take. Pages are bounded, so this is a reader that hangs.
const READERS_WAIT_MAX: Duration = Duration::from_secs(10);
const READERS_POLL: Duration = Duration::from_millis(1);

/// The open files; `None` while they are reopened, or after that failed.
pub(super) struct Reopenable<Files>(RwLock<Option<Arc<Files>>>);

impl<Files: Send + Sync + 'static> Reopenable<Files> {
    pub(super) fn new(files: Files) -> Self {
        Self(RwLock::new(Some(Arc::new(files))))
    }

    /// The files, for one read or write. Holding them blocks reopening.
    pub(super) fn files(&self) -> Result<Arc<Files>, EngineError> {
        self.0.read().clone().ok_or(EngineError::Reopening)
    }

    /// Scans a range with the iterator that `begin` makes. The files stay open until the rows are dropped.
    pub(super) fn scan<Iter: DoubleEndedIterator<Item = Result<Row, EngineError>> + Send + 'static>(
        &self,
        range: KeyRange,
        direction: Direction,
        begin: impl FnOnce(&Files, KeyRange) -> Result<Iter, EngineError>,
    ) -> Rows<'static> {
        if range.is_void() {
            return Box::new(std::iter::empty());
        }
        match (self.files().and_then(|files| Ok((catch_panic(|| begin(&files, range))?, files))), direction) {
            (Ok((rows, _files)), Direction::Forward) => Box::new(Scan { rows: Some(rows), _files }),
            (Ok((rows, _files)), Direction::Backward) => Box::new(Scan { rows: Some(rows.rev()), _files }),
            (Err(error), _) => Box::new(std::iter::once(Err(error))),
        }
    }

    /// Waits for the readers, closes the files, and reopens them.
    pub(super) fn renew(&self, open: impl FnOnce() -> Result<Files, EngineError>) -> Result<(), EngineError> {
        let old = self.write().take();
        if let Some(old) = old {
            match wait_for_readers(old) {
                Ok(files) => drop(files),
                Err(old) => {
                    *self.write() = Some(old);
                    return Err(EngineError::InUse);
                }
            }
        }
        let files = open()?;
        *self.write() = Some(Arc::new(files));
        Ok(())
    }

    /// As [`Reopenable::renew`], but new readers wait instead of failing. So no reader may ask for the files while it holds them.
    pub(super) fn renew_while_readers_wait(
        &self,
        open: impl FnOnce() -> Result<Files, EngineError>,
    ) -> Result<(), EngineError> {
        let mut files = self.write();
        if let Some(Err(old)) = files.take().map(wait_for_readers) {
            *files = Some(old);
            return Err(EngineError::InUse);
        }
        *files = Some(Arc::new(open()?));
        Ok(())
    }

    /// Gives new readers the files of `other`, once `install` has put them in place, and returns the old files. If `install` fails, it is
    /// unknown which of the two a restart would find, so neither is used until they are reopened.
    pub(super) fn replace(
        &self,
        other: Self,
        install: impl FnOnce() -> Result<(), EngineError>,
    ) -> Result<Option<Arc<Files>>, EngineError> {
        let installed = install();
        let new = other.0.into_inner().filter(|_| installed.is_ok());
        let old = std::mem::replace(&mut *self.write(), new);
        installed.map(|()| old)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Option<Arc<Files>>> {
        self.0.write()
    }
}

/// Returns the files once no reader holds them.
pub(super) fn wait_for_readers<Files>(mut files: Arc<Files>) -> Result<Files, Arc<Files>> {
    let begun = Instant::now();
    loop {
        match Arc::try_unwrap(files) {
            Ok(files) => return Ok(files),
            Err(shared) if begun.elapsed() > READERS_WAIT_MAX => return Err(shared),
            Err(shared) => files = shared,
        }
        thread::sleep(READERS_POLL);
    }
}

/// The rows of a scan that may panic, ended by its first error. They are dropped before the files that they are read from.
struct Scan<Iter, Files> {
    rows: Option<Iter>,
    _files: Arc<Files>,
}

impl<Iter: Iterator<Item = Result<Row, EngineError>>, Files> Iterator for Scan<Iter, Files> {
    type Item = Iter::Item;

    fn next(&mut self) -> Option<Self::Item> {
        let rows = self.rows.as_mut()?;
        let row = catch_panic(|| rows.next().transpose()).transpose();
        if !matches!(row, Some(Ok(_))) {
            self.rows = None;
        }
        row
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn reopening_refuses_new_reads_and_then_serves_the_new_files() {
        let opening = &Reopenable::new(1);
        let held = opening.files().unwrap();
        let (tell, told) = mpsc::channel();
        thread::scope(|scope| {
            let renewing = scope.spawn(move || opening.renew(|| Ok(told.recv().unwrap())));
            while opening.files().is_ok() {
                thread::yield_now();
            }
            assert!(matches!(opening.files(), Err(EngineError::Reopening)));
            assert_eq!(*held, 1);
            drop(held);
            tell.send(2).unwrap();
            renewing.join().unwrap().unwrap();
        });
        assert_eq!(*opening.files().unwrap(), 2);
    }

    #[test]
    fn a_failed_reopen_can_be_retried() {
        let opening = Reopenable::new(1);
        assert!(matches!(opening.renew(|| Err(EngineError::DiskFull)), Err(EngineError::DiskFull)));
        assert!(opening.files().is_err());
        opening.renew(|| Ok(2)).unwrap();
        assert_eq!(*opening.files().unwrap(), 2);
    }
}
