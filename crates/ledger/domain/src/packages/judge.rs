//! Judges the commands of packages.

use super::command::Command;
use super::file::File;
use super::names::PackageId;
use super::package::{Manifest, Package};
use super::path_collisions::path_refusal;
use super::relative_path::RelativePath;
use super::{Event, blob_uses, deletion, dropping, retention, upload_rules};
use crate::event::EventBody;
use crate::numbers::{Sequence, Version};
use crate::rows::{self, Rows};
use crate::ruling::{Refusal, Ruling, Times};

/// Judges a command, whose event would be this one.
pub(crate) fn judge<State: Rows>(
    state: &State,
    command: &Command,
    event: Sequence,
    times: Times,
) -> Result<Ruling, State::Error> {
    Ok(match command {
        Command::Create { id, content, expires_at } => {
            if rows::package(state, *id)?.is_some() || rows::deleted_package(state, *id)?.is_some() {
                // The random id collides. The node draws another one.
                return Ok(Ruling::Refused(Refusal::IdTaken));
            }
            let content = content.clone();
            happened(Event::Created(Box::new(Package {
                id: *id,
                name: content.name,
                producer: content.producer,
                subject: content.subject,
                retention_class: content.retention_class,
                expires_at: *expires_at,
                hold: None,
                environments: 0,
                files_until: None,
                metadata: content.metadata,
                files: 0,
                bytes: 0,
                version: Version::new(1),
                created_by: event,
                created_at: times.event,
                changed_by: event,
                finalized: None,
            })))
        }
        Command::AddFile { package, file, kept_since } => match open_package(state, *package)? {
            Err(refusal) => Ruling::Refused(refusal),
            Ok(found) => match path_refusal(state, &found, &file.path)? {
                Some(refusal) => Ruling::Refused(refusal),
                None if blob_uses::may_be_dropped(state, &file.blob.digest, *kept_since)? => {
                    Ruling::Refused(Refusal::BytesDropped)
                }
                None => happened(Event::FileIngested(Box::new(File {
                    package: *package,
                    path: file.path.clone(),
                    compared_path: file.path.compared(),
                    media_type: file.media_type.clone(),
                    is_executable: file.is_executable,
                    blob: file.blob,
                    ingested_by: event,
                    ingested_at: times.event,
                }))),
            },
        },
        Command::Finalize { package, provenance, version, manifest } => match open_package(state, *package)? {
            Err(refusal) => Ruling::Refused(refusal),
            // A file was added meanwhile, and the manifest lacks it.
            Ok(found) if found.version != *version => Ruling::Refused(Refusal::OtherVersion { present: found.version }),
            Ok(_) => happened(Event::Finalized {
                package: *package,
                manifest: Manifest::clone(manifest),
                provenance: provenance.clone(),
            }),
        },
        Command::ChangeRetention { package, change } => match rows::package(state, *package)? {
            Some(package) => retention::judge(state, &package, change, times.clock)?,
            None => Ruling::Refused(Refusal::NotThere),
        },
        Command::Delete(package) => deletion::judge(state, *package, event, times.event)?,
        Command::DropFiles { package, paths } => match rows::package(state, *package)? {
            Some(package) => dropping::judge(state, &package, paths, times.clock)?,
            None => Ruling::Refused(Refusal::NotThere),
        },
        Command::Upload(command) => upload_rules::judge(state, command, times)?,
    })
}

const fn happened(event: Event) -> Ruling {
    Ruling::Event(EventBody::Packages(event))
}

/// A package that is not closed.
fn open_package<State: Rows>(state: &State, id: PackageId) -> Result<Result<Package, Refusal>, State::Error> {
    Ok(match rows::package(state, id)? {
        None => Err(Refusal::NotThere),
        Some(package) if package.is_expired() => Err(Refusal::NotThere),
        Some(Package { finalized: Some(finalized), .. }) => {
            Err(Refusal::Finalized { manifest: finalized.manifest_digest })
        }
        Some(package) => Ok(package),
    })
}

/// Why a package refuses any file at a path. Such a refusal is permanent, unless an expired package is restored.
pub fn refusal_of_file<State: Rows>(
    state: &State,
    package: PackageId,
    path: &RelativePath,
) -> Result<Option<Refusal>, State::Error> {
    match open_package(state, package)? {
        Err(refusal) => Ok(Some(refusal)),
        Ok(found) => path_refusal(state, &found, path),
    }
}
