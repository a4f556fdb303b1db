//! Where the files of a package are in a folder.
//!
//! Nothing is written outside the folder: paths of a manifest cannot lead out of it, and a link in the folder is no folder.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use plimsoll_client::RelativePath;

use super::names::{composed, shown};
use crate::failure::Failure;

/// The places in one folder.
pub(super) struct Places<'a> {
    root: &'a Path,
    /// The names in folders that are not in normal form C, by how they are in it.
    decomposed: BTreeMap<PathBuf, BTreeMap<OsString, OsString>>,
}

pub(super) fn cannot_write(path: &Path, error: &io::Error) -> Failure {
    Failure::Other(anyhow!("cannot write {}: {error}", shown(path)))
}

impl<'a> Places<'a> {
    pub(super) const fn new(root: &'a Path) -> Self {
        Self { root, decomposed: BTreeMap::new() }
    }

    /// Where a file is, or is to be.
    pub(super) fn find(&mut self, path: &RelativePath) -> PathBuf {
        path.as_str().split('/').fold(self.root.to_path_buf(), |folder, name| self.within(folder, name))
    }

    /// The place of a name in a folder. A file whose name is there in another form of Unicode is the same file.
    fn within(&mut self, folder: PathBuf, name: &str) -> PathBuf {
        let place = folder.join(name);
        if name.is_ascii() || fs::symlink_metadata(&place).is_ok() {
            return place;
        }
        let decomposed = self.decomposed.entry(folder).or_insert_with_key(|folder| decomposed(folder));
        match decomposed.get(OsString::from(name).as_os_str()) {
            Some(there) => place.with_file_name(there),
            None => place,
        }
    }

    /// Where a file or a link is to be. The folders around it are made.
    pub(super) fn make(&mut self, path: &RelativePath) -> Result<PathBuf, Failure> {
        let place = self.find(path);
        let depth = path.as_str().matches('/').count();
        let folders: Vec<&Path> = place.ancestors().skip(1).take(depth).collect();
        for folder in folders.into_iter().rev() {
            match fs::symlink_metadata(folder) {
                Ok(found) if found.is_dir() => {}
                Ok(found) if found.is_symlink() => {
                    return Err(taken(folder, "is a link, but a folder in the package"));
                }
                Ok(_) => return Err(taken(folder, "is not a folder, but is one in the package")),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    fs::create_dir(folder).map_err(|error| cannot_write(folder, &error))?;
                }
                Err(error) => return Err(cannot_write(folder, &error)),
            }
        }
        match fs::symlink_metadata(&place) {
            Ok(found) if found.is_dir() => Err(taken(&place, "is a folder, but a file in the package")),
            Ok(found) if !found.is_file() && !found.is_symlink() => Err(taken(&place, "is not a regular file")),
            _ => Ok(place),
        }
    }
}

fn decomposed(folder: &Path) -> BTreeMap<OsString, OsString> {
    // A folder that cannot be read has no names to go by.
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let names = entries.map(|entry| (composed(&entry.file_name()), entry.file_name()));
    names.filter(|(composed, name)| composed != name).collect()
}

/// Something else has the place of a file or folder.
fn taken(place: &Path, rule: &str) -> Failure {
    Failure::Config {
        detail: format!("cannot write {}: it {rule}. Remove it, or pull into another folder", shown(place)),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    fn path(path: &str) -> RelativePath {
        RelativePath::parse(path).unwrap()
    }

    #[test]
    fn a_name_in_another_unicode_normal_form_maps_to_the_existing_file() {
        let folder = tempfile::tempdir().unwrap();
        let there = folder.path().join("e\u{301}te\u{301}/U\u{308}.html");
        fs::create_dir(there.parent().unwrap()).unwrap();
        fs::write(&there, "").unwrap();
        let mut places = Places::new(folder.path());
        assert_eq!(places.make(&path("été/Ü.html")).unwrap(), there);
        assert_eq!(places.make(&path("été/ä")).unwrap(), there.with_file_name("ä"));
        assert_eq!(places.make(&path("ö/a")).unwrap(), folder.path().join("ö/a"));
    }

    #[test]
    fn nothing_is_written_through_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let (root, outside) = (folder.path().join("in"), folder.path().join("out"));
        fs::create_dir(&root).unwrap();
        fs::create_dir(&outside).unwrap();
        symlink(&outside, root.join("docs")).unwrap();
        let mut places = Places::new(&root);
        assert!(places.make(&path("docs/deep/a")).is_err());
        assert_eq!(fs::read_dir(&outside).unwrap().count(), 0);
        // The link itself may be replaced.
        assert!(places.make(&path("docs")).is_ok());
    }
}
