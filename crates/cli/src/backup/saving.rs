//! Reads a running node into a repository, and removes the backups that are no longer kept.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::num::{NonZeroU32, NonZeroUsize};
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::HumanBytes;
use plimsoll_client::wire::backup::{FORMAT, Manifest, PIECE_BYTES, SavedFile, SavedTenant};
use plimsoll_client::wire::http::v1::{BackupFile, BackupPoint, BackupTenant};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Digest, Error, RetryPolicy};
use serde_json::json;

use super::repository::{OBJECTS_AT_ONCE, Repository, digest};
use super::storage::{Location, Storage};
use crate::arguments::Global;
use crate::failure::Failure;
use crate::printer::Printer;

/// A backup outlasts a restart of its node.
const RETRY: RetryPolicy = RetryPolicy {
    base: Duration::from_millis(100),
    cap: Duration::from_secs(10),
    budget: Duration::from_mins(2),
    attempts_max: const { NonZeroU32::new(9).expect("nine is not zero") },
};

/// How often a backup takes a new point because files were removed meanwhile. Each pass copies only what is new.
const PASSES_MAX: usize = 10;

/// With more files than this that the node cannot supply, the backup is given up: the node is probably cut off.
const MISSING_FILES_MAX: usize = 100;

/// How many files one object lists.
const LIST_FILES: usize = 10_000;

#[derive(Clone, Copy)]
pub(super) struct Options {
    pub(super) keep: NonZeroUsize,
    pub(super) is_full: bool,
}

pub(super) async fn save(
    destination: &Location,
    options: Options,
    global: &Global,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let (client, point) = one_node(global, printer).await?;
    refuse_lost_data(destination, &point).await?;
    let repository = Repository(Storage::create(destination)?);
    let in_destination = |error: anyhow::Error| error.context(format!("cannot back up to {destination}"));
    let stored = repository.objects().await.map_err(in_destination)?;
    let saver = Saver::new(&client, &repository);
    if !options.is_full
        && let Err(error) = saver.reuse_previous(&stored).await
    {
        printer.remark(format!("everything is written again, as the previous backup cannot be read: {error:#}"));
    }
    let manifest = saver.save(&point).await.map_err(|failure| match failure {
        Failure::Other(error) => Failure::Other(in_destination(error)),
        failure => failure,
    })?;
    let (written, files) = (saver.written_bytes.get(), saver.files.borrow().len());
    let name = commit(&repository, &manifest).await.map_err(in_destination)?;
    let missing: Vec<&String> = manifest.tenants.iter().flat_map(|tenant| &tenant.missing_files).collect();
    // An incomplete backup must not replace a complete one.
    let removed =
        if missing.is_empty() { prune(&repository, &manifest.point, options.keep, &stored).await } else { Ok(()) };
    repository.0.close(missing.is_empty()).map_err(in_destination)?;
    if let Some(first) = missing.first() {
        let count = missing.len();
        return Err(anyhow!(
            "the backup {name} lacks files of packages that no node can supply: {count}, such as {first}"
        )
        .into());
    }
    let Manifest { point, .. } = &manifest;
    client.report_backup(point).await.map_err(Failure::request("tell the node of its backup, which is complete"))?;
    if let Some(warning) = &point.warning {
        printer.remark(format!("the backup may lack changes of other nodes: {warning}"));
    }
    let events = point.events();
    let value = json!({"name": name, "time": point.time, "facts": point.facts, "events": events, "files": files, "written_bytes": written, "warning": point.warning});
    printer.answer(&value, || {
        let contents = format!("transitions: {}, events: {events}, files: {files}", point.facts);
        format!("saved and verified {name} ({contents}); {} written", HumanBytes(written))
    })?;
    Ok(removed.context("the backup is complete, but older ones cannot be removed")?)
}

/// A client of the first node that is ready: positions in a feed are valid at one node only.
async fn one_node(global: &Global, printer: &Printer) -> Result<(Client, BackupPoint), Failure> {
    let all = global.client(RETRY, printer.notices())?;
    let mut urls = all.urls().peekable();
    loop {
        let url = urls.next().expect("a client has a URL, and the last one ends the loop");
        let client = all.narrowed(|other| other == url).expect("the URL is one of the client's");
        match client.backup_point().await {
            Err(_) if urls.peek().is_some() => {}
            point => return point.map(|point| (client, point)).map_err(Failure::request("read the node for a backup")),
        }
    }
}

