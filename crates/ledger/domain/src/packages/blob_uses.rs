//! Reference counts of blobs. Files and upload parts hold references, and a blob is dropped with its last one.

use std::collections::BTreeMap;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::planted::{self, Bug};

use super::file::Blob;
use crate::numbers::Sequence;
use crate::rows::{self, Key, Row, RowChange, Rows, Stored, UsedBlob};

/// Whether a blob may have been deleted: it has no reference, and blobs were dropped after the GC watermark `kept_since`.
pub(super) fn may_be_dropped<State: Rows>(
    state: &State,
    digest: &Digest,
    kept_since: Sequence,
) -> Result<bool, State::Error> {
    let was_dropped = rows::blob(state, digest)?.is_none() && rows::stored(state)?.dropped_by > kept_since;
    Ok(was_dropped && !planted::has(Bug::DropOvertakes))
}

/// The row changes for one more reference to a blob.
pub(super) fn add_reference<State: Rows>(state: &State, blob: &Blob) -> Result<Vec<RowChange>, State::Error> {
    let mut changes = Vec::with_capacity(3);
    let uses = rows::blob(state, &blob.digest)?.map_or(0, |used| used.uses) + 1;
    if uses == 1 {
        changes.push(RowChange::Put(Row::BlobBySha256(blob.sha256, blob.digest)));
        let stored = rows::stored(state)?;
        changes.push(RowChange::Put(Row::Stored(Stored { bytes: stored.bytes + blob.size, ..stored })));
    }
    changes.push(RowChange::Put(Row::Blob(UsedBlob { blob: *blob, uses })));
    Ok(changes)
}

/// The blobs that have no reference left once these references are released.
pub(super) fn unreferenced_after<State: Rows>(
    state: &State,
    released: impl Iterator<Item = Digest>,
) -> Result<Vec<Digest>, State::Error> {
    let mut left = BTreeMap::new();
    for digest in released {
        let uses = match left.get(&digest) {
            Some(uses) => *uses,
            None => rows::blob(state, &digest)?.map_or(0, |used| used.uses),
        };
        left.insert(digest, uses.saturating_sub(1));
    }
    Ok(left.into_iter().filter_map(|(digest, uses)| (uses == 0).then_some(digest)).collect())
}

/// The row changes for releasing these references in an event.
pub(super) fn remove_references<State: Rows>(
    state: &State,
    released: impl Iterator<Item = Digest>,
    event: Sequence,
) -> Result<Vec<RowChange>, State::Error> {
    let mut uses = BTreeMap::new();
    released.for_each(|digest| *uses.entry(digest).or_insert(0) += 1);
    let (mut changes, mut stored) = (Vec::new(), rows::stored(state)?);
    for (digest, uses) in uses {
        let Some(used) = rows::blob(state, &digest)? else { continue };
        if used.uses > uses {
            changes.push(RowChange::Put(Row::Blob(UsedBlob { uses: used.uses - uses, ..used })));
            continue;
        }
        changes.push(RowChange::Remove(Key::Blob(digest)));
        changes.push(RowChange::Remove(Key::BlobBySha256(used.blob.sha256)));
        let bytes = rows::subtract(
            state,
            stored.bytes,
            used.blob.size,
            "a tenant has stored fewer bytes than one of its files has",
        )?;
        stored = Stored { bytes, dropped_by: event };
    }
    changes.push(RowChange::Put(Row::Stored(stored)));
    Ok(changes)
}
