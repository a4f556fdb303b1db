//! `/packages` and `/packages/{id}`.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderValue, StatusCode, header};
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::consensus::SubmitError;
use plimsoll_ledger_domain::packages::{
    self, Command, CreateDraft, Manifest, Package, PackageId, RetentionClass, Texts,
};
use plimsoll_ledger_domain::{EventBody, Refusal, Sequence};
use plimsoll_ledger_storage::{Ledger, LedgerError, unfoldable};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::{NoQuery, any_text};
use plimsoll_server::http::response::json;
use plimsoll_server::{parameters, problems};
use plimsoll_wire::problem::Kind;

use crate::ledger::documented_problems::OfLedgerRead;
use crate::ledger::errors::{not_found, submit_error};
use crate::ledger::requests::{AdminWriting, Reading, Writing};
use crate::packages::manifest::manifest_of;
use crate::packages::state::Packages;

/// How often a manifest is made anew because files came in meanwhile.
const TRIES_MAX: usize = 8;

/// The expiry time of a new package in this retention class.
fn expires_at(packages: &Packages, class: &RetentionClass, now: UnixNanos) -> Result<Option<UnixNanos>, ApiError> {
    let classes = &packages.options.classes;
    classes.expires_at(class, now).ok_or_else(|| {
        let known: Vec<&str> = classes.names().collect();
        invalid("retention_class", format!("must be one of: {}", known.join(", ")))
    })
}

/// A package as clients see it.
pub(super) fn shown(package: &Package) -> v1::Package {
    let finalized = package.finalized.as_ref();
    v1::Package {
        id: package.id.to_string(),
        name: package.name.to_string(),
        producer: package.producer.to_string(),
        subject: package.subject.to_string(),
        retention_class: package.retention_class.to_string(),
        metadata: package.metadata.to_map(),
        status: if finalized.is_some() { v1::PackageStatus::Finalized } else { v1::PackageStatus::Open },
        created_at: package.created_at.to_text(),
        finalized_at: finalized.map(|finalized| finalized.at.to_text()),
        manifest_digest: finalized.map(|finalized| finalized.manifest_digest.to_string()),
        file_count: package.files,
        byte_count: package.bytes,
        last_event_sequence: package.changed_by.number(),
        retention: v1::PackageRetention {
            expires_at: package.expires_at.map(UnixNanos::to_text),
            hold: package.hold.as_ref().map(ToString::to_string),
        },
        version: package.version.number(),
    }
}

parameters! {
    pub(super) struct PackagePath in Path {
        /// The package.
        #[param(value_type = String, example = "7c1e9a530d2f6f6f")]
        id: PackageId = package_id,
    }
}

parameters! {
    pub(super) struct IdOrDigest in Path {
        /// The id of the package, or its `manifest_digest`.
        #[param(example = "7c1e9a530d2f6f6f")]
        id: String = any_text,
    }
}

fn package_id(text: &str) -> Result<PackageId, ApiError> {
    text.parse().map_err(|_| not_found("package"))
}

/// A package, also where this node has not heard of it yet.
pub(super) async fn known_package(writing: &Writing, id: PackageId) -> Result<Package, ApiError> {
    let ledger = writing.ledger.ledger();
    if let Some(package) = ledger.package(&writing.tenant, id)? {
        return Ok(package);
    }
    writing.ledger.catch_up_with_latest().await.map_err(submit_error)?;
    match ledger.package(&writing.tenant, id)? {
        Some(package) => Ok(package),
        None => Err(hidden(ledger, &writing.tenant, id)?),
    }
}

/// Why a package is not shown: it was deleted, it has expired, or there was none.
fn hidden(ledger: &Ledger, tenant: &TenantId, id: PackageId) -> Result<ApiError, LedgerError> {
    if let Some(deleted) = ledger.deleted_package(tenant, id)? {
        let detail = format!("the package {id} was deleted at {}", deleted.deleted_at.to_text());
        return Ok(ApiError::new(Kind::NotFound, detail));
    }
    let expired = ledger.any_package(tenant, id)?.and_then(|package| package.files_until);
    Ok(expired.map_or_else(
        || not_found("package"),
        |until| {
            let detail = format!("the package has expired; an extension brings it back until {}", until.to_text());
            ApiError::new(Kind::NotFound, detail)
        },
    ))
}

problems! {
    pub(super) OfPackageWrite with JSON_BODY: NotFound, BytesNotHere, PackageFinalized, PackageOpen, DuplicatePath, PackageFull, KeyReused,
        LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, DiskFull, QuotaExceeded, ProductUnavailable;
    OfPackageDeletion: NotFound, PackageHeld, KeyReused, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, ProductUnavailable;
}

