//! `/directives` and `/directives/{id}`.

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode, header};
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::directives::{self, Command, Content, DirectiveId, GOAL_BYTES_MAX, Patch, WriteDraft};
use plimsoll_ledger_domain::{EventBody, Expected, RevisionNumber};
use plimsoll_ledger_storage::{Ledger, LedgerError, unfoldable};
use plimsoll_ledger_wire::http::v1::{
    Directive, DirectivePage, DirectiveSummary, DirectiveWritten, PatchDirective, PutDirective,
};
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::{MediaType, NoQuery, Query, check_media_type, from_json};
use plimsoll_server::http::page::{List, Paging};
use plimsoll_server::http::response::json;
use plimsoll_server::{parameters, problems};
use plimsoll_wire::problem::Kind;

use crate::ledger::documented_problems::OfLedgerRead;
use crate::ledger::errors::{entity_tag, not_found};
use crate::ledger::event_pages::{after_event, encode_event};
use crate::ledger::headers::expected_version;
use crate::ledger::requests::{Reading, Writing};

const DIRECTIVES_LIST: List = List::with_letter(b'd');

/// Any text of a directive fits, though JSON may have each byte as six.
const BODY_BYTES_MAX: usize = 6 * GOAL_BYTES_MAX + (64 << 10);

parameters! {
    pub(super) struct DirectivePath in Path {
        /// The id of the directive, percent-encoded.
        #[param(value_type = String, min_length = 1, max_length = 128, example = "login")]
        id: DirectiveId = DirectiveId::parse,
    }
}

/// A directive that is not retired.
pub(super) fn active(ledger: &Ledger, tenant: &TenantId, id: &DirectiveId) -> Result<directives::Directive, ApiError> {
    let found = ledger.directive(tenant, id)?.ok_or_else(|| not_found("directive"))?;
    if found.is_retired {
        return Err(ApiError::new(Kind::NotFound, "the directive was deleted; its revisions can be read"));
    }
    Ok(found)
}

/// The directive without its text, as clients see it.
fn summary(directive: &directives::Directive) -> DirectiveSummary {
    DirectiveSummary {
        id: directive.id.to_string(),
        title: directive.title.as_ref().map(ToString::to_string),
        pr_url: directive.pull_request.as_ref().map(ToString::to_string),
        pr_branch: directive.branch.as_ref().map(ToString::to_string),
        version: directive.version.number(),
        open_revision: directive.open.last().copied().map(RevisionNumber::number),
        latest_merged_revision: directive.latest_merged.map(RevisionNumber::number),
        created_at: directive.created_at.to_text(),
        updated_at: directive.written_at.to_text(),
    }
}

problems! {
    pub(super) OfLedgerWrite with JSON_BODY: NotFound, OtherVersion, KeyReused, VersionRequired, PullRequestMerged, PullRequestFull,
        LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, ProductUnavailable;
}

/// List directives
///
/// All directives of the tenant, without their texts, the latest changes first. Deleted ones are left out.
#[utoipa::path(
    get,
    path = "/directives",
    params(Paging, Reading),
    responses((status = 200, description = "A page of the list.", body = DirectivePage), OfLedgerRead),
)]
pub(super) async fn list_directives(reading: Reading, Query(paging): Query<Paging>) -> Result<Response, ApiError> {
    let before = after_event(&paging, DIRECTIVES_LIST, &reading.epochs()?)?;
    let page = reading.ledger.ledger().directives(&reading.tenant, before, paging.limit())?;
    let epochs = reading.epochs()?;
    Ok(reading.answer(&DirectivePage {
        items: page.directives.iter().map(summary).collect(),
        next: page.next.map(|event| encode_event(DIRECTIVES_LIST, event, &epochs)),
    }))
}

/// Read a directive
#[utoipa::path(
    get,
    path = "/directives/{id}",
    params(DirectivePath, Reading),
    responses(
        (status = 200, description = "The directive.", body = Directive, headers(
            ("ETag" = String, description = "The version, in double quotes, for `If-Match`."),
        )),
        OfLedgerRead,
    ),
)]
pub(super) async fn get_directive(
    reading: Reading,
    DirectivePath { id }: DirectivePath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let found = active(reading.ledger.ledger(), &reading.tenant, &id).map_err(|error| reading.aged(error))?;
    let whole = whole(reading.ledger.ledger(), &reading.tenant, &found)?;
    Ok(([(header::ETAG, entity_tag(found.version))], reading.answer(&whole)).into_response())
}

/// The directive with its text.
fn whole(ledger: &Ledger, tenant: &TenantId, directive: &directives::Directive) -> Result<Directive, LedgerError> {
    Ok(Directive { summary: summary(directive), goal: ledger.text(tenant, &directive.goal)?.to_string() })
}

