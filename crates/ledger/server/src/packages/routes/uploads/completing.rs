//! `/uploads/{id}/complete`: an upload becomes a file, once its parts are joined.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use futures_util::future::join;
use http::StatusCode;
use plimsoll_domain::digest::Digest;
use plimsoll_ledger_cluster::blobs::BlobError;
use plimsoll_ledger_domain::packages::{
    self, Blob, Command, DROPPED_AT_ONCE, File, NewFile, PackageId, UploadCommand, UploadId,
};
use plimsoll_ledger_domain::{CommandId, IdempotencyKey, Refusal, Sequence};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::app::stopped;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::NoQuery;
use plimsoll_server::http::response::json;
use plimsoll_server::problems;
use plimsoll_wire::problem::Kind;
use tokio::time::{Instant, timeout};

use super::{UploadPath, WAITING_MAX, other_offset, present, unreachable};
use crate::ledger::errors::{not_found, refusal_error};
use crate::ledger::requests::{Writing, ledger_of};
use crate::packages::errors::blob_error;
use crate::packages::routes::files::{check_path, media_type, relative_path, shown};
use crate::packages::routes::incoming_bytes::commit_blob;
use crate::packages::routes::package::{event_of, known_package};
use crate::packages::state::Packages;
use crate::packages::upload_joins::{self, Joined};

/// How long a request waits while parts are joined: proxies give an answer up after 60 seconds.
const JOINING_TIME_MAX: Duration = Duration::from_secs(40);

/// When to ask again after that.
const JOINING_RETRY: Duration = Duration::from_secs(1);

problems! {
    OfCompletion with JSON_BODY: NotFound, OtherOffset, UploadEnded, UploadUnreachable, UploadJoining, PackageFinalized, DuplicatePath,
        PackageFull, KeyReused, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, DiskFull, ProductUnavailable;
}

/// Turn an upload into a file
///
/// All bytes must have arrived. A repeated request gets the same response for a day.
#[utoipa::path(
    post,
    path = "/uploads/{id}/complete",
    params(
        UploadPath,
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 128,
            description = "Identifies the request. The default is the id of the upload."),
    ),
    request_body = v1::CompleteUpload,
    responses((status = 201, description = "The file.", body = v1::PackageFile), OfCompletion),
)]
pub(in crate::packages::routes) async fn complete_upload(
    State(packages): State<Arc<Packages>>,
    mut writing: Writing,
    UploadPath { id }: UploadPath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let asked = Asked::parse(writing.receive_json(request).await?)?;
    packages.upload_leases.end(&writing.tenant, id).await;
    let upload = present(&packages, &writing.tenant, id).await?;
    let ledger = writing.ledger.ledger();
    if let Some(file) = upload.file {
        let file = ledger
            .file(&writing.tenant, file)?
            .filter(|file| asked.is_for(file))
            .ok_or_else(|| refusal_error(Refusal::UploadEnded))?;
        return Ok((StatusCode::CREATED, json(&shown(&file))).into_response());
    }
    if !upload.is_open(writing.ledger.now()) {
        return Err(refusal_error(Refusal::UploadEnded));
    }
    if let Some(length) = upload.length.filter(|length| *length != upload.offset) {
        return Err(other_offset(upload.offset, format!("{} of {length} bytes have arrived", upload.offset)));
    }
    // Where the node dies before the upload has ended, the same request finds the file by that.
    let command = match &writing.id {
        CommandId::Given(_) => writing.id.clone(),
        CommandId::Drawn(_) => {
            CommandId::Given(IdempotencyKey::parse(format!("upload-{id}")).expect("digits are short, and ASCII"))
        }
    };
    known_package(&writing, asked.package).await?;
    check_path(&writing, &command, (asked.package, &asked.path)).await?;
    // With more bytes it would be another file.
    let name = (writing.tenant.clone(), id, upload.offset);
    let joining = timeout(JOINING_TIME_MAX, joined(&packages, name)).await;
    let Joined { blob, kept_since, .. } = joining.unwrap_or_else(|_| {
        let detail = "the parts of the upload are being joined: send the same request again";
        Err(ApiError::new(Kind::UploadJoining, detail).retry_after(JOINING_RETRY))
    })?;
    if asked.content_address.is_some_and(|address| address != blob.digest) {
        return Err(invalid("content_address", format!("is not that of the received bytes: {}", blob.digest)));
    }
    if asked.digest_sha256.as_ref().is_some_and(|sha256| *sha256 != blob.sha256.to_string()) {
        return Err(invalid("digest_sha256", format!("is not that of the received bytes: {}", blob.sha256)));
    }
    let Asked { path, media_type, is_executable, .. } = asked;
    let file = NewFile { path, media_type, is_executable, blob };
    let add = |kept_since| Command::AddFile { package: asked.package, file: file.clone(), kept_since };
    let named = commit_blob(&packages, &writing, (command, &blob, kept_since), add).await;
    if named.as_ref().is_err_and(|error| error.problem.known_kind() == Some(Kind::BytesNotHere)) {
        // They are gone, and the parts are there yet.
        packages.upload_joins.forget(&writing.tenant, id);
    }
    let by = named?;
    let packages::Event::FileIngested(file) = event_of(&writing, by)? else { return Err(not_found("file")) };
    let expires_at = writing.ledger.kept_from().after(WAITING_MAX);
    let end = UploadCommand::End { upload: id, file: Some(file.id()), expires_at };
    let ending = writing.submit_next(writing.ledger.draw_command_id(), Command::Upload(end));
    // Both usually share one entry of the log. The ledger refuses a drop that comes first, so it is repeated below.
    let (ended, _) = join(ending, drop_parts(&writing, id)).await;
    ended?;
    packages.upload_joins.forget(&writing.tenant, id);
    drop_parts(&writing, id).await?;
    Ok((StatusCode::CREATED, json(&shown(&file))).into_response())
}

