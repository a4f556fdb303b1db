//! Packages: sets of files that are pushed, finalized, and identified by one digest.
//!
//! As with directives, each request can go to any node, and a write without a response is retried with the same
//! idempotency key. The same holds for the upload of a file.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use http::header::{ACCEPT, CONTENT_TYPE, RANGE};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use plimsoll_domain::digest::Digest;
use plimsoll_ledger_domain::packages::RelativePath;
use plimsoll_ledger_wire::canonical::Value;
use plimsoll_ledger_wire::http::v1::{
    ExtendRetention, FinalizePackage, NewPackageFile, Package, PackageFile, PackageFileLine, PackageFilePage,
    PackagePage, PostPackage, SmallPackageFile,
};
use plimsoll_wire::problem::Kind;
use serde::de::DeserializeOwned;

use crate::attempts::{Attempts, Repeat};
use crate::call::{Call, Client, no_content, unexpected};
use crate::directives::{Consistency, VersionPrecondition};
use crate::endpoint::{push_query, push_segment};
use crate::endpoint_choice::EndpointIndex;
use crate::error::{Cause, Error, Failure, TransportError};
use crate::projections::PageQuery;
use crate::transport::{empty_body, read_body, read_refusal};

/// How long a node may take to hash, copy and sync what it has been sent.
pub(crate) const KEEPING_TIME_MAX: Duration = Duration::from_secs(60);

/// More than the manifest of a million files.
const MANIFEST_BYTES_MAX: usize = 2 << 30;

/// Filters for a list of packages, which have to match all of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PackageQuery {
    /// Names and values of `GET /packages`: `producer`, `status`, `metadata.branch`, and so on.
    pub filters: Vec<(String, String)>,
}

/// A file in the manifest of a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ManifestFile {
    /// Its path, which cannot lead out of a folder.
    pub path: RelativePath,
    /// The type of its bytes. Those of a [`SYMBOLIC_LINK`](crate::SYMBOLIC_LINK) are its target: see [`link_target`](crate::link_target).
    pub media_type: String,
    /// Whether it is executable.
    pub executable: bool,
    /// Its size in bytes.
    pub size: u64,
    /// Its digest.
    pub digest: Digest,
}

impl Client {
    /// Creates a package, which is empty and open. `key` identifies the request for 7 days: the same key with the same
    /// content gives the same package.
    ///
    /// # Errors
    /// `invalid-field`, `key-reused`, or the retries are exhausted.
    pub async fn create_package(&self, package: &PostPackage, key: &str) -> Result<Package, Error> {
        let mut call = self.write(Method::POST, "/packages", package, VersionPrecondition::NotReplaced);
        let key = HeaderValue::try_from(key);
        let rule = "it holds a character that no header may";
        let key = key.map_err(|_| Error::unsent(Cause::InvalidArgument { argument: "the key", rule }))?;
        call.headers.insert("idempotency-key", key);
        self.call_json(&call).await
    }

    async fn write_package(&self, path: String, body: &impl serde::Serialize) -> Result<Package, Error> {
        self.call_json(&self.write(Method::POST, &path, body, VersionPrecondition::NotReplaced)).await
    }

