//! `/packages/{id}/files` and `/files/{id}`.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http::{HeaderMap, HeaderValue, StatusCode, header};
use multer::Field;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::text::without_mark;
use plimsoll_ledger_cluster::blobs::{BlobError, Receiving};
use plimsoll_ledger_domain::packages::{
    self, Blob, Command, File, FileId, MediaType as FileType, NewFile, PackageId, RelativePath,
};
use plimsoll_ledger_domain::{CommandId, IdempotencyKey, Key, Rows as _, Sequence};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::{MediaType, NoQuery, Query, announced_bytes, check_media_type, from_json};
use plimsoll_server::http::page::{self, List, Paging};
use plimsoll_server::http::response::json;
use plimsoll_server::parameters;
use plimsoll_wire::problem::Kind;
use tokio::time::Instant;

use super::form::{self, Form, in_time};
use super::incoming_bytes::{check_quota, commit_blob, store};
use super::package::{IdOrDigest, PackagePath, event_of, known_package, read_package};
use crate::ledger::documented_problems::OfLedgerRead;
use crate::ledger::errors::{not_found, refusal_error, submit_error};
use crate::ledger::requests::{Reading, Writing};
use crate::packages::errors::blob_error;
use crate::packages::file_quota::Reservation;
use crate::packages::routes::package::OfPackageWrite;
use crate::packages::state::Packages;

const FILES_LIST: List = List::with_letter(b'f');

/// More than a form has beside the bytes of its file.
const FORM_BYTES_MAX: u64 = 32 << 10;

/// How many bytes of a file come at most before the quota is looked at again, where the body has not announced them.
const UNCHECKED_BYTES_MAX: u64 = 1 << 20;

/// The most bytes of a batch: some 15,000 files with usual paths.
pub(super) const BATCH_BYTES_MAX: usize = 4 << 20;

/// For how long a request reads stored files again, before their length has to do: proxies give an answer up after 60 seconds.
const CHECKING_TIME_MAX: Duration = Duration::from_secs(20);

/// How many files of a batch are decided at a time.
const DECIDED_AT_ONCE: usize = 256;

/// A file as clients see it.
pub(super) fn shown(file: &File) -> v1::PackageFile {
    v1::PackageFile {
        id: file.id().to_string(),
        package_id: file.package.to_string(),
        relative_path: file.path.to_string(),
        media_type: file.media_type.to_string(),
        size: file.blob.size,
        content_address: file.blob.digest.to_string(),
        digest_sha256: file.blob.sha256.to_string(),
        executable: file.is_executable,
        created_at: file.ingested_at.to_text(),
    }
}

parameters! {
    pub(super) struct FilePath in Path {
        /// The id of the file.
        #[param(value_type = String, example = "7c1e9a530d2f6f6f-18")]
        id: FileId = |text| text.parse::<FileId>().map_err(|_| not_found("file")),
    }
}

/// List the files of a package
///
/// Sorted by the bytes of their paths.
#[utoipa::path(
    get,
    path = "/packages/{id}/files",
    params(IdOrDigest, Paging, Reading),
    responses((status = 200, description = "A page of the list.", body = v1::PackageFilePage), OfLedgerRead),
)]
pub(super) async fn list_files(
    reading: Reading,
    path: IdOrDigest,
    Query(paging): Query<Paging>,
) -> Result<Response, ApiError> {
    let package = read_package(&reading, &path)?;
    let after = paging.after(FILES_LIST, |path| RelativePath::parse(path).ok())?;
    let limit = paging.limit();
    let page = reading.ledger.ledger().package_files(&reading.tenant, package.id, after.as_ref(), limit)?;
    Ok(reading.answer(&v1::PackageFilePage {
        items: page.files.iter().map(shown).collect(),
        next: page.next.map(|path| page::encode(FILES_LIST, path.as_str())),
    }))
}

/// The file that a path names, as it is here.
pub(super) fn read_file(reading: &Reading, id: FileId) -> Result<File, ApiError> {
    reading.ledger.ledger().file(&reading.tenant, id)?.ok_or_else(|| reading.not_found("file"))
}

/// Read the metadata of a file
#[utoipa::path(
    get,
    path = "/files/{id}",
    params(FilePath, Reading),
    responses((status = 200, description = "The file.", body = v1::PackageFile), OfLedgerRead),
)]
pub(super) async fn get_file(reading: Reading, FilePath { id }: FilePath, _: NoQuery) -> Result<Response, ApiError> {
    Ok(reading.answer(&shown(&read_file(&reading, id)?)))
}

