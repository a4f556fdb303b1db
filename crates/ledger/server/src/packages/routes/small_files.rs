//! `/packages/{id}/files/small`: many small files with their bytes. They share the round trips of their copies and of the ledger.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use bytes::Bytes;
use data_encoding::BASE64;
use futures_util::{StreamExt as _, stream};
use plimsoll_domain::digest::Digest;
use plimsoll_ledger_domain::packages::{
    self, Blob, Command, File, MediaType as FileType, NewFile, PackageId, RelativePath,
};
use plimsoll_ledger_domain::{CommandId, Refusal};
use plimsoll_ledger_wire::http::v1;
use plimsoll_ledger_wire::http::v1::{SMALL_FILE_BYTES_MAX, SMALL_FILES_MAX};
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::{MediaType, NoQuery, check_media_type, from_json};
use plimsoll_wire::problem::Kind;

use super::files::{
    BATCH_BYTES_MAX, answer_line, batch_response, check_path, line_name, media_type, numbered_lines, relative_path,
};
use super::incoming_bytes::{check_quota, commit_blob};
use super::package::{OfPackageWrite, PackagePath, event_of, known_package};
use crate::ledger::errors::{not_found, refusal_error};
use crate::ledger::requests::Writing;
use crate::packages::errors::blob_error;
use crate::packages::file_quota::Reservation;
use crate::packages::state::Packages;

/// Add many small files with their bytes
///
/// The body is NDJSON with one `SmallPackageFile` a line, and the response is NDJSON with one `PackageFileLine` a line, in the same order.
/// An invalid line does not affect the others; empty lines are skipped. The request is refused if its new bytes together exceed the quota.
#[utoipa::path(
    post,
    path = "/packages/{id}/files/small",
    params(
        PackagePath,
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 128,
            description = "Identifies each line, by its number, for 7 days: a repeated request, at any node, gets the first responses and \
                changes nothing."),
    ),
    request_body(content = String, content_type = "application/x-ndjson", description = "Lines with one `SmallPackageFile` each: \
        `{\"file\": …, \"content\": …}`, with a `NewPackageFile`, and up to 64 KiB of data in Base64. At most 256 files and 4 MiB."),
    responses(
        (status = 200, description = "Lines with one `PackageFileLine` each, as JSON.", body = String, content_type = "application/x-ndjson"),
        OfPackageWrite,
    ),
)]
pub(super) async fn post_small_files(
    State(packages): State<Arc<Packages>>,
    mut writing: Writing,
    PackagePath { id }: PackagePath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    check_media_type(request.headers(), MediaType::Ndjson)?;
    let body = writing.receive(BATCH_BYTES_MAX, request).await?;
    let _permit = packages.small_files_limit.acquire_for(&writing.tenant)?;
    if numbered_lines(&body).nth(SMALL_FILES_MAX).is_some() {
        return Err(ApiError::new(Kind::TooLarge, format!("the request may have at most {SMALL_FILES_MAX} files")));
    }
    let lines = parse_lines(&writing, &body);
    drop(body);
    known_package(&writing, id).await?;
    let bytes = lines.iter().flatten().map(|file| file.new_bytes).sum();
    packages.blob_store()?.check_room(bytes).map_err(blob_error)?;
    let reserved = packages.file_quota.begin(&writing.tenant, None);
    reserved.add(bytes);
    check_quota(&packages, &reserved)?;
    let batch = Batch { packages: &packages, writing: &writing, package: id, reserved };
    let answers: Vec<Vec<u8>> =
        stream::iter(lines).map(|line| batch.answer(line)).buffered(SMALL_FILES_MAX).collect().await;
    Ok(batch_response(&answers))
}

