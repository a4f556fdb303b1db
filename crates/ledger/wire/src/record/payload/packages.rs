//! The payloads of package events.

mod uploads;

use std::collections::BTreeMap;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Version;
use plimsoll_ledger_domain::packages::{
    Blob, ComparedPath, DeletedPackage, Event, File, Manifest, MediaType, Package, PackageId, PackageName, Producer,
    Reason, RelativePath, Retention, RetentionClass, Sha256, Subject, Texts,
};

use super::{EventError, EventKind, Fields, RecordedEvent, kind, text};
use crate::canonical::Value;
use crate::manifest::texts;

pub(super) const CREATED: &str = "v1.package.created";
pub(super) const INGESTED: &str = "v1.file.ingested";
/// As [`INGESTED`], of a file that is a program. Programs that do not know the field must not pass over it.
pub(super) const INGESTED_EXECUTABLE: &str = "v2.file.ingested";
pub(super) const FINALIZED: &str = super::PACKAGE_FINALIZED;
pub(super) const EXTENDED: &str = "v1.retention.extended";
pub(super) const HELD: &str = "v1.retention.held";
pub(super) const RELEASED: &str = "v1.retention.released";
pub(super) const EXPIRED: &str = "v1.package.expired";
pub(super) const RESTORED: &str = "v1.package.restored";
pub(super) const DELETED: &str = "v1.package.deleted";
pub(super) const DROPPED: &str = "v1.files.dropped";

const ALL: [&str; 11] =
    [CREATED, INGESTED, INGESTED_EXECUTABLE, FINALIZED, EXTENDED, HELD, RELEASED, EXPIRED, RESTORED, DELETED, DROPPED];

/// Whether an event is of packages, or of uploads.
pub(super) fn is_known(event_type: &str) -> bool {
    ALL.contains(&event_type) || uploads::ALL.contains(&event_type)
}

/// Only a manifest has it.
const MANIFEST_VERSION: &str = "manifest_version";

pub(super) fn write(event: &Event) -> (EventKind, Value) {
    match event {
        Event::Created(package) => (kind(CREATED, "package", package.id.to_string()), created(package)),
        Event::FileIngested(file) => {
            let event_type = if file.is_executable { INGESTED_EXECUTABLE } else { INGESTED };
            (kind(event_type, "file", file.id().to_string()), ingested(file))
        }
        Event::Finalized { package, manifest, provenance } => {
            // So the event alone lists the package's contents.
            let whole = manifest.whole.as_ref().and_then(|whole| Value::from_cbor(whole).ok());
            let named = || {
                Value::map([
                    ("manifest_digest", Some(text(&manifest.digest.to_string()))),
                    ("manifest_size", Some(Value::count(manifest.size))),
                    ("provenance", texts(provenance)),
                ])
            };
            (kind(FINALIZED, "package", package.to_string()), whole.unwrap_or_else(named))
        }
        Event::RetentionChanged { package, change } => {
            let (event_type, payload) = retention(change);
            (kind(event_type, "package", package.to_string()), payload)
        }
        Event::Deleted(deleted) => {
            let manifest = deleted.manifest.map(|digest| text(&digest.to_string()));
            let payload = Value::map([("name", Some(text(deleted.name.as_str()))), ("manifest_digest", manifest)]);
            (kind(DELETED, "package", deleted.id.to_string()), payload)
        }
        Event::FilesDropped { package, paths, bytes } => {
            let payload = Value::map([
                ("relative_paths", Some(Value::List(paths.iter().map(|path| text(path.as_str())).collect()))),
                (
                    "content_addresses",
                    Some(Value::List(bytes.iter().map(|digest| text(&digest.to_string())).collect())),
                ),
            ]);
            (kind(DROPPED, "package", package.to_string()), payload)
        }
        Event::Upload(event) => {
            let (event_type, upload, payload) = uploads::write(event);
            (kind(event_type, "upload", upload.to_string()), payload)
        }
    }
}

