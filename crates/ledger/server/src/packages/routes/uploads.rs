//! `/uploads`: resumable uploads, whose parts can go to any node.

pub(super) mod completing;

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::try_join;
use futures_util::stream::FusedStream;
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::blobs::BlobError;
use plimsoll_ledger_cluster::consensus::{LedgerState, SubmitError};
use plimsoll_ledger_domain::packages::{self, Blob, Command, Upload, UploadCommand, UploadId};
use plimsoll_ledger_domain::{Refusal, Sequence};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::access::Scope;
use plimsoll_server::http::error::{ApiError, ELECTION_RETRY, invalid};
use plimsoll_server::http::extract::{NoQuery, TenantReader, announced_bytes};
use plimsoll_server::http::response::json;
use plimsoll_server::{parameters, problems};
use plimsoll_wire::problem::Kind;
use tokio::time::timeout;

use super::incoming_bytes::{PIECE_TIME_MAX, check_quota, commit_blob, slow_body, store};
use super::package::event_of;
use crate::ledger::errors::{UPLOAD_OFFSET, not_found, other_offset, refusal_error, submit_error};
use crate::ledger::requests::{Writing, ledger_of};
use crate::packages::errors::blob_error;
use crate::packages::file_quota::Reservation;
use crate::packages::state::Packages;
use crate::packages::upload_leases::UploadLease;

const UPLOAD_LENGTH: HeaderName = HeaderName::from_static("upload-length");

/// How long an upload waits for more.
const WAITING_MAX: Duration = Duration::from_secs(24 * 3_600);

/// The approximate size of a part that is stored and committed at once. If a connection hangs, this much may have to be sent again.
const PART_BYTES: u64 = 16 << 20;

/// The most bytes an upload may have: events hold no greater number.
const BYTES_MAX: u64 = (1 << 53) - 1;

fn shown_upload(upload: &Upload) -> v1::Upload {
    v1::Upload {
        id: upload.id.to_string(),
        upload_url: format!("/uploads/{}", upload.id),
        offset: upload.offset,
        length: upload.length,
        expires_at: upload.expires_at.to_text(),
    }
}

/// An upload, and how far it has come.
fn progress_response(status: StatusCode, upload: &Upload) -> Response {
    let mut response = (status, json(&shown_upload(upload))).into_response();
    let headers = response.headers_mut();
    headers.insert(UPLOAD_OFFSET, HeaderValue::from(upload.offset));
    if let Some(length) = upload.length {
        headers.insert(UPLOAD_LENGTH, HeaderValue::from(length));
    }
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

parameters! {
    pub(super) struct UploadPath in Path {
        /// The id of the upload.
        #[param(value_type = String, example = "91b7d2c04e6a3f58")]
        id: UploadId = |text| text.parse::<UploadId>().map_err(|_| not_found("upload")),
    }
}

/// The latest state of an upload: another node may have received its last bytes. Without a quorum this fails, so that no client gets a
/// stale offset.
async fn present(packages: &Packages, tenant: &TenantId, id: UploadId) -> Result<Upload, ApiError> {
    let ledger = ledger_of(&packages.app)?;
    match ledger.catch_up_with_latest().await {
        Ok(()) => ledger.ledger().upload(tenant, id)?.ok_or_else(|| not_found("upload")),
        Err(SubmitError::NoMajority | SubmitError::OutcomeUnknown) => Err(unreachable()),
        Err(error) => Err(submit_error(error)),
    }
}

/// Whether an upload has ended without a file.
fn is_given_up(upload: &Upload, now: UnixNanos) -> bool {
    upload.file.is_none() && !upload.is_open(now)
}

fn unreachable() -> ApiError {
    let detail = "the progress of the upload cannot be read now: nothing is lost, try again";
    ApiError::new(Kind::UploadUnreachable, detail).retry_after(ELECTION_RETRY)
}

problems! {
    OfUploadRead: NotFound, LedgerNotFormed, UploadUnreachable, ProductUnavailable;
    OfUpload with JSON_BODY: NotFound, OtherOffset, UploadEnded, UploadUnreachable, LedgerNotFormed, UpgradeNeeded, NoMajority,
        OutcomeUnknown, DiskFull, QuotaExceeded, ProductUnavailable;
}

/// Start an upload
///
/// For a file that is sent in parts, or over an unreliable connection. Each part can go to any node. An upload expires if no data arrives
/// for a day.
#[utoipa::path(
    post,
    path = "/uploads",
    params(
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 128,
            description = "Identifies the request: a repeated request, at any node, gets the same upload while that exists."),
    ),
    request_body = Option<v1::PostUpload>,
    responses((status = 201, description = "The upload accepts data.", body = v1::Upload), OfUpload),
)]
pub(super) async fn post_upload(mut writing: Writing, _: NoQuery, request: Request) -> Result<Response, ApiError> {
    let post: v1::PostUpload = writing.receive_optional_json(request).await?;
    if post.length.is_some_and(|length| length > BYTES_MAX) {
        return Err(invalid("length", format!("must be at most {BYTES_MAX}")));
    }
    let expires_at = writing.ledger.kept_from().after(WAITING_MAX);
    let begin = || {
        let id = writing.ledger.draw_upload_id();
        Command::Upload(UploadCommand::Begin { id, length: post.length, expires_at })
    };
    let by = writing.submit_drawn(begin).await?;
    let packages::Event::Upload(packages::UploadEvent::Begun { id, .. }) = event_of(&writing, by)? else {
        return Err(not_found("upload"));
    };
    let upload = writing.ledger.ledger().upload(&writing.tenant, id)?.ok_or_else(|| not_found("upload"))?;
    if is_given_up(&upload, writing.ledger.now()) {
        // By a request that came after the first one with this key.
        return Err(refusal_error(Refusal::UploadEnded));
    }
    let mut response = progress_response(StatusCode::CREATED, &upload);
    let location = HeaderValue::try_from(shown_upload(&upload).upload_url).expect("digits are visible ASCII");
    response.headers_mut().insert(header::LOCATION, location);
    Ok(response)
}

