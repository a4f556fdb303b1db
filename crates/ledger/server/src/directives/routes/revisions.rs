//! `/directives/{id}/revisions`: what a directive said when each pull request was raised for it.

use axum::response::Response;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::RevisionNumber;
use plimsoll_ledger_domain::directives::{DirectiveId, PullRequestState, Revision};
use plimsoll_ledger_storage::{Ledger, LedgerError};
use plimsoll_ledger_wire::http::v1::{DirectiveRevision, DirectiveRevisions};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{NoQuery, Query, any_text, true_or_false};
use plimsoll_server::http::page::{self, Limit, List, Paging};
use plimsoll_server::parameters;
use plimsoll_wire::problem::Kind;

use super::directive::DirectivePath;
use crate::ledger::documented_problems::OfLedgerRead;
use crate::ledger::errors::not_found;
use crate::ledger::requests::Reading;

const REVISIONS_LIST: List = List::with_letter(b'r');

/// A page ends after this many bytes of texts: the rest is on the next one.
const PAGE_BYTES_MAX: usize = 8 << 20;

parameters! {
    pub(super) struct Listing in Query {
        /// `false` leaves out the texts.
        content: Option<bool> = true_or_false,
        /// The maximum number of revisions. The default is 100.
        #[param(value_type = Option<u32>, minimum = 1, maximum = 1000)]
        limit: Option<Limit> = Limit::parse,
        /// The `next` of the previous page.
        page: Option<String> = any_text,
    }
}

/// List the revisions of a directive
///
/// The text at the time of each pull request that was opened for the directive, newest first. A deleted directive keeps its revisions.
#[utoipa::path(
    get,
    path = "/directives/{id}/revisions",
    params(DirectivePath, Listing, Reading),
    responses((status = 200, description = "The revisions.", body = DirectiveRevisions), OfLedgerRead),
)]
pub(super) async fn list_revisions(
    reading: Reading,
    DirectivePath { id }: DirectivePath,
    Query(Listing { content, limit, page }): Query<Listing>,
) -> Result<Response, ApiError> {
    let with_content = content.unwrap_or(true);
    let paging = Paging { limit, page };
    let before = paging.after(REVISIONS_LIST, |number| number.parse().ok().map(RevisionNumber::new))?;
    let ledger = reading.ledger.ledger();
    if ledger.directive(&reading.tenant, &id)?.is_none() {
        return Err(reading.not_found("directive"));
    }
    let page = ledger.revisions(&reading.tenant, &id, before, paging.limit())?;
    let (mut next, mut bytes, mut revisions) = (page.next, 0, Vec::with_capacity(page.revisions.len()));
    for revision in page.revisions {
        if bytes > PAGE_BYTES_MAX {
            next = Some(revision.number.next());
            break;
        }
        let revision = seen(ledger, &reading.tenant, &revision, with_content)?;
        bytes += revision.content.as_ref().map_or(0, String::len);
        revisions.push(revision);
    }
    let next = next.map(|number| page::encode(REVISIONS_LIST, &number.to_string()));
    Ok(reading.answer(&DirectiveRevisions { revisions, next }))
}

/// List the revisions of a directive
///
/// An alias of `GET /directives/{id}/revisions`.
#[utoipa::path(
    get,
    path = "/api/v1/directives/{id}/revisions",
    params(DirectivePath, Listing, Reading),
    responses((status = 200, description = "The revisions.", body = DirectiveRevisions), OfLedgerRead),
)]
pub(super) async fn list_revisions_of_before(
    reading: Reading,
    path: DirectivePath,
    query: Query<Listing>,
) -> Result<Response, ApiError> {
    list_revisions(reading, path, query).await
}

parameters! {
    pub(super) struct RevisionPath in Path {
        /// The number of the revision, `latest`, or `latest-merged`.
        #[param(pattern = "^([1-9][0-9]*|latest|latest-merged)$", example = "latest")]
        version: String = any_text,
    }
}

/// Read a revision
#[utoipa::path(
    get,
    path = "/directives/{id}/revisions/{version}",
    params(DirectivePath, RevisionPath, Reading),
    responses((status = 200, description = "The revision.", body = DirectiveRevision), OfLedgerRead),
)]
pub(super) async fn get_revision(
    reading: Reading,
    DirectivePath { id }: DirectivePath,
    RevisionPath { version }: RevisionPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let ledger = reading.ledger.ledger();
    let revision = named(ledger, &reading.tenant, &id, &version).map_err(|error| reading.aged(error))?;
    Ok(reading.answer(&seen(ledger, &reading.tenant, &revision, true)?))
}

/// The revision that a path names: by its number, as the latest, or as the latest that was merged.
pub(super) fn named(ledger: &Ledger, tenant: &TenantId, id: &DirectiveId, version: &str) -> Result<Revision, ApiError> {
    let directive = ledger.directive(tenant, id)?.ok_or_else(|| not_found("directive"))?;
    let number = match version {
        "latest" => Some(directive.revisions),
        "latest-merged" => directive.latest_merged,
        digits => match digits.strip_prefix('v').unwrap_or(digits).parse() {
            Ok(number) => Some(RevisionNumber::new(number)),
            Err(_) => {
                let detail = "must be the number of a revision, latest, or latest-merged";
                return Err(ApiError::bad_request("version", detail));
            }
        },
    };
    let revision = number.map(|number| ledger.revision(tenant, id, number)).transpose()?.flatten();
    revision.ok_or_else(|| {
        let detail = match (directive.revisions.number(), version) {
            (0, _) => "the directive has no revision yet: a pull request freezes the first one".to_owned(),
            (_, "latest-merged") => "no pull request of the directive was merged yet".to_owned(),
            (latest, version) => format!("there is no revision {version}: the latest is {latest}"),
        };
        ApiError::new(Kind::NotFound, detail)
    })
}

/// A revision as clients see it.
fn seen(
    ledger: &Ledger,
    tenant: &TenantId,
    revision: &Revision,
    with_content: bool,
) -> Result<DirectiveRevision, LedgerError> {
    let content = with_content.then(|| ledger.text(tenant, &revision.content)).transpose()?;
    let pull_request = ledger.pull_request(tenant, &revision.pull_request)?;
    let state = pull_request.map_or(PullRequestState::Open, |pull_request| pull_request.state);
    Ok(DirectiveRevision {
        id: format!("{}@{}", revision.directive, revision.number),
        directive_id: revision.directive.to_string(),
        content: content.map(|content| content.to_string()),
        pr_url: revision.pull_request.to_string(),
        pr_branch: revision.branch.as_ref().map(ToString::to_string),
        pr_state: state.name().to_owned(),
        version: revision.number.number(),
        frozen_at: revision.frozen_at.to_text(),
    })
}
