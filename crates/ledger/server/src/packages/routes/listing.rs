//! `GET /packages`, and the producers that it can be filtered by.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::projection::SearchText;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::{Facet, PackageId, PackageName, Producer, RetentionClass, Subject};
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{NoQuery, Parameters, Query, Texts, any_text, time};
use plimsoll_server::http::page::{self, List, Paging};
use plimsoll_server::parameters;
use plimsoll_wire::http::v1::NameList;

use super::package::shown;
use crate::ledger::documented_problems::OfLedgerRead;
use crate::ledger::event_pages::{after_event, encode_event};
use crate::ledger::requests::Reading;
use crate::packages::state::Packages;

const EXPIRING_LIST: List = List::with_letter(b'x');
const PACKAGES_LIST: List = List::with_letter(b'k');

/// How many packages one page of a search reads: as many as the largest page has.
const SEARCHED_MAX: usize = 1_000;

parameters! {
    pub(super) struct Filters in Query {
        /// Only packages whose name or subject contains this text, in any letter case. A page then covers 1,000 packages at most, so it can
        /// be empty and still have a next one.
        search: Option<String> = any_text,
        /// Only packages with this name.
        #[param(value_type = Option<String>)]
        name: Option<PackageName> = PackageName::parse,
        /// Only packages of this producer.
        #[param(value_type = Option<String>)]
        producer: Option<Producer> = Producer::parse,
        /// Only packages for this subject.
        #[param(value_type = Option<String>)]
        subject: Option<Subject> = Subject::parse,
        /// Only packages of this retention class.
        #[param(value_type = Option<String>)]
        retention_class: Option<RetentionClass> = RetentionClass::parse,
        /// Only packages with this status: `open` or `finalized`.
        #[param(value_type = Option<String>)]
        status: Option<Facet> = status_facet,
        /// Only packages with this manifest.
        #[param(value_type = Option<String>)]
        manifest_digest: Option<Digest> = str::parse::<Digest>,
        /// Only packages that expire before this time, the earliest first. Cannot be combined with other filters.
        #[param(value_type = Option<String>, format = DateTime)]
        expires_before: Option<UnixNanos> = time,
    }
}

/// Filters such as `metadata.branch=main`.
pub(super) struct MetadataFilters(Vec<Facet>);

impl Parameters for MetadataFilters {
    const PREFIX: Option<&str> = Some("metadata.");

    fn names(_: &mut Vec<&'static str>) {}

    fn read(texts: &Texts<'_>) -> Result<Self, ApiError> {
        Ok(Self(texts.prefixed.iter().map(|(name, text)| Facet::metadata(name, text)).collect()))
    }
}

/// List packages
///
/// Newest first. Packages have to match all filters. Any name in `metadata` can be a filter, such as `metadata.branch=main`.
#[utoipa::path(
    get,
    path = "/packages",
    params(Filters, Paging, Reading),
    responses((status = 200, description = "A page of the list.", body = v1::PackagePage), OfLedgerRead),
)]
pub(super) async fn list_packages(
    reading: Reading,
    Query(((given, metadata), paging)): Query<((Filters, MetadataFilters), Paging)>,
) -> Result<Response, ApiError> {
    let filters = facets(&given, metadata);
    let search = SearchText::new(given.search.as_deref());
    if let Some(before) = given.expires_before {
        if !filters.is_empty() || !search.is_empty() {
            return Err(ApiError::bad_request("expires_before", "cannot be combined with other filters"));
        }
        return expiring(&reading, &paging, before);
    }
    let facets = if filters.is_empty() { vec![Facet::all()] } else { filters };
    let before = after_event(&paging, PACKAGES_LIST, &reading.epochs()?)?;
    let limit = paging.limit();
    let read = if search.is_empty() { limit } else { SEARCHED_MAX };
    let mut page = reading.ledger.ledger().packages(&reading.tenant, &facets, before, read)?;
    page.packages.retain(|package| search.matches(package.name.as_str()) || search.matches(package.subject.as_str()));
    if page.packages.len() > limit {
        page.packages.truncate(limit);
        page.next = page.packages.last().map(|last| last.created_by);
    }
    let epochs = reading.epochs()?;
    Ok(reading.answer(&v1::PackagePage {
        items: page.packages.iter().map(shown).collect(),
        next: page.next.map(|event| encode_event(PACKAGES_LIST, event, &epochs)),
    }))
}

/// The packages that expire before a time.
fn expiring(reading: &Reading, paging: &Paging, before: UnixNanos) -> Result<Response, ApiError> {
    let after = paging.after(EXPIRING_LIST, |text| {
        let (due, package) = text.split_once(' ')?;
        Some((UnixNanos::parse(due)?, package.parse::<PackageId>().ok()?))
    })?;
    let limit = paging.limit();
    let until = UnixNanos::new(before.get().saturating_sub(1));
    let due = reading.ledger.ledger().due_packages(&reading.tenant, after, until, limit)?;
    let last = due.last().filter(|_| due.len() == limit).and_then(|last| Some((last.due_at()?, last.id)));
    Ok(reading.answer(&v1::PackagePage {
        // An expired package stays in the index until its files are removed.
        items: due.iter().filter(|package| !package.is_expired()).map(shown).collect(),
        next: last.map(|(due, package)| page::encode(EXPIRING_LIST, &format!("{due} {package}"))),
    }))
}

/// The facets that a package must have, all of them.
fn facets(filters: &Filters, MetadataFilters(metadata): MetadataFilters) -> Vec<Facet> {
    let named = [
        filters.manifest_digest.as_ref().map(Facet::manifest),
        filters.subject.as_ref().map(Facet::subject),
        filters.name.as_ref().map(Facet::name),
        filters.producer.as_ref().map(Facet::producer),
        filters.retention_class.as_ref().map(Facet::retention_class),
        filters.status,
    ];
    named.into_iter().flatten().chain(metadata).collect()
}

fn status_facet(status: &str) -> Result<Facet, &'static str> {
    match status {
        "open" => Ok(Facet::status(false)),
        "finalized" => Ok(Facet::status(true)),
        _ => Err("must be open or finalized"),
    }
}

/// List the producers
///
/// Up to 1,000 producers of the tenant's finalized packages.
#[utoipa::path(
    get,
    path = "/producers",
    responses((status = 200, description = "The producers.", body = NameList), OfLedgerRead),
)]
pub(super) async fn list_producers(
    State(packages): State<Arc<Packages>>,
    reading: Reading,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let producers = packages.index.producers(&reading.ledger, &reading.tenant).await?;
    Ok(reading.answer(&NameList { items: producers.into_iter().map(String::from).collect() }))
}
