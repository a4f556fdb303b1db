//! Deletes a package before it expires, such as one that was pushed by mistake.
//!
//! A deleted package is hidden like an expired one, and its files are dropped in the same way, but at once. Only a tombstone stays.

use plimsoll_domain::timestamp::UnixNanos;

use super::Event;
use super::facet::Facet;
use super::names::PackageId;
use super::package::{DeletedPackage, Package};
use super::retention::replaced;
use crate::event::{self, EventBody};
use crate::numbers::Sequence;
use crate::rows::{self, Key, Row, RowChange, Rows};
use crate::ruling::{Refusal, Ruling};

/// Since when the files of a deleted package may go: before any time that a clock shows.
const AT_ONCE: UnixNanos = UnixNanos::new(0);

pub(super) fn judge<State: Rows>(
    state: &State,
    id: PackageId,
    event: Sequence,
    now: UnixNanos,
) -> Result<Ruling, State::Error> {
    if let Some(deleted) = rows::deleted_package(state, id)? {
        return Ok(Ruling::AlreadyDone(deleted.deleted_by));
    }
    Ok(match rows::package(state, id)? {
        None => Ruling::Refused(Refusal::NotThere),
        Some(Package { hold: Some(_), .. }) => Ruling::Refused(Refusal::Held),
        Some(package) => Ruling::Event(EventBody::Packages(Event::Deleted(Box::new(DeletedPackage {
            id,
            name: package.name,
            manifest: package.finalized.map(|finalized| finalized.manifest_digest),
            deleted_by: event,
            deleted_at: now,
        })))),
    })
}

pub(super) fn fold(package: &Package, event: &event::Event, deleted: &DeletedPackage) -> Vec<RowChange> {
    let listed = if package.is_expired() { Vec::new() } else { Facet::of(package) };
    let unlisted = listed.into_iter().map(|facet| RowChange::Remove(Key::Listed(facet, package.created_by)));
    let by_digest = deleted.manifest.as_ref().map(Facet::deleted_manifest);
    let by_digest = by_digest.map(|facet| RowChange::Add(Row::Listed(facet, package.created_by, package.id)));
    let changed = Package { files_until: Some(AT_ONCE), hold: None, ..package.clone() };
    let known = RowChange::Add(Row::DeletedPackage(deleted.clone()));
    unlisted.chain(by_digest).chain([known]).chain(replaced(package, changed, event)).collect()
}
