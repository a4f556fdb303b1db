//! Truncates the torn batches that a power cut leaves at the end of the journal.
//!
//! No sync has covered them, so the disk may have some of their pages and not others, which are read as zeros. fjall cuts a journal
//! whose end is missing. Where more comes after the hole, the batch has an end and a wrong checksum: fjall takes that for damage, and the
//! store would never open again. So the journal is cut here, before that batch. A flipped bit makes no hole, and stays damage.
//!
//! A disk that loses pages which it had confirmed leaves the same. So the truncated part is kept beside the journal, and logged.

use std::fs::{self, File};
use std::path::Path;

use xxhash_rust::xxh3::xxh3_64;

use super::journal_sync::newest;
use crate::engine::EngineError;

/// The unit that a disk writes atomically.
const SECTOR_BYTES: usize = 512;

/// A mark, a number of changes and a sequence; a mark, a checksum and a trailer.
const BEGIN: u8 = 1;
const END: u8 = 3;
const TRAILER: &[u8] = b"FJL\x03";

/// A change of a row, and that all rows are removed.
const ROW: u8 = 2;
const CLEAR: u8 = 4;

/// How the extension of a file with the truncated part of a journal begins.
const CUT_END: &str = "cut-";

/// Cuts the newest journal of a folder before the first batch that a power cut has torn. Returns whether there was one.
pub(super) fn cut(folder: &Path) -> Result<bool, EngineError> {
    let (path, _) = newest(folder)?;
    let mut journal = fs::read(&path)?;
    // It is made with zeros to write over. A batch ends in something else.
    journal.truncate(journal.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
    let mut begin = 0;
    let (broken, looked_at) = loop {
        let mut rest = Rest(&journal[begin..]);
        let read = batch(&mut rest);
        let at = journal.len() - rest.0.len();
        match read {
            Ok(()) => begin = at,
            Err(broken) => break (broken, at),
        }
    };
    if begin == journal.len() || broken == Broken::Wrong && !has_hole(&journal, begin, looked_at) {
        return Ok(false);
    }
    let kept = path.with_extension(format!("{CUT_END}{begin}"));
    fs::write(&kept, &journal[begin..])?;
    tracing::warn!(
        journal = %path.display(),
        cut_off = %kept.display(),
        "the end of the journal was incomplete, as after a power cut, and was truncated"
    );
    let file = File::options().write(true).open(&path)?;
    file.set_len(begin as u64)?;
    file.sync_all()?;
    Ok(true)
}

/// Removes the truncated parts that were kept. They may have values that were erased since.
pub(super) fn remove_cut_ends(folder: &Path) -> Result<(), EngineError> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension.to_string_lossy().starts_with(CUT_END)) {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

/// The length of the intact batches at the start of a journal.
pub(super) fn whole_bytes(journal: &[u8]) -> usize {
    let mut rest = Rest(journal);
    let mut whole = 0;
    while batch(&mut rest).is_ok() {
        whole = journal.len() - rest.0.len();
    }
    whole
}

/// Whether a sector is missing in a batch that was read up to `looked_at`. What is read behind a hole may be anything.
fn has_hole(journal: &[u8], begin: usize, looked_at: usize) -> bool {
    let end = (looked_at + 2 * SECTOR_BYTES).min(journal.len());
    let (sectors, _) = journal[begin.next_multiple_of(SECTOR_BYTES).min(end)..end].as_chunks::<SECTOR_BYTES>();
    sectors.iter().any(|sector| sector.iter().all(|byte| *byte == 0))
}

/// Why there is no whole batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Broken {
    /// The journal ends before it.
    Short,
    /// Something else is there.
    Wrong,
}

/// What is not read yet.
struct Rest<'a>(&'a [u8]);

impl<'a> Rest<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], Broken> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or(Broken::Short)?;
        self.0 = rest;
        Ok(taken)
    }

    fn number(&mut self, bytes: usize) -> Result<usize, Broken> {
        let bytes = self.take(bytes)?.iter().rev();
        usize::try_from(bytes.fold(0_u64, |number, byte| number << 8 | u64::from(*byte))).map_err(|_| Broken::Wrong)
    }

    fn expect(&mut self, expected: &[u8]) -> Result<(), Broken> {
        if self.take(expected.len())? == expected { Ok(()) } else { Err(Broken::Wrong) }
    }
}

