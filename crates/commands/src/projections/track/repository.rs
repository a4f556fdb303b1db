//! Reads the documents of a clone, with their history.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use plimsoll_conventions::documents::{
    Document, Field, FieldSurvey, Format, READ_BYTES_MAX, Shape, WantedFields, example_of_list,
};
use plimsoll_conventions::tracking::{
    BlobId, Documents, FileCommit, Line, Links, Naming, Stored, Timeline, Timelines, close_gaps, current_files,
};
use plimsoll_domain::id::Status;
use plimsoll_domain::projection::{AttributeName, AttributeValue};
use plimsoll_node::platform::system_time;
use plimsoll_scm::{FileLog, ScmError, Standing};

use super::arguments::TrackArguments;
use super::report::{Progress, Report};
use super::store::Store;
use super::{ci_job, task_lists};
use crate::failure::Failure;
use crate::printer::shell_word;

/// As many names of fields as fit into a line.
const SUGGESTED_FIELDS_MAX: usize = 10;

pub(super) struct Repository {
    pub(super) timelines: Timelines,
    pub(super) line: Line,
    /// `None` if the address of its files is not known.
    pub(super) links: Option<Links>,
    /// The address of the repository, perhaps with credentials.
    pub(super) remote: Option<String>,
    pub(super) log: FileLog,
}

impl Repository {
    /// Also returns what the store has of the documents, because that decides which fields are lists, and which losses of a status count.
    pub(super) async fn read(
        arguments: &TrackArguments,
        store: &Store<'_>,
        report: &mut Report<'_>,
    ) -> Result<(Self, BTreeMap<String, Stored>), Failure> {
        let mut wanted = arguments.wanted_fields()?;
        let folder = arguments.repository.display().to_string();
        let cannot =
            |error: ScmError| Failure::Config { detail: format!("cannot read the repository at {folder:?}: {error}") };
        let branch = arguments.branch.as_deref().unwrap_or("HEAD");
        let pathspecs: Vec<String> =
            arguments.pathspecs.iter().map(|pathspec| pathspec.to_string_lossy().into_owned()).collect();
        let progress = report.progress();
        progress.begin("reading the log", 0);
        let log = FileLog::open(&arguments.repository, branch).await.map_err(cannot)?;
        let origin = log.origin(arguments.branch.as_deref(), ci_job::from_environment().as_ref()).await;
        check_standing(&origin.standing, arguments, report)?;
        if log.is_shallow() {
            report.shallow();
        }
        let line = log.line().await.map_err(cannot)?;
        let commits = log.commits(&arguments.pathspecs, &line).await.map_err(cannot)?;
        if !commits.iter().flat_map(|commit| &commit.changes).any(|change| change.blob.is_some()) {
            let words: Vec<String> = pathspecs.iter().map(|pathspec| shell_word(pathspec)).collect();
            return Err(Failure::Missing {
                detail: format!("no file in the history of {branch} matches {}", words.join(" ")),
            });
        }
        let naming = Naming { prefix: arguments.prefix.as_deref().unwrap_or_default(), pathspecs: &pathspecs };
        let reader = Reader { log, commits, naming, progress };
        for pathspec in reader.unmatched(arguments).await.map_err(cannot)? {
            report.unmatched(&pathspec);
        }
        let survey = reader.survey().await.map_err(cannot)?;
        let found_field = if arguments.field.is_none() { survey.alternative() } else { None };
        if let Some(field) = &found_field {
            report.field(field);
        }
        let field = arguments.field.clone().or(found_field).unwrap_or_else(Field::status);
        let default_status = arguments.default_status.as_ref();
        let mut documents = reader.documents(&field, &wanted, default_status).await.map_err(cannot)?;
        report.replaced_bytes(&reader.with_replaced_bytes(&documents));
        let mut timelines = Timelines::of(&reader.commits, &documents, naming, system_time());
        let stored = store.read(timelines.all_ids()).await?;
        let lists = find_lists(&timelines, &stored, arguments, report);
        if !lists.is_empty() {
            wanted.extend(lists.into_iter().map(|name| (name, Shape::List)));
            documents = reader.documents(&field, &wanted, default_status).await.map_err(cannot)?;
            timelines = Timelines::of(&reader.commits, &documents, naming, system_time());
        }
        for timeline in &mut timelines.artifacts {
            let stored = &stored[&timeline.artifact];
            close_gaps(timeline, stored);
        }
        let has_own_status = |document: &Document| document.status.is_some() && !document.has_default_status;
        let is_field_used = documents.values().any(has_own_status);
        if timelines.artifacts.is_empty() || !is_field_used {
            report.no_status_at_all(&field, survey.likeliest().filter(|likeliest| *likeliest != field).as_ref());
        }
        if arguments.field.is_some() && !is_field_used {
            refuse_unused_field(&field, &timelines)?;
        }
        reader.name_unknown_fields(wanted.into_keys().collect(), &field, &timelines, report).await.map_err(cannot)?;
        // This is only advice, so a clone that lacks those files does not fail the run.
        if !timelines.artifacts.iter().any(Timeline::has_status)
            && let Ok(paths) = task_lists::beside(&reader.log, &line, &reader.commits).await
            && let Some(pathspec) = task_lists::pathspec(&paths, &arguments.repository)
        {
            report.task_lists(&pathspec);
        }
        let links = arguments.link.clone().or_else(|| Links::at_forge(origin.url.as_ref()?, origin.branch.as_deref()));
        let remote = reader.log.address().await;
        Ok((Self { timelines, line: Line::new(line), links, remote, log: reader.log }, stored))
    }
}

