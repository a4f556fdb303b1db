//! Verifies the journals that are full but still needed, before fjall replays them.
//!
//! fjall cuts any journal at the first byte that is no record, and goes on with the next one. In the newest journal that loses the latest
//! commits, which the directory's mark shows. In an older one it would leave a gap that nothing shows.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;

use super::journal_sync::{journal, newest};
use super::torn_writes::whole_bytes;
use crate::engine::{EngineError, if_found};

/// A journal is synced before the next one gets a record, so a power cut cannot cause this error.
pub(super) fn verify(folder: &Path) -> Result<(), EngineError> {
    let (_, newest) = newest(folder)?;
    for number in (0..newest).rev() {
        let Some(bytes) = if_found(fs::read(journal(folder, number)))? else { break };
        let whole = whole_bytes(&bytes);
        // A journal is made with zeros to write over.
        let is_intact = bytes[whole..].iter().all(|byte| *byte == 0);
        if !is_intact && has_records(&journal(folder, number + 1))? {
            return Err(EngineError::Damaged { detail: format!("journal {number} is damaged after byte {whole}") });
        }
    }
    Ok(())
}

fn has_records(journal: &Path) -> Result<bool, EngineError> {
    let mut first = [0];
    Ok(File::open(journal)?.read(&mut first)? == 1 && first != [0])
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt as _;

    use xxhash_rust::xxh3::xxh3_64;

    use super::super::*;
    use super::*;

    #[test]
    fn damage_in_an_older_journal_is_reported_and_leaves_no_gap() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("fjall");
        let open = || Fjall::open(&directory, EngineOptions { cache_bytes: 1 << 20 });
        let engine = open().unwrap();
        let put = |table, key: &[u8], value| {
            let mut batch = Batch::default();
            batch.put(table, key.to_vec(), value);
            engine.commit(batch).unwrap();
        };
        // This row stays in memory, so its journal is kept. fjall compresses it.
        put(Table::Meta, b"early", vec![7; 10_000]);
        let noise: Vec<u8> = (0..1_u64 << 17).flat_map(|place| xxh3_64(&place.to_le_bytes()).to_le_bytes()).collect();
        let [older, newer] = [0, 1].map(|number| journal(&directory.join(DATABASE), number));
        (0..200_u8).take_while(|_| !newer.exists()).for_each(|key| put(Table::Log, &[key], noise.clone()));
        put(Table::Meta, b"late", vec![7]);
        engine.sync().unwrap();
        drop(engine);
        verify(&directory.join(DATABASE)).unwrap();

        File::options().write(true).open(older).unwrap().write_all_at(&[0x81], 0).unwrap();
        for _ in 0..2 {
            let early = open().map(|engine| engine.get(Table::Meta, b"early").unwrap().is_some());
            assert!(matches!(early, Err(EngineError::Damaged { .. })), "{early:?}");
        }
    }
}
