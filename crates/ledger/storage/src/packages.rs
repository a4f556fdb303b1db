//! Reads packages, their files, and the metadata of blobs.

use std::iter;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::{
    Blob, DeletedPackage, Event, Facet, File, FileId, Package, PackageId, RelativePath, Sha256, UploadEvent,
};
use plimsoll_ledger_domain::{EventBody, Key, Row, Sequence, Stored, rows};
use plimsoll_ledger_wire::record::{EventError, RecordedEvent, decode_row};
use plimsoll_storage::engine::{Direction, KeyRange, Table};

use super::{Ledger, LedgerError, layout, unfoldable};

/// How many entries of lists one page looks at, at most. A page may have fewer packages than wanted, and others after it.
const LOOKS_MAX: usize = 10_000;

const BLOBS_AT_ONCE: usize = 500;

const FILES_AT_ONCE: usize = 500;

/// How many events are read at once, and about how many bytes of them.
const EVENTS_AT_ONCE: (usize, usize) = (1_000, 1 << 20);

/// Some packages, the newest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackagePage {
    pub packages: Vec<Package>,
    /// Where the next page begins; `None` at the end.
    pub next: Option<Sequence>,
}

/// Some files of a package, in the order of the bytes of their paths.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilePage {
    pub files: Vec<File>,
    /// After which the next page begins; `None` at the end.
    pub next: Option<RelativePath>,
}

impl Ledger {
    /// A package, if it has not expired.
    pub fn package(&self, tenant: &TenantId, id: PackageId) -> Result<Option<Package>, LedgerError> {
        Ok(self.any_package(tenant, id)?.filter(|package| !package.is_expired()))
    }

    /// A package, also one that has expired, as long as files of it are there.
    pub fn any_package(&self, tenant: &TenantId, id: PackageId) -> Result<Option<Package>, LedgerError> {
        rows::package(&self.tenant(tenant), id)
    }

    pub fn deleted_package(&self, tenant: &TenantId, id: PackageId) -> Result<Option<DeletedPackage>, LedgerError> {
        rows::deleted_package(&self.tenant(tenant), id)
    }

    /// The newest package that a manifest names; one that was deleted, where there is no other.
    pub fn package_by_manifest(&self, tenant: &TenantId, digest: &Digest) -> Result<Option<PackageId>, LedgerError> {
        let facets = [Facet::manifest(digest), Facet::deleted_manifest(digest)];
        let found = facets.into_iter().find_map(|facet| self.listed(tenant, facet, None).next());
        Ok(found.transpose()?.map(|(_, package)| package))
    }

    /// Packages for which something is to be done until a time, the first first: they expire, or their files go. `after` is when the last
    /// one before them is due, and its id.
    pub fn due_packages(
        &self,
        tenant: &TenantId,
        after: Option<(UnixNanos, PackageId)>,
        until: UnixNanos,
        limit: usize,
    ) -> Result<Vec<Package>, LedgerError> {
        let after = after.map(|(due, package)| layout::row(tenant, &Key::Due(due, package)));
        let range = KeyRange::prefix_after(&layout::due(tenant), after);
        let mut packages = Vec::new();
        for row in self.engine().scan(Table::LedgerState, range, Direction::Forward).take(limit) {
            let Row::Due(at, package) = decode_row(&row?.1)? else { continue };
            if at > until {
                break;
            }
            packages.extend(self.any_package(tenant, package)?);
        }
        Ok(packages)
    }

    pub fn stored(&self, tenant: &TenantId) -> Result<Stored, LedgerError> {
        rows::stored(&self.tenant(tenant))
    }