fn retention(change: &Retention) -> (&'static str, Value) {
    let until = |expires_at: &UnixNanos, reason: &Reason| {
        Value::map([("expires_at", Some(text(&expires_at.to_text()))), ("reason", Some(text(reason.as_str())))])
    };
    match change {
        Retention::Extended { expires_at, reason } => (EXTENDED, until(expires_at, reason)),
        Retention::Restored { expires_at, reason } => (RESTORED, until(expires_at, reason)),
        Retention::Held(reason) => (HELD, Value::map([("reason", Some(text(reason.as_str())))])),
        Retention::Released => (RELEASED, Value::map([])),
        Retention::Expired { files_until } => {
            (EXPIRED, Value::map([("files_until", Some(text(&files_until.to_text())))]))
        }
    }
}

fn created(package: &Package) -> Value {
    Value::map([
        ("name", Some(text(package.name.as_str()))),
        ("producer", Some(text(package.producer.as_str()))),
        ("subject", Some(text(package.subject.as_str()))),
        ("retention_class", Some(text(package.retention_class.as_str()))),
        ("expires_at", package.expires_at.map(|at| text(&at.to_text()))),
        ("metadata", texts(&package.metadata)),
    ])
}

fn ingested(file: &File) -> Value {
    let differs = file.compared_path.as_str() != file.path.as_str();
    let [size, address, sha256] = blob(&file.blob);
    Value::map([
        ("package_id", Some(text(&file.package.to_string()))),
        ("relative_path", Some(text(file.path.as_str()))),
        ("compared_path", differs.then(|| text(file.compared_path.as_str()))),
        ("media_type", Some(text(file.media_type.as_str()))),
        ("executable", file.is_executable.then_some(Value::Boolean(true))),
        size,
        address,
        sha256,
    ])
}

