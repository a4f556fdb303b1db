//! The artifact in which a workflow uploads its results file.

use std::error::Error;

use flate2::bufread::DeflateDecoder;
use plimsoll_ledger_wire::http::v1::BuildResults;
use plimsoll_ledger_wire::results_file::{FILE_BYTES_MAX, read_text};
use rawzip::{CompressionMethod, ZipArchive};
use serde::Deserialize;

pub(super) const NAME: &str = "stovepipe-results";

/// The largest file, uncompressed, with the headers of its archive.
pub(super) const BYTES_MAX: usize = FILE_BYTES_MAX + (64 << 10);

#[derive(Deserialize)]
pub(super) struct ArtifactPage {
    artifacts: Vec<Artifact>,
}

#[derive(Deserialize)]
pub(super) struct Artifact {
    pub(super) id: u64,
    pub(super) size_in_bytes: usize,
    name: String,
    /// RFC 3339 in UTC, which sorts as text.
    created_at: Option<String>,
}

impl ArtifactPage {
    /// A job that was run again leaves a second artifact of the same name.
    pub(super) fn newest_results(self) -> Option<Artifact> {
        let named = self.artifacts.into_iter().filter(|artifact| artifact.name == NAME);
        named.max_by_key(|artifact| (artifact.created_at.clone(), artifact.id))
    }
}

pub(super) fn unpack(download: &[u8]) -> BuildResults {
    match only_file(download) {
        Ok(text) => BuildResults::Text(text),
        Err(error) => BuildResults::Error(format!("the artifact {NAME}: {error}")),
    }
}

fn only_file(download: &[u8]) -> Result<String, Box<dyn Error>> {
    // An artifact that was uploaded with `archive: false` is the file itself.
    if !download.starts_with(b"PK") {
        return Ok(read_text(download)?);
    }
    let archive = ZipArchive::from_slice(download)?;
    let mut files = archive.entries().collect::<Result<Vec<_>, _>>()?;
    files.retain(|entry| !entry.is_dir());
    let [file] = &files[..] else { return Err(format!("it must have one file, and has {}", files.len()).into()) };
    let entry = archive.get_entry(file.wayfinder())?;
    if file.compression_method() == CompressionMethod::STORE {
        return Ok(read_text(entry.verifying_reader(entry.data()))?);
    }
    Ok(read_text(entry.verifying_reader(DeflateDecoder::new(entry.data())))?)
}