    /// The bytes that events of a tenant have dropped, after one event and up to another.
    pub fn dropped_bytes(
        &self,
        tenant: &TenantId,
        after: Sequence,
        up_to: Sequence,
    ) -> Result<Vec<(Digest, Sequence)>, LedgerError> {
        let (mut dropped, mut after) = (Vec::new(), after);
        while after < up_to {
            let may_drop = |event: &RecordedEvent| matches!(&*event.kind.subject_kind, "package" | "upload");
            let page = self.events(tenant, after, EVENTS_AT_ONCE, may_drop)?;
            for event in page.events.iter().filter(|event| event.sequence <= up_to) {
                let by = event.sequence;
                let EventBody::Packages(event) = event.event().map_err(unfoldable)?.body else { continue };
                if let Event::FilesDropped { bytes, .. } | Event::Upload(UploadEvent::PartsDropped { bytes, .. }) =
                    event
                {
                    dropped.extend(bytes.into_iter().map(|digest| (digest, by)));
                }
            }
            if page.up_to <= after {
                break;
            }
            after = page.up_to;
        }
        Ok(dropped)
    }

    /// A file, by its id, if its package has not expired: the event that brought it says all of it.
    pub fn file(&self, tenant: &TenantId, id: FileId) -> Result<Option<File>, LedgerError> {
        if self.package(tenant, id.package)?.is_none() {
            return Ok(None);
        }
        let Some(event) = self.event(tenant, id.event)? else { return Ok(None) };
        match event.event() {
            Ok(event) => Ok(match event.body {
                EventBody::Packages(Event::FileIngested(file)) if file.package == id.package => Some(*file),
                _ => None,
            }),
            Err(EventError::UnknownType(_)) => Ok(None),
            Err(error) => Err(unfoldable(error)),
        }
    }

    /// A blob that the tenant refers to.
    pub fn blob(&self, tenant: &TenantId, digest: &Digest) -> Result<Option<Blob>, LedgerError> {
        Ok(rows::blob(&self.tenant(tenant), digest)?.map(|used| used.blob))
    }

    /// All blobs of a tenant, a page at a time: the caller may spend long on each.
    pub fn blob_pages(&self, tenant: &TenantId) -> impl Iterator<Item = Result<Vec<Blob>, LedgerError>> {
        let mut last = None;
        iter::from_fn(move || {
            let blobs = self.blobs(tenant, last.as_ref(), BLOBS_AT_ONCE);
            if let Ok(blobs) = &blobs {
                last = Some(blobs.last()?.digest);
            }
            Some(blobs)
        })
    }

    /// A page of blobs, ordered by digest.
    pub fn blobs(&self, tenant: &TenantId, after: Option<&Digest>, limit: usize) -> Result<Vec<Blob>, LedgerError> {
        let after = after.map(|after| layout::row(tenant, &Key::Blob(*after)));
        let range = KeyRange::prefix_after(&layout::blobs(tenant), after);
        let rows = self.engine().scan(Table::LedgerState, range, Direction::Forward).take(limit);
        let blobs = rows.map(|row| match decode_row(&row?.1)? {
            Row::Blob(used) => Ok(Some(used.blob)),
            _ => Ok(None),
        });
        Ok(blobs.collect::<Result<Vec<_>, LedgerError>>()?.into_iter().flatten().collect())
    }

    /// A blob that the tenant refers to, by its SHA-256.
    pub fn blob_by_sha256(&self, tenant: &TenantId, sha256: &Sha256) -> Result<Option<Blob>, LedgerError> {
        rows::blob_by_sha256(&self.tenant(tenant), sha256)?.map_or(Ok(None), |digest| self.blob(tenant, &digest))
    }

    /// Files of a package after one.
    pub fn package_files(
        &self,
        tenant: &TenantId,
        package: PackageId,
        after: Option<&RelativePath>,
        limit: usize,
    ) -> Result<FilePage, LedgerError> {
        let after = after.map(|after| layout::row(tenant, &Key::File(package, after.clone())));
        let range = KeyRange::prefix_after(&layout::files(tenant, package), after);
        let mut page = FilePage { files: Vec::new(), next: None };
        for row in self.engine().scan(Table::LedgerState, range, Direction::Forward) {
            let (_, value) = row?;
            if page.files.len() == limit {
                page.next = page.files.last().map(|last: &File| last.path.clone());
                break;
            }
            let Row::File(file) = decode_row(&value)? else { continue };
            page.files.push(file);
        }
        Ok(page)
    }

