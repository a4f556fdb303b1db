//! Uploads: a large file is sent in parts, to any node, and can be resumed.

use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use http::header::CONTENT_RANGE;
use http::{HeaderMap, HeaderValue, Method};
use plimsoll_domain::digest::Digest;
use plimsoll_ledger_wire::http::v1::{CompleteUpload, NewPackageFile, PackageFile, PostUpload, Upload};
use plimsoll_wire::problem::Kind;
use tokio::time::Instant;

use crate::attempts::{Attempts, Repeat};
use crate::call::{Call, Client, decode};
use crate::directives::VersionPrecondition;
use crate::error::{Cause, Error, Failure};
use crate::packages::KEEPING_TIME_MAX;

/// How fast a node joins the parts of a file, at least.
const BYTES_JOINED_PER_SECOND: u64 = 16 << 20;

/// The idempotency key of an upload: sending the same file for the same package resumes it.
fn key(package: &str, file: &NewPackageFile) -> String {
    let mut named = [package, &file.relative_path, &file.media_type, &file.content_address].join("\n");
    if file.executable {
        named.push_str("\nexecutable");
    }
    format!("upload-{}", Digest::of(named.as_bytes()))
}

impl Client {
    /// Adds a large file to a package. Parts that have arrived before are not sent again, even if another client sent
    /// them. `open` reads the bytes from an offset on.
    ///
    /// # Errors
    /// `not-found`, `package-finalized`, `duplicate-path`, `invalid-field`, or the retries are exhausted. The retries
    /// start again whenever bytes have arrived.
    pub async fn send_large_package_file<Pieces>(
        &self,
        id: &str,
        (file, size): (&NewPackageFile, u64),
        open: impl Fn(u64) -> Pieces,
    ) -> Result<PackageFile, Error>
    where
        Pieces: Stream<Item = Bytes> + Send + 'static,
    {
        let has_ended = |error: &Error| {
            let is_of_others =
                error.problem().is_some_and(|problem| problem.field.as_deref() == Some("content_address"));
            matches!(error.kind(), Some(Kind::UploadEnded | Kind::NotFound)) || is_of_others
        };
        match self.upload_as(Some(key(id, file)), id, (file, size), &open).await {
            // An earlier one was given up, has become a file that is gone, or got bytes while the file was another one.
            Err(error) if has_ended(&error) => self.upload_as(None, id, (file, size), &open).await,
            outcome => outcome,
        }
    }

    async fn upload_as<Pieces>(
        &self,
        key: Option<String>,
        package: &str,
        (file, size): (&NewPackageFile, u64),
        open: impl Fn(u64) -> Pieces,
    ) -> Result<PackageFile, Error>
    where
        Pieces: Stream<Item = Bytes> + Send + 'static,
    {
        let post = PostUpload { length: Some(size) };
        let mut begin = self.write(Method::POST, "/uploads", &post, VersionPrecondition::NotReplaced);
        if let Some(key) = key {
            let key = HeaderValue::try_from(key).expect("a digest is visible ASCII");
            begin.headers.insert("idempotency-key", key);
        }
        let upload: Upload = self.call_json(&begin).await?;
        let url = format!("/uploads/{}", upload.id);
        self.send_rest(&url, upload, size, open).await?;
        let complete = CompleteUpload {
            package_id: package.to_owned(),
            relative_path: file.relative_path.clone(),
            media_type: file.media_type.clone(),
            content_address: Some(file.content_address.clone()),
            digest_sha256: None,
            executable: file.executable,
        };
        let path = format!("{url}/complete");
        let call = self.write(Method::POST, &path, &complete, VersionPrecondition::NotReplaced);
        let call = Call { takes: KEEPING_TIME_MAX, ..call };
        let patience = KEEPING_TIME_MAX + Duration::from_secs(size / BYTES_JOINED_PER_SECOND);
        let begun = Instant::now();
        loop {
            match self.call(&call).await {
                Err(error) if error.kind() == Some(Kind::UploadJoining) && begun.elapsed() < patience => {}
                answer => return decode(&answer?, Repeat::Idempotent),
            }
        }
    }

    /// Sends the bytes after the upload's current offset.
    async fn send_rest<Pieces>(
        &self,
        url: &str,
        begun: Upload,
        size: u64,
        open: impl Fn(u64) -> Pieces,
    ) -> Result<(), Error>
    where
        Pieces: Stream<Item = Bytes> + Send + 'static,
    {
        let shared = self.shared();
        let (mut at, mut attempts) = (shared.pool.pick().await, Attempts::begin());
        let (mut reached, mut was_elsewhere) = (None, false);
        // Each answer has the offset, so it is asked for only after a failure.
        let mut answered = Some(begun);
        loop {
            let upload: Upload = match answered.take() {
                Some(upload) => upload,
                None => self.call_json(&Call::get(url.to_owned())).await?,
            };
            if upload.offset >= size {
                return Ok(());
            }
            if reached.replace(upload.offset).is_some_and(|before| upload.offset > before) {
                (attempts, was_elsewhere) = (Attempts::begin(), false);
            }
            let range = format!("bytes {}-{}/{size}", upload.offset, size - 1);
            let mut headers = HeaderMap::new();
            headers.insert(CONTENT_RANGE, HeaderValue::try_from(range).expect("digits are visible ASCII"));
            let sent = self.send_stream(at, (Method::PATCH, url), headers, open(upload.offset)).await;
            let failure: Failure = match sent {
                Ok(upload) => {
                    answered = Some(upload);
                    shared.pool.succeeded(at);
                    continue;
                }
                Err(failure) => failure,
            };
            // Bytes of a request that broke came late: there is more than was told.
            let is_elsewhere =
                matches!(&failure.cause, Cause::Problem(problem) if problem.known_kind() == Some(Kind::OtherOffset));
            if is_elsewhere && !was_elsewhere {
                was_elsewhere = true;
                continue;
            }
            at = attempts.retry(at, failure, Repeat::Idempotent, shared).await?;
        }
    }
}
