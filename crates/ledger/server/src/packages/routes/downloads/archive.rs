//! A package as one archive, made while it is sent.

use std::io;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, TryFutureExt as _, stream};
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_cluster::blobs::BlobStore;
use plimsoll_ledger_domain::packages::{File, LINK_TARGET_BYTES_MAX, SYMBOLIC_LINK, link_target};
use plimsoll_ledger_storage::LedgerError;
use tar::{Builder, EntryType, Header};

use crate::packages::read_to_end;

/// The block size of tar.
const BLOCK_BYTES: u64 = 512;

/// Two empty blocks are the end.
const END: [u8; 1_024] = [0; 1_024];

/// Everybody may read the files, and their owner may write them.
const MODE: u32 = 0o644;

/// Everybody may run programs, too.
const EXECUTABLE_MODE: u32 = 0o755;

/// As systems show links.
const LINK_MODE: u32 = 0o777;

/// The archive, piece by piece. Where bytes cannot be read it breaks off, and the client sees a broken connection.
pub(super) fn stream(
    blobs: BlobStore,
    tenant: TenantId,
    files: impl Iterator<Item = Result<File, LedgerError>> + Send,
) -> impl Stream<Item = io::Result<Bytes>> + Send {
    let entries = stream::iter(files).then(move |file| {
        let (blobs, tenant) = (blobs.clone(), tenant.clone());
        async move {
            let entry = async {
                let file = file.map_err(io::Error::other)?;
                let read = || blobs.read(&tenant, &file.blob, 0, file.blob.size);
                if may_be_link(&file) {
                    let target = read().and_then(read_to_end).await.map_err(io::Error::other)?;
                    if let Some(target) = link_target(&file.path, &target) {
                        return Ok((link(&file, target)?, None));
                    }
                }
                let bytes = read().await.map_err(io::Error::other)?;
                Ok::<_, io::Error>((head(&file)?, Some((bytes, padding(file.blob.size)))))
            };
            let around = |bytes: Vec<u8>| stream::once(async { Ok(Bytes::from(bytes)) });
            match entry.await {
                Ok((head, Some((reader, padding)))) => {
                    around(head).chain(super::read(reader)).chain(around(padding)).boxed()
                }
                Ok((link, None)) => around(link).boxed(),
                Err(error) => stream::once(async { Err(error) }).boxed(),
            }
        }
    });
    entries.flatten().chain(stream::once(async { Ok(Bytes::from_static(&END)) }))
}

/// Whether a file is a link, if its bytes are a target.
fn may_be_link(file: &File) -> bool {
    file.media_type.as_str() == SYMBOLIC_LINK && file.blob.size <= LINK_TARGET_BYTES_MAX as u64
}

fn header(file: &File, kind: EntryType, mode: u32, size: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size);
    header.set_mtime(file.ingested_at.get() / 1_000_000_000);
    header
}

fn link(file: &File, target: &str) -> io::Result<Vec<u8>> {
    let mut header = header(file, EntryType::Symlink, LINK_MODE, 0);
    let mut builder = Builder::new(Vec::new());
    builder.append_link(&mut header, file.path.as_str(), target)?;
    Ok(builder.get_ref().clone())
}

/// The tar header of a file. A long path takes more than one block.
fn head(file: &File) -> io::Result<Vec<u8>> {
    let mode = if file.is_executable { EXECUTABLE_MODE } else { MODE };
    let mut header = header(file, EntryType::Regular, mode, file.blob.size);
    let mut builder = Builder::new(Vec::new());
    builder.append_data(&mut header, file.path.as_str(), io::empty())?;
    Ok(builder.get_ref().clone())
}

fn padding(size: u64) -> Vec<u8> {
    let rest = size.next_multiple_of(BLOCK_BYTES) - size;
    vec![0; usize::try_from(rest).expect("it is less than a block")]
}
