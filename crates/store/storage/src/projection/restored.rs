//! A store that was put back from a snapshot. Its feed goes on differently than it once did, and it lacks facts that its node had stamped.

use plimsoll_wire::record::v1::{self, StoredIdentity};

use crate::engine::{Batch, Engine, Table};
use crate::error::{ReadError, WriteError};
use crate::format::{self, FormatError};
use crate::projection::commit::request::Work;
use crate::projection::layout;
use crate::projection::projections::Projections;

impl Projections {
    /// Notes that an engine was restored, before it is opened. It gets the incarnation of `fresh`, which voids all positions in its feed.
    ///
    /// # Errors
    /// As of [`Projections::open`].
    pub fn set_restored(engine: &dyn Engine, fresh: StoredIdentity) -> Result<(), FormatError> {
        let (_, identity) = format::open(engine, fresh)?;
        let identity = StoredIdentity { incarnation: fresh.incarnation, ..identity };
        let mut batch = Batch::default();
        batch.put(Table::Meta, layout::IDENTITY.to_vec(), v1::encode_identity(identity));
        batch.put(Table::Meta, layout::RESTORED.to_vec(), v1::encode_number(0));
        engine.commit(batch)?;
        Ok(engine.sync()?)
    }

    /// Whether the store was restored, and [`Projections::clear_restored`] was not called since.
    pub fn is_restored(&self) -> Result<bool, ReadError> {
        Ok(self.engine.get(Table::Meta, layout::RESTORED)?.is_some())
    }

    /// Notes that the store has all facts back that other members had.
    pub async fn clear_restored(&self) -> Result<(), WriteError> {
        self.write_durably(Work::Meta(vec![(layout::RESTORED.to_vec(), None)])).await
    }
}
