//! From the commits that change files to the changes of each artifact's status.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_domain::id::Title;
use plimsoll_domain::projection::{AttributeName, REMOVED};
use plimsoll_domain::timestamp::UnixNanos;

use super::commits::{BlobId, FileChange, FileCommit};
use super::former_names::{FormerName, MoveLog};
use super::moves::{Versions, moves_of};
use super::naming::Naming;
use crate::documents::{Document, Format, Reading, title_at};

/// The status of a document that had one, and has none now.
pub(super) const UNKNOWN: &str = "unknown";

/// What each version of a file says.
pub type Documents = BTreeMap<(BlobId, Format), Document>;

/// What the history says about all matching files.
#[derive(Debug, Default)]
pub struct Timelines {
    /// Sorted by id.
    pub artifacts: Vec<Timeline>,
    /// The ids that templates would have.
    pub templates: Vec<String>,
    /// The files of the newest commit that have never had a status, each with the id that it would have.
    pub without_status: BTreeMap<String, String>,
    /// The ids that deleted and moved files would have, if they have never had a status.
    pub gone_without_status: Vec<String>,
    /// The files of the newest commit that had a status, and have none now.
    pub lost_status: Vec<String>,
    /// The files of the newest commit that cannot be artifacts.
    pub skipped: Vec<Skipped>,
    /// The first commit of a shallow clone.
    pub(super) cut_off: Option<Revision>,
}

/// The statuses that one artifact has had.
#[derive(Debug, Clone)]
pub struct Timeline {
    pub artifact: String,
    /// Oldest first, and never empty.
    pub(super) changes: Vec<Change>,
    /// Whether the clone lacks commits before these.
    pub(super) is_shallow: bool,
    /// Whether its file has moved to another name. It is then no artifact, unless the store has it already.
    pub is_former_name: bool,
    /// The ids that its file had before its moves, the latest first.
    pub former_names: Vec<FormerName>,
    /// When its file has come back from another name.
    pub(super) returned_at: Option<UnixNanos>,
    /// `None` if it is deleted or has moved.
    pub(super) file: Option<File>,
    /// The commit that moved its file here, if no change has come since.
    pub(super) arrival: Option<Revision>,
}

/// A commit that gives an artifact another status.
#[derive(Debug, Clone)]
pub(super) struct Change {
    pub(super) revision: Revision,
    pub(super) status: String,
    /// Whether the file exists and has lost its status.
    pub(super) is_loss: bool,
}

#[derive(Debug, Clone)]
pub(super) struct Revision {
    pub(super) commit: String,
    pub(super) date: Date,
    /// Whether it is the first commit of a shallow clone: the file may have been like this long before.
    pub(super) is_cut_off: bool,
}

/// When a commit was made.
#[derive(Debug, Clone, Copy)]
pub(super) enum Date {
    Past(UnixNanos),
    /// It is dated in the future. The last commit before it that is not has the time `after`, which is 1970 if there is none.
    Future {
        after: UnixNanos,
    },
}

/// A commit that changed the title, the path or a field of a file.
#[derive(Debug, Clone)]
pub(super) struct Edit {
    pub(super) revision: Revision,
    /// Later than all earlier edits of the same value, even when commits share a second or their dates go backwards.
    pub(super) time: UnixNanos,
}

/// A file as it is now.
#[derive(Debug, Clone)]
pub(super) struct File {
    pub(super) path: Vec<u8>,
    pub(super) title: Option<Title>,
    pub(super) has_status: bool,
    pub(super) path_changed_by: Edit,
    pub(super) title_changed_by: Edit,
    pub(super) attributes: BTreeMap<AttributeName, Attribute>,
}

/// A field of a file as it is now.
#[derive(Debug, Clone)]
pub(super) struct Attribute {
    pub(super) reading: Reading,
    /// The last commit that changed the field, or else the one that gave the file its name.
    pub(super) changed_by: Edit,
    /// Whether any version under this name has had the field.
    pub(super) was_present: bool,
    /// When the field was last changed, under any name of the file. `None` if it has never been there, or the clone cannot tell.
    pub(super) written_at: Option<UnixNanos>,
}

