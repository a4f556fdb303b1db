//! Applies committed entries of the log: folds their events, and keeps the events and the long texts.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::id::TenantId;
use plimsoll_domain::projection::Fingerprint;
use plimsoll_ledger_domain::{Applied, Draft, Event, RowChange};
use plimsoll_ledger_wire::record::{
    Entry, EventError, LogBody, LogEntry, RecordedEvent, StoredApplied, TextPart, decode_entry, encode_applied,
    encode_event, encode_row, row_hash,
};
use plimsoll_storage::engine::{Batch, Table};

use super::{LedgerError, LedgerWriter, TenantState, layout, unfoldable};

/// The outcome of the events of one entry, in their order.
pub type Outcome = Vec<Applied>;

/// A decoded event, with the bytes to store. Decoding is slow and needs no state, so it can happen outside the writer.
#[derive(Debug, Clone)]
pub struct ReadEvent {
    event: Event,
    bytes: Vec<u8>,
}

impl ReadEvent {
    /// Reads an event.
    ///
    /// # Errors
    /// [`EventError::UnknownType`] for one of a newer version.
    pub fn read(recorded: &RecordedEvent) -> Result<Self, EventError> {
        Ok(Self { event: recorded.event()?, bytes: encode_event(recorded) })
    }
}

/// The events of entries that are applied at once, by tenant.
struct Drafts<'a>(BTreeMap<&'a TenantId, Draft<'a, TenantState>>);

impl LedgerWriter {
    /// Applies committed entries, in their order. An outcome is returned for each that was applied. They are fewer where one of a newer
    /// version follows: see [`LedgerWriter::check_known`].
    ///
    /// # Errors
    /// [`LedgerError`]. Nothing was applied then.
    pub fn apply(&mut self, entries: &[LogEntry]) -> Result<Vec<Outcome>, LedgerError> {
        let readable =
            entries.iter().map(decoded).take_while(|decoded| !decoded.as_ref().is_err_and(LedgerError::is_newer));
        let decoded = readable.collect::<Result<Vec<_>, LedgerError>>()?;
        let states = self.states(decoded.iter().flatten());
        let mut drafts = Drafts(states.iter().map(|(tenant, state)| (tenant, Draft::over(state))).collect());
        let mut batch = Batch::default();
        let mut applied = self.applied.clone();
        let mut outcomes = Vec::with_capacity(entries.len());
        for (entry, decoded) in entries.iter().zip(&decoded) {
            let outcome = match decoded {
                None => Outcome::new(),
                Some(Entry::Text(part)) => {
                    put_text(&mut batch, part);
                    Outcome::new()
                }
                // All are read before any is folded: an entry is applied as a whole.
                Some(Entry::Events(events)) => match read(events) {
                    Err(EventError::UnknownType(_)) => break,
                    events => drafts.fold(events.map_err(unfoldable)?, &mut batch)?,
                },
            };
            if let LogBody::Seats(seats) = &entry.body {
                (applied.seats, applied.seats_by) = (seats.clone(), Some(entry.place));
            }
            applied.events += outcome.iter().filter(|applied| **applied == Applied::Folded).count() as u64;
            applied.place = Some(entry.place);
            outcomes.push(outcome);
        }
        self.write(drafts, batch, applied)?;
        Ok(outcomes)
    }

    /// Imports a tenant's events that another node has applied, bypassing the log. The events after them are in a later entry, or are
    /// imported too.
    ///
    /// # Errors
    /// [`LedgerError`]. Nothing was imported then.
    pub fn import_events(
        &mut self,
        tenant: &TenantId,
        texts: &[TextPart],
        events: Vec<ReadEvent>,
    ) -> Result<(), LedgerError> {
        let state = self.ledger.tenant(tenant);
        let mut drafts = Drafts(BTreeMap::from([(tenant, Draft::over(&state))]));
        let mut batch = Batch::default();
        texts.iter().for_each(|part| put_text(&mut batch, part));
        let mut applied = self.applied.clone();
        let outcome = drafts.fold(events.into_iter().map(|event| (tenant, event)), &mut batch)?;
        applied.events += outcome.iter().filter(|applied| **applied == Applied::Folded).count() as u64;
        self.write(drafts, batch, applied)
    }

