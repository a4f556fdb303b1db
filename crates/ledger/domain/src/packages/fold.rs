//! Folds the events of packages into rows.

use super::facet::Facet;
use super::file::File;
use super::package::{Finalized, Package};
use super::retention::replaced;
use super::{Event, blob_uses, deletion, dropping, retention, upload_rules};
use crate::event;
use crate::rows::{self, Key, PathUse, Row, RowChange, Rows};

/// The row changes of an event, besides those that every event makes.
pub(crate) fn fold<State: Rows>(
    state: &State,
    event: &event::Event,
    body: &Event,
) -> Result<Vec<RowChange>, State::Error> {
    match body {
        Event::Created(package) => {
            let listed = Facet::of(package).into_iter().map(|facet| Row::Listed(facet, event.sequence, package.id));
            let due = package.due_at().map(|due| Row::Due(due, package.id));
            Ok(listed.chain(due).chain([Row::Package(Package::clone(package))]).map(RowChange::Add).collect())
        }
        Event::FileIngested(file) => ingested(state, event, file),
        Event::Finalized { package, manifest, provenance } => {
            let Some(package) = rows::package(state, *package)? else { return Ok(Vec::new()) };
            let facets = [Facet::status(true), Facet::manifest(&manifest.digest)];
            let listed = facets.map(|facet| RowChange::Put(Row::Listed(facet, package.created_by, package.id)));
            let finalized = Finalized {
                manifest_digest: manifest.digest,
                manifest_size: manifest.size,
                provenance: provenance.clone(),
                at: event.origin.created_at,
            };
            let unlisted = RowChange::Remove(Key::Listed(Facet::status(false), package.created_by));
            let changed = replaced(&package, Package { finalized: Some(finalized), ..package.clone() }, event);
            Ok(listed.into_iter().chain([unlisted]).chain(changed).collect())
        }
        Event::RetentionChanged { package, change } => {
            let package = rows::package(state, *package)?;
            Ok(package.map_or_else(Vec::new, |package| retention::fold(&package, event, change)))
        }
        Event::Deleted(deleted) => {
            let package = rows::package(state, deleted.id)?;
            Ok(package.map_or_else(Vec::new, |package| deletion::fold(&package, event, deleted)))
        }
        Event::FilesDropped { package, paths, bytes: _ } => match rows::package(state, *package)? {
            Some(package) => dropping::fold(state, event, &package, paths),
            None => Ok(Vec::new()),
        },
        Event::Upload(body) => upload_rules::fold(state, event, body),
    }
}

fn ingested<State: Rows>(state: &State, event: &event::Event, file: &File) -> Result<Vec<RowChange>, State::Error> {
    let Some(package) = rows::package(state, file.package)? else { return Ok(Vec::new()) };
    let mut changes = vec![
        RowChange::Add(Row::File(file.clone())),
        RowChange::Add(Row::PathUse(package.id, file.compared_path.clone(), PathUse::File)),
    ];
    for folder in file.compared_path.folders() {
        if rows::path_use(state, package.id, &folder)?.is_some() {
            break;
        }
        changes.push(RowChange::Add(Row::PathUse(package.id, folder, PathUse::Folder)));
    }
    changes.extend(blob_uses::add_reference(state, &file.blob)?);
    let (files, bytes) = (package.files + 1, package.bytes + file.blob.size);
    changes.extend(replaced(&package, Package { files, bytes, ..package.clone() }, event));
    Ok(changes)
}
