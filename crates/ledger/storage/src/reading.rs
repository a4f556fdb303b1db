//! Reads a ledger's copy.

use std::fmt;
use std::ops::Bound;
use std::sync::Arc;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{SeatId, TenantId};
use plimsoll_ledger_domain::{Row, Rows as _, Sequence, StreamHead, Text, rows};
use plimsoll_ledger_wire::record::{
    Ballot, FormerLedger, LogEntry, LogPlace, RecordedEvent, StoredApplied, StoredSeat, TextPart, decode_applied,
    decode_ballot, decode_event, decode_former, decode_log_entry, decode_log_place, decode_row, decode_seat,
};
use plimsoll_storage::engine::{Direction, Engine, KeyRange, Table};
use plimsoll_wire::record::{RecordError, v1};

use super::row_changes::RowChanges;
use super::{FORMAT, LedgerError, TenantState, layout};

/// The handle that reads a node's copy of the ledger. Cheap to clone.
#[derive(Clone)]
pub struct Ledger {
    engine: Arc<dyn Engine>,
    /// The row changes that its writer makes.
    pub(super) changes: Arc<RowChanges>,
}

impl fmt::Debug for Ledger {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Ledger").finish_non_exhaustive()
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogEnds {
    /// The last entry that was taken out at the front.
    pub purged: Option<LogPlace>,
    pub last: Option<LogPlace>,
}

/// Some events of a tenant, in their order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventPage {
    pub events: Vec<RecordedEvent>,
    /// The last one that was looked at.
    pub up_to: Sequence,
}

impl Ledger {
    /// Opens the copy in an engine, which may be empty.
    ///
    /// # Errors
    /// [`LedgerError::Newer`], or an error of the engine.
    pub fn open(engine: Arc<dyn Engine>) -> Result<Self, LedgerError> {
        if let Some(value) = engine.get(Table::LedgerMeta, layout::FORMAT)? {
            let found = v1::decode_number(&value)?;
            if found > FORMAT {
                return Err(LedgerError::Newer { found, readable: FORMAT });
            }
        }
        Ok(Self { engine, changes: Arc::default() })
    }

    /// Whether damage was found in the data directory, be it in the ledger or in the statuses.
    pub fn is_on_damaged_disk(&self) -> bool {
        self.engine.damage().is_some()
    }

    /// Records the damage that the error of a read shows, if it shows any.
    pub fn note_damage(&self, error: &LedgerError) {
        if let Some(row) = error.bad_row() {
            self.engine.note_damage(&row);
        }
    }

    pub(super) fn engine(&self) -> &dyn Engine {
        &*self.engine
    }

    fn meta<Value>(
        &self,
        key: &[u8],
        decode: impl FnOnce(&[u8]) -> Result<Value, RecordError>,
    ) -> Result<Option<Value>, LedgerError> {
        Ok(self.engine.get(Table::LedgerMeta, key)?.map(|value| decode(&value)).transpose()?)
    }

    /// The ledger and the seat of this copy; `None` before it has one.
    pub fn seat(&self) -> Result<Option<StoredSeat>, LedgerError> {
        self.meta(layout::SEAT, decode_seat)
    }

    /// The ledgers that this one went on from, the latest last.
    pub fn former(&self) -> Result<Vec<FormerLedger>, LedgerError> {
        Ok(self.meta(layout::FORMER, decode_former)?.unwrap_or_default())
    }

    /// The seat's last vote.
    pub fn ballot(&self) -> Result<Option<Ballot>, LedgerError> {
        self.meta(layout::BALLOT, decode_ballot)
    }

    pub fn applied(&self) -> Result<StoredApplied, LedgerError> {
        Ok(self.meta(layout::APPLIED, decode_applied)?.unwrap_or_default())
    }

    /// The latest entry whose effects readers may have seen. A power cut may lose applied state, but neither the log nor the note of
    /// [`LedgerWriter::note_ahead`].
    ///
    /// [`LedgerWriter::note_ahead`]: super::LedgerWriter::note_ahead
    pub fn shown_up_to(&self) -> Result<u64, LedgerError> {
        let last = self.log_ends()?.last.map_or(0, |last| last.index);
        Ok(last.max(self.meta(layout::AHEAD, v1::decode_number)?.unwrap_or_default()))
    }

    /// Up to which entry another seat was seen to have the committed log, or 0.
    pub fn witnessed(&self, seat: SeatId) -> Result<u64, LedgerError> {
        Ok(self.meta(&layout::witnessed(seat), v1::decode_number)?.unwrap_or_default())
    }

    pub fn log_ends(&self) -> Result<LogEnds, LedgerError> {
        let purged = self.meta(layout::PURGED, decode_log_place)?;
        let last = self.engine.scan(Table::LedgerLog, KeyRange::prefix(&[]), Direction::Backward).next().transpose()?;
        let last = last.map(|(_, value)| decode_log_entry(&value)).transpose()?;
        // A crash during a purge leaves entries behind that count as purged. After a snapshot, even the last one may be among them.
        let is_kept = |place: &LogPlace| purged.is_none_or(|purged| place.index > purged.index);
        Ok(LogEnds { purged, last: last.map(|entry| entry.place).filter(is_kept).or(purged) })
    }

    /// Entries of the log from an index up to another one, which is not among them: all, or the first few, of `bytes_max` and one
    /// entry more.
    pub fn log_entries(&self, from: u64, before: u64, bytes_max: usize) -> Result<Vec<LogEntry>, LedgerError> {
        let range = KeyRange {
            start: Bound::Included(layout::log_entry(from)),
            end: Bound::Excluded(layout::log_entry(before.max(from))),
        };
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for row in self.engine.scan(Table::LedgerLog, range, Direction::Forward) {
            let (_, value) = row?;
            bytes += value.len();
            entries.push(decode_log_entry(&value)?);
            if bytes > bytes_max {
                break;
            }
        }
        Ok(entries)
    }