/// With a default status or in a shallow clone, a misspelled field would replace every status.
fn refuse_unused_field(field: &Field, timelines: &Timelines) -> Result<(), Failure> {
    if timelines.artifacts.is_empty() && timelines.without_status.is_empty() {
        return Ok(());
    }
    let detail = format!("nothing was posted, because no document has \"{field}\". Correct --field, or leave it out");
    Err(Failure::Refused { detail })
}

/// Refuses a commit that may not be merged. A dry run publishes nothing, so it can preview a pull request.
fn check_standing(standing: &Standing, arguments: &TrackArguments, report: &mut Report<'_>) -> Result<(), Failure> {
    let (default_branch, reason) = match standing {
        Standing::Meant => return Ok(()),
        Standing::Off(branch) => {
            let option = shell_word(branch);
            let advice =
                format!("Merge and push your commits first, or track only what is merged with --branch {option}");
            (Some(branch.as_str()), format!("HEAD is not on the default branch {branch}. {advice}"))
        }
        Standing::Unknown => (None, "the clone does not tell its default branch. Name that with --branch".to_owned()),
    };
    if arguments.dry_run {
        report.off_the_default_branch(default_branch, &reason);
        return Ok(());
    }
    Err(Failure::Refused {
        detail: format!("nothing was posted, because {reason}. To publish HEAD anyway, add --branch HEAD"),
    })
}

/// Finds the fields that were read as one text, although they look like lists or are stored as lists. A run for a few files may lack the
/// values that made an earlier run split a field.
fn find_lists(
    timelines: &Timelines,
    stored: &BTreeMap<String, Stored>,
    arguments: &TrackArguments,
    report: &mut Report<'_>,
) -> Vec<AttributeName> {
    let mut texts = BTreeMap::<&AttributeName, Vec<&str>>::new();
    let mut stored_as_lists = BTreeSet::new();
    for timeline in &timelines.artifacts {
        for (name, reading) in timeline.attributes() {
            let Ok(Some(AttributeValue::Text(text))) = reading else { continue };
            texts.entry(name).or_default().push(text);
            if stored[&timeline.artifact].has_tracked_list(name.as_str()) {
                stored_as_lists.insert(name);
            }
        }
    }
    let mut lists = Vec::new();
    for (name, texts) in texts.into_iter().filter(|(name, _)| !arguments.no_split.contains(name)) {
        if let Some(example) = example_of_list(texts.into_iter()) {
            report.looks_like_list(name.as_str(), example);
            lists.push(name.clone());
        } else if stored_as_lists.contains(name) {
            lists.push(name.clone());
        }
    }
    lists
}

struct Reader<'a> {
    log: FileLog,
    commits: Vec<FileCommit>,
    naming: Naming<'a>,
    progress: Progress,
}

