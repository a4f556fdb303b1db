//! Reads all data of one node, for a backup. These requests need the scope `backup`, and a client of [one node](Client::at_node).

use std::time::Duration;

use bytes::{Buf as _, Bytes};
use plimsoll_wire::http::v1::{BackupCompleted, BackupFile, BackupFileList, BackupPoint, BackupTenant};

use crate::attempts::Repeat;
use crate::call::{Call, Client, no_content, unexpected};
use crate::endpoint::push_query;
use crate::error::Error;

/// The node waits for a quorum, or fetches a whole file from another node before it sends the first piece.
const POINT_TIME_MAX: Duration = Duration::from_secs(30);
const PIECE_TIME_MAX: Duration = Duration::from_secs(600);

/// A page of facts or events.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BackupPage {
    /// Where the next page begins.
    pub cursor: u64,
    /// The records, as in [`plimsoll_wire::backup`].
    pub records: Bytes,
}

impl Client {
    /// Reads how far the node's data has come.
    ///
    /// # Errors
    /// `forbidden`; `not-ready` while the node catches up; or the retries are exhausted.
    pub async fn backup_point(&self) -> Result<BackupPoint, Error> {
        self.call_json(&Call { takes: POINT_TIME_MAX, ..Call::get("/backup".to_owned()) }).await
    }

    /// Reads the facts after a cursor, which is 0 at first.
    ///
    /// # Errors
    /// `position-gone` if the point is that of another node, or the retries are exhausted.
    pub async fn backup_facts(&self, point: &BackupPoint, after: u64) -> Result<BackupPage, Error> {
        self.backup_page(path("/backup/facts", [("position", &point.position), ("after", &after.to_string())])).await
    }

    /// Reads the managed API tokens after a cursor, which is 0 at first. An empty page is the last.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn backup_tokens(&self, after: u64) -> Result<BackupPage, Error> {
        self.backup_page(path("/backup/tokens", [("after", &after.to_string())])).await
    }

    /// Reads a tenant's events after a cursor, which is 0 at first, up to the point.
    ///
    /// # Errors
    /// `position-gone` if the ledger was replaced, or the retries are exhausted.
    pub async fn backup_events(
        &self,
        point: &BackupPoint,
        tenant: &BackupTenant,
        after: u64,
    ) -> Result<BackupPage, Error> {
        self.backup_page(path(&of_tenant("/backup/events", point, tenant), [("after", &after.to_string())])).await
    }

    /// Lists all contents that a tenant's files refer to at the point, and perhaps some newer ones.
    ///
    /// # Errors
    /// `position-gone` if one was dropped since, or the retries are exhausted.
    pub async fn backup_files(&self, point: &BackupPoint, tenant: &BackupTenant) -> Result<Vec<BackupFile>, Error> {
        let mut files: Vec<BackupFile> = Vec::new();
        loop {
            let mut path = of_tenant("/backup/files", point, tenant);
            if let Some(last) = files.last() {
                push_query(&mut path, "after", &last.digest);
            }
            let BackupFileList { items } = self.call_json(&Call::get(path)).await?;
            if items.is_empty() {
                return Ok(files);
            }
            files.extend(items);
        }
    }

    /// Reads [`PIECE_BYTES`](plimsoll_wire::backup::PIECE_BYTES) of a content, or its rest.
    ///
    /// # Errors
    /// `position-gone` if it was dropped, or the retries are exhausted.
    pub async fn backup_piece(&self, tenant: &BackupTenant, file: &BackupFile, offset: u64) -> Result<Bytes, Error> {
        let path = path(
            "/backup/piece",
            [("tenant", &tenant.name), ("digest", &file.digest), ("offset", &offset.to_string())],
        );
        Ok(self.call(&Call { takes: PIECE_TIME_MAX, ..Call::get(path) }).await?.body)
    }

    /// Tells the node that the backup of a point is stored and verified.
    ///
    /// # Errors
    /// The retries are exhausted.
    pub async fn report_backup(&self, point: &BackupPoint) -> Result<(), Error> {
        let report = BackupCompleted { time: point.time.clone() };
        no_content(&self.call(&Call::post_json("/backup/completed", &report, Repeat::Idempotent)).await?)
    }

    async fn backup_page(&self, path: String) -> Result<BackupPage, Error> {
        let mut answer = self.call(&Call::get(path)).await?;
        let cursor =
            answer.body.try_get_u64().map_err(|_| unexpected(answer.status, "the page has no cursor", Repeat::Read))?;
        Ok(BackupPage { cursor, records: answer.body })
    }
}

fn of_tenant(route: &str, point: &BackupPoint, tenant: &BackupTenant) -> String {
    path(route, [("ledger", &point.ledger), ("tenant", &tenant.name), ("up_to", &tenant.events.to_string())])
}

fn path<const COUNT: usize>(start: &str, query: [(&str, &str); COUNT]) -> String {
    let mut path = start.to_owned();
    query.into_iter().for_each(|(name, value)| push_query(&mut path, name, value));
    path
}
