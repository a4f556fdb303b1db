//! The payloads of upload events.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::{FileId, UploadEvent, UploadId};

use super::super::{EventError, Fields, RecordedEvent, text};
use super::blob;
use crate::canonical::Value;

const BEGUN: &str = "v1.upload.begun";
const CONTINUED: &str = "v1.upload.continued";
const ENDED: &str = "v1.upload.ended";
const PARTS_DROPPED: &str = "v1.parts.dropped";

pub(super) const ALL: [&str; 4] = [BEGUN, CONTINUED, ENDED, PARTS_DROPPED];

pub(super) fn write(event: &UploadEvent) -> (&'static str, UploadId, Value) {
    let time = |at: &UnixNanos| Some(text(&at.to_text()));
    match event {
        UploadEvent::Begun { id, length, expires_at } => {
            let payload = [("length", length.map(Value::count)), ("expires_at", time(expires_at))];
            (BEGUN, *id, Value::map(payload))
        }
        UploadEvent::Continued { upload, offset, blob: bytes, expires_at } => {
            let [size, address, sha256] = blob(bytes);
            let offset = ("offset", Some(Value::count(*offset)));
            (CONTINUED, *upload, Value::map([offset, size, address, sha256, ("expires_at", time(expires_at))]))
        }
        UploadEvent::Ended { upload, file, expires_at } => {
            let payload = [("file_id", file.map(|file| text(&file.to_string()))), ("expires_at", time(expires_at))];
            (ENDED, *upload, Value::map(payload))
        }
        UploadEvent::PartsDropped { upload, parts, bytes } => {
            let addresses = bytes.iter().map(|digest| text(&digest.to_string())).collect();
            let payload = [
                ("offsets", Some(Value::List(parts.iter().copied().map(Value::count).collect()))),
                ("content_addresses", Some(Value::List(addresses))),
            ];
            (PARTS_DROPPED, *upload, Value::map(payload))
        }
    }
}

pub(super) fn read(event: &RecordedEvent, fields: &Fields) -> Result<UploadEvent, EventError> {
    let upload: UploadId = event.kind.subject_id.parse().map_err(|_| EventError::Field("subject_id"))?;
    let expires_at = || fields.required("expires_at", |at| UnixNanos::parse(at).ok_or(()));
    Ok(match &*event.kind.event_type {
        BEGUN => UploadEvent::Begun { id: upload, length: fields.count("length")?, expires_at: expires_at()? },
        CONTINUED => UploadEvent::Continued {
            upload,
            offset: fields.count("offset")?.ok_or(EventError::Field("offset"))?,
            blob: fields.blob()?,
            expires_at: expires_at()?,
        },
        ENDED => {
            let file = fields.parsed("file_id", str::parse::<FileId>)?;
            UploadEvent::Ended { upload, file, expires_at: expires_at()? }
        }
        _ => UploadEvent::PartsDropped {
            upload,
            parts: fields.counts("offsets")?,
            bytes: fields.list("content_addresses", str::parse::<Digest>)?,
        },
    })
}

impl Fields {
    fn counts(&self, name: &'static str) -> Result<Vec<u64>, EventError> {
        let Some(Value::List(counts)) = self.0.get(name) else { return Err(EventError::Field(name)) };
        counts.iter().map(|count| super::super::count_of(name, count)).collect()
    }
}
