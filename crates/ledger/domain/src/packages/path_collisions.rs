//! Paths that cannot both be in one package: equal ones, those that differ only in letter case, and a file that is also a folder.

use super::package::{PACKAGE_FILES_MAX, Package};
use super::relative_path::RelativePath;
use crate::rows::{self, PathUse, Rows};
use crate::ruling::Refusal;

/// Why a path cannot be that of another file of a package.
pub(super) fn path_refusal<State: Rows>(
    state: &State,
    package: &Package,
    path: &RelativePath,
) -> Result<Option<Refusal>, State::Error> {
    if package.files == PACKAGE_FILES_MAX {
        return Ok(Some(Refusal::PackageFull));
    }
    let compared = path.compared();
    match rows::path_use(state, package.id, &compared)? {
        None => {}
        Some(PathUse::Folder) => return Ok(Some(Refusal::PathIsFolder)),
        Some(PathUse::File) => {
            let is_same = rows::file(state, package.id, path)?.is_some();
            return Ok(Some(if is_same { Refusal::DuplicatePath } else { Refusal::PathInOtherCase }));
        }
    }
    for folder in compared.folders() {
        match rows::path_use(state, package.id, &folder)? {
            Some(PathUse::File) => return Ok(Some(Refusal::FolderIsFile)),
            // Those around it are folders too.
            Some(PathUse::Folder) => break,
            None => {}
        }
    }
    Ok(None)
}
