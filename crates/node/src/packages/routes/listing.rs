//! `GET /packages`, and the producers that it can be filtered by.

use axum::extract::{Request, State};
use axum::response::Response;
use http::request::Parts;
use plimsoll_domain::ledger::Digest;
use plimsoll_domain::ledger::packages::{Facet, PackageId, PackageName, Producer, RetentionClass, Subject};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1;

use super::package::shown;
use crate::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{Query, time};
use crate::http::ledger::Reading;
use crate::http::page::{self, List};
use crate::http::problems::OfLedgerRead;
use crate::http::search_text::SearchText;
use crate::http::tagged_reads::PageParameters;

/// The filter that lists packages by their end.
const EXPIRES_BEFORE: &str = "expires_before";

/// How many packages one page of a search reads: as many as the largest page has.
const SEARCHED_MAX: usize = 1_000;

/// List packages
///
/// Newest first. Packages have to match all filters. Any name in `metadata` can be a filter, such as `metadata.branch=main`.
#[utoipa::path(
    get,
    path = "/packages",
    tag = "packages",
    params(
        ("search" = Option<String>, Query, description = "Only packages whose name or subject contains this text, in any letter case. \
            A page then covers 1,000 packages at most, so it can be empty and still have a next one."),
        ("name" = Option<String>, Query, description = "Only packages with this name."),
        ("producer" = Option<String>, Query, description = "Only packages of this producer."),
        ("subject" = Option<String>, Query, description = "Only packages for this subject."),
        ("retention_class" = Option<String>, Query, description = "Only packages of this retention class."),
        ("status" = Option<String>, Query, description = "Only packages with this status: `open` or `finalized`."),
        ("manifest_digest" = Option<String>, Query, description = "Only packages with this manifest."),
        ("expires_before" = Option<String>, Query, format = DateTime,
            description = "Only packages that expire before this time, the earliest first. Cannot be combined with other filters."),
        PageParameters,
        ("Plimsoll-Consistency" = Option<String>, Header, description = "`latest` includes the latest changes of all nodes. Without it, \
            the newest ones can be missing."),
    ),
    responses((status = 200, description = "A page of the list.", body = v1::PackagePage), OfLedgerRead),
)]
pub(super) async fn list_packages(State(app): State<App>, request: Request) -> Result<Response, ApiError> {
    let (head, _) = request.into_parts();
    let reading = Reading::begin(&app, &head.headers).await?;
    let known = [
        "search",
        "name",
        "producer",
        "subject",
        "retention_class",
        "status",
        "manifest_digest",
        EXPIRES_BEFORE,
        "limit",
        "page",
    ];
    let query = Query::parse_with(&head.uri, &known, "metadata.")?;
    let (filters, search) = (filters(&query)?, SearchText::of(&query));
    if let Some(before) = query.parsed(EXPIRES_BEFORE, time)? {
        if !filters.is_empty() || !search.is_empty() {
            return Err(ApiError::bad_request(EXPIRES_BEFORE, "cannot be combined with other filters"));
        }
        return expiring(&reading, &query, before);
    }
    let facets = if filters.is_empty() { vec![Facet::all()] } else { filters };
    let before = page::event(&query, List::Packages, &reading.epochs()?)?;
    let limit = page::limit(&query)?;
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
        next: page.next.map(|event| page::encode_event(List::Packages, event, &epochs)),
    }))
}

/// The packages that expire before a time.
fn expiring(reading: &Reading<'_>, query: &Query<'_>, before: UnixNanos) -> Result<Response, ApiError> {
    let after = page::page(query, List::Expiring, |text| {
        let (due, package) = text.split_once(' ')?;
        Some((UnixNanos::parse(due)?, package.parse::<PackageId>().ok()?))
    })?;
    let limit = page::limit(query)?;
    let until = UnixNanos::new(before.get().saturating_sub(1));
    let due = reading.ledger.ledger().due_packages(&reading.tenant, after, until, limit)?;
    let last = due.last().filter(|_| due.len() == limit).and_then(|last| Some((last.due_at()?, last.id)));
    Ok(reading.answer(&v1::PackagePage {
        // An expired package stays in the index until its files are removed.
        items: due.iter().filter(|package| !package.is_expired()).map(shown).collect(),
        next: last.map(|(due, package)| page::encode(List::Expiring, &format!("{due} {package}"))),
    }))
}

/// The filters of a query, all of them required.
fn filters(query: &Query<'_>) -> Result<Vec<Facet>, ApiError> {
    let status = |status: &str| match status {
        "open" => Ok(false),
        "finalized" => Ok(true),
        _ => Err("must be open or finalized"),
    };
    let mut facets: Vec<Facet> = [
        query.parsed("manifest_digest", str::parse::<Digest>)?.map(|digest| Facet::manifest(&digest)),
        query.parsed("subject", Subject::parse)?.map(|subject| Facet::subject(&subject)),
        query.parsed("name", PackageName::parse)?.map(|name| Facet::name(&name)),
        query.parsed("producer", Producer::parse)?.map(|producer| Facet::producer(&producer)),
        query.parsed("retention_class", RetentionClass::parse)?.map(|class| Facet::retention_class(&class)),
        query.parsed("status", status)?.map(Facet::status),
    ]
    .into_iter()
    .flatten()
    .collect();
    facets.extend(query.with_prefix().map(|(name, text)| Facet::metadata(name, text)));
    Ok(facets)
}

/// List the producers
///
/// Up to 1,000 producers of the tenant's finalized packages.
#[utoipa::path(
    get,
    path = "/producers",
    tag = "packages",
    responses((status = 200, description = "The producers.", body = v1::NameList), OfLedgerRead),
)]
pub(super) async fn list_producers(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let reading = Reading::begin(&app, &head.headers).await?;
    Query::none(&head.uri)?;
    let producers = app.indexes.packages.producers(reading.ledger, &reading.tenant).await?;
    Ok(reading.answer(&v1::NameList { items: producers.into_iter().map(String::from).collect() }))
}
