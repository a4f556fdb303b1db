//! Reads events from the end, and finds one by its time.

use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_wire::record::{RecordedEvent, decode_event};
use plimsoll_storage::engine::{Direction, KeyRange, Table};

use super::{Ledger, LedgerError, layout};

/// The events of one batch have the same time, and a batch has no more than this.
const SAME_TIME_MAX: usize = 512;

impl Ledger {
    /// A tenant's events, newest first.
    pub fn recent_events(&self, tenant: &TenantId) -> impl Iterator<Item = Result<RecordedEvent, LedgerError>> {
        self.scan_events(KeyRange::prefix(&layout::of_tenant(tenant)), Direction::Backward)
    }

    /// The first event about a subject at exactly this time. Times never decrease, so this is a binary search.
    pub fn event_at(
        &self,
        tenant: &TenantId,
        time: UnixNanos,
        subject_id: &str,
    ) -> Result<Option<RecordedEvent>, LedgerError> {
        // The last event before the time is in this range; 0 stands for none.
        let (mut low, mut high) = (0, self.stream_head(tenant)?.last.number());
        while low < high {
            let middle = high - (high - low) / 2;
            if self.event(tenant, Sequence::new(middle))?.is_some_and(|event| event.origin.created_at < time) {
                low = middle;
            } else {
                high = middle - 1;
            }
        }
        let range = KeyRange::prefix_after(&layout::of_tenant(tenant), layout::event(tenant, Sequence::new(low)));
        for event in self.scan_events(range, Direction::Forward).take(SAME_TIME_MAX) {
            let event = event?;
            if event.origin.created_at != time {
                break;
            }
            if event.kind.subject_id == subject_id {
                return Ok(Some(event));
            }
        }
        Ok(None)
    }

    fn scan_events(
        &self,
        range: KeyRange,
        direction: Direction,
    ) -> impl Iterator<Item = Result<RecordedEvent, LedgerError>> + use<'_> {
        self.engine().scan(Table::LedgerEvent, range, direction).map(|row| Ok(decode_event(&row?.1)?))
    }
}