/// A file as a form.
#[derive(utoipa::ToSchema)]
#[expect(dead_code, reason = "it describes a form, which is read as it comes")]
pub(crate) struct FileForm {
    /// Its path in the package, as in `NewPackageFile`. The default is the name of the file.
    relative_path: Option<String>,
    /// The media type. The default is that of the part `file`.
    media_type: Option<String>,
    /// The expected digest of the bytes, as in `NewPackageFile`.
    content_address: Option<String>,
    /// Whether the file is executable after a pull: `true` or `false`, as in `NewPackageFile`.
    executable: Option<bool>,
    /// The data. It has to be the last part.
    #[schema(value_type = String, format = Binary)]
    file: Vec<u8>,
}

/// Add a file to a package
///
/// Send a form with the data, which is written to the disk as it arrives. If a file of the tenant already has the same bytes, send JSON
/// without the data instead.
#[utoipa::path(
    post,
    path = "/packages/{id}/files",
    params(PackagePath, Writing),
    request_body(content((v1::NewPackageFile = "application/json"), (FileForm = "multipart/form-data"))),
    responses((status = 201, description = "The file was added.", body = v1::PackageFile), OfPackageWrite),
)]
pub(super) async fn post_file(
    State(packages): State<Arc<Packages>>,
    mut writing: Writing,
    PackagePath { id }: PackagePath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let (file, kept_since, reserved) = match boundary(request.headers()) {
        Some(boundary) => {
            // Check the package before the client sends a large body.
            known_package(&writing, id).await?;
            let (file, kept_since, reserved) = uploaded(&packages, (&writing, id), request, &boundary).await?;
            (file, kept_since, Some(reserved))
        }
        None => {
            let post: v1::NewPackageFile = writing.receive_json(request).await?;
            let until = Instant::now() + CHECKING_TIME_MAX;
            let file = match known_bytes(&packages, &writing, post.clone(), until).await {
                // Another node may have heard of them.
                Err(error) if error.problem.known_kind() == Some(Kind::BytesNotHere) => {
                    writing.ledger.catch_up_with_latest().await.map_err(submit_error)?;
                    known_bytes(&packages, &writing, post, until).await?
                }
                known => known?,
            };
            (file, Sequence::default(), None)
        }
    };
    let add = |kept_since| Command::AddFile { package: id, file: file.clone(), kept_since };
    let by = commit_blob(&packages, &writing, (writing.id.clone(), &file.blob, kept_since), add).await?;
    reserved.into_iter().for_each(Reservation::end);
    let packages::Event::FileIngested(file) = event_of(&writing, by)? else { return Err(not_found("file")) };
    Ok((StatusCode::CREATED, json(&shown(&file))).into_response())
}

/// Refuses a file of a package before its bytes are read, if the ledger would refuse it anyway. A request that is repeated gets its first answer.
pub(super) async fn check_path(
    writing: &Writing,
    command: &CommandId,
    (package, path): (PackageId, &RelativePath),
) -> Result<(), ApiError> {
    let state = writing.ledger.ledger().tenant(&writing.tenant);
    let Some(refusal) = packages::refusal_of_file(&state, package, path)? else { return Ok(()) };
    if matches!(command, CommandId::Given(_)) {
        // Another node may have given it.
        writing.ledger.catch_up_with_latest().await.map_err(submit_error)?;
        if state.row(&Key::Answer(command.clone()))?.is_some() {
            return Ok(());
        }
    }
    Err(refusal_error(refusal))
}

/// What separates the parts of a form, if the body is one.
fn boundary(headers: &HeaderMap) -> Option<String> {
    headers.get(header::CONTENT_TYPE)?.to_str().ok().and_then(|text| multer::parse_boundary(text).ok())
}

