//! Exports the transitions of a stopped node as files for `plimsoll artifacts import`, to move them to another cluster, engine or product.
//!
//! An import stamps anew, in the order of its lines. So they are in the order of their stamps, whatever the order in which this node got
//! them: the artifacts then have the same status, and a ref is opened before it is resolved. Retired and undone transitions are left
//! out, and a list for each tenant names the retired artifacts.
//!
//! Each line has the time of its place as `occurred_at`, so that a status keeps its age. Lines are plain posts, so open conflicts are
//! dropped, and only counted.

mod artifact;
mod line;
mod resolutions;
mod shared_ids;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;

use plimsoll_domain::id::{ArtifactId, NodeId, TenantId};
use plimsoll_storage::StoredIdentity;
use plimsoll_storage::directory::{Directory, DirectoryError, EngineKind};
use plimsoll_storage::engine::EngineOptions;
use plimsoll_storage::error::ReadError;
use plimsoll_storage::format::FormatError;
use plimsoll_storage::options::Options;
use plimsoll_storage::projection::{Position, Projections};
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v1::{StoredFact, decode_fact};
use serde::Serialize;
use thiserror::Error;

use self::artifact::Artifact;
use self::line::{Acceptance, DeletionLine, TransitionLine};
use self::shared_ids::SharedIds;
use crate::system_clock::system_time;

/// Most reads are sequential.
const CACHE_BYTES: u64 = 16 << 20;

/// The approximate size of a page of facts. Several pages are cached, because facts of partitioned nodes are far apart in the log.
const PAGE_BYTES: usize = 64 << 10;
const PAGES_MAX: usize = 32;

/// The maximum number of open files.
const OPEN_MAX: usize = 64;

/// The folder of an export that is not complete, in that of the export.
const UNFINISHED: &str = "unfinished";

/// The extensions of a tenant's transitions, of its list of retired artifacts, and of the authors and times of its deletions.
const TRANSITIONS: &str = "ndjson";
const RETIRED: &str = "retired";
const DELETIONS: &str = "deletions";

/// Whether an export says who sent each write, and when a node accepted it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Authors {
    /// Each line has `author` and `accepted_at`.
    Included,
    /// Each line is a valid post, which the batch route accepts.
    Omitted,
}

/// What was exported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exported {
    /// How many transitions there are in the files.
    pub transitions: u64,
    /// How many of the exported artifacts have lost decisions. An import does not report them, because its node knows all the lines.
    pub conflicted: u64,
    /// The files, one for each tenant.
    pub files: Vec<PathBuf>,
}

/// The lists of retired artifacts in the folder of an export, one for each tenant that has any. Each line is an id.
///
/// # Errors
/// The folder cannot be read.
pub fn lists_of_retired(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path()));
    let paths = paths.collect::<io::Result<BTreeSet<_>>>()?;
    Ok(paths.into_iter().filter(|path| has_extension(path, RETIRED)).collect())
}

fn has_extension(path: &Path, wanted: &str) -> bool {
    path.extension().is_some_and(|extension| extension == wanted)
}

/// A data directory was not exported. It is as it was.
#[derive(Debug, Error)]
pub enum ExportError {
    /// There is no store.
    #[error("{} has no store", path.display())]
    NoStore {
        /// The directory.
        path: PathBuf,
    },
    /// A node runs on the directory.
    #[error("{} is in use by another process: stop its node first, or export a copy or a restored backup", path.display())]
    InUse {
        /// The directory.
        path: PathBuf,
    },
    /// The directory cannot be opened.
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// The store is not one of this version.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// The store cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The store cannot be read.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The files cannot be written.
    #[error("{} cannot be written: {source}", path.display())]
    Write {
        /// The folder.
        path: PathBuf,
        /// What the operating system said.
        #[source]
        source: io::Error,
    },
}

/// Writes the visible transitions of a data directory to a folder that holds no export yet, a file for each tenant. The directory has
/// to be of the engine, where one is given.
pub async fn export(
    path: &Path,
    engine: Option<EngineKind>,
    folder: &Path,
    authors: Authors,
) -> Result<Exported, ExportError> {
    if Directory::kind_of(path).is_none() {
        return Err(ExportError::NoStore { path: path.to_path_buf() });
    }
    let (_directory, engine) = match Directory::open(path, engine, EngineOptions { cache_bytes: CACHE_BYTES }) {
        Err(DirectoryError::InUse { path }) => return Err(ExportError::InUse { path }),
        opened => opened?,
    };
    // A store that has data has a name.
    let nobody = StoredIdentity { node: NodeId::new(0), incarnation: 0 };
    let (projections, writer) = Projections::open(engine, nobody, &Options::unlimited(Arc::new(system_time)))?;
    let writing = thread::spawn(|| writer.run());
    let exported = write(&projections, folder, authors).await;
    drop(projections);
    // The writer got no work, and logs its own errors.
    drop(writing.join());
    exported
}