/// Read the progress of an upload
///
/// `HEAD` returns the same in `Upload-Offset` and `Upload-Length`. Use it before you continue an upload: it ends a request that is still
/// sending data to this node.
#[utoipa::path(
    get,
    path = "/uploads/{id}",
    params(UploadPath),
    responses(
        (status = 200, description = "The upload.", body = v1::Upload, headers(
            ("Upload-Offset" = u64, description = "The number of bytes that are stored."),
        )),
        OfUploadRead,
    ),
)]
pub(super) async fn get_upload(
    State(packages): State<Arc<Packages>>,
    TenantReader(tenant): TenantReader,
    UploadPath { id }: UploadPath,
    _: NoQuery,
    head: Parts,
) -> Result<Response, ApiError> {
    // Only a client that may write can be about to resume.
    if head.method == Method::HEAD && packages.app.access.authorize(&head.headers, Scope::Write).is_ok() {
        packages.upload_leases.end(&tenant, id).await;
    }
    let upload = present(&packages, &tenant, id).await?;
    // One that was given up is gone, though what is left of it has yet to be removed.
    if is_given_up(&upload, ledger_of(&packages.app)?.now()) {
        return Err(not_found("upload"));
    }
    Ok(progress_response(StatusCode::OK, &upload))
}

/// Where the bytes of a request lie in their upload: `bytes a-b/total`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ContentRange {
    from: u64,
    to: u64,
    total: Option<u64>,
}

impl ContentRange {
    fn of(headers: &HeaderMap) -> Result<Self, ApiError> {
        let text = headers.get(header::CONTENT_RANGE).and_then(|value| value.to_str().ok());
        let rule = &"must be `bytes <first>-<last>/<total>`, with `*` for a total that is not known";
        let range = text.and_then(Self::parse).ok_or_else(|| invalid("content-range", rule))?;
        match announced_bytes(headers) {
            Some(bytes) if bytes != range.to - range.from => Err(invalid(
                "content-range",
                format!("names {} bytes, and the body has {bytes}", range.to - range.from),
            )),
            _ => Ok(range),
        }
    }

    /// Checks that these are the next bytes of an upload.
    fn check_against(self, upload: &Upload, now: UnixNanos) -> Result<(), ApiError> {
        if !upload.is_open(now) {
            return Err(refusal_error(Refusal::UploadEnded));
        }
        if upload.offset != self.from {
            return Err(refusal_error(Refusal::OtherOffset { present: upload.offset }));
        }
        if let Some(length) = upload.length
            && (self.to > length || self.total.is_some_and(|total| total != length))
        {
            return Err(invalid("content-range", format!("does not fit an upload of {length} bytes")));
        }
        Ok(())
    }