/// Files are added in any order. So this decides that the first line with a path counts, and that equal bytes count once.
fn parse_lines(writing: &Writing, body: &Bytes) -> Vec<Result<SmallFile, ApiError>> {
    let mut paths = BTreeSet::new();
    let mut digests = BTreeSet::new();
    let parse = |(number, line): (usize, Bytes)| {
        let mut file = SmallFile::parse(line_name(writing, number), &line)?;
        if !paths.insert(file.path.clone()) {
            return Err(refusal_error(Refusal::DuplicatePath));
        }
        if !digests.insert(file.digest) || writing.ledger.ledger().blob(&writing.tenant, &file.digest)?.is_some() {
            file.new_bytes = 0;
        }
        Ok(file)
    };
    numbered_lines(body).map(parse).collect()
}

struct SmallFile {
    command: CommandId,
    path: RelativePath,
    media_type: FileType,
    is_executable: bool,
    content: Bytes,
    digest: Digest,
    /// What it adds to the bytes of its tenant.
    new_bytes: u64,
}

impl SmallFile {
    fn parse(command: CommandId, line: &[u8]) -> Result<Self, ApiError> {
        let v1::SmallPackageFile { file, mut content, .. } = from_json(line)?;
        // The program `base64` wraps its output.
        content.retain(|character| !character.is_ascii_whitespace());
        let content = BASE64
            .decode(content.as_bytes())
            .map_err(|_| invalid("content", "must be Base64 with `+`, `/` and padding"))?;
        if content.len() as u64 > SMALL_FILE_BYTES_MAX {
            let rule = format!("must have at most {SMALL_FILE_BYTES_MAX} bytes: send a larger file by itself");
            return Err(invalid("content", rule));
        }
        let digest: Digest = file.content_address.parse().map_err(|rule| invalid("content_address", rule))?;
        if digest != Digest::of(&content) {
            return Err(invalid("content_address", "is not that of the received bytes"));
        }
        Ok(Self {
            command,
            path: relative_path(file.relative_path)?,
            media_type: media_type(&file.media_type)?,
            is_executable: file.executable,
            new_bytes: content.len() as u64,
            content: content.into(),
            digest,
        })
    }
}

struct Batch<'a> {
    packages: &'a Packages,
    writing: &'a Writing,
    package: PackageId,
    /// The bytes of the files that have no outcome yet.
    reserved: Reservation,
}

/// One file's share of the reservation of its batch. It is split off only at the end, because each reservation slows the others down.
struct Share<'a> {
    batch: &'a Reservation,
    size: u64,
    digest: Digest,
    /// Whether the bytes may be on the disk, although no file names them. They count until they are removed.
    is_stray: bool,
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        let reserved = self.batch.split(self.size);
        if self.is_stray {
            reserved.set_digest(self.digest);
            reserved.mark_stored();
        }
    }
}

impl Batch<'_> {
    async fn answer(&self, line: Result<SmallFile, ApiError>) -> Vec<u8> {
        match line {
            Ok(file) => answer_line(self.add(file).await),
            Err(error) => answer_line(Err(error)),
        }
    }

    async fn add(&self, file: SmallFile) -> Result<File, ApiError> {
        check_path(self.writing, &file.command, (self.package, &file.path)).await?;
        let mut share = Share { batch: &self.reserved, size: file.new_bytes, digest: file.digest, is_stray: true };
        let stored = self.packages.blob_store()?.store_small(&self.writing.tenant, file.content.clone()).await;
        let added = self.commit(file, stored.map_err(blob_error)?).await;
        share.is_stray = added.is_err();
        drop(share);
        added
    }

    async fn commit(&self, file: SmallFile, blob: Blob) -> Result<File, ApiError> {
        let SmallFile { command, path, media_type, is_executable, .. } = file;
        let kept_since =
            self.packages.blob_store()?.replicate(&self.writing.tenant, &blob).await.map_err(blob_error)?;
        let file = NewFile { path, media_type, is_executable, blob };
        let add = |kept_since| Command::AddFile { package: self.package, file: file.clone(), kept_since };
        let by = commit_blob(self.packages, self.writing, (command, &blob, kept_since), add).await?;
        match event_of(self.writing, by)? {
            packages::Event::FileIngested(file) => Ok(*file),
            _ => Err(not_found("file")),
        }
    }
}