/// A file whose bytes the tenant has stored before.
async fn known_bytes(
    packages: &Packages,
    writing: &Writing,
    post: v1::NewPackageFile,
    until: Instant,
) -> Result<NewFile, ApiError> {
    let (path, media_type) = (relative_path(post.relative_path)?, media_type(&post.media_type)?);
    let digest: Digest = post.content_address.parse().map_err(|rule| invalid("content_address", rule))?;
    match writing.ledger.ledger().blob(&writing.tenant, &digest)? {
        // Bytes that are lost, or damaged on all nodes, have to be sent again.
        Some(blob) if packages.blob_store()?.has_intact(&writing.tenant, &blob, until).await => {
            Ok(NewFile { path, media_type, is_executable: post.executable, blob })
        }
        _ => Err(ApiError::new(Kind::BytesNotHere, "no file has bytes with this content_address: send them")),
    }
}

pub(super) fn relative_path(text: String) -> Result<RelativePath, ApiError> {
    RelativePath::parse(text).map_err(|rule| invalid("relative_path", rule))
}

pub(super) fn media_type(text: &str) -> Result<FileType, ApiError> {
    FileType::parse(text).map_err(|rule| invalid("media_type", rule))
}

/// Reads a form, and keeps the bytes in it.
async fn uploaded(
    packages: &Packages,
    (writing, package): (&Writing, PackageId),
    request: Request,
    boundary: &str,
) -> Result<(NewFile, Sequence, Reservation), ApiError> {
    let blobs = packages.blob_store()?;
    let _permit = packages.upload_limit.acquire_for(&writing.tenant)?;
    let announced = announced_bytes(request.headers()).unwrap_or_default();
    blobs.check_room(announced).map_err(blob_error)?;
    let fields = ["relative_path", "media_type", "content_address", "executable"];
    let mut form = Form::new(request.into_body(), boundary, fields, "file");
    let (mut path, mut kind, mut digest, mut is_executable) = (None, None, None, false);
    loop {
        let Some(field) = form.next_part().await? else { return Err(invalid("file", "is missing")) };
        match field.name() {
            Some("relative_path") => path = Some(form::text(field).await?),
            Some("media_type") => kind = Some(form::text(field).await?),
            Some("content_address") => {
                let text = form::text(field).await?;
                digest = Some(text.parse::<Digest>().map_err(|rule| invalid("content_address", rule))?);
            }
            Some("executable") => {
                let text = form::text(field).await?;
                is_executable = text.parse().map_err(|_| invalid("executable", "must be true or false"))?;
            }
            _ => {
                let path = if path.is_some() { path } else { form::file_name(&field)? };
                let path = relative_path(path.ok_or_else(|| invalid("relative_path", "is missing"))?)?;
                let kind = kind.or_else(|| field.content_type().map(ToString::to_string));
                let media_type = media_type(kind.as_deref().unwrap_or("application/octet-stream"))?;
                check_path(writing, &writing.id, (package, &path)).await?;
                let reserved = packages.file_quota.begin(&writing.tenant, digest);
                let receiving = blobs.receive(&writing.tenant);
                let (blob, reserved) =
                    receive_file(packages, (receiving, digest), (reserved, announced), field).await?;
                let kept_since = blobs.replicate(&writing.tenant, &blob).await.map_err(blob_error)?;
                if form.next_part().await?.is_some() {
                    return Err(invalid("file", "must be the last part of the form"));
                }
                return Ok((NewFile { path, media_type, is_executable, blob }, kept_since, reserved));
            }
        }
    }
}

/// Takes the bytes of a file. The quota is held against the length that the body announces; what comes beyond is counted as it comes.
async fn receive_file(
    packages: &Packages,
    (mut receiving, digest): (Receiving, Option<Digest>),
    (reserved, announced): (Reservation, u64),
    mut field: Field<'_>,
) -> Result<(Blob, Reservation), ApiError> {
    let mut ahead = announced.saturating_sub(FORM_BYTES_MAX);
    reserved.add(ahead);
    check_quota(packages, &reserved)?;
    let mut unchecked = 0;
    while let Some(piece) = in_time(field.chunk()).await? {
        let bytes = piece.len() as u64;
        let beyond = bytes.saturating_sub(ahead);
        ahead = ahead.saturating_sub(bytes);
        reserved.add(beyond);
        unchecked += beyond;
        if unchecked >= UNCHECKED_BYTES_MAX {
            check_quota(packages, &reserved)?;
            unchecked = 0;
        }
        receiving.write(piece).await.map_err(BlobError::from).map_err(blob_error)?;
    }
    check_quota(packages, &reserved)?;
    let taken = store(reserved, receiving, digest.as_ref()).await;
    taken.map_err(|error| match error.kind() {
        std::io::ErrorKind::InvalidData => invalid("content_address", "is not that of the received bytes"),
        _ => blob_error(error.into()),
    })
}