    /// A package.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn package(&self, id: &str, consistency: Consistency) -> Result<Package, Error> {
        self.read(package_path(id, "")?, consistency).await
    }

    /// A page of packages, newest first. If the query has a `manifest_digest`, all of them have it.
    ///
    /// # Errors
    /// The retries are exhausted, or the response has a package with another digest than the requested one.
    pub async fn packages(
        &self,
        wanted: &PackageQuery,
        query: &PageQuery,
        consistency: Consistency,
    ) -> Result<PackagePage, Error> {
        let mut path = "/packages".to_owned();
        wanted.filters.iter().for_each(|(name, value)| push_query(&mut path, name, value));
        query.push_to(&mut path);
        let page: PackagePage = self.read(path, consistency).await?;
        let is_asked_for = |package: &Package| {
            let mut digests = wanted.filters.iter().filter(|(name, _)| name == "manifest_digest");
            digests.all(|(_, digest)| package.manifest_digest.as_ref() == Some(digest))
        };
        match page.items.iter().all(is_asked_for) {
            true => Ok(page),
            false => Err(unexpected(StatusCode::OK, "a package has another digest than was asked for", Repeat::Read)),
        }
    }

    /// The newest package whose manifest has this digest, if there is one. [`Client::manifest`] then checks the bytes
    /// against it.
    ///
    /// # Errors
    /// As of [`Client::packages`].
    pub async fn package_by_digest(&self, digest: &Digest, consistency: Consistency) -> Result<Option<Package>, Error> {
        let wanted = PackageQuery { filters: vec![("manifest_digest".to_owned(), digest.to_string())] };
        let first = PageQuery { limit: Some(1), page: None };
        Ok(self.packages(&wanted, &first, consistency).await?.items.pop())
    }

    /// A page of the files of a package, in the order of their paths.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn package_files(
        &self,
        id: &str,
        query: &PageQuery,
        consistency: Consistency,
    ) -> Result<PackageFilePage, Error> {
        let mut path = package_path(id, "/files")?;
        query.push_to(&mut path);
        self.read(path, consistency).await
    }

    /// Adds files whose bytes are already stored. The result of a file is `bytes-not-here` if you have to send its
    /// bytes.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn add_package_files(&self, id: &str, files: &[NewPackageFile]) -> Result<Vec<PackageFileLine>, Error> {
        self.post_file_lines(package_path(id, "/files/batch")?, files).await
    }

    /// Adds up to 256 files of up to 64 KiB each, with their bytes. Between distant regions that is much faster than a
    /// request for each.
    ///
    /// # Errors
    /// `not-found`, `quota-exceeded`, `too-large` above 4 MiB, or the retries are exhausted.
    pub async fn send_small_package_files(
        &self,
        id: &str,
        files: &[SmallPackageFile],
    ) -> Result<Vec<PackageFileLine>, Error> {
        self.post_file_lines(package_path(id, "/files/small")?, files).await
    }

    async fn post_file_lines(
        &self,
        path: String,
        files: &[impl serde::Serialize + Sync],
    ) -> Result<Vec<PackageFileLine>, Error> {
        let lines = files.iter().map(|file| serde_json::to_string(file).expect("texts are JSON") + "\n");
        let mut call = Call { method: Method::POST, takes: KEEPING_TIME_MAX, ..Call::get(path) };
        call.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-ndjson"));
        call.body = lines.collect::<String>().into();
        let answer = self.call(&self.with_idempotency_key(call, VersionPrecondition::NotReplaced)).await?;
        let lines = answer.body.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let answers: Result<Vec<PackageFileLine>, _> = lines.map(serde_json::from_slice).collect();
        let answers = answers.ok().filter(|answers| answers.len() == files.len());
        answers.ok_or_else(|| unexpected(answer.status, "not an answer for each file", Repeat::Idempotent))
    }

    /// Adds a file with its bytes, which `open` reads again for each attempt. They must have the digest.
    ///
    /// # Errors
    /// `not-found`, `package-finalized`, `duplicate-path`, `invalid-field`, or the retries are exhausted.
    pub async fn send_package_file<Pieces>(
        &self,
        id: &str,
        file: &NewPackageFile,
        open: impl Fn() -> Pieces,
    ) -> Result<PackageFile, Error>
    where
        Pieces: Stream<Item = Bytes> + Send + 'static,
    {
        let path = package_path(id, "/files")?;
        let named = self.with_idempotency_key(Call::get(path.clone()), VersionPrecondition::NotReplaced);
        let boundary = format!("{:016x}{:016x}", self.shared().jitter.draw(), self.shared().jitter.draw());
        let field = |name: &str, value: &str| {
            format!("--{boundary}\r\ncontent-disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
        };
        let head = [
            field("relative_path", &file.relative_path),
            field("media_type", &file.media_type),
            field("content_address", &file.content_address),
            field("executable", &file.executable.to_string()),
            format!("--{boundary}\r\ncontent-disposition: form-data; name=\"file\"; filename=\"file\"\r\n\r\n"),
        ];
        let (head, end) = (Bytes::from(head.concat()), Bytes::from(format!("\r\n--{boundary}--\r\n")));
        let mut headers = named.headers;
        let content_type = HeaderValue::try_from(format!("multipart/form-data; boundary={boundary}"));
        headers.insert(CONTENT_TYPE, content_type.expect("hex digits are visible ASCII"));
        let shared = self.shared();
        let (mut at, mut attempts) = (shared.pool.pick().await, Attempts::begin());
        let mut was_gone = false;
        loop {
            let around = |bytes: &Bytes| stream::iter([bytes.clone()]);
            let body = around(&head).chain(open()).chain(around(&end));
            let failure = match self.send_stream(at, (Method::POST, &path), headers.clone(), body).await {
                Ok(file) => {
                    shared.pool.succeeded(at);
                    return Ok(file);
                }
                // Equal bytes were dropped at this moment.
                Err(failure) if failure.cause.is_of_gone_bytes() && !was_gone => {
                    was_gone = true;
                    continue;
                }
                Err(failure) => failure,
            };
            at = attempts.retry(at, failure, Repeat::Idempotent, shared).await?;
        }
    }

    /// Sends bytes as they are read, once, to one endpoint.
    pub(crate) async fn send_stream<Told: DeserializeOwned>(
        &self,
        at: EndpointIndex,
        (method, path): (Method, &str),
        headers: HeaderMap,
        body: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<Told, Failure> {
        let silence = self.shared().timeout.saturating_add(KEEPING_TIME_MAX);
        let (answer, _) = self.shared().pool.transport(at).send_stream((method, path), headers, body, silence).await?;
        let status = answer.status();
        if !status.is_success() {
            return Err(read_refusal(answer).await);
        }
        let body = read_body(answer.into_body(), crate::call::ANSWER_BYTES_MAX).await?;
        let what = "the JSON does not have the expected fields";
        serde_json::from_slice(&body).map_err(|_| Cause::UnexpectedAnswer { status, what }.into())
    }

    /// Finalizes a package: it gets a manifest, and can no longer be changed.
    ///
    /// # Errors
    /// `not-found`, `package-finalized`, or the retries are exhausted.
    pub async fn finalize_package(&self, id: &str, told: &FinalizePackage) -> Result<Package, Error> {
        self.write_package(package_path(id, "/finalize")?, told).await
    }

    /// Extends the retention of a package. An expired package comes back if its files still exist.
    ///
    /// # Errors
    /// `not-found`, `invalid-field` if the new time is not later than the current one, or the retries are exhausted.
    pub async fn extend_package(&self, id: &str, told: &ExtendRetention) -> Result<Package, Error> {
        self.write_package(package_path(id, "/retention/extensions")?, told).await
    }

    /// Deletes a package, with all files that no other package contains. It needs an API token with the scope `admin`.
    ///
    /// # Errors
    /// `not-found`, `package-held`, `forbidden`, or the retries are exhausted.
    pub async fn delete_package(&self, id: &str) -> Result<(), Error> {
        let call = Call { method: Method::DELETE, ..Call::get(package_path(id, "")?) };
        no_content(&self.call(&self.with_idempotency_key(call, VersionPrecondition::NotReplaced)).await?)
    }

    /// The manifest of a package, as canonical CBOR. Its bytes are checked against the digest of the package.
    ///
    /// # Errors
    /// `not-found`, `package-open`, or the retries are exhausted.
    pub async fn manifest(&self, package: &Package) -> Result<Bytes, Error> {
        let mut call =
            Call { answer_bytes_max: MANIFEST_BYTES_MAX, ..Call::get(package_path(&package.id, "/manifest")?) };
        call.headers.insert(ACCEPT, HeaderValue::from_static("application/cbor, application/problem+json"));
        let answer = match self.call(&call).await {
            Err(error) if may_lag(&error) => {
                Consistency::Latest.add_to(&mut call.headers);
                self.call(&call).await?
            }
            answer => answer?,
        };
        let digest = Digest::of(&answer.body).to_string();
        if package.manifest_digest.as_ref().is_none_or(|expected| *expected == digest) {
            return Ok(answer.body);
        }
        Err(unexpected(answer.status, "the manifest is not what its digest names", Repeat::Read))
    }

    /// Downloads the bytes with this digest, from an offset on.
    ///
    /// # Errors
    /// `not-found`, or the retries are exhausted.
    pub async fn download(&self, digest: &Digest, from: u64) -> Result<Download, Error> {
        match self.download_as_of(digest, from, Consistency::Local).await {
            Err(error) if may_lag(&error) => self.download_as_of(digest, from, Consistency::Latest).await,
            download => download,
        }
    }

    async fn download_as_of(&self, digest: &Digest, from: u64, consistency: Consistency) -> Result<Download, Error> {
        let mut path = "/blobs/".to_owned();
        push_segment(&mut path, "the digest", &digest.to_string()).map_err(Error::unsent)?;
        let mut headers = HeaderMap::new();
        consistency.add_to(&mut headers);
        if from > 0 {
            let range = HeaderValue::try_from(format!("bytes={from}-"));
            headers.insert(RANGE, range.expect("digits are visible ASCII"));
        }
        let wanted = if from > 0 { StatusCode::PARTIAL_CONTENT } else { StatusCode::OK };
        let shared = self.shared();
        // A node that lacks the bytes fetches them first.
        let silence = shared.timeout.saturating_add(KEEPING_TIME_MAX);
        let (mut at, mut attempts) = (shared.pool.pick().await, Attempts::begin());
        loop {
            let asking = shared.pool.transport(at).send(Method::GET, &path, headers.clone(), empty_body());
            let failure = match tokio::time::timeout(silence, asking).await {
                Ok(Ok(answer)) if answer.status() == wanted => {
                    shared.pool.succeeded(at);
                    return Ok(Download { body: answer.into_body(), silence });
                }
                Ok(Ok(answer)) => read_refusal(answer).await,
                Ok(Err(cause)) => cause.into(),
                Err(_) => Cause::Timeout { after: silence }.into(),
            };
            at = attempts.retry(at, failure, Repeat::Read, shared).await?;
        }
    }
}

/// A download.
#[derive(Debug)]
pub struct Download {
    body: Incoming,
    silence: Duration,
}

impl Download {
    /// The next bytes; `None` at the end.
    ///
    /// # Errors
    /// The connection was lost: continue with [`Client::download`] at this offset.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Cause> {
        loop {
            let frame = tokio::time::timeout(self.silence, self.body.frame()).await;
            match frame.map_err(|_| Cause::Timeout { after: self.silence })? {
                None => return Ok(None),
                Some(Err(error)) => return Err(Cause::Dropped(TransportError::body(error))),
                Some(Ok(frame)) => {
                    if let Ok(bytes) = frame.into_data() {
                        return Ok(Some(bytes));
                    }
                }
            }
        }
    }
}

