//! Drops the files of expired packages in batches, and each blob with its last reference.
//!
//! Nodes delete a blob from disk after the event that drops it, while a client may be storing the same content again. So a node that stores
//! a blob reports its GC watermark, the event up to which it had deleted dropped blobs, and a file with an outdated one is refused.

use std::collections::BTreeSet;

use plimsoll_domain::timestamp::UnixNanos;

use super::package::Package;
use super::relative_path::RelativePath;
use super::retention::replaced;
use super::{Event, blob_uses};
use crate::event::{self, EventBody};
use crate::rows::{self, Key, RowChange, Rows};
use crate::ruling::{Refusal, Ruling};

/// The most files that one event drops: it names them all.
pub const DROPPED_AT_ONCE: usize = 128;

/// Judges whether files of a package go. Where it has none any more, the package itself does.
pub(super) fn judge<State: Rows>(
    state: &State,
    package: &Package,
    paths: &BTreeSet<RelativePath>,
    now: UnixNanos,
) -> Result<Ruling, State::Error> {
    let is_due = package.files_until.is_some_and(|until| until <= now);
    if !is_due || (paths.is_empty() && package.files > 0) || paths.len() > DROPPED_AT_ONCE {
        return Ok(Ruling::Refused(Refusal::NotDue));
    }
    let mut released = Vec::new();
    for path in paths {
        let Some(file) = rows::file(state, package.id, path)? else { return Ok(Ruling::Refused(Refusal::NotThere)) };
        released.push(file.blob.digest);
    }
    Ok(Ruling::Event(EventBody::Packages(Event::FilesDropped {
        package: package.id,
        paths: paths.iter().cloned().collect(),
        bytes: blob_uses::unreferenced_after(state, released.into_iter())?,
    })))
}

pub(super) fn fold<State: Rows>(
    state: &State,
    event: &event::Event,
    package: &Package,
    paths: &[RelativePath],
) -> Result<Vec<RowChange>, State::Error> {
    let (mut changes, mut taken) = (Vec::new(), BTreeSet::new());
    let mut released = Vec::new();
    let mut left = package.clone();
    for path in paths {
        let Some(file) = rows::file(state, package.id, path)? else { continue };
        changes.push(RowChange::Remove(Key::File(package.id, file.path)));
        // Nothing comes into the package any more: whether other files are in the same folders does not matter.
        taken.extend(file.compared_path.folders());
        taken.insert(file.compared_path);
        left.files = rows::subtract(state, left.files, 1, "a package has more files than it counts")?;
        left.bytes = rows::subtract(state, left.bytes, file.blob.size, "a package has more bytes than it counts")?;
        released.push(file.blob.digest);
    }
    changes.extend(taken.into_iter().map(|path| RowChange::Remove(Key::PathUse(package.id, path))));
    changes.extend(blob_uses::remove_references(state, released.into_iter(), event.sequence)?);
    if left.files > 0 {
        changes.extend(replaced(package, left, event));
    } else {
        changes.extend(package.due_at().map(|due| RowChange::Remove(Key::Due(due, package.id))));
        changes.push(RowChange::Remove(Key::Package(package.id)));
    }
    Ok(changes)
}