/// Create a package
///
/// The package is empty and open: you can add files until you finalize it. Its id never changes.
#[utoipa::path(
    post,
    path = "/packages",
    params(Writing),
    request_body = v1::PostPackage,
    responses((status = 201, description = "The package was created.", body = v1::Package), OfPackageWrite),
)]
pub(super) async fn post_package(
    State(packages): State<Arc<Packages>>,
    mut writing: Writing,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let post: v1::PostPackage = writing.receive_json(request).await?;
    let content = CreateDraft::from(post).into_content().map_err(|error| invalid(error.field, error.rule))?;
    let expires_at = expires_at(&packages, &content.retention_class, writing.ledger.kept_from())?;
    let create = || Command::Create { id: writing.ledger.draw_package_id(), content: content.clone(), expires_at };
    let by = writing.submit_drawn(create).await?;
    let packages::Event::Created(package) = event_of(&writing, by)? else { return Err(not_found("package")) };
    let location = HeaderValue::try_from(format!("/packages/{}", package.id)).expect("digits are visible ASCII");
    Ok((StatusCode::CREATED, [(header::LOCATION, location)], json(&shown(&package))).into_response())
}

/// What an event of packages says.
pub(super) fn event_of(writing: &Writing, by: Sequence) -> Result<packages::Event, ApiError> {
    let event = writing.ledger.ledger().event(&writing.tenant, by)?.ok_or_else(|| not_found("event"))?;
    match event.event().map_err(unfoldable)?.body {
        EventBody::Packages(event) => Ok(event),
        _ => Err(not_found("event")),
    }
}

/// Read a package
///
/// A finalized package can also be read by the digest of its manifest.
#[utoipa::path(
    get,
    path = "/packages/{id}",
    params(IdOrDigest, Reading),
    responses((status = 200, description = "The package.", body = v1::Package), OfLedgerRead),
)]
pub(super) async fn get_package(reading: Reading, path: IdOrDigest, _: NoQuery) -> Result<Response, ApiError> {
    Ok(reading.answer(&shown(&read_package(&reading, &path)?)))
}

/// Read the provenance of a package
///
/// The manifest has it too, but lists all files.
#[utoipa::path(
    get,
    path = "/packages/{id}/provenance",
    params(IdOrDigest),
    responses((status = 200, description = "The provenance.", body = v1::PackageProvenance), OfLedgerRead),
)]
pub(super) async fn get_provenance(reading: Reading, path: IdOrDigest, _: NoQuery) -> Result<Response, ApiError> {
    let provenance = read_package(&reading, &path)?.finalized.map(|finalized| finalized.provenance.to_map());
    Ok(reading.answer(&v1::PackageProvenance { provenance: provenance.unwrap_or_default() }))
}

/// The package that a path names, by its id or the digest of its manifest, as it is here.
pub(super) fn read_package(reading: &Reading, IdOrDigest { id }: &IdOrDigest) -> Result<Package, ApiError> {
    let ledger = reading.ledger.ledger();
    let id = match id.parse::<Digest>() {
        Ok(digest) => ledger.package_by_manifest(&reading.tenant, &digest)?,
        Err(_) => Some(package_id(id)?),
    };
    let id = id.ok_or_else(|| reading.not_found("package"))?;
    match ledger.package(&reading.tenant, id)? {
        Some(package) => Ok(package),
        None => Err(reading.aged(hidden(ledger, &reading.tenant, id)?)),
    }
}

/// Delete a package
///
/// For packages that were pushed by mistake. Their files are removed from all nodes at once, unless other packages contain them too. Needs
/// the scope `admin`. A package on hold has to be released first.
#[utoipa::path(
    delete,
    path = "/packages/{id}",
    params(PackagePath, Writing),
    responses((status = 204, description = "The package is deleted."), OfPackageDeletion),
)]
pub(super) async fn delete_package(
    AdminWriting(writing): AdminWriting,
    PackagePath { id }: PackagePath,
    _: NoQuery,
) -> Result<StatusCode, ApiError> {
    writing.submit(Command::Delete(id)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Finalize a package
///
/// Closes the package for good, and creates its manifest. The digest of the manifest identifies the content: the same files always have the
/// same digest.
#[utoipa::path(
    post,
    path = "/packages/{id}/finalize",
    params(PackagePath, Writing),
    request_body = v1::FinalizePackage,
    responses((status = 200, description = "The package is finalized.", body = v1::Package), OfPackageWrite),
)]
pub(super) async fn finalize_package(
    mut writing: Writing,
    PackagePath { id }: PackagePath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let told: v1::FinalizePackage = writing.receive_optional_json(request).await?;
    let provenance = Texts::parse(told.provenance.unwrap_or_default());
    let provenance = provenance.map_err(|rule| invalid("provenance", rule))?;
    for _ in 0..TRIES_MAX {
        let package = known_package(&writing, id).await?;
        let manifest = match &package.finalized {
            // It is refused, or was this request.
            Some(closed) => Manifest { digest: closed.manifest_digest, size: closed.manifest_size, whole: None },
            None => manifest_of(writing.ledger.ledger(), &writing.tenant, &package, &provenance).await?,
        };
        let (provenance, version) = (provenance.clone(), package.version);
        match writing.try_to_submit(Command::Finalize { package: id, provenance, version, manifest }).await {
            // A file came in meanwhile.
            Err(SubmitError::Refused(Refusal::OtherVersion { .. })) => {}
            outcome => {
                outcome.map_err(submit_error)?;
                return Ok(json(&shown(&known_package(&writing, id).await?)));
            }
        }
    }
    let detail = "files are being added: finalise the package once all of them are there";
    Err(ApiError::new(Kind::PackageOpen, detail))
}
