//! Backups in a bucket of S3, or of a compatible server. The variables are those of the command line of AWS.

use std::cell::Cell;
use std::env;
use std::sync::Arc;

use anyhow::{Result, anyhow};
use bytes::Bytes;
use futures_util::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};
use plimsoll_node::shared_storage::{open_bucket, open_bucket_with_checksums};

use super::listed::Listed;
use crate::failure::Failure;

pub(super) struct Bucket {
    store: Arc<dyn ObjectStore>,
    /// The same, with a checksum in each upload. Object Lock requires that, and some servers refuse it.
    with_checksums: Arc<dyn ObjectStore>,
    needs_checksums: Cell<bool>,
    folder: Path,
}

impl Bucket {
    /// `name` is that of the bucket, and the folder in it.
    pub(super) fn open(name: &str) -> Result<Self, Failure> {
        let variable =
            |name: &str| env::var(name).ok().map(|value| value.trim().to_owned()).filter(|value| !value.is_empty());
        let refused = |rule: &str| Failure::Config { detail: format!("cannot use s3://{name}: {rule}") };
        let (id, secret) = variable("AWS_ACCESS_KEY_ID")
            .zip(variable("AWS_SECRET_ACCESS_KEY"))
            .ok_or_else(|| refused("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"))?;
        let key =
            [Some(id), Some(secret), variable("AWS_SESSION_TOKEN")].into_iter().flatten().collect::<Vec<_>>().join(":");
        let region =
            variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION")).unwrap_or_else(|| "us-east-1".to_owned());
        let server = variable("AWS_ENDPOINT_URL_S3").or_else(|| variable("AWS_ENDPOINT_URL"));
        let server = server.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
        let address = format!("{}/{name}", server.trim_end_matches('/'));
        let (store, folder) = open_bucket(&address, &region, &key).map_err(|rule| refused(&rule))?;
        let (with_checksums, _) = open_bucket_with_checksums(&address, &region, &key).map_err(|rule| refused(&rule))?;
        Ok(Self { store, with_checksums, needs_checksums: Cell::new(false), folder })
    }

    pub(super) async fn list(&self, folder: &str) -> Result<Vec<Listed>> {
        let files = self.store.list(Some(&self.path(folder))).map_ok(|object| Listed {
            name: object.location.filename().unwrap_or_default().to_owned(),
            bytes: object.size,
            written_at: object.last_modified.timestamp(),
        });
        files.try_collect().await.map_err(shortened)
    }

    pub(super) async fn get(&self, name: &str) -> Result<Option<Bytes>> {
        match self.store.get(&self.path(name)).await {
            // A bucket or a gateway that is gone answers 404 too.
            Err(error @ object_store::Error::NotFound { .. }) if error.to_string().contains("NoSuchKey") => Ok(None),
            found => found.map_err(shortened)?.bytes().await.map(Some).map_err(shortened),
        }
    }

    pub(super) async fn put(&self, name: &str, bytes: Bytes) -> Result<()> {
        let path = self.path(name);
        if !self.needs_checksums.get() {
            match self.store.put(&path, bytes.clone().into()).await {
                Err(error) if asks_for_checksum(&error) => self.needs_checksums.set(true),
                written => return written.map(drop).map_err(shortened),
            }
        }
        self.with_checksums.put(&path, bytes.into()).await.map(drop).map_err(shortened)
    }

    pub(super) async fn delete(&self, name: &str) -> Result<()> {
        self.store.delete(&self.path(name)).await.map_err(shortened)
    }

    fn path(&self, name: &str) -> Path {
        self.folder.parts().chain(name.split('/').map(Into::into)).collect()
    }
}

/// Servers name one of the two headers that they would accept.
fn asks_for_checksum(error: &object_store::Error) -> bool {
    let text = error.to_string().to_ascii_lowercase();
    text.contains("content-md5") || text.contains("x-amz-checksum")
}

/// The library repeats the server's XML in each of an error's causes. Its code and message are what helps.
#[expect(clippy::needless_pass_by_value, reason = "it is given to `map_err`")]
fn shortened(error: object_store::Error) -> anyhow::Error {
    let text = error.to_string();
    let element = |name: &str| Some(text.split_once(&format!("<{name}>"))?.1.split_once('<')?.0);
    match (element("Code"), element("Message")) {
        (Some(code), Some(message)) => anyhow!("the server has answered {code}: {message}"),
        (Some(code), None) => anyhow!("the server has answered {code}"),
        (None, _) => anyhow!("{text}"),
    }
}
