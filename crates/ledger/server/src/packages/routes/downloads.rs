//! The bytes of files, of manifests, and of whole packages.

mod archive;
mod ranges;

use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use data_encoding::BASE64;
use futures_util::{Stream, stream};
use http::request::Parts;
use http::{HeaderName, HeaderValue, Method, StatusCode, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use plimsoll_domain::digest::Digest;
use plimsoll_ledger_cluster::blobs::reader::BlobReader;
use plimsoll_ledger_domain::packages::{Blob, Finalized, Package, Sha256};
use plimsoll_ledger_wire::http::v1;
use plimsoll_ledger_wire::manifest::{Form, pieces};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{NoQuery, any_text};
use plimsoll_server::{parameters, problems};
use plimsoll_wire::problem::Kind;

use self::ranges::{Part, part_of};
use super::files::{FilePath, read_file};
use super::package::{IdOrDigest, read_package};
use crate::ledger::requests::Reading;
use crate::packages::errors::blob_error;
use crate::packages::state::Packages;

static REPR_DIGEST: HeaderName = HeaderName::from_static("repr-digest");

/// Bytes never change under their name.
const CACHE_CONTROL: &str = "private, max-age=31536000, immutable";

/// About how much of a manifest is sent at once.
const PIECE_BYTES: usize = 64 << 10;

// A download holds one stored piece of its file at a time.
const _: () = assert!(
    plimsoll_ledger_storage::blobs::pieces::PIECE_BYTES <= plimsoll_server::http::response_memory::STREAM_RESERVE_BYTES
);

problems! {
    OfManifest: NotFound, PackageOpen, LedgerNotFormed, NoMajority, ProductUnavailable;
    OfDownload: NotFound, RangeOutside, LedgerNotFormed, NoMajority, ProductUnavailable;
}

/// Download a file
///
/// The data is checked before it is sent. `ETag` is the content address, and `Range` selects a part. Browsers save the file, and do not
/// open it.
#[utoipa::path(
    get,
    path = "/files/{id}/download",
    params(
        FilePath,
        ("Range" = Option<String>, Header, description = "A range of bytes.", example = "bytes=0-1023"),
        ("If-None-Match" = Option<String>, Header, description = "The entity tag that the client already has."),
    ),
    responses(
        (status = 200, description = "The bytes.", body = String, content_type = "application/octet-stream"),
        (status = 206, description = "The requested range.", body = String, content_type = "application/octet-stream"),
        (status = 304, description = "The client already has the current data."),
        OfDownload,
    ),
)]
pub(super) async fn download_file(
    State(packages): State<Arc<Packages>>,
    reading: Reading,
    FilePath { id }: FilePath,
    _: NoQuery,
    head: Parts,
) -> Result<Response, ApiError> {
    let file = read_file(&reading, id)?;
    let name = file.path.as_str().rsplit('/').next().unwrap_or_default();
    sent(&packages, &reading, &head, (&file.blob, name)).await
}

parameters! {
    pub(super) struct BlobPath in Path {
        /// The digest of the file.
        content_address: String = any_text,
    }
}

/// Download a file by its digest
///
/// The digest is `blake3:` or `sha256:` and 64 hex digits. A file of the tenant must have it.
#[utoipa::path(
    get,
    path = "/blobs/{content_address}",
    params(
        BlobPath,
        ("Range" = Option<String>, Header, description = "A range of bytes.", example = "bytes=0-1023"),
        ("If-None-Match" = Option<String>, Header, description = "The entity tag that the client already has."),
    ),
    responses(
        (status = 200, description = "The bytes.", body = String, content_type = "application/octet-stream"),
        (status = 206, description = "The requested range.", body = String, content_type = "application/octet-stream"),
        (status = 304, description = "The client already has the current data."),
        OfDownload,
    ),
)]
pub(super) async fn download_blob(
    State(packages): State<Arc<Packages>>,
    reading: Reading,
    BlobPath { content_address: address }: BlobPath,
    _: NoQuery,
    head: Parts,
) -> Result<Response, ApiError> {
    let ledger = reading.ledger.ledger();
    let blob = match address.strip_prefix("sha256:") {
        Some(digits) => {
            let sha256: Sha256 = digits.parse().map_err(|rule| ApiError::bad_request("content_address", rule))?;
            ledger.blob_by_sha256(&reading.tenant, &sha256)?
        }
        None => {
            let digest: Digest = address.parse().map_err(|rule| ApiError::bad_request("content_address", rule))?;
            ledger.blob(&reading.tenant, &digest)?
        }
    };
    let blob = blob.ok_or_else(|| reading.not_found("blob"))?;
    sent(&packages, &reading, &head, (&blob, &blob.digest.to_string().replace(':', "-"))).await
}

