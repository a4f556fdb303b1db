//! Has journals removed that an idle keyspace would keep.

use ::fjall::{AbstractTree as _, Database, Keyspace};

use super::errors::translate;
use crate::engine::EngineError;

/// More journals than these are there only if one of them cannot go: fjall flushes what holds them up above a number of bytes, and needs a
/// moment for it.
pub(super) const JOURNALS_MAX: usize = 4;

/// No row has this key: numbers in keys have eight bytes, and all else begins with a letter or a digit.
pub(super) const NO_ROW: [u8; 1] = [0xff];

/// Where journals stay, gives each idle keyspace a table with a late change: the removal of a row that is not there.
pub(super) fn release(database: &Database, keyspaces: &[Keyspace]) -> Result<(), EngineError> {
    if database.journal_count() <= JOURNALS_MAX {
        return Ok(());
    }
    for keyspace in keyspaces.iter().filter(|keyspace| keyspace.tree.get_highest_memtable_seqno().is_none()) {
        let mut removal = database.batch();
        removal.remove(keyspace, NO_ROW);
        removal.commit().map_err(translate)?;
        keyspace.rotate_memtable().map_err(translate)?;
    }
    Ok(())
}