/// A node that has lost its disk begins a new, nearly empty cluster. Its backup would replace a file, or be the one that a restore takes.
async fn refuse_lost_data(destination: &Location, point: &BackupPoint) -> Result<(), Failure> {
    let newest = async {
        let repository = Repository(Storage::open(destination).ok()?);
        repository.manifest(&repository.names().await.ok()?.pop()?).await.ok()
    };
    let size = |point: &BackupPoint| point.facts + point.events();
    match newest.await {
        Some(Manifest { point: saved, .. }) if saved.origin() != point.origin() && size(point) * 2 < size(&saved) => {
            let detail = format!(
                "{destination} has the backup of another cluster, with {} transitions and events where this node has {}. If the node has \
                 lost its data, restore that backup. Otherwise give another destination",
                size(&saved),
                size(point)
            );
            Err(Failure::Refused { detail })
        }
        _ => Ok(()),
    }
}

struct Saver<'a> {
    client: &'a Client,
    repository: &'a Repository,
    /// The objects that were verified by this backup, or by the previous one.
    verified: RefCell<BTreeSet<Digest>>,
    /// The pieces of the contents that those objects have.
    known_files: RefCell<BTreeMap<String, Vec<String>>>,
    /// The contents of the latest pass.
    files: RefCell<BTreeSet<String>>,
    written_bytes: Cell<u64>,
}

impl<'a> Saver<'a> {
    fn new(client: &'a Client, repository: &'a Repository) -> Self {
        let (verified, known_files, files) = Default::default();
        Self { client, repository, verified, known_files, files, written_bytes: Cell::new(0) }
    }

    async fn reuse_previous(&self, stored: &BTreeSet<Digest>) -> anyhow::Result<()> {
        let Some(name) = self.repository.names().await?.pop() else { return Ok(()) };
        let previous = self.repository.manifest(&name).await?;
        let verified = &self.repository.objects_of(&previous).await? & stored;
        for list in previous.tenants.iter().flat_map(|tenant| &tenant.files) {
            let is_whole = |file: &SavedFile| {
                file.pieces.iter().all(|piece| digest(piece).is_ok_and(|piece| verified.contains(&piece)))
            };
            let files = self.repository.files(list).await?.into_iter().filter(is_whole);
            self.known_files.borrow_mut().extend(files.map(|file| (file.digest, file.pieces)));
        }
        self.verified.replace(verified);
        Ok(())
    }

    async fn save(&self, first: &BackupPoint) -> Result<Manifest, Failure> {
        let (mut facts, mut cursor, mut pass) = (Vec::new(), 0, 1);
        // A fact that is stamped a second time moves to the end of the feed, and so beyond the first point. The second one has it.
        self.save_facts(first, &mut cursor, &mut facts).await?;
        loop {
            let point = self.client.backup_point().await.map_err(Failure::request("read the node for a backup"))?;
            match self.save_ledger(&point).await {
                Err(Failure::Request { error, .. }) if is_gone(&error) && pass < PASSES_MAX => pass += 1,
                tenants => {
                    let tenants = tenants?;
                    self.save_facts(&point, &mut cursor, &mut facts).await?;
                    return Ok(Manifest { format: FORMAT, point, facts, tenants });
                }
            }
        }
    }

    async fn save_facts(
        &self,
        point: &BackupPoint,
        cursor: &mut u64,
        objects: &mut Vec<String>,
    ) -> Result<(), Failure> {
        let end = point.sequence().context("the node has sent no position")?;
        // The node checks with each page that the cursor is its own, so one page is read even at the end.
        loop {
            let page =
                self.client.backup_facts(point, *cursor).await.map_err(Failure::request("read the transitions"))?;
            if !page.records.is_empty() {
                objects.push(self.put(page.records).await?);
            }
            *cursor = page.cursor;
            if *cursor >= end {
                return Ok(());
            }
        }
    }

    async fn save_ledger(&self, point: &BackupPoint) -> Result<Vec<SavedTenant>, Failure> {
        // All lists first: they are those of the point only until a file is removed.
        let mut lists = Vec::new();
        for tenant in &point.tenants {
            lists.push(
                self.client
                    .backup_files(point, tenant)
                    .await
                    .map_err(Failure::request("list the files of packages"))?,
            );
        }
        self.files.replace(lists.iter().flatten().map(|file| file.digest.clone()).collect());
        let mut saved = Vec::new();
        for (tenant, files) in point.tenants.iter().zip(lists) {
            let of_files = self.save_files(tenant, &files).await?;
            saved.push(SavedTenant { events: self.save_events(point, tenant).await?, ..of_files });
        }
        Ok(saved)
    }

    async fn save_events(&self, point: &BackupPoint, tenant: &BackupTenant) -> Result<Vec<String>, Failure> {
        let (mut objects, mut cursor) = (Vec::new(), 0);
        while cursor < tenant.events {
            let page =
                self.client.backup_events(point, tenant, cursor).await.map_err(Failure::request("read the events"))?;
            if page.cursor <= cursor {
                return Err(anyhow!("the node lacks event {} of the tenant {}", cursor + 1, tenant.name).into());
            }
            objects.push(self.put(page.records).await?);
            cursor = page.cursor;
        }
        Ok(objects)
    }

