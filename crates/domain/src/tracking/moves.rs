//! Decides which deleted and added files of a commit are one document.
//!
//! Git compares bytes. So it pairs unrelated documents from one template, and misses a task list that is ticked and archived at once.
//! A false move gives a document the pull requests of another. Therefore a move needs evidence: the id, the name, the title or the text.

use std::collections::{BTreeMap, BTreeSet};

use super::commits::FileCommit;
use super::timeline::stem;
use crate::documents::{Document, specific_words};
use crate::id::Title;

/// A shorter title may be that of a template, unless the path has one of its words.
const OWN_TITLE_BYTES_MIN: usize = 24;

/// By path.
pub(super) type Versions<'a> = BTreeMap<&'a [u8], &'a Document>;

/// For each new path, the old one. `before` has all files before the commit, and `after` those that it writes.
pub(super) fn moves_of<'a>(
    commit: &'a FileCommit,
    before: &Versions<'a>,
    after: &Versions<'a>,
) -> BTreeMap<&'a [u8], &'a [u8]> {
    let mut moves = BTreeMap::new();
    let mut folders = BTreeMap::new();
    for change in &commit.changes {
        let Some(from) = change.moved_from.as_deref() else { continue };
        let to = change.path.as_slice();
        let (Some(old), Some(new)) = (before.get(from), after.get(to)) else { continue };
        let pair = Pair { old: Version::new(from, old), new: Version::new(to, new) };
        let is_identified = pair.has_same_id() || pair.has_same_title(before);
        if is_identified && pair.old.place.is_folder {
            folders.insert(split(to).0, split(from).0);
        }
        if is_identified || pair.has_same_name() || pair.is_numbered_draft() || pair.has_same_text() {
            moves.insert(to, from);
        }
    }
    let mut by_place = with_folders(commit, &folders);
    by_place.extend(into_archives(commit));
    let sources: BTreeSet<&[u8]> = by_place.values().copied().collect();
    moves.retain(|_, from| !sources.contains(from));
    moves.extend(by_place);
    moves
}

fn deleted(commit: &FileCommit) -> impl Iterator<Item = &[u8]> {
    commit.changes.iter().filter(|change| change.blob.is_none()).map(|change| change.path.as_slice())
}

fn added(commit: &FileCommit) -> impl Iterator<Item = &[u8]> {
    commit.changes.iter().filter(|change| change.is_added).map(|change| change.path.as_slice())
}

/// A `tasks.md` moves with its `spec.md`. `folders` has the old folder for each new one.
fn with_folders<'a>(commit: &'a FileCommit, folders: &BTreeMap<&[u8], &[u8]>) -> BTreeMap<&'a [u8], &'a [u8]> {
    let deleted: BTreeMap<_, _> = deleted(commit).map(|path| (split(path), path)).collect();
    let with_source = |to: &'a [u8]| {
        let (folder, file) = split(to);
        Some((to, *deleted.get(&(*folders.get(folder)?, file))?))
    };
    added(commit).filter_map(with_source).collect()
}

/// Files that keep their names in a folder further down, if just one deleted and one added file have that name.
fn into_archives(commit: &FileCommit) -> BTreeMap<&[u8], &[u8]> {
    let mut by_name: BTreeMap<_, (Vec<_>, Vec<_>)> = BTreeMap::new();
    let key = |path: &[u8]| (Place::of(path).name, without_date(split(path).1));
    for path in deleted(commit) {
        by_name.entry(key(path)).or_default().0.push(path);
    }
    for path in added(commit) {
        by_name.entry(key(path)).or_default().1.push(path);
    }
    let mut moves = BTreeMap::new();
    for (deleted, added) in by_name.values() {
        if let (&[from], &[to]) = (&deleted[..], &added[..])
            && Place::of(to).is_below(&Place::of(from))
        {
            moves.insert(to, from);
        }
    }
    moves
}

/// The part of a path that names a document.
struct Place<'a> {
    /// With its last slash.
    parent: &'a [u8],
    /// Without a date in front.
    name: String,
    /// Whether the name is that of the folder, because the file has one such as `spec.md`.
    is_folder: bool,
}

impl<'a> Place<'a> {
    fn of(path: &'a [u8]) -> Self {
        let (folder, file) = split(stem(path));
        let file_name = String::from_utf8_lossy(file);
        let is_generic = specific_words(&file_name).is_empty() && !file_name.contains(char::is_numeric);
        match folder.strip_suffix(b"/").map(split) {
            Some((parent, name)) if is_generic => Self { parent, name: without_date(name), is_folder: true },
            _ => Self { parent: folder, name: without_date(file), is_folder: false },
        }
    }

    fn is_below(&self, other: &Self) -> bool {
        self.parent.starts_with(other.parent) && self.parent != other.parent
    }

    /// `4` for `0004-cart` and `adr-4-cart`. Drafts share the number 0.
    fn number(&self) -> Option<&str> {
        let mut words = self.name.split(['-', '_', ' ']).take(2);
        let number = words.find(|word| word.starts_with(char::is_numeric))?;
        Some(number.trim_start_matches('0')).filter(|number| !number.is_empty())
    }
}

