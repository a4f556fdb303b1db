//! The backups in one place: `backups/<time>-<hash>.json` are their manifests, and `objects/<hash>` the objects that they share.
//!
//! A manifest is written after its objects and deleted before them, so every backup that is listed is whole.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, anyhow, ensure};
use bytes::Bytes;
use plimsoll_client::Digest;
use plimsoll_client::wire::backup::{FORMAT, Manifest, SavedFile, decode_records};
use plimsoll_client::wire::http::v1::BackupPoint;
use plimsoll_client::wire::record::v1::{StoredFact, decode_fact};
use plimsoll_ledger_wire::record::{Entry, RecordedEvent, decode_entry};

use super::folder::is_partial;
use super::listed::Listed;
use super::storage::Storage;

const MANIFESTS: &str = "backups";
const OBJECTS: &str = "objects";

/// How many objects are in flight. Each has a few megabytes at most.
pub(super) const OBJECTS_AT_ONCE: usize = 8;

/// How many digits of its hash end the name of a backup.
const NAME_DIGITS: usize = 12;

/// The storage works, and a file in it is damaged or missing. Any other error may be an outage.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Lost(String);

pub(super) struct Repository(pub(super) Storage);

impl Repository {
    /// The names of the backups, oldest first. A copy such as `NAME (1).json` is none.
    pub(super) async fn names(&self) -> Result<Vec<String>> {
        let files = self.0.list(MANIFESTS).await?;
        let is_hash = |text: &str| text.len() == NAME_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_ours = |name: &&str| {
            name.starts_with(|first: char| first.is_ascii_digit())
                && name.split_once("Z-").is_some_and(|(_, hash)| is_hash(hash))
        };
        let names: BTreeSet<&str> =
            files.iter().filter_map(|file| file.name.strip_suffix(".json")).filter(is_ours).collect();
        Ok(names.into_iter().map(str::to_owned).collect())
    }

    /// All backups, oldest first. Their names have the time of a node's clock, which may have been ahead. So the numbers of the runs
    /// decide, if all backups have one.
    pub(super) async fn backups(&self) -> Result<Vec<(String, Result<Manifest>)>> {
        let mut backups = Vec::new();
        for name in self.names().await? {
            let manifest = self.manifest(&name).await;
            backups.push((name, manifest));
        }
        let run = |(_, manifest): &(String, Result<Manifest>)| Some(manifest.as_ref().ok()?.retention?.run);
        if backups.iter().all(|backup| run(backup).is_some()) {
            backups.sort_by_key(run);
        }
        Ok(backups)
    }

    pub(super) async fn manifest(&self, name: &str) -> Result<Manifest> {
        let bytes = self.read(&format!("{MANIFESTS}/{name}.json")).await?;
        let damaged = || Lost(format!("the manifest of the backup {name} is damaged"));
        let value: serde_json::Value = serde_json::from_slice(&bytes).with_context(damaged)?;
        ensure!(value["format"].as_u64() <= Some(FORMAT.into()), "the backup {name} is of a newer version of plimsoll");
        let manifest: Manifest = serde_json::from_value(value).with_context(damaged)?;
        ensure!(name == name_of(&manifest.point, &bytes), damaged());
        Ok(manifest)
    }

    async fn read(&self, path: &str) -> Result<Bytes> {
        Ok(self.0.get(path).await?.ok_or_else(|| Lost(format!("{path} is missing")))?)
    }

    /// Returns the name of the backup.
    pub(super) async fn put_manifest(&self, manifest: &Manifest) -> Result<String> {
        let bytes = serde_json::to_vec(manifest)?;
        let name = name_of(&manifest.point, &bytes);
        self.0.put(&format!("{MANIFESTS}/{name}.json"), bytes.into()).await?;
        self.manifest(&name).await?;
        Ok(name)
    }

    pub(super) async fn delete_manifest(&self, name: &str) -> Result<()> {
        self.0.delete(&format!("{MANIFESTS}/{name}.json")).await
    }

