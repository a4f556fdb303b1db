//! Flips bits in the files of fjall, as a failing disk does. `plane` is a data directory, or its folder `ledger`.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

/// The files with the rows that were flushed from memory.
#[must_use]
pub fn tables(plane: &Path) -> Vec<PathBuf> {
    // Keyspace 0 is fjall's own list of the others.
    let keyspaces = entries(&plane.join("fjall/database/keyspaces")).filter(|keyspace| !keyspace.ends_with("0"));
    keyspaces.flat_map(|keyspace| entries(&keyspace.join("tables"))).collect()
}

/// Flips one bit among the rows of each table.
pub fn in_tables(plane: &Path) {
    for table in tables(plane) {
        // A compaction may have removed it meanwhile.
        let _ = fs::metadata(&table).and_then(|metadata| flip(&table, metadata.len() / 3));
    }
}

/// Flips some bits near the start of each journal of a node that is down.
///
/// # Panics
/// If a journal cannot be written.
pub fn in_journals(plane: &Path) {
    for journal in
        entries(&plane.join("fjall/database")).filter(|file| file.extension().is_some_and(|end| end == "jnl"))
    {
        (500..2_000).step_by(250).for_each(|offset| flip(&journal, offset).expect("the journal can be written"));
    }
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

fn flip(path: &Path, offset: u64) -> io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    let mut byte = [0];
    file.read_exact_at(&mut byte, offset)?;
    file.write_all_at(&[byte[0] ^ 4], offset)
}