impl Reader<'_> {
    /// The pathspecs that match no file of the history, although others do.
    async fn unmatched(&self, arguments: &TrackArguments) -> Result<Vec<String>, ScmError> {
        let mut unmatched = Vec::new();
        if arguments.pathspecs.len() == 1 {
            return Ok(unmatched);
        }
        let paths: Vec<_> = current_files(&self.commits).into_keys().map(String::from_utf8_lossy).collect();
        for (pathspec, text) in arguments.pathspecs.iter().zip(self.naming.pathspecs) {
            let excludes = text.starts_with(":!")
                || text.starts_with(":^")
                || (text.starts_with(":(") && text.contains("exclude"));
            // A shell may have expanded a pattern to hundreds of paths, and git need not be asked for each.
            let is_known = paths.iter().any(|path| Naming::spells_out(text, path));
            if !excludes && !is_known && !self.log.has_match(pathspec).await? {
                unmatched.push(text.clone());
            }
        }
        Ok(unmatched)
    }

    /// Looks at the fields of today's documents.
    async fn survey(&self) -> Result<FieldSurvey, ScmError> {
        let mut survey = FieldSurvey::default();
        let documents = current_files(&self.commits).into_iter().filter(|(path, _)| self.naming.is_document(path));
        self.read(documents, |_, format, bytes| survey.add(bytes, format)).await?;
        Ok(survey)
    }

    /// Reports the names that none of today's documents has, with the most common fields.
    async fn name_unknown_fields(
        &self,
        mut names: BTreeSet<AttributeName>,
        field: &Field,
        timelines: &Timelines,
        report: &mut Report<'_>,
    ) -> Result<(), ScmError> {
        for (name, reading) in timelines.artifacts.iter().flat_map(Timeline::attributes) {
            if *reading != Ok(None) {
                names.remove(name);
            }
        }
        if names.is_empty() {
            return Ok(());
        }
        let mut counts = BTreeMap::<AttributeName, usize>::new();
        let count = |_: &BlobId, format, bytes: &[u8]| {
            for name in Document::field_names(bytes, format, field) {
                *counts.entry(name).or_default() += 1;
            }
        };
        let documents = current_files(&self.commits).into_iter().filter(|(path, _)| self.naming.is_document(path));
        self.read(documents, count).await?;
        let mut by_count: Vec<_> = counts.iter().collect();
        by_count.sort_by_key(|(_, count)| Reverse(**count));
        let others =
            by_count.iter().map(|(name, _)| name.as_str()).filter(|name| ![field.as_str(), "title"].contains(name));
        let common: Vec<&str> = others.take(SUGGESTED_FIELDS_MAX).collect();
        for name in names.iter().filter(|name| !counts.contains_key(*name)) {
            report.unknown_attribute(name.as_str(), &common);
        }
        Ok(())
    }

    /// Reads all versions.
    async fn documents(
        &self,
        field: &Field,
        wanted: &WantedFields,
        default_status: Option<&Status>,
    ) -> Result<Documents, ScmError> {
        let mut documents = Documents::new();
        // Newest first: packs store old versions as deltas of newer ones, which are then in git's cache.
        let changes = self.commits.iter().rev().flat_map(|commit| &commit.changes);
        let versions = changes.filter_map(|change| Some((change.path.as_slice(), change.blob.as_ref()?)));
        let keep = |blob: &BlobId, format, bytes: &[u8]| {
            let mut document = Document::read_with_attributes(bytes, format, field, wanted);
            if let Some(status) = default_status {
                document.set_default_status(status, bytes);
            }
            documents.insert((blob.clone(), format), document);
        };
        self.read(versions, keep).await?;
        Ok(documents)
    }

    /// The paths of the documents with bytes that could not be decoded, each with the last commit that wrote such a version.
    fn with_replaced_bytes(&self, documents: &Documents) -> BTreeMap<String, &str> {
        let mut found = BTreeMap::new();
        for commit in &self.commits {
            for change in commit.changes.iter().filter(|change| self.naming.is_document(&change.path)) {
                let document = change.blob.clone().and_then(|blob| documents.get(&(blob, Format::of(&change.path))));
                if document.is_some_and(|document| document.has_replaced_bytes) {
                    found.insert(String::from_utf8_lossy(&change.path).into_owned(), commit.id.as_str());
                }
            }
        }
        found
    }

    /// Calls `each` once for each blob, in each format that its paths have.
    async fn read<'a>(
        &self,
        versions: impl Iterator<Item = (&'a [u8], &'a BlobId)>,
        mut each: impl FnMut(&BlobId, Format, &[u8]),
    ) -> Result<(), ScmError> {
        let (mut blobs, mut formats) = (Vec::new(), BTreeMap::<&BlobId, BTreeSet<Format>>::new());
        for (path, blob) in versions {
            if !formats.contains_key(blob) {
                blobs.push(blob);
            }
            formats.entry(blob).or_default().insert(Format::of(path));
        }
        self.progress.begin("reading files", blobs.len());
        let read_one = |blob: BlobId, bytes: &[u8]| {
            for format in formats.get(&blob).into_iter().flatten() {
                each(&blob, *format, bytes);
            }
            self.progress.advance(1);
        };
        self.log.read_tops(blobs, READ_BYTES_MAX, read_one).await
    }
}