fn blob(blob: &Blob) -> [(&'static str, Option<Value>); 3] {
    [
        ("size", Some(Value::count(blob.size))),
        ("content_address", Some(text(&blob.digest.to_string()))),
        ("digest_sha256", Some(text(&blob.sha256.to_string()))),
    ]
}

pub(super) fn read(event: &RecordedEvent, fields: &Fields) -> Result<Event, EventError> {
    Ok(match &*event.kind.event_type {
        CREATED => Event::Created(Box::new(fields.package(event)?)),
        INGESTED | INGESTED_EXECUTABLE => Event::FileIngested(Box::new(fields.file(event)?)),
        EXTENDED | HELD | RELEASED | EXPIRED | RESTORED => {
            Event::RetentionChanged { package: package_of(event)?, change: fields.retention(&event.kind.event_type)? }
        }
        DELETED => Event::Deleted(Box::new(DeletedPackage {
            id: package_of(event)?,
            name: fields.required("name", |name| PackageName::parse(name))?,
            manifest: fields.parsed("manifest_digest", str::parse::<Digest>)?,
            deleted_by: event.sequence,
            deleted_at: event.origin.created_at,
        })),
        DROPPED => Event::FilesDropped {
            package: package_of(event)?,
            paths: fields.list("relative_paths", |path| RelativePath::recorded(path))?,
            bytes: fields.list("content_addresses", str::parse::<Digest>)?,
        },
        upload if uploads::ALL.contains(&upload) => Event::Upload(uploads::read(event, fields)?),
        _ => {
            let manifest = if fields.0.contains_key(MANIFEST_VERSION) {
                Manifest {
                    digest: event.payload_digest,
                    size: event.payload.len() as u64,
                    whole: Some(event.payload.as_slice().into()),
                }
            } else {
                let digest = fields.required("manifest_digest", str::parse::<Digest>)?;
                let size = fields.count("manifest_size")?.ok_or(EventError::Field("manifest_size"))?;
                Manifest { digest, size, whole: None }
            };
            Event::Finalized { package: package_of(event)?, manifest, provenance: fields.texts("provenance")? }
        }
    })
}

fn package_of(event: &RecordedEvent) -> Result<PackageId, EventError> {
    event.kind.subject_id.parse().map_err(|_| EventError::Field("subject_id"))
}

impl Fields {
    fn required<Parsed, Broken>(
        &self,
        name: &'static str,
        parse: impl Fn(&str) -> Result<Parsed, Broken>,
    ) -> Result<Parsed, EventError> {
        self.parsed(name, parse)?.ok_or(EventError::Field(name))
    }

    fn texts(&self, name: &'static str) -> Result<Texts, EventError> {
        let fields = match self.0.get(name) {
            None => return Ok(Texts::default()),
            Some(Value::Map(fields)) => fields,
            Some(_) => return Err(EventError::Field(name)),
        };
        let entry = |(key, value): (&String, &Value)| match value {
            Value::Text(text) => Ok((key.clone(), text.clone())),
            _ => Err(EventError::Field(name)),
        };
        let texts = fields.iter().map(entry).collect::<Result<BTreeMap<_, _>, _>>()?;
        Texts::recorded(texts).map_err(|_| EventError::Field(name))
    }

    fn list<Parsed, Broken>(
        &self,
        name: &'static str,
        parse: impl Fn(&str) -> Result<Parsed, Broken>,
    ) -> Result<Vec<Parsed>, EventError> {
        let Some(Value::List(list)) = self.0.get(name) else { return Err(EventError::Field(name)) };
        let item = |item: &Value| match item {
            Value::Text(text) => parse(text).map_err(|_| EventError::Field(name)),
            _ => Err(EventError::Field(name)),
        };
        list.iter().map(item).collect()
    }

    fn retention(&self, event_type: &str) -> Result<Retention, EventError> {
        let time = |name| self.required(name, |at| UnixNanos::parse(at).ok_or(()));
        let reason = || self.required("reason", |reason| Reason::parse(reason));
        Ok(match event_type {
            EXTENDED => Retention::Extended { expires_at: time("expires_at")?, reason: reason()? },
            RESTORED => Retention::Restored { expires_at: time("expires_at")?, reason: reason()? },
            HELD => Retention::Held(reason()?),
            RELEASED => Retention::Released,
            _ => Retention::Expired { files_until: time("files_until")? },
        })
    }

    fn package(&self, event: &RecordedEvent) -> Result<Package, EventError> {
        let expires_at = self.parsed("expires_at", |at| UnixNanos::parse(at).ok_or(()))?;
        Ok(Package {
            id: package_of(event)?,
            name: self.required("name", |name| PackageName::parse(name))?,
            producer: self.required("producer", |producer| Producer::parse(producer))?,
            subject: self.required("subject", |subject| Subject::parse(subject))?,
            retention_class: self.required("retention_class", |class| RetentionClass::parse(class))?,
            expires_at,
            hold: None,
            environments: 0,
            files_until: None,
            metadata: self.texts("metadata")?,
            files: 0,
            bytes: 0,
            version: Version::new(1),
            created_by: event.sequence,
            created_at: event.origin.created_at,
            changed_by: event.sequence,
            finalized: None,
        })
    }

    fn blob(&self) -> Result<Blob, EventError> {
        Ok(Blob {
            digest: self.required("content_address", str::parse::<Digest>)?,
            sha256: self.required("digest_sha256", str::parse::<Sha256>)?,
            size: self.count("size")?.ok_or(EventError::Field("size"))?,
        })
    }

    fn file(&self, event: &RecordedEvent) -> Result<File, EventError> {
        let path = self.required("relative_path", |path| RelativePath::recorded(path))?;
        let compared_path = self.text("compared_path")?.unwrap_or_else(|| path.as_str());
        Ok(File {
            package: self.required("package_id", str::parse::<PackageId>)?,
            compared_path: ComparedPath::new(compared_path),
            path,
            media_type: self.required("media_type", MediaType::parse)?,
            is_executable: event.kind.event_type == INGESTED_EXECUTABLE,
            blob: self.blob()?,
            ingested_by: event.sequence,
            ingested_at: event.origin.created_at,
        })
    }
}
