//! Decides which deleted and added files of a commit are one document.
//!
//! Git compares bytes. So it pairs unrelated documents from one template, and misses a task list that is ticked and archived at once.
//! A false move gives a document the pull requests of another. Therefore a move needs evidence: the id, the name, the title or the text.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::id::Title;

use super::commits::FileCommit;
use super::timeline::stem;
use crate::documents::{Document, specific_words};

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
    for (to, from) in into_archives(commit) {
        let documents = before.get(from).zip(after.get(to));
        let pair = documents.map(|(old, new)| Pair { old: Version::new(from, old), new: Version::new(to, new) });
        if !pair.is_some_and(|pair| pair.only_shares_name()) {
            by_place.insert(to, from);
        }
    }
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

/// Files that keep their names and gain a date or go to a folder further down, if just one deleted and one added file have that name.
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
            && Place::of(to).is_archive_of(&Place::of(from))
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
    /// The length of the dates that stood in front of the name.
    date_bytes: usize,
}

impl<'a> Place<'a> {
    fn of(path: &'a [u8]) -> Self {
        let (folder, file) = split(stem(path));
        let file_name = String::from_utf8_lossy(file);
        let is_generic = specific_words(&file_name).is_empty() && !file_name.contains(char::is_numeric);
        let (parent, written, is_folder) = match folder.strip_suffix(b"/").map(split) {
            Some((parent, name)) if is_generic => (parent, name, true),
            _ => (folder, file, false),
        };
        let name = without_date(written);
        Self { parent, date_bytes: String::from_utf8_lossy(written).len() - name.len(), name, is_folder }
    }

    fn is_archive_of(&self, other: &Self) -> bool {
        let is_below = self.parent.starts_with(other.parent) && self.parent != other.parent;
        is_below || self.date_bytes > other.date_bytes
    }

    /// `adr-` and `004` for `adr-004-cart`. A number without zeros in front may have several parts, as in `1-2-cart`.
    fn prefix_and_number(&self) -> Option<(&str, &str)> {
        let separators = ['-', '_', ' '];
        let start = if self.name.starts_with(char::is_numeric) { 0 } else { self.name.find(separators)? + 1 };
        let (prefix, rest) = self.name.split_at(start);
        let mut words = rest.split(separators);
        let first = words.next().filter(|word| word.starts_with(char::is_numeric))?;
        let parts = words.take_while(|word| !first.starts_with('0') && word.parse::<u32>().is_ok());
        Some((prefix, &rest[..first.len() + parts.map(|part| part.len() + 1).sum::<usize>()]))
    }

    /// `4` for `0004-cart` and `adr-4-cart`. Drafts share the number 0.
    fn number(&self) -> Option<&str> {
        Some(self.prefix_and_number()?.1.trim_start_matches('0')).filter(|number| !number.is_empty())
    }

    /// `sprint` for `sprint-3-cart`, and nothing for `adr-3-cart`.
    fn prefix_words(&self) -> Vec<String> {
        specific_words(self.prefix_and_number().unwrap_or_default().0)
    }

    /// Many documents may have the number of a year or a sprint.
    fn may_share_number(&self) -> bool {
        let is_year = self.number().is_some_and(|number| matches!(number.parse(), Ok(1990..2100_u32)));
        is_year || !self.prefix_words().is_empty()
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
        let title = &without_id(document.title.as_ref().map_or("", Title::as_str), document);
        let mut title_words = specific_words(title);
        // `Upgrade to Node 22`. A number in the first two words is more likely that of the document.
        // In `Phase 2` or `Q2 plan`, however, the number is all that the title and the name say.
        let is_only_name = title.to_lowercase().replace(' ', "-") == place.name && title.split(' ').count() == 2;
        let is_subject = is_only_name && title.starts_with(char::is_alphabetic) && !title.contains('-');
        let numbers =
            title.split(' ').skip(if is_subject { 0 } else { 2 }).filter(|word| word.contains(char::is_numeric));
        // In `Architecture Decision Record 4: Cart`, the number comes later.
        let is_own =
            |word: &&str| word.strip_suffix([':', '.']).map(|number| number.trim_start_matches('0')) == place.number();
        title_words.extend(numbers.filter(|word| place.number().is_none() || !is_own(word)).map(str::to_owned));
        Self { path, document, place, name_words, title_words }
    }

    fn id(&self) -> Option<&str> {
        self.document.fingerprint.id.as_deref().or_else(|| self.place.number())
    }