/// Whether the node may not have a package yet that another node has shown.
fn may_lag(error: &Error) -> bool {
    matches!(error.kind(), Some(Kind::NotFound | Kind::PackageOpen))
}

fn package_path(id: &str, rest: &str) -> Result<String, Error> {
    let mut path = "/packages/".to_owned();
    push_segment(&mut path, "the package's id", id).map_err(Error::unsent)?;
    Ok(path + rest)
}

/// The files in a manifest; `None` if the bytes are not a manifest of this version.
#[must_use]
pub fn manifest_files(manifest: &[u8]) -> Option<Vec<ManifestFile>> {
    let Value::Map(fields) = Value::from_cbor(manifest).ok()? else { return None };
    let (Value::Integer(1), Value::List(files)) = (fields.get("manifest_version")?, fields.get("files")?) else {
        return None;
    };
    let file = |file: &Value| {
        let Value::Map(fields) = file else { return None };
        let (Value::Text(path), Value::Text(media_type), Value::Integer(size), Value::Text(blake3)) =
            (fields.get("relative_path")?, fields.get("media_type")?, fields.get("size")?, fields.get("blake3")?)
        else {
            return None;
        };
        Some(ManifestFile {
            path: RelativePath::parse(&**path).ok()?,
            media_type: media_type.clone(),
            executable: fields.get("executable") == Some(&Value::Boolean(true)),
            size: u64::try_from(*size).ok()?,
            digest: format!("blake3:{blake3}").parse().ok()?,
        })
    };
    files.iter().map(file).collect()
}