/// Add many files whose bytes are already stored
///
/// The body is NDJSON with one `NewPackageFile` a line, and the response is NDJSON with one `PackageFileLine` a line, in the same order.
/// Upload the files whose line has the problem `bytes-not-here`. An invalid line does not affect the others; empty lines are skipped.
#[utoipa::path(
    post,
    path = "/packages/{id}/files/batch",
    params(
        PackagePath,
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 128,
            description = "Identifies each line, by its number, for 7 days: a repeated request, at any node, gets the first responses and \
                changes nothing."),
    ),
    request_body(content = String, content_type = "application/x-ndjson", description = "Lines with one `NewPackageFile` each, as JSON. \
        At most 4 MiB."),
    responses(
        (status = 200, description = "Lines with one `PackageFileLine` each, as JSON.", body = String, content_type = "application/x-ndjson"),
        OfPackageWrite,
    ),
)]
pub(super) async fn post_files(
    State(packages): State<Arc<Packages>>,
    mut writing: Writing,
    PackagePath { id }: PackagePath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    check_media_type(request.headers(), MediaType::Ndjson)?;
    let _permit = packages.app.requests.limits.batches.acquire_for(&writing.tenant)?;
    let lines = writing.receive(BATCH_BYTES_MAX, request).await?;
    // What another node has answered counts, too.
    writing.ledger.catch_up_with_latest().await.map_err(submit_error)?;
    known_package(&writing, id).await?;
    let given: Vec<(usize, Bytes)> = numbered_lines(&lines).collect();
    // Each is begun only when it is its turn: one that is under way takes some kilobytes.
    let until = Instant::now() + CHECKING_TIME_MAX;
    let adding = stream::iter(given).map(|(number, line)| add_line(&packages, &writing, (id, number), (line, until)));
    let answers: Vec<Vec<u8>> = adding.buffered(DECIDED_AT_ONCE).collect().await;
    Ok(batch_response(&answers))
}

/// The lines of a batch that are not empty, each with its number.
pub(super) fn numbered_lines(body: &Bytes) -> impl Iterator<Item = (usize, Bytes)> {
    let numbered = without_mark(body).split(|byte| *byte == b'\n').enumerate();
    numbered.filter(|(_, line)| !line.trim_ascii().is_empty()).map(|(number, line)| (number, body.slice_ref(line)))
}

pub(super) fn batch_response(answers: &[Vec<u8>]) -> Response {
    let content_type = [(header::CONTENT_TYPE, HeaderValue::from_static(MediaType::Ndjson.text()))];
    (content_type, Bytes::from(answers.concat())).into_response()
}

/// Adds the file of a line. Returns the line of the answer.
async fn add_line(
    packages: &Packages,
    writing: &Writing,
    (package, number): (PackageId, usize),
    (line, until): (Bytes, Instant),
) -> Vec<u8> {
    let add = async {
        let file = known_bytes(packages, writing, from_json(&line)?, until).await?;
        let command = Command::AddFile { package, file, kept_since: Sequence::default() };
        let by = writing.submit_as(line_name(writing, number), command).await.map_err(submit_error)?;
        match event_of(writing, by)? {
            packages::Event::FileIngested(file) => Ok(*file),
            _ => Err(not_found("file")),
        }
    };
    answer_line(add.await)
}

pub(super) fn answer_line(added: Result<File, ApiError>) -> Vec<u8> {
    let line = match added {
        Ok(file) => v1::PackageFileLine { status: 201, file: Some(shown(&file)), problem: None },
        Err(error) => v1::PackageFileLine { status: error.problem.status, file: None, problem: Some(*error.problem) },
    };
    let mut text = serde_json::to_vec(&line).expect("texts and numbers are JSON");
    text.push(b'\n');
    text
}

/// What a line is called: by the name of its batch and its number.
pub(super) fn line_name(writing: &Writing, number: usize) -> CommandId {
    match &writing.id {
        CommandId::Given(key) => {
            let name = Digest::of(format!("{number} of {key}").as_bytes()).to_string();
            CommandId::Given(IdempotencyKey::parse(format!("line-{name}")).expect("a digest is short, and of ASCII"))
        }
        CommandId::Drawn(_) => writing.ledger.draw_command_id(),
    }
}