    fn parse(text: &str) -> Option<Self> {
        let number = |text: &str| {
            let is_plain = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
            is_plain.then(|| text.parse::<u64>().ok()).flatten().filter(|number| *number <= BYTES_MAX)
        };
        let (unit, rest) = text.trim().split_once(' ')?;
        let (range, total) = rest.trim().split_once('/')?;
        let (first, last) = range.split_once('-')?;
        let total = if total == "*" { None } else { Some(number(total)?) };
        let (from, to) = (number(first)?, number(last)? + 1);
        let is_range = unit.eq_ignore_ascii_case("bytes") && from < to && total.is_none_or(|total| to <= total);
        is_range.then_some(Self { from, to, total })
    }
}

/// Send the next part of an upload
///
/// The part must begin at the current offset; otherwise the response has that offset. If the connection is lost, all data that has arrived
/// is kept.
#[utoipa::path(
    patch,
    path = "/uploads/{id}",
    params(
        UploadPath,
        ("Content-Range" = String, Header, description = "The range of these bytes, with `*` for an unknown total.",
            example = "bytes 0-1048575/*"),
    ),
    request_body(content = String, content_type = "application/octet-stream", description = "The bytes."),
    responses(
        (status = 200, description = "The bytes are stored.", body = v1::Upload, headers(
            ("Upload-Offset" = u64, description = "The number of bytes that are stored."),
        )),
        OfUpload,
    ),
)]
pub(super) async fn patch_upload(
    State(packages): State<Arc<Packages>>,
    writing: Writing,
    UploadPath { id }: UploadPath,
    _: NoQuery,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    let range = ContentRange::of(&headers)?;
    packages.upload_leases.end(&writing.tenant, id).await;
    let mut lease = packages.upload_leases.acquire(&writing.tenant, id);
    let now = writing.ledger.now();
    let check_latest = || async { range.check_against(&present(&packages, &writing.tenant, id).await?, now) };
    // If this replica agrees with the request, the first part travels while the leader confirms that.
    let local = writing.ledger.ledger().upload(&writing.tenant, id)?;
    let seems_right = writing.ledger.state() == LedgerState::Ready
        && local.is_some_and(|upload| range.check_against(&upload, now).is_ok());
    if !seems_right {
        check_latest().await?;
    }
    let confirming = async { if seems_right { check_latest().await } else { Ok(()) } };
    let _permit = packages.upload_limit.acquire_for(&writing.tenant)?;
    packages.blob_store()?.check_room(range.to - range.from).map_err(blob_error)?;
    let reserved = packages.file_quota.begin(&writing.tenant, None);
    reserved.add(range.to - range.from);
    check_quota(&packages, &reserved)?;
    let incoming = Incoming { packages: &packages, writing: &writing, upload: id, range, reserved };
    incoming.receive_parts(&mut lease, body, confirming).await?;
    let kept = writing.ledger.ledger().upload(&writing.tenant, id)?.ok_or_else(|| not_found("upload"))?;
    Ok(progress_response(StatusCode::OK, &kept))
}

/// The body of a request.
struct Incoming<'a> {
    packages: &'a Packages,
    writing: &'a Writing,
    upload: UploadId,
    range: ContentRange,
    reserved: Reservation,
}

/// A part that is on the disks of two nodes, and not in the ledger yet.
struct StoredPart {
    offset: u64,
    blob: Blob,
    kept_since: Sequence,
    reserved: Reservation,
}

