//! Keeps the contents that lose to another one under the same transition id: a whole transition, or the resolution of a ref.

use plimsoll_domain::id::TenantId;
use plimsoll_domain::projection::{Fact, FactKey};
use plimsoll_wire::record::v1;

use crate::engine::Table;
use crate::error::ReadError;
use crate::projection::commit::committer::Group;
use crate::projection::layout;

/// The most that is kept for one artifact: the first ones.
pub const REUSES_MAX: usize = 16;

/// A content that is kept, as a row.
pub(crate) type Reuse = (Vec<u8>, Vec<u8>);

impl Group<'_> {
    /// The rows that keep `lost`, which had the transition id that `standing` has, with both artifacts: none where there
    /// are as many as are kept.
    pub(crate) fn reuse(&self, tenant: &TenantId, standing: &Fact, lost: &Fact) -> Result<Vec<Reuse>, ReadError> {
        let mut artifacts = vec![standing.artifact(), lost.artifact()];
        artifacts.dedup();
        let mut rows = Vec::new();
        for artifact in artifacts {
            let prefix = layout::reuses(tenant, artifact);
            if self.staging.scan(Table::Meta, &prefix)?.len() < REUSES_MAX {
                let key = [&prefix[..], &FactKey::of(tenant, lost).bytes()].concat();
                rows.push((key, v1::encode_fact(tenant, lost)));
            }
        }
        Ok(rows)
    }

    /// Keeps them.
    pub(crate) fn keep_reuse(&mut self, rows: Vec<Reuse>) {
        for (key, lost) in rows {
            self.staging.put(Table::Meta, key, lost);
        }
    }
}