    pub fn tenant(&self, tenant: &TenantId) -> TenantState {
        TenantState::new(self.clone(), tenant.clone())
    }

    /// The rows of a tenant in a range, which are all of the kind that `pick` takes.
    pub(super) fn scan_rows<Value>(
        &self,
        tenant: &TenantId,
        (range, direction): (KeyRange, Direction),
        pick: impl Fn(Row) -> Option<Value>,
    ) -> impl Iterator<Item = Result<Value, LedgerError>> {
        self.engine.scan(Table::LedgerState, range, direction).map(move |row| {
            pick(decode_row(&row?.1)?).ok_or_else(|| self.tenant(tenant).damaged("a row is not the one of its key"))
        })
    }

    /// How far the events of a tenant have come.
    pub fn stream_head(&self, tenant: &TenantId) -> Result<StreamHead, LedgerError> {
        rows::stream_head(&self.tenant(tenant))
    }

    /// All tenants that have events, with how far these have come.
    pub fn stream_heads(&self) -> Result<Vec<(TenantId, StreamHead)>, LedgerError> {
        let mut stream_heads = Vec::new();
        let mut from = KeyRange::prefix(&[]);
        loop {
            let first = self.engine.scan(Table::LedgerState, from, Direction::Forward).next().transpose()?;
            let Some(tenant) = first.and_then(|(key, _)| layout::tenant_of(&key)) else { return Ok(stream_heads) };
            from = KeyRange::from_key(layout::after_tenant(&tenant));
            stream_heads.push((tenant.clone(), self.stream_head(&tenant)?));
        }
    }

    pub fn event(&self, tenant: &TenantId, event: Sequence) -> Result<Option<RecordedEvent>, LedgerError> {
        let value = self.engine.get(Table::LedgerEvent, &layout::event(tenant, event))?;
        Ok(value.map(|value| decode_event(&value)).transpose()?)
    }

    /// Events after one, in their order: those that are wanted among the next `looked_at_max`, up to `bytes_max` and one event more.
    pub fn events(
        &self,
        tenant: &TenantId,
        after: Sequence,
        (looked_at_max, bytes_max): (usize, usize),
        is_wanted: impl Fn(&RecordedEvent) -> bool,
    ) -> Result<EventPage, LedgerError> {
        let range = KeyRange::prefix_after(&layout::of_tenant(tenant), layout::event(tenant, after));
        let mut page = EventPage { events: Vec::new(), up_to: after };
        let mut bytes = 0;
        for row in self.engine.scan(Table::LedgerEvent, range, Direction::Forward).take(looked_at_max) {
            let (_, value) = row?;
            let event = decode_event(&value)?;
            page.up_to = event.sequence;
            if is_wanted(&event) {
                bytes += value.len();
                page.events.push(event);
            }
            if bytes > bytes_max {
                break;
            }
        }
        Ok(page)
    }

    /// A whole text.
    ///
    /// # Errors
    /// [`LedgerError::Text`] where it is not there.
    pub fn text(&self, tenant: &TenantId, text: &Text) -> Result<Arc<str>, LedgerError> {
        let digest = match text {
            Text::Within(text) => return Ok(Arc::clone(text)),
            Text::Apart { digest, .. } => digest,
        };
        let parts = self.complete_text_parts(tenant, digest)?.ok_or(LedgerError::Text(*digest))?;
        let whole = parts.iter().map(|part| &*part.bytes).collect::<Vec<_>>().concat();
        String::from_utf8(whole).map(Into::into).map_err(|_| LedgerError::Text(*digest))
    }

    /// Whether a long text is here, whole.
    pub fn has_text(&self, tenant: &TenantId, text: &Digest) -> Result<bool, LedgerError> {
        Ok(self.complete_text_parts(tenant, text)?.is_some())
    }

    /// The parts of a long text, if all of them are here and intact.
    pub fn complete_text_parts(&self, tenant: &TenantId, text: &Digest) -> Result<Option<Vec<TextPart>>, LedgerError> {
        let parts = self.text_parts(tenant, text)?;
        Ok((Digest::of_parts(parts.iter().map(|part| &*part.bytes)) == *text).then_some(parts))
    }

    /// The digests after `after` of a tenant's long texts, complete or not, in order.
    pub fn texts(&self, tenant: &TenantId, after: Option<&Digest>, limit: usize) -> Result<Vec<Digest>, LedgerError> {
        let mut texts: Vec<Digest> = Vec::new();
        while texts.len() < limit {
            // No part has this offset.
            let after = texts.last().or(after).map(|text| layout::text_part(tenant, text, u64::MAX));
            let range = KeyRange::prefix_after(&layout::of_tenant(tenant), after);
            let Some(row) = self.engine.scan(Table::LedgerText, range, Direction::Forward).next() else { break };
            let (key, _) = row?;
            texts.push(layout::text_of_part(tenant, &key).ok_or(RecordError::Truncated(key.len()))?);
        }
        Ok(texts)
    }

    /// The parts of a long text, as far as they are here, in their order.
    pub fn text_parts(&self, tenant: &TenantId, text: &Digest) -> Result<Vec<TextPart>, LedgerError> {
        let range = KeyRange::prefix(&layout::text(tenant, text));
        let mut parts = Vec::new();
        let mut offset = 0;
        for row in self.engine.scan(Table::LedgerText, range, Direction::Forward) {
            let (_, bytes) = row?;
            let length = bytes.len() as u64;
            parts.push(TextPart { tenant: tenant.clone(), text: *text, offset, bytes });
            offset += length;
        }
        Ok(parts)
    }
}