/// Drops the parts of a completed upload, which the quota would count besides the file. The expiry task drops any that remain.
async fn drop_parts(writing: &Writing, upload: UploadId) -> Result<(), ApiError> {
    let parts = writing.ledger.ledger().parts(&writing.tenant, upload, usize::MAX)?;
    for parts in parts.chunks(DROPPED_AT_ONCE) {
        let parts = parts.iter().map(|(offset, _)| *offset).collect();
        let dropping = Command::Upload(UploadCommand::DropParts { upload, parts });
        if writing.submit_as(writing.ledger.draw_command_id(), dropping).await.is_err() {
            break;
        }
    }
    Ok(())
}

/// Which file an upload is to become.
struct Asked {
    package: PackageId,
    path: packages::RelativePath,
    media_type: packages::MediaType,
    is_executable: bool,
    content_address: Option<Digest>,
    digest_sha256: Option<String>,
}

impl Asked {
    fn parse(told: v1::CompleteUpload) -> Result<Self, ApiError> {
        let address = told.content_address.map(|address| address.parse::<Digest>()).transpose();
        Ok(Self {
            package: told.package_id.parse().map_err(|rule| invalid("package_id", rule))?,
            path: relative_path(told.relative_path)?,
            media_type: media_type(&told.media_type)?,
            is_executable: told.executable,
            content_address: address.map_err(|rule| invalid("content_address", rule))?,
            digest_sha256: told.digest_sha256,
        })
    }

    fn is_for(&self, file: &File) -> bool {
        (self.package, &self.path, &self.media_type, self.is_executable)
            == (file.package, &file.path, &file.media_type, file.is_executable)
            && self.content_address.is_none_or(|address| address == file.blob.digest)
    }
}

/// The joined parts of an upload, on the disks of as many nodes as a file has to be. If they were joined for an earlier request, nodes may have
/// removed them since, as no file named them.
async fn joined(packages: &Arc<Packages>, name: upload_joins::Name) -> Result<Joined, ApiError> {
    let joins = &packages.upload_joins;
    let asked_at = Instant::now();
    loop {
        let joined = joins.join(name.clone(), whole(packages.clone(), name.clone())).await?;
        // A join that has ended during this request was replicated just now.
        if !joined.is_stored_apart || joined.finished_at >= asked_at {
            return Ok(joined);
        }
        match packages.blob_store()?.replicate(&name.0, &joined.blob).await {
            Ok(kept_since) => return Ok(Joined { kept_since, ..joined }),
            Err(BlobError::Gone) => drop(joins.forget(&name.0, name.1)),
            Err(error) => return Err(blob_error(error)),
        }
    }
}

/// Joins all parts of an upload. A single part is the whole file already.
async fn whole(packages: Arc<Packages>, (tenant, id, _): upload_joins::Name) -> Result<Joined, ApiError> {
    let parts = ledger_of(&packages.app)?.ledger().parts(&tenant, id, usize::MAX)?;
    let parts: Vec<Blob> = parts.into_iter().map(|(_, part)| part).collect();
    if let [only] = parts[..] {
        return Ok(Joined {
            blob: only,
            kept_since: Sequence::default(),
            is_stored_apart: false,
            finished_at: Instant::now(),
        });
    }
    let blobs = packages.blob_store()?;
    let _permit = packages.upload_limit.acquire_for(&tenant)?;
    let joining = blobs.join(&tenant, parts.clone());
    let mut stopping = packages.app.stopping.clone();
    let joined = tokio::select! {
        biased;
        // Joining gigabytes would delay the shutdown.
        () = stopped(&mut stopping) => return Err(ApiError::stopping()),
        joined = joining => joined,
    };
    let blob = joined
        .map_err(|error| if matches!(error, BlobError::Unreachable) { unreachable() } else { blob_error(error) })?;
    let kept_since = blobs.replicate_joined(&tenant, &blob, &parts).await.map_err(blob_error)?;
    Ok(Joined { blob, kept_since, is_stored_apart: true, finished_at: Instant::now() })
}