    /// All files of a package, read as they are taken.
    pub fn all_files(
        &self,
        tenant: &TenantId,
        package: PackageId,
    ) -> impl Iterator<Item = Result<File, LedgerError>> + Send + use<> {
        let (ledger, tenant) = (self.clone(), tenant.clone());
        // The file after which the next page begins, while there is one.
        let mut next = Some(None);
        let pages = iter::from_fn(move || {
            let after: Option<RelativePath> = next.take()?;
            match ledger.package_files(&tenant, package, after.as_ref(), FILES_AT_ONCE) {
                Ok(page) => {
                    next = page.next.map(Some);
                    Some(page.files.into_iter().map(Ok).collect::<Vec<_>>())
                }
                Err(error) => Some(vec![Err(error)]),
            }
        });
        pages.flatten()
    }

    /// Packages that have all of these facets and were created before an event, the newest first. There must be one facet at least.
    pub fn packages(
        &self,
        tenant: &TenantId,
        facets: &[Facet],
        before: Option<Sequence>,
        limit: usize,
    ) -> Result<PackagePage, LedgerError> {
        let (first, others) = facets.split_first().expect("packages are listed by a facet");
        let mut page = PackagePage { packages: Vec::new(), next: None };
        let mut listed = self.listed(tenant, *first, before);
        let mut looks = 0;
        'listed: while let Some((found, id)) = listed.next().transpose()? {
            if page.packages.len() == limit || looks >= LOOKS_MAX {
                page.next = Some(found.next());
                break;
            }
            looks += 1;
            for facet in others {
                looks += 1;
                match self.listed(tenant, *facet, Some(found.next())).next().transpose()? {
                    None => break 'listed,
                    Some((other, _)) if other < found => {
                        // None between the two has both.
                        listed = self.listed(tenant, *first, Some(other.next()));
                        continue 'listed;
                    }
                    Some(_) => {}
                }
            }
            page.packages.extend(self.package(tenant, id)?);
        }
        Ok(page)
    }

    /// The packages of a facet that were created before an event, newest first.
    fn listed(
        &self,
        tenant: &TenantId,
        facet: Facet,
        before: Option<Sequence>,
    ) -> impl Iterator<Item = Result<(Sequence, PackageId), LedgerError>> {
        let before = before.map(|before| layout::row(tenant, &Key::Listed(facet, before)));
        let range = KeyRange::prefix_before(&layout::listed(tenant, facet), before);
        let pick = |row| if let Row::Listed(_, created_by, id) = row { Some((created_by, id)) } else { None };
        self.scan_rows(tenant, (range, Direction::Backward), pick)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use plimsoll_domain::id::Actor;
    use plimsoll_ledger_domain::packages::{self, CreateDraft, Manifest, MediaType, NewFile, Producer, Texts};
    use plimsoll_ledger_domain::{Command, CommandBody, CommandId};
    use plimsoll_ledger_wire::record::Entry;
    use plimsoll_storage::engine::memory::Memory;

    use super::super::tests::{decided, entry, tenant};
    use super::super::{LedgerError, LedgerWriter};
    use super::*;

    /// A ledger that has carried out these commands.
    fn ledger_after(commands: impl IntoIterator<Item = packages::Command>) -> Result<Ledger, LedgerError> {
        let mut writer = LedgerWriter::open(Arc::new(Memory::new()))?;
        for (body, index) in commands.into_iter().zip(1..) {
            let command = Command {
                tenant: tenant("acme"),
                actor: Actor::parse("ci").unwrap(),
                id: CommandId::Drawn(index.into()),
                body: CommandBody::Packages(body),
            };
            let events = decided(writer.ledger(), &[command]);
            writer.apply(&[entry(index, &Entry::Events(events))])?;
        }
        Ok(writer.ledger().clone())
    }

    /// Of every second producer, about every third subject.
    fn create(number: u64) -> packages::Command {
        let draft = CreateDraft {
            name: Some("site".into()),
            producer: Some(format!("ci-{}", number % 2)),
            subject: Some(format!("commit-{}", number % 3)),
            retention_class: Some("transient".into()),
            metadata: Some([("branch".into(), format!("b-{}", number % 5))].into()),
        };
        let content = draft.into_content().unwrap();
        packages::Command::Create { id: PackageId::new(number), content, expires_at: None }
    }

    #[test]
    fn a_package_listing_matches_all_requested_facets() {
        let ledger = ledger_after((1..=100).map(create)).unwrap();
        let producer = Facet::producer(&Producer::parse("ci-1").unwrap());
        let facets = [producer, Facet::metadata("branch", "b-2"), Facet::status(false)];
        let (mut found, mut before) = (Vec::new(), None);
        loop {
            let page = ledger.packages(&tenant("acme"), &facets, before, 3).unwrap();
            found.extend(page.packages.iter().map(|package| package.id.number()));
            before = page.next;
            if before.is_none() {
                break;
            }
        }
        let expected: Vec<u64> = (1..=100).rev().filter(|number| number % 2 == 1 && number % 5 == 2).collect();
        assert_eq!(found, expected);
        let nothing = ledger.packages(&tenant("acme"), &[Facet::all(), Facet::status(true)], None, 10).unwrap();
        assert_eq!((nothing.packages.len(), nothing.next), (0, None));
        assert!(ledger.packages(&tenant("other"), &[Facet::all()], None, 10).unwrap().packages.is_empty());
    }

    #[test]
    fn files_are_in_the_order_of_their_paths_and_found_by_id() {
        let id = PackageId::new(1);
        let file = |path: &str| packages::Command::AddFile {
            package: id,
            file: NewFile {
                path: RelativePath::parse(path).unwrap(),
                media_type: MediaType::parse("text/plain").unwrap(),
                is_executable: false,
                blob: Blob { digest: Digest::of(b"x"), sha256: Sha256::new([1; 32]), size: 1 },
            },
            kept_since: Sequence::default(),
        };
        let manifest = Manifest { digest: Digest::of(b"manifest"), size: 8, whole: None };
        let finalize = packages::Command::Finalize {
            package: id,
            provenance: Texts::default(),
            version: plimsoll_ledger_domain::Version::new(5),
            manifest,
        };
        let files = ["b", "a/z", "a.txt", "é"].map(file);
        let ledger = ledger_after([create(1)].into_iter().chain(files).chain([finalize])).unwrap();
        let (mut paths, mut after) = (Vec::new(), None);
        loop {
            let page = ledger.package_files(&tenant("acme"), id, after.as_ref(), 2).unwrap();
            for file in &page.files {
                assert_eq!(ledger.file(&tenant("acme"), file.id()).unwrap().as_ref(), Some(file));
            }
            paths.extend(page.files.iter().map(|file| file.path.to_string()));
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        assert_eq!(paths, ["a.txt", "a/z", "b", "é"]);
        let other = FileId { package: PackageId::new(2), event: Sequence::new(2) };
        assert_eq!(ledger.file(&tenant("acme"), other).unwrap(), None);
        assert_eq!(ledger.blobs(&tenant("acme"), None, 10).unwrap().len(), 1);
        assert_eq!(ledger.blobs(&tenant("acme"), Some(&Digest::of(b"x")), 10).unwrap(), []);
        assert_eq!(ledger.blob_by_sha256(&tenant("acme"), &Sha256::new([1; 32])).unwrap().unwrap().size, 1);
        let closed = ledger.packages(&tenant("acme"), &[Facet::manifest(&Digest::of(b"manifest"))], None, 10).unwrap();
        assert_eq!(closed.packages.len(), 1);
    }
}