    /// The words of the title, with names in camel case taken apart: `unsafe` and `bytes` for `UnsafeBytes`.
    fn title_parts(&self) -> Vec<String> {
        let mut spaced = String::new();
        for character in self.document.title.as_ref().map_or("", Title::as_str).chars() {
            if character.is_uppercase() && spaced.ends_with(char::is_lowercase) {
                spaced.push(' ');
            }
            spaced.push(character);
        }
        specific_words(&spaced)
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
        if old.place.number().is_none() || old.place.number() != new.place.number() {
            return false;
        }
        // Each folder counts from 1, and tools give the number of a deleted document to the next one.
        let is_same_series =
            old.place.parent == new.place.parent && !old.place.is_folder && !old.place.may_share_number();
        let keeps_text = old.document.fingerprint.is_kept_in(&new.document.fingerprint);
        let keeps_part_of_title = overlap(&old.title_parts(), &new.title_parts());
        (is_same_series && (keeps_text || keeps_part_of_title)) || self.shares_a_word()
    }

    /// A title that another document has too is that of a template.
    fn has_same_title(&self, before: &Versions<'_>) -> bool {
        let Self { old, new } = self;
        if old.title_words.is_empty() || old.title_words != new.title_words {
            return false;
        }
        let is_long = old.title_words.concat().len() >= OWN_TITLE_BYTES_MIN;
        let is_nameless = old.name_words.is_empty() || new.name_words.is_empty();
        let keeps_text = old.document.fingerprint.is_nearly_kept_in(&new.document.fingerprint);
        let may_be_own = if self.has_other_id() { keeps_text } else { is_long || is_nameless };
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
            || self.has_other_subject()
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
        let mut beyond_name = old.title_words.iter().filter(|word| !old.name_words.contains(word));
        let is_reworded = old.place.name == new.place.name
            && beyond_name.any(|word| new.title_words.iter().any(|other| has_same_stem(word, other)));
        is_related
            && (is_reworded || !self.has_other_subject())
            && !self.has_other_id_and_title()
            && old.document.fingerprint.is_kept_in(&new.document.fingerprint)
    }

    fn shares_a_word(&self) -> bool {
        let Self { old, new } = self;
        let prefix = old.place.prefix_words();
        let share =
            |old: &[String], new: &[String]| old.iter().any(|word| new.contains(word) && !prefix.contains(word));
        share(&old.name_words, &new.name_words) || share(&old.title_words, &new.title_words)
    }

    /// A name such as `security-review` is used again and again. Then each title has a word that the other lacks.
    fn has_other_subject(&self) -> bool {
        let Self { old, new } = self;
        let says_more = |one: &Version<'_>, other: &Version<'_>| {
            one.title_words.iter().any(|word| !other.title_words.contains(word))
        };
        let has_id = old.id().or(new.id()).is_some();
        let keeps_folder = old.place.is_folder && old.place.name == new.place.name;
        !has_id && !keeps_folder && old.name_words == new.name_words && says_more(old, new) && says_more(new, old)
    }

    /// `auth` and `mobile/auth`, with unrelated titles and texts. Not every folder further down is an archive.
    fn only_shares_name(&self) -> bool {
        let Self { old, new } = self;
        let is_archived =
            new.place.date_bytes > 0 || String::from_utf8_lossy(new.place.parent).to_lowercase().contains("archiv");
        !is_archived
            && self.has_other_subject()
            && !overlap(&old.title_words, &new.title_words)
            && !old.document.fingerprint.is_kept_in(&new.document.fingerprint)
    }

    fn has_other_id(&self) -> bool {
        self.old.id().zip(self.new.id()).is_some_and(|(old, new)| old != new)
    }

    fn has_other_id_and_title(&self) -> bool {
        self.has_other_id() && self.old.title_words != self.new.title_words
    }
}

/// `Cart` for `SHOP-4: Cart`. An id without a digit may be the subject itself.
fn without_id(title: &str, document: &Document) -> String {
    let Some(id) = document.fingerprint.id.as_ref().filter(|id| id.contains(char::is_numeric)) else {
        return title.to_owned();
    };
    let is_id = |word: &str| word.trim_matches(|character: char| !character.is_alphanumeric()).to_lowercase() == *id;
    // An empty word keeps the places of the others.
    Vec::from_iter(title.split(' ').map(|word| if is_id(word) { "" } else { word })).join(" ")
}

fn overlap(words: &[String], others: &[String]) -> bool {
    words.iter().any(|word| others.contains(word))
}

/// `postgres` and `postgresql`.
fn has_same_stem(word: &str, other: &str) -> bool {
    word.starts_with(other) || other.starts_with(word)
}

/// The folder with its last slash, and the rest.
fn split(path: &[u8]) -> (&[u8], &[u8]) {
    path.split_at(path.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1))
}

/// OpenSpec archives `add-queue` as `2026-03-09-add-queue`, and log4brains writes `20260309-add-queue`. A name that had a date gets a second one.
fn without_date(name: &[u8]) -> String {
    let name = String::from_utf8_lossy(name);
    let shape = name.replace(|character: char| character.is_ascii_digit(), "0").replace(['_', ' '], "-");
    let mut rest = shape.as_str();
    while let Some(after) =
        ["0000-00-00-", "00000000-", "0000-00-"].into_iter().find_map(|date| rest.strip_prefix(date))
    {
        rest = after;
    }
    name[shape.len() - rest.len()..].to_owned()
}
