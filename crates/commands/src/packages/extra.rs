//! The files in a folder that are not in the package which is pulled into it. They would be deployed together with the package.

use std::collections::BTreeSet;
use std::fs::{self, DirEntry};
use std::io;
use std::path::{Path, PathBuf};

use plimsoll_client::ManifestFile;

use super::folder::{cannot_read, is_part};
use super::names::shown;
use super::places::{Places, cannot_write};
use super::private::private_part;
use super::warning::refuse_any;
use crate::failure::Failure;

/// What a pull does about them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExtraFiles {
    Refuse,
    Keep,
    Delete,
}

/// Returns how many files were deleted.
pub(super) fn settle(folder: &Path, package: &[ManifestFile], choice: ExtraFiles) -> Result<usize, Failure> {
    if choice == ExtraFiles::Keep {
        return Ok(0);
    }
    let mut places = Places::new(folder);
    let wanted: BTreeSet<PathBuf> = package.iter().map(|file| places.find(&file.path)).collect();
    let mut extra = BTreeSet::new();
    collect(folder, &mut extra)?;
    extra.retain(|place| !wanted.contains(place));
    let names = Vec::from_iter(extra.iter().map(|place| shown(place.strip_prefix(folder).unwrap_or(place))));
    if choice == ExtraFiles::Refuse {
        let advice = "Pull into an empty folder, or add --delete-extra or --keep-extra";
        refuse_any("nothing was pulled, because the folder has files that are not in the package", names, advice)?;
        return Ok(0);
    }
    refuse_any(
        "nothing was pulled, because --delete-extra does not delete private files",
        BTreeSet::from_iter(names.iter().filter_map(|name| private_part(name))).into_iter().map(str::to_owned),
        "Remove them yourself, or pull into another folder",
    )?;
    for place in &extra {
        fs::remove_file(place).map_err(|error| cannot_write(place, &error))?;
        // This fails at the first folder that is not empty.
        let _ = place.ancestors().skip(1).take_while(|around| *around != folder).try_for_each(fs::remove_dir);
    }
    Ok(extra.len())
}

/// Adds everything below `folder` but folders and partial downloads. No link is followed.
fn collect(folder: &Path, found: &mut BTreeSet<PathBuf>) -> Result<(), Failure> {
    let entries: io::Result<Vec<DirEntry>> = fs::read_dir(folder).and_then(Iterator::collect);
    for entry in entries.map_err(|error| cannot_read(folder, &error))? {
        let (place, name) = (entry.path(), entry.file_name());
        match entry.file_type().map_err(|error| cannot_read(&place, &error))?.is_dir() {
            // An empty volume has this folder, which only root may read.
            true if name == "lost+found" => {}
            true => collect(&place, found)?,
            false if is_part(&name) => {}
            false => drop(found.insert(place)),
        }
    }
    Ok(())
}
