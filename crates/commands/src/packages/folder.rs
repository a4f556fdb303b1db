//! The files of a folder, as they are pushed and compared.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fmt::Display;
use std::fs::{self, DirEntry, FileType};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use plimsoll_client::{RelativePath, link_target};
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

use super::content::Content;
use super::exclusions::{Chosen, Exclusions};
use super::names::{composed, shown};
use crate::failure::Failure;

#[derive(Debug, Default)]
pub(super) struct Folder {
    /// Each file, and each link that stays in the folder, by where it is to be in a package.
    pub(super) files: BTreeMap<RelativePath, Content>,
    /// The links that lead out of the folder.
    pub(super) links_out: Vec<PathBuf>,
    /// Pipes, sockets and devices.
    pub(super) special: Vec<PathBuf>,
}

/// What the name of a file begins with that is being pulled. 64 hex digits follow.
pub(super) const PART: &str = ".plimsoll-";

pub(super) fn is_part(name: &OsStr) -> bool {
    let digits = name.to_str().and_then(|name| name.strip_prefix(PART));
    digits.is_some_and(|digits| digits.len() == 64 && digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

pub(super) fn cannot_read(path: &Path, error: &dyn Display) -> Failure {
    Failure::Config { detail: format!("cannot read {}: {error}", shown(path)) }
}

/// The files of a folder and of those in it. No link is followed, but for the folder itself.
pub(super) fn files(folder: &Path, chosen: &Chosen<'_>) -> Result<Folder, Failure> {
    if !folder.is_dir() {
        return Err(Failure::Config { detail: format!("{} is not a folder", shown(folder)) });
    }
    let root = folder.canonicalize().map_err(|error| cannot_read(folder, &error))?;
    let mut walk = Walk { root, left_out: Exclusions::new(chosen)?, found: Folder::default() };
    walk.folder(folder, Path::new(""))?;
    check_side_by_side(&walk.found.files)?;
    Ok(walk.found)
}

/// Links and folders on the way from a link that leads nowhere to a folder that is there. A loop has more.
const STEPS_MAX: usize = 1_000;

/// Whether a link leads out of a folder, by way of whatever other links are there. `root` is the folder, by no link.
pub(super) fn leads_out(link: &Path, root: &Path) -> bool {
    let mut place = link.to_path_buf();
    for _ in 0..STEPS_MAX {
        if let Ok(place) = place.canonicalize() {
            return !place.starts_with(root);
        }
        // What is not there yet may come later.
        let folder = place.parent().unwrap_or(root);
        place = fs::read_link(&place).map_or_else(|_| folder.to_path_buf(), |target| folder.join(target));
    }
    false
}

/// Not every system can hold two files whose paths differ in letter case only, nor such a file and folder.
fn check_side_by_side(files: &BTreeMap<RelativePath, Content>) -> Result<(), Failure> {
    let refused = |one: &RelativePath, other: &RelativePath| {
        let rule = "differ only in upper and lower case, and not every system can store both";
        Failure::Config { detail: format!("{one} and {other} {rule}") }
    };
    let mut compared = BTreeMap::new();
    for path in files.keys() {
        if let Some(other) = compared.insert(path.compared().as_str().to_owned(), path) {
            return Err(refused(other, path));
        }
    }
    for (text, path) in &compared {
        let mut folders = text.match_indices('/').map(|(end, _)| &text[..end]);
        if let Some(file) = folders.find_map(|folder| compared.get(folder)) {
            return Err(refused(file, path));
        }
    }
    Ok(())
}

/// A walk through a folder.
struct Walk {
    /// The folder, by no link.
    root: PathBuf,
    left_out: Exclusions,
    found: Folder,
}

impl Walk {
    /// Visits the folder at `place`. `within` is its path in the one that is pushed, in normal form C.
    fn folder(&mut self, place: &Path, within: &Path) -> Result<(), Failure> {
        let outside = self.left_out.enter(place, within)?;
        let entries: io::Result<Vec<DirEntry>> = fs::read_dir(place).and_then(Iterator::collect);
        let mut entries = entries.map_err(|error| cannot_read(place, &error))?;
        entries.sort_by_key(DirEntry::file_name);
        for entry in entries {
            let place = entry.path();
            let kind = entry.file_type().map_err(|error| cannot_read(&place, &error))?;
            let within = within.join(composed(&entry.file_name()));
            if self.left_out.has(&within, kind.is_dir()) {
                continue;
            }
            match kind.is_dir() {
                true => self.folder(&place, &within)?,
                false if is_part(&entry.file_name()) => {}
                false => self.file(place, &within, kind)?,
            }
        }
        self.left_out.leave(&outside);
        Ok(())
    }

    fn file(&mut self, place: PathBuf, within: &Path, kind: FileType) -> Result<(), Failure> {
        if !kind.is_file() && !kind.is_symlink() {
            self.found.special.push(place);
            return Ok(());
        }
        let text =
            within.to_str().ok_or_else(|| cannot_read(&place, &"its name is not UTF-8: rename it, or leave it out"))?;
        let path = RelativePath::parse(text).map_err(|rule| cannot_read(&place, &format!("its path {rule}")))?;
        let content = if kind.is_symlink() {
            let target = target_at(&place).filter(|target| link_target(&path, target.as_bytes()).is_some());
            let Some(target) = target.filter(|_| !leads_out(&place, &self.root)) else {
                self.found.links_out.push(place);
                return Ok(());
            };
            Content::Link { target, place }
        } else {
            let executable = fs::metadata(&place).is_ok_and(|found| found.permissions().mode() & 0o111 != 0);
            Content::File { place, executable }
        };
        if let Some(other) = self.found.files.insert(path, content) {
            let name = other.place().file_name().unwrap_or_default().to_string_lossy().into_owned();
            let detail = format!(
                "{} exists twice, in two forms of Unicode: remove one of them. In one form the name is {}",
                shown(within),
                spelled(&name)
            );
            return Err(Failure::Config { detail });
        }
        Ok(())
    }
}

/// The target of a link, as packages have it; `None` where there is no link, or its target is no text.
pub(super) fn target_at(place: &Path) -> Option<String> {
    fs::read_link(place).ok()?.to_str().map(|target| target.nfc().collect())
}

/// A name with its combining marks as escapes: so two that look the same can be told apart.
fn spelled(name: &str) -> String {
    let spell = |character: char| match is_combining_mark(character) {
        true => character.escape_unicode().to_string(),
        false => character.to_string(),
    };
    name.chars().map(spell).collect()
}