    async fn save_files(&self, tenant: &BackupTenant, files: &[BackupFile]) -> Result<SavedTenant, Failure> {
        let mut saved = SavedTenant::default();
        for files in files.chunks(LIST_FILES) {
            let mut copies = stream::iter(files)
                .map(async |file| (file, self.save_file(tenant, file).await))
                .buffered(OBJECTS_AT_ONCE);
            let mut list = Vec::new();
            while let Some((file, pieces)) = copies.next().await {
                match pieces {
                    Ok(pieces) => list.push(SavedFile { digest: file.digest.clone(), size: file.size, pieces }),
                    Err(Failure::Request { error, .. })
                        if is_lost(&error) && saved.missing_files.len() < MISSING_FILES_MAX =>
                    {
                        saved.missing_files.push(file.digest.clone());
                    }
                    Err(failure) => return Err(failure),
                }
            }
            saved.files.push(self.put(serde_json::to_vec(&list).context("cannot write JSON")?.into()).await?);
        }
        Ok(saved)
    }

    /// Returns its pieces.
    async fn save_file(&self, tenant: &BackupTenant, file: &BackupFile) -> Result<Vec<String>, Failure> {
        if let Some(pieces) = self.known_files.borrow().get(&file.digest) {
            return Ok(pieces.clone());
        }
        let (mut pieces, mut hasher) = (Vec::new(), blake3::Hasher::new());
        for offset in (0..file.size.div_ceil(PIECE_BYTES)).map(|piece| piece * PIECE_BYTES) {
            let piece = self
                .client
                .backup_piece(tenant, file, offset)
                .await
                .map_err(Failure::request(format!("read {}", file.digest)))?;
            hasher.update(&piece);
            pieces.push(self.put(piece).await?);
        }
        if digest(&file.digest)?.bytes() != hasher.finalize().as_bytes() {
            return Err(anyhow!("the node has sent other bytes than those of {}", file.digest).into());
        }
        self.known_files.borrow_mut().insert(file.digest.clone(), pieces.clone());
        Ok(pieces)
    }

    /// Stores an object unless it is there, and returns its name.
    async fn put(&self, bytes: Bytes) -> anyhow::Result<String> {
        let (digest, size) = (Digest::of(&bytes), bytes.len() as u64);
        if !self.verified.borrow().contains(&digest) {
            self.repository.put_object(&digest, bytes).await.context("cannot store the backup")?;
            self.verified.borrow_mut().insert(digest);
            self.written_bytes.set(self.written_bytes.get() + size);
        }
        Ok(digest.to_string())
    }
}

fn is_gone(error: &Error) -> bool {
    error.problem().is_some_and(|problem| problem.known_kind() == Some(Kind::PositionGone))
}

/// Whether the node works, and cannot get the file.
fn is_lost(error: &Error) -> bool {
    error.problem().is_some_and(|problem| problem.status >= 500)
}

/// Writes the manifest once all its objects are listed: another backup to the same place may have removed some.
async fn commit(repository: &Repository, manifest: &Manifest) -> anyhow::Result<String> {
    let is_whole = repository.objects_of(manifest).await?.is_subset(&repository.objects().await?);
    anyhow::ensure!(is_whole, "objects have disappeared: do not run two backups to one place at the same time");
    repository.put_manifest(manifest).await
}

/// Removes the older backups of the same cluster, and then those of the `stored` objects that no backup has. Those of other clusters stay.
async fn prune(
    repository: &Repository,
    point: &BackupPoint,
    keep: NonZeroUsize,
    stored: &BTreeSet<Digest>,
) -> anyhow::Result<()> {
    // The new backup stays, even if a clock was ahead for others.
    let (mut unused, mut older_left) = (stored.clone(), keep.get() - 1);
    for name in repository.names().await?.iter().rev() {
        let if_lost = || format!("if the backup {name} is lost, delete backups/{name}.json");
        let manifest = repository.manifest(name).await.with_context(if_lost)?;
        if manifest.point.origin() == point.origin() && manifest.point != *point {
            if older_left == 0 {
                repository.delete_manifest(name).await?;
                continue;
            }
            // An incomplete backup does not count.
            older_left -= usize::from(manifest.tenants.iter().all(|tenant| tenant.missing_files.is_empty()));
        }
        unused = &unused - &repository.objects_of(&manifest).await.with_context(if_lost)?;
    }
    stream::iter(&unused)
        .map(Ok)
        .try_for_each_concurrent(OBJECTS_AT_ONCE, |object| repository.delete_object(object))
        .await
}
