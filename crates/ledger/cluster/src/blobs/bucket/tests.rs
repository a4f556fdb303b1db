use std::fmt;
use std::ops::Range;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt as _, stream};
use object_store::memory::InMemory;
use object_store::{
    CopyOptions, Error, GetResult, GetResultPayload, ListResult, MultipartUpload, PutMultipartOptions, PutOptions,
    PutResult, Result,
};
use plimsoll_ledger_domain::packages::Sha256;
use plimsoll_ledger_storage::blobs::Blobs;
use tokio::time::sleep;

use super::*;
use crate::blobs::BlobStore;

/// A storage that breaks each download after some bytes, takes a while for its end, and says of what is missing that it may not be read.
#[derive(Debug)]
struct FlakyStore {
    inner: InMemory,
    bytes_at_once: usize,
}

fn flaky(bytes_at_once: usize) -> Bucket {
    Bucket::new(Arc::new(FlakyStore { inner: InMemory::new(), bytes_at_once }), Path::from("team"), 1)
}

impl fmt::Display for FlakyStore {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("difficult")
    }
}

fn failed() -> Error {
    Error::Generic { store: "difficult", source: "the connection broke".into() }
}

#[async_trait]
impl ObjectStore for FlakyStore {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.inner.put_opts(location, payload, options).await
    }

    async fn put_multipart_opts(&self, at: &Path, options: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        self.inner.put_multipart_opts(at, options).await
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let found = self.inner.get_opts(location, options).await.map_err(|error| match error {
            Error::NotFound { path, source } => Error::PermissionDenied { path, source },
            error => error,
        })?;
        let (meta, range, attributes) = (found.meta.clone(), found.range.clone(), found.attributes.clone());
        let extensions = found.extensions.clone();
        let bytes = found.bytes().await?;
        let pieces = match bytes.len() {
            length if length <= self.bytes_at_once => vec![Ok(bytes)],
            _ => vec![Ok(bytes.slice(..self.bytes_at_once)), Err(failed())],
        };
        let end = stream::once(sleep(Duration::from_millis(10))).filter_map(|()| async { None });
        let payload = GetResultPayload::Stream(stream::iter(pieces).chain(end).boxed());
        Ok(GetResult { payload, meta, range, attributes, extensions })
    }

    async fn get_ranges(&self, location: &Path, ranges: &[Range<u64>]) -> Result<Vec<bytes::Bytes>> {
        self.inner.get_ranges(location, ranges).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.inner.delete_stream(locations)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.inner.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.inner.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.inner.copy_opts(from, to, options).await
    }
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_download_resumes_at_its_offset() {
    let folder = tempfile::tempdir().unwrap();
    let blobs = Blobs::open(folder.path()).unwrap();
    let bucket = flaky(3);
    let (tenant, bytes) = (TenantId::parse("acme").unwrap(), b"0123456789");
    let blob = Blob { digest: Digest::of(bytes), sha256: Sha256::new([0; 32]), size: 10 };
    let name = bucket.new_name(&tenant, &blob.digest, Sequence::default());
    bucket.storage.put(&name, bytes.to_vec().into()).await.unwrap();
    let receive = || Receiving::begin(blobs.clone(), tenant.clone());
    assert!(bucket.fetch(&tenant, &blob, receive).await.unwrap());
    assert!(blobs.is_here(&tenant, &blob).unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_missing_marker_is_distinguished_from_permission_denied() {
    let bucket = flaky(3);
    let note = Path::from("team/ledger");
    assert_eq!(bucket.read_marker(&note).await.unwrap(), None);
    bucket.storage.put(&Path::from("team/ledgers"), "other".into()).await.unwrap();
    assert_eq!(bucket.read_marker(&note).await.unwrap(), None);
    bucket.storage.put(&note, "1".into()).await.unwrap();
    assert_eq!(bucket.read_marker(&note).await.unwrap().as_deref(), Some("1"));
    let denied = Error::PermissionDenied { path: note.to_string(), source: "no".into() };
    assert!(!bucket.is_missing(&denied, &note).await.unwrap(), "it is there, and must not be overwritten");
}

fn blob_of(bytes: &[u8]) -> Blob {
    Blob { digest: Digest::of(bytes), sha256: Sha256::new([0; 32]), size: bytes.len() as u64 }
}

#[tokio::test(start_paused = true)]
async fn a_read_skips_a_damaged_object_if_an_intact_copy_exists() {
    let folder = tempfile::tempdir().unwrap();
    let (tenant, blob, bucket) = (TenantId::parse("acme").unwrap(), blob_of(b"right"), flaky(100));
    for (since, bytes) in [(1, "right"), (2, "wrong")] {
        let name = bucket.new_name(&tenant, &blob.digest, Sequence::new(since));
        bucket.storage.put(&name, bytes.into()).await.unwrap();
    }
    let store = BlobStore::alone(Blobs::open(folder.path()).unwrap()).with_bucket(Some(bucket));
    let mut reader = store.read(&tenant, &blob, 0, blob.size).await.unwrap();
    assert_eq!(reader.next().await.unwrap().as_deref(), Some(b"right".as_slice()));
}

#[tokio::test(start_paused = true)]
async fn a_large_evicted_file_is_streamed_while_it_is_fetched_from_the_bucket() {
    let folder = tempfile::tempdir().unwrap();
    let (tenant, blobs) = (TenantId::parse("acme").unwrap(), Blobs::open(folder.path()).unwrap());
    let store = BlobStore::alone(blobs.clone()).with_bucket(Some(flaky(512 << 10)));
    let mut receiving = store.receive(&tenant);
    receiving.write(vec![7; 600 << 10].into()).await.unwrap();
    let blob = receiving.finish().await.unwrap();
    store.replicate(&tenant, &blob).await.unwrap();
    blobs.evict(&tenant, &blob.digest).unwrap();
    let mut reader = store.read(&tenant, &blob, 0, blob.size).await.unwrap();
    assert!(reader.next().await.unwrap().is_some());
    assert!(!blobs.is_here(&tenant, &blob).unwrap(), "the rest is on its way");
}