impl Incoming<'_> {
    /// Takes all bytes. Each part is committed while the next one is received and copied, and none before `confirming` succeeds.
    async fn receive_parts(
        &self,
        lease: &mut UploadLease,
        body: Body,
        confirming: impl Future<Output = Result<(), ApiError>> + Send,
    ) -> Result<(), ApiError> {
        // The bytes so far are valid, even if the body ends early.
        let pieces = body.into_data_stream().take_while(|piece| ready(piece.is_ok()));
        let mut pieces = pieces.filter_map(|piece| ready(piece.ok())).fuse();
        let mut offset = self.range.from;
        let storing = async { Ok(self.store_part(lease, &mut pieces, offset).await) };
        let ((), mut next) = try_join(confirming, storing).await?;
        while let Some(part) = next? {
            offset += part.blob.size;
            // A failure of the next part must not cancel the commit of this one.
            let storing = async { Ok(self.store_part(lease, &mut pieces, offset).await) };
            ((), next) = try_join(self.commit(part), storing).await?;
        }
        if offset < self.range.to {
            return Err(other_offset(offset, format!("the body ended at byte {offset}")));
        }
        Ok(())
    }

    /// Receives the part at `offset`, and replicates it to a second node. `None` at the end of the body.
    async fn store_part(
        &self,
        lease: &mut UploadLease,
        pieces: &mut (impl FusedStream<Item = Bytes> + Send + Unpin),
        offset: u64,
    ) -> Result<Option<StoredPart>, ApiError> {
        if pieces.is_terminated() {
            return Ok(None);
        }
        let blobs = self.packages.blob_store()?;
        let mut part = blobs.receive(&self.writing.tenant);
        let mut size = 0;
        while size < PART_BYTES {
            let piece = tokio::select! {
                biased;
                () = lease.lost() => return Err(other_offset(offset, "another request continues the upload".to_owned())),
                piece = timeout(PIECE_TIME_MAX, pieces.next()) => piece.map_err(|_| slow_body())?,
            };
            let Some(piece) = piece else { break };
            size += piece.len() as u64;
            if offset + size > self.range.to {
                return Err(invalid("content-range", "names fewer bytes than the body has"));
            }
            part.write(piece).await.map_err(BlobError::from).map_err(blob_error)?;
        }
        if size == 0 {
            return Ok(None);
        }
        let (blob, reserved) =
            store(self.reserved.split(size), part, None).await.map_err(BlobError::from).map_err(blob_error)?;
        let kept_since = match blobs.replicate(&self.writing.tenant, &blob).await {
            // Equal bytes of something else were dropped at this moment.
            Err(BlobError::Gone) => return Err(refusal_error(Refusal::OtherOffset { present: offset })),
            kept => kept.map_err(blob_error)?,
        };
        Ok(Some(StoredPart { offset, blob, kept_since, reserved }))
    }

    async fn commit(&self, StoredPart { offset, blob, kept_since, reserved }: StoredPart) -> Result<(), ApiError> {
        let ledger = &self.writing.ledger;
        let upload = self.upload;
        let expires_at = ledger.kept_from().after(WAITING_MAX);
        let add = |kept_since| Command::Upload(UploadCommand::AddPart { upload, offset, blob, expires_at, kept_since });
        commit_blob(self.packages, self.writing, (ledger.draw_command_id(), &blob, kept_since), add).await?;
        reserved.end();
        Ok(())
    }
}

/// Cancel an upload
///
/// The data that has arrived is deleted.
#[utoipa::path(
    delete,
    path = "/uploads/{id}",
    params(UploadPath),
    responses((status = 204, description = "The upload has ended."), OfUpload),
)]
pub(super) async fn delete_upload(
    State(packages): State<Arc<Packages>>,
    writing: Writing,
    UploadPath { id }: UploadPath,
    _: NoQuery,
) -> Result<StatusCode, ApiError> {
    packages.upload_leases.end(&writing.tenant, id).await;
    let expires_at = writing.ledger.kept_from().after(WAITING_MAX);
    writing.submit(Command::Upload(UploadCommand::End { upload: id, file: None, expires_at })).await?;
    if let Some(joined) = packages.upload_joins.forget(&writing.tenant, id) {
        // No file names them. They count until they are removed.
        let reserved = packages.file_quota.begin(&writing.tenant, Some(joined.digest));
        reserved.add(joined.size);
        reserved.mark_stored();
    }
    Ok(StatusCode::NO_CONTENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_read_as_rfc_9110_writes_it() {
        let range = |from, to, total| Some(ContentRange { from, to, total });
        assert_eq!(ContentRange::parse("bytes 0-4/10"), range(0, 5, Some(10)));
        assert_eq!(ContentRange::parse("Bytes 5-9/10"), range(5, 10, Some(10)));
        assert_eq!(ContentRange::parse("bytes 5-5/*"), range(5, 6, None));
        for wrong in
            ["", "bytes", "bytes 0-4", "bytes=0-4/10", "bytes 4-3/10", "bytes 0-10/10", "bytes */10", "bytes -4/10"]
        {
            assert_eq!(ContentRange::parse(wrong), None, "{wrong:?}");
        }
        assert_eq!(ContentRange::parse("bytes 0-18446744073709551615/*"), None);
    }
}
