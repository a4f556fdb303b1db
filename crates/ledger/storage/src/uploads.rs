//! Reads uploads.

use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::{Blob, Upload, UploadId};
use plimsoll_ledger_domain::{Row, rows};
use plimsoll_ledger_wire::record::decode_row;
use plimsoll_storage::engine::{Direction, KeyRange, Table};

use super::{Ledger, LedgerError, layout};

impl Ledger {
    /// An upload, which may have ended.
    pub fn upload(&self, tenant: &TenantId, id: UploadId) -> Result<Option<Upload>, LedgerError> {
        rows::upload(&self.tenant(tenant), id)
    }

    /// The first parts of an upload that are kept, each with where it begins.
    pub fn parts(&self, tenant: &TenantId, upload: UploadId, limit: usize) -> Result<Vec<(u64, Blob)>, LedgerError> {
        let range = KeyRange::prefix(&layout::parts(tenant, upload));
        let rows = self.engine().scan(Table::LedgerState, range, Direction::Forward).take(limit);
        let parts = rows.map(|row| match decode_row(&row?.1)? {
            Row::Part(_, offset, blob) => Ok(Some((offset, blob))),
            _ => Ok(None),
        });
        Ok(parts.collect::<Result<Vec<_>, LedgerError>>()?.into_iter().flatten().collect())
    }

    /// Uploads for which something is to be done at a time: parts go, or all of it.
    pub fn due_uploads(&self, tenant: &TenantId, now: UnixNanos, limit: usize) -> Result<Vec<Upload>, LedgerError> {
        let range = KeyRange::prefix(&layout::due_uploads(tenant));
        // One that has ended is listed by the time of that event.
        let until = now.max(self.stream_head(tenant)?.last_at);
        let mut uploads = Vec::new();
        for row in self.engine().scan(Table::LedgerState, range, Direction::Forward) {
            match decode_row(&row?.1)? {
                Row::UploadDue(at, upload) if at <= until && uploads.len() < limit => {
                    uploads.extend(self.upload(tenant, upload)?.filter(|upload| upload.is_due(now)));
                }
                _ => break,
            }
        }
        Ok(uploads)
    }
}