async fn write(projections: &Projections, folder: &Path, authors: Authors) -> Result<Exported, ExportError> {
    let failed = |source| ExportError::Write { path: folder.to_path_buf(), source };
    let unfinished = folder.join(UNFINISHED);
    match fs::remove_dir_all(&unfinished) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
        _ => {}
    }
    fs::create_dir_all(&unfinished).map_err(failed)?;
    if fs::read_dir(folder).map_err(failed)?.count() > 1 {
        return Err(failed(io::Error::new(io::ErrorKind::AlreadyExists, "the folder is not empty")));
    }
    let mut reader = Reader { projections, pages: VecDeque::new() };
    let mut order = Vec::new();
    let mut artifacts = BTreeMap::<(TenantId, ArtifactId), Artifact>::new();
    let mut ids = SharedIds::default();
    let mut at = 0;
    while let Some((sequence, StoredFact { tenant, fact })) = reader.next(at).await? {
        at = sequence;
        order.push((fact.first, sequence));
        ids.observe(&tenant, &fact);
        artifacts.entry((tenant, fact.artifact().clone())).or_default().observe(&fact);
    }
    order.sort_unstable();
    ids.settle();
    artifacts.values_mut().for_each(Artifact::settle);
    let now = system_time();
    let mut files = Files::new(&unfinished);
    let mut transitions = 0;
    for (_, sequence) in order {
        let Some((_, StoredFact { tenant, fact })) = reader.next(sequence - 1).await? else { continue };
        let Some(artifact) = artifacts.get_mut(&(tenant.clone(), fact.artifact().clone())) else { continue };
        for mut post in artifact.lines(&fact, now) {
            post.id_per_artifact = ids.is_shared(&tenant, &fact);
            let acceptance = (authors == Authors::Included).then(|| Acceptance::of(&fact));
            files.write(&tenant, TRANSITIONS, &TransitionLine { post, acceptance }).map_err(failed)?;
            transitions += 1;
        }
        if let Some(deletion) = DeletionLine::of(&fact).filter(|_| authors == Authors::Included) {
            files.write(&tenant, DELETIONS, &deletion).map_err(failed)?;
        }
    }
    for (tenant, id) in artifacts.iter().filter(|(_, artifact)| artifact.is_retired()).map(|(key, _)| key) {
        files.file(tenant, RETIRED).and_then(|file| writeln!(file, "{id}")).map_err(failed)?;
    }
    let mut paths = Vec::new();
    for file in files.close().map_err(failed)? {
        let path = folder.join(file.file_name().expect("it is a file"));
        fs::rename(file, &path).map_err(failed)?;
        paths.push(path);
    }
    fs::remove_dir(&unfinished).and_then(|()| sync_folder(folder)).map_err(failed)?;
    paths.retain(|path| has_extension(path, TRANSITIONS));
    let tenants = BTreeSet::from_iter(artifacts.keys().map(|(tenant, _)| tenant));
    let counts = tenants.into_iter().map(|tenant| Ok(projections.conflicted_artifacts(tenant)?.count));
    Ok(Exported { transitions, conflicted: counts.sum::<Result<_, ReadError>>()?, files: paths })
}

/// Reads facts by sequence, with read-ahead.
struct Reader<'a> {
    projections: &'a Projections,
    pages: VecDeque<Page>,
}

/// The facts after a sequence.
struct Page {
    after: u64,
    facts: Vec<(u64, Vec<u8>)>,
}

impl Page {
    fn has_next(&self, after: u64) -> bool {
        after >= self.after && self.facts.last().is_some_and(|(last, _)| *last > after)
    }
}

impl Reader<'_> {
    /// The first fact after a sequence.
    async fn next(&mut self, after: u64) -> Result<Option<(u64, StoredFact)>, ExportError> {
        if !self.pages.iter().any(|page| page.has_next(after)) {
            let facts = self.read(after).await?;
            self.pages.truncate(PAGES_MAX - 1);
            self.pages.push_front(Page { after, facts });
        }
        let page = self.pages.iter().find(|page| page.has_next(after));
        let fact = page.and_then(|page| page.facts.get(page.facts.partition_point(|(sequence, _)| *sequence <= after)));
        fact.map(|(sequence, record)| Ok((*sequence, decode_fact(record)?))).transpose()
    }

    async fn read(&self, after: u64) -> Result<Vec<(u64, Vec<u8>)>, ExportError> {
        let mut at = Position { sequence: after, ..self.projections.position() };
        while let Some(page) = self.projections.facts(at, PAGE_BYTES, |_| true).await? {
            if !page.facts.is_empty() || page.up_to <= at.sequence {
                return Ok(page.facts);
            }
            at.sequence = page.up_to;
        }
        Ok(Vec::new())
    }
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

/// The files of an export, in a folder that has none yet: for each tenant what it posted.
struct Files<'a> {
    folder: &'a Path,
    all: BTreeSet<PathBuf>,
    open: BTreeMap<PathBuf, BufWriter<File>>,
}

impl<'a> Files<'a> {
    const fn new(folder: &'a Path) -> Self {
        Self { folder, all: BTreeSet::new(), open: BTreeMap::new() }
    }

    fn write(&mut self, tenant: &TenantId, extension: &str, line: &impl Serialize) -> io::Result<()> {
        let file = self.file(tenant, extension)?;
        serde_json::to_writer(&mut *file, line)?;
        writeln!(file)
    }

    fn file(&mut self, tenant: &TenantId, extension: &str) -> io::Result<&mut BufWriter<File>> {
        let path = self.folder.join(format!("{tenant}.{extension}"));
        if !self.open.contains_key(&path) {
            if self.open.len() == OPEN_MAX {
                self.close_open()?;
            }
            fs::create_dir_all(self.folder)?;
            let file = File::options().create(true).append(true).open(&path)?;
            self.all.insert(path.clone());
            self.open.insert(path.clone(), BufWriter::new(file));
        }
        Ok(self.open.get_mut(&path).expect("it was opened"))
    }

    fn close_open(&mut self) -> io::Result<()> {
        for mut file in std::mem::take(&mut self.open).into_values() {
            file.flush()?;
            file.get_ref().sync_all()?;
        }
        Ok(())
    }

    /// Syncs all files, and returns their paths.
    fn close(mut self) -> io::Result<BTreeSet<PathBuf>> {
        self.close_open()?;
        // The names of the files, and of the folders they are in.
        self.folder.ancestors().take(4).filter(|folder| folder.exists()).try_for_each(sync_folder)?;
        Ok(self.all)
    }
}

#[cfg(test)]
mod tests;