struct Version<'a> {
    path: &'a [u8],
    document: &'a Document,
    place: Place<'a>,
    name_words: Vec<String>,
    title_words: Vec<String>,
}

impl<'a> Version<'a> {
    fn new(path: &'a [u8], document: &'a Document) -> Self {
        let place = Place::of(path);
        let name_words = specific_words(&place.name);
        let title = document.title.as_ref().map_or("", Title::as_str);
        let mut title_words = specific_words(title);
        // `Upgrade to Node 22`. A number in the first two words is more likely that of the document.
        let numbers = title.split(' ').skip(2).filter(|word| word.contains(char::is_numeric));
        title_words.extend(numbers.map(str::to_owned));
        Self { path, document, place, name_words, title_words }
    }

    fn id(&self) -> Option<&str> {
        self.document.fingerprint.id.as_deref().or_else(|| self.place.number())
    }

    fn is_named_after_title(&self) -> bool {
        overlap(&self.name_words, &self.title_words)
    }
}

/// Two files that git has paired.
struct Pair<'a> {
    old: Version<'a>,
    new: Version<'a>,
}

impl Pair<'_> {
    fn has_same_id(&self) -> bool {
        let Self { old, new } = self;
        if let (Some(old), Some(new)) = (&old.document.fingerprint.id, &new.document.fingerprint.id) {
            return old == new;
        }
        // Each folder counts from 1, and spec-kit gives the number of a deleted spec to the next one.
        let is_same_series = old.place.parent == new.place.parent && !old.place.is_folder;
        old.place.number().is_some()
            && old.place.number() == new.place.number()
            && (is_same_series || self.shares_a_word())
    }

    /// A title that another document has too is that of a template.
    fn has_same_title(&self, before: &Versions<'_>) -> bool {
        let Self { old, new } = self;
        if old.title_words.is_empty() || old.title_words != new.title_words {
            return false;
        }
        let is_long = old.title_words.concat().len() >= OWN_TITLE_BYTES_MIN;
        let is_nameless = old.name_words.is_empty() || new.name_words.is_empty();
        let may_be_own = (is_long || is_nameless) && !self.has_other_id();
        let is_sibling = |path: &[u8]| old.place.is_folder && split(path).0 == split(old.path).0;
        let mut namesakes = before.iter().filter(|(_, other)| other.title == old.document.title);
        (may_be_own || old.is_named_after_title() || new.is_named_after_title())
            && namesakes.all(|(path, _)| *path == old.path || is_sibling(path))
    }

    fn has_same_name(&self) -> bool {
        let Self { old, new } = self;
        if stem(old.path) == stem(new.path) {
            return true;
        }
        if old.name_words.is_empty()
            || old.name_words.concat() != new.name_words.concat()
            || self.has_other_id_and_title()
        {
            return false;
        }
        if old.place.is_folder && new.place.is_folder {
            return split(old.path).1 == split(new.path).1;
        }
        // A file with a single word for its name may be in the folder of each spec.
        let is_distinct = old.place.is_folder || old.name_words.len() > 1 || old.place.number().is_some();
        is_distinct || old.is_named_after_title()
    }

    /// `0000-cart` or `NNNN-cart` is often reworded when it gets its number.
    fn is_numbered_draft(&self) -> bool {
        let Self { old, new } = self;
        let start = old.place.name.split('-').next().unwrap_or_default().to_lowercase();
        let is_draft = start.len() > 2 && start.trim_matches(['0', 'n', 'x']).is_empty();
        is_draft && new.place.number().is_some() && self.shares_a_word()
    }

    /// With a wholly different title, the text may be a template that was not filled in.
    fn has_same_text(&self) -> bool {
        let Self { old, new } = self;
        let is_related = old.title_words.is_empty() || self.shares_a_word();
        is_related && !self.has_other_id_and_title() && old.document.fingerprint.is_kept_in(&new.document.fingerprint)
    }

    fn shares_a_word(&self) -> bool {
        overlap(&self.old.name_words, &self.new.name_words) || overlap(&self.old.title_words, &self.new.title_words)
    }

    fn has_other_id(&self) -> bool {
        self.old.id().zip(self.new.id()).is_some_and(|(old, new)| old != new)
    }

    fn has_other_id_and_title(&self) -> bool {
        self.has_other_id() && self.old.title_words != self.new.title_words
    }
}

fn overlap(words: &[String], others: &[String]) -> bool {
    words.iter().any(|word| others.contains(word))
}

/// The folder with its last slash, and the rest.
fn split(path: &[u8]) -> (&[u8], &[u8]) {
    path.split_at(path.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1))
}

/// OpenSpec archives `add-queue` as `2026-03-09-add-queue`, and log4brains writes `20260309-add-queue`.
fn without_date(name: &[u8]) -> String {
    let name = String::from_utf8_lossy(name);
    let shape = name.replace(|character: char| character.is_ascii_digit(), "0").replace(['_', ' '], "-");
    let date = ["0000-00-00-", "00000000-", "0000-00-"].into_iter().find(|date| shape.starts_with(date));
    name[date.map_or(0, str::len)..].to_owned()
}
