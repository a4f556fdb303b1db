//! The horizon: the last purge that the members agreed on under protocol 7 or older.
//!
//! They purged tombstones too, so a node that was offline could bring retired artifacts back. Therefore facts pass only between nodes
//! with the same horizon. It changes only when a node joins a cluster that has one.

use plimsoll_domain::projection::{Fingerprint, Horizon};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::v1::{self, StoredFact, StoredHorizon};
use tokio::sync::watch;

use crate::engine::{Direction, KeyRange, Table};
use crate::error::{ReadError, WriteError};
use crate::projection::commit::request::Work;
use crate::projection::pages::YIELD_ROWS;
use crate::projection::projections::Projections;
use crate::projection::{layout, packed_facts};

/// Rows that are removed at a time.
const ROWS_MAX: usize = 1_024;

impl Projections {
    pub fn horizon(&self) -> Horizon {
        *self.horizon.borrow()
    }

    pub fn watch_horizon(&self) -> watch::Receiver<Horizon> {
        self.horizon.subscribe()
    }

    /// Takes over a later horizon of other members, if this store has the facts that they had before they purged, or none from then.
    /// Returns whether it did. To be followed by [`Projections::finish_agreed_purge`].
    pub async fn adopt(&self, horizon: Horizon) -> Result<bool, WriteError> {
        let facts = self.facts_up_to(horizon.until).await?;
        if facts.count > 0 && facts != horizon.facts {
            return Ok(false);
        }
        self.set_horizon(StoredHorizon { reached: horizon, is_forgetting: true, promised: None }).await?;
        Ok(true)
    }

    /// Finishes an agreed purge that this version has adopted, or an earlier one has begun. Call it before facts are sent to peers.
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
        self.set_horizon(StoredHorizon { reached: stored.reached, is_forgetting: false, promised: None }).await
    }

    async fn set_horizon(&self, stored: StoredHorizon) -> Result<(), WriteError> {
        let rows = vec![(layout::HORIZON.to_vec(), Some(v1::encode_horizon(stored))), (layout::BINDING.to_vec(), None)];
        self.write_durably(Work::Meta(rows)).await?;
        let is_new = |known: &mut _| std::mem::replace(known, stored.reached) != stored.reached;
        self.horizon.send_if_modified(is_new);
        Ok(())
    }

    /// The fingerprint of the facts from up to a moment. Reads the whole log.
    async fn facts_up_to(&self, until: UnixNanos) -> Result<Fingerprint, ReadError> {
        let mut found = Fingerprint::default();
        for (at, pack) in self.engine.scan(Table::Log, KeyRange::prefix(&[]), Direction::Forward).enumerate() {
            let (key, pack) = pack?;
            for (_, record) in packed_facts::facts_of(&key, &pack)? {
                if v1::decode_fact_stamps(record)?.0.time <= until {
                    let StoredFact { tenant, fact } = v1::decode_fact(record)?;
                    found.add(&tenant, &fact);
                }
            }
            if at % YIELD_ROWS == 0 {
                tokio::task::yield_now().await;
            }
        }
        Ok(found)
    }
}