/// The bytes, or the part of them that is asked for.
async fn sent(
    packages: &Packages,
    reading: &Reading,
    head: &Parts,
    (blob, name): (&Blob, &str),
) -> Result<Response, ApiError> {
    let tag = format!("\"{}\"", blob.digest);
    let identity = [
        (header::ETAG, tag.clone()),
        (REPR_DIGEST.clone(), format!("sha-256=:{}:", BASE64.encode(blob.sha256.bytes()))),
        (header::CONTENT_DISPOSITION, format!("attachment; filename*=UTF-8''{}", encoded(name))),
    ];
    let fixed = [
        (header::ACCEPT_RANGES, "bytes"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, CACHE_CONTROL),
    ];
    if ranges::has(&head.headers, &tag) {
        return Ok((StatusCode::NOT_MODIFIED, identity, fixed).into_response());
    }
    // A part is defined for GET alone.
    let part = if head.method == Method::GET { part_of(&head.headers, &tag, blob.size) } else { Part::Whole };
    let (status, from, to) = match part {
        Part::Whole => (StatusCode::OK, 0, blob.size),
        Part::Of(from, to) => (StatusCode::PARTIAL_CONTENT, from, to),
        Part::Outside => {
            let range = HeaderValue::try_from(format!("bytes */{}", blob.size)).expect("it is ASCII");
            let detail = format!("there are {} bytes", blob.size);
            return Err(ApiError::new(Kind::RangeOutside, detail).header(header::CONTENT_RANGE, range));
        }
    };
    let range =
        (part != Part::Whole).then(|| [(header::CONTENT_RANGE, format!("bytes {from}-{}/{}", to - 1, blob.size))]);
    let content =
        [(header::CONTENT_TYPE, "application/octet-stream"), (header::CONTENT_LENGTH, &(to - from).to_string())];
    let body = match head.method {
        Method::HEAD => Body::empty(),
        _ => Body::from_stream(read(
            packages.blob_store()?.read(&reading.tenant, blob, from, to).await.map_err(blob_error)?,
        )),
    };
    Ok((status, identity, fixed, range, content, body).into_response())
}

fn read(reader: BlobReader) -> impl Stream<Item = io::Result<Bytes>> {
    stream::try_unfold(reader, |mut reader| async move {
        let piece = reader.next().await.map_err(io::Error::other)?;
        Ok(piece.map(|piece| (piece, reader)))
    })
}

/// A name as RFC 8187 writes it in a header.
fn encoded(name: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    utf8_percent_encode(name, ESCAPED).to_string()
}

/// A package that is closed.
fn closed<'a>(reading: &Reading, package: &'a Package) -> Result<&'a Finalized, ApiError> {
    package.finalized.as_ref().ok_or_else(|| {
        reading.aged(ApiError::new(Kind::PackageOpen, "the package has no manifest before it is finalised"))
    })
}

/// Read the manifest of a package
///
/// The list of files and the metadata, as canonical CBOR (RFC 8949, section 4.2.1). The BLAKE3 hash of these bytes is the `manifest_digest`
/// of the package.
#[utoipa::path(
    get,
    path = "/packages/{id}/manifest",
    params(IdOrDigest),
    responses((status = 200, description = "The manifest.", body = String, content_type = "application/cbor"), OfManifest),
)]
pub(super) async fn get_manifest(
    reading: Reading,
    path: IdOrDigest,
    _: NoQuery,
    head: Parts,
) -> Result<Response, ApiError> {
    manifest(&reading, &path, &head, (Form::Cbor, "application/cbor"))
}

/// Read the manifest of a package as JSON
///
/// The same manifest as canonical JSON (RFC 8785).
#[utoipa::path(
    get,
    path = "/packages/{id}/manifest.json",
    params(IdOrDigest),
    responses((status = 200, description = "The manifest.", body = v1::PackageManifest), OfManifest),
)]
pub(super) async fn get_manifest_json(
    reading: Reading,
    path: IdOrDigest,
    _: NoQuery,
    head: Parts,
) -> Result<Response, ApiError> {
    manifest(&reading, &path, &head, (Form::Json, "application/json"))
}

fn manifest(
    reading: &Reading,
    path: &IdOrDigest,
    head: &Parts,
    (form, media_type): (Form, &'static str),
) -> Result<Response, ApiError> {
    let package = read_package(reading, path)?;
    let closed = closed(reading, &package)?;
    let tag = format!("\"{}\"", closed.manifest_digest);
    let etag = [(header::ETAG, &tag)];
    if ranges::has(&head.headers, &tag) {
        return Ok((StatusCode::NOT_MODIFIED, etag).into_response());
    }
    let files = reading.ledger.ledger().all_files(&reading.tenant, package.id);
    let mut pieces = pieces(form, &package, &closed.provenance, files);
    let body = stream::iter(std::iter::from_fn(move || {
        let mut whole = Vec::with_capacity(PIECE_BYTES);
        while whole.len() < PIECE_BYTES {
            match pieces.next() {
                None => break,
                Some(Ok(piece)) => whole.extend(piece),
                Some(Err(error)) => return Some(Err(io::Error::other(error))),
            }
        }
        (!whole.is_empty()).then(|| Ok(Bytes::from(whole)))
    }));
    let headers = [(header::CONTENT_TYPE, media_type), (header::CACHE_CONTROL, CACHE_CONTROL)];
    Ok((etag, headers, Body::from_stream(body)).into_response())
}

/// Download all files of a package
///
/// The files are in one tar archive, sorted by path.
#[utoipa::path(
    get,
    path = "/packages/{id}/archive.tar",
    params(IdOrDigest),
    responses((status = 200, description = "The archive.", body = String, content_type = "application/x-tar"), OfManifest),
)]
pub(super) async fn get_archive(
    State(packages): State<Arc<Packages>>,
    reading: Reading,
    path: IdOrDigest,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let package = read_package(&reading, &path)?;
    closed(&reading, &package)?;
    let files = reading.ledger.ledger().all_files(&reading.tenant, package.id);
    let archive = archive::stream(packages.blob_store()?.clone(), reading.tenant, files);
    let disposition = format!("attachment; filename*=UTF-8''{}.tar", encoded(package.name.as_str()));
    let headers = [(header::CONTENT_TYPE, "application/x-tar"), (header::CONTENT_DISPOSITION, &disposition)];
    Ok((headers, Body::from_stream(archive)).into_response())
}
