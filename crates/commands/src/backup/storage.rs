//! Where backups are, and the few operations that they need there. A name is `<folder>/<file>`.

use std::path::PathBuf;
use std::str::FromStr;
use std::{fmt, io};

use anyhow::{Context as _, Result};
use bytes::Bytes;

use super::archive::Archive;
use super::bucket::Bucket;
use super::folder::Folder;
use super::listed::Listed;
use crate::failure::Failure;

/// A place for backups, as the user has named it.
#[derive(Debug, Clone)]
pub(super) enum Location {
    Folder(PathBuf),
    Archive(PathBuf),
    /// The name of the bucket, and the folder in it.
    Bucket(String),
}

impl FromStr for Location {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let lowercase = text.to_ascii_lowercase();
        let path = PathBuf::from(text);
        // Looked up once: another backup may create the folder at any moment.
        let is_folder = path.metadata().ok().map(|found| found.is_dir());
        match text.split_once("://") {
            Some((scheme, bucket)) if scheme.eq_ignore_ascii_case("s3") && !bucket.is_empty() => {
                Ok(Self::Bucket(bucket.to_owned()))
            }
            Some(_) => Err("a bucket is written s3://BUCKET/FOLDER, with its server in AWS_ENDPOINT_URL"),
            None if is_folder == Some(true) => Ok(Self::Folder(path)),
            None if [".gz", ".tgz", ".zst", ".xz", ".zip"].iter().any(|ending| lowercase.ends_with(ending)) => {
                Err("a backup in one file is not compressed, and its name ends in .tar")
            }
            None if lowercase.ends_with(".tar") => Ok(Self::Archive(path)),
            None if text.is_empty() || text == "-" || is_folder == Some(false) => {
                Err("must be a folder, or a file whose name ends in .tar")
            }
            None => Ok(Self::Folder(path)),
        }
    }
}

impl Location {
    pub(super) fn in_use(&self) -> Failure {
        Failure::Passing { detail: format!("another backup to {self} is running") }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(path) | Self::Archive(path) => path.display().fmt(formatter),
            Self::Bucket(name) => write!(formatter, "s3://{name}"),
        }
    }
}

pub(super) enum Storage {
    Folder(Folder),
    Archive(Archive),
    Bucket(Bucket),
}

impl Storage {
    /// A folder or an archive is locked for as long as the result lives. An archive begins empty, and replaces an existing one at
    /// [`Storage::close`].
    pub(super) fn create(location: &Location) -> Result<Self, Failure> {
        let created = match location {
            Location::Folder(path) => Folder::create(path).map(Self::Folder),
            Location::Archive(path) => Archive::create(path).map(Self::Archive),
            Location::Bucket(name) => return Bucket::open(name).map(Self::Bucket),
        };
        created.map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => location.in_use(),
            _ => Failure::Config { detail: format!("cannot write to {location}: {error}") },
        })
    }

    pub(super) fn open(location: &Location) -> Result<Self, Failure> {
        let opened = match location {
            Location::Folder(path) => Folder::open(path).map(Self::Folder),
            Location::Archive(path) => Archive::open(path).map(Self::Archive),
            Location::Bucket(name) => return Bucket::open(name).map(Self::Bucket),
        };
        opened.map_err(|error| Failure::Config { detail: format!("cannot read {location}: {error}") })
    }

    pub(super) async fn list(&self, folder: &str) -> Result<Vec<Listed>> {
        let listed = match self {
            Self::Folder(storage) => storage.list(folder).map_err(Into::into),
            Self::Archive(storage) => Ok(storage.list(folder)),
            Self::Bucket(storage) => storage.list(folder).await,
        };
        listed.with_context(|| format!("cannot list {folder}"))
    }

    /// `None` if the storage answers that there is no such file.
    pub(super) async fn get(&self, name: &str) -> Result<Option<Bytes>> {
        let unless_missing = |read: io::Result<Vec<u8>>| match read {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => Ok(Some(Bytes::from(read?))),
        };
        let read = match self {
            Self::Folder(storage) => unless_missing(storage.get(name)),
            Self::Archive(storage) => unless_missing(storage.get(name)),
            Self::Bucket(storage) => storage.get(name).await,
        };
        read.with_context(|| format!("cannot read {name}"))
    }

    /// Writes a file whole or not at all.
    pub(super) async fn put(&self, name: &str, bytes: Bytes) -> Result<()> {
        let written = match self {
            Self::Folder(storage) => storage.put(name, &bytes).map_err(Into::into),
            Self::Archive(storage) => storage.put(name, &bytes).map_err(Into::into),
            Self::Bucket(storage) => storage.put(name, bytes).await,
        };
        written.with_context(|| format!("cannot write {name}"))
    }

    /// An archive keeps what it has.
    pub(super) async fn delete(&self, name: &str) -> Result<()> {
        let deleted = match self {
            Self::Folder(storage) => storage.delete(name).map_err(Into::into),
            Self::Archive(_) => Ok(()),
            Self::Bucket(storage) => storage.delete(name).await,
        };
        deleted.with_context(|| format!("cannot delete {name}"))
    }

    pub(super) fn close(self, is_complete: bool) -> Result<()> {
        if let Self::Archive(archive) = self {
            archive.close(is_complete).context("cannot complete the file")
        } else {
            Ok(())
        }
    }
}
