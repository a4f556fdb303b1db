//! Manifests: the contents of a package, as canonical bytes whose digest names it.
//!
//! `{manifest_version: 1, package: {name, producer, subject, metadata}, files: [{relative_path, media_type, size, blake3, sha256, executable}], provenance}`
//!
//! Files are in the order of the bytes of their paths. Absent fields are left out, and so is `executable` where it is not true. Nothing
//! tells where the package is kept, since when, or for how long: the same content has the same digest wherever it was put together.
//!
//! A manifest is made in pieces, because a package may have a million files.

use std::iter;

use plimsoll_ledger_domain::packages::{File, Package, Texts};

use crate::canonical::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// CBOR: the bytes that the digest is of.
    Cbor,
    /// JSON, for people and scripts.
    Json,
}

/// Texts by name, where there are some.
pub(crate) fn texts(texts: &Texts) -> Option<Value> {
    let value = |(name, text): (&str, &str)| (name.to_owned(), Value::Text(text.to_owned()));
    (!texts.is_empty()).then(|| Value::Map(texts.iter().map(value).collect()))
}

fn text(text: &str) -> Option<Value> {
    Some(Value::Text(text.to_owned()))
}

fn package_value(package: &Package) -> Value {
    Value::map([
        ("name", text(package.name.as_str())),
        ("producer", text(package.producer.as_str())),
        ("subject", text(package.subject.as_str())),
        ("metadata", texts(&package.metadata)),
    ])
}

fn file_value(file: &File) -> Value {
    let blake3 = file.blob.digest.to_string();
    Value::map([
        ("relative_path", text(file.path.as_str())),
        ("media_type", text(file.media_type.as_str())),
        ("size", Some(Value::count(file.blob.size))),
        ("blake3", text(blake3.trim_start_matches("blake3:"))),
        ("sha256", text(&file.blob.sha256.to_string())),
        ("executable", file.is_executable.then_some(Value::Boolean(true))),
    ])
}

/// A manifest in pieces, each of which has one file at most. The files are all of the package, in their order.
pub fn pieces<Error, Files: Iterator<Item = Result<File, Error>>>(
    form: Form,
    package: &Package,
    provenance: &Texts,
    files: Files,
) -> impl Iterator<Item = Result<Vec<u8>, Error>> + use<Error, Files> {
    let (first, last) = match form {
        Form::Cbor => around_cbor(package, provenance),
        Form::Json => around_json(package, provenance),
    };
    let files = files.enumerate().map(move |(place, file)| {
        let value = file_value(&file?);
        Ok(match form {
            Form::Cbor => value.to_cbor(),
            Form::Json if place == 0 => value.to_json().into_bytes(),
            Form::Json => format!(",{}", value.to_json()).into_bytes(),
        })
    });
    iter::once(Ok(first)).chain(files).chain(iter::once(Ok(last)))
}

/// What comes before and after the files, in CBOR: there the shorter name is first.
fn around_cbor(package: &Package, provenance: &Texts) -> (Vec<u8>, Vec<u8>) {
    let provenance = texts(provenance);
    let mut first = Value::map_head(3 + u64::from(provenance.is_some()));
    first.extend(Value::Text("files".to_owned()).to_cbor());
    first.extend(Value::list_head(package.files));
    let named = |name: &str, value: &Value| [Value::Text(name.to_owned()).to_cbor(), value.to_cbor()].concat();
    let mut last = named("package", &package_value(package));
    last.extend(provenance.iter().flat_map(|provenance| named("provenance", provenance)));
    last.extend(named("manifest_version", &Value::Integer(1)));
    (first, last)
}

fn around_json(package: &Package, provenance: &Texts) -> (Vec<u8>, Vec<u8>) {
    let provenance = texts(provenance).map(|provenance| format!(",\"provenance\":{}", provenance.to_json()));
    let package = package_value(package).to_json();
    let last = format!("],\"manifest_version\":1,\"package\":{package}{}}}", provenance.unwrap_or_default());
    (b"{\"files\":[".to_vec(), last.into_bytes())
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use plimsoll_domain::digest::Digest;
    use plimsoll_domain::timestamp::UnixNanos;
    use plimsoll_ledger_domain::packages::{
        Blob, MediaType, PackageId, PackageName, Producer, RelativePath, RetentionClass, Sha256, Subject,
    };
    use plimsoll_ledger_domain::{Sequence, Version};

    use super::*;

    fn package(files: u64, metadata: Texts) -> Package {
        Package {
            id: PackageId::new(1),
            name: PackageName::parse("site").unwrap(),
            producer: Producer::parse("ci").unwrap(),
            subject: Subject::parse("commit-1").unwrap(),
            retention_class: RetentionClass::parse("transient").unwrap(),
            expires_at: None,
            hold: None,
            environments: 0,
            files_until: None,
            metadata,
            files,
            bytes: 0,
            version: Version::new(1),
            created_by: Sequence::new(1),
            created_at: UnixNanos::new(0),
            changed_by: Sequence::new(1),
            finalized: None,
        }
    }

    fn file(path: &str) -> File {
        let path = RelativePath::parse(path).unwrap();
        File {
            package: PackageId::new(1),
            compared_path: path.compared(),
            is_executable: path.as_str() == "a",
            path,
            media_type: MediaType::parse("text/plain").unwrap(),
            blob: Blob { digest: Digest::of(b"text"), sha256: Sha256::new([7; 32]), size: 4 },
            ingested_by: Sequence::new(2),
            ingested_at: UnixNanos::new(0),
        }
    }

    /// Put together at once, it is the same.
    #[test]
    fn the_pieces_are_one_canonical_value() {
        for (paths, entries) in [(vec![], 0), (vec!["a"], 1), ((0..300).map(|_| "b/é").collect(), 2)] {
            let notes = |kind: &str| {
                Texts::parse((0..entries).map(|entry| (format!("{kind}-{entry}"), "x".to_owned())).collect()).unwrap()
            };
            let (package, provenance) = (package(paths.len() as u64, notes("branch")), notes("run"));
            let whole = Value::map([
                ("manifest_version", Some(Value::Integer(1))),
                ("package", Some(package_value(&package))),
                ("files", Some(Value::List(paths.iter().map(|path| file_value(&file(path))).collect()))),
                ("provenance", texts(&provenance)),
            ]);
            let made = |form| {
                let files = paths.iter().map(|path| Ok::<_, Infallible>(file(path)));
                let pieces = pieces(form, &package, &provenance, files).collect::<Result<Vec<_>, _>>();
                pieces.unwrap().concat()
            };
            assert_eq!(made(Form::Cbor), whole.to_cbor());
            assert_eq!(String::from_utf8(made(Form::Json)).unwrap(), whole.to_json());
        }
    }
}
