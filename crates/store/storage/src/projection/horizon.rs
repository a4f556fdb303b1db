//! The horizon: the last purge that the members agreed on under release 0.1.2 or earlier. A store may still have to finish it.

use plimsoll_wire::record::v1::{self, StoredHorizon};

use crate::engine::{Direction, KeyRange, Table};
use crate::error::{ReadError, WriteError};
use crate::projection::commit::request::Work;
use crate::projection::layout;
use crate::projection::projections::Projections;

/// Rows that are removed at a time.
const ROWS_MAX: usize = 1_024;

impl Projections {
    /// Finishes an agreed purge that an earlier release has begun. Call it before facts are sent to peers.
    ///
    /// # Errors
    /// See [`WriteError`]. It goes on the next time.
    pub async fn finish_agreed_purge(&self) -> Result<(), WriteError> {
        let stored = layout::read_meta(&*self.engine, layout::HORIZON, v1::decode_horizon)?;
        if !stored.is_forgetting && stored.promised.is_none() {
            return Ok(());
        }
        if stored.is_forgetting {
            self.purge(stored.reached.until).await?;
        }
        loop {
            let listed = self.engine.scan(Table::Meta, KeyRange::prefix(layout::FORGET_PREFIX), Direction::Forward);
            let rows = listed.take(ROWS_MAX).map(|row| Ok((row?.0, None))).collect::<Result<Vec<_>, ReadError>>()?;
            if rows.is_empty() {
                break;
            }
            self.write_durably(Work::Meta(rows)).await?;
        }
        let finished =
            v1::encode_horizon(StoredHorizon { reached: stored.reached, is_forgetting: false, promised: None });
        let rows = vec![(layout::HORIZON.to_vec(), Some(finished)), (layout::BINDING.to_vec(), None)];
        self.write_durably(Work::Meta(rows)).await
    }
}