    /// The objects that are stored. Other files are left alone.
    pub(super) async fn objects(&self) -> Result<BTreeMap<Digest, Listed>> {
        let files = self.0.list(OBJECTS).await?.into_iter();
        Ok(files.filter_map(|file| Some((format!("blake3:{}", file.name).parse().ok()?, file))).collect())
    }

    /// Removes the files that a killed backup was writing.
    pub(super) async fn delete_partial_files(&self) -> Result<()> {
        for folder in [MANIFESTS, OBJECTS] {
            for file in self.0.list(folder).await?.iter().filter(|file| is_partial(&file.name)) {
                self.0.delete(&format!("{folder}/{}", file.name)).await?;
            }
        }
        Ok(())
    }

    /// Reads an object, and checks its hash.
    pub(super) async fn object(&self, digest: &Digest) -> Result<Bytes> {
        let bytes = self.read(&path_of(digest)).await?;
        ensure!(Digest::of(&bytes) == *digest, Lost(format!("{} is damaged", path_of(digest))));
        Ok(bytes)
    }

    /// Writes an object, and reads it back.
    pub(super) async fn put_object(&self, digest: &Digest, bytes: Bytes) -> Result<()> {
        self.0.put(&path_of(digest), bytes).await?;
        self.object(digest).await.map(drop)
    }

    pub(super) async fn delete_object(&self, digest: &Digest) -> Result<()> {
        self.0.delete(&path_of(digest)).await
    }

    /// The files in one of a tenant's lists.
    pub(super) async fn files(&self, list: &str) -> Result<Vec<SavedFile>> {
        serde_json::from_slice(&self.object(&digest(list)?).await?).context("a list of files is damaged")
    }

    /// All objects of a backup.
    pub(super) async fn objects_of(&self, manifest: &Manifest) -> Result<BTreeSet<Digest>> {
        let of_tenants = manifest.tenants.iter().flat_map(|tenant| tenant.events.iter().chain(&tenant.files));
        let mut objects = manifest
            .facts
            .iter()
            .chain(&manifest.tokens)
            .chain(of_tenants)
            .map(|name| digest(name))
            .collect::<Result<BTreeSet<_>>>()?;
        for list in manifest.tenants.iter().flat_map(|tenant| &tenant.files) {
            for piece in self.files(list).await?.iter().flat_map(|file| &file.pieces) {
                objects.insert(digest(piece)?);
            }
        }
        Ok(objects)
    }
}

/// Whether the backup has all files of its packages.
pub(super) fn is_complete(manifest: &Manifest) -> bool {
    manifest.tenants.iter().all(|tenant| tenant.missing_files.is_empty())
}

/// The facts in an object, or in a page of a node.
pub(super) fn facts_of(object: &[u8]) -> Result<Vec<StoredFact>> {
    decode_records(object)?.into_iter().map(|record| decode_fact(record).context("cannot read a transition")).collect()
}

/// The events in an object, or in a page of a node.
pub(super) fn events_of(object: &[u8]) -> Result<Vec<RecordedEvent>> {
    let mut events = Vec::new();
    for record in decode_records(object)? {
        if let Entry::Events(recorded) = decode_entry(record).context("cannot read an event")? {
            events.extend(recorded.into_iter().map(|(_, event)| event));
        }
    }
    Ok(events)
}

pub(super) fn digest(name: &str) -> Result<Digest> {
    name.parse().map_err(|_| anyhow!("{name:?} is not the name of an object"))
}

/// `20261225T220500.123Z-<hash>`: it sorts by time, and finds damage in the manifest.
fn name_of(point: &BackupPoint, manifest: &[u8]) -> String {
    let time: String = point.time.chars().take(23).filter(|character| !matches!(character, '-' | ':' | '/')).collect();
    format!("{time}Z-{:.NAME_DIGITS$}", blake3::hash(manifest).to_hex())
}

fn path_of(digest: &Digest) -> String {
    format!("{OBJECTS}/{}", digest.to_string().trim_start_matches("blake3:"))
}
