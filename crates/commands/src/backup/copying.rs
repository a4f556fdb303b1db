//! Copies the transitions, events and files of a running node into objects of a repository.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, anyhow};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use plimsoll_client::wire::backup::{
    Manifest, PIECE_BYTES, PREVIOUS_FORMAT, SavedFile, SavedTenant, decode_records, format_for,
};
use plimsoll_client::wire::http::v1::{BackupFile, BackupPoint, BackupTenant};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Digest, Error};

use super::earlier::{Earlier, Reusable};
use super::repairs::has_erasure;
use super::repository::{OBJECTS_AT_ONCE, Repository, digest};
use super::tokens;
use crate::failure::Failure;

/// How often a backup takes a new point because files were removed meanwhile. Each pass copies only what is new.
const PASSES_MAX: usize = 10;

/// With more files than this that the node cannot supply, the backup is given up: the node is probably cut off.
const MISSING_FILES_MAX: usize = 100;

/// How many files one object lists.
const LIST_FILES: usize = 10_000;

/// What a copy does if the node erases a value meanwhile, which may be in an object that is already written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnErasure {
    GiveUp,
    Continue,
}

/// The facts that are copied so far.
#[derive(Default)]
struct CopiedFacts {
    objects: Vec<String>,
    cursor: u64,
    /// The end of the node's log when the copy began.
    first_end: u64,
    /// Whether a fact beyond `first_end` has an erasure.
    has_late_erasure: bool,
    /// The oldest format of a backup that can have them.
    format: u32,
}

pub(super) struct Saver<'a> {
    client: &'a Client,
    repository: &'a Repository,
    earlier: &'a [Earlier],
    /// The objects that were verified by this backup, or by the previous one.
    verified: RefCell<BTreeSet<Digest>>,
    /// The pieces of the contents that those objects have.
    known_files: RefCell<BTreeMap<String, Vec<String>>>,
    /// The contents of the latest pass.
    pub(super) files: RefCell<BTreeSet<String>>,
    /// The contents that the cluster has lost, and an earlier backup had.
    pub(super) rescued: RefCell<BTreeSet<String>>,
    pub(super) written_bytes: Cell<u64>,
    /// Whether values were erased during the copy.
    pub(super) may_have_erased_values: Cell<bool>,
}

impl<'a> Saver<'a> {
    pub(super) fn new(
        client: &'a Client,
        repository: &'a Repository,
        earlier: &'a [Earlier],
        reusable: Reusable,
    ) -> Self {
        Self {
            client,
            repository,
            earlier,
            verified: RefCell::new(reusable.objects),
            known_files: RefCell::new(reusable.files),
            files: RefCell::default(),
            rescued: RefCell::default(),
            written_bytes: Cell::new(0),
            may_have_erased_values: Cell::new(false),
        }
    }

    /// `None` if it has given up.
    pub(super) async fn save(&self, first: &BackupPoint, on_erasure: OnErasure) -> Result<Option<Manifest>, Failure> {
        let first_end = first.sequence().context("the node has sent no position")?;
        let mut facts = CopiedFacts { first_end, format: PREVIOUS_FORMAT, ..CopiedFacts::default() };
        let mut pass = 1;
        // A fact that is stamped a second time moves to the end of the feed, and so beyond the first point. The second one has it.
        self.save_facts(first, &mut facts).await?;
        loop {
            let point = self.client.backup_point().await.map_err(Failure::request("read the node for a backup"))?;
            if point.node_id != first.node_id {
                let detail =
                    "another node has answered during the backup: give the URL of one node, not of a load balancer";
                return Err(anyhow!(detail).into());
            }
            // Before the files, which can take hours: a fact that moves once more in that time would be in no page.
            self.save_facts(&point, &mut facts).await?;
            self.may_have_erased_values.set(facts.has_late_erasure);
            if facts.has_late_erasure && on_erasure == OnErasure::GiveUp {
                return Ok(None);
            }
            match self.save_ledger(&point).await {
                Err(Failure::Request { error, .. }) if is_gone(&error) && pass < PASSES_MAX => pass += 1,
                tenants => {
                    let tenants = tenants?;
                    let tokens = self.save_tokens(&point).await?;
                    return Ok(Some(Manifest {
                        format: facts.format,
                        point,
                        facts: facts.objects,
                        tenants,
                        tokens,
                        retention: None,
                    }));
                }
            }
        }
    }

    async fn save_facts(&self, point: &BackupPoint, facts: &mut CopiedFacts) -> Result<(), Failure> {
        let end = point.sequence().context("the node has sent no position")?;
        // The node checks with each page that the cursor is its own, so one page is read even at the end.
        loop {
            let read = async |after| {
                self.client.backup_facts(point, after).await.map_err(Failure::request("read the transitions"))
            };
            let page = read(facts.cursor).await?;
            if page.cursor > facts.first_end && has_erasure(&page.records)? {
                // A page that begins before that end may have only earlier erasures.
                let is_late = facts.cursor >= facts.first_end || has_erasure(&read(facts.first_end).await?.records)?;
                facts.has_late_erasure |= is_late;
            }
            let records = decode_records(&page.records).context("a page of transitions is damaged")?;
            facts.format = records.into_iter().map(format_for).fold(facts.format, u32::max);
            if !page.records.is_empty() {
                facts.objects.push(self.put(page.records).await?);
            }
            facts.cursor = page.cursor;
            if facts.cursor >= end {
                return Ok(());
            }
        }
    }

    async fn save_tokens(&self, point: &BackupPoint) -> Result<Vec<String>, Failure> {
        let mut objects = Vec::new();
        if point.tokens == 0 {
            return Ok(objects);
        }
        for page in tokens::pages_of_node(self.client).await.map_err(Failure::request("read the API tokens"))? {
            objects.push(self.put(page).await?);
        }
        Ok(objects)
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
        let mut objects = Vec::new();
        let mut cursor = 0;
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
        let read = self.read_file(tenant, file).await;
        let is_lost = matches!(&read, Err(Failure::Request { error, .. }) if is_lost(error));
        for earlier in self.earlier.iter().filter(|_| is_lost) {
            if let Some(pieces) = earlier.copy_file(&file.digest, async |piece| self.put(piece).await).await? {
                self.rescued.borrow_mut().insert(file.digest.clone());
                return Ok(pieces);
            }
        }
        read
    }

    async fn read_file(&self, tenant: &BackupTenant, file: &BackupFile) -> Result<Vec<String>, Failure> {
        let mut pieces = Vec::new();
        let mut hasher = blake3::Hasher::new();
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