impl Attribute {
    /// Takes the field as it was before this commit moved the file, if it has.
    fn carrying(self, before_move: Option<&Self>, revision: &Revision) -> Self {
        match before_move {
            Some(before) if before.reading == self.reading => Self { written_at: before.written_at, ..self },
            Some(_) => Self { written_at: Some(revision.time()), ..self },
            None => self,
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub struct Skipped {
    pub path: String,
    pub reason: String,
}

impl Revision {
    pub(super) fn time(&self) -> UnixNanos {
        match self.date {
            Date::Past(time) => time,
            Date::Future { after } => after.after(Duration::from_nanos(1)),
        }
    }
}

impl Edit {
    fn after(before: Option<&Self>, revision: &Revision) -> Self {
        let earliest = before.map(|before| before.time.after(Duration::from_nanos(1))).unwrap_or_default();
        Self { revision: revision.clone(), time: revision.time().max(earliest) }
    }
}

impl File {
    /// The last commit that changed its title or its path.
    pub(super) fn named_by(&self) -> &Edit {
        std::cmp::max_by_key(&self.path_changed_by, &self.title_changed_by, |edit| edit.time)
    }
}

impl Timeline {
    /// The status that the artifact should have.
    pub fn status(&self) -> &str {
        &self.last().status
    }

    pub fn count_changes(&self) -> usize {
        self.changes.len()
    }

    /// Whether no file has its name now.
    pub const fn is_gone(&self) -> bool {
        self.file.is_none()
    }

    /// Whether its file exists and has a status.
    pub fn has_status(&self) -> bool {
        self.file.as_ref().is_some_and(|file| file.has_status)
    }

    /// What its file has for each name that was asked for, if it has a status.
    pub fn attributes(&self) -> impl Iterator<Item = (&AttributeName, &Reading)> {
        let attributes = self.file.iter().filter(|file| file.has_status).flat_map(|file| &file.attributes);
        attributes.map(|(name, attribute)| (name, &attribute.reading))
    }

    pub(super) fn last(&self) -> &Change {
        self.changes.last().expect("a timeline has a change")
    }
}

impl Timelines {
    /// Also the ids of templates, of files without a status and of former names, which an earlier run may have posted.
    pub fn all_ids(&self) -> Vec<&str> {
        let Self { artifacts, templates, without_status, gone_without_status, .. } = self;
        let mut ids: BTreeSet<&String> = artifacts.iter().map(|timeline| &timeline.artifact).collect();
        ids.extend(templates.iter().chain(without_status.values()).chain(gone_without_status));
        ids.extend(artifacts.iter().flat_map(|timeline| &timeline.former_names).map(|name| &name.artifact));
        ids.into_iter().map(String::as_str).collect()
    }

    /// `commits` begins with the oldest.
    pub fn of(commits: &[FileCommit], documents: &Documents, naming: Naming<'_>, now: UnixNanos) -> Self {
        let is_shallow = commits.first().is_some_and(|commit| commit.is_cut_off);
        let mut replay = Replay {
            documents,
            naming,
            is_shallow,
            names: BTreeMap::new(),
            versions: Versions::new(),
            moves: MoveLog::default(),
        };
        let mut timelines = Self::default();
        let mut last_past = UnixNanos::default();
        for commit in commits {
            let time = UnixNanos::default().after(Duration::from_secs(commit.committed_at_s));
            let date = if time <= now {
                last_past = time;
                Date::Past(time)
            } else {
                Date::Future { after: last_past }
            };
            let revision = Revision { commit: commit.id.clone(), date, is_cut_off: commit.is_cut_off };
            replay.apply(commit, &revision);
            if revision.is_cut_off {
                timelines.cut_off = Some(revision);
            }
        }
        for (name, files) in replay.names {
            match name {
                Name::Document(stem) => {
                    let former_names = replay.moves.former_names(stem, |former| naming.artifact_id(former, 1).ok());
                    let moves = (former_names, replay.moves.returned_at(stem));
                    timelines.add(naming.artifact_id(stem, files.present.len()), files, moves, is_shallow);
                }
                Name::Template(path) => timelines.templates.extend(naming.artifact_id(stem(path), 1)),
                Name::Elsewhere(_) => {}
            }
        }
        timelines
    }

    fn add(
        &mut self,
        artifact: Result<String, String>,
        files: Files<'_>,
        (former_names, returned_at): (Vec<FormerName>, Option<UnixNanos>),
        is_shallow: bool,
    ) {
        let Files { present, changes, is_former_name, file, arrival, .. } = files;
        let paths = present.keys().map(|path| String::from_utf8_lossy(path).into_owned());
        let artifact = match artifact {
            Ok(artifact) => artifact,
            Err(reason) => return self.skipped.extend(paths.map(|path| Skipped { path, reason: reason.clone() })),
        };
        if file.as_ref().is_some_and(|file| !file.has_status) {
            if changes.is_empty() || is_former_name {
                self.without_status.extend(paths.map(|path| (path, artifact.clone())));
            } else {
                self.lost_status.extend(paths);
            }
        }
        if !changes.is_empty() {
            self.artifacts.push(Timeline {
                artifact,
                changes,
                is_shallow,
                is_former_name,
                former_names,
                returned_at,
                file,
                arrival,
            });
        } else if file.is_none() {
            self.gone_without_status.push(artifact);
        }
    }
}

/// What a history belongs to while the commits are replayed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Name<'a> {
    /// A path without its extension.
    Document(&'a [u8]),
    Template(&'a [u8]),
    /// A path that the pathspecs do not match. Its history goes with its file.
    Elsewhere(&'a [u8]),
}

impl<'a> Name<'a> {
    fn stem(self) -> &'a [u8] {
        match self {
            Self::Document(stem) => stem,
            Self::Template(path) | Self::Elsewhere(path) => stem(path),
        }
    }
}

/// The files that have one name.
#[derive(Default)]
struct Files<'a> {
    present: BTreeMap<&'a [u8], Option<&'a Document>>,
    changes: Vec<Change>,
    is_former_name: bool,
    file: Option<File>,
    arrival: Option<Revision>,
    /// The file as it was before it was last deleted or moved away.
    former_file: Option<File>,
    /// While a commit moves a file to this name, the fields that it had.
    attributes_before_move: BTreeMap<AttributeName, Attribute>,
}

struct Replay<'a> {
    documents: &'a Documents,
    naming: Naming<'a>,
    is_shallow: bool,
    names: BTreeMap<Name<'a>, Files<'a>>,
    versions: Versions<'a>,
    moves: MoveLog<'a>,
}

impl<'a> Replay<'a> {
    fn apply(&mut self, commit: &'a FileCommit, revision: &Revision) {
        let names: BTreeMap<&[u8], Name<'a>> =
            commit.changes.iter().map(|change| (&*change.path, self.name(change))).collect();
        for change in &commit.changes {
            let present = &mut self.names.entry(names[&*change.path]).or_default().present;
            match &change.blob {
                Some(blob) => {
                    present.insert(&change.path, self.documents.get(&(blob.clone(), Format::of(&change.path))))
                }
                None => present.remove(&*change.path),
            };
        }
        for (to, from) in self.update_versions(commit) {
            if let Some(from) = names.get(from) {
                self.move_history(*from, names[to], revision);
            }
        }
        // Only after the whole commit: a file that gets another extension is neither removed nor there twice.
        for name in names.values() {
            let files = self.names.entry(*name).or_default();
            if files.present.is_empty() && !matches!(name, Name::Document(_)) {
                files.changes.clear();
            }
            files.note(revision);
            if let Some(last) = files.changes.last().filter(|_| !files.is_former_name && files.file.is_some()) {
                self.moves.note_document(name.stem(), last.revision.time());
            }
        }
    }

    /// Returns the moves of the commit.
    fn update_versions(&mut self, commit: &'a FileCommit) -> BTreeMap<&'a [u8], &'a [u8]> {
        let version = |change: &'a FileChange| {
            let document = self.documents.get(&(change.blob.clone()?, Format::of(&change.path)))?;
            Some((change.path.as_slice(), document))
        };
        let written: Versions<'a> = commit.changes.iter().filter_map(version).collect();
        let moves = moves_of(commit, &self.versions, &written);
        for change in &commit.changes {
            self.versions.remove(change.path.as_slice());
        }
        self.versions.extend(written);
        moves
    }

    fn name(&self, change: &'a FileChange) -> Name<'a> {
        if !change.is_matched {
            Name::Elsewhere(&change.path)
        } else if self.naming.is_document(&change.path) {
            Name::Document(stem(&change.path))
        } else {
            Name::Template(&change.path)
        }
    }

    /// A name that was deleted before keeps its own history. A shallow clone cannot know whether it was, and so moves none.
    fn move_history(&mut self, from: Name<'a>, to: Name<'a>, revision: &Revision) {
        let Some(source) = self.names.get_mut(&from).filter(|source| source.present.is_empty()) else { return };
        source.is_former_name = true;
        let changes = source.changes.clone();
        let attributes = source.file.as_ref().map(|file| file.attributes.clone());
        let target = self.names.entry(to).or_default();
        target.attributes_before_move = attributes.unwrap_or_default();
        let is_copied = !self.is_shallow && (target.changes.is_empty() || target.is_former_name);
        self.moves.note_move(from.stem(), to.stem(), revision.time(), is_copied);
        if is_copied {
            target.changes = changes;
            target.is_former_name = false;
            target.arrival = Some(revision.clone());
        }
    }
}

impl Files<'_> {
    /// Files that share their id leave the artifact as it is.
    fn note(&mut self, revision: &Revision) {
        let mut present = self.present.iter().map(|(path, document)| (*path, document.cloned().unwrap_or_default()));
        let status = match (present.next(), present.next()) {
            (None, _) => {
                if self.file.is_some() {
                    self.former_file = self.file.take();
                }
                self.changes.last().map(|_| REMOVED.to_owned())
            }
            (Some((path, document)), None) => self.note_file(path, document, revision),
            _ => None,
        };
        if let Some(status) = status.filter(|status| self.changes.last().is_none_or(|last| last.status != *status)) {
            let is_loss = self.file.as_ref().is_some_and(|file| !file.has_status);
            self.changes.push(Change { revision: revision.clone(), status, is_loss });
            self.arrival = None;
        }
    }

    /// Returns the status that the artifact should have, or `None` if it has never had one.
    fn note_file(&mut self, path: &[u8], document: Document, revision: &Revision) -> Option<String> {
        let Document { mut status, has_default_status, title, is_index, attributes: readings, .. } = document;
        let title = title_at(path, title);
        // While an index had a single row, that row may have looked like its own status.
        if is_index && is_front_page(path) {
            self.changes.clear();
            status = None;
        }
        // A default does not replace a status that the file has lost.
        let has_had_other =
            |default: &str| self.changes.iter().any(|change| ![default, REMOVED].contains(&&*change.status));
        status.take_if(|default| has_default_status && !self.is_former_name && has_had_other(default.as_str()));
        let before_move = std::mem::take(&mut self.attributes_before_move);
        let mut attributes = BTreeMap::new();
        for (name, reading) in readings {
            let attribute = self.attribute(&name, reading, revision).carrying(before_move.get(&name), revision);
            attributes.insert(name, attribute);
        }
        let edit = Edit::after(self.last_version().map(File::named_by), revision);
        let before = self.file.as_ref();
        let same_path = before.filter(|before| before.path == path);
        let same_title = before.filter(|before| before.title == title);
        self.file = Some(File {
            path: path.to_vec(),
            title,
            has_status: status.is_some(),
            path_changed_by: same_path.map_or(&edit, |before| &before.path_changed_by).clone(),
            title_changed_by: same_title.map_or(&edit, |before| &before.title_changed_by).clone(),
            attributes,
        });
        match status {
            Some(status) => {
                // Another document has taken the name.
                if std::mem::take(&mut self.is_former_name) {
                    self.changes.clear();
                }
                Some(status.into())
            }
            None => self.changes.last().map(|_| UNKNOWN.to_owned()),
        }
    }

    /// A file that comes back sets its fields anew, but does not remove again those that it lacked before.
    fn attribute(&self, name: &AttributeName, reading: Reading, revision: &Revision) -> Attribute {
        let before = self.last_version().and_then(|file| file.attributes.get(name));
        let is_absent = reading == Ok(None);
        if let Some(unchanged) = before.filter(|before| before.reading == reading)
            && (self.file.is_some() || is_absent)
        {
            return unchanged.clone();
        }
        let changed_by = Edit::after(before.map(|before| &before.changed_by), revision);
        let was_present = before.is_some() || !is_absent;
        let written_at = (was_present && !revision.is_cut_off).then(|| revision.time());
        Attribute { reading, changed_by, was_present, written_at }
    }

    fn last_version(&self) -> Option<&File> {
        self.file.as_ref().or(self.former_file.as_ref())
    }
}

fn is_front_page(path: &[u8]) -> bool {
    let name = stem(path).rsplit(|byte| *byte == b'/').next().unwrap_or_default();
    name.eq_ignore_ascii_case(b"readme") || name.eq_ignore_ascii_case(b"index")
}

/// A path without its extension. The dots that a name begins with are part of it.
pub(super) fn stem(path: &[u8]) -> &[u8] {
    let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or(path);
    let leading_dots = name.iter().take_while(|byte| **byte == b'.').count();
    match name.iter().rposition(|byte| *byte == b'.') {
        Some(dot) if dot > leading_dots => &path[..path.len() - name.len() + dot],
        _ => path,
    }
}