/// Write a directive
///
/// Without a condition, this creates a directive, or changes nothing if it already has this content. To replace an existing text, give its
/// version in `If-Match`: this protects newer changes of other clients. If the request adds a new pull request, the resulting text is saved
/// as a revision.
#[utoipa::path(
    put,
    path = "/directives/{id}",
    params(
        DirectivePath,
        ("If-Match" = Option<String>, Header, description = "The version to replace, in double quotes, or `*` for any.", example = "\"3\""),
        ("If-None-Match" = Option<String>, Header, description = "`*`: write only if there is no such directive yet.", example = "*"),
        Writing,
    ),
    request_body = PutDirective,
    responses(
        (status = 200, description = "The directive was changed, or already had this content.", body = DirectiveWritten, headers(
            ("ETag" = String, description = "The version, in double quotes."),
        )),
        (status = 201, description = "The directive was created.", body = DirectiveWritten, headers(
            ("ETag" = String, description = "The version, in double quotes."),
        )),
        OfLedgerWrite,
    ),
)]
pub(super) async fn put_directive(
    mut writing: Writing,
    DirectivePath { id }: DirectivePath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let expected = expected_version(request.headers())?;
    let put: PutDirective = writing.receive_json_up_to(BODY_BYTES_MAX, request).await?;
    let content: Content = WriteDraft::from(put).into_content().map_err(|error| invalid(error.field, error.rule))?;
    // A write without a condition never replaces a directive.
    let makes_new = matches!(expected, Expected::Absent | Expected::Unsaid);
    written(&writing, Command::Put { id, content, expected }, makes_new).await
}

/// Change some fields of a directive
///
/// A merge patch (RFC 7396): omitted fields stay as they are, and `null` removes a field. To change the text, give the version to replace
/// in `If-Match`.
#[utoipa::path(
    patch,
    path = "/directives/{id}",
    params(
        DirectivePath,
        ("If-Match" = Option<String>, Header, description = "The version to change, in double quotes, or `*` for any.", example = "\"3\""),
        Writing,
    ),
    request_body(content = PatchDirective, content_type = "application/merge-patch+json"),
    responses(
        (status = 200, description = "The directive was changed, or already had this content.", body = DirectiveWritten, headers(
            ("ETag" = String, description = "The version, in double quotes."),
        )),
        OfLedgerWrite,
    ),
)]
pub(super) async fn patch_directive(
    mut writing: Writing,
    DirectivePath { id }: DirectivePath,
    _: NoQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let expected = expected_version(request.headers())?;
    check_media_type(request.headers(), MediaType::MergePatch)?;
    let body = writing.receive(BODY_BYTES_MAX, request).await?;
    let patch: Patch = WriteDraft::from(from_json::<PatchDirective>(&body)?)
        .into_patch()
        .map_err(|error| invalid(error.field, error.rule))?;
    written(&writing, Command::Patch { id, patch, expected }, false).await
}

/// Delete a directive
///
/// The directive is no longer listed and cannot be read; its revisions stay readable. A later `PUT` brings it back. Deleting it again
/// changes nothing.
#[utoipa::path(
    delete,
    path = "/directives/{id}",
    params(
        DirectivePath,
        ("If-Match" = Option<String>, Header, description = "The version to delete, in double quotes, or `*` for any.", example = "\"3\""),
        Writing,
    ),
    responses((status = 204, description = "The directive is deleted."), OfLedgerWrite),
)]
pub(super) async fn delete_directive(
    writing: Writing,
    DirectivePath { id }: DirectivePath,
    _: NoQuery,
    headers: HeaderMap,
) -> Result<StatusCode, ApiError> {
    writing.submit(Command::Retire { id, expected: expected_version(&headers)? }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Submits a write of a directive, and builds the response. A repeated request finds the same event, and so gets the same answer.
async fn written(writing: &Writing, command: Command, makes_new: bool) -> Result<Response, ApiError> {
    let by = writing.submit(command).await?;
    let ledger = writing.ledger.ledger();
    let event = ledger.event(&writing.tenant, by)?.ok_or_else(|| not_found("event"))?;
    let event = event.event().map_err(unfoldable)?;
    // If the write changed nothing, the event is that of an earlier command.
    let is_its_own = event.origin.command == writing.id;
    let EventBody::Directives(directives::Event::Written { mut directive, frozen }) = event.body else {
        return Err(not_found("directive"));
    };
    if !is_its_own {
        // Pull requests may have come to another state since.
        let present = ledger.directive(&writing.tenant, &directive.id)?.filter(|present| present.written_by == by);
        directive = present.map_or(directive, Box::new);
    }
    let frozen = frozen.filter(|_| is_its_own);
    let status = if is_its_own && makes_new { StatusCode::CREATED } else { StatusCode::OK };
    let body = DirectiveWritten { summary: summary(&directive), frozen_revision: frozen.map(RevisionNumber::number) };
    Ok((status, [(header::ETAG, entity_tag(directive.version))], json(&body)).into_response())
}