    /// Notes that all up to an entry is here, though it was not applied from the log.
    pub fn skip_to(&mut self, applied: StoredApplied) -> Result<(), LedgerError> {
        let applied = StoredApplied { events: self.applied.events, state: self.applied.state, ..applied };
        let mut batch = Batch::default();
        batch.put(Table::LedgerMeta, layout::APPLIED.to_vec(), encode_applied(&applied));
        self.commit(batch)?;
        self.applied = applied;
        Ok(())
    }

    /// Reads an entry, whatever it brings.
    ///
    /// # Errors
    /// [`LedgerError::is_newer`] tells whether this node has to be upgraded.
    pub fn check_known(entry: &LogEntry) -> Result<(), LedgerError> {
        let Some(Entry::Events(events)) = decoded(entry)? else { return Ok(()) };
        events.iter().try_for_each(|(_, event)| event.event().map(drop)).map_err(unfoldable)
    }

    fn states<'a>(&self, entries: impl Iterator<Item = &'a Entry>) -> BTreeMap<TenantId, TenantState> {
        let events = entries.filter_map(|entry| match entry {
            Entry::Events(events) => Some(events),
            Entry::Text(_) => None,
        });
        events.flatten().map(|(tenant, _)| (tenant.clone(), self.ledger.tenant(tenant))).collect()
    }

    /// Writes what events have changed, with the fingerprint of all rows.
    fn write(&mut self, drafts: Drafts<'_>, mut batch: Batch, mut applied: StoredApplied) -> Result<(), LedgerError> {
        for (tenant, draft) in drafts.0 {
            let (changes, mut read) = draft.into_changes();
            for change in changes {
                let (key, value, is_new) = match change {
                    RowChange::Add(row) => (row.key(), Some(encode_row(&row)), true),
                    RowChange::Put(row) => (row.key(), Some(encode_row(&row)), false),
                    RowChange::Remove(key) => (key, None, false),
                };
                let (known, key) = (read.remove(&key), layout::row(tenant, &key));
                let before = match known {
                    _ if is_new => None,
                    Some(row) => row.as_ref().map(encode_row),
                    None => self.ledger.engine().get(Table::LedgerState, &key)?,
                };
                replace(&mut applied.state, &key, before.as_deref(), value.as_deref());
                match value {
                    Some(value) => batch.put(Table::LedgerState, key, value),
                    None => batch.remove(Table::LedgerState, key),
                }
            }
        }
        batch.put(Table::LedgerMeta, layout::APPLIED.to_vec(), encode_applied(&applied));
        self.commit(batch)?;
        self.applied = applied;
        Ok(())
    }
}

fn decoded(entry: &LogEntry) -> Result<Option<Entry>, LedgerError> {
    match &entry.body {
        LogBody::Entry(bytes) => Ok(Some(decode_entry(bytes)?)),
        LogBody::Blank | LogBody::Seats(_) => Ok(None),
    }
}

fn put_text(batch: &mut Batch, part: &TextPart) {
    batch.put(Table::LedgerText, layout::text_part(&part.tenant, &part.text, part.offset), part.bytes.clone());
}

/// Brings a fingerprint up to date with a row that is replaced.
fn replace(state: &mut Fingerprint, key: &[u8], before: Option<&[u8]>, after: Option<&[u8]>) {
    if let Some(before) = before {
        state.remove_hash(row_hash(key, before));
    }
    if let Some(after) = after {
        state.add_hash(row_hash(key, after));
    }
}

fn read(events: &[(TenantId, RecordedEvent)]) -> Result<Vec<(&TenantId, ReadEvent)>, EventError> {
    events.iter().map(|(tenant, event)| Ok((tenant, ReadEvent::read(event)?))).collect()
}

impl Drafts<'_> {
    fn fold<'a>(
        &mut self,
        events: impl IntoIterator<Item = (&'a TenantId, ReadEvent)>,
        batch: &mut Batch,
    ) -> Result<Outcome, LedgerError> {
        let mut outcome = Outcome::new();
        // The events after one without effect were decided on a state that never was.
        let mut outdated = BTreeSet::new();
        for (tenant, ReadEvent { event, bytes }) in events {
            let draft = self.0.get_mut(tenant).expect("there is a draft for each tenant of the entries");
            let applied = if outdated.contains(tenant) { Applied::Void } else { draft.apply(&event)? };
            if applied == Applied::Void {
                outdated.insert(tenant);
            }
            if applied == Applied::Folded {
                batch.put(Table::LedgerEvent, layout::event(tenant, event.sequence), bytes);
            }
            outcome.push(applied);
        }
        Ok(outcome)
    }
}