fn batch(rest: &mut Rest<'_>) -> Result<(), Broken> {
    rest.expect(&[BEGIN])?;
    let changes = rest.number(4)?;
    rest.take(8)?;
    let from = rest.0;
    for _ in 0..changes {
        change(rest)?;
    }
    let checksum = xxh3_64(&from[..from.len() - rest.0.len()]);
    rest.expect(&[END])?;
    rest.expect(&checksum.to_le_bytes())?;
    rest.expect(TRAILER)
}

fn change(rest: &mut Rest<'_>) -> Result<(), Broken> {
    match rest.take(1)? {
        [ROW] => {
            // What kind it is, how it is packed, and the keyspace; then the lengths of key, value, and packed value.
            rest.take(10)?;
            let key = rest.number(2)?;
            rest.take(4)?;
            let value = rest.number(4)?;
            rest.take(key.saturating_add(value)).map(|_| ())
        }
        [CLEAR] => rest.take(8).map(|_| ()),
        _ => Err(Broken::Wrong),
    }
}

#[cfg(test)]
mod tests {
    use super::super::*;
    use super::*;

    /// Three batches of some pages each: where the last one begins, and its length.
    fn journal(directory: &Path) -> (PathBuf, usize, usize) {
        let engine = Fjall::open(directory, EngineOptions { cache_bytes: 1 << 20 }).unwrap();
        let mut ends = Vec::new();
        for number in 1..=3_u8 {
            let mut batch = Batch::default();
            for row in 0..4 {
                // fjall packs what repeats itself.
                let value = (0..2_500_u64).flat_map(|place| xxh3_64(&place.to_le_bytes()).to_le_bytes());
                batch.put(Table::Log, vec![number, row], Vec::from_iter(value));
            }
            engine.commit(batch).unwrap();
            engine.sync().unwrap();
            let bytes = fs::read(newest(&directory.join(DATABASE)).unwrap().0).unwrap();
            ends.push(bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1);
        }
        (newest(&directory.join(DATABASE)).unwrap().0, ends[1], ends[2] - ends[1])
    }

    fn rows(directory: &Path) -> Result<usize, EngineError> {
        let engine = Fjall::open(directory, EngineOptions { cache_bytes: 1 << 20 })?;
        Ok(engine.scan(Table::Log, KeyRange::prefix(b""), Direction::Forward).count())
    }

    /// Any page, and any number of them, may be missing.
    #[test]
    fn a_batch_of_which_pages_are_missing_is_cut_off() {
        for (skipped, pages) in [(0, 1), (1, 1), (4, 3), (8, 1), (16, 2), (0, 20)] {
            let parent = tempfile::tempdir().unwrap();
            let directory = parent.path().join("fjall");
            let (path, begin, length) = journal(&directory);
            let mut bytes = fs::read(&path).unwrap();
            let from = begin.next_multiple_of(4_096) + skipped * 4_096;
            assert!(from < begin + length, "{skipped} pages are skipped");
            let to = (from + pages * 4_096).min(bytes.len());
            bytes[from..to].fill(0);
            fs::write(&path, bytes).unwrap();
            assert_eq!(rows(&directory).unwrap(), 8, "{pages} pages after {skipped}");
            assert_eq!(rows(&directory).unwrap(), 8, "once more");
        }
    }

    /// Also where the rest of the journal is not written yet.
    #[test]
    fn a_flipped_bit_is_reported_as_damage_and_the_journal_is_not_truncated() {
        for more in [0, 1 << 20] {
            let parent = tempfile::tempdir().unwrap();
            let directory = parent.path().join("fjall");
            let (path, begin, length) = journal(&directory);
            let mut bytes = fs::read(&path).unwrap();
            bytes[begin + 9_000] ^= 1;
            bytes.resize(begin + length + more, 0);
            fs::write(&path, &bytes).unwrap();
            assert!(matches!(rows(&directory), Err(EngineError::Damaged { .. })));
            assert!(fs::read(&path).unwrap() == bytes, "{more} bytes are not written yet");
        }
    }
}
