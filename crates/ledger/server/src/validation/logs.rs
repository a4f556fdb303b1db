//! The output of builds. While a worker builds, it is in the leader's memory. Afterwards it is a package with one file, which is replicated,
//! expires, and can be deleted like any other.

use std::time::Duration;

use bytes::Bytes;
use plimsoll_ledger_cluster::blobs::{BlobError, BlobStore};
use plimsoll_ledger_cluster::consensus::{OUTPUT_BYTES_MAX, SubmitError};
use plimsoll_ledger_domain::Refusal;
use plimsoll_ledger_domain::packages::{
    Command, Content, CreateDraft, MediaType, NewFile, PackageId, RelativePath, Texts,
};
use plimsoll_ledger_domain::validation::{Attempt, AttemptId, Mark};
use plimsoll_ledger_wire::http::v1::LOG_PRODUCER;
use plimsoll_ledger_wire::peer::LeaseCall;
use tokio::time::{sleep, timeout};

use super::error::QueueError;
use super::queue_handle::{QueueHandle, RETRY_PAUSE, own_actor};
use crate::packages::manifest::manifest_of;
use crate::packages::read_to_end;

pub(crate) const MEDIA_TYPE: &str = "text/plain; charset=utf-8";

const KEPT_FOR: Duration = Duration::from_secs(30 * 86_400);

/// How long a verdict waits for its log.
const STORE_TIME_MAX: Duration = Duration::from_secs(8);

/// The end of an output, as far as it is kept.
pub(super) fn tail(output: &str) -> &str {
    &output[output.ceil_char_boundary(output.len().saturating_sub(OUTPUT_BYTES_MAX))..]
}

/// The output that a worker has sent with its renewals to the current leader.
pub(super) async fn streamed(queue: &QueueHandle, attempt: Mark) -> Result<String, SubmitError> {
    Ok(String::from_utf8_lossy(&queue.ledger.call_lease(attempt, LeaseCall::ReadOutput).await?).into_owned())
}

/// The log of an attempt; `None` if it has ended without one, or the log has expired.
pub(crate) async fn read(queue: &QueueHandle, attempt: &Attempt) -> Result<Option<Vec<u8>>, QueueError> {
    let Some(end) = &attempt.end else { return Ok(Some(streamed(queue, attempt.mark).await?.into_bytes())) };
    let (ledger, tenant) = (queue.ledger.ledger(), &queue.settings.tenant);
    let Some(package) = end.log.map(|id| ledger.package(tenant, id)).transpose()?.flatten() else { return Ok(None) };
    let Some(file) = ledger.all_files(tenant, package.id).next().transpose()? else { return Ok(None) };
    let blobs = queue.blobs.as_ref().ok_or(BlobError::Unreachable)?;
    Ok(Some(read_to_end(blobs.read(tenant, &file.blob, 0, file.blob.size).await?).await?))
}

/// Stores the end of an output. A failure is only logged: it must not cost the verdict.
pub(super) async fn store(queue: &QueueHandle, attempt: AttemptId, output: &str) -> Option<PackageId> {
    let blobs = queue.blobs.as_ref().filter(|_| !output.is_empty())?;
    let error = match timeout(STORE_TIME_MAX, push(queue, blobs, attempt, tail(output))).await {
        Ok(Ok(package)) => return Some(package),
        Ok(Err(error)) => error.to_string(),
        Err(elapsed) => elapsed.to_string(),
    };
    tracing::warn!(queue = %queue.settings.name, request = %attempt.request, error, "cannot store the log of a build");
    None
}

async fn push(queue: &QueueHandle, blobs: &BlobStore, attempt: AttemptId, log: &str) -> Result<PackageId, QueueError> {
    let ledger = &queue.ledger;
    let tenant = &queue.settings.tenant;
    let actor = own_actor();
    let submit = |command: Command| queue.submit_as(&actor, ledger.draw_command_id(), command.into());
    blobs.check_room(log.len() as u64)?;
    let mut receiving = blobs.receive(tenant);
    receiving.write(Bytes::copy_from_slice(log.as_bytes())).await.map_err(BlobError::from)?;
    let file = NewFile {
        path: RelativePath::parse("build.log").expect("it is a plain name"),
        media_type: MediaType::parse(MEDIA_TYPE).expect("it is a media type"),
        is_executable: false,
        blob: receiving.finish().await.map_err(BlobError::from)?,
    };
    let package = ledger.draw_package_id();
    let expires_at = Some(ledger.kept_from().after(KEPT_FOR));
    submit(Command::Create { id: package, content: description(queue, attempt), expires_at }).await?;
    loop {
        let kept_since = blobs.replicate(tenant, &file.blob).await?;
        match submit(Command::AddFile { package, file: file.clone(), kept_since }).await {
            Ok(_) => break,
            Err(SubmitError::Refused(Refusal::BytesDropped)) => sleep(RETRY_PAUSE).await,
            Err(error) => return Err(error.into()),
        }
    }
    let open = ledger.ledger().package(tenant, package)?.ok_or(Refusal::NotThere)?;
    let provenance = Texts::default();
    let manifest = manifest_of(ledger.ledger(), tenant, &open, &provenance).await?;
    submit(Command::Finalize { package, provenance, version: open.version, manifest }).await?;
    Ok(package)
}

fn description(queue: &QueueHandle, attempt: AttemptId) -> Content {
    let draft = CreateDraft {
        name: Some("build-log".to_owned()),
        producer: Some(LOG_PRODUCER.to_owned()),
        subject: Some(attempt.mark.to_string()),
        retention_class: Some("build-log".to_owned()),
        metadata: Some([("request_id".to_owned(), attempt.request.id(&queue.settings.name))].into()),
    };
    draft.into_content().expect("all fields are short, and have no control characters")
}
