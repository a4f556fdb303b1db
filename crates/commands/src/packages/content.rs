//! The content of a file in a folder: bytes, or a symbolic link.

use std::fs::File;
use std::io::{self, Cursor, Read, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use plimsoll_client::{Digest, SYMBOLIC_LINK};

use super::folder::cannot_read;
use crate::failure::Failure;

/// A regular file or a symbolic link.
#[derive(Debug)]
pub(super) enum Content {
    /// A file.
    File {
        /// Where it is.
        place: PathBuf,
        /// Whether it may be run.
        executable: bool,
    },
    /// A symbolic link.
    Link {
        /// Where it is.
        place: PathBuf,
        /// Where it leads.
        target: String,
    },
}

impl Content {
    pub(super) fn place(&self) -> &Path {
        let (Self::File { place, .. } | Self::Link { place, .. }) = self;
        place
    }

    /// Whether it is a file that may be run.
    pub(super) const fn is_program(&self) -> bool {
        matches!(self, Self::File { executable: true, .. })
    }

    pub(super) fn media_type(&self) -> String {
        match self {
            Self::File { place, .. } => mime_guess::from_path(place).first_or_octet_stream().to_string(),
            Self::Link { .. } => SYMBOLIC_LINK.to_owned(),
        }
    }

    /// The digest of the bytes, and their number.
    pub(super) fn digest(&self) -> Result<(Digest, u64), Failure> {
        match self {
            Self::File { place, .. } => digest(place),
            Self::Link { target, .. } => Ok((Digest::of(target.as_bytes()), target.len() as u64)),
        }
    }

    /// Reads the bytes from one of them on.
    pub(super) fn read_from(&self, first: u64) -> io::Result<Box<dyn Read + Send>> {
        match self {
            Self::File { place, .. } => {
                let mut file = File::open(place)?;
                file.seek(SeekFrom::Start(first))?;
                Ok(Box::new(file))
            }
            Self::Link { target, .. } => {
                let mut bytes = Cursor::new(target.clone().into_bytes());
                bytes.set_position(first);
                Ok(Box::new(bytes))
            }
        }
    }
}

/// The digest of a file, and its length.
pub(super) fn digest(path: &Path) -> Result<(Digest, u64), Failure> {
    let mut hasher = blake3::Hasher::new();
    File::open(path).and_then(|file| hasher.update_reader(file)).map_err(|error| cannot_read(path, &error))?;
    Ok((Digest::new(*hasher.finalize().as_bytes()), hasher.count()))
}
