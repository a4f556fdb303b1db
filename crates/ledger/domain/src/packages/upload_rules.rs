//! Judges the commands of uploads, and folds their events.

use std::collections::BTreeMap;

use plimsoll_domain::timestamp::UnixNanos;

use super::dropping::DROPPED_AT_ONCE;
use super::upload::{Upload, UploadCommand, UploadEvent};
use super::{Event, blob_uses};
use crate::event::{self, EventBody};
use crate::rows::{self, Key, Row, RowChange, Rows};
use crate::ruling::{Refusal, Ruling, Times};

pub(super) fn judge<State: Rows>(state: &State, command: &UploadCommand, times: Times) -> Result<Ruling, State::Error> {
    let refused = |refusal| Ok(Ruling::Refused(refusal));
    let happened = |event| Ok(Ruling::Event(EventBody::Packages(Event::Upload(event))));
    match command {
        UploadCommand::Begin { id, length, expires_at } => match rows::upload(state, *id)? {
            Some(_) => refused(Refusal::IdTaken),
            None => happened(UploadEvent::Begun { id: *id, length: *length, expires_at: *expires_at }),
        },
        UploadCommand::AddPart { upload, offset, blob, expires_at, kept_since } => {
            match rows::upload(state, *upload)? {
                Some(found) if found.is_open(times.clock) => {
                    if found.offset != *offset {
                        return refused(Refusal::OtherOffset { present: found.offset });
                    }
                    if blob_uses::may_be_dropped(state, &blob.digest, *kept_since)? {
                        return refused(Refusal::BytesDropped);
                    }
                    happened(UploadEvent::Continued {
                        upload: *upload,
                        offset: *offset,
                        blob: *blob,
                        expires_at: *expires_at,
                    })
                }
                Some(_) => refused(Refusal::UploadEnded),
                None => refused(Refusal::NotThere),
            }
        }
        UploadCommand::End { upload, file, expires_at } => match rows::upload(state, *upload)? {
            None => refused(Refusal::NotThere),
            Some(found) if found.ended_at.is_some() => Ok(Ruling::AlreadyDone(found.changed_by)),
            Some(_) => {
                // Its last event compares this with its own time, which may be ahead of the clock.
                let ahead = times.event.get().saturating_sub(times.clock.get());
                let expires_at = UnixNanos::new(expires_at.get().saturating_add(ahead));
                happened(UploadEvent::Ended { upload: *upload, file: *file, expires_at })
            }
        },
        UploadCommand::DropParts { upload, parts } => {
            let Some(found) = rows::upload(state, *upload)? else { return refused(Refusal::NotThere) };
            if !found.is_due(times.clock) || (parts.is_empty() && found.parts > 0) || parts.len() > DROPPED_AT_ONCE {
                return refused(Refusal::NotDue);
            }
            let mut released = BTreeMap::new();
            for offset in parts {
                let Some(blob) = rows::part(state, *upload, *offset)? else { return refused(Refusal::NotThere) };
                released.insert(*offset, blob.digest);
            }
            let parts = released.keys().copied().collect();
            let bytes = blob_uses::unreferenced_after(state, released.into_values())?;
            happened(UploadEvent::PartsDropped { upload: *upload, parts, bytes })
        }
    }
}

pub(super) fn fold<State: Rows>(
    state: &State,
    event: &event::Event,
    body: &UploadEvent,
) -> Result<Vec<RowChange>, State::Error> {
    let upload = match body {
        UploadEvent::Begun { id, length, expires_at } => {
            let begun = Upload {
                id: *id,
                length: *length,
                offset: 0,
                parts: 0,
                expires_at: *expires_at,
                ended_at: None,
                file: None,
                changed_by: event.sequence,
            };
            return Ok(vec![RowChange::Add(Row::UploadDue(begun.due_at(), *id)), RowChange::Add(Row::Upload(begun))]);
        }
        UploadEvent::Continued { upload, .. }
        | UploadEvent::Ended { upload, .. }
        | UploadEvent::PartsDropped { upload, .. } => *upload,
    };
    let Some(before) = rows::upload(state, upload)? else { return Ok(Vec::new()) };
    let mut after = Upload { changed_by: event.sequence, ..before };
    let mut changes = Vec::new();
    match body {
        UploadEvent::Begun { .. } => {}
        UploadEvent::Continued { offset, blob, expires_at, .. } => {
            changes.push(RowChange::Add(Row::Part(upload, *offset, *blob)));
            changes.extend(blob_uses::add_reference(state, blob)?);
            (after.offset, after.parts, after.expires_at) = (offset + blob.size, before.parts + 1, *expires_at);
        }
        UploadEvent::Ended { file, expires_at, .. } => {
            (after.ended_at, after.file, after.expires_at) = (Some(event.origin.created_at), *file, *expires_at);
        }
        UploadEvent::PartsDropped { parts, .. } => {
            let mut released = Vec::new();
            for offset in parts {
                let Some(blob) = rows::part(state, upload, *offset)? else { continue };
                changes.push(RowChange::Remove(Key::Part(upload, *offset)));
                released.push(blob.digest);
            }
            after.parts =
                rows::subtract(state, after.parts, released.len() as u64, "an upload has more parts than it counts")?;
            after.ended_at = before.ended_at.or(Some(event.origin.created_at));
            changes.extend(blob_uses::remove_references(state, released.into_iter(), event.sequence)?);
        }
    }
    changes.push(RowChange::Remove(Key::UploadDue(before.due_at(), upload)));
    if matches!(body, UploadEvent::PartsDropped { .. })
        && after.parts == 0
        && after.expires_at <= event.origin.created_at
    {
        changes.push(RowChange::Remove(Key::Upload(upload)));
    } else {
        changes.push(RowChange::Put(Row::UploadDue(after.due_at(), upload)));
        changes.push(RowChange::Put(Row::Upload(after)));
    }
    Ok(changes)
}
