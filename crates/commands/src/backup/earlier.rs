//! The backups that are at the destination when a new one begins. They guard it against a node that has lost its data, save it from
//! writing objects again, and have the files that the cluster has lost.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use anyhow::{Context as _, Result, anyhow, ensure};
use plimsoll_client::Digest;
use plimsoll_client::wire::backup::{Manifest, SavedFile};
use tokio::sync::OnceCell;

use super::listed::Listed;
use super::repository::{Lost, Repository, digest};
use super::storage::{Location, Storage};

/// How many of the oldest objects are read again, and as many of the oldest large ones.
const SAMPLE: usize = 4;

/// By default, S3 does not archive smaller objects.
const ARCHIVED_FROM_BYTES: u64 = 128 << 10;

const LIFECYCLE_ADVICE: &str =
    "A lifecycle rule that expires or archives objects breaks the newest backups too: use --keep instead";

/// The backups whose manifests can be read, newest first.
pub(super) struct Earlier {
    repository: Repository,
    manifests: Vec<Manifest>,
    /// The pieces of each file in any of them. They are read when the first lost file is looked for.
    files: OnceCell<BTreeMap<String, Vec<String>>>,
}

/// What a new backup need not write again.
#[derive(Default)]
pub(super) struct Reusable {
    pub(super) objects: BTreeSet<Digest>,
    /// The pieces of each file, by its digest.
    pub(super) files: BTreeMap<String, Vec<String>>,
}

impl Earlier {
    /// `None` if the destination has no backup. It fails if it has some and none can be read, or if the storage fails.
    pub(super) async fn open(destination: &Location) -> Result<Option<Self>> {
        let is_archive = match destination {
            Location::Archive(path) if !path.try_exists()? || fs::metadata(path)?.len() == 0 => return Ok(None),
            Location::Archive(_) => true,
            Location::Folder(_) | Location::Bucket(_) => false,
        };
        let repository = Repository(Storage::open(destination).map_err(|failure| anyhow!(failure.summary()))?);
        let mut manifests = Vec::new();
        let mut damage = None;
        for (_, manifest) in repository.backups().await?.into_iter().rev() {
            match manifest {
                Ok(manifest) => manifests.push(manifest),
                Err(error) if error.is::<Lost>() => damage = Some(error),
                Err(error) => return Err(error),
            }
        }
        match damage {
            _ if !manifests.is_empty() => Ok(Some(Self { repository, manifests, files: OnceCell::new() })),
            Some(error) => Err(error),
            None if is_archive => Err(anyhow!("the file is not a backup, or it is truncated")),
            None => Ok(None),
        }
    }

    pub(super) fn manifests(&self) -> &[Manifest] {
        &self.manifests
    }

    pub(super) const fn repository(&self) -> &Repository {
        &self.repository
    }

    /// The objects of the newest backup. It fails if some are missing, or if one of the oldest cannot be read: lifecycle rules go by age.
    pub(super) async fn reusable(&self) -> Result<Reusable> {
        let previous = &self.manifests[0];
        let stored = self.repository.objects().await?;
        let advised = |error: anyhow::Error| anyhow!("{error:#}. {LIFECYCLE_ADVICE}");
        let objects = self.repository.objects_of(previous).await.map_err(advised)?;
        let missing = objects.iter().filter(|object| !stored.contains_key(object)).count();
        ensure!(missing == 0, "{missing} of its objects are missing. {LIFECYCLE_ADVICE}");
        ensure!(objects.iter().all(|object| stored[object].bytes > 0), "one of its objects is empty");

        let mut by_age: Vec<(&Digest, &Listed)> =
            stored.iter().filter(|(object, _)| objects.contains(object)).collect();
        by_age.sort_by_key(|(_, listed)| listed.written_at);
        let large = by_age.iter().filter(|(_, listed)| listed.bytes >= ARCHIVED_FROM_BYTES);
        for (object, _) in by_age.iter().take(SAMPLE).chain(large.take(SAMPLE)) {
            self.repository.object(object).await.map_err(advised)?;
        }
        let mut files = BTreeMap::new();
        for list in previous.tenants.iter().flat_map(|tenant| &tenant.files) {
            for SavedFile { digest: file, size, pieces } in self.repository.files(list).await? {
                let sizes = pieces.iter().filter_map(|piece| Some(stored.get(&digest(piece).ok()?)?.bytes));
                ensure!(sizes.sum::<u64>() == size, "its copy of the file {file} has another size");
                files.insert(file, pieces);
            }
        }
        Ok(Reusable { objects, files })
    }

    /// Hands each piece of a file to `copy`, and returns their names. `None` if no backup has the file whole.
    pub(super) async fn copy_file(
        &self,
        file: &str,
        copy: impl AsyncFn(bytes::Bytes) -> Result<String>,
    ) -> Result<Option<Vec<String>>> {
        let Some(pieces) = self.files.get_or_try_init(|| self.all_files()).await?.get(file) else { return Ok(None) };
        for piece in pieces {
            match self.repository.object(&digest(piece)?).await {
                Err(error) if error.is::<Lost>() => return Ok(None),
                bytes => drop(copy(bytes.context("cannot read an earlier backup")?).await?),
            }
        }
        Ok(Some(pieces.clone()))
    }

    async fn all_files(&self) -> Result<BTreeMap<String, Vec<String>>> {
        let tenants = self.manifests.iter().flat_map(|manifest| &manifest.tenants);
        let lists: BTreeSet<&String> = tenants.flat_map(|tenant| &tenant.files).collect();
        let mut all = BTreeMap::new();
        for list in lists {
            match self.repository.files(list).await {
                Err(error) if error.is::<Lost>() => {}
                files => all.extend(files?.into_iter().map(|SavedFile { digest, pieces, .. }| (digest, pieces))),
            }
        }
        Ok(all)
    }
}
